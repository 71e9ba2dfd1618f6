//! Tests of parts of the system views that need no session. Their rows are tested in the crate `exec`.

mod activity;
mod counters;
mod key_values;
mod tables;
