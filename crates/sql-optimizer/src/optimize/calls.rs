//! What the planner adds to [`Effect`]: the effects behind WITH queries, and the order of conditions that have effects.

use catalog::DescriptorId;
use sql_eval::{Expr, routine};
use sql_parser::stack::with_stack;

use super::Planner;
use crate::effects::{Effect, has_effect};
use crate::logical::{CteRel, Rel, is_leakproof, strip};

impl Planner<'_> {
    /// Finds out whether the statement has effects, and which of its WITH queries have.
    pub(super) fn note_effects(&mut self, ctes: &[CteRel], root: &Rel) {
        for (index, cte) in ctes.iter().enumerate() {
            self.note_tree(&cte.rel);
            // One that writes runs to its end, whatever its readers do.
            if !cte.writes {
                self.note_cte(index, &cte.rel);
            }
        }
        self.note_tree(root);
    }

    /// Whether it can be observed how far a tree is read, also through the WITH queries that it reads.
    pub(super) fn acts(&self, rel: &Rel) -> bool {
        self.has_effects && (Effect::of_rel(rel) == Effect::Acts || self.reads_acting_cte(rel))
    }

    /// Whether a subquery is volatile, and depends on no row around it. PostgreSQL runs it once for the statement.
    pub(super) fn runs_once(&self, inner: &Rel) -> bool {
        matches!(Effect::of_rel(inner), Effect::Varies | Effect::Acts) && self.is_uncorrelated(inner)
    }

    /// Whether a tree gives the same rows each time that it runs in a statement. A catalog table may not, because the
    /// joins above it choose its rows.
    pub(super) fn is_constant(&self, rel: &Rel) -> bool {
        self.is_uncorrelated(rel)
            && Effect::of_rel(rel) == Effect::None
            && !self.acts(rel)
            && !rel.any(&|node| matches!(node, Rel::Virtual { .. } | Rel::Scan { skips_locked: true, .. }))
    }

    fn is_uncorrelated(&self, rel: &Rel) -> bool {
        let depends_on_place = |node: &Rel| match node {
            Rel::CteScan { index, .. } => *index >= self.cte_estimates.len(),
            other => matches!(other, Rel::WorkScan { .. }),
        };
        rel.free_cols().is_empty() && !rel.any(&depends_on_place)
    }

    /// Moves the conditions of a filter that have an effect behind the cheaper ones, where PostgreSQL evaluates them.
    /// So `send(id) AND id % 2 = 0` sends only even ids. Conditions without a user's function or an effect keep their order.
    pub(super) fn order_conditions(&self, conds: &mut [Expr]) {
        if !self.has_effects || !conds.iter().any(has_effect) {
            return;
        }
        for at in (0..conds.len()).rev() {
            if !has_effect(&conds[at]) && !conds[at].calls_routine() {
                continue;
            }
            let cost = self.call_cost(&conds[at]);
            // The condition may be a policy, which hides rows from those that can fail.
            let passable =
                conds[at + 1..].iter().take_while(|later| !self.has_barriers || is_leakproof(later));
            let cheaper = passable.enumerate().filter(|(_, later)| self.call_cost(later) < cost);
            if let Some(last) = cheaper.map(|(offset, _)| at + 1 + offset).max() {
                conds[at..=last].rotate_left(1);
            }
        }
    }

    /// The cost of an expression in PostgreSQL's unit: 1 for a built-in function, and COST for a user's.
    fn call_cost(&self, expr: &Expr) -> f32 {
        let mut cost = 0.0;
        expr.walk(&mut |part| {
            let called = routine::called(part).and_then(|id| self.catalog.routine_by_id(DescriptorId(id)));
            cost += match (called, part) {
                (Some(routine), _) => routine.cost,
                (
                    None,
                    Expr::Call { .. } | Expr::AnyAll { .. } | Expr::In { .. } | Expr::IsDistinct { .. },
                ) => 1.0,
                (None, Expr::Cast { .. }) if std::ptr::eq(strip(part), part) => 1.0,
                _ => 0.0,
            };
        });
        cost
    }

    fn note_tree(&mut self, rel: &Rel) {
        self.has_effects |= Effect::of_rel(rel) == Effect::Acts;
        if self.next_cte > 0 {
            self.note_local_ctes(rel);
        }
    }

    fn note_local_ctes(&mut self, rel: &Rel) {
        with_stack(|| match rel {
            Rel::With { ctes, input } => {
                for cte in ctes {
                    self.note_local_ctes(&cte.rel);
                    self.note_cte(cte.index, &cte.rel);
                }
                self.note_local_ctes(input);
            }
            _ => rel.inputs().into_iter().for_each(|input| self.note_local_ctes(input)),
        });
    }

    fn note_cte(&mut self, index: usize, rel: &Rel) {
        if Effect::of_rel(rel) >= Effect::LocksRows || self.reads_acting_cte(rel) {
            self.acting_ctes.insert(index);
            self.has_effects = true;
        }
    }

    fn reads_acting_cte(&self, rel: &Rel) -> bool {
        rel.any(&|node| matches!(node, Rel::CteScan { index, .. } if self.acting_ctes.contains(index)))
    }
}
