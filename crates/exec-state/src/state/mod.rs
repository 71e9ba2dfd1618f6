//! The state of a session that its statements work on. Operators, DDL and routines all use it.
//!
//! | type | lives as long as |
//! |---|---|
//! | [`SessionShared`] | the session; other sessions see it too |
//! | `Tx` | one attempt of a transaction |
//! | `StatementSession` | one statement; its expressions see the session through it |

mod allowed_writes;
mod async_operation;
mod build_progress;
pub mod builds;
pub mod call_stack;
mod catalog_queries;
mod current_of;
mod ddl_events;
pub mod deferred;
mod dependence;
mod effects;
pub mod firing_event;
mod fixed_reads;
mod fixed_role;
mod home_region;
mod id_functions;
pub mod identity;
mod invocation;
pub mod isolation;
mod kept_catalog;
mod last_read;
mod listed_statement;
mod measurements;
mod notices;
pub mod open_objects;
mod own_catalog;
mod pin_calls;
mod progress_notices;
mod publisher_calls;
pub mod read_only;
mod recorded_values;
mod restriction;
mod routine_cache;
mod savepoints;
pub(crate) mod seeded_random;
mod sequence_calls;
mod session_reads;
mod set;
mod shared;
mod signals;
pub mod snapshot;
pub mod spill_file;
mod statement;
mod statement_order;
mod stream_notes;
mod subscription_calls;
mod temporary_catalog;
mod temporary_commits;
pub mod tokens;
pub mod transaction;
mod transaction_ids;
pub mod variable_memory;
mod visible_jobs;

pub use build_progress::{BlockingBuild, BuildProgress};
pub(crate) use catalog_queries::CatalogQueries;
pub use catalog_queries::CatalogQuery;
pub use current_of::CursorPosition;
pub use dependence::Dependence;
pub use effects::{EffectsMark, Undo};
pub use fixed_role::FixedRole;
pub use invocation::{Invocation, TransitionTable, TriggerData};
pub use listed_statement::ListedStatement;
pub(crate) use measurements::Measurement;
pub use recorded_values::RecordedValues;
pub use session_reads::SessionReads;
pub(crate) use shared::SettingsFrame;
pub use shared::{Activity, SequenceValues, SessionShared};
pub use statement::OpenPortal;
pub use statement::{AsyncOperation, StatementSession};
pub use statement_order::RowWrite;
pub use temporary_commits::TemporaryCommits;
pub use transaction::{ReadsAt, Tx};
