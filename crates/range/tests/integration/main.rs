//! Tests of requests to ranges.

#[path = "../support/mod.rs"]
mod support;

mod dead_spans;
mod export;
mod garbage;
mod invariants;
mod lifecycle;
mod many_rows;
mod marks;
mod observed_ts;
mod planted_bugs;
mod pushdown;
mod replica_leases;
mod serializable;
mod split;
mod try_read;
