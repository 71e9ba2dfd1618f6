//! [`Stripe`]: up to 256 neighbouring rows, column by column, for the cache of columns.
//!
//! ```text
//!   stored rows ──► StripeBuilder ──► Stripe ──┬─► the columns of a batch, for kernels
//!                                              └─► stored rows again, for all that works row by row
//! ```
//! A stripe has the *stored entries* of some columns, and does not know their types or defaults (CC6). So it stays right
//! when the table is altered. Only the columns of the key are decoded, and they remember their layout.
//!
//! *Guarantee* (CC5): a program gets the same values and errors from a rebuilt row as from the stored one, if the stripe
//! [has](Stripe::has) its columns.
//! *Not guaranteed*: that the rows are current. `storage::stripes` sees to that.
//!
//! - `stripe/builder.rs`: from rows to columns; `stripe/packed.rs`, `stripe/words.rs`: a column in memory
//! - `stripe/bounds.rs`: the conditions by which a scan skips a stripe

mod bounds;
mod builder;
mod packed;
mod words;

use std::ops::Range;
use std::sync::Arc;

use datum::row::{KeyColumn, RowLayout};
use datum::types::Type;

pub(crate) use self::bounds::Bounds;
pub use self::builder::StripeBuilder;
pub(super) use self::packed::Packed;
use self::packed::Slices;
use super::column::BATCH_ROWS;
use super::load::Load;
use crate::program::ProgramRunner;

/// The keys of some rows, and those of their columns that programs have needed.
#[derive(Debug)]
pub struct Stripe {
    count: usize,
    /// All keys begin with this.
    key_prefix: Box<[u8]>,
    key_suffixes: Slices,
    /// The bytes of each value before its first value column.
    heads: Slices,
    /// In the order of their ids.
    values: Vec<(u32, Arc<Packed>)>,
    key_columns: Option<Arc<KeyColumns>>,
}

/// The columns of the key by their position. Those without kernels are `None`.
#[derive(Debug)]
struct KeyColumns {
    form: Arc<KeyForm>,
    columns: Vec<Option<Packed>>,
}

/// All of a layout that decides which values a key has.
#[derive(Debug, PartialEq)]
struct KeyForm {
    prefix_len: usize,
    unique_prefix: Option<u32>,
    /// The type, whether it descends, whether NULL comes first, and the address of the collation's rules.
    columns: Vec<(Type, bool, bool, Option<usize>)>,
}

/// The columns that a program reads.
#[derive(Debug)]
pub struct StripeColumns {
    layout: Arc<RowLayout>,
    /// Those of the value, in ascending order.
    ids: Vec<u32>,
    /// Set if it reads a column of the key.
    key_form: Option<Arc<KeyForm>>,
}

/// Some rows of a stripe, as one program sees them. They are numbered from 0.
#[derive(Clone, Debug)]
pub(crate) struct StripeRows {
    pub stripe: Arc<Stripe>,
    pub columns: Arc<StripeColumns>,
    /// Their positions in the stripe.
    pub positions: Range<usize>,
}

impl Stripe {
    /// The most rows of a stripe.
    pub const ROWS_MAX: usize = BATCH_ROWS;

    /// The number of its rows.
    pub fn count(&self) -> usize {
        self.count
    }

    /// Whether it has all these columns.
    pub fn has(&self, columns: &StripeColumns) -> bool {
        let has_key = |form: &Arc<KeyForm>| self.key_columns.as_ref().is_some_and(|key| key.form == *form);
        columns.ids.iter().all(|id| self.value_column(*id).is_some())
            && columns.key_form.as_ref().is_none_or(has_key)
    }

