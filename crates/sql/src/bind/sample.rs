//! TABLESAMPLE: a row is in the sample if the hash of a seed and its primary key is small enough.
//!
//! So one seed gives the same rows on all nodes, whatever index is read. Tables have no pages, so SYSTEM picks single
//! rows as BERNOULLI does.

use std::hash::Hasher;

use catalog::RelationKind;
use datum::error::sqlstate;
use datum::volatility::Volatility;
use datum::{Datum, Error, Result, Type};
use sql_eval::function::{Function, ReturnType, ScalarFn};
use sql_eval::{EvalContext, Expr};

use super::Binder;
use super::join::join;
use super::scope::{Clause, ScopeItem};
use crate::logical::Rel;
use crate::parse::ast::{Pos, TableSample};
use crate::plan::JoinKind;

impl Binder<'_> {
    /// A sample of `rel`, which has the rows of this item of FROM.
    pub(super) fn sample(
        &mut self,
        rel: Rel,
        item: &ScopeItem,
        only: bool,
        sample: &TableSample,
        pos: Pos,
    ) -> Result<Rel> {
        let table = item.table.and_then(|id| self.catalog.table_by_id(id));
        let Some(table) = table.filter(|table| !matches!(table.kind, RelationKind::View { .. })) else {
            let message = "TABLESAMPLE clause can only be applied to tables and materialized views";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).at(pos as usize));
        };
        let lateral = std::mem::replace(&mut self.lateral, true);
        let arguments = self.in_clause(Clause::FromFunction, |b| b.sample_arguments(sample));
        self.lateral = lateral;
        // They are evaluated once, and checked even if the table is empty.
        let exprs: Vec<_> =
            arguments?.into_iter().map(|value| (self.column_for("sample", &value), value)).collect();
        let mut args: Vec<Expr> = exprs.iter().map(|(id, _)| self.column(*id)).collect();
        let arguments = Rel::Project { input: Box::new(self.attach(Rel::unit())), exprs };
        let table = if only { table } else { table.tree() };
        let key = match table.kind {
            RelationKind::Virtual => (0..item.cols.len()).collect(),
            _ => catalog::layout::primary_key_ordinals(&table),
        };
        args.extend(key.into_iter().map(|at| self.column(item.cols[at].id)));
        let rows = Rel::Filter { input: Box::new(rel), conds: vec![Expr::call(&IS_SAMPLED, args)] };
        Ok(join(arguments, rows, JoinKind::Inner, Vec::new()))
    }

    /// The fraction of the rows, and the seed.
    fn sample_arguments(&mut self, sample: &TableSample) -> Result<[Expr; 2]> {
        let (method, at) = (sample.method.text.as_str(), sample.method.pos);
        if !matches!(method, "system" | "bernoulli") {
            let message = format!("tablesample method {method} does not exist");
            return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message).at(at as usize));
        }
        let [written] = &sample.args[..] else {
            let message =
                format!("tablesample method {method} requires 1 argument, not {}", sample.args.len());
            return Err(Error::new(sqlstate::INVALID_TABLESAMPLE_ARGUMENT, message).at(at as usize));
        };
        let percent = self.expr(written)?;
        let percent = self.coerce_to(percent, written.pos, Type::Float4, "TABLESAMPLE")?;
        let seed = match &sample.seed {
            Some(written) => {
                let seed = self.expr(written)?;
                self.coerce_to(seed, written.pos, Type::Float8, "REPEATABLE")?
            }
            None => self.function_by_name("random", Vec::new(), at)?,
        };
        Ok([Expr::call(&FRACTION, vec![percent]), Expr::call(&SEED, vec![seed])])
    }
}

/// A function that is not in the registry. It is stable, so it is never sent to a leaseholder.
const fn internal(name: &'static str, result: Type, eval: ScalarFn) -> Function {
    Function {
        name,
        oid: 0,
        args: &[sql_eval::function::ArgType::Any],
        variadic: true,
        ret: ReturnType::Exact(result),
        strict: false,
        volatility: Volatility::Stable,
        eval,
        typed: None,
        comparison: None,
        operator: None,
    }
}

static FRACTION: Function = internal("sample_fraction", Type::Float8, fraction);
static SEED: Function = internal("sample_seed", Type::Float8, seed);
static IS_SAMPLED: Function = internal("is_sampled", Type::Bool, is_sampled);

fn fraction(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    match args.first().and_then(Datum::as_f64) {
        Some(percent) if (0.0..=100.0).contains(&percent) => Ok(Datum::Float8(percent / 100.0)),
        Some(_) => Err(Error::new(
            sqlstate::INVALID_TABLESAMPLE_ARGUMENT,
            "sample percentage must be between 0 and 100",
        )),
        None => {
            Err(Error::new(sqlstate::INVALID_TABLESAMPLE_ARGUMENT, "TABLESAMPLE parameter cannot be null"))
        }
    }
}

fn seed(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    let null = || {
        Error::new(sqlstate::INVALID_TABLESAMPLE_REPEAT, "TABLESAMPLE REPEATABLE parameter cannot be null")
    };
    args.first().filter(|seed| !seed.is_null()).cloned().ok_or_else(null)
}

/// The arguments are the fraction, the seed and the columns of the key.
fn is_sampled(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    let mut hash = SplitMix(0);
    args.iter().skip(1).for_each(|value| value.hash_into(&mut hash));
    let uniform = (hash.finish() >> 11) as f64 / (1_u64 << 53) as f64;
    Ok(Datum::Bool(args.first().and_then(Datum::as_f64).is_some_and(|fraction| uniform < fraction)))
}

/// Mixes each word with the function of splitmix64. Unlike the hashers of maps, it is the same in every build.
struct SplitMix(u64);

impl Hasher for SplitMix {
    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let word = chunk.iter().fold(0, |word, byte| (word << 8) | u64::from(*byte));
            let mut z = (self.0 ^ word).wrapping_add(0x9E37_79B9_7F4A_7C15);
            z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
            z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
            self.0 = z ^ (z >> 31);
        }
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
