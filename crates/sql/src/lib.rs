//! From the text of a statement to its plan. [`compile`] is the whole pipeline:
//!
//! ```text
//!   text ── parse ──► Parsed: syntax tree, with positions for errors
//!                       │
//!                       ▼   + CatalogView, BindContext (types of parameters, session)
//!                     bind: names, scopes, types, overloads
//!                       │
//!                       ├──► query: logical tree ── optimize ──► plan::Query ──┐
//!                       ▼                                                      ▼
//!                     Statement: a description of what to do, with the plan of its query if it has one
//! ```
//! A session calls [`parse()`] once for a text, and [`bind()`], which includes the optimiser, when it needs a plan. Plans
//! hold no values of parameters, so one plan serves many executions, as long as the versions in
//! [`plan::Query::depends_on`] stand. `exec` runs them.
//!
//! Everything here is synchronous and pure: the catalog is a value, the clock is elsewhere.
//!
//! This crate has the binder and [`explain`]. It calls the crates `sql-parser`,
//! `sql-optimizer` and `sql-deparse`, and re-exports what its users need of them. None of them depends on the binder.

pub mod bind;
pub mod explain;
pub mod statement;

use std::sync::Arc;

use catalog::CatalogView;
use datum::error::sqlstate;
use datum::{Error, FormatSettings, Result, Type};
pub use sql_deparse as deparse;
use sql_eval::Expr;
use sql_eval::expr::Session;
pub use sql_optimizer::optimize::can_fail;
pub use sql_optimizer::{TermSearch, effects, plan};
use sql_optimizer::{logical, optimize};
pub use sql_parser as parse;
pub use sql_parser::{
    Parsed, Utility, comments, error_without_secrets, is_sensitive, parse, redact, without_constants,
    without_secrets,
};
use sql_parser::{stack, to_characters};

pub use crate::bind::collation::{fits_parent, key_collation, yields_to_parent};
pub use crate::bind::ctid::KEY_OF_ROW;
pub use crate::bind::current_of::{CURRENT_OF, CURSOR_KEY_CALL};
pub use crate::bind::declared_types::DeclaredTypes;
pub use crate::bind::duplicates::{check_duplicate_call, extension_with_auxiliary, extension_with_routine};
pub use crate::bind::exactly_once::{COMMIT_STATUS, EXACTLY_ONCE_FUNCTIONS};
pub use crate::bind::exclusion_operator;
pub use crate::bind::extension::{EXTENSION_FUNCTIONS, RESET_STATEMENTS};
pub use crate::bind::index_key_name;
pub use crate::bind::literals::InferredParam;
pub use crate::bind::messages::MESSAGE_FUNCTIONS;
pub use crate::bind::nested::{RoutineNames, bind_in_routine, transition_table_id};
pub use crate::bind::past_lookups::{Lookups, PastUses};
pub use crate::bind::plan_pins::{PIN_FUNCTIONS, PIN_PLAN, UNPIN_PLAN};
pub use crate::bind::replication::{
    CURRENT_LSN, PUBLISHER_CALL, REPLICATION_FUNCTIONS, REPLICATION_SET_FUNCTIONS,
};
pub use crate::bind::retype_index;
pub use crate::bind::routine_body::{
    BodyColumns, ExpectedResult, RoutineParameters, bind_result, body_text, columns_in_body, parse_body,
    result_columns,
};
pub use crate::bind::routine_of_text;
pub use crate::bind::semantics::renew_index;
pub use crate::bind::set_functions::{SET_FUNCTIONS, declared_set_function};
pub use crate::bind::statement::bind_control;
pub use crate::bind::statistics::COUNTER_FUNCTIONS;
pub use crate::bind::stored::{StoredDefinition, bind_view};
pub use crate::bind::system_time::{SystemTime, TimeBound};
pub use crate::bind::table::{
    bind_column_default, bind_default, bind_domain_expr, bind_index, bind_new_table_expr, bind_table_expr,
    first_key_type,
};
pub use crate::bind::trigger::{BUILT_IN_TRIGGERS, bind_generated, bind_when, when_text};
pub use crate::bind::type_of_text;
pub use crate::bind::user_aggregate::{AggregateSteps, bind_aggregate};
pub use crate::bind::user_casts::bind_user_cast;
pub use crate::bind::uses::{IDENTITY_NEXTVAL, TableUse, Uses, functions_in, is_identity_nextval};
pub use crate::bind::variables::{VariableConflict, Variables};
pub use crate::bind::writable::{updatable_columns, view_writes};
pub use crate::bind::{PolicyText, Renaming, ViewText, keys_comparable};
pub use crate::deparse::{DOMAIN_VALUE, is_table_oid, stored_collation_name, stored_routine_name};
pub use crate::logical::{is_leakproof, same_expr};
pub use crate::stack::with_stack;
pub use crate::statement::{Statement, StatementKind};

