//! Applies collations to the logical tree: sorts, groups, windows and set operations.
//!
//! A node that must compare whole values gets their keys, and a projection above it gives the values back:
//!
//! ```text
//!   SELECT max(name)    ──►    Project: value(m)  ◄──  Aggregate: m = max(key(name))
//! ```

use datum::collation::key;
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;
use sql_eval::collation::calls::{self, KeyOrder};

use super::Lowering;
use super::derivation::{Derivation, Purpose, no_comparison};
use crate::logical::{ApplyUse, ColId, ColMeta, Rel};
use crate::plan::{SortKey, WindowCall, WindowFunctionKind};
use crate::stack::with_stack;

/// The columns of a recursive query, each with the order of its keys if UNION compares those.
pub(super) type WorkColumns = Vec<(Derivation, Option<KeyOrder>)>;

/// Columns that a node has in place of others: that with the keys, and that with the values.
type KeyColumns = Vec<(ColId, ColId)>;

impl Lowering<'_> {
    /// Applies the collations of a tree, and of all common table expressions.
    pub(super) fn statement(&mut self, rel: &mut Rel) -> Result<()> {
        self.rel(rel)?;
        (0..self.ctes.len()).try_for_each(|index| self.cte(index).map(drop))
    }

    fn cte(&mut self, index: usize) -> Result<Vec<Derivation>> {
        if let Some(known) = self.cte_columns.get(&index) {
            return Ok(known.clone());
        }
        let mut rel = self.ctes[index].rel.take();
        self.rel(&mut rel)?;
        let columns = self.of_columns(&rel.cols());
        self.ctes[index].rel = rel;
        self.cte_columns.insert(index, columns.clone());
        Ok(columns)
    }

    /// Inputs come first, from left to right, because a node and a subquery read the columns before them.
    pub(super) fn rel(&mut self, rel: &mut Rel) -> Result<()> {
        with_stack(|| match rel {
            Rel::Recursive { .. } => self.recursive(rel),
            Rel::With { ctes, input } => {
                for cte in ctes {
                    self.rel(&mut cte.rel)?;
                    self.cte_columns.insert(cte.index, self.of_columns(&cte.cols));
                }
                self.rel(input)
            }
            _ => {
                rel.inputs_mut().into_iter().try_for_each(|input| self.rel(input))?;
                self.node(rel)
            }
        })
    }

    fn node(&mut self, rel: &mut Rel) -> Result<()> {
        match rel {
            Rel::Values { cols, rows } => {
                for (at, id) in cols.iter().enumerate() {
                    let values =
                        rows.iter_mut().map(|row| self.lower(&mut row[at])).collect::<Result<Vec<_>>>()?;
                    self.project(*id, self.of_result(self.ty(*id), &values)?);
                }
            }
            Rel::Virtual { table, cols } if table.schema == catalog::system::INFORMATION_SCHEMA => {
                for id in cols.iter().filter(|id| self.cols[**id as usize].ty.ty.is_collatable()) {
                    self.computed.insert(*id, self.of_type(Type::Name.into()));
                }
            }
            Rel::Functions { calls, cols, .. } => {
                let mut cols = cols.iter();
                for (name, args, types) in calls {
                    let mut inputs = self.lower_all(args)?;
                    self.pass_collation(name, args, &mut inputs)?;
                    for id in cols.by_ref().take(types.len()) {
                        if types.len() == 1 && self.cols[*id as usize].ty.collation.is_none() {
                            self.project(*id, self.of_result(self.ty(*id), &inputs)?);
                        }
                    }
                }
            }
            Rel::ProjectSet { calls, .. } => {
                for (id, name, args, ty) in calls {
                    let mut inputs = self.lower_all(args)?;
                    self.pass_collation(name, args, &mut inputs)?;
                    self.computed.insert(*id, self.of_result(*ty, &inputs)?);
                }
            }
            Rel::Project { exprs, .. } => self.outputs(exprs)?,
            Rel::Sort { input, keys } => {
                // UNION ALL needs no collation itself, so only the comparison misses one.
                let is_union = matches!(**input, Rel::Append { .. });
                let is_conflict = |error: &Error| is_union && error.code() == sqlstate::COLLATION_MISMATCH;
                self.sort_keys(keys)
                    .map_err(|error| if is_conflict(&error) { no_comparison() } else { error })?;
            }
            Rel::Limit { limit, offset, with_ties, .. } => {
                limit.iter_mut().chain(offset).try_for_each(|count| self.lower(count).map(drop))?;
                with_ties.iter_mut().try_for_each(|keys| self.sort_keys(keys))?;
            }
            Rel::DistinctOn { on, .. } => self.group_keys(on).map(drop)?,
            Rel::Distinct { input } => {
                let mut on: Vec<Expr> = input.cols().into_iter().map(|id| self.column(id)).collect();
                if self.group_keys(&mut on)? {
                    let keys =
                        on.iter().map(|key| SortKey { expr: key.clone(), desc: false, nulls_first: false });
                    let sorted = Rel::Sort { input: Box::new(input.take()), keys: keys.collect() };
                    *rel = Rel::DistinctOn { input: Box::new(sorted), on };
                }
            }
            Rel::Aggregate { .. } => self.grouping(rel)?,
            Rel::Window { partition, order, calls, .. } => {
                self.group_keys(partition)?;
                self.sort_keys(order)?;
                let mut keyed = KeyColumns::new();
                calls.iter_mut().try_for_each(|(id, call)| self.window_call(id, call, &mut keyed))?;
                self.restore(rel, &keyed, false);
            }
            Rel::Apply { inner, kind, .. } => {
                if let ApplyUse::Scalar(out) | ApplyUse::Array(out, _) | ApplyUse::Lazy { out, .. } = kind
                    && let Some(first) = inner.cols().first()
                {
                    self.project(*out, self.of_result(self.ty(*out), &[self.of_column(*first).as_column()])?);
                }
                rel.exprs_mut().into_iter().try_for_each(|test| self.lower(test).map(drop))?;
            }
            Rel::Append { inputs, cols } => self.combine(cols, inputs.iter())?,
            Rel::SetOp { left, right, cols, .. } => {
                self.combine(cols, [&**left, &**right].into_iter())?;
                let columns = self.compared_columns(cols)?;
                [left, right].into_iter().for_each(|input| self.with_keys(input, &columns));
                let keyed = self.key_columns(cols, &columns);
                self.restore(rel, &keyed, true);
            }
            Rel::CteScan { index, cols } => {
                let columns = self.cte(*index)?;
                cols.iter().zip(columns).for_each(|(id, derivation)| self.project(*id, derivation));
            }
            Rel::WorkScan { id, cols } => {
                let columns = self.work_columns.get(id).cloned().unwrap_or_default();
                cols.iter().zip(&columns).for_each(|(id, column)| self.project(*id, column.0.clone()));
                let keyed = self.key_columns(cols, &columns);
                self.restore(rel, &keyed, false);
            }
            _ => return self.other(rel),
        }
        Ok(())
    }

    /// A node whose expressions are only evaluated.
    fn other(&mut self, rel: &mut Rel) -> Result<()> {
        let mut returned = match rel {
            Rel::Insert { returning, .. }
            | Rel::Update { returning, .. }
            | Rel::Delete { returning, .. }
            | Rel::Merge { returning, .. } => std::mem::take(returning),
            _ => Vec::new(),
        };
        rel.exprs_mut().into_iter().try_for_each(|e| self.lower(e).map(drop))?;
        if let Rel::Insert { returning, .. }
        | Rel::Update { returning, .. }
        | Rel::Delete { returning, .. }
        | Rel::Merge { returning, .. } = rel
        {
            self.outputs(&mut returned)?;
            *returning = returned;
        }
        Ok(())
    }

    fn outputs(&mut self, exprs: &mut [(ColId, Expr)]) -> Result<()> {
        for (id, value) in exprs.iter_mut().filter(|(id, value)| !is_column(value, *id)) {
            let derivation = self.lower(value)?;
            self.project(*id, derivation);
        }
        Ok(())
    }

    fn grouping(&mut self, rel: &mut Rel) -> Result<()> {
        let Rel::Aggregate { group, aggs, .. } = rel else { return Ok(()) };
        let mut keyed = KeyColumns::new();
        // A column that keeps its id has a deterministic collation, or depends on a primary key among the others.
        for (id, value) in group.iter_mut().filter(|(id, value)| !is_column(value, *id)) {
            let derivation = self.lower(value)?;
            let order = self.key_order(value.ty(), &derivation, Purpose::Equality)?;
            self.computed.insert(*id, derivation);
            if let Some(order) = order {
                *value = order.key(value.clone());
                self.make_key_column(id, &mut keyed);
            }
        }
        let merges_spellings = !keyed.is_empty();
        aggs.iter_mut().try_for_each(|(id, call)| self.aggregate_column(id, call, &mut keyed))?;
        self.restore(rel, &keyed, merges_spellings);
        Ok(())
    }

    fn aggregate_column(
        &mut self,
        id: &mut ColId,
        call: &mut AggregateCall,
        keyed: &mut KeyColumns,
    ) -> Result<()> {
        let (derivation, is_key) = self.aggregate(call)?;
        self.computed.insert(*id, derivation);
        if is_key {
            self.make_key_column(id, keyed);
        }
        Ok(())
    }

    fn window_call(&mut self, id: &mut ColId, call: &mut WindowCall, keyed: &mut KeyColumns) -> Result<()> {
        for offset in call.frame.start.offset_mut().into_iter().chain(call.frame.end.offset_mut()) {
            self.lower(offset)?;
        }
        if let WindowFunctionKind::Aggregate(aggregate) = &mut call.function {
            self.aggregate_column(id, aggregate, keyed)?;
            (call.args, call.filter, call.ty) =
                (aggregate.args.clone(), aggregate.filter.clone(), aggregate.ty);
            return Ok(());
        }
        call.filter.iter_mut().try_for_each(|filter| self.lower(filter).map(drop))?;
        let inputs = self.lower_all(&mut call.args)?;
        self.computed.insert(*id, self.of_result(call.ty, &inputs)?);
        Ok(())
    }

    fn recursive(&mut self, rel: &mut Rel) -> Result<()> {
        let Rel::Recursive { id, start, step, all, cols } = rel else { return Ok(()) };
        self.rel(start)?;
        self.combine(cols, [&**start].into_iter())?;
        let columns = match all {
            true => self.of_columns(cols).into_iter().map(|own| (own, None)).collect(),
            false => self.compared_columns(cols)?,
        };
        self.work_columns.insert(*id, columns.clone());
        self.rel(step)?;
        for (number, ((first, _), next)) in (1..).zip(columns.iter().zip(self.of_columns(&step.cols()))) {
            let overall = self.merged(false, &[first.as_column(), next])?;
            if let Some((first, overall)) = first.collation().zip(overall.collation()).filter(|(a, b)| a != b)
            {
                let (first, overall) = (self.name(first), self.name(overall));
                let message = format!(
                    "recursive query column {number} has collation \"{first}\" in non-recursive term but collation \"{overall}\" overall"
                );
                return Err(Error::new(sqlstate::COLLATION_MISMATCH, message)
                    .hint("Use the COLLATE clause to set the collation of the non-recursive term."));
            }
        }
        [start, step].into_iter().for_each(|term| self.with_keys(term, &columns));
        let keyed = self.key_columns(cols, &columns);
        self.restore(rel, &keyed, true);
        Ok(())
    }

    /// Derives the columns of a set operation from those of its inputs.
    fn combine<'r>(&mut self, cols: &[ColId], inputs: impl Iterator<Item = &'r Rel>) -> Result<()> {
        let inputs: Vec<Vec<ColId>> = inputs.map(Rel::cols).collect();
        for (at, id) in cols.iter().enumerate() {
            let values: Vec<Derivation> = inputs.iter().map(|input| self.of_column(input[at])).collect();
            let derivation = match self.of_result(self.ty(*id), &values)? {
                explicit @ Derivation::Explicit(_) => explicit.as_column(),
                other => other,
            };
            self.project(*id, derivation);
        }
        Ok(())
    }

    fn compared_columns(&self, cols: &[ColId]) -> Result<WorkColumns> {
        let column = |id: &ColId| {
            let derivation = self.of_column(*id);
            let order = self.key_order(self.ty(*id), &derivation, Purpose::Equality)?;
            Ok((derivation, order))
        };
        cols.iter().map(column).collect()
    }

    /// Makes an input give keys for the columns that have an order.
    fn with_keys(&mut self, input: &mut Rel, columns: &WorkColumns) {
        if columns.iter().all(|(_, order)| order.is_none()) {
            return;
        }
        let output = |(mut id, (_, order)): (ColId, &(Derivation, Option<KeyOrder>))| {
            let value = self.column(id);
            let Some(order) = order else { return (id, value) };
            self.make_key_column(&mut id, &mut KeyColumns::new());
            (id, order.key(value))
        };
        let exprs = input.cols().into_iter().zip(columns).map(output).collect();
        *input = Rel::Project { input: Box::new(input.take()), exprs };
    }

    /// Replaces the columns of a node that have an order by columns for their keys.
    fn key_columns(&mut self, cols: &mut [ColId], columns: &WorkColumns) -> KeyColumns {
        let mut keyed = KeyColumns::new();
        for (id, _) in cols.iter_mut().zip(columns).filter(|(_, (_, order))| order.is_some()) {
            self.make_key_column(id, &mut keyed);
        }
        keyed
    }

    fn make_key_column(&mut self, id: &mut ColId, keyed: &mut KeyColumns) {
        let ColMeta { name, ty, .. } = self.cols[*id as usize].clone();
        self.cols.push(ColMeta { name, ty: key::type_for(ty.ty).into(), origin: None, fields: None });
        let key = (self.cols.len() - 1) as ColId;
        keyed.push((key, std::mem::replace(id, key)));
    }

    /// Gives back the values of the columns that a node has keys for. If the node `merges_spellings`, a condition on
    /// a spelling must not run below it.
    fn restore(&self, rel: &mut Rel, keyed: &KeyColumns, merges_spellings: bool) {
        if keyed.is_empty() {
            return;
        }
        let output = |id: ColId| match keyed.iter().find(|(key, _)| *key == id) {
            Some((_, value)) => (*value, calls::value_of_key(self.column(id), self.ty(*value))),
            None => (id, self.column(id)),
        };
        let (exprs, input) = (rel.cols().into_iter().map(output).collect(), Box::new(rel.take()));
        *rel = Rel::Project {
            input: if merges_spellings { Box::new(Rel::Barrier { input }) } else { input },
            exprs,
        };
    }

    fn sort_keys(&mut self, keys: &mut [SortKey]) -> Result<()> {
        keys.iter_mut().try_for_each(|key| self.key(&mut key.expr, Purpose::Order).map(drop))
    }

    /// Returns whether one of them has become a collation key.
    fn group_keys(&mut self, keys: &mut [Expr]) -> Result<bool> {
        keys.iter_mut().try_fold(false, |any, key| Ok(self.key(key, Purpose::Equality)? || any))
    }

    fn lower_all(&mut self, exprs: &mut [Expr]) -> Result<Vec<Derivation>> {
        exprs.iter_mut().map(|e| self.lower(e)).collect()
    }

    fn project(&mut self, id: ColId, derivation: Derivation) {
        self.computed.insert(id, derivation);
        self.projected.insert(id);
    }

    fn of_columns(&self, cols: &[ColId]) -> Vec<Derivation> {
        cols.iter().map(|id| self.of_column(*id)).collect()
    }

    fn ty(&self, id: ColId) -> Type {
        self.cols[id as usize].ty.ty
    }

    fn column(&self, id: ColId) -> Expr {
        Expr::Column(id, self.ty(id))
    }
}

fn is_column(value: &Expr, id: ColId) -> bool {
    matches!(value, Expr::Column(own, _) if *own == id)
}
