//! Aggregates that need their input sorted: those with DISTINCT, ORDER BY or WITHIN GROUP.
//!
//! Their accumulator only keeps rows, each with its sort keys followed by its arguments. At the end the rows go through
//! [`SortedInput`] in their order. A caller that lacks memory takes the rows away in sorted runs, and merges these.
//!
//! With DISTINCT and one argument of a simple type, a hash table keeps each value only once. `count` then needs no sort.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use datum::error::{Error, Result, sqlstate};
use datum::hash::hash_key;
use datum::types::Type;
use datum::value::Datum;

use super::{Accumulator, AggregateCall, AggregateFunction, AggregateKind};
use crate::builtin::Part;
use crate::collation::calls::as_key;
use crate::expr::{EvalContext, Expr};
use crate::function::{ArgType, ReturnType};
use crate::grouping::{GroupIndex, INDEX_BYTES};
use crate::kernels::Kind;
use crate::window::WindowKind;

/// The hypothetical-set aggregates. Each takes any number of arguments.
pub(crate) static HYPOTHETICAL: Part = Part {
    functions: &[],
    operators: &[],
    sets: &[],
    aggregates: &[
        hypothetical("rank", 3986, Type::Int8, WindowKind::Rank),
        hypothetical("percent_rank", 3988, Type::Float8, WindowKind::PercentRank),
        hypothetical("cume_dist", 3990, Type::Float8, WindowKind::CumeDist),
        hypothetical("dense_rank", 3992, Type::Int8, WindowKind::DenseRank),
    ],
};

const fn hypothetical(name: &'static str, oid: u32, ty: Type, kind: WindowKind) -> AggregateFunction {
    let (ret, kind) = (ReturnType::Exact(ty), AggregateKind::Hypothetical(kind));
    AggregateFunction { name, oid, args: &[ArgType::Any], ret, partial: false, kind }
}

/// The rows that an accumulator keeps.
#[derive(Clone, Debug, Default)]
pub(super) struct KeptRows {
    rows: Vec<Vec<Datum>>,
    pub bytes: usize,
    /// Counts also the rows that were taken away.
    count: usize,
    /// Finds the rows by their value, if [`AggregateCall::hashed_argument`] has one.
    index: GroupIndex,
}

impl KeptRows {
    pub fn add(&mut self, call: &AggregateCall, row: &[Datum], ctx: &EvalContext<'_>) -> Result<()> {
        if let Some(argument) = call.hashed_argument() {
            self.add_if_new(argument.eval(row, ctx)?);
            return Ok(());
        }
        let keys = call.key_count();
        let mut kept = Vec::with_capacity(keys + call.args.len());
        kept.resize(keys, Datum::Null);
        for arg in &call.args {
            kept.push(arg.eval(row, ctx)?);
        }
        if call.function.is_ordered_set() {
            // WITHIN GROUP leaves out NULLs, and its argument is its sort key.
            let Some(value) = kept.last().filter(|value| !value.is_null()).cloned() else { return Ok(()) };
            kept[0] = value;
        } else {
            for (key, (expr, ..)) in kept.iter_mut().zip(&call.order_by) {
                *key = expr.eval(row, ctx)?;
            }
        }
        self.push(kept);
        Ok(())
    }

    fn add_if_new(&mut self, value: Datum) {
        let hash = hash_key(std::slice::from_ref(&value));
        if self.index.find(hash, |known| self.rows[known][0] == value).is_none() {
            // The smallest index has room for several values.
            self.bytes += if self.rows.is_empty() { 4 * INDEX_BYTES } else { INDEX_BYTES };
            self.index.insert(hash, self.rows.len());
            self.push(vec![value]);
        }
    }

    fn push(&mut self, row: Vec<Datum>) {
        self.bytes += 48 + row.iter().map(Datum::memory_size).sum::<usize>();
        self.count += 1;
        self.rows.push(row);
    }

    /// The result, if no rows were taken away.
    pub fn finish(&self, call: &AggregateCall, ctx: &EvalContext<'_>) -> Result<Datum> {
        if call.function.kind == AggregateKind::Count && call.hashed_argument().is_some() {
            return Ok(Datum::Int8(self.rows.iter().filter(|row| !row[0].is_null()).count() as i64));
        }
        let mut rows: Vec<&Vec<Datum>> = self.rows.iter().collect();
        rows.sort_by(|a, b| {
            datum::interrupt::checkpoint();
            call.compare_kept(a, b)
        });
        let mut input = SortedInput::new(call, self.count);
        rows.into_iter().try_for_each(|row| input.add(row, ctx))?;
        input.finish(ctx)
    }
}

impl AggregateCall {
    /// Whether its accumulator keeps rows.
    pub fn keeps_rows(&self) -> bool {
        self.distinct || !self.order_by.is_empty() || self.function.is_ordered_set()
    }

    /// Its only argument, if it has DISTINCT and two values count as equal exactly if they are equal datums.
    fn hashed_argument(&self) -> Option<&Expr> {
        let [argument] = self.args.as_slice() else { return None };
        let is_simple = |ty: Type| Kind::of(ty).is_some() && ty != Type::Bpchar;
        (self.distinct && self.key_count() == 0 && is_simple(argument.ty())).then_some(argument)
    }

