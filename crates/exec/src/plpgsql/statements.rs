//! Blocks, branches, and the choice of what runs a statement.

use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec_operators::Deep;
use exec_state::session::call_stack::Place;
use sql_plpgsql::{Action, Block, Case, LabelId, Statement, VariableId};

use super::queries::in_sql;
use super::variables::find_field;
use super::{Interpreter, Value};

/// How control leaves a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flow {
    /// To the next statement.
    Next,
    Exit(LabelId),
    Continue(LabelId),
    Return,
}

impl Interpreter<'_, '_> {
    /// Runs the routine, and returns the rows of its result.
    pub(super) async fn routine(&mut self) -> Result<Vec<Datum>> {
        self.statements(std::slice::from_ref(&self.program.body)).await?;
        self.result().await
    }

    /// Runs statements until one of them jumps.
    pub(super) fn statements<'s>(&'s mut self, list: &'s [Statement]) -> Deep<'s, Result<Flow>> {
        Deep::new(async move {
            let outer = self.place;
            let mut flow = Flow::Next;
            for statement in list {
                self.place = Place::Statement(statement.line, statement.action.name());
                flow = self.statement(&statement.action).await?;
                if self.frame.has_many_notices() {
                    Box::pin(self.frame.spill_notices()).await?;
                }
                if flow != Flow::Next {
                    break;
                }
            }
            self.place = outer;
            Ok(flow)
        })
    }

    /// The statements that need no operators. The others are boxed, which keeps this future small.
    async fn statement(&mut self, action: &Action) -> Result<Flow> {
        match action {
            Action::Assign(target, sql) => {
                if let Some(field) = &target.field {
                    let id = target.variable;
                    find_field(&self.program.variables[id].name, &self.variables[id], field)
                        .map_err(|error| in_sql(error, sql.form, &sql.parsed))?;
                }
                let value = self.eval(sql).await?;
                self.assign(target, value).await?;
            }
            Action::If { branches, otherwise } => {
                for (condition, body) in branches {
                    if self.holds(condition).await? {
                        return self.statements(body).await;
                    }
                }
                if !otherwise.is_empty() {
                    return self.statements(otherwise).await;
                }
            }
            Action::Exit { label, is_continue, when } => {
                if let Some(condition) = when
                    && !self.holds(condition).await?
                {
                    return Ok(Flow::Next);
                }
                return Ok(if *is_continue { Flow::Continue(*label) } else { Flow::Exit(*label) });
            }
            Action::Return(value) => {
                if let Some(sql) = value {
                    let value = self.eval(sql).await?;
                    self.set_result(value)?;
                }
                return Ok(Flow::Return);
            }
            Action::Block(block) => return Box::pin(self.block(block)).await,
            Action::Case(case) => return Box::pin(self.case(case)).await,
            Action::Loop(repeated) => return Box::pin(self.run_loop(repeated)).await,
            Action::ReturnNext(value) => Box::pin(self.return_next(value.as_ref())).await?,
            Action::ReturnQuery(query) => Box::pin(self.return_query(query)).await?,
            Action::Raise(raise) => Box::pin(self.raise(raise)).await?,
            Action::Assert { condition, message } => {
                Box::pin(self.assert(condition, message.as_ref())).await?
            }
            Action::Sql(sql, into) => Box::pin(self.sql_statement(sql, into.as_ref())).await?,
            Action::Execute(dynamic, into) => Box::pin(self.execute(dynamic, into.as_ref())).await?,
            Action::Perform(sql) => Box::pin(self.perform(sql)).await?,
            Action::Call(sql, args) => Box::pin(self.call_procedure(sql, args)).await?,
            Action::Do(sql) => Box::pin(self.sql_statement(sql, None)).await?,
            Action::Diagnostics { is_stacked, items } => {
                Box::pin(self.diagnostics(*is_stacked, items)).await?
            }
            Action::Open { cursor, scroll, query } => Box::pin(self.open(*cursor, *scroll, query)).await?,
            Action::OpenBound { cursor, args } => drop(Box::pin(self.open_bound(*cursor, args)).await?),
            Action::Fetch { cursor, direction, into } => {
                Box::pin(self.fetch(*cursor, direction, into.as_ref())).await?;
            }
            Action::Close(cursor) => {
                let name = self.open_cursor_name(*cursor)?;
                self.frame.close_cursor(&name)?;
            }
            Action::EndTransaction { commit, chain } => {
                self.hold_loop_cursors();
                Box::pin(self.frame.end_transaction(*commit, *chain)).await?;
            }
        }
        Ok(Flow::Next)
    }

    async fn block(&mut self, block: &Block) -> Result<Flow> {
        let place = self.place;
        for id in &block.variables {
            self.initialize(*id).await?;
        }
        self.place = place;
        let flow = match &block.exceptions {
            None => self.statements(&block.body).await?,
            Some(exceptions) => self.with_handlers(&block.body, exceptions).await?,
        };
        Ok(if flow == Flow::Exit(block.label) { Flow::Next } else { flow })
    }

    /// Gives a variable its first value. This happens each time that its block is entered.
    async fn initialize(&mut self, id: VariableId) -> Result<()> {
        let variable = &self.program.variables[id];
        self.place = Place::Declaration(variable.line);
        let value = match (&variable.default, &variable.cursor) {
            (Some(default), _) => self.eval(default).await?,
            // Since PostgreSQL 16, OPEN chooses a name that is free.
            (None, Some(_)) if self.frame.session().catalog.compatibility.is_18() => {
                Value::null(Type::RefCursor)
            }
            (None, Some(_)) => Value { datum: Datum::text(&variable.name), ty: Type::RefCursor },
            (None, None) => Value::null(variable.ty.ty),
        };
        self.assign_variable(id, value).await
    }

    async fn case(&mut self, case: &Case) -> Result<Flow> {
        if let Some((variable, operand)) = &case.operand {
            let value = self.eval(operand).await?;
            self.store(*variable, value)?;
        }
        for (condition, body) in &case.branches {
            if self.holds(condition).await? {
                return self.statements(body).await;
            }
        }
        match &case.otherwise {
            Some(body) => self.statements(body).await,
            None => Err(Error::new(sqlstate::CASE_NOT_FOUND, "case not found")
                .hint("CASE statement is missing ELSE part.")),
        }
    }
}
