//! Which of the users' objects a stored definition finds: a view, a policy or the standard body of a routine.
//!
//! A definition is bound at each use, often with the rights of another role than its owner. So an object that is
//! created later must not become a candidate. A text with [`Choices`] finds only what they list. An older text prefers
//! what is built in, or belongs to a superuser or to its own owner. It takes another role's object only if nothing else
//! fits.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::{
    AuxiliaryDescriptor, CatalogView, Choices, DescriptorId, RoutineDescriptor, TableDescriptor,
    TypeDescriptor, user_type_id,
};
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use smol_str::SmolStr;
use sql_eval::{Expr, function};

use super::Binder;
use super::coerce::{Candidate, Choice, Coercion, can_coerce};
use super::set_functions::set_functions;
use crate::parse::ast::{Name, OpName, Pos};
use crate::parse::keywords::K;
use crate::parse::lexer;

/// The stored definition that is being bound.
pub(crate) struct Definition {
    pub(super) candidates: Candidates,
    pub(super) owner: SmolStr,
    /// Objects with lower ids are probably older.
    id: DescriptorId,
    /// For an older body: the objects that it was created with.
    needs: Option<Vec<DescriptorId>>,
    /// For a policy or a body, which have no search path of their own: their schema, and the setting of the routine.
    pub(super) home: Option<(DescriptorId, Option<String>)>,
    /// For calls that no trusted routine fits: the position of the name, and how many further ranks count there.
    widened: Vec<(Pos, usize)>,
    /// The positions of the calls for which [`Binder::preferring`] is under way.
    deciding: Vec<Pos>,
}

/// The users' objects that a definition can find.
pub(super) enum Candidates {
    /// Those that were chosen for it.
    Chosen(Choices),
    /// The trusted ones first.
    Trusted,
    /// The same for a policy that is stored like a check. A function without a schema is built in there, and each of
    /// the users' casts is a call.
    Deparsed,
    /// All of them, as up to version 0.4.0.
    All,
}

impl Definition {
    /// For the query of a view.
    pub(super) fn of_view(view: &TableDescriptor) -> Definition {
        Definition::new(view.query().map_or("", |(query, _)| query), view.id, &view.owner)
    }

    /// For a standard body.
    pub(super) fn of_body(routine: &RoutineDescriptor) -> Definition {
        let mut definition = Definition::new(&routine.body, routine.id, &routine.owner);
        let path = routine.settings.iter().find(|(name, _)| name == "search_path").map(|it| it.1.clone());
        definition.home = Some((routine.schema, path));
        definition.needs = definition.prefers_trusted().then(|| routine.depends_on.clone());
        definition
    }

    /// For the condition of a policy.
    pub(super) fn of_policy(text: &str, table: &TableDescriptor, catalog: &dyn CatalogView) -> Definition {
        let mut definition = Definition::new(text, DescriptorId(u32::MAX), &table.owner);
        definition.home = Some((table.schema, None));
        if definition.prefers_trusted() && is_deparsed(text) {
            definition.candidates = Candidates::Deparsed;
        } else if definition.prefers_trusted() {
            definition.id = catalog.policy_with(table.id, text).unwrap_or(definition.id);
        }
        definition
    }

    fn new(text: &str, id: DescriptorId, owner: &str) -> Definition {
        let candidates = Choices::of_text(text).map_or(Candidates::Trusted, Candidates::Chosen);
        let (widened, deciding) = (Vec::new(), Vec::new());
        Definition { candidates, owner: owner.into(), id, needs: None, home: None, widened, deciding }
    }

    fn width(&self, pos: Pos) -> usize {
        self.widened.iter().rfind(|(at, _)| *at == pos).map_or(0, |(_, width)| *width)
    }

    /// Whether it is older than cluster version 8.
    pub(super) fn prefers_trusted(&self) -> bool {
        matches!(self.candidates, Candidates::Trusted | Candidates::Deparsed)
    }
}

