//! The join algorithm for two inputs: index lookup, hash join, or nested loops.

use catalog::{IndexDescriptor, IndexKeyKind, IndexState};
use datum::{Error, Result, Type};
use sql_eval::function::Comparison;
use sql_eval::join::equation_keys;
use sql_eval::{Expr, key_bound};

use super::decisions::Topic;
use super::join_cost::{Input, Lookup, LookupCost, TableUse};
use super::join_method::{JoinChoice, JoinHint, JoinMethod};
use super::lower::{ColumnSet, Lowering, Subplan, positions, with_exprs};
use super::lower_order::Request;
use super::rescan::stored_rows;
use super::rewrite::Columns;
use super::sargs::narrow;
use super::tree_scan::{is_tree_scan, scan_and_filter};
use crate::logical::{ApplyUse, ColId, Rel, conjuncts, strip, varies, volatile};
use crate::plan::{JoinKind, KeyBounds, Pace, Plan, PlanKind, Scan, indexes_like};

/// A join that is planned for its first rows may cost so many times as much as reading its tables, if it runs to its end.
const WORST_CASE: f64 = 16.0;
/// Cost of a lookup in a table with partitions or children.
const TREE_LOOKUP: f64 = 7.0;
/// Tables with fewer rows than this are read once, and joined by nested loops.
const RANGE_JOIN_ROWS: f64 = 200.0;
/// An input with so few rows may be the build side even if the other one is smaller.
const KEPT_ROWS_MAX: f64 = 1000.0;
/// A join that runs so often builds its table only once, if one input is the same each time and has at most so many rows.
const SHARED_RUNS_MIN: f64 = 16.0;
const SHARED_ROWS_MAX: f64 = 500_000.0;

/// An equation between the sides.
struct Pair {
    left: Expr,
    right: Expr,
    /// The whole condition.
    cond: Expr,
}

/// An input of a join.
struct Side<'r> {
    rel: &'r Rel,
    used: TableUse,
    input: Input,
}

