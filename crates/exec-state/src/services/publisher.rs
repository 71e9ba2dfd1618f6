//! [`Publisher`]: what statements ask of the crate that keeps the replication slots, which lies above this one.

use std::sync::Arc;

use base::Timestamp;
use catalog::DatabaseDescriptor;
use catalog::access::Rights;
use datum::{Datum, FormatSettings, Result};
use proto::BoxFuture;
pub use system_views::SlotView;

use crate::session::SessionShared;

/// The replication slots of the cluster. It checks the privileges itself. Each future may be dropped at any time.
pub trait Publisher: Send + Sync {
    /// The cluster's identifier in IDENTIFY_SYSTEM.
    fn system_identifier(&self) -> u64;

    /// Runs a function of [`sql::PUBLISHER_CALL`]. A replay does not repeat the call.
    fn call(self: Arc<Self>, caller: Caller, call: Vec<Datum>) -> BoxFuture<'static, Result<Datum>>;

    /// The rows of a view.
    fn rows(&self, caller: Caller, view: SlotView) -> BoxFuture<'_, Result<Vec<Vec<Datum>>>>;

    /// Before DROP DATABASE: 55006 if one of its slots is active.
    fn check_unused(&self, database: Arc<DatabaseDescriptor>) -> BoxFuture<'_, Result<()>>;

    /// The session with this process id has ended.
    fn end_session(&self, pid: i32);
}

/// Who calls a function, or sends a replication command.
#[derive(Clone)]
pub struct Caller {
    /// The session.
    pub session: Arc<SessionShared>,
    /// What its current role may do.
    pub rights: Arc<Rights>,
    /// How it writes values as text.
    pub format: Arc<FormatSettings>,
    /// An earlier statement of its transaction has written.
    pub has_written: bool,
    /// The read timestamp, in a read-only block or AS OF SYSTEM TIME.
    pub read_ts: Option<Timestamp>,
}
