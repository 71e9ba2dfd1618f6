//! What a gateway node and its sessions hold. This is the lowest of the crates that execute SQL; `exec` lists them all.
//!
//! It has six parts. Each names only those that come before it, and `cargo xtask tidy` checks that.
//!
//! | part | has |
//! |---|---|
//! | [`basics`] | errors, the interface to the gateway, functions on keys and times |
//! | [`session`] | what one session holds: settings, notices, limits |
//! | [`services`] | the traits through which statements call the crates above this one |
//! | [`node`] | what all sessions share: the stored catalog, sequences, the list of sessions |
//! | [`observation`] | reports on sessions and nodes: locks, counters, jobs, the audit log |
//! | [`transaction`] | a transaction, its statements, and the background work that needs either |
//!
//! This crate runs no plans. A crate that needs a [`node::Node`] but runs no SQL, such as `changefeeds`, depends only on
//! this one, so that a change to an operator does not compile it again.

pub mod basics;
pub mod node;
pub mod observation;
pub mod services;
pub mod session;
pub mod transaction;
