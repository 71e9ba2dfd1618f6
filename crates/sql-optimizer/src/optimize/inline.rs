//! Inlines common table expressions that are read once, and drops those that are never read. The others are computed
//! once for the statement, or by a [`Rel::With`] if they depend on an outer row.

use base::map::HashMap;
use datum::Result;
use sql_eval::Expr;
use sql_parser::stack::{too_deep, with_stack};

use super::Planner;
use crate::logical::{ApplyUse, ColId, CteRel, Rel, varies};

/// Most relations in all copies of one common table expression. If each expression reads the one before it twice, the
/// number of copies doubles with each.
const COPIED_MAX: usize = 2000;

/// Inlines the expressions that may be inlined, and renumbers the others.
///
/// # Errors 54001 if an expression that reads outer columns, and so must be copied, would need too many copies.
pub(super) fn ctes(planner: &mut Planner<'_>, root: &mut Rel, ctes: &mut Vec<CteRel>) -> Result<()> {
    if ctes.is_empty() {
        return Ok(());
    }
    // An expression can contain only earlier ones.
    take_out(root, ctes);
    for at in (0..ctes.len()).rev() {
        let (earlier, rest) = ctes.split_at_mut(at);
        take_out(&mut rest[0].rel, earlier);
    }
    let mut reads = vec![0u32; ctes.len()];
    count(root, &mut reads);
    for cte in ctes.iter() {
        count(&cte.rel, &mut reads);
    }
    let inlined: Vec<bool> = ctes
        .iter()
        .zip(&reads)
        .map(|(cte, reads)| {
            !cte.writes
                && !cte.local
                && !cte.materialized
                && (cte.inline || *reads <= 1)
                && (cte.inline || !varies(&cte.rel))
        })
        .collect();
    // An expression reads only those before it, so these are complete when it is processed.
    let mut new = CteReplacements {
        done: Vec::with_capacity(ctes.len()),
        renamed: vec![usize::MAX; ctes.len()],
        reads,
    };
    let mut kept = Vec::new();
    // New numbers begin after those of all expressions that are kept.
    planner.next_cte = ctes.len();
    for (i, mut cte) in std::mem::take(ctes).into_iter().enumerate() {
        if cte.local {
            new.renamed[i] = planner.new_cte();
            new.done.push(None);
            continue;
        }
        replace(planner, &mut cte.rel, &new);
        let reads = new.reads[i];
        let few = reads <= 1 || relations(&cte.rel).saturating_mul(reads as usize) <= COPIED_MAX;
        if inlined[i] && !few && !cte.rel.free_cols().is_empty() {
            return Err(too_deep());
        }
        if inlined[i] && few {
            new.done.push(Some(cte.rel));
        } else {
            new.done.push(None);
            if cte.writes || reads > 0 {
                new.renamed[i] = kept.len();
                kept.push(cte);
            }
        }
    }
    replace(planner, root, &new);
    *ctes = kept;
    Ok(())
}

/// The result for each common table expression, by its old index.
struct CteReplacements {
    /// The tree to inline.
    done: Vec<Option<Rel>>,
    /// Its new index.
    renamed: Vec<usize>,
    /// How often it is read.
    reads: Vec<u32>,
}

/// Moves the expressions that need not be computed in place from the [`Rel::With`] of a tree to their entries.
fn take_out(rel: &mut Rel, entries: &mut [CteRel]) {
    with_stack(|| rel.inputs_mut().into_iter().for_each(|input| take_out(input, entries)));
    let Rel::With { ctes, input } = rel else { return };
    ctes.retain_mut(|cte| match entries.get_mut(cte.index).filter(|entry| !entry.local) {
        Some(entry) => {
            entry.rel = cte.rel.take();
            false
        }
        None => true,
    });
    if ctes.is_empty() {
        *rel = input.take();
    }
}

fn relations(rel: &Rel) -> usize {
    with_stack(|| 1 + rel.inputs().into_iter().map(relations).sum::<usize>())
}

fn count(rel: &Rel, reads: &mut [u32]) {
    if let Rel::CteScan { index, .. } = rel
        && let Some(reads) = reads.get_mut(*index)
    {
        *reads += 1;
    }
    with_stack(|| rel.inputs().into_iter().for_each(|input| count(input, reads)));
}

