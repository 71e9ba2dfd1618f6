//! Walks all branches of a routine once, and passes each statement and expression to a [`BodyCheck`].
//!
//! In place of a value, a variable has what is known without running: the fields of a record, or a constant text for
//! EXECUTE. A branch or a loop that replaces such knowledge may not run, so after it nothing is known of the variable.

use std::collections::BTreeMap;

use catalog::{CatalogView, RoutineType};
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};
use exec_operators::Deep;
use exec_state::session::Invocation;
use sql::parse::lexer::{self, Tok};
use sql::{VariableConflict, Variables};
use sql_eval::Expr;
use sql_plpgsql::{
    Action, Block, Direction, Dynamic, Form, IntoClause, Iteration, Program, Query, Sql, Statement, Target,
    Targets, VariableId,
};

use super::assign::Columns;
use super::variables::{FieldCollations, Lookup, Using, find_field, takes_any_type};
use super::{Value, parse};
use crate::routines::{BodyCheck, Piece};
use crate::session::PlannedStatement;

/// Checks all statements of a routine.
pub(crate) async fn check_statements(check: &mut BodyCheck<'_, '_>, call: &Invocation<'_>) -> Result<()> {
    let (routine, session) = (&call.routine, check.frame.session());
    let of_table = call.trigger.map(|trigger| session.catalog.row_type(&trigger.table));
    let trigger_row = of_table.or((routine.returns == RoutineType::Trigger).then_some(Type::Record));
    let program = match parse(routine, &call.types, call.result, trigger_row, &session) {
        Ok(program) => program,
        Err(error) => return check.fail_to_parse(error, &routine.body),
    };
    let body = routine.body.to_ascii_lowercase();
    let mut walk = Walk {
        check,
        program: &program,
        variables: program.variables.iter().map(|variable| Value::null(variable.ty.ty)).collect(),
        is_assigned: (0..program.variables.len()).map(|id| id < routine.params.len()).collect(),
        replaced: Vec::new(),
        cursor_rows: BTreeMap::new(),
        may_define: body.contains("create") || body.contains("alter"),
    };
    walk.statements(std::slice::from_ref(&program.body)).await
}

struct Walk<'a, 'c, 'f> {
    check: &'a mut BodyCheck<'c, 'f>,
    program: &'a Program,
    /// NULL if nothing but the declared type is known.
    variables: Vec<Value>,
    is_assigned: Vec<bool>,
    /// The variables that the open branches and loops have given a second, different value.
    replaced: Vec<VariableId>,
    /// The rows of the cursors that have been opened, if these are known.
    cursor_rows: BTreeMap<VariableId, Option<Value>>,
    /// A text that the routine computes may be DDL.
    may_define: bool,
}