impl Lowering<'_, '_> {
    /// The cheapest operator for a join that gives so many rows.
    pub(super) fn join(
        &mut self,
        (left, right): (&Rel, &Rel),
        kind: JoinKind,
        on: &[Expr],
        needed: &ColumnSet,
        rows: f64,
        hint: JoinHint,
    ) -> Result<Subplan> {
        let is_cut = hint == JoinHint::Cut;
        let mut conds = Vec::new();
        on.iter().for_each(|c| conjuncts(c.clone(), &mut conds));
        let (l, r) = (Columns::of(left), Columns::of(right));
        let mut pairs = Vec::new();
        let mut residual = Vec::new();
        for cond in conds {
            // A key is computed once for each row, and a volatile condition once for each pair.
            match pair(&cond, &l, &r).filter(|_| !volatile(&cond)) {
                Some(pair) => pairs.push(pair),
                None => residual.push(cond),
            }
        }
        let below = with_exprs(needed, on);
        let sides = [self.side(left, &below), self.side(right, &below)];
        let inputs = [sides[0].input, sides[1].input];
        let has_equality = !pairs.is_empty() && (kind != JoinKind::NullAwareAnti || residual.is_empty());
        let mut pairing = self.planner.pairing(kind, inputs, rows, has_equality);
        let (pinned, start) = (self.planner.decisions.pinned_join(), self.planner.decisions.mark());
        let hashed = JoinChoice { method: JoinMethod::Hash, is_turned: false };
        let pinned = pinned.or((hint == JoinHint::Hashed).then_some(hashed));
        let allows = |method: JoinMethod| pinned.is_none_or(|pinned| pinned.method == method);
        if let Some(pinned) = pinned {
            pairing.is_hashed = has_equality && pinned.method != JoinMethod::NestedLoop;
            if let Some(lowered) = self.pinned_join_by_keys((left, right), kind, on, needed, rows, pinned)? {
                return Ok(lowered);
            }
        }
        let placement = self.planner.join_placement([left, right], kind, on).filter(|_| pairing.is_hashed);
        if let Some(cost) =
            placement.as_ref().and_then(|it| self.planner.join_in_shards(inputs, it.shards, rows))
        {
            pairing.output.cost = pairing.output.cost.min(cost);
        }
        let (both, mut band) = ([(left, inputs[0]), (right, inputs[1])], None);
        if pinned.is_none() && !is_cut && has_equality && !residual.is_empty() && placement.is_none() {
            let keys: Vec<[&Expr; 2]> = pairs.iter().map(|pair| [&pair.left, &pair.right]).collect();
            band = self.band_join(both, kind, (&keys, &residual), rows);
        }
        if let Some(band) = band.filter(|band| band.has_many_pairs) {
            (pairing.output.cost, pairing.is_turned) = (band.cost, band.is_turned);
        }
        let by_lookups = if pinned.is_some() { None } else { self.cheapest_lookups(&sides, kind, on, rows) };
        let by_lookups = by_lookups.filter(|own| own.0 <= pairing.output.cost);
        let least = by_lookups.as_ref().map_or(pairing.output.cost, |own| own.0);
        if let Some(band) = band
            && let Some(lowered) = self.join_by_band_scans(both, (kind, on), needed, band, least)?
        {
            return Ok(lowered);
        }
        if kind == JoinKind::Semi
            && residual.is_empty()
            && allows(JoinMethod::FewWanted)
            && let Some((cost, wanted)) = self.few_wanted(&sides, &pairs, on, rows)
            && (pinned.is_some() || cost < least)
        {
            self.planner.decisions.note_join(start, JoinMethod::FewWanted, false);
            return self.join((&wanted, left), JoinKind::Inner, on, needed, rows, JoinHint::None);
        }
        if let Some((_, outer, lookup)) = by_lookups {
            self.planner.decisions.note_join(start, JoinMethod::Lookup, !std::ptr::eq(outer, left));
            self.planner.decisions.note(Topic::Lookup, lookup.signature());
            let outer = self.lower(outer, &below)?;
            return self.lookup_join(outer, &lookup, kind, &below, rows);
        }
        if pairs.is_empty()
            && allows(JoinMethod::Range)
            && let Some(lowered) = self.range_join(left, right, kind, &residual, needed, pinned)?
        {
            return Ok(lowered);
        }
        let joining = (pairing.output.cost - inputs[0].cost - inputs[1].cost).max(0.0);
        if pinned.is_none()
            && (self.planner.settings.nestloop || !pairing.is_hashed)
            && let Some(lowered) =
                self.join_by_rescans((left, right), kind, on, needed, !pairs.is_empty(), joining)?
        {
            return Ok(lowered);
        }
        let [mut probe, mut build] = sides;
        let mut kind = kind;
        // The build side is read to its end. So the side with effects is the probe side, if the other one can be kept.
        let streams = |own: &Side<'_>, other: &Side<'_>| {
            is_cut
                && self.planner.acts(own.rel)
                && !self.planner.acts(other.rel)
                && (other.input.rows <= KEPT_ROWS_MAX || (pairing.is_hashed && own.input.rows > 1.0))
        };
        let must_turn = kind == JoinKind::Inner && streams(&build, &probe);
        let is_turned = match (pinned, self.shared_side(&probe, &build, kind)) {
            (Some(pinned), _) => pinned.is_turned && self.planner.may_turn(kind, pairing.is_hashed),
            (None, Some(is_left)) => is_left,
            (None, None) => must_turn || (pairing.is_turned && !streams(&probe, &build)),
        };
        let method = if pairing.is_hashed { JoinMethod::Hash } else { JoinMethod::NestedLoop };
        self.planner.decisions.note_join(start, method, is_turned);
        if is_turned {
            std::mem::swap(&mut probe, &mut build);
            pairs.iter_mut().for_each(|pair| std::mem::swap(&mut pair.left, &mut pair.right));
            kind = turned(kind);
        }
        let asked = Request { rows: is_cut.then_some(probe.input.rows), ..Request::default() };
        let left = self.lower_for(probe.rel, &below, asked)?;
        let mut right = self.lower(build.rel, &below)?;
        let is_shared = self.planner.decisions.decide(Topic::SharedBuild, || self.can_share(&build, &probe));
        right.plan.runs_once = is_shared && self.planner.is_constant(build.rel);
        let cols = output(&left.cols, &right.cols, kind);
        let mut both = left.cols.clone();
        both.extend(&right.cols);
        let both = positions(&both);
        let planned = |plan: &Plan, is_scan: bool| Input { rows: plan.rows, cost: plan.cost, is_scan };
        let (probe, build) = (planned(&left.plan, pairing.output.is_scan), planned(&right.plan, false));
        let (left_map, right_map) = (positions(&left.cols), positions(&right.cols));
        if !pairing.is_hashed {
            let all: Vec<Expr> = pairs.into_iter().map(|p| p.cond).chain(residual).collect();
            let on = conjunction(self.exprs(&all, &both)?);
            let cost = self.planner.nested_loops(probe, build, rows).cost;
            let (left, right) = (Box::new(left.plan), Box::new(right.plan));
            return Ok(self.done(PlanKind::NestedLoopJoin { left, right, kind, on }, cols, rows, cost));
        }
        let cost = self.planner.hash_join(probe, build, rows).cost;
        let mut left_keys = Vec::with_capacity(pairs.len());
        let mut right_keys = Vec::with_capacity(pairs.len());
        for Pair { left, right, .. } in &pairs {
            left_keys.push(self.expr(left, &left_map)?);
            right_keys.push(self.expr(right, &right_map)?);
        }
        let kind = PlanKind::HashJoin {
            residual: conjunction(self.exprs(&residual, &both)?),
            left: Box::new(left.plan),
            right: Box::new(right.plan),
            kind,
            left_keys,
            right_keys,
        };
        Ok(self.done(kind, cols, rows, cost))
    }

