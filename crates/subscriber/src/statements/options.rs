//! [`Options`]: the lists in parentheses.

use catalog::streams::Lsn;
use datum::error::sqlstate;
use datum::{Error, Result};

use crate::records::{NewerOptions, Subscription};

/// The options of ALTER SUBSCRIPTION … SET, which CREATE takes too.
pub(super) const STORED: [&str; 10] = [
    "slot_name",
    "synchronous_commit",
    "binary",
    "streaming",
    "disable_on_error",
    "two_phase",
    "origin",
    "failover",
    "run_as_owner",
    "password_required",
];
const SLOT_NAME_BYTES_MAX: usize = 63;

pub(super) struct Options<'a>(&'a [(String, String)]);

pub(super) fn syntax_error(message: String) -> Error {
    Error::new(sqlstate::SYNTAX_ERROR, message)
}

impl<'a> Options<'a> {
    pub fn new(given: &'a [(String, String)], allowed: &[&str]) -> Result<Options<'a>> {
        for (at, (name, _)) in given.iter().enumerate() {
            if !allowed.contains(&name.as_str()) {
                return Err(syntax_error(format!("unrecognized subscription parameter: \"{name}\"")));
            }
            if given[..at].iter().any(|(earlier, _)| earlier == name) {
                return Err(syntax_error("conflicting or redundant options".to_owned()));
            }
        }
        Ok(Options(given))
    }

    fn get(&self, name: &str) -> Option<&'a str> {
        self.0.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    pub fn flag(&self, name: &str) -> Result<Option<bool>> {
        match self.get(name).map(str::to_ascii_lowercase).as_deref() {
            None => Ok(None),
            Some("true" | "on" | "1") => Ok(Some(true)),
            Some("false" | "off" | "0") => Ok(Some(false)),
            Some(_) => Err(syntax_error(format!("{name} requires a Boolean value"))),
        }
    }

    /// The position of SKIP. NONE is 0.
    pub fn lsn(&self) -> Result<Lsn> {
        let Some(text) = self.get("lsn").filter(|text| *text != "none") else { return Ok(Lsn(0)) };
        match Lsn::parse(text)? {
            Lsn(0) => Err(Error::new(
                sqlstate::INVALID_PARAMETER_VALUE,
                format!("invalid WAL location (LSN): {text}"),
            )),
            lsn => Ok(lsn),
        }
    }

    /// Sets those of [`STORED`] that are given.
    pub fn store(&self, subscription: &mut Subscription) -> Result<()> {
        if self.flag("two_phase")? == Some(true) {
            return Err(Error::unsupported("two_phase = true"));
        }
        if let Some(name) = self.get("slot_name") {
            subscription.slot = if name == "none" { None } else { Some(slot_name(name)?) };
        }
        if let Some(level) = self.get("synchronous_commit") {
            let is_level =
                ["local", "remote_write", "remote_apply"].iter().any(|it| it.eq_ignore_ascii_case(level));
            if !is_level && catalog::option_flag(level).is_none() {
                let message = format!("invalid value for parameter \"synchronous_commit\": \"{level}\"");
                let hint = "Available values: local, remote_write, remote_apply, on, off.";
                return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message).hint(hint));
            }
            level.clone_into(&mut subscription.synchronous_commit);
        }
        subscription.is_binary = self.flag("binary")?.unwrap_or(subscription.is_binary);
        let is_parallel = self.get("streaming").is_some_and(|mode| mode.eq_ignore_ascii_case("parallel"));
        subscription.is_streaming =
            is_parallel || self.flag("streaming")?.unwrap_or(subscription.is_streaming);
        subscription.disables_on_error =
            self.flag("disable_on_error")?.unwrap_or(subscription.disables_on_error);
        self.store_newer(&mut subscription.newer)
    }

    fn store_newer(&self, newer: &mut NewerOptions) -> Result<()> {
        if let Some(origin) = self.get("origin") {
            newer.skips_replicated = origin.eq_ignore_ascii_case("none");
            if !newer.skips_replicated && !origin.eq_ignore_ascii_case("any") {
                let message = format!("unrecognized origin value: \"{origin}\"");
                return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message));
            }
        }
        newer.failover = self.flag("failover")?.unwrap_or(newer.failover);
        newer.runs_as_owner = self.flag("run_as_owner")?.unwrap_or(newer.runs_as_owner);
        // PostgreSQL ignores it if the owner is a superuser, which each owner is here.
        self.flag("password_required")?;
        Ok(())
    }
}

fn slot_name(name: &str) -> Result<String> {
    let invalid = |code, why: &str| Error::new(code, format!("replication slot name \"{name}\" {why}"));
    if name.is_empty() {
        return Err(invalid(sqlstate::INVALID_NAME, "is too short"));
    }
    if name.len() > SLOT_NAME_BYTES_MAX {
        return Err(invalid(sqlstate::NAME_TOO_LONG, "is too long"));
    }
    if !name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_') {
        let hint = "Replication slot names may only contain lower case letters, numbers, and the underscore character.";
        return Err(invalid(sqlstate::INVALID_NAME, "contains invalid character").hint(hint));
    }
    Ok(name.to_owned())
}
