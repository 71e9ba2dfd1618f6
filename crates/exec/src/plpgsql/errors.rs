//! EXCEPTION, RAISE, ASSERT and GET DIAGNOSTICS.

use datum::error::{Fields, sqlstate};
use datum::{Datum, Error, Result, Type};
use exec_state::basics::api::Severity;
use exec_state::basics::error::out_of_memory;
use sql_eval::expr::Session;
use sql_plpgsql::{
    Condition, Diagnostic, Exceptions, Level, Raise, RaiseOption, Sql, Statement, Target, conditions,
};

use super::statements::Flow;
use super::{Interpreter, Value};

impl Interpreter<'_, '_> {
    /// Runs statements in a subtransaction. After an error their changes are discarded, and the first handler that
    /// matches runs. Variables keep their values.
    pub(super) async fn with_handlers(
        &mut self,
        body: &[Statement],
        exceptions: &Exceptions,
    ) -> Result<Flow> {
        let place = self.place;
        // The handlers get the errors of the body's checks and of no others, and the variables show when they came (W4).
        let suspended = self.frame.suspend_checks().await?;
        let subtransaction = self.frame.savepoint()?;
        let ended = self.statements(body).await;
        self.frame.resume_checks(suspended);
        let error = match ended {
            Ok(flow) => return self.frame.release(subtransaction).map(|()| flow),
            // A conflict must reach the session, which retries the whole transaction.
            Err(error) if !self.frame.may_catch(&error) => return Err(error),
            Err(error) => error,
        };
        self.frame.rollback_to(subtransaction)?;
        let catches =
            |conditions: &[Condition]| conditions.iter().any(|condition| matches(condition, error.code()));
        let Some((_, handler)) = exceptions.handlers.iter().find(|(conditions, _)| catches(conditions))
        else {
            return Err(error);
        };
        let error = self.with_context(error);
        self.place = place;
        self.frame.follow_catalog().await?;
        self.variables[exceptions.sqlstate] = Value::text(error.code());
        self.variables[exceptions.sqlerrm] = Value::text(&error.fields().message);
        let outer = self.handled.replace(error);
        let flow = self.statements(handler).await;
        self.handled = outer;
        flow
    }

    /// Adds this routine's line of CONTEXT to an error that leaves it or reaches a handler.
    pub(super) fn with_context(&mut self, error: Error) -> Error {
        if std::mem::take(&mut self.has_context) { error } else { error.within(self.stack.line(self.place)) }
    }

