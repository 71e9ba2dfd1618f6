//! Statements about jobs, schedules and external connections, with CockroachDB's syntax, and the values and options
//! that they share with those of [`super::backup`]. Their words are not key words elsewhere.

use datum::error::sqlstate;
use datum::{Error, Result};

use super::ast::{Expr, ExprKind, JobStatement, Operand, Statement};
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;
use crate::clause::{Argument, Control, IfExists, JobCommand};

/// The name of an option, and what its value stands for. An option without an [`Argument`] is on or off.
pub(super) type KnownOption = (&'static str, Option<Argument>);

pub(super) fn syntax(message: impl Into<String>) -> Error {
    Error::new(sqlstate::SYNTAX_ERROR, message)
}

impl Parser<'_> {
    /// One of these statements, if the next words begin one.
    pub(super) fn job_statement(&mut self) -> Result<Option<Statement>> {
        let mut operands = Vec::new();
        let command = match (self.changefeed_command(&mut operands)?, self.kw()) {
            (Some(command), _) => Some(command),
            (None, K::SHOW) => self.show_jobs(&mut operands)?,
            (None, K::CREATE) => self.create_for_jobs(&mut operands)?,
            (None, _) => self.job_command(&mut operands)?,
        };
        Ok(command.map(|command| Statement::Job(Box::new(JobStatement { command, operands }))))
    }

    fn job_command(&mut self, operands: &mut Vec<Operand>) -> Result<Option<JobCommand>> {
        if self.eat_words(&["backup"]) {
            return self.backup(operands).map(Some);
        }
        if self.eat_words(&["restore"]) {
            return self.restore(operands).map(Some);
        }
        if self.eat_words(&["alter", "cluster"]) {
            return self.alter_cluster(operands).map(|action| Some(JobCommand::AlterCluster(action)));
        }
        if self.eat_words(&["alter", "external", "connection"]) {
            self.connection(operands)?;
            return Ok(Some(JobCommand::AlterConnection));
        }
        if self.eat_words(&["drop", "external", "connection"]) {
            let if_exists = self.if_exists();
            operands.push(self.operand(Argument::Name)?);
            return Ok(Some(JobCommand::DropConnection { if_exists }));
        }
        for (control, for_job, for_schedule) in [
            (Control::Pause, "pause", "pause"),
            (Control::Resume, "resume", "resume"),
            (Control::Cancel, "cancel", "drop"),
        ] {
            if self.eat_words(&[for_schedule, "schedule"]) {
                let if_exists = self.if_exists();
                operands.push(self.operand(Argument::Schedule)?);
                return Ok(Some(JobCommand::ControlSchedule { control, if_exists }));
            }
            if self.eat_words(&[for_job, "job"]) {
                operands.push(self.operand(Argument::Job)?);
                return Ok(Some(JobCommand::ControlJob(control)));
            }
        }
        Ok(None)
    }

    fn create_for_jobs(&mut self, operands: &mut Vec<Operand>) -> Result<Option<JobCommand>> {
        let or_replace = self.kw_at(1) == K::OR && self.kw_at(2) == K::REPLACE;
        let at = if or_replace { 3 } else { 1 };
        let is_schedule = self.is_word(at, "schedule");
        if !is_schedule && self.kw_at(at) != K::EXTERNAL {
            return Ok(None);
        }
        self.i += at + 1;
        if !is_schedule {
            self.expect(K::CONNECTION)?;
        }
        let pos = self.pos() as usize;
        let if_exists = match (or_replace, self.if_not_exists()) {
            (true, true) => {
                return Err(syntax("OR REPLACE and IF NOT EXISTS cannot be used together").at(pos));
            }
            (true, false) => IfExists::Replace,
            (false, true) => IfExists::Keep,
            (false, false) => IfExists::Fail,
        };
        if is_schedule {
            return self.create_schedule(if_exists, operands).map(Some);
        }
        self.connection(operands)?;
        Ok(Some(JobCommand::CreateConnection(if_exists)))
    }

    /// `name AS url`
    fn connection(&mut self, operands: &mut Vec<Operand>) -> Result<()> {
        operands.push(self.operand(Argument::Name)?);
        self.expect(K::AS)?;
        operands.push(self.operand(Argument::Url)?);
        Ok(())
    }

    fn show_jobs(&mut self, operands: &mut Vec<Operand>) -> Result<Option<JobCommand>> {
        // `SHOW backup.x` and `SHOW job` name settings.
        let is_one_word = matches!(self.peek_at(2).tok, Tok::End | Tok::Punct(b';'));
        if self.is_punct_at(2, b'.') {
            return Ok(None);
        }
        Ok(Some(if self.eat_words(&["show", "jobs"]) {
            JobCommand::ShowJobs
        } else if self.eat_words(&["show", "schedules"]) {
            if self.eat(K::FOR) {
                self.expect_word("backup")?;
                JobCommand::ShowBackupSchedules
            } else {
                JobCommand::ShowSchedules
            }
        } else if is_one_word {
            return Ok(None);
        } else if self.eat_words(&["show", "job"]) {
            let when_complete = self.eat_words(&["when", "complete"]);
            operands.push(self.operand(Argument::Job)?);
            JobCommand::ShowJob { when_complete }
        } else if self.eat_words(&["show", "schedule"]) {
            operands.push(self.operand(Argument::Schedule)?);
            JobCommand::ShowSchedule
        } else if self.eat_words(&["show", "external", "connections"]) {
            JobCommand::ShowConnections
        } else if self.eat_words(&["show", "backups"]) {
            self.collection(operands)?;
            JobCommand::ShowBackups
        } else if self.eat_words(&["show", "backup", "history"]) {
            self.show_history(operands)?
        } else if self.eat_words(&["show", "backup"]) {
            self.show_backup(operands)?
        } else {
            return Ok(None);
        }))
    }

    /// Takes all of these words in a row, or nothing.
    pub(super) fn eat_words(&mut self, words: &[&str]) -> bool {
        let found = words.iter().enumerate().all(|(n, word)| self.is_word(n, word));
        if found {
            self.i += words.len();
        }
        found
    }

    pub(super) fn expect_word(&mut self, word: &str) -> Result<()> {
        if self.eat_words(&[word]) { Ok(()) } else { Err(self.error()) }
    }

    /// A time is any expression. Other values are followed by words such as IN, so they are constants, parameters or
    /// expressions in parentheses, with the casts that drivers add.
    pub(super) fn operand(&mut self, argument: Argument) -> Result<Operand> {
        use Argument::{Delay, FirstRun, IntoDatabase, Name, NewDatabase, Retention, Schedule};
        let first = self.peek();
        let is_value = self.is_string()
            || self.is(K::CAST)
            || matches!(first.tok, Tok::Param | Tok::Integer | Tok::Punct(b'('));
        let value = match argument {
            Retention | FirstRun | Delay => self.expr()?,
            _ if argument.is_moment() => self.expr()?,
            _ if is_value => self.prefix()?,
            Schedule | Name | NewDatabase | IntoDatabase => {
                Expr { kind: ExprKind::String(self.col_id()?.text.as_str().into()), pos: first.pos }
            }
            _ => return Err(self.error()),
        };
        Ok(Operand { argument, value, place: first.pos as usize..self.last_end() as usize })
    }

    /// `[WITH [OPTIONS] options]`. Returns the names of the options that are on.
    pub(super) fn with_options(
        &mut self,
        known: &[KnownOption],
        operands: &mut Vec<Operand>,
    ) -> Result<Vec<&'static str>> {
        if !self.eat(K::WITH) {
            return Ok(Vec::new());
        }
        if self.is_punct_at(1, b'(') {
            self.eat(K::OPTIONS);
        }
        self.job_options(known, operands)
    }

    /// `name [= value], …`, also in parentheses. Returns the names of the options that are on.
    pub(super) fn job_options(
        &mut self,
        known: &[KnownOption],
        operands: &mut Vec<Operand>,
    ) -> Result<Vec<&'static str>> {
        let (mut seen, mut on) = (Vec::new(), Vec::new());
        let option = |p: &mut Self| {
            let written = p.col_label()?;
            let pos = written.pos as usize;
            let Some(&(name, argument)) = known.iter().find(|(name, _)| *name == &*written) else {
                let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
                let error = syntax(format!("option \"{}\" not recognized", written.text));
                return Err(error.hint(format!("The options here are: {}.", names.join(", "))).at(pos));
            };
            if seen.contains(&name) {
                return Err(syntax(format!("option \"{name}\" specified more than once")).at(pos));
            }
            seen.push(name);
            match (argument, p.eat_op("=")) {
                (Some(argument), true) => operands.push(p.operand(argument)?),
                (Some(_), false) => return Err(syntax(format!("option \"{name}\" requires a value")).at(pos)),
                (None, true) => on.extend(p.flag(name)?.then_some(name)),
                (None, false) => on.push(name),
            }
            Ok(())
        };
        if self.is_punct(b'(') {
            self.paren_list(option)?;
        } else {
            self.list(option)?;
        }
        Ok(on)
    }

    fn flag(&mut self, name: &str) -> Result<bool> {
        let pos = self.pos() as usize;
        match self.option_value().unwrap_or_default().to_ascii_lowercase().as_str() {
            "true" | "on" | "1" => Ok(true),
            "false" | "off" | "0" => Ok(false),
            _ => Err(syntax(format!("option \"{name}\" requires a Boolean value")).at(pos)),
        }
    }
}
