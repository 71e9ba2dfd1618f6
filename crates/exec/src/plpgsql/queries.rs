//! Evaluates expressions and runs SQL statements, also those of EXECUTE.

use std::sync::Arc;

use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec_state::session::call_stack::sql_line;
use parking_lot::Mutex;
use sql::{Parsed, StatementKind};
use sql_plpgsql::{CallArgument, Dynamic, Form, IntoClause, Query, Sql};

use super::assign::Columns;
use super::checks::Check;
use super::variables::{Inputs, Lookup, Using};
use super::{Interpreter, Value};
use crate::session::{Outcome, PlannedStatement};

/// A bound statement or expression of a routine.
pub(super) struct Plan {
    planned: PlannedStatement,
    inputs: Inputs,
    /// It is an expression that calls a routine.
    calls: bool,
    /// The check `too_many_rows`, and the generation of the settings that it is from.
    too_many_rows: Mutex<Option<(Option<Check>, u64)>>,
}

impl Plan {
    /// See [`PlannedStatement::pinned_if`].
    pub fn is_pinned(&self) -> bool {
        self.planned.is_pinned()
    }
}

/// A statement with the values of its parameters.
pub(super) struct Ready {
    pub planned: PlannedStatement,
    pub params: Arc<[Datum]>,
    pub parsed: Parsed,
}

impl Interpreter<'_, '_> {
    /// The value of an expression.
    pub(super) async fn eval(&mut self, sql: &Sql) -> Result<Value> {
        if let Some(id) = sql.variable {
            return Ok(self.variables[id].clone());
        }
        let plan = self.plan(sql).await?;
        let Some(expr) = plan.planned.expression() else {
            return Box::pin(self.eval_query(sql, &plan)).await;
        };
        if plan.calls {
            self.stack.publish(self.place, None);
        }
        let params: Vec<Datum> = plan.inputs.values(&self.variables);
        match self.frame.eval(expr, &params).await {
            Ok(datum) => Ok(Value { datum, ty: expr.ty() }),
            // PostgreSQL evaluates constants while it plans, and then names the expression.
            Err(error) if expr.is_immutable() => Err(in_sql(error, sql.form, &sql.parsed)),
            Err(error) => Err(error),
        }
    }

    /// The value of an expression that needs operators.
    async fn eval_query(&mut self, sql: &Sql, plan: &Plan) -> Result<Value> {
        let wrong =
            |code, message: String| Error::new(code, message).within(format!("query: {}", sql.parsed.text()));
        let ty = match plan.planned.columns().unwrap_or_default() {
            [column] => column.ty.ty,
            columns if sql.form == Form::Assignment => {
                let message = format!("assignment source returned {} columns", columns.len());
                return Err(in_sql(Error::new(sqlstate::SYNTAX_ERROR, message), sql.form, &sql.parsed));
            }
            columns => {
                return Err(wrong(
                    sqlstate::SYNTAX_ERROR,
                    format!("query returned {} columns", columns.len()),
                ));
            }
        };
        let mut rows = self.run_plan(sql, plan, 2).await?.rows;
        if rows.len() > 1 {
            return Err(wrong(
                sqlstate::CARDINALITY_VIOLATION,
                "query returned more than one row".to_owned(),
            ));
        }
        Ok(Value { datum: rows.pop().and_then(|mut row| row.pop()).unwrap_or_default(), ty })
    }

    /// The value of an expression, converted to a type.
    pub(super) async fn eval_as(&mut self, sql: &Sql, ty: Type) -> Result<Datum> {
        let value = self.eval(sql).await?;
        self.convert(value, ty.into()).await
    }

    /// Whether a condition is true.
    pub(super) async fn holds(&mut self, condition: &Sql) -> Result<bool> {
        Ok(self.eval_as(condition, Type::Bool).await?.as_bool() == Some(true))
    }

