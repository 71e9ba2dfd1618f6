//! The values of full-text search: tsvector, tsquery, and the names of configurations.
//!
//! Splitting a text into words, stemming, matching and ranking are in `sql_eval::search`.

pub mod names;
pub mod query;
pub mod query_parser;
pub mod scanner;
pub mod types;
pub mod vector;