impl Walk<'_, '_, '_> {
    fn statements<'s>(&'s mut self, list: &'s [Statement]) -> Deep<'s, Result<()>> {
        Deep::new(async move {
            let outer = self.check.line;
            for statement in list {
                self.check.line = statement.line;
                self.statement(&statement.action).await?;
            }
            self.check.line = outer;
            Ok(())
        })
    }

    /// Statements that may not run.
    async fn branch(&mut self, list: &[Statement]) -> Result<()> {
        let mark = self.replaced.len();
        self.statements(list).await?;
        self.forget_since(mark);
        Ok(())
    }

    fn forget_since(&mut self, mark: usize) {
        for id in self.replaced.split_off(mark) {
            self.variables[id] = Value::null(self.program.variables[id].ty.ty);
        }
    }

    async fn statement(&mut self, action: &Action) -> Result<()> {
        match action {
            Action::Block(block) => self.block(block).await?,
            Action::Assign(target, sql) => {
                let value = self.value(sql).await?;
                self.assign_target(target, value)?;
            }
            Action::If { branches, otherwise } => self.branches(branches, otherwise).await?,
            Action::Case(case) => {
                if let Some((variable, operand)) = &case.operand {
                    let value = self.value(operand).await?;
                    self.assign(*variable, value);
                }
                self.branches(&case.branches, case.otherwise.as_deref().unwrap_or_default()).await?;
            }
            Action::Loop(repeated) => {
                let mark = self.replaced.len();
                self.iteration(&repeated.over).await?;
                self.statements(&repeated.body).await?;
                self.forget_since(mark);
            }
            Action::Exit { when: sql, .. } | Action::Return(sql) | Action::ReturnNext(sql) => {
                self.bind_all(sql.iter().collect()).await?;
            }
            Action::ReturnQuery(query) => drop(self.query(query).await?),
            Action::Raise(raise) => {
                let mut all: Vec<&Sql> = raise.args.iter().collect();
                all.extend(raise.options.iter().map(|(_, sql)| sql));
                self.bind_all(all).await?;
            }
            Action::Assert { condition, message } => {
                self.bind_all(std::iter::once(condition).chain(message).collect()).await?;
            }
            Action::Sql(sql, into) => {
                let row = row_of(self.bind(sql).await?);
                self.assign_into(into.as_ref(), row)?;
            }
            Action::Execute(dynamic, into) => {
                let row = self.dynamic(dynamic).await?;
                self.assign_into(into.as_ref(), row)?;
            }
            Action::Perform(sql) | Action::Do(sql) => drop(self.bind(sql).await?),
            Action::Call(sql, args) => {
                self.bind(sql).await?;
                for target in args.iter().filter_map(|arg| arg.target.as_ref()) {
                    self.assign(target.variable, None);
                }
            }
            Action::Diagnostics { items, .. } => {
                items.iter().try_for_each(|(target, _)| self.assign_target(target, None))?;
            }
            Action::Open { cursor, query, .. } => {
                let row = self.query(query).await?;
                self.note_cursor(*cursor, row);
            }
            Action::OpenBound { cursor, args } => drop(self.open_bound(*cursor, args).await?),
            Action::Fetch { cursor, direction, into } => {
                if let Direction::Forward(count)
                | Direction::Backward(count)
                | Direction::Absolute(count)
                | Direction::Relative(count) = direction
                {
                    self.bind(count).await?;
                }
                if let Some(targets) = into {
                    let row = self.cursor_rows.get(cursor).cloned().flatten();
                    self.assign_row(targets, row)?;
                }
            }
            Action::Close(_) | Action::EndTransaction { .. } => {}
        }
        Ok(())
    }

    async fn block(&mut self, block: &Block) -> Result<()> {
        let program = self.program;
        for id in &block.variables {
            let variable = &program.variables[*id];
            if let Some(default) = &variable.default {
                self.check.line = variable.line;
                let value = self.value(default).await?;
                self.assign(*id, value);
            }
        }
        let Some(exceptions) = &block.exceptions else { return self.statements(&block.body).await };
        self.branch(&block.body).await?;
        for (_, handler) in &exceptions.handlers {
            self.branch(handler).await?;
        }
        Ok(())
    }

    async fn branches(&mut self, branches: &[(Sql, Vec<Statement>)], otherwise: &[Statement]) -> Result<()> {
        for (condition, body) in branches {
            self.bind(condition).await?;
            self.branch(body).await?;
        }
        self.branch(otherwise).await
    }

    async fn iteration(&mut self, over: &Iteration) -> Result<()> {
        match over {
            Iteration::Forever => Ok(()),
            Iteration::While(condition) => self.bind(condition).await.map(drop),
            Iteration::Integers { from, to, step, .. } => {
                self.bind_all([from, to].into_iter().chain(step).collect()).await
            }
            Iteration::Rows { targets, query } => {
                let row = self.query(query).await?;
                self.assign_row(targets, row)
            }
            Iteration::Cursor { record, cursor, args } => {
                let row = self.open_bound(*cursor, args).await?;
                self.assign(*record, row);
                Ok(())
            }
            Iteration::Array { targets, array, .. } => {
                let element = self.value(array).await?.and_then(|array| array.ty.element());
                self.assign_row(targets, element.map(Value::null))
            }
        }
    }

    async fn open_bound(&mut self, cursor: VariableId, args: &[(VariableId, Sql)]) -> Result<Option<Value>> {
        for (_, sql) in args {
            self.bind(sql).await?;
        }
        let program = self.program;
        let Some(bound) = &program.variables[cursor].cursor else { return Ok(None) };
        let row = row_of(self.bind(&bound.query).await?);
        self.note_cursor(cursor, row.clone());
        Ok(row)
    }

    fn note_cursor(&mut self, cursor: VariableId, row: Option<Value>) {
        let known = self.cursor_rows.entry(cursor).or_insert_with(|| row.clone());
        known.take_if(|known| !row.as_ref().is_some_and(|row| is_same(known, row)));
    }

    /// A row of a query, if its columns are known.
    async fn query(&mut self, query: &Query) -> Result<Option<Value>> {
        match query {
            Query::Static(sql) => Ok(row_of(self.bind(sql).await?)),
            Query::Dynamic(dynamic) => self.dynamic(dynamic).await,
        }
    }

    async fn dynamic(&mut self, dynamic: &Dynamic) -> Result<Option<Value>> {
        let text = self.value(&dynamic.text).await?;
        let mut using = Vec::new();
        for sql in &dynamic.using {
            using.extend(self.value(sql).await?);
        }
        let constant = text.as_ref().and_then(|text| text.datum.as_str());
        let Some(text) = constant.filter(|_| using.len() == dynamic.using.len()) else {
            self.check.skip("the statement is computed when the routine runs", dynamic.text.parsed.text());
            if self.may_define {
                self.check.expect_names();
            }
            return Ok(None);
        };
        let statements = match sql::parse(text) {
            Ok(statements) => statements,
            Err(error) => return self.check.fail(error, Some(text)).map(|()| None),
        };
        let using = Using(&using);
        let mut row = None;
        for parsed in &statements {
            let piece = Piece { parsed, text: parsed.text(), params: &[], variables: &using };
            row = row_of(self.check.bind(&piece).await?);
        }
        Ok(row)
    }

    /// What is known of the value of an expression. `None` if not even its type is.
    async fn value(&mut self, sql: &Sql) -> Result<Option<Value>> {
        if let Some(id) = sql.variable {
            return Ok(Some(self.variables[id].clone()).filter(|value| !is_unknown(value)));
        }
        let Some(planned) = self.bind(sql).await? else { return Ok(None) };
        let Some([column]) = planned.columns() else { return Ok(None) };
        let datum = match planned.expression() {
            Some(Expr::Const(text @ Datum::Text(_), _)) => text.clone(),
            _ => Datum::Null,
        };
        Ok(Some(Value { datum, ty: column.ty.ty }))
    }

    async fn bind_all(&mut self, all: Vec<&Sql>) -> Result<()> {
        for sql in all {
            self.value(sql).await?;
        }
        Ok(())
    }

    async fn bind(&mut self, sql: &Sql) -> Result<Option<PlannedStatement>> {
        let field_collations = FieldCollations::default();
        let lookup = KnownVariables(Lookup {
            program: self.program,
            scope: sql.scope,
            variables: &self.variables,
            field_collations: &field_collations,
            collation: None,
            inputs: Default::default(),
        });
        let text = as_statement(sql);
        let piece = Piece { parsed: &sql.parsed, text: &text, params: &[], variables: &lookup };
        self.check.bind(&piece).await
    }

    fn assign_into(&mut self, into: Option<&IntoClause>, row: Option<Value>) -> Result<()> {
        into.map_or(Ok(()), |into| self.assign_row(&into.targets, row))
    }

    fn assign_row(&mut self, targets: &Targets, row: Option<Value>) -> Result<()> {
        match targets {
            Targets::Record(id) => self.assign(*id, row),
            Targets::List(list) => list.iter().try_for_each(|target| self.assign_target(target, None))?,
        }
        Ok(())
    }

    fn assign_target(&mut self, target: &Target, value: Option<Value>) -> Result<()> {
        let id = target.variable;
        let Some(field) = &target.field else {
            self.assign(id, value);
            return Ok(());
        };
        let name = &self.program.variables[id].name;
        match find_field(name, &self.variables[id], field) {
            Err(error) if !is_unknown(&self.variables[id]) => {
                self.check.fail(error, Some(&format!("SELECT {name}.{field}")))
            }
            _ => Ok(()),
        }
    }

    fn assign(&mut self, id: VariableId, value: Option<Value>) {
        let declared = self.program.variables[id].ty;
        let new = match value {
            Some(value) if declared.ty == Type::Unknown || takes_any_type(declared) && value.ty.is_row() => {
                value
            }
            Some(Value { datum: text @ Datum::Text(_), .. }) => Value { datum: text, ty: declared.ty },
            _ => Value::null(declared.ty),
        };
        if std::mem::replace(&mut self.is_assigned[id], true) && !is_same(&self.variables[id], &new) {
            self.replaced.push(id);
        }
        self.variables[id] = new;
    }
}

