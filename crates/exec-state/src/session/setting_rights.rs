//! Who may change a setting: SET ROLE, SET SESSION AUTHORIZATION, and the settings of superusers.

use catalog::access::Rights;
use catalog::{DescriptorId, Snapshot};
use datum::error::sqlstate;
use datum::{Error, Result};

use super::SessionShared;
use crate::basics::api::Severity;
use crate::basics::error::denied;
use crate::session::limits::LimitKind;
use crate::session::settings::{Role, Settings, is_for_superusers, parse_bool, was_for_anyone};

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

pub(crate) fn named(catalog: &Snapshot, name: &str) -> Result<Role> {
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