    /// The text format of an expression's value, unless it is NULL.
    pub(super) async fn eval_text(&mut self, sql: &Sql) -> Result<Option<String>> {
        let value = self.eval(sql).await?;
        (!value.datum.is_null()).then(|| self.format(&value)).transpose()
    }

    /// The plan of a statement. It is bound again if the catalog, the settings or the type of a record have changed.
    async fn plan(&mut self, sql: &Sql) -> Result<Arc<Plan>> {
        let kept = self.plans[sql.id].lock().clone();
        match kept {
            Some(plan)
                if plan.inputs.fit(&self.variables, &self.field_collations)
                    && self.frame.is_current(&plan.planned) =>
            {
                Ok(plan)
            }
            _ => Box::pin(self.bind(sql)).await,
        }
    }

    async fn bind(&mut self, sql: &Sql) -> Result<Arc<Plan>> {
        let lookup = Lookup {
            collation: self.call.collation,
            program: self.program,
            scope: sql.scope,
            variables: &self.variables,
            field_collations: &self.field_collations,
            inputs: Default::default(),
        };
        let planned = self.frame.prepare(&sql.parsed, &[], Some(&lookup)).await;
        let planned = planned.map_err(|error| in_sql(error, sql.form, &sql.parsed))?;
        let calls =
            planned.expression().is_some_and(|expr| expr.any(&|e| sql_eval::routine::called(e).is_some()));
        let inputs = lookup.inputs.into_inner();
        let planned = planned.pinned_if(inputs.has_users_types());
        let plan = Arc::new(Plan { planned, inputs, calls, too_many_rows: Mutex::default() });
        *self.plans[sql.id].lock() = Some(plan.clone());
        Ok(plan)
    }

    async fn run_plan(&mut self, sql: &Sql, plan: &Plan, max_rows: u64) -> Result<Outcome> {
        self.before_statement(sql.form, &sql.parsed);
        let outcome =
            Box::pin(self.frame.run(&plan.planned, plan.inputs.values(&self.variables), max_rows)).await;
        outcome.map_err(|error| in_sql(error, sql.form, &sql.parsed))
    }

    fn before_statement(&mut self, form: Form, parsed: &Parsed) {
        self.stack.publish(self.place, Some((form, parsed)));
        if matches!(parsed.kind().command_tag(), "CALL" | "DO") {
            self.hold_loop_cursors();
        }
    }

    /// Runs a statement to its end.
    pub(super) async fn run(&mut self, ready: &Ready) -> Result<Outcome> {
        self.before_statement(Form::Statement, &ready.parsed);
        let outcome = Box::pin(self.frame.run(&ready.planned, ready.params.clone(), u64::MAX)).await;
        outcome.map_err(|error| in_sql(error, Form::Statement, &ready.parsed))
    }

    /// PERFORM.
    pub(super) async fn perform(&mut self, sql: &Sql) -> Result<()> {
        let plan = self.plan(sql).await?;
        self.row_count = self.run_plan(sql, &plan, u64::MAX).await?.count;
        self.set_found(self.row_count > 0);
        Ok(())
    }

    /// What a second row means for a statement without STRICT.
    fn too_many_rows(&mut self, plan: &Plan) -> Option<Check> {
        let (mut known, now) = (plan.too_many_rows.lock(), self.frame.settings_generation());
        known.take_if(|(_, generation)| *generation != now);
        known.get_or_insert_with(|| (Check::named("too_many_rows", &self.frame.session()), now)).0
    }

