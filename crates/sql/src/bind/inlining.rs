//! Replaces calls of simple SQL functions by their bodies, so that the optimiser sees through them.
//!
//! ```text
//!   CREATE FUNCTION paid() RETURNS SETOF orders STABLE …      SELECT * FROM paid() WHERE id = 7     a lookup by key
//!   CREATE FUNCTION is_open(s text) RETURNS boolean …         … WHERE is_open(state)                uses an index
//! ```
//! This runs when the statement is bound, and before its collations are applied. A body gets a binder of its own, so it
//! has the names, the privileges and the policies that a call would give it, also inside of a view. What it depends on
//! and needs privileges for is added to the statement. A call that is in any doubt stays, and so does one whose body
//! has an error: that is reported when the call runs.

mod scalar;
mod set;

use std::sync::Arc;

use catalog::{DescriptorId, IndexKeyKind, Language, RoutineDescriptor, RoutineKind};
use datum::semantics::Semantics;
use datum::{ColumnType, Type};
use sql_eval::{Expr, routine};

use super::Binder;
use super::routine_body::{RoutineParameters, parse_body};
use crate::BindContext;
use crate::deparse::stored_routine_name;
use crate::logical::{Rel, volatile};
use crate::parse::ast::Statement;

/// Most calls in one statement that are looked at. Each function may call the next one several times.
const CALLS_MAX: u32 = 500;
/// Most functions inside of each other.
const DEPTH_MAX: usize = 8;

/// The state for one statement.
struct Inlining {
    /// The functions whose bodies contain the present place.
    active: Vec<DescriptorId>,
    calls_left: u32,
    /// The expressions of the indexes and partition keys of the statement's tables. They are bound with their calls, so
    /// a condition matches them only if it keeps those.
    key_texts: Vec<String>,
}

/// A call that may be inlined, as far as the declaration of its function says.
struct Call {
    function: Arc<RoutineDescriptor>,
    /// With the types of the parameters.
    args: Vec<Expr>,
}

