//! FOR UPDATE and the other locking clauses: the scans whose rows they lock, and the keys of these rows.
//!
//! A clause locks rows of every table in FROM, or of the tables that OF names. For a subquery or view in FROM, it
//! locks rows of the tables inside. Their keys are added to the select lists in between.

use catalog::access::Privileges;
use datum::error::sqlstate;
use datum::{Error, Result};
use smol_str::SmolStr;

use super::Binder;
use crate::logical::{ApplyUse, ColId, LockSpec, Rel};
use crate::parse::ast::{self, Distinct};
use crate::plan::{LockWaitPolicy, RowLock};
use crate::stack::with_stack;

/// A lock on the rows of one item of FROM, which has this column.
struct LockRequest {
    item: ColId,
    lock: RowLock,
    wait: LockWaitPolicy,
}

impl Binder<'_> {
    /// The locks that a SELECT asks for. Key columns that `rel` lacks are added to it.
    pub(super) fn locks(
        &mut self,
        rel: &mut Rel,
        query: &ast::Query,
        select: &ast::Select,
        grouped: bool,
    ) -> Result<Vec<LockSpec>> {
        let first = query.locking[0].lock.clause();
        if !matches!(select.distinct, Distinct::No) {
            return Err(refused(first, "DISTINCT clause"));
        }
        if !select.group_by.is_empty() {
            return Err(refused(first, "GROUP BY clause"));
        }
        if select.having.is_some() {
            return Err(refused(first, "HAVING clause"));
        }
        if grouped {
            return Err(refused(first, "aggregate functions"));
        }
        makes_rows(rel).map_err(|what| refused(first, what))?;
        let mut specs = Vec::new();
        for LockRequest { item, lock, wait } in self.wanted_locks(query)? {
            if !rel.cols().contains(&item) {
                continue;
            }
            let mut scans = Vec::new();
            scans_of(origin(rel, item), &mut scans).map_err(|what| refused(lock.clause(), what))?;
            // Of a view too, and of the tables and views in a subquery.
            let mut inside = Vec::new();
            locked_columns(origin(rel, item), &mut inside);
            for table in &mut self.uses.tables {
                if table.readable.iter().any(|(id, _)| inside.contains(id)) {
                    table.need(Privileges::UPDATE, []);
                }
            }
            for first in scans {
                let Some((_, table)) = self.scans.iter().find(|(scan, _)| *scan == first).cloned() else {
                    continue;
                };
                if table.materialized.is_some() {
                    return Err(Error::new(
                        sqlstate::WRONG_OBJECT_TYPE,
                        format!("cannot lock rows in materialized view \"{}\"", table.name),
                    ));
                }
                let owner = self
                    .policies
                    .scan_owners
                    .iter()
                    .find(|(scan, _)| *scan == first)
                    .map(|(_, owner)| *owner);
                if let Some(policies) = self.policies(&table, owner)? {
                    self.hide_rows(rel, first, &policies, Privileges::UPDATE)?;
                }
                let mut key = Vec::new();
                for ordinal in catalog::layout::primary_key_ordinals(&table) {
                    match self.hand_up(rel, first + ordinal as u32) {
                        Some(id) => key.push(id),
                        None => {
                            return Err(Error::unsupported(format!("{} of this subquery", lock.clause())));
                        }
                    }
                }
                if wait == LockWaitPolicy::SkipLocked {
                    skip_locked(rel, first);
                }
                self.writes = true;
                specs.push(LockSpec { table, key, lock, wait });
            }
        }
        Ok(specs)
    }

    /// The strongest lock, and the strictest wait policy, for each item of FROM.
    fn wanted_locks(&mut self, query: &ast::Query) -> Result<Vec<LockRequest>> {
        let items: Vec<(SmolStr, ColId)> = self
            .level()
            .items
            .iter()
            .filter_map(|item| Some((item.name.clone()?, item.cols.first()?.id)))
            .collect();
        let mut wanted: Vec<LockRequest> = Vec::new();
        for locking in &query.locking {
            let mut named: Vec<ColId> = Vec::new();
            if locking.of.is_empty() {
                named.extend(items.iter().map(|item| item.1));
            }
            for of in &locking.of {
                let Some(last) = of.last() else { continue };
                if of.len() > 1 {
                    return Err(Error::new(
                        sqlstate::SYNTAX_ERROR,
                        format!("{} must specify unqualified relation names", locking.lock.clause()),
                    )
                    .at(last.pos as usize));
                }
                let found = items.iter().find(|item| item.0 == last.text);
                named.push(found.map(|item| item.1).ok_or_else(|| {
                    Error::new(
                        sqlstate::UNDEFINED_TABLE,
                        format!(
                            "relation \"{}\" in {} clause not found in FROM clause",
                            last.text,
                            locking.lock.clause()
                        ),
                    )
                    .at(last.pos as usize)
                })?);
            }
            for item in named {
                let (lock, wait) = (locking.lock, locking.wait);
                match wanted.iter_mut().find(|other| other.item == item) {
                    Some(other) => {
                        if strength(lock) > strength(other.lock) {
                            other.lock = lock;
                        }
                        if impatience(wait) > impatience(other.wait) {
                            other.wait = wait;
                        }
                    }
                    None => wanted.push(LockRequest { item, lock, wait }),
                }
            }
        }
        Ok(wanted)
    }

    /// Makes a column of a scan available in the output of `rel`, and gives its id there. Select lists on the way are
    /// extended. `None` if a node on the way gives other rows than the scan.
    pub(super) fn hand_up(&mut self, rel: &mut Rel, column: ColId) -> Option<ColId> {
        if rel.cols().contains(&column) {
            return Some(column);
        }
        match rel {
            Rel::Project { input, exprs } => {
                let below = with_stack(|| self.hand_up(input, column))?;
                let value = self.column(below);
                let id = self.new_col("", value.ty().into());
                exprs.push((id, value));
                Some(id)
            }
            Rel::Filter { .. }
            | Rel::Sort { .. }
            | Rel::Limit { .. }
            | Rel::LockRows { .. }
            | Rel::Barrier { .. }
            | Rel::Join { .. }
            | Rel::Apply { kind: ApplyUse::Lateral { .. }, .. } => {
                rel.inputs_mut().into_iter().find_map(|input| with_stack(|| self.hand_up(input, column)))
            }
            Rel::ProjectSet { input, .. }
            | Rel::Apply { input, .. }
            | Rel::Window { input, .. }
            | Rel::With { input, .. } => with_stack(|| self.hand_up(input, column)),
            _ => None,
        }
    }
}

