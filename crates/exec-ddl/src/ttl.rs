//! Row TTL in CREATE TABLE and ALTER TABLE: its options, its hidden column, and the columns that its expression needs.
//!
//! This only changes the table's descriptor. The schedule follows at the commit ([`exec_state::transaction::row_ttl`]).

use catalog::backup::{Mention, Named, mentions};
use catalog::*;
use datum::error::sqlstate;
use datum::semantics::Semantics;
use datum::volatility::Volatility;
use datum::{ColumnType, Datum, Error, Result, Type};
use exec_state::basics::expressions::{default_value, rewritten};
use jobs::Recurrence;
use sql::deparse::quote_string;
use sql_eval::{EvalContext, Expr};

use super::Ddl;
use super::table_options::invalid;
use super::type_users::type_id;

/// The name of an option, and its new value. `None` is RESET.
type OptionChange<'a> = (&'a str, Option<&'a str>);

const REMOVE_HINT: &str = "ALTER TABLE ... RESET (ttl) removes the TTL of a table.";

/// The options of row TTL among these.
fn ttl_changes<'a>(options: impl Iterator<Item = (&'a String, Option<&'a String>)>) -> Vec<OptionChange<'a>> {
    let own = options.filter(|(name, _)| is_ttl_option(name));
    own.map(|(name, value)| (name.as_str(), value.map(String::as_str))).collect()
}

