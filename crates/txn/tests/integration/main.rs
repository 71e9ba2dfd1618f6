//! Tests of transactions.

#[path = "../support/mod.rs"]
mod support;

#[cfg(debug_assertions)]
mod ahead;
mod as_of;
mod claims;
mod clock_step;
mod clock_waits;
mod export;
#[cfg(debug_assertions)]
mod forwarded;
mod global_rows;
mod late_sends;
mod leases;
mod listed_keys;
mod load;
mod loader;
mod long_validation;
mod lost_answers;
mod open_commits;
mod patience;
mod pushdown;
mod retries;
mod settle;
mod small_scope;
