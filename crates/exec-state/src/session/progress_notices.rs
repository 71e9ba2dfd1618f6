//! Notices that depend on timing, such as what a schema change waits for.
//!
//! They are no results: a replay neither compares nor drops them. So they need not wait for the end of their statement,
//! and the front end sends them while it runs. The session sends those that are left at its end.

use std::sync::OnceLock;

use datum::Error;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::SessionShared;
use crate::basics::api::Severity;

/// The notices that the client has not got yet.
#[derive(Default)]
pub(crate) struct ProgressNotices {
    notices: OnceLock<Mutex<Vec<Error>>>,
    arrived: Notify,
}

impl SessionShared {
    /// Sends a NOTICE as soon as possible, unless `client_min_messages` hides it.
    pub fn tell(&self, notice: Error) {
        if self.shows(Severity::Notice) {
            self.progress_notices.notices.get_or_init(Mutex::default).lock().push(notice);
            self.progress_notices.arrived.notify_one();
        }
    }

    /// Resolves when [`SessionShared::take_progress_notices`] may have something.
    pub fn progress_noticed(&self) -> impl Future<Output = ()> + Send {
        self.progress_notices.arrived.notified()
    }

    /// Takes the notices of [`SessionShared::tell`], to send them.
    pub fn take_progress_notices(&self) -> Vec<Error> {
        self.progress_notices
            .notices
            .get()
            .map_or_else(Vec::new, |notices| std::mem::take(&mut *notices.lock()))
    }
}