impl Ddl<'_> {
    /// WITH (…) of a new table that has its columns, but no constraints yet. A dump declares the hidden column as an
    /// ordinary one, which then takes its place.
    pub(super) fn create_ttl(&self, table: &mut TableDescriptor, options: &[(String, String)]) -> Result<()> {
        table.options.retain(|(name, _)| !is_ttl_option(name));
        let changes = ttl_changes(options.iter().map(|(name, value)| (name, Some(value))));
        if changes.is_empty() {
            return Ok(());
        }
        table.ttl = self.changed_ttl(table, &changes)?;
        let declared = table.column_named(EXPIRATION_COLUMN);
        if let Some(at) = declared.filter(|_| table.ttl.get(TTL_EXPIRE_AFTER).is_some()) {
            let column = table.columns.remove(at);
            if column.ty != ColumnType::plain(Type::TimestampTz) || column.generated != Generated::No {
                let message =
                    format!("column \"{EXPIRATION_COLUMN}\" must be a plain timestamp with time zone");
                return Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, message));
            }
            table.columns.push(ColumnDescriptor::hidden(column.id, EXPIRATION_COLUMN, column.ty));
        }
        self.complete_ttl(table, &changes)
    }

    /// SET (…) and RESET (…). No row is read or written. `cascade` is for what depends on the hidden column.
    pub(super) async fn alter_ttl(
        &mut self,
        id: DescriptorId,
        options: &[(String, Option<String>)],
        cascade: bool,
    ) -> Result<()> {
        let changes = ttl_changes(options.iter().map(|(name, value)| (name, value.as_ref())));
        if changes.is_empty() {
            return Ok(());
        }
        let old = self.table(id)?;
        let mut new = (*old).clone();
        new.ttl = self.changed_ttl(&old, &changes)?;
        self.complete_ttl(&mut new, &changes)?;
        if new.ttl == old.ttl {
            return Ok(());
        }
        if new.columns.len() > old.columns.len() {
            let meanings = self.pin_names(old.id, &[EXPIRATION_COLUMN])?;
            self.put_table(new)?;
            return self.check_meanings(&meanings);
        }
        let table = self.put_table(new)?;
        match table.expiration_column().filter(|_| table.ttl.get(TTL_EXPIRE_AFTER).is_none()) {
            Some(at) => Box::pin(self.alter_drop_column(&table, table.columns[at].id, cascade)).await,
            None => Ok(()),
        }
    }

    /// Before a column of the expression is dropped: removes the TTL with `cascade`, and returns 2BP01 without.
    pub(super) async fn drop_ttl_over(
        &mut self,
        table: &TableDescriptor,
        column: &str,
        cascade: bool,
    ) -> Result<()> {
        let name = &table.name;
        if !cascade {
            let message =
                format!("cannot drop column {column} of table {name} because other objects depend on it");
            return Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message)
                .detail(format!(
                    "{TTL_EXPRESSION} of table {name} depends on column {column} of table {name}"
                ))
                .hint(REMOVE_HINT));
        }
        self.report_cascade(&[format!("row TTL of table {name}")]);
        let reset = [("ttl".to_owned(), None)];
        Box::pin(self.alter_ttl(table.id, &reset, true)).await
    }

    /// The options of a table after these changes. A new expression is still as the user wrote it.
    fn changed_ttl(&self, table: &TableDescriptor, changes: &[OptionChange<'_>]) -> Result<RowTtl> {
        let (mut ttl, mut is_wanted) = (table.ttl.clone(), table.ttl.is_on());
        for &(name, value) in changes {
            if name != "ttl" {
                ttl.set(name, value.map(|value| checked_value(name, value)).transpose()?);
                is_wanted |= value.is_some();
            } else if value.map(|value| boolean(name, value)).transpose()? == Some(true) {
                is_wanted = true;
            } else {
                (ttl, is_wanted) = (RowTtl::default(), false);
            }
        }
        if !is_wanted {
            return Ok(ttl);
        }
        self.require_permanent_table(table, "row TTL")?;
        if ttl.get(TTL_EXPIRE_AFTER).or(ttl.get(TTL_EXPRESSION)).is_none() {
            let error = invalid(format!("\"{TTL_EXPIRE_AFTER}\" or \"{TTL_EXPRESSION}\" must be set"));
            return Err(if table.ttl.is_on() { error.hint(REMOVE_HINT) } else { error });
        }
        Ok(ttl)
    }

    /// Gives a table the hidden column and its default, and brings a new expression into its stored form.
    fn complete_ttl(&self, table: &mut TableDescriptor, changes: &[OptionChange<'_>]) -> Result<()> {
        let session = &*self.state.session;
        if let Some(interval) = table.ttl.get(TTL_EXPIRE_AFTER) {
            let default = format!("(now() + {}::interval)", quote_string(interval));
            let ty = ColumnType::plain(Type::TimestampTz);
            let from_now =
                default_value(&default, ty, &session.catalog)?.eval(&[], &EvalContext::of(session))?;
            let at = table.expiration_column().unwrap_or_else(|| {
                // The rows that exist read this value without being written.
                let column = ColumnDescriptor::hidden(table.next_column_id, EXPIRATION_COLUMN, ty);
                let at = table.columns.iter().position(|column| column.hidden).unwrap_or(table.columns.len());
                table.columns.insert(at, ColumnDescriptor { missing: from_now, ..column });
                table.next_column_id += 1;
                at
            });
            table.columns[at].default = Some(default);
        }
        let is_new = changes.iter().any(|(name, _)| *name == TTL_EXPRESSION);
        if let Some(text) = table.ttl.get(TTL_EXPRESSION).filter(|_| is_new) {
            let settings = session.bind_context(&[]).settings;
            let text = rewritten(text, &bind_expression(text, table, &session.catalog, settings)?, table);
            table.ttl.set(TTL_EXPRESSION, Some(text));
        }
        Ok(())
    }
}

/// Before a descriptor is written: refuses what cannot be combined with its TTL.
pub(super) fn check_table(table: &TableDescriptor) -> Result<()> {
    if !table.ttl.is_on() {
        return Ok(());
    }
    let is_hidden_key = |column: &ColumnDescriptor| column.hidden && column.name == ROWID;
    if table.column_named(ROWID).is_some() && table.columns.iter().any(is_hidden_key) {
        // The job names the rows of such a table by their hidden key.
        return Err(Error::unsupported("row TTL for a table with a column \"rowid\" and no primary key"));
    }
    if table.expiration_column().is_none() {
        return Ok(());
    }
    if table.column_named(EXPIRATION_COLUMN).is_some() {
        let message = format!("column \"{EXPIRATION_COLUMN}\" of relation \"{}\" already exists", table.name);
        return Err(Error::new(sqlstate::DUPLICATE_COLUMN, message)
            .detail(format!("{TTL_EXPIRE_AFTER} adds a column of this name.")));
    }
    let family = &table.inheritance;
    if table.is_partitioned() || !family.parents.is_empty() || !family.children.is_empty() {
        return Err(Error::unsupported(format!("{TTL_EXPIRE_AFTER} with partitions or inheritance"))
            .hint(format!("Add a column with a default, and use {TTL_EXPRESSION}.")));
    }
    Ok(())
}

/// Checks that the expression is still valid, after a column has got another type.
pub(super) fn check_expression(table: &TableDescriptor, catalog: &SessionCatalog) -> Result<()> {
    let check = |text| bind_expression(text, table, catalog, datum::settings::default_settings()).map(drop);
    table.ttl.get(TTL_EXPRESSION).map_or(Ok(()), check)
}

/// Binds the expression. It may depend only on the row and on the time zone, so it can be evaluated without a session,
/// and needs no object that its columns do not need.
fn bind_expression(
    text: &str,
    table: &TableDescriptor,
    catalog: &SessionCatalog,
    settings: &datum::FormatSettings,
) -> Result<Expr> {
    let of_user = || {
        Error::unsupported(format!("a user-defined function or type in {TTL_EXPRESSION}"))
            .hint("Compute the time in a generated column, and name that column.")
    };
    let names_routine = |mention: Mention| match mention.named {
        Named::Call(name) => {
            catalog.snapshot.routines(catalog.database).any(|it| name.last() == Some(&it.name))
        }
        _ => false,
    };
    let expr = sql::bind_new_table_expr(text, table, catalog, settings).map_err(|error| {
        // The binder finds no routine by its name here.
        match error.code() == sqlstate::UNDEFINED_FUNCTION && mentions(text).into_iter().any(names_routine) {
            true => of_user(),
            false => error.within(format!("{TTL_EXPRESSION} of table \"{}\"", table.name)),
        }
    })?;
    if expr.ty() != Type::TimestampTz {
        let message = format!("{TTL_EXPRESSION} must be of type timestamp with time zone, not {}", expr.ty());
        return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message)
            .hint("For a timestamp without time zone, add AT TIME ZONE 'UTC'."));
    }
    let read = expr.columns().into_iter().filter_map(|at| table.columns.get(at as usize));
    let types: Vec<DescriptorId> = read
        .flat_map(|column| [column.ty, ColumnType::plain(column.ty.ty)])
        .filter_map(user_type_id)
        .collect();
    if expr.calls_routine() || expr.any(&|part| type_id(part).is_some_and(|id| !types.contains(&id))) {
        return Err(of_user());
    }
    let needs_session = |part: &Expr| match part {
        Expr::Call { function, args, .. } => {
            function.volatility != Volatility::Immutable && args.is_empty()
                || function.name == "current_setting"
        }
        other => matches!(other, Expr::Param(..)),
    };
    if expr.volatility() == Volatility::Volatile || expr.any(&needs_session) {
        let message = format!("{TTL_EXPRESSION} must depend only on the columns of its row");
        return Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message)
            .hint("It says when the row expires. The job compares that with the present time."));
    }
    Ok(expr)
}

