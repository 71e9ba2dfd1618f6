//! PostgreSQL's rules for types: which conversions exist, the common type of several values, and the choice of
//! overloads.

use catalog::DescriptorId;
use datum::builtin::range;
use datum::cast::{self, CastContext};
use datum::error::sqlstate;
use datum::extensions::cube::earth;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::Expr;
use sql_eval::function::{ArgType, ReturnType};

use super::Binder;
use super::literals::{InferredParam, read_literal};
use super::scope::Clause;
use crate::parse::ast::{NO_POS, Pos};

/// Where a coercion happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Coercion {
    Implicit,
    Assignment,
    Explicit,
}

impl Coercion {
    pub(super) fn context(self) -> CastContext {
        match self {
            Coercion::Implicit => CastContext::Implicit,
            Coercion::Assignment => CastContext::Assignment,
            Coercion::Explicit => CastContext::Explicit,
        }
    }
}

/// Whether a value of one type may become one of another.
pub(crate) fn can_coerce(from: Type, to: Type, how: Coercion) -> bool {
    if from == to || from == Type::Unknown {
        return true;
    }
    cast::find(from, to).is_some_and(|info| info.context >= how.context())
}

fn accepts(param: ArgType, arg: Type) -> bool {
    match param {
        ArgType::Any | ArgType::AnyElement => true,
        ArgType::AnyArray => arg == Type::Unknown || arg.element().is_some(),
        ArgType::AnyNonArray => arg.element().is_none(),
        ArgType::AnyEnum => matches!(arg, Type::Unknown | Type::Enum(_)),
        ArgType::AnyRange => arg == Type::Unknown || range::is_range(arg),
        ArgType::AnyMultirange => arg == Type::Unknown || range::is_multirange(arg),
        ArgType::Exact(ty) => can_coerce(arg, ty, Coercion::Implicit),
    }
}

/// One overload as the choice sees it.
#[derive(Clone, Copy)]
pub(crate) struct Candidate<'c> {
    pub(crate) args: &'c [ArgType],
    pub(crate) variadic: bool,
    /// Position in the list it came from.
    pub(crate) index: usize,
}

impl Candidate<'_> {
    fn param(&self, i: usize) -> ArgType {
        *self.args.get(i).or(self.args.last()).unwrap_or(&ArgType::Any)
    }

    fn takes(&self, n: usize) -> bool {
        if self.variadic {
            n + 1 >= self.args.len() && n > 0 || n + 1 == self.args.len()
        } else {
            n == self.args.len()
        }
    }
}

/// The outcome of choosing an overload.
pub(crate) enum Choice {
    One(usize),
    None,
    Several,
}

fn category(param: ArgType) -> char {
    match param {
        ArgType::Exact(ty) => ty.category(),
        _ => 'P',
    }
}