    fn key_count(&self) -> usize {
        if self.function.is_ordered_set() { 1 } else { self.order_by.len() }
    }

    /// The order of two kept rows: that of ORDER BY, then (for DISTINCT) that of the arguments.
    pub fn compare_kept(&self, a: &[Datum], b: &[Datum]) -> Ordering {
        for (i, (x, y)) in a.iter().zip(b).take(self.key_count()).enumerate() {
            let (desc, nulls_first) = self.order_by.get(i).map_or((false, false), |o| (o.1, o.2));
            let order = match (x.is_null(), y.is_null()) {
                (true, true) => Ordering::Equal,
                (true, false) if nulls_first => Ordering::Less,
                (true, false) => Ordering::Greater,
                (false, true) if nulls_first => Ordering::Greater,
                (false, true) => Ordering::Less,
                (false, false) if desc => compare_as(self.order_by.get(i).map(|key| &key.0), y, x),
                (false, false) => compare_as(self.order_by.get(i).map(|key| &key.0), x, y),
            };
            if order.is_ne() {
                return order;
            }
        }
        // With collations the sort keys alone tell rows apart: the binder gives each argument one.
        match self.distinct && !self.order_by.iter().any(|(key, ..)| as_key(key).is_some()) {
            true => self.compare_args(self.kept_args(a), self.kept_args(b)),
            false => Ordering::Equal,
        }
    }

    fn compare_args(&self, a: &[Datum], b: &[Datum]) -> Ordering {
        let mut orders =
            self.args.iter().zip(a.iter().zip(b)).map(|(arg, (x, y))| compare_as(Some(arg), x, y));
        orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
    }

    fn kept_args<'r>(&self, row: &'r [Datum]) -> &'r [Datum] {
        row.get(self.key_count()..).unwrap_or_default()
    }
}

/// The order of two values of an expression.
fn compare_as(expr: Option<&Expr>, a: &Datum, b: &Datum) -> Ordering {
    match (a, expr) {
        (Datum::Text(_) | Datum::Array(_), Some(expr)) if expr.ty().innermost() == Type::Bpchar => {
            a.unpadded().compare(&b.unpadded())
        }
        _ => a.compare(b),
    }
}

impl Accumulator {
    /// The memory that [`Accumulator::take_kept`] would free.
    #[inline]
    pub fn kept_bytes(&self) -> usize {
        self.kept.as_ref().map_or(0, |kept| kept.bytes)
    }

    /// Takes its kept rows away, sorted. The result must then be computed with [`Accumulator::sorted_input`].
    pub fn take_kept(&mut self, call: &AggregateCall) -> Vec<Vec<Datum>> {
        let Some(kept) = &mut self.kept else { return Vec::new() };
        let mut rows = std::mem::take(&mut kept.rows);
        kept.bytes = 0;
        kept.index = GroupIndex::default();
        rows.sort_by(|a, b| {
            datum::interrupt::checkpoint();
            call.compare_kept(a, b)
        });
        if call.distinct {
            rows.dedup_by(|a, b| call.compare_kept(a, b).is_eq());
        }
        rows
    }

    /// What computes the result from all rows that it has kept. `None` if it keeps none.
    pub fn sorted_input<'c>(&self, call: &'c AggregateCall) -> Option<SortedInput<'c>> {
        self.kept.as_ref().map(|kept| SortedInput::new(call, kept.count))
    }
}

/// Computes an aggregate from its kept rows, which come in the order of [`AggregateCall::compare_kept`].
pub struct SortedInput<'c> {
    call: &'c AggregateCall,
    /// The number of rows that have come, and of all rows.
    seen: usize,
    count: usize,
    /// For DISTINCT, mode and dense_rank: the last row.
    last: Vec<Datum>,
    state: State,
}

enum State {
    Plain(Accumulator),
    /// The most frequent value so far, its number of rows, and that of the last value.
    Mode {
        best: Datum,
        best_count: usize,
        last_count: usize,
    },
    /// The fraction or the array of them, and the values at the positions that they need.
    Percentile {
        fractions: Datum,
        values: BTreeMap<usize, Datum>,
    },
    /// How many rows come before the hypothetical one. For dense_rank peers count once; for cume_dist its own count too.
    Hypothetical {
        kind: WindowKind,
        before: i64,
    },
}

