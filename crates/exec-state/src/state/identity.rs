//! Changes of settings that need a privilege: SET ROLE, SET SESSION AUTHORIZATION, and the settings of superusers.

use std::sync::atomic::Ordering;

use catalog::access::Rights;
use catalog::{DescriptorId, Snapshot};
use datum::error::sqlstate;
use datum::{Error, Result};

use super::{SessionShared, StatementSession};
use crate::api::Severity;
use crate::error::denied;
use crate::limits::LimitKind;
use crate::settings::{Identity, Role, Settings, is_for_superusers, parse_bool, was_for_anyone};

/// Whether the right to change a setting depends on the catalog.
pub fn depends_on_catalog(name: &str) -> bool {
    matches!(name, "role" | "session_authorization") || is_for_superusers(name)
}

/// Returns 42501 or 55P02 if the current user may not give a setting this value. See also [`ignores_change`].
pub fn check_setting(rights: &Rights, secure: bool, name: &str, value: Option<&str>) -> Result<()> {
    if let Some(limit) = LimitKind::named(name) {
        return Err(limit.misplaced());
    }
    if is_for_superusers(name) && !was_for_anyone(name) && !rights.user.unrestricted {
        return Err(denied(format!("permission denied to set parameter \"{}\"", name.to_ascii_lowercase())));
    }
    if secure && name.eq_ignore_ascii_case("enforce_privileges") && value.and_then(parse_bool) == Some(false)
    {
        let message = "parameter \"enforce_privileges\" cannot be changed on a secure node";
        return Err(Error::new(sqlstate::CANT_CHANGE_RUNTIME_PARAM, message));
    }
    Ok(())
}

/// Whether the current user may not change a setting, but gets only a warning, so that its programs keep working.
///
/// # Errors
/// 22023 if the value is invalid.
pub fn ignores_change(
    rights: &Rights,
    session: &SessionShared,
    name: &str,
    value: Option<&str>,
) -> Result<bool> {
    if !was_for_anyone(name) || rights.user.unrestricted {
        return Ok(false);
    }
    let name = Settings::default().set(name, value)?;
    let message = format!("parameter \"{name}\" stays as it is, because only a superuser can change it");
    session.notice(Severity::Warning, Error::new(sqlstate::WARNING, message));
    Ok(true)
}

fn named(catalog: &Snapshot, name: &str) -> Result<Role> {
    let missing = || Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("role \"{name}\" does not exist"));
    Ok((&**catalog.role(name).ok_or_else(missing)?).into())
}

/// The role of SET ROLE, if the session user is a member of it.
pub(crate) fn role_to_set(
    catalog: &Snapshot,
    rights: &Rights,
    session_user: DescriptorId,
    name: &str,
) -> Result<Option<Role>> {
    if name == "none" {
        return Ok(None);
    }
    let role = named(catalog, name)?;
    if !rights.may_become(&rights.of(session_user), role.id) {
        return Err(denied(format!("permission denied to set role \"{name}\"")));
    }
    Ok(Some(role))
}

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
            (super::read_only::SETTING, _) => return self.set_mode(value),
            (super::isolation::SETTING, _) => return self.set_isolation(value, local),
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
                super::tokens::check_token(&self.node, name, value)?;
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
}