impl Binder<'_> {
    /// Inlines the calls in a statement that is going to run.
    pub(super) fn inline_functions(&mut self, rel: &mut Rel) {
        let is_sql = |(id, _): &(DescriptorId, u64)| {
            self.catalog.routine_by_id(*id).is_some_and(|routine| routine.language == Language::Sql)
        };
        if !self.routine.inlines || self.semantics == Semantics::Legacy || !self.depends.iter().any(is_sql) {
            return;
        }
        let mut state = Inlining { active: Vec::new(), calls_left: CALLS_MAX, key_texts: Vec::new() };
        self.inline_sets(rel, true, &mut state);
        self.for_each_cte(|binder, cte| binder.inline_sets(cte, false, &mut state));
        state.key_texts = self.key_texts();
        self.inline_scalars(rel, &mut state);
        self.for_each_cte(|binder, cte| binder.inline_scalars(cte, &mut state));
    }

    fn for_each_cte(&mut self, mut change: impl FnMut(&mut Self, &mut Rel)) {
        for at in 0..self.ctes.len() {
            let mut rel = self.ctes[at].rel.take();
            change(self, &mut rel);
            self.ctes[at].rel = rel;
        }
    }

    /// Whether an index of the statement's tables calls this function.
    pub(super) fn is_indexed(&self, function: &catalog::RoutineDescriptor) -> bool {
        let name = stored_routine_name(function.id);
        self.key_texts().iter().any(|text| text.contains(&name))
    }

    fn key_texts(&self) -> Vec<String> {
        let mut texts = Vec::new();
        for (_, scanned) in &self.scans {
            for table in catalog::with_descendants(scanned.id, |id| self.catalog.table_by_id(id)) {
                let keys = table.indexes.iter().flat_map(|index| &index.keys).map(|key| &key.what);
                for key in keys.chain(table.inheritance.key.iter().flat_map(|key| &key.parts)) {
                    if let IndexKeyKind::Expression(text, _) = key {
                        texts.push(text.clone());
                    }
                }
                texts.extend(table.indexes.iter().filter_map(|index| index.predicate.clone()));
            }
        }
        texts
    }

    /// `args` begin with the header of [`sql_eval::routine`].
    fn inlinable_call(&self, args: &[Expr], state: &mut Inlining) -> Option<Call> {
        let (id, _, own) = routine::parts(args)?;
        let function = self.catalog.routine_by_id(DescriptorId(id))?;
        let header: Vec<Type> = args.iter().take(routine::HEADER).map(Expr::ty).collect();
        let is_plain = (function.language, function.kind) == (Language::Sql, RoutineKind::Function)
            && !function.security_definer
            && function.settings.is_empty()
            && routine::semantics(&header) == Semantics::Current
            // A call checks its result against the domain.
            && function.returns.declared().is_none_or(|ty| ty.named_domain().is_none());
        let may_run = self.catalog.rights().is_none_or(|rights| rights.require_routine(&function).is_ok());
        let name = stored_routine_name(function.id);
        if !is_plain
            || !may_run
            || routine::Mark::Doubtful.is_in(header.first().copied())
            || super::duplicates::duplicated_extension(&function, self.catalog).is_some()
            || own.iter().any(volatile)
            || state.active.len() >= DEPTH_MAX
            || state.active.contains(&function.id)
            || state.key_texts.iter().any(|text| text.contains(&name))
        {
            return None;
        }
        state.calls_left = state.calls_left.checked_sub(1)?;
        let converted = |(param, arg): (&catalog::Parameter, &Expr)| match param.ty.exact() {
            Some(ty) if ty.oid() != arg.ty().oid() => {
                Expr::Cast { expr: Box::new(arg.clone()), to: ty.into(), explicit: false }
            }
            _ => arg.clone(),
        };
        let args: Vec<Expr> = function.inputs().zip(own).map(converted).collect();
        (args.len() == own.len() && args.len() == function.inputs().count())
            .then_some(Call { function, args })
    }

    /// Binds the body of a call, if that is one query, with parameters for the arguments. If `convert` accepts it, the
    /// statement takes over its columns, its common table expressions and its needs.
    fn bind_body<T>(
        &mut self,
        call: &Call,
        convert: impl FnOnce(&mut Binder<'_>, Rel) -> Option<T>,
    ) -> Option<T> {
        let Call { function, args } = call;
        let body = parse_body(function).ok()?;
        let [parsed] = &body[..] else { return None };
        let Statement::Query(query) = &*parsed.statement else { return None };
        if parsed.has_system_time() || parsed.has_past_source() {
            return None;
        }
        let mut inputs = args.iter().map(Expr::ty);
        let type_of =
            |param: &catalog::Parameter| if param.mode.is_input() { inputs.next() } else { Some(Type::Text) };
        let types: Vec<Type> = function.params.iter().map(type_of).collect::<Option<_>>()?;
        let parameters = RoutineParameters::new(function, &types);
        let hints = parameters.types();
        let context = BindContext { params: &hints, ..*self.ctx };
        let mut inner = Binder::new(self.catalog, &context, parsed.source.clone());
        inner.routine.variables = Some(&parameters);
        inner.is_before_version_9 = self.is_before_version_9;
        if function.has_standard_body {
            inner.enter_body(function);
        }
        let known = (self.cols.len(), self.ctes.len());
        (inner.cols, inner.ctes) = (std::mem::take(&mut self.cols), std::mem::take(&mut self.ctes));
        (inner.next_work, inner.names_collation) = (self.next_work, self.names_collation);
        let bound = inner.query(query).and_then(|mut rel| inner.settle_unknown(&mut rel).map(|()| rel));
        // In a call, all parameters have the one collation of the arguments.
        let may_have_collation = |arg: &Expr| {
            ColumnType::from(arg.ty()).has_collations()
                || (arg.ty().is_collatable() && !matches!(arg, Expr::Const(..) | Expr::Param(..)))
        };
        let is_faithful =
            !(inner.writes || (inner.has_own_collations() && args.iter().any(may_have_collation)));
        let converted = bound.ok().filter(|_| is_faithful).and_then(|rel| {
            inner.note_past_uses(&rel, known.1);
            convert(&mut inner, rel)
        });
        (self.cols, self.ctes) = (std::mem::take(&mut inner.cols), std::mem::take(&mut inner.ctes));
        if converted.is_none() {
            self.cols.truncate(known.0);
            self.ctes.truncate(known.1);
            return None;
        }
        (self.next_work, self.names_collation) = (inner.next_work, inner.names_collation);
        self.note_inlined(function.id, &mut inner);
        for needed in inner.depends {
            if !self.depends.iter().any(|(id, _)| *id == needed.0) {
                self.depends.push(needed);
            }
        }
        self.scans.extend(inner.scans);
        self.seen.extend(inner.seen);
        self.uses.tables.extend(inner.uses.tables);
        self.uses.functions.extend(inner.uses.functions);
        converted
    }
}

/// An expression of a body with the arguments in place of its parameters.
fn with_arguments(expr: &Expr, args: &[Expr]) -> Expr {
    expr.transform(&mut |part| match part {
        Expr::Param(at, _) if (at as usize) < args.len() => args[at as usize].clone(),
        other => other,
    })
}