impl<'c> SortedInput<'c> {
    fn new(call: &'c AggregateCall, count: usize) -> SortedInput<'c> {
        let state = match call.function.kind {
            AggregateKind::Mode => State::Mode { best: Datum::Null, best_count: 0, last_count: 0 },
            AggregateKind::PercentileCont | AggregateKind::PercentileDisc => {
                State::Percentile { fractions: Datum::Null, values: BTreeMap::new() }
            }
            AggregateKind::Hypothetical(kind) => State::Hypothetical { kind, before: 0 },
            _ => State::Plain(Accumulator { kept: None, ..Accumulator::new(call) }),
        };
        SortedInput { call, seen: 0, count, last: Vec::new(), state }
    }

    /// Adds the next row.
    pub fn add(&mut self, row: &[Datum], ctx: &EvalContext<'_>) -> Result<()> {
        let (at, args) = (self.seen, self.call.kept_args(row));
        self.seen += 1;
        let compares = self.call.distinct || matches!(self.state, State::Mode { .. });
        let is_repeated = compares && at > 0 && self.call.compare_kept(&self.last, row).is_eq();
        if compares && !is_repeated {
            row.clone_into(&mut self.last);
        }
        let value = || args.last().cloned().unwrap_or_default();
        match &mut self.state {
            State::Plain(_) if is_repeated => {}
            State::Plain(plain) => plain.add(args, ctx)?,
            State::Mode { best, best_count, last_count } => {
                *last_count = if is_repeated { *last_count + 1 } else { 1 };
                if *last_count > *best_count {
                    (*best, *best_count) = (value(), *last_count);
                }
            }
            State::Percentile { fractions, values } => {
                if at == 0 {
                    *fractions = args.first().cloned().unwrap_or_default();
                    for fraction in each(fractions).iter().filter_map(Datum::as_f64) {
                        let (low, high, _) = positions(self.call, fraction, self.count)?;
                        values.extend([(low, Datum::Null), (high, Datum::Null)]);
                    }
                }
                if let Some(wanted) = values.get_mut(&at) {
                    *wanted = value();
                }
            }
            State::Hypothetical { kind, before } => {
                let order = self.call.compare_kept(row, args);
                *before += i64::from(match kind {
                    WindowKind::CumeDist => order.is_le(),
                    WindowKind::DenseRank => {
                        let is_peer = at > 0 && self.call.compare_kept(row, &self.last).is_eq();
                        row.clone_into(&mut self.last);
                        order.is_lt() && !is_peer
                    }
                    _ => order.is_lt(),
                });
            }
        }
        Ok(())
    }

    /// Approximate memory use in bytes.
    pub fn memory_size(&self) -> usize {
        if let State::Plain(plain) = &self.state { plain.memory_size() } else { 0 }
    }

    /// The result.
    pub fn finish(self, ctx: &EvalContext<'_>) -> Result<Datum> {
        let result = match self.state {
            State::Plain(plain) => plain.result(ctx)?,
            State::Mode { best, .. } => best,
            State::Hypothetical { kind, before } => match kind {
                WindowKind::PercentRank => Datum::Float8(before as f64 / self.count.max(1) as f64),
                WindowKind::CumeDist => Datum::Float8((before + 1) as f64 / (self.count + 1) as f64),
                _ => Datum::Int8(before + 1),
            },
            State::Percentile { fractions, values } => {
                let one = |fraction: &Datum| match fraction.as_f64() {
                    Some(fraction) => {
                        let (low, high, share) = positions(self.call, fraction, self.count)?;
                        match (values.get(&low), values.get(&high)) {
                            (Some(value), _) if low == high => Ok(value.clone()),
                            (Some(a), Some(b)) => between(a, b, share),
                            _ => Err(Error::internal("a percentile lacks its rows")),
                        }
                    }
                    None => Ok(Datum::Null),
                };
                match &fractions {
                    Datum::Array(array) => {
                        let items = array.items.iter().map(one).collect::<Result<Vec<Datum>>>()?;
                        array.with_items(self.call.ty.element().unwrap_or(Type::Float8), items).into()
                    }
                    fraction => one(fraction)?,
                }
            }
        };
        result.bounded()
    }
}

fn each(fractions: &Datum) -> &[Datum] {
    match fractions {
        Datum::Array(array) => &array.items,
        one => std::slice::from_ref(one),
    }
}

/// The positions of the two rows that a percentile lies between, and how far it is from the first.
fn positions(call: &AggregateCall, fraction: f64, count: usize) -> Result<(usize, usize, f64)> {
    if !(0.0..=1.0).contains(&fraction) {
        return Err(Error::new(
            sqlstate::NUMERIC_VALUE_OUT_OF_RANGE,
            format!("percentile value {fraction} is not between 0 and 1"),
        ));
    }
    let last = count.saturating_sub(1);
    if call.function.kind == AggregateKind::PercentileDisc {
        let at = ((fraction * count as f64).ceil() as usize).saturating_sub(1).min(last);
        return Ok((at, at, 0.0));
    }
    let exact = fraction * last as f64;
    Ok((exact.floor() as usize, (exact.ceil() as usize).min(last), exact.fract()))
}

fn between(a: &Datum, b: &Datum, share: f64) -> Result<Datum> {
    Ok(match (a, b) {
        (Datum::Interval(a), Datum::Interval(b)) => Datum::Interval(a.add(b.sub(*a)?.mul(share)?)?),
        _ => {
            let (a, b) = (a.as_f64().unwrap_or(f64::NAN), b.as_f64().unwrap_or(f64::NAN));
            Datum::Float8(a + share * (b - a))
        }
    })
}
