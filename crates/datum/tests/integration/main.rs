//! Tests of values, functions and their encodings.

mod any_input;
mod key_hashes;
mod keys_and_rows;
mod postgres;
mod shards;
mod stored_bytes;
mod time_zones;
