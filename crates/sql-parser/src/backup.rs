//! BACKUP, RESTORE, CREATE SCHEDULE FOR BACKUP and SHOW BACKUP: CockroachDB's syntax, plus AS and `retention`. Each
//! function begins behind the words that name its statement.

use datum::{Error, Result};

use super::ast::{JobStatement, Operand, Statement};
use super::jobs::{KnownOption, syntax};
use super::keywords::K;
use super::parser::Parser;
use crate::clause::{Argument, IfExists, JobCommand, TableTarget, Targets};

const DETACHED: KnownOption = ("detached", None);
pub(super) const PASSPHRASE: KnownOption = ("encryption_passphrase", Some(Argument::Passphrase));
pub(super) const PASSPHRASE_SECRET: KnownOption =
    ("encryption_passphrase_secret", Some(Argument::PassphraseSecret));
const REVISION_HISTORY: KnownOption = ("revision_history", None);
const STANDBY: KnownOption = ("standby", None);

const BACKUP_OPTIONS: [KnownOption; 4] = [REVISION_HISTORY, PASSPHRASE, PASSPHRASE_SECRET, DETACHED];
const SCHEDULE_OPTIONS: [KnownOption; 2] =
    [("retention", Some(Argument::Retention)), ("first_run", Some(Argument::FirstRun))];
const RESTORE_OPTIONS: &[KnownOption] = &[
    ("new_db_name", Some(Argument::NewDatabase)),
    ("into_db", Some(Argument::IntoDatabase)),
    PASSPHRASE,
    PASSPHRASE_SECRET,
    DETACHED,
    ("skip_missing_foreign_keys", None),
    ("skip_missing_sequences", None),
    ("skip_missing_views", None),
];

pub(super) fn has(operands: &[Operand], argument: Argument) -> bool {
    operands.iter().any(|operand| operand.argument == argument)
}

fn has_passphrase(operands: &[Operand]) -> bool {
    has(operands, Argument::Passphrase) || has(operands, Argument::PassphraseSecret)
}