    /// An SQL statement.
    pub(super) async fn sql_statement(&mut self, sql: &Sql, into: Option<&IntoClause>) -> Result<()> {
        use StatementKind::{Delete, Insert, Merge, Select, Update};
        let plan = self.plan(sql).await?;
        let kind = plan.planned.kind();
        let writes = matches!(kind, Insert | Update | Delete | Merge);
        let wants_one = writes || into.is_some_and(|into| into.is_strict);
        let check = if wants_one { Some(Check::Fails) } else { self.too_many_rows(&plan) };
        let outcome = self.run_plan(sql, &plan, 1 + u64::from(check.is_some())).await?;
        self.row_count = outcome.count;
        if writes || kind == Select {
            self.set_found(outcome.count > 0);
        }
        let Some(into) = into else {
            if outcome.columns.is_none() {
                return Ok(());
            }
            let error = Error::new(sqlstate::SYNTAX_ERROR, "query has no destination for result data");
            let hint = "If you want to discard the results of a SELECT, use PERFORM instead.";
            return Err(if kind == Select { error.hint(hint) } else { error });
        };
        if let Some(mut error) = wrong_row_count(&outcome, into.is_strict, check.is_some()) {
            if outcome.count > 0 {
                error = error.hint("Make sure the query returns a single row, or use LIMIT 1.");
            }
            let mut ids: Vec<_> = plan.inputs.params.iter().filter(|p| p.1.is_none()).map(|p| p.0).collect();
            ids.sort_unstable();
            let named = |id: usize| (self.program.variables[id].name.to_string(), self.variables[id].clone());
            let params = ids.into_iter().map(named).collect();
            let error = self.with_parameters(error, params);
            self.report(check.unwrap_or(Check::Fails), error)?;
        }
        self.assign_first_row(into, outcome).await
    }

