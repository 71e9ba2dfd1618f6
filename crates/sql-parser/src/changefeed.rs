//! CREATE CHANGEFEED and its relatives, with CockroachDB's syntax. The crate `changefeeds` judges the options.

use datum::{Error, Result};

use super::ast::{Expr, ExprKind, Operand};
use super::jobs::syntax;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;
use crate::clause::{Argument, JobCommand};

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
        if self.is(K::ALTER) {
            let hint = "Cancel the job, and create a feed whose cursor is its high-water timestamp.";
            return Err(Error::unsupported("ALTER CHANGEFEED").hint(hint));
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
        let option = |p: &mut Self| {
            let written = p.col_label()?;
            let name = written.text.to_string();
            if names.contains(&name) {
                return Err(
                    syntax(format!("option \"{name}\" specified more than once")).at(written.pos as usize)
                );
            }
            if p.eat_op("=") {
                operands.push(p.changefeed_value(&name, names.len())?);
            }
            names.push(name);
            Ok(())
        };
        if self.is_punct(b'(') {
            self.paren_list(option)?;
        } else {
            self.list(option)?;
        }
        Ok(names)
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