    /// Takes the columns that it lacks from another stripe of the same rows.
    pub fn add_columns_of(&mut self, other: &Stripe) {
        if self.count != other.count {
            base::invariant::Violation::report(format_args!("CC2: a stripe has changed without a write"));
            return;
        }
        for (id, column) in &other.values {
            if let Err(at) = self.values.binary_search_by_key(id, |(known, _)| *known) {
                self.values.insert(at, (*id, column.clone()));
            }
        }
        if self.key_columns.is_none() {
            self.key_columns.clone_from(&other.key_columns);
        }
    }

    /// How many of its rows have a key below this one.
    pub fn count_below(&self, bound: &[u8]) -> usize {
        let Some(suffix) = bound.strip_prefix(&*self.key_prefix) else {
            return if *self.key_prefix < *bound { self.count } else { 0 };
        };
        (0..self.count).take_while(|at| self.key_suffixes.get(*at) < suffix).count()
    }

    /// With about what the allocator adds.
    pub fn memory_bytes(&self) -> usize {
        let values = self.values.iter().map(|(_, column)| &**column);
        let key_columns = self.key_columns.iter().flat_map(|key| key.columns.iter().flatten());
        let columns: usize = values.chain(key_columns).map(Packed::memory_bytes).sum();
        let keys = self.key_prefix.len() + self.key_suffixes.heap_bytes();
        size_of::<Stripe>() + 128 + keys + self.heads.heap_bytes() + columns
    }

    fn value_column(&self, id: u32) -> Option<&Packed> {
        self.values.iter().find(|(known, _)| *known == id).map(|(_, column)| &**column)
    }

    fn key_column(&self, layout: &RowLayout, ordinal: u32) -> Option<&Packed> {
        let position = layout.key.iter().position(|column| column.ordinal == ordinal)?;
        self.key_columns.as_ref()?.columns.get(position)?.as_ref()
    }
}

impl StripeColumns {
    pub(crate) fn of(layout: &Arc<RowLayout>, runner: &ProgramRunner) -> StripeColumns {
        let mut ids: Vec<u32> = layout.value.iter().map(|column| column.id).collect();
        ids.retain(|id| runner.needs_column(*id));
        ids.sort_unstable();
        ids.dedup();
        let key_form = runner.needs_keys().then(|| Arc::new(KeyForm::of(layout)));
        StripeColumns { layout: layout.clone(), ids, key_form }
    }
}

impl KeyForm {
    fn of(layout: &RowLayout) -> KeyForm {
        let form = |column: &KeyColumn| {
            let rules = column.order.map(|order| std::ptr::from_ref(order.rules).addr());
            (column.ty, column.desc, column.nulls_first, rules)
        };
        KeyForm {
            prefix_len: layout.prefix.len() + usize::from(layout.buckets.is_some()),
            unique_prefix: layout.unique_prefix,
            columns: layout.key.iter().map(form).collect(),
        }
    }
}

impl StripeRows {
    /// Replaces `key` with the stored key of a row.
    #[inline]
    pub fn rebuild_key(&self, row: usize, key: &mut Vec<u8>) {
        key.clear();
        key.extend_from_slice(&self.stripe.key_prefix);
        key.extend_from_slice(self.stripe.key_suffixes.get(self.positions.start + row));
    }

    /// Replaces `value` with the stored value of a row, without the columns that the program does not read.
    pub fn rebuild_value(&self, row: usize, value: &mut Vec<u8>) {
        let at = self.positions.start + row;
        value.clear();
        value.extend_from_slice(self.stripe.heads.get(at));
        let mut needed = self.columns.ids.iter().peekable();
        let mut last_id = 0;
        for (id, column) in &self.stripe.values {
            if needed.next_if(|next| *next == id).is_some() && column.put_entry(at, id - last_id, value) {
                last_id = *id;
            }
        }
    }

    /// The column that a step of the kernels loads.
    pub(super) fn column(&self, load: &Load) -> Option<&Packed> {
        match load.entry {
            Some((id, _)) => self.stripe.value_column(id),
            None => self.stripe.key_column(&self.columns.layout, load.ordinal),
        }
    }
}