/// Whether the condition of a policy has no subquery. A user's operator with ANY or ALL counts as one.
pub(super) fn is_deparsed(text: &str) -> bool {
    let tokens = lexer::tokens(text).unwrap_or_default();
    let has = |words: &[K]| tokens.iter().any(|token| words.contains(&token.kw));
    !(has(&[K::SELECT, K::TABLE, K::VALUES]) || has(&[K::OPERATOR]) && has(&[K::ANY, K::ALL, K::SOME]))
}

/// Whether a call of this name may mean something that is built in.
pub(super) fn is_built_in(name: &str) -> bool {
    !(function::functions(name).is_empty()
        && function::aggregates(name).is_empty()
        && function::window_functions(name).is_empty()
        && set_functions(name).is_empty())
        || catalog::builtin_routines::named(name).is_some()
        || Type::from_name(name).is_some()
}

/// Whether an error says that the function at this position does not take its arguments.
fn is_misfit(error: &Error, pos: Pos) -> bool {
    let codes = [sqlstate::UNDEFINED_FUNCTION, sqlstate::AMBIGUOUS_FUNCTION, sqlstate::WRONG_OBJECT_TYPE];
    // Class 22: a literal is no value of the parameter's type.
    error.code().starts_with("22")
        || codes.contains(&error.code()) && error.fields().position == Some(pos as usize)
}

