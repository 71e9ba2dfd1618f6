//! Notices that depend on timing, such as what a schema change waits for.
//!
//! They are no results: a replay neither compares nor drops them. So they need not wait for the end of their statement,
//! and the front end sends them while it runs. The session sends those that are left at its end.

use datum::Error;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::SessionShared;
use crate::api::Severity;

/// The notices that the client has not got yet.
#[derive(Default)]
pub(super) struct Told {
    notices: Mutex<Vec<Error>>,
    arrived: Notify,
}

impl SessionShared {
    /// Sends a NOTICE as soon as possible, unless `client_min_messages` hides it.
    pub fn tell(&self, notice: Error) {
        if self.shows(Severity::Notice) {
            self.told.notices.lock().push(notice);
            self.told.arrived.notify_one();
        }
    }

    /// Resolves when [`SessionShared::take_told`] may have something.
    pub fn told(&self) -> impl Future<Output = ()> + Send {
        self.told.arrived.notified()
    }

    /// Takes the notices of [`SessionShared::tell`], to send them.
    pub fn take_told(&self) -> Vec<Error> {
        std::mem::take(&mut *self.told.notices.lock())
    }
}