/// Refuses the variables whose types are not known. The binder would take them for records without fields.
struct KnownVariables<'a>(Lookup<'a>);

impl Variables for KnownVariables<'_> {
    fn lookup(&self, name: &[&str]) -> Result<Option<Expr>> {
        match self.0.program.find(self.0.scope, name) {
            Some((id, _)) if is_unknown(&self.0.variables[id]) => {
                let message =
                    format!("the statement needs the type of \"{}\"", self.0.program.variables[id].name);
                Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message))
            }
            _ => self.0.lookup(name),
        }
    }

    fn conflict(&self) -> VariableConflict {
        self.0.conflict()
    }

    fn declared(&self, param: u32) -> Option<ColumnType> {
        self.0.declared(param)
    }
}

fn is_unknown(value: &Value) -> bool {
    takes_any_type(value.ty.into()) && value.datum.is_null()
}

fn is_same(a: &Value, b: &Value) -> bool {
    a.ty == b.ty
        && match (&a.datum, &b.datum) {
            (Datum::Record(a), Datum::Record(b)) => a.names == b.names && a.types == b.types,
            (a, b) => a == b,
        }
}

/// A row of NULLs with the columns of a statement.
fn row_of(planned: Option<PlannedStatement>) -> Option<Value> {
    let Columns { names, types, .. } = Columns::of(planned?.columns()?);
    Some(Value { datum: Datum::named_record(vec![Datum::Null; types.len()], types, names), ty: Type::Record })
}

/// The text of a piece as a statement of SQL. Of an assignment that is the value.
fn as_statement(sql: &Sql) -> String {
    let text = sql.parsed.text();
    let start = match sql.form {
        Form::Statement => return text.to_owned(),
        Form::Expression => 0,
        Form::Assignment => {
            let tokens = lexer::tokens(text).unwrap_or_default();
            let is_sign =
                |at: usize, end: usize, tok: Tok| tok == Tok::Assign || text.get(at..end) == Some("=");
            let sign = tokens.iter().find(|token| is_sign(token.pos as usize, token.end as usize, token.tok));
            sign.map_or(0, |sign| sign.end as usize)
        }
    };
    format!("SELECT {}", text.get(start..).unwrap_or_default().trim_start())
}
