//! The optional checks of `plpgsql.extra_warnings` and `plpgsql.extra_errors`.

use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Severity;
use exec_state::transaction::StatementSession;
use sql_eval::expr::Session;

use super::Interpreter;

/// What a check that is switched on does with its finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Check {
    Warns,
    Fails,
}

impl Check {
    /// How the settings switch on the check of this name, if they do.
    pub fn named(name: &str, session: &StatementSession) -> Option<Check> {
        let lists = |setting: &str| {
            let list = session.setting(setting).unwrap_or_default().to_ascii_lowercase();
            list.split(',').any(|item| item.trim() == name || item.trim() == "all")
        };
        if lists("plpgsql.extra_errors") {
            return Some(Check::Fails);
        }
        lists("plpgsql.extra_warnings").then_some(Check::Warns)
    }
}

impl Interpreter<'_, '_> {
    /// Fails with a finding, or sends it as a warning.
    pub(super) fn report(&mut self, check: Check, finding: Error) -> Result<()> {
        if check == Check::Fails {
            return Err(finding);
        }
        self.frame.notice(Severity::Warning, finding.within(self.stack.line(self.place)));
        Ok(())
    }

    /// The check `strict_multi_assignment`: a row has as many columns as there are targets.
    pub(super) fn check_width(&mut self, columns: usize, targets: usize) -> Result<()> {
        if columns == targets {
            return Ok(());
        }
        let Some(check) = Check::named("strict_multi_assignment", &self.frame.session()) else {
            return Ok(());
        };
        let setting = if check == Check::Fails { "extra_errors" } else { "extra_warnings" };
        let message = "number of source and target fields in assignment does not match";
        let finding = Error::new(sqlstate::DATATYPE_MISMATCH, message)
            .detail(format!("strict_multi_assignment check of {setting} is active."))
            .hint("Make sure the query returns the exact list of columns.");
        self.report(check, finding)
    }
}