/// The value of an option as it is stored.
fn checked_value(name: &str, value: &str) -> Result<String> {
    match name {
        TTL_EXPRESSION => Ok(Semantics::Current.mark(value)),
        TTL_EXPIRE_AFTER | TTL_POLL_INTERVAL => interval(name, value),
        TTL_JOB_CRON => Recurrence::parse(value).map(|it| it.to_string()).map_err(|mut error| {
            error.fields_mut().message = format!("invalid value for option \"{name}\": {value}");
            error
        }),
        TTL_SELECT_BATCH_SIZE | TTL_DELETE_BATCH_SIZE | "ttl_range_concurrency" => integer(name, value, 1),
        TTL_SELECT_RATE_LIMIT | TTL_DELETE_RATE_LIMIT => integer(name, value, 0),
        TTL_PAUSE | "ttl_automatic_column" | "ttl_disable_changefeed_replication" | "ttl_label_metrics" => {
            boolean(name, value).map(|is_on| is_on.to_string())
        }
        _ => Err(invalid(format!("unrecognized parameter \"{name}\""))),
    }
}

fn boolean(name: &str, value: &str) -> Result<bool> {
    option_flag(value).ok_or_else(|| invalid(format!("invalid value for boolean option \"{name}\": {value}")))
}

fn integer(name: &str, value: &str, least: i64) -> Result<String> {
    match value.trim().parse::<i64>() {
        Ok(number) if number >= least => Ok(number.to_string()),
        Ok(_) => Err(invalid(format!("value {value} out of bounds for option \"{name}\""))
            .detail(format!("It must be at least {least}."))),
        Err(_) => Err(invalid(format!("invalid value for integer option \"{name}\": {value}"))),
    }
}

fn interval(name: &str, value: &str) -> Result<String> {
    let settings = datum::settings::default_settings();
    match datum::text::from_text(value, Type::Interval.into(), settings) {
        Ok(Datum::Interval(it)) if it.months < 0 || it.days < 0 || it.micros < 0 => {
            Err(invalid(format!("value {value} out of bounds for option \"{name}\""))
                .detail("It must not be negative."))
        }
        Ok(Datum::Interval(it)) if it.is_infinite() => {
            Err(invalid(format!("value {value} out of bounds for option \"{name}\""))
                .detail("It must be finite."))
        }
        Ok(parsed) => Ok(datum::text::to_string(&parsed, Type::Interval, settings)),
        Err(_) => Err(invalid(format!("invalid value for interval option \"{name}\": {value}"))),
    }
}