/// Fails if the SELECT itself computes other rows than those of FROM, and says by what.
fn makes_rows(rel: &Rel) -> std::result::Result<(), &'static str> {
    match rel {
        Rel::Window { .. } => Err("window functions"),
        Rel::ProjectSet { .. } => Err("set-returning functions in the target list"),
        Rel::Apply { input, kind, .. } if !matches!(kind, ApplyUse::Lateral { .. }) => makes_rows(input),
        _ => Ok(()),
    }
}

/// The node that produces a column.
fn origin(rel: &Rel, column: ColId) -> &Rel {
    match rel.inputs().into_iter().find(|input| input.cols().contains(&column)) {
        Some(input) => with_stack(|| origin(input, column)),
        None => rel,
    }
}

/// The first columns of the scans that the rows of a tree come from. The error names the clause that makes them
/// impossible to lock.
fn scans_of(rel: &Rel, out: &mut Vec<ColId>) -> std::result::Result<(), &'static str> {
    match rel {
        Rel::Scan { cols, .. } => {
            out.extend(cols.first());
            Ok(())
        }
        Rel::Aggregate { .. } => Err("GROUP BY clause"),
        Rel::Distinct { .. } | Rel::DistinctOn { .. } => Err("DISTINCT clause"),
        Rel::Window { .. } => Err("window functions"),
        Rel::Append { .. } | Rel::SetOp { .. } => Err("UNION/INTERSECT/EXCEPT"),
        // Tables in WITH, and in subqueries of expressions, are not locked.
        Rel::With { input, .. } => with_stack(|| scans_of(input, out)),
        Rel::Apply { input, kind, .. } if !matches!(kind, ApplyUse::Lateral { .. }) => {
            with_stack(|| scans_of(input, out))
        }
        _ => with_stack(|| rel.inputs().into_iter().try_for_each(|input| scans_of(input, out))),
    }
}

/// The columns of all tables and views whose rows a lock on the rows of this tree concerns.
fn locked_columns(rel: &Rel, out: &mut Vec<ColId>) {
    out.extend(rel.cols());
    match rel {
        Rel::With { input, .. } => with_stack(|| locked_columns(input, out)),
        Rel::Apply { input, kind, .. } if !matches!(kind, ApplyUse::Lateral { .. }) => {
            with_stack(|| locked_columns(input, out));
        }
        _ => with_stack(|| rel.inputs().into_iter().for_each(|input| locked_columns(input, out))),
    }
}

/// Marks the scan that produces this column: a node above skips rows that are locked.
fn skip_locked(rel: &mut Rel, column: ColId) {
    if let Rel::Scan { cols, skips_locked, .. } = rel {
        *skips_locked |= cols.contains(&column);
    }
    with_stack(|| rel.inputs_mut().into_iter().for_each(|input| skip_locked(input, column)));
}

fn refused(lock: &str, what: &str) -> Error {
    Error::new(sqlstate::FEATURE_NOT_SUPPORTED, format!("{lock} is not allowed with {what}"))
}

fn strength(lock: RowLock) -> u8 {
    match lock {
        RowLock::KeyShare => 0,
        RowLock::Share => 1,
        RowLock::NoKeyUpdate => 2,
        RowLock::Update => 3,
    }
}

fn impatience(wait: LockWaitPolicy) -> u8 {
    match wait {
        LockWaitPolicy::Block => 0,
        LockWaitPolicy::SkipLocked => 1,
        LockWaitPolicy::NoWait => 2,
    }
}