/// Chooses among overloads for these argument types, as PostgreSQL's documentation says (10.2, 10.3). For operators,
/// an unknown operand is first taken to have the type of the other operand.
pub(crate) fn choose(candidates: &[Candidate<'_>], types: &[Type], operator: bool) -> Choice {
    choose_with(candidates, types, operator, &|_, _| false, &|_, _| false)
}

/// The same, where `has_cast` tells of further implicit casts. `is_domain` tells for the index of a candidate and a
/// position whether the parameter is a domain. Such a parameter accepts its base type, but is no match for it.
pub(super) fn choose_with(
    candidates: &[Candidate<'_>],
    types: &[Type],
    operator: bool,
    has_cast: &dyn Fn(Type, Type) -> bool,
    is_domain: &dyn Fn(usize, usize) -> bool,
) -> Choice {
    let is_exact =
        |c: &Candidate<'_>, i: usize, ty: Type| c.param(i) == ArgType::Exact(ty) && !is_domain(c.index, i);
    let preferred = |c: &Candidate<'_>, i: usize| {
        matches!(c.param(i), ArgType::Exact(ty) if ty.is_preferred()) && !is_domain(c.index, i)
    };
    let accepts = |param: ArgType, arg: Type| {
        accepts(param, arg) || matches!(param, ArgType::Exact(ty) if has_cast(arg, ty))
    };
    let fitting: Vec<Candidate<'_>> = candidates.iter().copied().filter(|c| c.takes(types.len())).collect();
    let exact = |types: &[Type]| {
        fitting.iter().find(|c| types.iter().enumerate().all(|(i, ty)| is_exact(c, i, *ty))).map(|c| c.index)
    };
    if let Some(index) = exact(types) {
        return Choice::One(index);
    }
    if operator && let [left, right] = *types {
        let other = match (left, right) {
            (Type::Unknown, t) | (t, Type::Unknown) if t != Type::Unknown => Some(t),
            _ => None,
        };
        if let Some(ty) = other
            && let Some(index) = exact(&[ty, ty]).or_else(|| exact(&[earth::base_of(ty); 2]))
        {
            return Choice::One(index);
        }
        // Two arrays or ranges, where one is written as a literal: `array[1] || NULL` joins them, and appends no
        // element.
        let param = other.and_then(|ty| match ty {
            Type::Array(_) => Some(ArgType::AnyArray),
            _ if range::is_range(ty) => Some(ArgType::AnyRange),
            _ => range::is_multirange(ty).then_some(ArgType::AnyMultirange),
        });
        if let Some(param) = param
            && let Some(both) = fitting.iter().find(|c| c.param(0) == param && c.param(1) == param)
        {
            return Choice::One(both.index);
        }
    }
    let mut left: Vec<Candidate<'_>> = fitting
        .into_iter()
        .filter(|c| types.iter().enumerate().all(|(i, ty)| accepts(c.param(i), *ty)))
        .collect();
    // Polymorphic parameters must agree: an array and its element.
    left.retain(|c| resolve_polymorphic(c.args, types).is_some());
    if left.len() > 1 {
        // Prefer overloads with a fixed number of parameters to variadic ones.
        if left.iter().any(|c| !c.variadic) {
            left.retain(|c| !c.variadic);
        }
    }
    match left.as_slice() {
        [] => return Choice::None,
        [one] => return Choice::One(one.index),
        _ => {}
    }
    let keep_best = |left: &mut Vec<Candidate<'_>>, score: &dyn Fn(&Candidate<'_>) -> usize| {
        let best = left.iter().map(score).max().unwrap_or(0);
        left.retain(|c| score(c) == best);
    };
    // Keep the overloads with the most exact matches.
    keep_best(&mut left, &|c| types.iter().enumerate().filter(|(i, ty)| is_exact(c, *i, **ty)).count());
    if let [one] = left.as_slice() {
        return Choice::One(one.index);
    }
    // Of these, keep the ones with the most preferred types where a conversion is needed.
    keep_best(&mut left, &|c| {
        types
            .iter()
            .enumerate()
            .filter(|(i, ty)| {
                **ty != Type::Unknown
                    && (is_exact(c, *i, **ty) || (preferred(c, *i) && category(c.param(*i)) == ty.category()))
            })
            .count()
    });
    if let [one] = left.as_slice() {
        return Choice::One(one.index);
    }
    if types.contains(&Type::Unknown) {
        // Choose a type category for each unknown argument.
        let mut resolved = true;
        let mut wanted: Vec<Option<(char, bool)>> = vec![None; types.len()];
        for (i, ty) in types.iter().enumerate() {
            if *ty != Type::Unknown {
                continue;
            }
            let mut chosen: Option<char> = None;
            let mut conflict = false;
            let mut has_preferred = false;
            for c in &left {
                let cat = category(c.param(i));
                match chosen {
                    None => {
                        chosen = Some(cat);
                        has_preferred = preferred(c, i);
                    }
                    Some(x) if x == cat => has_preferred |= preferred(c, i),
                    Some(_) if cat == 'S' => {
                        chosen = Some('S');
                        has_preferred = preferred(c, i);
                    }
                    Some('S') => {}
                    Some(_) => conflict = true,
                }
            }
            match chosen {
                Some('S') => wanted[i] = Some(('S', has_preferred)),
                Some(cat) if !conflict => wanted[i] = Some((cat, has_preferred)),
                _ => {
                    resolved = false;
                    break;
                }
            }
        }
        if resolved {
            let narrowed: Vec<Candidate<'_>> = left
                .iter()
                .copied()
                .filter(|c| {
                    wanted.iter().enumerate().all(|(i, w)| match w {
                        None => true,
                        Some((cat, pref)) => category(c.param(i)) == *cat && (!*pref || preferred(c, i)),
                    })
                })
                .collect();
            if !narrowed.is_empty() {
                left = narrowed;
            }
            if let [one] = left.as_slice() {
                return Choice::One(one.index);
            }
        }
        // If all known arguments have one type, assume that the unknown ones have it too.
        let mut known = types.iter().copied().filter(|t| *t != Type::Unknown);
        if let Some(first) = known.next()
            && known.all(|t| t == first)
        {
            let matching: Vec<usize> = left
                .iter()
                .filter(|c| (0..types.len()).all(|i| accepts(c.param(i), first)))
                .map(|c| c.index)
                .collect();
            if let [one] = matching.as_slice() {
                return Choice::One(*one);
            }
        }
    }
    // Overloads for inet, bit and similar types were added after the first release. They must not make a call
    // ambiguous that it accepted, such as `unnest($1)`.
    let before = left.len();
    left.retain(|c| !c.args.iter().any(|arg| matches!(arg, ArgType::Exact(Type::Builtin(_)))));
    if left.is_empty() || left.len() == before {
        Choice::Several
    } else {
        choose_with(&left, types, operator, has_cast, is_domain)
    }
}

