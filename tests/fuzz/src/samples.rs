//! Valid values of each type, which a fuzzer would take long to spell.

use std::cell::RefCell;
use std::collections::BTreeMap;

use datum::{Datum, FormatSettings, Type, text};

/// A type has the lines that are valid input for it. New lines go to the end: inputs name samples by their place.
const LINES: &str = include_str!("samples.txt");

thread_local! {
    static BY_OID: RefCell<BTreeMap<u32, Vec<Datum>>> = const { RefCell::new(BTreeMap::new()) };
}

/// One of the samples of a type, if it has any.
pub fn sample(ty: Type, number: usize) -> Option<Datum> {
    BY_OID.with_borrow_mut(|by_oid| {
        let samples = by_oid.entry(ty.oid()).or_insert_with(|| all_of(ty));
        Some(samples[number.checked_rem(samples.len())?].clone())
    })
}

fn all_of(ty: Type) -> Vec<Datum> {
    let settings = FormatSettings::default();
    let mut samples: Vec<Datum> =
        LINES.lines().filter_map(|line| text::from_text(line, ty.into(), &settings).ok()).collect();
    if let Type::Array(element) = ty {
        samples.extend(all_of(*element).chunks(2).map(|items| Datum::array(*element, items.to_vec())));
    }
    samples
}
