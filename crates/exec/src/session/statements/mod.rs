//! The statements that a session runs itself, without a plan of operators or around one.

pub(super) mod backup_names;
mod copy_database;
pub(super) mod cursor;
mod cursor_positions;
pub(super) mod explain;
pub(super) mod function_call;
pub(super) mod job_request;
pub(super) mod jobs;
pub(super) mod listen;
pub(super) mod past_source;
pub(super) mod procedures;
mod programs;
pub(super) mod ranges;
pub(super) mod refresh;
pub(super) mod single_row;
pub(super) mod subscriptions;
pub(super) mod utility;
pub(super) mod without_quorum;
