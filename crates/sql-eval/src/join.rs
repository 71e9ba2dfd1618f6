//! What a hash join keeps of its build side: the [`JoinTable`] of its rows, and a [`KeyFilter`] for each key column.

mod band;
mod key_filter;
mod keys;
mod table;

pub use self::band::{Band, BandEnd};
pub use self::key_filter::{ColumnFilter, KeyCollector, KeyFilter};
pub use self::keys::equation_keys;
pub use self::table::JoinTable;
