//! OPEN, FETCH and MOVE. A cursor variable holds the name of one of the session's cursors.

use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use sql::statement::FetchDirection;
use sql_plpgsql::{Direction, Form, Query, Sql, Targets, VariableId};

use super::Interpreter;
use super::assign::Columns;
use super::queries::{Ready, in_sql};
use crate::session::Outcome;

impl Interpreter<'_, '_> {
    /// OPEN … FOR.
    pub(super) async fn open(
        &mut self,
        cursor: VariableId,
        scroll: Option<bool>,
        query: &Query,
    ) -> Result<()> {
        let name = self.free_name(cursor)?;
        let ready = self.query(query).await?;
        self.open_cursor(&name, &ready, scroll).await?;
        self.variables[cursor].datum = Datum::text(name);
        Ok(())
    }

    /// Opens a cursor whose query is in its declaration. Returns its name.
    pub(super) async fn open_bound(
        &mut self,
        cursor: VariableId,
        args: &[(VariableId, Sql)],
    ) -> Result<String> {
        let bound = self.program.variables[cursor].cursor.as_ref();
        let bound = bound.ok_or_else(|| Error::internal("a bound cursor has no query"))?;
        let name = self.free_name(cursor)?;
        for (param, sql) in args {
            let value = self.eval(sql).await?;
            self.assign_variable(*param, value).await?;
        }
        let ready = self.static_query(&bound.query).await?;
        self.open_cursor(&name, &ready, bound.scroll).await?;
        self.variables[cursor].datum = Datum::text(&name);
        Ok(name)
    }

    /// The name under which a cursor variable is opened: its value, or a new name if that is NULL.
    fn free_name(&mut self, cursor: VariableId) -> Result<String> {
        match self.variables[cursor].datum.as_str() {
            Some(name) if self.frame.has_cursor(name) => {
                Err(Error::new(sqlstate::DUPLICATE_CURSOR, format!("cursor \"{name}\" already in use")))
            }
            Some("") => {
                Err(Error::new(sqlstate::INVALID_CURSOR_NAME, "invalid cursor name: must not be empty"))
            }
            Some(name) => Ok(name.to_owned()),
            None => {
                self.program.variables[cursor].check_assignable()?;
                self.frame.new_cursor_name()
            }
        }
    }

    pub(super) async fn open_cursor(
        &mut self,
        name: &str,
        ready: &Ready,
        scroll: Option<bool>,
    ) -> Result<()> {
        self.stack.publish(self.place, Some((Form::Statement, &ready.parsed)));
        let opened =
            Box::pin(self.frame.open_cursor(name, &ready.planned, ready.params.clone(), scroll)).await;
        opened.map_err(|error| match error.code() {
            sqlstate::INVALID_CURSOR_DEFINITION => error,
            _ => in_sql(error, Form::Statement, &ready.parsed),
        })
    }

    /// The name in a cursor variable that must be open.
    pub(super) fn open_cursor_name(&self, cursor: VariableId) -> Result<String> {
        let Some(name) = self.variables[cursor].datum.as_str() else {
            let message = format!("cursor variable \"{}\" is null", self.program.variables[cursor].name);
            return Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, message));
        };
        if name.is_empty() || !self.frame.has_cursor(name) {
            return Err(Error::new(
                sqlstate::INVALID_CURSOR_NAME,
                format!("cursor \"{name}\" does not exist"),
            ));
        }
        Ok(name.to_owned())
    }

    /// FETCH, or MOVE if there are no targets.
    pub(super) async fn fetch(
        &mut self,
        cursor: VariableId,
        direction: &Direction,
        into: Option<&Targets>,
    ) -> Result<()> {
        let name = self.open_cursor_name(cursor)?;
        let direction = match direction {
            Direction::Fixed(direction) => *direction,
            Direction::Forward(count) => FetchDirection::Forward(Some(self.position(count).await?)),
            Direction::Backward(count) => FetchDirection::Backward(Some(self.position(count).await?)),
            Direction::Absolute(count) => FetchDirection::Absolute(self.position(count).await?),
            Direction::Relative(count) => FetchDirection::Relative(self.position(count).await?),
        };
        let outcome = self.fetch_rows(&name, direction, into.is_none()).await?;
        if let Some(targets) = into {
            let columns = Columns::of(outcome.columns.as_deref().map_or(&[], Vec::as_slice));
            self.assign_row(targets, &columns, outcome.rows.into_iter().next()).await?;
        }
        self.row_count = outcome.count;
        self.set_found(outcome.count > 0);
        Ok(())
    }

    pub(super) async fn fetch_rows(
        &mut self,
        name: &str,
        direction: FetchDirection,
        only_move: bool,
    ) -> Result<Outcome> {
        self.stack.publish(self.place, None);
        Box::pin(self.frame.fetch(name, direction, only_move)).await
    }

    async fn position(&mut self, sql: &Sql) -> Result<i64> {
        self.eval_as(sql, Type::Int4).await?.as_i64().ok_or_else(|| {
            Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "relative or absolute cursor position is null")
        })
    }
}