    /// The lookup join or the rescans that a pin asks for, if they are possible.
    fn pinned_join_by_keys(
        &mut self,
        (left, right): (&Rel, &Rel),
        kind: JoinKind,
        on: &[Expr],
        needed: &ColumnSet,
        rows: f64,
        pinned: JoinChoice,
    ) -> Result<Option<Subplan>> {
        let (outer, inner) =
            if pinned.is_turned && kind == JoinKind::Inner { (right, left) } else { (left, right) };
        match pinned.method {
            JoinMethod::Lookup => {
                let below = with_exprs(needed, on);
                let Some(lookup) = self.decide_lookup(inner, kind, on, &below) else { return Ok(None) };
                let outer = self.lower(outer, &below)?;
                self.lookup_join(outer, &lookup, kind, &below, rows).map(Some)
            }
            JoinMethod::Rescan => {
                let rescan = self.rescan(outer, inner, kind, on, needed)?;
                rescan.map(|rescan| self.rescan_join(outer, &rescan, needed, Request::default())).transpose()
            }
            _ => Ok(None),
        }
    }

    /// Whether all runs of a join in a correlated subquery can use one table with the rows of `own`.
    fn can_share(&self, own: &Side<'_>, other: &Side<'_>) -> bool {
        self.runs >= SHARED_RUNS_MIN
            && own.input.rows <= SHARED_ROWS_MAX
            && self.planner.is_constant(own.rel)
            && !self.planner.is_constant(other.rel)
    }

    /// Whether the left or else the right input should be such a table, even if it is the larger one.
    fn shared_side(&self, left: &Side<'_>, right: &Side<'_>, kind: JoinKind) -> Option<bool> {
        let pays = |own: &Side<'_>, other: &Side<'_>| {
            self.can_share(own, other)
                && own.input.rows.max(stored_rows(self.planner, own.rel)) > KEPT_ROWS_MAX
        };
        let is_left = kind == JoinKind::Inner && pays(left, right);
        (is_left || pays(right, left)).then_some(is_left)
    }

