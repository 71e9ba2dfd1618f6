//! SET and RESET: the settings that a statement changes.

use std::sync::atomic::Ordering;

use datum::Result;

use super::StatementSession;
use crate::basics::error::denied;
use crate::node::tokens;
use crate::session::setting_rights::{check_setting, ignores_change, named, role_to_set};
use crate::session::settings::{Identity, isolation_level};
use crate::session::{isolation, read_only};

impl StatementSession {
    /// SET, RESET (`None`) and set_config. Every change of a setting that a client asks for passes here.
    pub fn set(&self, name: &str, value: Option<&str>, local: bool) -> Result<()> {
        let (catalog, login) = (&self.catalog.snapshot, &self.shared.login);
        let session = self.shared.identity().session.clone();
        let identity = match (name.to_ascii_lowercase().as_str(), value) {
            ("role" | "session_authorization", _)
                if self.shared.role_scopes.fixed_roles.load(Ordering::Relaxed) > 0 =>
            {
                self.shared.refuse_if_restricted(&format!("set parameter \"{name}\""))?;
                return Err(denied(format!(
                    "cannot set parameter \"{name}\" within security-definer function"
                )));
            }
            (read_only::SETTING, _) => return self.set_mode(value),
            (isolation::SETTING, _) => return self.set_isolation(value, local),
            ("role", Some(name)) => {
                Identity { role: role_to_set(catalog, &self.rights, session.id, name)?, session }
            }
            ("role", None) => {
                Identity { role: login.role.clone().filter(|_| session.id == login.session.id), session }
            }
            ("session_authorization", None) => (**login).clone(),
            // The first release accepted it.
            ("session_authorization", Some("none")) if !self.rights.enforced => (**login).clone(),
            ("session_authorization", Some(name)) => {
                let session = named(catalog, name)?;
                if session.id != login.session.id && !self.rights.of(login.session.id).unrestricted {
                    return Err(denied("permission denied to set session authorization"));
                }
                Identity { session, role: None }
            }
            _ if ignores_change(&self.rights, &self.shared, name, value)? => return Ok(()),
            _ => {
                check_setting(&self.rights, self.node.config.secure, name, value)?;
                tokens::check_token(&self.node, name, value)?;
                return self.shared.set(name, value, local).map(|_| ());
            }
        };
        self.shared.apply(local, |settings| settings.set_identity(identity.clone()));
        Ok(())
    }

    /// RESET ALL.
    pub fn reset_all(&self) {
        self.shared.apply(false, |settings| settings.reset_all(self.rights.user.unrestricted));
        if !self.rights.enforced && self.shared.role_scopes.fixed_roles.load(Ordering::Relaxed) == 0 {
            // In the first release it also ended SET ROLE.
            self.shared.apply(false, |settings| settings.set_identity((*self.shared.login).clone()));
        }
    }

    /// Changes [`read_only::SETTING`] while a statement runs. It is too late for READ WRITE then.
    fn set_mode(&self, value: Option<&str>) -> Result<()> {
        match read_only::parse(value)? {
            true => self.shared.set_read_only(true),
            false if self.shared.is_read_only() => return Err(read_only::too_late()),
            false => {}
        }
        Ok(())
    }

    /// Sets [`isolation::SETTING`] while a statement runs. It is too late for another level then.
    fn set_isolation(&self, value: Option<&str>, local: bool) -> Result<()> {
        let is_honoured = self.shared.default_isolation().is_some();
        match value.and_then(isolation_level) {
            Some(level) if is_honoured && level != self.shared.isolation() => Err(isolation::too_late()),
            _ => self.shared.set(isolation::SETTING, value, local).map(drop),
        }
    }
}
