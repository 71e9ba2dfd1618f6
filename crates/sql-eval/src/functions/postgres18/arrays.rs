//! Functions that put the first dimension of an array into another order.

use std::cmp::Ordering;

use datum::arrays::Dimension;
use datum::error::{invalid, sqlstate};
use datum::value::Array;
use datum::{Datum, Error, Result};

use crate::EvalContext;
use crate::function::{Comparison, comparison};
use crate::functions::scalars;

scalars! {
    reverse(array: arr) => reversed(array);
    shuffle[ctx](array: arr) => with_members(array, &drawn(array, usize::MAX, ctx));
    sample[ctx](array: arr, count: i4) => sampled(array, count, ctx);
    sort(array: arr) => sorted(array, false, false);
    sort_in_order(array: arr, is_descending: boolean) => sorted(array, is_descending, is_descending);
    sort_with_nulls(array: arr, is_descending: boolean, nulls_first: boolean) => sorted(array, is_descending, nulls_first);
}

/// The elements of each member of the first dimension.
fn members(array: &Array) -> Vec<&[Datum]> {
    array.items.chunks(array.stride().max(1)).collect()
}

fn with_members(array: &Array, members: &[&[Datum]]) -> Datum {
    array.with_items(array.element, members.concat()).into()
}

fn reversed(array: &Array) -> Datum {
    let mut all = members(array);
    all.reverse();
    with_members(array, &all)
}

/// Up to `count` members in random order.
fn drawn<'a>(array: &'a Array, count: usize, ctx: &EvalContext<'_>) -> Vec<&'a [Datum]> {
    let mut rest = members(array);
    let mut out = Vec::new();
    while out.len() < count && !rest.is_empty() {
        let at = (ctx.session.random() * rest.len() as f64) as usize % rest.len();
        out.push(rest.swap_remove(at));
    }
    out
}

fn sampled(array: &Array, count: i32, ctx: &EvalContext<'_>) -> Result<Datum> {
    let mut dimensions = array.dimensions();
    let most = dimensions.first().map_or(0, |first| first.len);
    match usize::try_from(count) {
        Ok(0) => Ok(Datum::array(array.element, Vec::new())),
        Ok(len) if len <= most => {
            dimensions[0] = Dimension { lower: 1, len };
            Ok(Array::shaped(array.element, &dimensions, drawn(array, len, ctx).concat()).into())
        }
        _ => Err(invalid(format!("sample size must be between 0 and {most}"))),
    }
}

fn sorted(array: &Array, is_descending: bool, nulls_first: bool) -> Result<Datum> {
    let mut all = members(array);
    if all.len() > 1 && comparison(Comparison::Lt, array.element).is_none() {
        let message = format!("could not identify a comparison function for type {}", array.element);
        return Err(Error::new(sqlstate::UNDEFINED_FUNCTION, message));
    }
    let is_last = |member: &[Datum]| (array.inner.is_empty() && member[0].is_null()) != nulls_first;
    all.sort_by(|a, b| {
        datum::interrupt::checkpoint();
        let mut orders =
            a.iter().zip(b.iter()).map(|(a, b)| a.is_null().cmp(&b.is_null()).then_with(|| a.compare(b)));
        let order = orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal);
        is_last(a).cmp(&is_last(b)).then(if is_descending { order.reverse() } else { order })
    });
    Ok(with_members(array, &all))
}
