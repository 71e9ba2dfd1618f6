//! The timestamp of AS OF SYSTEM TIME, and the functions for it. PostgreSQL has neither.

use catalog::CatalogView;
use datum::error::sqlstate;
use datum::volatility::Volatility;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::function::{ArgType, Function, ReturnType, ScalarFn};
use sql_eval::{EvalContext, Expr};

use super::Binder;
use super::coerce::Coercion;
use super::scope::Clause;
use crate::BindContext;
use crate::parse::{Parsed, system_time, to_characters};

/// The timestamp that a statement reads at.
#[derive(Clone, Debug)]
pub struct SystemTime {
    /// A time, an interval before now, or nanoseconds as `cluster_logical_timestamp()` gives them. Text may be any of
    /// these.
    pub value: Expr,
    /// How the value is used.
    pub bound: TimeBound,
    /// Types of the statement's parameters, as far as this shows them.
    pub params: Vec<Option<Type>>,
}

/// How exactly the timestamp must be met.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeBound {
    /// Exactly.
    Exact,
    /// with_min_timestamp: the latest timestamp that a nearby replica can serve, but not before this one.
    NotBefore,
    /// with_max_staleness: the same, but at most this long ago.
    AtMostAgo,
}

const MIN_TIMESTAMP: &str = "with_min_timestamp";
const MAX_STALENESS: &str = "with_max_staleness";
const NEAREST_REGION: &str = "default_to_database_primary_region";

const fn function(
    name: &'static str,
    args: &'static [ArgType],
    ret: Type,
    volatility: Volatility,
    eval: ScalarFn,
) -> Function {
    Function {
        name,
        oid: 0,
        args,
        variadic: false,
        ret: ReturnType::Exact(ret),
        strict: true,
        volatility,
        eval,
        typed: None,
        comparison: None,
        operator: None,
    }
}

fn only_in_clause(_: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    Err(Error::new(
        sqlstate::FEATURE_NOT_SUPPORTED,
        format!("{MIN_TIMESTAMP} and {MAX_STALENESS} mean something in AS OF SYSTEM TIME only"),
    ))
}

static FUNCTIONS: &[Function] = &[
    Function {
        oid: 15_701,
        ..function("gateway_region", &[], Type::Text, Volatility::Stable, |args, context| {
            context.session.call("gateway_region", args)
        })
    },
    Function {
        oid: 15_702,
        strict: false,
        ..function(
            NEAREST_REGION,
            &[ArgType::Exact(Type::Text)],
            Type::Text,
            Volatility::Stable,
            |args, context| context.session.call(NEAREST_REGION, args),
        )
    },
    function("holdfast_round_trips", &[], Type::Int8, Volatility::Volatile, |args, context| {
        context.session.call("holdfast_round_trips", args)
    }),
    function("holdfast_far_round_trips", &[], Type::Int8, Volatility::Volatile, |args, context| {
        context.session.call("holdfast_far_round_trips", args)
    }),
    function("cluster_logical_timestamp", &[], Type::Numeric, Volatility::Volatile, |args, context| {
        context.session.call("cluster_logical_timestamp", args)
    }),
    function("follower_read_timestamp", &[], Type::TimestampTz, Volatility::Stable, |args, context| {
        context.session.call("follower_read_timestamp", args)
    }),
    function(
        MIN_TIMESTAMP,
        &[ArgType::Exact(Type::TimestampTz)],
        Type::TimestampTz,
        Volatility::Volatile,
        only_in_clause,
    ),
    function(
        MAX_STALENESS,
        &[ArgType::Exact(Type::Interval)],
        Type::TimestampTz,
        Volatility::Volatile,
        only_in_clause,
    ),
];

/// Functions of this name: none or one.
pub(super) fn functions(name: &str) -> &'static [Function] {
    FUNCTIONS.iter().find(|f| f.name == name).map_or(&[], std::slice::from_ref)
}

/// The timestamp that a statement, or the transaction that it begins, reads at.
pub(crate) fn bind(
    parsed: &Parsed,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
) -> Result<Option<SystemTime>> {
    let Some(clause) = system_time::of(&parsed.statement) else { return Ok(None) };
    let mut binder = Binder::new(catalog, context, parsed.source.clone());
    binder.level().clause = Clause::SystemTime;
    let (value, bound) = binder.moment(clause).map_err(|e| to_characters(e, &parsed.source))?;
    Ok(Some(SystemTime { value, bound, params: binder.params }))
}

impl Binder<'_> {
    pub(super) fn moment(&mut self, clause: &crate::parse::ast::Expr) -> Result<(Expr, TimeBound)> {
        let mut value = self.expr(clause)?;
        if value.ty() == Type::Unknown {
            value = self
                .try_coerce(value, clause.pos, ColumnType::plain(Type::Text), Coercion::Implicit)?
                .ok_or_else(|| Error::internal("an untyped value cannot be converted to text"))?;
        }
        let mut bound = TimeBound::Exact;
        if let Expr::Call { function, args, .. } = &mut value {
            bound = match function.name {
                MIN_TIMESTAMP => TimeBound::NotBefore,
                MAX_STALENESS => TimeBound::AtMostAgo,
                _ => TimeBound::Exact,
            };
            if bound != TimeBound::Exact
                && let Some(arg) = args.pop()
            {
                value = arg;
            }
        }
        match value.ty() {
            Type::Text
            | Type::Varchar
            | Type::Timestamp
            | Type::TimestampTz
            | Type::Date
            | Type::Interval
            | Type::Int4
            | Type::Int8
            | Type::Numeric => {}
            other => {
                return Err(Error::new(
                    sqlstate::DATATYPE_MISMATCH,
                    format!("AS OF SYSTEM TIME must be a timestamp, an interval or a decimal, not {other}"),
                )
                .at(clause.pos as usize));
            }
        }
        Ok((value, bound))
    }
}