/// The functions that the binder declares and a session evaluates, by the names that [`Session::call`] gets.
pub const SESSION_FUNCTIONS: &[&str] = &[
    "cluster_logical_timestamp",
    "default_to_database_primary_region",
    "follower_read_timestamp",
    "gateway_region",
    "holdfast_check_routine",
    "holdfast_far_round_trips",
    "holdfast_last_read",
    "holdfast_round_trips",
    "pg_control_system",
    "pg_get_publication_tables",
    catalog::idempotency::ONCE,
    catalog::idempotency::OUTCOME,
    catalog::streams::notes::EMIT_MESSAGE,
    COMMIT_STATUS,
    CURRENT_OF,
    IDENTITY_NEXTVAL,
    KEY_OF_ROW,
    PIN_PLAN,
    PUBLISHER_CALL,
    RESET_STATEMENTS,
    UNPIN_PLAN,
];

/// What binding depends on besides text and catalog.
#[derive(Clone, Copy)]
pub struct BindContext<'a> {
    /// Types of parameters as the client gave them; `None` or missing ones are inferred from their use.
    pub params: &'a [Option<Type>],
    /// What literals of dates, times and intervals are read with.
    pub settings: &'a FormatSettings,
    /// For constant folding (only immutable functions are called with it) and name lookups of casts to regclass.
    pub session: &'a dyn Session,
    /// The current role: owner of what is made.
    pub user: &'a str,
}

/// Arguments of EXECUTE, not yet bound.
#[derive(Clone, Debug)]
pub struct ExecuteArgs {
    pub(crate) args: Arc<Vec<parse::ast::Expr>>,
    pub(crate) source: Arc<str>,
    pub(crate) into: Option<Box<parse::ast::CreateTableAs>>,
}

impl ExecuteArgs {
    /// Whether it is CREATE TABLE AS EXECUTE.
    pub fn creates_table(&self) -> bool {
        self.into.is_some()
    }

    /// For CREATE TABLE AS EXECUTE: the statement with the prepared query in place of EXECUTE.
    ///
    /// # Errors
    /// 42809 if what is prepared is not a query.
    pub fn table_from(&self, prepared: Option<&Parsed>) -> Result<Option<Parsed>> {
        use parse::ast::{CreateTableAs, Statement};
        let Some(create) = &self.into else { return Ok(None) };
        let prepared = prepared.filter(|prepared| prepared.kind() == StatementKind::Select);
        let Some((prepared, Statement::Query(query))) = prepared.map(|parsed| (parsed, &*parsed.statement))
        else {
            let code = datum::error::sqlstate::WRONG_OBJECT_TYPE;
            return Err(datum::Error::new(code, "prepared statement is not a SELECT"));
        };
        if prepared.has_system_time() {
            return Err(datum::Error::unsupported("CREATE TABLE AS EXECUTE with AS OF SYSTEM TIME"));
        }
        let create =
            Statement::CreateTableAs(Box::new(CreateTableAs { query: query.clone(), ..(**create).clone() }));
        let Parsed { source, start, end, .. } = prepared;
        let mut parsed = Parsed::new(create, source.clone(), *start, *end, prepared.params() as u32);
        parsed.param_domains.clone_from(&prepared.param_domains);
        Ok(Some(parsed))
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.args.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.args.is_empty()
    }
}

