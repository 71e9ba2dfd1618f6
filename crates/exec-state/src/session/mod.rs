//! [`SessionShared`] and its fields: what a session holds between its statements, and what other sessions may see of it.
//!
//! The node has the list of sessions, so nothing here knows the node or a transaction. A function takes the one thing that
//! it needs of them, such as [`spill_file::TempFiles`], or stands in a higher part.

pub mod audit_classes;
mod build_progress;
pub mod builds;
pub mod call_stack;
pub mod cancel;
pub mod counters;
pub(crate) mod domain_cache;
pub mod firing_event;
mod fixed_role;
pub mod id_registry;
mod invocation;
pub mod isolation;
pub(crate) mod last_read;
pub mod limits;
mod listed_statement;
mod notices;
pub mod notify;
mod progress_notices;
pub mod read_only;
mod restriction;
mod routine_cache;
pub(crate) mod seeded_random;
pub mod setting_rights;
pub mod settings;
mod shared;
pub mod spill_file;
mod temporary_commits;
pub(crate) mod transaction_ids;
pub mod variable_memory;
pub mod watched;

pub use self::build_progress::{BlockingBuild, BuildProgress};
pub use self::fixed_role::FixedRole;
pub use self::invocation::{Invocation, TransitionTable, TriggerData};
pub use self::listed_statement::ListedStatement;
pub(crate) use self::shared::SettingsFrame;
pub use self::shared::{Activity, SequenceValues, SessionShared};
pub use self::temporary_commits::TemporaryCommits;
