//! Tests of sessions. They are one program, because each test program is compiled and linked on its own.

#[path = "../support/mod.rs"]
mod support;

mod advisory_leases;
mod as_of;
mod audit;
mod backups;
mod buckets;
mod budgets;
mod catalog;
mod catalog_moves;
mod collations;
mod cursors;
mod dropped_objects;
mod dropped_shards;
mod fuzz;
mod history_views;
mod incidents;
mod index_check;
mod limits;
mod locks;
mod ltree;
mod mistyped;
mod monitors;
mod plan_cache;
mod plan_pins;
mod prepared;
mod privileges;
mod ranges;
mod remedies;
mod replay;
mod restore;
mod role_limits;
mod rows_read;
mod schema_changes;
mod sequences;
mod sessions;
mod small_scope;
mod spill;
mod statement_intervals;
mod statements;
mod statistics;
mod table_locks;
mod temporary;
mod types;
