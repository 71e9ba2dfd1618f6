//! SQL values and their types: comparison, hashing, casts, and all encodings of a value.
//!
//! | encoding | module |
//! |---|---|
//! | for clients | [`text`], [`binary`] |
//! | in stored keys and rows | [`key`], [`codec`], [`row`], [`apart`] |
//! | between nodes | [`wire`] |
//!
//! Expressions and SQL functions are in the crate `sql-eval`. This crate has no catalog and does no I/O.

pub mod answer;
pub mod apart;
pub mod arrays;
pub mod batch;
pub mod binary;
pub mod builtin;
pub mod cast;
pub mod charset;
pub mod codec;
pub mod collation;
pub mod composite;
pub mod datetime;
pub mod domains;
pub mod enums;
pub mod error;
pub mod extensions;
pub mod format;
pub mod get;
pub mod hash;
mod interner;
pub mod interrupt;
pub mod json;
pub mod key;
pub mod numeric;
pub mod order_key;
pub mod partition_hash;
mod planner_settings;
pub mod planted;
pub mod regexp_engine;
pub mod regions;
pub mod row;
pub mod search;
pub mod semantics;
pub mod settings;
mod shards;
pub mod stack;
#[cfg(test)]
mod testing;
pub mod text;
pub mod types;
pub mod value;
pub mod value_limit;
pub mod volatility;
pub mod wire;

pub use batch::Batch;
pub use datetime::{Interval, TimeZone};
pub use error::{Error, Result};
pub use json::Jsonb;
pub use numeric::Numeric;
pub use planner_settings::PlannerSettings;
pub use row::{Buckets, RowLayout};
pub use settings::FormatSettings;
pub use shards::{Shards, stored_hash};
pub use types::{ColumnType, Type};
pub use value::Datum;
