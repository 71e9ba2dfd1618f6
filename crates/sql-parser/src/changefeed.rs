//! CREATE CHANGEFEED and its relatives, with CockroachDB's syntax. The crate `changefeeds` judges the options.

use datum::{Error, Result};

use super::ast::{Expr, ExprKind, Operand};
use super::jobs::syntax;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;
use crate::clause::{Argument, FeedChanges, JobCommand};

/// The options whose strings may be shown. Any other name may be that of a secret, misspelled.
const PUBLIC_OPTIONS: [&str; 12] = [
    "envelope",
    "format",
    "gc_protect_expires_after",
    "initial_scan",
    "kafka_sink_config",
    "min_checkpoint_frequency",
    "on_error",
    "resolved",
    "schema_change_events",
    "schema_change_policy",
    "webhook_client_timeout",
    "webhook_sink_config",
];

impl Parser<'_> {
    /// One of these statements, if the next words begin one.
    pub(super) fn changefeed_command(&mut self, operands: &mut Vec<Operand>) -> Result<Option<JobCommand>> {
        if !self.is_word(1, "changefeed") {
            return Ok(None);
        }
        if self.eat_words(&["show", "changefeed", "jobs"]) {
            return Ok(Some(JobCommand::ShowChangefeeds));
        }
        if self.eat_words(&["show", "changefeed", "job"]) {
            operands.push(self.operand(Argument::Job)?);
            return Ok(Some(JobCommand::ShowChangefeeds));
        }
        if self.eat_words(&["alter", "changefeed"]) {
            operands.push(self.operand(Argument::Job)?);
            return Ok(Some(JobCommand::AlterChangefeed(self.changefeed_changes(operands)?)));
        }
        let may_have_sink = self.is(K::CREATE);
        if !may_have_sink && !self.is_word(0, "experimental") {
            return Ok(None);
        }
        self.i += 2;
        if matches!(self.kw(), K::INTO | K::WITH | K::AS) {
            return Err(Error::unsupported("a changefeed of a query"));
        }
        self.expect(K::FOR)?;
        let tables = self.list(Self::changefeed_target)?;
        let has_sink = may_have_sink && self.eat(K::INTO);
        if has_sink {
            operands.push(self.operand(Argument::Url)?);
        }
        let options = if self.eat(K::WITH) { self.changefeed_options(operands)? } else { Vec::new() };
        Ok(Some(JobCommand::Changefeed { tables, has_sink, options }))
    }

    /// `{ADD tables [WITH scan] | DROP tables | SET options | UNSET names} …`
    fn changefeed_changes(&mut self, operands: &mut Vec<Operand>) -> Result<FeedChanges> {
        let mut changes = FeedChanges::default();
        let start = self.i;
        loop {
            if self.eat_words(&["add"]) {
                let tables = self.list(Self::changefeed_target)?;
                let scans = self.eat(K::WITH) && self.scan_of_added_tables()?;
                changes.added.extend(tables.into_iter().map(|table| (table, scans)));
            } else if self.eat_words(&["drop"]) {
                changes.dropped.extend(self.list(Self::changefeed_target)?);
            } else if self.eat_words(&["set"]) {
                self.list(|p: &mut Self| p.changefeed_setting(&mut changes.set, operands))?;
            } else if self.eat_words(&["unset"]) {
                changes.unset.extend(self.list(Self::col_label)?.iter().map(|name| name.text.to_string()));
            } else {
                return if self.i == start { Err(self.error()) } else { Ok(changes) };
            }
        }
    }

    /// `initial_scan [= yes | no]` or `no_initial_scan`
    fn scan_of_added_tables(&mut self) -> Result<bool> {
        if self.eat_words(&["no_initial_scan"]) {
            return Ok(false);
        }
        if !self.eat_words(&["initial_scan"]) {
            return Err(self.error());
        }
        if !self.eat_op("=") {
            return Ok(true);
        }
        let operand = self.changefeed_value("initial_scan", 0)?;
        match &operand.value.kind {
            ExprKind::String(word) if word.eq_ignore_ascii_case("yes") => Ok(true),
            ExprKind::String(word) if word.eq_ignore_ascii_case("no") => Ok(false),
            _ => {
                Err(syntax("initial_scan of an added table must be yes or no".to_owned())
                    .at(operand.place.start))
            }
        }
    }

    /// An option, or `sink = url`.
    fn changefeed_setting(&mut self, names: &mut Vec<String>, operands: &mut Vec<Operand>) -> Result<()> {
        if !self.eat_words(&["sink"]) {
            return self.changefeed_option(names, operands);
        }
        if operands.iter().any(|it| it.argument == Argument::Url) || !self.eat_op("=") {
            return Err(self.error());
        }
        operands.push(self.operand(Argument::Url)?);
        Ok(())
    }

    fn changefeed_target(&mut self) -> Result<Vec<String>> {
        if self.is(K::DATABASE)
            && self.peek_at(1).tok == Tok::Word
            && !matches!(self.kw_at(1), K::INTO | K::WITH)
        {
            return Err(Error::unsupported("a changefeed of a database").hint("Name its tables."));
        }
        self.eat(K::TABLE);
        let name = self.table_parts()?;
        if self.is_word(0, "family") { Err(Error::unsupported("a column family")) } else { Ok(name) }
    }

    /// `[OPTIONS] name [= value], …`, also in parentheses.
    fn changefeed_options(&mut self, operands: &mut Vec<Operand>) -> Result<Vec<String>> {
        if self.is_punct_at(1, b'(') {
            self.eat(K::OPTIONS);
        }
        let mut names: Vec<String> = Vec::new();
        let option = |p: &mut Self| p.changefeed_option(&mut names, operands);
        if self.is_punct(b'(') {
            self.paren_list(option)?;
        } else {
            self.list(option)?;
        }
        Ok(names)
    }

    fn changefeed_option(&mut self, names: &mut Vec<String>, operands: &mut Vec<Operand>) -> Result<()> {
        let written = self.col_label()?;
        let name = written.text.to_string();
        if names.contains(&name) {
            return Err(
                syntax(format!("option \"{name}\" specified more than once")).at(written.pos as usize)
            );
        }
        if self.eat_op("=") {
            operands.push(self.changefeed_value(&name, names.len())?);
        }
        names.push(name);
        Ok(())
    }

    fn changefeed_value(&mut self, name: &str, at: usize) -> Result<Operand> {
        let first = self.peek();
        let is_word = matches!(first.tok, Tok::Word | Tok::Quoted) && first.kw != K::CAST;
        match name {
            "cursor" => self.operand(Argument::Cursor),
            "end_time" => self.operand(Argument::EndTime),
            // A word could not be hidden.
            _ if is_word && name != "webhook_auth_header" => {
                let value =
                    Expr { kind: ExprKind::String(self.col_label()?.text.as_str().into()), pos: first.pos };
                let place = first.pos as usize..self.last_end() as usize;
                Ok(Operand { argument: Argument::FeedOption { at, is_secret: false }, value, place })
            }
            _ => self.operand(Argument::FeedOption { at, is_secret: !PUBLIC_OPTIONS.contains(&name) }),
        }
    }
}
