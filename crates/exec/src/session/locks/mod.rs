//! The table locks of a session, and the row locks that its COMMIT checks.

pub(super) mod ddl_locks;
pub(super) mod detach;
pub(super) mod escalation;
pub(super) mod lock_table;
pub(super) mod lost_locks;
pub(super) mod table_locks;
