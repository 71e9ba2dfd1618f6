//! Tests of values, functions and their encodings.

mod any_input;
mod keys_and_rows;
mod postgres;
mod shards;
mod stored_bytes;
