//! Security-restricted operations, as in PostgreSQL: code that runs as its owner within the session of another role
//! must leave nothing there that acts later, with the privileges of that role.
//!
//! For example, a function in a materialized view could queue a deferred trigger, put its own schema first in the search
//! path, or hide a table behind a temporary view. So its changes of settings are undone, and the rest is refused.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use datum::Result;
use sql::Statement;

use super::SessionShared;
use crate::basics::error::denied;
use crate::session::settings::Settings;

/// While it exists, the session is in a security-restricted operation. Dropping it restores the settings.
pub(crate) struct Restriction {
    shared: Arc<SessionShared>,
    settings: Settings,
    /// The settings for after the transaction.
    at_commit: Option<Settings>,
    is_read_only: bool,
}

impl Restriction {
    pub fn begin(shared: &Arc<SessionShared>) -> Restriction {
        shared.role_scopes.restrictions.fetch_add(1, Ordering::Relaxed);
        let at_commit = shared.frame.lock().as_ref().map(|frame| frame.at_commit.clone());
        Restriction {
            shared: shared.clone(),
            settings: shared.settings(),
            at_commit,
            is_read_only: shared.is_read_only(),
        }
    }
}

impl Drop for Restriction {
    fn drop(&mut self) {
        let shared = &self.shared;
        shared.role_scopes.restrictions.fetch_sub(1, Ordering::Relaxed);
        shared.set_read_only(self.is_read_only);
        let generation = shared.settings_generation();
        if generation == self.settings.generation {
            return;
        }
        let mut restored = self.settings.clone();
        restored.generation = generation + 1;
        shared.change_settings(|settings| *settings = restored);
        shared.cancel.limit_transaction(shared.rare_settings().transaction_timeout);
        if let Some(at_commit) = self.at_commit.take()
            && let Some(frame) = &mut *shared.frame.lock()
        {
            frame.at_commit = at_commit;
        }
    }
}

impl SessionShared {
    /// Whether it is in a security-restricted operation.
    pub fn is_restricted(&self) -> bool {
        self.role_scopes.restrictions.load(Ordering::Relaxed) > 0
    }

    /// Returns 42501 in a security-restricted operation. `action` follows "cannot" in the message.
    pub fn refuse_if_restricted(&self, action: &str) -> Result<()> {
        match self.is_restricted() {
            true => Err(denied(format!("cannot {action} within security-restricted operation"))),
            false => Ok(()),
        }
    }

    /// The same for a statement whose effect on the session would outlast the operation.
    pub fn check_restriction(&self, statement: &Statement) -> Result<()> {
        self.refuse_if_restricted(match statement {
            Statement::Prepare { .. } => "execute PREPARE",
            Statement::Deallocate(_) => "execute DEALLOCATE",
            Statement::Discard(_) => "execute DISCARD",
            Statement::Listen(_) => "execute LISTEN",
            Statement::Unlisten(_) => "execute UNLISTEN",
            Statement::CloseCursor(_) => "execute CLOSE",
            Statement::DeclareCursor { hold: true, .. } => "create a cursor WITH HOLD",
            _ => return Ok(()),
        })
    }
}
