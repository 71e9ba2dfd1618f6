//! `SET CLUSTER SETTING`, `RESET CLUSTER SETTING` and `SHOW CLUSTER SETTING[S]`, with CockroachDB's syntax.
//!
//! They take effect outside of the session's transaction, as the statements about jobs do, and share their syntax tree.

use datum::Result;

use super::ast::{Expr, ExprKind, JobStatement, Operand, Statement};
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;
use crate::clause::{Argument, JobCommand};

impl Parser<'_> {
    /// One of these statements, if the next words begin one.
    pub(super) fn cluster_setting_statement(&mut self) -> Result<Option<Statement>> {
        let mut operands = Vec::new();
        let command = if self.eat_words(&["set", "cluster", "setting"]) {
            let name = self.option_name()?;
            if !self.eat_op("=") {
                self.expect(K::TO)?;
            }
            if !self.eat(K::DEFAULT) {
                operands.push(self.cluster_setting_value()?);
            }
            JobCommand::SetClusterSetting(name)
        } else if self.eat_words(&["reset", "cluster", "setting"]) {
            JobCommand::SetClusterSetting(self.option_name()?)
        } else if self.eat_words(&["show", "cluster", "settings"])
            || self.eat_words(&["show", "all", "cluster", "settings"])
            || self.eat_words(&["show", "public", "cluster", "settings"])
            || self.eat_words(&["show", "cluster", "setting", "all"])
        {
            JobCommand::ShowClusterSettings
        } else if self.eat_words(&["show", "cluster", "setting"]) {
            JobCommand::ShowClusterSetting(self.option_name()?)
        } else {
            return Ok(None);
        };
        Ok(Some(Statement::Job(Box::new(JobStatement { command, operands }))))
    }

    /// An expression, or a single word such as `off`.
    fn cluster_setting_value(&mut self) -> Result<Operand> {
        let first = self.peek();
        let is_last = matches!(self.peek_at(1).tok, Tok::End | Tok::Punct(b';'));
        let value = if first.tok == Tok::Word && is_last && !self.is(K::NULL) {
            Expr { kind: ExprKind::String(self.col_label()?.text.as_str().into()), pos: first.pos }
        } else {
            self.expr()?
        };
        Ok(Operand {
            argument: Argument::SettingValue,
            value,
            place: first.pos as usize..self.last_end() as usize,
        })
    }
}