    /// EXECUTE. Its text can have several statements, and the last one gives the result.
    pub(super) async fn execute(&mut self, dynamic: &Dynamic, into: Option<&IntoClause>) -> Result<()> {
        let (statements, using) = self.dynamic_statements(dynamic).await?;
        if statements.last().is_some_and(sql_plpgsql::is_select_into) {
            let message = "EXECUTE of SELECT ... INTO is not implemented";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message)
                .hint("You might want to use EXECUTE ... INTO or EXECUTE CREATE TABLE ... AS instead."));
        }
        let mut outcome = Outcome { columns: None, rows: Vec::new(), count: 0 };
        for parsed in statements {
            let ready = self.bind_dynamic(parsed, &using).await?;
            outcome = self.run(&ready).await?;
        }
        self.row_count = outcome.count;
        let Some(into) = into else { return Ok(()) };
        if let Some(error) = wrong_row_count(&outcome, into.is_strict, into.is_strict) {
            let params = using.into_iter().enumerate().map(|(at, value)| (format!("${}", at + 1), value));
            return Err(self.with_parameters(error, params.collect()));
        }
        self.assign_first_row(into, outcome).await
    }

    async fn assign_first_row(&mut self, into: &IntoClause, outcome: Outcome) -> Result<()> {
        let Some(fields) = &outcome.columns else {
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                "INTO used with a command that cannot return data",
            ));
        };
        self.assign_row(&into.targets, &Columns::of(fields), outcome.rows.into_iter().next()).await
    }

    /// Adds the DETAIL of `#print_strict_params`.
    fn with_parameters(&mut self, error: Error, params: Vec<(String, Value)>) -> Error {
        if !self.program.prints_strict_params || params.is_empty() {
            return error;
        }
        let show = |(name, value): &(String, Value)| match value.datum {
            Datum::Null => format!("{name} = NULL"),
            _ => format!("{name} = '{}'", self.format(value).as_deref().unwrap_or("...").replace('\'', "''")),
        };
        error.detail(format!("parameters: {}", params.iter().map(show).collect::<Vec<_>>().join(", ")))
    }

    /// Binds a query that is written in the routine.
    pub(super) async fn static_query(&mut self, sql: &Sql) -> Result<Ready> {
        let plan = self.plan(sql).await?;
        let params = plan.inputs.values(&self.variables);
        Ok(Ready { planned: plan.planned.clone(), params, parsed: sql.parsed.clone() })
    }

    /// Binds the query of FOR, OPEN or RETURN QUERY.
    pub(super) async fn query(&mut self, query: &Query) -> Result<Ready> {
        let dynamic = match query {
            Query::Static(sql) => return self.static_query(sql).await,
            Query::Dynamic(dynamic) => dynamic,
        };
        let (mut statements, using) = self.dynamic_statements(dynamic).await?;
        match statements.pop() {
            Some(parsed) if statements.is_empty() => self.bind_dynamic(parsed, &using).await,
            last => {
                let what = if last.is_some() { "multi-query plan" } else { "empty query" };
                Err(Error::new(sqlstate::INVALID_CURSOR_DEFINITION, format!("cannot open {what} as cursor")))
            }
        }
    }

    /// The statements of EXECUTE, and the values of USING.
    async fn dynamic_statements(&mut self, dynamic: &Dynamic) -> Result<(Vec<Parsed>, Vec<Value>)> {
        let text = self.eval_text(&dynamic.text).await?.ok_or_else(|| {
            Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "query string argument of EXECUTE is null")
        })?;
        let mut using = Vec::with_capacity(dynamic.using.len());
        for sql in &dynamic.using {
            using.push(self.eval(sql).await?);
        }
        Ok((sql::parse(&text).map_err(|error| error.in_query(&text))?, using))
    }

    async fn bind_dynamic(&mut self, parsed: Parsed, using: &[Value]) -> Result<Ready> {
        let planned = self.frame.prepare(&parsed, &[], Some(&Using(using))).await;
        let planned = planned.map_err(|error| in_sql(error, Form::Statement, &parsed))?;
        Ok(Ready { planned, params: using.iter().map(|value| value.datum.clone()).collect(), parsed })
    }

    /// CALL. The arguments for output parameters must be variables, and get the results.
    pub(super) async fn call_procedure(&mut self, sql: &Sql, args: &[CallArgument]) -> Result<()> {
        let plan = self.plan(sql).await?;
        let procedure = plan.planned.called().ok_or_else(|| Error::internal("CALL has no procedure"))?;
        let mut targets = Vec::new();
        for (at, param) in procedure.params.iter().enumerate().filter(|(_, param)| param.mode.is_output()) {
            let by_name = || args.iter().find(|arg| arg.name.as_deref() == Some(param.name.as_str()));
            let arg = args.get(at).filter(|arg| arg.name.is_none()).or_else(by_name);
            let Some(target) = arg.and_then(|arg| arg.target.clone()) else {
                let name =
                    if param.name.is_empty() { (at + 1).to_string() } else { format!("\"{}\"", param.name) };
                let message = format!(
                    "procedure parameter {name} is an output parameter but corresponding argument is not writable"
                );
                return Err(Error::new(sqlstate::SYNTAX_ERROR, message));
            };
            self.program.variables[target.variable].check_assignable()?;
            targets.push(target);
        }
        let outcome = self.run_plan(sql, &plan, 1).await?;
        let Some(fields) = &outcome.columns else { return Ok(()) };
        let targets = sql_plpgsql::Targets::List(targets);
        self.assign_row(&targets, &Columns::of(fields), outcome.rows.into_iter().next()).await
    }
}

/// P0002 or P0003, if INTO needs a row, or allows only one.
fn wrong_row_count(outcome: &Outcome, needs_one: bool, allows_one: bool) -> Option<Error> {
    outcome.columns.as_ref()?;
    match outcome.rows.len() {
        0 if needs_one => Some(Error::new(sqlstate::NO_DATA_FOUND, "query returned no rows")),
        2.. if allows_one => Some(Error::new(sqlstate::TOO_MANY_ROWS, "query returned more than one row")),
        _ => None,
    }
}

/// Tells in an error which SQL has failed: as the internal query if the error has a position, else in CONTEXT.
pub(crate) fn in_sql(error: Error, form: Form, parsed: &Parsed) -> Error {
    match error.fields().position {
        Some(_) => error.in_query(parsed.source()),
        None => error.within(sql_line(form, parsed.source())),
    }
}