impl Binder<'_> {
    /// Binds the text of a definition.
    pub(super) fn in_definition<T>(
        &mut self,
        definition: Definition,
        bind: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let outer = (self.definition.replace(Box::new(definition)), std::mem::take(&mut self.stored_text));
        let bound = bind(self);
        (self.definition, self.stored_text) = outer;
        bound
    }

    /// The definition whose own text is being bound. A default or a check that it needs is not part of that.
    pub(super) fn own_definition(&self) -> Option<&Definition> {
        self.definition.as_deref().filter(|_| !self.stored_text)
    }

    /// See [`Choices::keeps_domains`]. With its domain, a value of an older definition could call another overload.
    pub(super) fn keeps_domains(&self) -> bool {
        match self.own_definition().map(|definition| &definition.candidates) {
            Some(Candidates::Chosen(choices)) => choices.keeps_domains,
            Some(_) => false,
            None => !(self.is_before_version_9 && self.is_noting()),
        }
    }

    /// Whether a role is a superuser, or owns the definition.
    pub(super) fn is_trusted(&self, owner: &str) -> bool {
        self.own_definition().is_none_or(|definition| definition.owner == owner)
            || self.catalog.role(owner).is_some_and(|role| role.superuser)
    }

    /// For each of the objects with these ids and owners: how often an older definition must find nothing before it
    /// counts. First come those that a body was created with, then the trusted ones, then all that are older than the
    /// definition. The rest follow owner by owner, because a definition keeps its id when it is replaced.
    fn ranks(&self, objects: &[(DescriptorId, &str)]) -> Vec<usize> {
        let Some(definition) = self.own_definition() else { return vec![0; objects.len()] };
        let key = |(id, owner): &(DescriptorId, &str)| match &definition.needs {
            Some(needs) if needs.contains(id) => (0, None),
            needs if self.is_trusted(owner) => (u8::from(needs.is_some()), None),
            _ if *id < definition.id => (2, None),
            _ => {
                (3, objects.iter().filter(|it| it.1 == *owner && it.0 >= definition.id).map(|it| it.0).min())
            }
        };
        let keys: Vec<_> = objects.iter().map(key).collect();
        let distinct: BTreeSet<_> = keys.iter().copied().chain([(0, None)]).collect();
        keys.iter().map(|key| distinct.range(..key).count()).collect()
    }

    fn routine_ranks(&self, routines: &[Arc<RoutineDescriptor>]) -> Vec<usize> {
        self.ranks(&routines.iter().map(|it| (it.id, it.owner.as_str())).collect::<Vec<_>>())
    }

    /// The routines that a name can mean in the text that is being bound, in the order of the search path.
    pub(crate) fn routines_named(&self, name: &[Name]) -> Result<Vec<Arc<RoutineDescriptor>>> {
        // A check, a default or an index has the ids of the users' routines.
        if self.stored_text {
            return Ok(Vec::new());
        }
        let mut found = self.routines_in_path(name)?;
        let (Some(definition), Some(last)) = (self.own_definition(), name.last()) else { return Ok(found) };
        match &definition.candidates {
            Candidates::Chosen(choices) => found.retain(|routine| choices.objects.contains(&routine.id)),
            Candidates::Deparsed if name.len() == 1 => found.clear(),
            Candidates::Trusted | Candidates::Deparsed => {
                let mut ranks = self.routine_ranks(&found).into_iter();
                found.retain(|_| ranks.next().is_some_and(|rank| rank <= definition.width(last.pos)));
            }
            Candidates::All => {}
        }
        Ok(found)
    }

    /// The schema of the routine that the definition has chosen for `row.name`, if its search path does not find that.
    /// Version 0.5.0 stored this notation, in which the name cannot have a schema.
    pub(super) fn schema_of_chosen(&self, name: &Name) -> Result<Option<SmolStr>> {
        let Some(Candidates::Chosen(choices)) = self.own_definition().map(|it| &it.candidates) else {
            return Ok(None);
        };
        if !self.routines_named(std::slice::from_ref(name))?.is_empty() {
            return Ok(None);
        }
        let mut chosen = choices.objects.iter().filter_map(|id| self.catalog.routine_by_id(*id));
        let routine = chosen.find(|routine| routine.name == name.text.as_str());
        Ok(routine
            .and_then(|it| self.catalog.schema_by_id(it.schema))
            .map(|schema| SmolStr::new(&schema.name)))
    }

    /// Binds a call. In an older definition, the routines of one more rank count as long as none fits.
    pub(super) fn preferring<T>(
        &mut self,
        name: &[Name],
        pos: Pos,
        bind: impl Fn(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let is_open = |it: &Definition| it.prefers_trusted() && !it.deciding.contains(&pos);
        let Some(last) = name.last().filter(|_| self.own_definition().is_some_and(is_open)) else {
            return bind(self);
        };
        let ranks = self.routine_ranks(&self.routines_in_path(name)?).into_iter().max().unwrap_or(0);
        let (pending, sets, levels) =
            (self.level().pending.len(), self.level().sets.len(), self.levels.len());
        self.definition.iter_mut().for_each(|definition| definition.deciding.push(pos));
        loop {
            let bound = bind(self);
            let Some(definition) = &mut self.definition else { return bound };
            let width = definition.width(last.pos);
            if width >= ranks || !bound.as_ref().is_err_and(|error| is_misfit(error, pos)) {
                definition.deciding.pop();
                return bound;
            }
            definition.widened.push((last.pos, width + 1));
            // The arguments are bound again.
            self.levels.truncate(levels);
            self.level().pending.truncate(pending);
            self.level().sets.truncate(sets);
        }
    }

    /// Of the users' operators with a symbol, those that compete for these operands.
    pub(super) fn operators_in_definition(
        &self,
        mut named: Vec<Arc<AuxiliaryDescriptor>>,
        op: &OpName,
        operands: &[&Expr],
    ) -> Vec<Arc<AuxiliaryDescriptor>> {
        match self.own_definition().map(|definition| &definition.candidates) {
            None | Some(Candidates::All) => {}
            Some(Candidates::Chosen(choices)) => named.retain(|it| choices.objects.contains(&it.id)),
            Some(Candidates::Trusted | Candidates::Deparsed) => {
                let ranks =
                    self.ranks(&named.iter().map(|it| (it.id, it.owner.as_str())).collect::<Vec<_>>());
                for width in 0..ranks.iter().copied().max().unwrap_or(0) {
                    let some = named.iter().zip(&ranks).filter(|(_, rank)| **rank <= width);
                    let some: Vec<_> = some.map(|(operator, _)| operator.clone()).collect();
                    if self.has_built_in_operator(op, operands)
                        || matches!(self.best_operator(op, &some, operands), Ok(Some(_)))
                    {
                        return some;
                    }
                }
            }
        }
        named
    }

    pub(super) fn has_built_in_operator(&self, op: &OpName, operands: &[&Expr]) -> bool {
        let types: Vec<Type> = operands.iter().map(|operand| operand.ty()).collect();
        let all = function::operators(&op.symbol).iter();
        let seen = all.filter(|it| self.sees_operator(it, op.schema.as_deref(), &types));
        let candidates: Vec<Candidate<'_>> =
            seen.map(|it| Candidate { args: it.function.args, variadic: false, index: 0 }).collect();
        matches!(self.choose(&candidates, &types, true), Choice::One(_))
    }

    /// Whether the text that is being bound finds a user's cast. A cast belongs to the owners of its types.
    pub(super) fn finds_cast(&self, cast: &AuxiliaryDescriptor, from: Type, to: Type, how: Coercion) -> bool {
        let is_trusted = |id: DescriptorId| {
            let owner = self.catalog.type_by_id(id).map(|ty| ty.owner.clone());
            let owner = owner.or_else(|| Some(self.catalog.table_by_id(id)?.owner.clone()));
            let owner = owner.or_else(|| Some(self.catalog.routine_by_id(id)?.owner.clone()));
            owner.is_none_or(|owner| self.is_trusted(&owner))
        };
        match self.own_definition().map(|definition| &definition.candidates) {
            None | Some(Candidates::All) => true,
            Some(Candidates::Chosen(choices)) => choices.objects.contains(&cast.id),
            Some(Candidates::Deparsed) => false,
            Some(Candidates::Trusted) => {
                let types = [from, to].into_iter().filter_map(|ty| user_type_id(ty.into()));
                let function = cast.function().filter(|oid| *oid >= catalog::FIRST_USER_ID);
                !can_coerce(from, to, how)
                    || match self.own_definition().and_then(|definition| definition.needs.as_ref()) {
                        Some(needs) => needs.contains(&cast.id),
                        None => types.chain(function.map(DescriptorId)).all(is_trusted),
                    }
            }
        }
    }

    /// Whether a call with the name of a range type can mean its constructor.
    pub(super) fn finds_constructor(&self, ty: &TypeDescriptor, name: &[Name]) -> bool {
        match self.own_definition().map(|definition| &definition.candidates) {
            None | Some(Candidates::All) => true,
            Some(Candidates::Chosen(choices)) => choices.objects.contains(&ty.id),
            Some(Candidates::Trusted | Candidates::Deparsed) => {
                self.is_trusted(&ty.owner)
                    || !is_built_in(&ty.name) && self.routines_in_path(name).is_ok_and(|all| all.is_empty())
            }
        }
    }

    /// Whether a user's object hides the one of `pg_catalog`, which the search path has after it.
    pub(super) fn hides_built_in(&self, id: DescriptorId, owner: &str) -> bool {
        match self.own_definition().map(|definition| &definition.candidates) {
            None | Some(Candidates::All) => true,
            Some(Candidates::Chosen(choices)) => choices.objects.contains(&id),
            Some(Candidates::Trusted | Candidates::Deparsed) => self.is_trusted(owner),
        }
    }

    /// The system table, if an older definition means that by a name for which its search path finds this table.
    pub(super) fn hidden_system_table(
        &self,
        found: &TableDescriptor,
        name: &[Name],
    ) -> Option<Arc<TableDescriptor>> {
        let is_older = name.len() == 1 && self.own_definition().is_some_and(Definition::prefers_trusted);
        let system = is_older.then(|| self.table_in_version(catalog::system::PG_CATALOG, &found.name))??;
        (!self.hides_built_in(found.id, &found.owner)).then_some(system)
    }

    /// Whether a name without a schema can mean a member of this extension.
    pub(super) fn finds_extension(&self, id: DescriptorId) -> bool {
        match self.own_definition().map(|definition| &definition.candidates) {
            Some(Candidates::Chosen(choices)) => choices.objects.contains(&id),
            _ => true,
        }
    }
}