/// Types of the parameters once polymorphic ones are resolved; `None` if they do not agree.
pub(crate) fn resolve_polymorphic(params: &[ArgType], types: &[Type]) -> Option<Vec<Type>> {
    let param = |i: usize| *params.get(i).or(params.last()).unwrap_or(&ArgType::Any);
    let mut element: Option<Type> = None;
    let mut merge = |ty: Type| -> bool {
        match element {
            None => element = Some(ty),
            Some(old) if old == ty => {}
            Some(old) => match common(&[old, ty]) {
                Some(both) => element = Some(both),
                None => return false,
            },
        }
        true
    };
    for (i, ty) in types.iter().enumerate() {
        if *ty == Type::Unknown {
            continue;
        }
        let fine = match param(i) {
            ArgType::AnyElement | ArgType::AnyNonArray | ArgType::AnyEnum => merge(*ty),
            ArgType::AnyArray => merge(ty.element()?),
            _ => true,
        };
        if !fine {
            return None;
        }
    }
    let family = sql_eval::function::range_family(params, types);
    if let Some(family) = family {
        // Unlike in PostgreSQL, an element is cast to the subtype: `numrange(1, 5) @> 2`.
        element.is_none_or(|ty| can_coerce(ty, family.element, Coercion::Implicit)).then_some(())?;
        element = Some(family.element);
    }
    types
        .iter()
        .enumerate()
        .map(|(i, ty)| match param(i) {
            ArgType::Exact(t) => Some(t),
            ArgType::AnyRange => Some(family?.range).filter(|own| ty == own || *ty == Type::Unknown),
            ArgType::AnyMultirange => {
                Some(family?.multirange).filter(|own| ty == own || *ty == Type::Unknown)
            }
            ArgType::Any => Some(if *ty == Type::Unknown { Type::Text } else { *ty }),
            ArgType::AnyElement | ArgType::AnyNonArray => Some(element.unwrap_or(Type::Text)),
            // An untyped NULL does not tell which enum is meant.
            ArgType::AnyEnum => element,
            ArgType::AnyArray => element.unwrap_or(Type::Text).array_of(),
        })
        .collect()
}

/// The result type for resolved parameter types.
pub(crate) fn result_type(ret: ReturnType, params: &[ArgType], types: &[Type]) -> Type {
    sql_eval::function::return_type(ret, params, types).unwrap_or(Type::Text)
}

/// The common type of several values (UNION, CASE, VALUES …), or `None`. Unknown types do not count. If all are
/// unknown, the common type is text.
pub(crate) fn common(types: &[Type]) -> Option<Type> {
    let mut found: Option<Type> = None;
    for ty in types.iter().copied().filter(|t| *t != Type::Unknown) {
        match found {
            None => found = Some(ty),
            Some(old) if old == ty => {}
            Some(old) if old.is_row() && ty.is_row() && (old == Type::Record || ty == Type::Record) => {
                found = Some(if old == Type::Record { ty } else { old });
            }
            Some(old) if earth::base_of(old) == earth::base_of(ty) => found = Some(earth::base_of(ty)),
            Some(old) if old.category() != ty.category() => return None,
            Some(old) => {
                if !old.is_preferred()
                    && can_coerce(old, ty, Coercion::Implicit)
                    && !can_coerce(ty, old, Coercion::Implicit)
                {
                    found = Some(ty);
                }
            }
        }
    }
    let found = found.unwrap_or(Type::Text);
    // A literal beside a domain gets the base type.
    let found = if types.contains(&Type::Unknown) { earth::base_of(found) } else { found };
    types.iter().all(|t| can_coerce(*t, found, Coercion::Implicit)).then_some(found)
}