impl Parser<'_> {
    pub(super) fn backup(&mut self, operands: &mut Vec<Operand>) -> Result<JobCommand> {
        let targets = self.targets(false)?;
        self.expect(K::INTO)?;
        let is_incremental = self.eat_words(&["latest"]);
        if is_incremental {
            self.expect(K::IN)?;
        }
        operands.push(self.operand(Argument::Url)?);
        self.as_of(operands)?;
        let on = self.with_options(&BACKUP_OPTIONS, operands)?;
        let (revision_history, detached) = (on.contains(&REVISION_HISTORY.0), on.contains(&DETACHED.0));
        Ok(JobCommand::Backup { targets, is_incremental, revision_history, detached })
    }

    pub(super) fn restore(&mut self, operands: &mut Vec<Operand>) -> Result<JobCommand> {
        let targets = self.targets(true)?;
        self.expect(K::FROM)?;
        self.source(operands)?;
        let mut flags = self.with_options(RESTORE_OPTIONS, operands)?;
        let is_one_database = matches!(&targets, Targets::Databases(names) if names.len() == 1);
        if has(operands, Argument::NewDatabase) && !is_one_database {
            return Err(syntax("option \"new_db_name\" needs RESTORE DATABASE with one database"));
        }
        if has(operands, Argument::IntoDatabase) && !matches!(targets, Targets::Tables(_)) {
            return Err(syntax("option \"into_db\" needs RESTORE TABLE"));
        }
        let detached = flags.contains(&DETACHED.0);
        flags.retain(|flag| *flag != DETACHED.0);
        Ok(JobCommand::Restore { targets, flags, detached })
    }

    /// The clause AS OF SYSTEM TIME at the end of CREATE DATABASE.
    pub(crate) fn copy_database(
        &mut self,
        name: String,
        options: Vec<(String, String)>,
    ) -> Result<Statement> {
        if !options
            .iter()
            .any(|(option, value)| option == "template" && !value.eq_ignore_ascii_case("default"))
        {
            return Err(syntax("AS OF SYSTEM TIME needs a TEMPLATE").at(self.pos() as usize));
        }
        let mut operands = Vec::new();
        self.as_of(&mut operands)?;
        let command = JobCommand::CopyDatabase { name, options };
        Ok(Statement::Job(Box::new(JobStatement { command, operands })))
    }

    pub(super) fn create_schedule(
        &mut self,
        if_exists: IfExists,
        operands: &mut Vec<Operand>,
    ) -> Result<JobCommand> {
        if !self.is(K::FOR) {
            operands.push(self.operand(Argument::Name)?);
        } else if if_exists != IfExists::Fail {
            let error = syntax("OR REPLACE and IF NOT EXISTS need the name of the schedule");
            return Err(error.at(self.pos() as usize));
        }
        self.expect(K::FOR)?;
        if self.is_word(0, "changefeed") {
            return Err(Error::unsupported("a schedule of changefeeds"));
        }
        self.expect_word("backup")?;
        let targets = self.targets(false)?;
        self.expect(K::INTO)?;
        operands.push(self.operand(Argument::Url)?);
        // Nobody waits for a scheduled backup, so `detached` says nothing new.
        let on = self
            .with_options(&[REVISION_HISTORY, PASSPHRASE, PASSPHRASE_SECRET, DETACHED, STANDBY], operands)?;
        let (revision_history, standby) = (on.contains(&REVISION_HISTORY.0), on.contains(&STANDBY.0));
        self.expect_word("recurring")?;
        operands.push(self.operand(Argument::Recurring)?);
        let is_always_full = self.eat_words(&["full", "backup", "always"]);
        if !is_always_full && self.eat_words(&["full", "backup"]) {
            operands.push(self.operand(Argument::FullBackup)?);
        }
        if self.eat(K::WITH) {
            self.expect_word("schedule")?;
            self.expect(K::OPTIONS)?;
            self.job_options(&SCHEDULE_OPTIONS, operands)?;
        }
        Ok(JobCommand::CreateSchedule { targets, revision_history, standby, is_always_full, if_exists })
    }

    pub(super) fn show_backup(&mut self, operands: &mut Vec<Operand>) -> Result<JobCommand> {
        self.eat(K::FROM);
        self.source(operands)?;
        self.with_options(&[PASSPHRASE, PASSPHRASE_SECRET], operands)?;
        Ok(JobCommand::ShowBackup)
    }

    /// `[FOR TABLE t]`, `[[FROM LATEST] IN url]` and `[WITH …]`, in any order.
    pub(super) fn show_history(&mut self, operands: &mut Vec<Operand>) -> Result<JobCommand> {
        let mut table = None;
        loop {
            if table.is_none() && self.eat(K::FOR) {
                self.expect(K::TABLE)?;
                table = Some(self.table_parts()?);
            } else if !has(operands, Argument::Url) && (self.eat_words(&["from", "latest"]) || self.is(K::IN))
            {
                self.collection(operands)?;
            } else if !has_passphrase(operands) && self.is(K::WITH) {
                self.with_options(&[PASSPHRASE, PASSPHRASE_SECRET], operands)?;
            } else {
                break;
            }
        }
        if has_passphrase(operands) && !has(operands, Argument::Url) {
            return Err(syntax("option \"encryption_passphrase\" needs IN with the URL of the backups")
                .hint("The backups of schedules are read without it."));
        }
        Ok(JobCommand::ShowHistory { table })
    }

    /// `IN url`
    pub(super) fn collection(&mut self, operands: &mut Vec<Operand>) -> Result<()> {
        self.expect(K::IN)?;
        operands.push(self.operand(Argument::Url)?);
        Ok(())
    }

    /// `{LATEST | path} IN url [AS OF SYSTEM TIME …]`
    fn source(&mut self, operands: &mut Vec<Operand>) -> Result<()> {
        if !self.eat_words(&["latest"]) {
            operands.push(self.operand(Argument::Path)?);
        }
        self.collection(operands)?;
        self.as_of(operands)
    }

    fn as_of(&mut self, operands: &mut Vec<Operand>) -> Result<()> {
        if self.eat_all(&super::system_time::WORDS) {
            operands.push(self.operand(Argument::AsOf)?);
        }
        Ok(())
    }

    fn targets(&mut self, may_rename: bool) -> Result<Targets> {
        if self.eat(K::DATABASE) {
            return self.list(|p| Ok(p.col_id()?.text.to_string())).map(Targets::Databases);
        }
        if !self.eat(K::TABLE) {
            return Ok(Targets::Cluster);
        }
        let table = |p: &mut Self| {
            let name = p.table_parts()?;
            let new_name = if may_rename && p.eat(K::AS) { Some(p.table_parts()?) } else { None };
            Ok(TableTarget { name, new_name })
        };
        self.list(table).map(Targets::Tables)
    }

    pub(super) fn table_parts(&mut self) -> Result<Vec<String>> {
        let pos = self.pos() as usize;
        let name = self.qname();
        if name.is_err() && self.is_op("*") {
            return Err(
                Error::unsupported("* in place of a table").hint("Name the tables, or their DATABASE.")
            );
        }
        let parts: Vec<String> = name?.iter().map(|part| part.text.to_string()).collect();
        if parts.len() > 3 {
            let message = format!("improper qualified name (too many dotted names): {}", parts.join("."));
            return Err(syntax(message).at(pos));
        }
        Ok(parts)
    }
}
