//! The state of a session that its statements work on. Operators, DDL and routines all use it.
//!
//! | type | lives as long as |
//! |---|---|
//! | [`SessionShared`] | the session; other sessions see it too |
//! | `Tx` | one attempt of a transaction |
//! | `StatementSession` | one statement; its expressions see the session through it |

mod async_operation;
mod build_progress;
pub(crate) mod builds;
pub(crate) mod call_stack;
mod catalog_queries;
mod current_of;
pub(crate) mod deferred;
mod dependence;
mod fixed_role;
pub(crate) mod identity;
mod invocation;
pub(crate) mod isolation;
mod last_read;
mod listed_statement;
mod measurements;
mod notices;
pub(crate) mod open_objects;
mod own_catalog;
mod publisher_calls;
pub(crate) mod read_only;
mod recorded_values;
mod restriction;
mod routine_cache;
pub(crate) mod seeded_random;
mod shared;
mod signals;
pub(crate) mod snapshot;
pub(crate) mod spill_file;
mod statement;
mod stream_notes;
pub(crate) mod tokens;
mod told;
pub(crate) mod transaction;
mod transaction_ids;
pub(crate) mod variable_memory;

pub(crate) use build_progress::{BlockingBuild, BuildProgress};
pub(crate) use catalog_queries::{CatalogQueries, CatalogQuery};
pub use current_of::CursorPosition;
pub(crate) use dependence::Dependence;
pub(crate) use fixed_role::FixedRole;
pub(crate) use invocation::{Invocation, TransitionTable, TriggerData};
pub(crate) use listed_statement::ListedStatement;
pub(crate) use measurements::Measurement;
pub(crate) use recorded_values::RecordedValues;
pub(crate) use shared::SettingsFrame;
pub use shared::{Activity, SessionShared};
pub use statement::OpenPortal;
pub(crate) use statement::{AsyncOperation, StatementSession};
pub(crate) use transaction::{ReadsAt, Tx};
