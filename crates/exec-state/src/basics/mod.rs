//! Plain types and functions: errors, the interface to the gateway, and computations on keys and times.
//!
//! Nothing here knows a session, a node or a transaction.

pub mod api;
pub mod bounds;
pub mod conflict;
pub mod error;
pub mod expressions;
pub mod key_columns;
pub mod key_sums;
pub mod planted;
pub mod seldom_used;
pub mod table_key;
pub mod time;
pub mod unique_order;