impl Binder<'_> {
    /// The common type, or 42804 `{what} types … cannot be matched`.
    pub(crate) fn common_type(&self, exprs: &[(&Expr, Pos)], what: &str) -> Result<Type> {
        let types: Vec<Type> = exprs.iter().map(|(e, _)| e.ty()).collect();
        if let Some(ty) = common(&types) {
            return Ok(ty);
        }
        let mut first: Option<Type> = None;
        for (expr, pos) in exprs {
            let ty = expr.ty();
            if ty == Type::Unknown {
                continue;
            }
            match first {
                None => first = Some(ty),
                Some(old) => match self.common_of(old, ty) {
                    Some(both) => first = Some(both),
                    None => {
                        return Err(Error::new(
                            sqlstate::DATATYPE_MISMATCH,
                            format!("{what} types {old} and {ty} cannot be matched"),
                        )
                        .at(*pos as usize));
                    }
                },
            }
        }
        Ok(first.unwrap_or(Type::Text))
    }

    /// The modifier of an expression's value, -1 if it is not known.
    pub(crate) fn typmod(&self, expr: &Expr) -> i32 {
        match expr {
            Expr::Column(id, _) => self.cols.get(*id as usize).map_or(-1, |c| c.ty.typmod),
            Expr::Cast { to, .. } => to.typmod,
            Expr::Param(at, _) => {
                let declared = self.routine.variables.and_then(|variables| variables.declared(*at));
                declared.map_or(-1, |ty| ty.without_modifier().typmod)
            }
            Expr::Coalesce(items, ty) => self.same_typmod(items.iter(), *ty),
            Expr::MinMax { args, ty, .. } => self.same_typmod(args.iter(), *ty),
            Expr::Case { whens, otherwise, ty } => match (whens.as_slice(), otherwise) {
                // NULLIF
                ([(Expr::Call { args, .. }, Expr::Const(Datum::Null, _))], Some(value))
                    if args.first().is_some_and(|first| crate::logical::same_expr(first, value)) =>
                {
                    self.typmod(value).max(-1)
                }
                (_, Some(e)) => {
                    self.same_typmod(whens.iter().map(|w| &w.1).chain(std::iter::once(&**e)), *ty)
                }
                (_, None) => -1,
            },
            Expr::Array(items, _) => items.first().map_or(-1, |first| {
                let ty = ColumnType::with_typmod(first.ty(), self.same_typmod(items.iter(), first.ty()));
                if !self.keeps_domains() {
                    return ty.typmod.max(-1);
                }
                // Members that are arrays add a dimension, and the result does not have their own domain.
                ty.element().unwrap_or(ty).typmod
            }),
            Expr::Call { function, args, ty } if function.name == sql_eval::routine::NAME => {
                self.routine_result(args, *ty).typmod
            }
            Expr::Call { function, args, ty }
                if function.oid != 0 && matches!(function.ret, ReturnType::AnyArray) =>
            {
                self.polymorphic_result(function.args, function.ret, args, *ty).typmod
            }
            Expr::Subscript { array, .. } | Expr::Slice { array, .. } => {
                self.column_type(array).element().map_or(-1, |element| element.typmod)
            }
            Expr::Field(row, at, _) => {
                let field = row.ty().composite().and_then(|found| found.fields().get(*at as usize));
                field.map_or(-1, |field| field.ty.typmod)
            }
            other if let Some(collated) = sql_eval::collation::calls::as_collated(other) => {
                self.typmod(collated.value)
            }
            other => sql_eval::domains::as_check_call(other).map_or(-1, |call| call.to.typmod),
        }
    }

    fn same_typmod<'e>(&self, mut items: impl Iterator<Item = &'e Expr>, ty: Type) -> i32 {
        let Some(first) = items.next() else { return -1 };
        let typmod = self.typmod(first);
        let same = first.ty() == ty && items.all(|e| e.ty() == ty && self.typmod(e) == typmod);
        if same { typmod } else { -1 }
    }

    pub(crate) fn column_type(&self, expr: &Expr) -> ColumnType {
        ColumnType::with_typmod(expr.ty(), self.typmod(expr))
    }

    /// Converts an expression to the target type. `None` if there is no such coercion.
    pub(crate) fn try_coerce(
        &mut self,
        expr: Expr,
        pos: Pos,
        to: ColumnType,
        how: Coercion,
    ) -> Result<Option<Expr>> {
        if to.has_domains() {
            return self.coerce_to_domains(expr, pos, to, how);
        }
        self.coerce_to_base(expr, pos, to, how)
    }

    /// [`Binder::try_coerce`] without the checks of domains.
    pub(super) fn coerce_to_base(
        &mut self,
        expr: Expr,
        pos: Pos,
        to: ColumnType,
        how: Coercion,
    ) -> Result<Option<Expr>> {
        let explicit = how == Coercion::Explicit;
        let expr =
            if to.ty.is_row() && expr.ty() != to.ty { super::composite::untyped_row(expr) } else { expr };
        let from = expr.ty();
        if let (Expr::Row(items, _), Some(composite)) = (&expr, to.ty.composite()) {
            return self.row_to_composite(items.clone(), pos, composite, how).map(Some);
        }
        match expr {
            Expr::Const(Datum::Null, Type::Unknown) => {
                let null = Expr::Const(Datum::Null, to.ty);
                return Ok(Some(if explicit { self.with_typmod(null, to, explicit, how) } else { null }));
            }
            Expr::Const(Datum::Text(text), Type::Unknown) => {
                if let Type::Enum(found) = to.ty {
                    self.depend_on_type(DescriptorId(found.definition().oid));
                }
                if how == Coercion::Implicit {
                    self.note_cast(pos, to.ty, true);
                }
                // An old definition gets the text of the value in its place.
                self.note_if_momentary(&text, to.ty);
                let text = self.literal_text(text, to, pos);
                // As in PostgreSQL, a value that only exceeds its modifier has no position.
                let is_valid = || to.typmod >= 0 && self.literal(&text, to.ty.into(), explicit).is_ok();
                let literal = self
                    .literal(&text, to, explicit)
                    .map_err(|e| if is_valid() { e } else { e.at(pos as usize) })?;
                self.use_search_object(&literal, pos);
                self.note_labels(&literal, &text, pos);
                return Ok(Some(literal));
            }
            Expr::Param(i, Type::Unknown) => {
                // Another use of the parameter may have given it a type already.
                if let Some(ty) =
                    self.params.get(i as usize).copied().flatten().filter(|t| *t != Type::Unknown)
                {
                    return self.try_coerce(Expr::Param(i, ty), pos, to, how);
                }
                let ty = if to.ty == Type::Unknown { Type::Text } else { to.ty };
                self.set_param(i, ty);
                self.uses.inferred_params.push(InferredParam {
                    index: i,
                    ty: ColumnType { ty, ..to },
                    explicit,
                });
                return Ok(Some(self.with_typmod(Expr::Param(i, ty), to, explicit, how)));
            }
            _ => {}
        }
        if from == to.ty {
            catalog::system_rows::require_same_version(from, to.ty)?;
            if explicit && to.typmod == -1 && self.domain_oid(&expr).is_some() {
                // The value no longer has its domain.
                return Ok(Some(Expr::Cast { expr: Box::new(expr), to, explicit }));
            }
            return Ok(Some(self.with_typmod(expr, to, explicit, how)));
        }
        if let Some(cast) = self.user_cast(from, to.ty, how) {
            return self.apply_user_cast(&cast, expr, to, how).map(Some);
        }
        self.refuse_element_cast(from, to.ty, how)?;
        if !can_coerce(from, to.ty, how) {
            // Array constants with unknown elements have been resolved before.
            return Ok(None);
        }
        if how == Coercion::Implicit && matches!(expr, Expr::Const(..) | Expr::Column(..)) {
            self.note_cast(pos, to.ty, matches!(expr, Expr::Const(..)));
        }
        Ok(Some(Expr::Cast { expr: Box::new(expr), to, explicit }))
    }

    pub(super) fn with_typmod(&self, expr: Expr, to: ColumnType, explicit: bool, how: Coercion) -> Expr {
        if to.typmod < 0 || how == Coercion::Implicit || self.typmod(&expr) == to.typmod {
            return expr;
        }
        Expr::Cast { expr: Box::new(expr), to, explicit }
    }

    /// A quoted literal as a value of a type.
    pub(crate) fn literal(&self, text: &str, to: ColumnType, explicit: bool) -> Result<Expr> {
        match to.ty {
            Type::Unknown => return Ok(Expr::Const(Datum::Text(text.into()), Type::Unknown)),
            // Names in the catalog are looked up when the statement runs.
            object if object.is_object() => {
                if let Ok(oid) = text.parse::<u32>() {
                    return Ok(Expr::Const(Datum::Oid(oid), to.ty));
                }
                // As constants these can be used in indexes.
                if matches!(object, Type::RegConfig | Type::RegDictionary) {
                    // The names in stored text were checked when it was written.
                    if self.path.is_none() && !self.stored_text {
                        catalog::text_search::require_usage(self.catalog, text)?;
                    }
                    let oid = catalog::text_search::find(self.catalog, &self.search_path(), object, text)?;
                    return Ok(Expr::Const(Datum::Oid(oid), object));
                }
                // A default holds OIDs: they stay the same when objects are renamed.
                let is_default = self.levels.last().is_some_and(|level| level.clause == Clause::Default);
                if to.ty == Type::RegClass
                    && is_default
                    && !self.stored_text
                    && !self.names_new_relation(text)
                {
                    let found = self.ctx.session.call("regclassin", &[Datum::text(text)])?;
                    return Ok(Expr::Const(found, to.ty));
                }
                return Ok(Expr::Cast {
                    expr: Box::new(Expr::Const(Datum::Text(text.into()), Type::Text)),
                    to,
                    explicit: true,
                });
            }
            nested
                if datum::text::objects::reads_names(nested)
                    && (!datum::text::objects::has_names(nested)
                        || datum::text::from_text(text, to, self.ctx.settings).is_err()) =>
            {
                let expr = Box::new(Expr::Const(Datum::text(text), Type::Text));
                return Ok(Expr::Cast { expr, to, explicit: true });
            }
            Type::Record | Type::Void => {
                return Err(Error::new(
                    sqlstate::FEATURE_NOT_SUPPORTED,
                    "input of anonymous composite types is not implemented",
                ));
            }
            _ => {}
        }
        self.note_if_momentary(text, to.ty);
        let plain = self.semantics.scope(|| read_literal(text, to, self.ctx.settings))?;
        let value = if to.typmod >= 0 { cast::apply_typmod(plain, to, explicit)? } else { plain };
        Ok(if to.typmod >= 0 && explicit {
            // Keeps the modifier known; folding takes the cast away.
            Expr::Cast { expr: Box::new(Expr::Const(value, to.ty)), to, explicit }
        } else {
            Expr::Const(value, to.ty)
        })
    }

    /// [`Binder::try_coerce`] for operands and arguments. The choice of the overload has checked that the coercion
    /// exists.
    pub(crate) fn coerce(&mut self, expr: Expr, pos: Pos, to: Type) -> Result<Expr> {
        let from = expr.ty();
        match self.try_coerce(expr, pos, ColumnType::plain(to), Coercion::Implicit)? {
            Some(found) => Ok(found),
            None => Err(Error::new(sqlstate::CANNOT_COERCE, format!("cannot cast type {from} to {to}"))
                .at(pos as usize)),
        }
    }

    /// Coerces a condition to boolean. The error is 42804 `argument of WHERE must be type boolean, not type integer`.
    pub(crate) fn coerce_bool(&mut self, expr: Expr, pos: Pos, what: &str) -> Result<Expr> {
        self.coerce_to(expr, pos, Type::Bool, what)
    }

    /// Coerces to the type that a clause requires.
    pub(crate) fn coerce_to(&mut self, expr: Expr, pos: Pos, ty: Type, what: &str) -> Result<Expr> {
        let from = expr.ty();
        let how = if ty == Type::Bool { Coercion::Implicit } else { Coercion::Assignment };
        match self.try_coerce(expr, pos, ColumnType::plain(ty), how)? {
            Some(found) => Ok(found),
            None => Err(Error::new(
                sqlstate::DATATYPE_MISMATCH,
                format!("argument of {what} must be type {ty}, not type {from}"),
            )
            .at(pos as usize)),
        }
    }

    /// Turns a value whose type is still unknown into text.
    pub(crate) fn resolve_unknown(&mut self, expr: Expr) -> Result<Expr> {
        if expr.ty() == Type::Unknown { self.coerce(expr, NO_POS, Type::Text) } else { Ok(expr) }
    }

    /// Coerces a value that is stored in a column.
    pub(crate) fn coerce_assignment(
        &mut self,
        expr: Expr,
        pos: Pos,
        to: ColumnType,
        column: &str,
    ) -> Result<Expr> {
        let from = expr.ty();
        match self.try_coerce(expr, pos, to, Coercion::Assignment)? {
            Some(found) => Ok(found),
            None => Err(Error::new(
                sqlstate::DATATYPE_MISMATCH,
                format!(
                    "column \"{column}\" is of type {} but expression is of type {from}",
                    self.catalog.type_name(to)
                ),
            )
            .hint("You will need to rewrite or cast the expression.")
            .at(pos as usize)),
        }
    }
}