/// The fingerprint of the shape of a plan. It is the same at each node, and has no constants, costs or estimates.
pub fn plan_id(query: &plan::Query) -> u64 {
    query.id()
}

/// The fingerprint by which a statement finds its pinned plan: its own, or for EXPLAIN that of what it explains.
pub fn pinned_fingerprint(parsed: &Parsed) -> u64 {
    let parse::ast::Statement::Explain(explain) = &*parsed.statement else { return parsed.fingerprint() };
    let start = explain.statement_pos as usize;
    Parsed::new((*explain.statement).clone(), parsed.source.clone(), start, parsed.end, 0).fingerprint()
}

/// Parses, binds and optimises the text of one statement.
///
/// # Errors
/// 42601 for a syntax error, or if there is not exactly one statement; and as [`bind()`].
pub fn compile(text: &str, catalog: &dyn CatalogView, context: &BindContext<'_>) -> Result<Statement> {
    match parse(text)?.as_slice() {
        [parsed] => bind(parsed, catalog, context),
        all => {
            let message = format!("expected one statement, found {}", all.len());
            Err(Error::new(sqlstate::SYNTAX_ERROR, message))
        }
    }
}

/// Binds a statement, and optimises its query if it has one.
///
/// # Errors
/// As PostgreSQL's parse analysis: 42P01, 42703, 42883, 42804, 42803 … with positions in the text that was parsed.
pub fn bind(parsed: &Parsed, catalog: &dyn CatalogView, context: &BindContext<'_>) -> Result<Statement> {
    bind_with_uses(parsed, catalog, context).map(|(statement, _)| statement)
}

/// [`bind()`], and the tables and functions that the statement needs privileges for. The caller checks them.
///
/// # Errors
/// As [`bind()`].
pub fn bind_with_uses(
    parsed: &Parsed,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
) -> Result<(Statement, Uses)> {
    bind_with_variables(parsed, catalog, context, None)
}

/// [`bind_with_uses`] for a statement of a routine, which can read the routine's variables.
///
/// # Errors
/// As [`bind()`].
pub fn bind_with_variables(
    parsed: &Parsed,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
    variables: Option<&dyn Variables>,
) -> Result<(Statement, Uses)> {
    datum::interrupt::compiling(parsed.text().len(), || {
        let (bound, uses) = bind::statement(parsed, catalog, context, variables)?;
        let statement = bound.complete(|query| optimize::plan(query, catalog, context.session));
        Ok((statement.map_err(|error| to_characters(error, &parsed.source))?, uses))
    })
}

/// The moment that a statement reads at, or the transaction that it begins: AS OF SYSTEM TIME. `None` is the present.
/// To be asked for first: the rest of the statement is to be bound with the catalog of that moment.
///
/// # Errors
/// 42804 if it is no time, and as [`bind()`].
pub fn bind_system_time(
    parsed: &Parsed,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
) -> Result<Option<SystemTime>> {
    bind::system_time::bind(parsed, catalog, context)
}

/// Binds the arguments of EXECUTE to the parameter types of the prepared statement.
///
/// # Errors
/// 42601 if their number differs, 42804 if one cannot be coerced.
pub fn bind_execute(
    args: &ExecuteArgs,
    name: &str,
    types: &[Type],
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
) -> Result<Vec<Expr>> {
    datum::interrupt::compiling(args.source.len(), || {
        bind::execute_arguments(args, name, types, catalog, context)
    })
}
