//! The role and the settings that apply while a routine runs: SECURITY DEFINER and SET clauses.

use std::sync::Arc;

use catalog::RoutineDescriptor;
use datum::Result;
use exec_state::session::read_only::SETTING;
use exec_state::session::settings::Identity;
use exec_state::session::{FixedRole, SessionShared};

use super::Session;

/// What a routine has replaced.
#[derive(Default)]
pub(super) struct SavedSettings {
    identity: Option<Arc<Identity>>,
    values: Vec<SavedSetting>,
    /// The mode of the transaction, if the routine sets it.
    read_only: Option<bool>,
    /// For SECURITY DEFINER.
    fixed: Option<FixedRole>,
}

struct SavedSetting {
    name: String,
    value: Option<String>,
    /// The value for after the transaction. If the routine changes it with SET, that change stays.
    at_commit: Option<String>,
}

fn at_commit(shared: &SessionShared, name: &str) -> Option<String> {
    shared.frame.lock().as_ref().and_then(|frame| frame.at_commit.get(name))
}

impl Session {
    /// Takes the role and the settings of a routine, if it has any.
    pub(super) fn take_settings_of(&mut self, routine: &RoutineDescriptor) -> Result<Option<SavedSettings>> {
        if !routine.security_definer && routine.settings.is_empty() {
            return Ok(None);
        }
        let mut saved = SavedSettings::default();
        match self.replace_settings(routine, &mut saved) {
            Ok(()) => Ok(Some(saved)),
            Err(error) => {
                saved.restore(&self.shared);
                Err(error)
            }
        }
    }

    fn replace_settings(&mut self, routine: &RoutineDescriptor, saved: &mut SavedSettings) -> Result<()> {
        let shared = self.shared.clone();
        let identity = shared.identity();
        if routine.security_definer {
            saved.fixed = Some(FixedRole::current(&shared));
            let owner = self.parts()?.0.catalog.role(&routine.owner).cloned();
            let owner =
                owner.ok_or_else(|| datum::Error::internal("the owner of a routine does not exist"))?;
            // Every change makes plans stale, so only what differs is changed.
            if owner.id != identity.current().id {
                let definer = Identity { session: identity.session.clone(), role: Some((&*owner).into()) };
                shared.change_settings(|settings| settings.set_identity(definer));
            }
        }
        saved.identity = Some(identity);
        for (name, value) in &routine.settings {
            if name == SETTING {
                saved.read_only = Some(shared.is_read_only());
            }
            let before = shared.change_settings(|settings| settings.get(name));
            let differs = before.as_ref() != Some(value);
            saved.values.push(SavedSetting {
                name: name.clone(),
                value: before,
                at_commit: at_commit(&shared, name),
            });
            if differs {
                self.statement_session().set(name, Some(value), true)?;
            }
        }
        Ok(())
    }
}

impl SavedSettings {
    pub fn restore(self, shared: &SessionShared) {
        drop(self.fixed);
        if let Some(read_only) = self.read_only {
            shared.set_read_only(read_only);
        }
        for SavedSetting { name, value, at_commit: before } in self.values.into_iter().rev() {
            let is_current = shared.change_settings(|settings| settings.get(&name)) == value;
            if is_current || at_commit(shared, &name) != before || is_identity(&name) {
                continue;
            }
            if let Err(error) = shared.set(&name, value.as_deref(), true) {
                tracing::warn!(name, %error, "a setting rejects the value that it had before a routine");
            }
        }
        if let Some(identity) = self.identity.filter(|before| !Arc::ptr_eq(before, &shared.identity())) {
            shared.change_settings(|settings| settings.set_identity((*identity).clone()));
        }
    }
}

fn is_identity(name: &str) -> bool {
    matches!(name, "role" | "session_authorization")
}
