//! Statements about backups, jobs, schedules and external connections: the types of their values.

use catalog::DescriptorId;
use catalog::access::Privileges;
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use sql_eval::Expr;

use super::Binder;
use super::coerce::Coercion;
use super::scope::Clause;
use super::system_time::TimeBound;
use crate::parse::ast;
use crate::statement::{Argument, JobCommand, JobStatement, Operand, Statement};

impl Binder<'_> {
    pub(super) fn job_statement(&mut self, statement: &ast::JobStatement) -> Result<Statement> {
        if let JobCommand::SetClusterSetting(name) | JobCommand::ShowClusterSetting(name) = &statement.command
        {
            super::cluster_settings::check_name(name)?;
        }
        let mut operands = Vec::with_capacity(statement.operands.len());
        for ast::Operand { argument, value, place } in &statement.operands {
            let value = self.job_operand(*argument, value).map_err(|error| argument.error(error))?;
            self.note_functions_in(&value);
            operands.push(Operand { argument: *argument, value, place: place.clone() });
        }
        let (command, params) = (statement.command.clone(), self.param_types()?);
        let tables = match &command {
            JobCommand::Changefeed { tables, .. } => {
                tables.iter().map(|parts| self.feed_table(parts)).collect::<Result<_>>()?
            }
            JobCommand::AlterChangefeed(changes) => {
                changes.added.iter().map(|(parts, _)| self.feed_table(parts)).collect::<Result<_>>()?
            }
            _ => Vec::new(),
        };
        Ok(Statement::Job(Box::new(JobStatement { command, operands, params, tables })))
    }

    /// The use is noted for the audit log. The feed itself checks the privileges on all columns.
    fn feed_table(&mut self, parts: &[String]) -> Result<DescriptorId> {
        let name: Vec<ast::Name> =
            parts.iter().map(|part| ast::Name { text: part.as_str().into(), pos: ast::NO_POS }).collect();
        let id = self.table(&name)?.id;
        self.note_use(id, Privileges::SELECT);
        Ok(id)
    }

    fn job_operand(&mut self, argument: Argument, written: &ast::Expr) -> Result<Expr> {
        if argument.is_moment() {
            return match self.in_clause(Clause::SystemTime, |binder| binder.moment(written))? {
                (value, TimeBound::Exact) => Ok(value),
                _ => {
                    let what = match argument {
                        Argument::AsOf => "backup",
                        Argument::DemotedAt | Argument::Until => "promotion",
                        _ => "changefeed",
                    };
                    let refused = format!("with_min_timestamp or with_max_staleness for a {what}");
                    Err(Error::unsupported(refused).at(written.pos as usize))
                }
            };
        }
        let clause =
            if argument == Argument::SettingValue { Clause::ClusterSetting } else { Clause::JobOperand };
        let value = self.in_clause(clause, |binder| binder.expr(written))?;
        let from = value.ty();
        let is_text = matches!(from, Type::Unknown | Type::Text | Type::Varchar);
        let to = match argument {
            Argument::Job => Type::Int8,
            Argument::Retention | Argument::Delay => Type::Interval,
            // Text is read when the statement runs, because it may be `now`.
            Argument::FirstRun if !is_text => Type::TimestampTz,
            _ => Type::Text,
        };
        // Drivers declare their strings as text, whatever is in them.
        let how = if is_text { Coercion::Explicit } else { Coercion::Assignment };
        let value = self.try_coerce(value, written.pos, ColumnType::plain(to), how)?.ok_or_else(|| {
            let message = format!("{} must be type {to}, not type {from}", argument.name());
            Error::new(sqlstate::DATATYPE_MISMATCH, message).at(written.pos as usize)
        })?;
        self.evaluated(value, [])
    }
}
