//! The transaction of a session, from BEGIN to COMMIT or ROLLBACK.

pub(super) mod as_of;
pub(super) mod catalog_changes;
pub(super) mod causality;
pub(super) mod commit;
pub(super) mod control;
pub(super) mod cut_off;
pub(super) mod exported_snapshot;
pub(super) mod fresh_snapshot;
pub(super) mod isolation;
pub(super) mod online;
pub(super) mod restart;