    /// RAISE.
    pub(super) async fn raise(&mut self, raise: &Raise) -> Result<()> {
        if raise.condition.is_none() && raise.format.is_none() && raise.options.is_empty() {
            let error = self.handled_error("RAISE without parameters")?;
            self.has_context = true;
            return Err(error);
        }
        let mut condition = raise.condition.as_ref().map(ToString::to_string);
        let mut message = match &raise.format {
            Some(format) => Some(self.message(format, &raise.args).await?),
            None => None,
        };
        let mut fields = Fields::default();
        for (option, sql) in &raise.options {
            let value = self.eval_text(sql).await?.ok_or_else(|| {
                Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "RAISE statement option cannot be null")
            })?;
            let field = match option {
                RaiseOption::Errcode => &mut condition,
                RaiseOption::Message => &mut message,
                other => optional_field(&mut fields, *other),
            };
            if field.replace(value).is_some() {
                let option = format!("{option:?}").to_ascii_uppercase();
                return Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    format!("RAISE option already specified: {option}"),
                ));
            }
        }
        fields.code = match condition.as_deref().filter(|code| *code != sqlstate::SUCCESSFUL_COMPLETION) {
            Some(code) if conditions::is_code(code) => sqlstate::intern(code)?,
            Some(name) => conditions::code_of(name)?,
            None if raise.level == Level::Exception => sqlstate::RAISE_EXCEPTION,
            None if raise.level == Level::Warning => sqlstate::WARNING,
            None => sqlstate::SUCCESSFUL_COMPLETION,
        };
        fields.message = message.or(condition).unwrap_or_else(|| fields.code.to_owned());
        fields.is_raised = true;
        let error = Error::from(fields);
        let severity = match raise.level {
            Level::Exception => return Err(error),
            Level::Warning => Severity::Warning,
            Level::Notice => Severity::Notice,
            Level::Info => Severity::Info,
            Level::Log => Severity::Log,
            Level::Debug => Severity::Debug,
        };
        self.frame.notice(severity, error.within(self.stack.line(self.place)));
        Ok(())
    }

    /// Replaces each `%` by the next argument, and `%%` by `%`.
    async fn message(&mut self, format: &str, args: &[Sql]) -> Result<String> {
        let (mut message, mut args) = (String::new(), args.iter());
        let mut memory = self.frame.memory().reservation();
        let mut rest = format;
        while let Some((before, after)) = rest.split_once('%') {
            message.push_str(before);
            rest = after;
            if let Some(after) = after.strip_prefix('%') {
                message.push('%');
                rest = after;
            } else if let Some(arg) = args.next() {
                let text = self.eval_text(arg).await?;
                let text = text.as_deref().unwrap_or("<NULL>");
                memory.grow(text.len() as u64).map_err(out_of_memory)?;
                message.push_str(text);
            }
        }
        Ok(message + rest)
    }

    /// ASSERT.
    pub(super) async fn assert(&mut self, condition: &Sql, message: Option<&Sql>) -> Result<()> {
        let setting = self.frame.session().setting("plpgsql.check_asserts");
        if setting.is_some_and(|setting| matches!(datum::text::parse_bool(&setting), Ok(false)))
            || self.holds(condition).await?
        {
            return Ok(());
        }
        let message = match message {
            Some(message) => self.eval_text(message).await?,
            None => None,
        };
        Err(Error::new(sqlstate::ASSERT_FAILURE, message.unwrap_or_else(|| "assertion failed".to_owned())))
    }

    /// GET DIAGNOSTICS.
    pub(super) async fn diagnostics(
        &mut self,
        is_stacked: bool,
        items: &[(Target, Diagnostic)],
    ) -> Result<()> {
        let mut fields = match is_stacked {
            true => self.handled_error("GET STACKED DIAGNOSTICS")?.fields().clone(),
            false => Fields::default(),
        };
        for (target, item) in items {
            let value = match item {
                Diagnostic::RowCount => Value {
                    datum: Datum::Int8(i64::try_from(self.row_count).unwrap_or(i64::MAX)),
                    ty: Type::Int8,
                },
                Diagnostic::RoutineOid => Value { datum: Datum::Oid(self.call.routine.id.0), ty: Type::Oid },
                Diagnostic::Context => Value::text(&self.stack.with_callers(self.stack.line(self.place))),
                Diagnostic::ErrorContext => {
                    Value::text(&self.stack.with_callers(fields.context.clone().unwrap_or_default()))
                }
                Diagnostic::Error(RaiseOption::Errcode) => Value::text(fields.code),
                Diagnostic::Error(RaiseOption::Message) => Value::text(&fields.message),
                Diagnostic::Error(other) => {
                    Value::text(optional_field(&mut fields, *other).as_deref().unwrap_or_default())
                }
            };
            self.assign(target, value).await?;
        }
        Ok(())
    }

    /// The error whose handler runs, for a statement that needs one.
    fn handled_error(&self, statement: &str) -> Result<Error> {
        self.handled.clone().ok_or_else(|| {
            let message = format!("{statement} cannot be used outside an exception handler");
            Error::new(sqlstate::STACKED_DIAGNOSTICS_WITHOUT_HANDLER, message)
        })
    }
}

fn matches(condition: &Condition, code: &str) -> bool {
    match condition {
        Condition::Others => !matches!(code, sqlstate::QUERY_CANCELED | sqlstate::ASSERT_FAILURE),
        Condition::Code(wanted) => match wanted.strip_suffix("000") {
            Some(class) => code.starts_with(class),
            None => wanted == code,
        },
    }
}

/// The field that an option other than ERRCODE and MESSAGE sets.
fn optional_field(fields: &mut Fields, option: RaiseOption) -> &mut Option<String> {
    match option {
        RaiseOption::Errcode | RaiseOption::Message | RaiseOption::Detail => &mut fields.detail,
        RaiseOption::Hint => &mut fields.hint,
        RaiseOption::Column => &mut fields.column,
        RaiseOption::Constraint => &mut fields.constraint,
        RaiseOption::Datatype => &mut fields.data_type,
        RaiseOption::Table => &mut fields.table,
        RaiseOption::Schema => &mut fields.schema,
    }
}