fn replace(planner: &mut Planner<'_>, rel: &mut Rel, new: &CteReplacements) {
    if let Rel::With { ctes, .. } = rel {
        ctes.retain(|cte| new.reads.get(cte.index) != Some(&0));
        ctes.iter_mut().for_each(|cte| cte.index = new.renamed[cte.index]);
    }
    if let Rel::CteScan { index, cols } = rel {
        if let Some(Some(body)) = new.done.get(*index) {
            let mut body = body.clone();
            renumber(planner, &mut body);
            let exprs = cols.iter().zip(body.cols()).map(|(to, from)| (*to, planner.col(from))).collect();
            *rel = Rel::Project { input: Box::new(body), exprs };
        } else if let Some(to) = new.renamed.get(*index) {
            *index = *to;
        }
        return;
    }
    with_stack(|| {
        for input in rel.inputs_mut() {
            replace(planner, input, new);
        }
    });
}

/// Gives every column that the tree produces a new id, so that a statement can contain the tree twice.
fn renumber(planner: &mut Planner<'_>, rel: &mut Rel) {
    let mut produced = Vec::new();
    rel.produced(&mut produced);
    produced.sort_unstable();
    produced.dedup();
    let map: HashMap<ColId, ColId> = produced.into_iter().map(|id| (id, planner.copy_col(id))).collect();
    let mut ctes = HashMap::default();
    rename(planner, rel, &map, &mut ctes);
    let planner = &*planner;
    rel.map_exprs(&mut |e: &Expr| e.replace_columns(&|id| map.get(&id).map(|to| planner.col(*to))));
}

/// `ctes` holds new numbers of local expressions, since both copies may run at the same time. They are defined before
/// they are read.
fn rename(
    planner: &mut Planner<'_>,
    rel: &mut Rel,
    map: &HashMap<ColId, ColId>,
    ctes: &mut HashMap<usize, usize>,
) {
    let to = |id: &mut ColId| {
        if let Some(new) = map.get(id) {
            *id = *new;
        }
    };
    match rel {
        Rel::Values { cols, .. }
        | Rel::Scan { cols, .. }
        | Rel::Virtual { cols, .. }
        | Rel::Functions { cols, .. }
        | Rel::Append { cols, .. }
        | Rel::SetOp { cols, .. }
        | Rel::Recursive { cols, .. }
        | Rel::WorkScan { cols, .. } => cols.iter_mut().for_each(to),
        Rel::CteScan { index, cols } => {
            *index = ctes.get(index).copied().unwrap_or(*index);
            cols.iter_mut().for_each(to);
        }
        Rel::With { ctes: local, .. } => {
            for cte in local {
                cte.index = *ctes.entry(cte.index).or_insert_with(|| planner.new_cte());
                cte.cols.iter_mut().for_each(to);
            }
        }
        Rel::Project { exprs, .. } => exprs.iter_mut().for_each(|e| to(&mut e.0)),
        Rel::ProjectSet { calls, .. } => calls.iter_mut().for_each(|c| to(&mut c.0)),
        Rel::Aggregate { group, aggs, grouping, .. } => {
            group.iter_mut().for_each(|g| to(&mut g.0));
            aggs.iter_mut().for_each(|a| to(&mut a.0));
            grouping.iter_mut().for_each(|g| to(&mut g.0));
        }
        Rel::Window { calls, .. } => calls.iter_mut().for_each(|c| to(&mut c.0)),
        Rel::Apply { kind, .. } => match kind {
            ApplyUse::Scalar(id)
            | ApplyUse::Exists(id)
            | ApplyUse::Any { out: id, .. }
            | ApplyUse::Lazy { out: id, .. }
            | ApplyUse::Array(id, _) => to(id),
            ApplyUse::Lateral { .. } => {}
        },
        Rel::LockRows { targets, .. } => targets.iter_mut().flat_map(|t| &mut t.key).for_each(to),
        Rel::Insert { cols, existing, returning, .. } => {
            cols.iter_mut().chain(existing).for_each(to);
            returning.iter_mut().for_each(|r| to(&mut r.0));
        }
        Rel::Update { cols, old, returning, .. } => {
            cols.iter_mut().chain(old).for_each(to);
            returning.iter_mut().for_each(|r| to(&mut r.0));
        }
        Rel::ByRow { row, .. } => row.iter_mut().for_each(to),
        Rel::Merge { cols, old, outcome, returning, .. } => cols
            .iter_mut()
            .chain(old)
            .chain(outcome)
            .chain(returning.iter_mut().map(|(id, _)| id))
            .for_each(to),
        Rel::Delete { old, returning, .. } => {
            old.iter_mut().for_each(to);
            returning.iter_mut().for_each(|r| to(&mut r.0));
        }
        Rel::Filter { .. }
        | Rel::Limit { .. }
        | Rel::Sort { .. }
        | Rel::Distinct { .. }
        | Rel::Barrier { .. }
        | Rel::DistinctOn { .. }
        | Rel::Join { .. } => {}
    }
    with_stack(|| rel.inputs_mut().into_iter().for_each(|input| rename(planner, input, map, ctes)));
}