    fn side<'r>(&mut self, rel: &'r Rel, below: &ColumnSet) -> Side<'r> {
        let used = self.table_use(rel, below);
        Side { rel, input: self.planner.input(rel, self.planner.rows(rel), &used), used }
    }

    fn table_use(&mut self, rel: &Rel, below: &ColumnSet) -> TableUse {
        match scan_and_filter(rel).0 {
            Rel::Scan { table, cols, .. } if !table.is_tree() => TableUse {
                needed: (0..cols.len()).filter(|at| below.contains(&cols[*at])).collect(),
                special: self.special(table, cols),
                only: None,
            },
            _ => TableUse::default(),
        }
    }

    /// The cheapest join that looks up the rows of one side by an index: its cost, its outer input, and the lookup.
    fn cheapest_lookups<'r>(
        &self,
        [left, right]: &[Side<'r>; 2],
        kind: JoinKind,
        on: &[Expr],
        rows: f64,
    ) -> Option<(f64, &'r Rel, Lookup<'r>)> {
        let directions =
            [(left, right)].into_iter().chain((kind == JoinKind::Inner).then_some((right, left)));
        let possible = directions.filter_map(|(outer, inner)| {
            let lookup = self.planner.lookup(inner.rel, kind, on, &inner.used)?;
            Some((self.planner.by_lookups(outer.input, lookup.cost, rows).cost, outer.rel, lookup))
        });
        possible.min_by(|a, b| a.0.total_cmp(&b.0))
    }

    /// A join for its first rows: it reads the first rows of one input, in order, and looks up their matches.
    pub(super) fn join_in_order(
        &mut self,
        rel: &Rel,
        needed: &ColumnSet,
        request: Request<'_>,
    ) -> Result<Option<Subplan>> {
        if !self.planner.settings.nestloop {
            return Ok(None);
        }
        let chain =
            super::join_order::as_chain(self.planner, rel, request.order.first().map(|key| &key.expr));
        let (left, right, kind, on) = match chain.as_ref().unwrap_or(rel) {
            Rel::Join { left, right, kind, on } => (left, right, kind, on),
            // The chain ends with a condition on the result of a left join.
            filter => return self.lower_for(filter, needed, request).map(Some),
        };
        let (below, rows) = (with_exprs(needed, on), self.planner.rows(rel));
        let asked = request.times(self.planner.rows(left) / rows).within(left, self.planner);
        let is_pinned = self.planner.decisions.is_pinned();
        // A search for rows without a match mostly finds none.
        if asked.rows.is_none()
            || (*kind == JoinKind::Anti && !is_pinned && self.planner.all_match(left, right, on))
        {
            return Ok(None);
        }
        // The first rows may come late, or never.
        let stored = stored_rows(self.planner, rel);
        let cost_max = |rows_made: f64| WORST_CASE * (stored + rows_made);
        let left_rows = self.planner.rows(left);
        let Some(lookup) = self.decide_lookup(right, *kind, on, &below) else {
            let rescan = self.rescan(left, right, *kind, on, needed)?;
            let rescan = rescan.filter(|rescan| is_pinned || left_rows * rescan.each <= cost_max(0.0));
            return rescan.map(|rescan| self.rescan_join(left, &rescan, needed, request)).transpose();
        };
        if !is_pinned && left_rows * lookup.cost.each > cost_max(if lookup.has_filter() { 0.0 } else { rows })
        {
            return Ok(None);
        }
        let outer = self.lower_for(left, &below, asked)?;
        // Rows that tie with the last one are joined too.
        let rows = (rows * outer.plan.rows / left_rows.max(1.0)).max(1.0);
        self.lookup_join(outer, &lookup, *kind, &below, rows).map(Some)
    }

    /// Whether a left join gives each left row once, and no column of its right side is needed.
    pub(super) fn changes_nothing(&mut self, right: &Rel, on: &[Expr], needed: &ColumnSet) -> bool {
        let is_unused =
            !right.cols().iter().any(|id| needed.contains(id)) && !on.iter().any(volatile) && !varies(right);
        is_unused
            && self.lookup(right, JoinKind::Left, on, needed).is_some_and(|lookup| lookup.path.is_one_row)
    }

    /// The best index by which a join on these conditions can look up the rows of `inner`.
    fn lookup<'r>(
        &mut self,
        inner: &'r Rel,
        kind: JoinKind,
        on: &[Expr],
        below: &ColumnSet,
    ) -> Option<Lookup<'r>> {
        let used = self.table_use(inner, below);
        self.planner.lookup(inner, kind, on, &used)
    }

    /// The same for a join that will be made. A pin decides its index, and whether it has one.
    fn decide_lookup<'r>(
        &mut self,
        inner: &'r Rel,
        kind: JoinKind,
        on: &[Expr],
        below: &ColumnSet,
    ) -> Option<Lookup<'r>> {
        let mut used = self.table_use(inner, below);
        if let Some(signature) = self.planner.decisions.pinned(Topic::Lookup)
            && let Rel::Scan { table, .. } = scan_and_filter(inner).0
        {
            used.only = Some(indexes_like(table, &[signature]));
        }
        let lookup = self.planner.lookup(inner, kind, on, &used);
        self.planner.decisions.note(Topic::Lookup, lookup.as_ref().map_or(0, Lookup::signature));
        lookup
    }

    fn lookup_join(
        &self,
        outer: Subplan,
        lookup: &Lookup<'_>,
        kind: JoinKind,
        below: &ColumnSet,
        rows: f64,
    ) -> Result<Subplan> {
        let (Rel::Scan { table, cols, skips_locked }, [bounds]) = (lookup.scan, &lookup.path.bounds[..])
        else {
            return Err(Error::internal("a lookup needs a table and one key"));
        };
        let unenforced = |conds: std::ops::Range<usize>, over: &[ColId]| {
            let (map, left) = (positions(over), conds.filter(|at| !lookup.path.enforced.contains(at)));
            left.map(|at| self.expr(&lookup.conds[at], &map)).collect::<Result<_>>().map(conjunction)
        };
        let output_at: Vec<usize> = (0..cols.len()).filter(|i| below.contains(&cols[*i])).collect();
        let inner_cols: Vec<ColId> = output_at.iter().map(|i| cols[*i]).collect();
        let scan = Scan {
            table: table.clone(),
            index: lookup.path.index,
            bounds: vec![KeyBounds::default()],
            reverse: false,
            filter: unenforced(lookup.joining..lookup.conds.len(), cols)?,
            output: output_at,
            limit: None,
            first_rows: None,
            ordered: false,
            merged_keys: 0,
            skips_locked: *skips_locked,
            search: None,
            keys_only: false,
            carried: Vec::new(),
            early_end: None,
            pace: Pace::Pure,
            relation: self.planner.relation(table.id, cols),
        };
        let cols = output(&outer.cols, &inner_cols, kind);
        let cost = outer.plan.cost + outer.plan.rows * lookup.cost.each;
        let kind = PlanKind::LookupJoin {
            residual: unenforced(0..lookup.joining, &[&outer.cols[..], &inner_cols].concat())?,
            keys: self.exprs(&bounds.eq, &positions(&outer.cols))?,
            left: Box::new(outer.plan),
            right: Box::new(scan),
            sizes: self.planner.lookup_sizes(table, lookup, kind),
            kind,
        };
        Ok(Subplan { sorted: outer.sorted, ..self.done(kind, cols, rows, cost) })
    }

    /// `b.at BETWEEN a.at AND a.until`: for each row of one side, an index range holds the matching rows of the other
    /// side.
    fn range_join(
        &mut self,
        left: &Rel,
        right: &Rel,
        kind: JoinKind,
        on: &[Expr],
        needed: &ColumnSet,
        pinned: Option<JoinChoice>,
    ) -> Result<Option<Subplan>> {
        let sides: &[(&Rel, &Rel)] = match kind {
            JoinKind::Inner => &[(left, right), (right, left)],
            JoinKind::Left => &[(left, right)],
            _ => return Ok(None),
        };
        // `on` would be mixed with conditions that hide rows.
        if self.planner.has_barriers && !on.iter().all(crate::logical::is_leakproof) {
            return Ok(None);
        }
        let is_turned = |outer: &Rel| !std::ptr::eq(outer, left);
        let fits = |(outer, inner): &&(&Rel, &Rel)| {
            pinned.is_none_or(|pinned| pinned.is_turned == is_turned(outer))
                && self.is_bounded(outer, inner, on)
        };
        let Some((outer, inner)) = sides.iter().find(fits) else { return Ok(None) };
        let decisions = &self.planner.decisions;
        decisions.note_join(decisions.mark(), JoinMethod::Range, is_turned(outer));
        let (input, own) = scan_and_filter(inner);
        let conds = own.iter().chain(on).cloned().collect();
        let inner = Rel::Filter { input: Box::new(input.clone()), conds };
        let kind = ApplyUse::Lateral { outer: kind == JoinKind::Left, on: None };
        let apply = Rel::Apply { input: Box::new((*outer).clone()), inner: Box::new(inner), kind };
        self.lower(&apply, needed).map(Some)
    }

    /// Whether conditions give the first column of an index of `inner` a lower and an upper bound from columns of
    /// `outer`.
    fn is_bounded(&self, outer: &Rel, inner: &Rel, on: &[Expr]) -> bool {
        let Rel::Scan { table, cols, .. } = scan_and_filter(inner).0 else { return false };
        let has_rows =
            |rows: f64| self.planner.decisions.is_pinned() || self.planner.table_rows(table) >= rows;
        if !has_rows(RANGE_JOIN_ROWS) {
            return false;
        }
        let (mine, theirs) = (Columns::of(inner), Columns::of(outer));
        let bounds = |id: ColId, ty: Type, below: bool| {
            on.iter().any(|cond| {
                let Expr::Call { function, args, .. } = cond else { return false };
                let (Some(comparison), [a, b]) = (function.comparison, &args[..]) else { return false };
                let is_column = |e: &Expr| matches!(strip(e), Expr::Column(c, _) if *c == id);
                let (comparison, other) = match (is_column(a), is_column(b)) {
                    (true, false) => (comparison, b),
                    (false, true) => (comparison.commuted(), a),
                    _ => return false,
                };
                let wanted = match below {
                    true => matches!(comparison, Comparison::Lt | Comparison::Le),
                    false => matches!(comparison, Comparison::Gt | Comparison::Ge),
                };
                wanted
                    && theirs.touches(other)
                    && !mine.touches(other)
                    && key_bound::fit(other.ty(), ty).is_some()
            })
        };
        let ordered = |i: &&IndexDescriptor| i.predicate.is_none() && i.buckets.is_none() && i.is_ordered();
        table.indexes.iter().filter(|i| i.state == IndexState::Public).filter(ordered).any(|index| {
            let Some(IndexKeyKind::Column(id)) = index.keys.first().map(|key| &key.what) else {
                return false;
            };
            let Some(at) = table.column_ordinal(*id) else { return false };
            let ty = table.columns[at].ty.ty;
            let shards = f64::from(crate::plan::shards_searched(table, index, 0));
            has_rows(RANGE_JOIN_ROWS * shards) && bounds(cols[at], ty, true) && bounds(cols[at], ty, false)
        })
    }

    /// `id IN (SELECT …)` with few results: removes duplicates from them, so that an inner join can look them up in
    /// the left table. Returns the cost of that join, and these rows.
    fn few_wanted(
        &self,
        [left, right]: &[Side<'_>; 2],
        pairs: &[Pair],
        on: &[Expr],
        rows: f64,
    ) -> Option<(f64, Rel)> {
        let each = if is_tree_scan(left.rel) && !pairs.is_empty() {
            LookupCost { each: TREE_LOOKUP, row: 0.0 }
        } else {
            self.planner.lookup(left.rel, JoinKind::Inner, on, &left.used)?.cost
        };
        // A semi join keeps the order of the table, and READ COMMITTED can check its rows again.
        if !self.planner.decisions.is_pinned()
            && right.input.rows * each.each > self.planner.scanned_rows(left.rel)
        {
            return None;
        }
        let cost = self.planner.by_lookups(right.input, each, rows).cost + right.input.rows;
        let mut exprs: Vec<(ColId, Expr)> = Vec::new();
        for pair in pairs {
            let column @ Expr::Column(id, _) = narrow(&pair.right) else { return None };
            if !exprs.iter().any(|(known, _)| known == id) {
                exprs.push((*id, column.clone()));
            }
        }
        let wanted = Rel::Project { input: Box::new(right.rel.clone()), exprs };
        Some((cost, Rel::Distinct { input: Box::new(wanted) }))
    }
}

/// The same join with its inputs exchanged.
fn turned(kind: JoinKind) -> JoinKind {
    match kind {
        JoinKind::Left => JoinKind::Right,
        JoinKind::Semi => JoinKind::RightSemi,
        JoinKind::Anti => JoinKind::RightAnti,
        other => other,
    }
}

/// The output columns of a join of this kind.
fn output(left: &[ColId], right: &[ColId], kind: JoinKind) -> Vec<ColId> {
    match kind {
        JoinKind::Semi | JoinKind::Anti | JoinKind::NullAwareAnti => left.to_vec(),
        JoinKind::RightSemi | JoinKind::RightAnti => right.to_vec(),
        JoinKind::Inner | JoinKind::Left | JoinKind::Right | JoinKind::Full => [left, right].concat(),
    }
}

pub(super) fn conjunction(mut parts: Vec<Expr>) -> Option<Expr> {
    match parts.len() {
        0 => None,
        1 => parts.pop(),
        _ => Some(Expr::And(parts)),
    }
}

/// The condition as an equation of one side with the other, both of one type.
fn pair(cond: &Expr, l: &Columns, r: &Columns) -> Option<Pair> {
    let (a, b) = equation_keys(cond)?;
    let (left, right) = match (l.touches(&a), r.touches(&a), l.touches(&b), r.touches(&b)) {
        (true, false, false, true) => (a, b),
        (false, true, true, false) => (b, a),
        _ => return None,
    };
    Some(Pair { left, right, cond: cond.clone() })
}
