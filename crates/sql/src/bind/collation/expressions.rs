//! Applies collations to expressions: comparisons, functions that compare, and functions that change case.

use catalog::DescriptorId;
use datum::collation::{Collation, key};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use sql_eval::aggregate::{AggregateCall, AggregateKind};
use sql_eval::collation::calls::{self, KeyOrder};
use sql_eval::function::{self, Comparison, Function};
use sql_eval::{Expr, routine};

use super::derivation::{Derivation, Purpose};
use super::{Lowering, domain_collation, indeterminate};
use crate::bind::expr::repeated::is_large;
use crate::bind::order_keys;
use crate::logical::{same_expr, volatile};
use crate::stack::with_stack;

impl Lowering<'_> {
    /// The expression as it is evaluated, and its collation.
    pub(super) fn expr(&mut self, e: &Expr) -> Result<(Expr, Derivation)> {
        if let Expr::Column(id, _) = e {
            let own = self.of_column(*id);
            return Ok((e.clone(), if self.projected.contains(id) { own.as_column() } else { own }));
        }
        if let Some(collated) = calls::as_collated(e) {
            let derived = if collated.is_explicit { Derivation::Explicit } else { Derivation::Implicit };
            return Ok((with_stack(|| self.expr(collated.value))?.0, derived(collated.collation)));
        }
        let (mut inputs, mut failed) = (Vec::new(), None);
        let outer_operand = matches!(e, Expr::Case { .. }).then(|| self.operand.clone());
        let mut rebuilt = e.map_children(&mut |child| match with_stack(|| self.expr(child)) {
            Ok((lowered, derivation)) => {
                inputs.push(derivation);
                lowered
            }
            Err(error) => {
                failed.get_or_insert(error);
                Expr::bool(false)
            }
        });
        failed.map_or(Ok(()), Err)?;
        if let Some(outer) = outer_operand {
            self.operand = outer;
        }
        if let Expr::Call { function, args, .. } = &mut rebuilt {
            self.pass_collation(function.name, args, &mut inputs)?;
        }
        let derivation = self.derived(e, &inputs)?;
        Ok((self.applied(&rebuilt, &inputs)?.unwrap_or(rebuilt), derivation))
    }

    /// If this is the call of a routine, gives it the collation of its arguments. `inputs` then lose the call's header.
    pub(super) fn pass_collation(
        &self,
        name: &str,
        args: &mut [Expr],
        inputs: &mut Vec<Derivation>,
    ) -> Result<()> {
        if name != routine::NAME {
            return Ok(());
        }
        inputs.drain(..routine::HEADER.min(inputs.len()));
        // A user's aggregate gets its arguments as the fields of an array of rows.
        let callee = routine::parts(args).and_then(|(id, ..)| self.catalog.routine_by_id(DescriptorId(id)));
        if callee.is_some_and(|callee| callee.aggregate.is_some())
            && let Some(Derivation::Fields(fields)) = inputs.last().cloned()
        {
            *inputs = fields.to_vec();
        }
        let is_plain = |own: &Collation| {
            own.is_default()
                || (self.default.is_none() && own.is_bytewise() && own.rules().case().is_simple())
        };
        if let Some(collation) = self.merged(false, inputs)?.collation().filter(|own| !is_plain(own)) {
            routine::set_collation(args, collation.oid());
        }
        Ok(())
    }

    /// Applies the collations within an expression whose own one does not matter.
    pub(super) fn lower(&mut self, e: &mut Expr) -> Result<Derivation> {
        let (lowered, derivation) = self.expr(e)?;
        *e = lowered;
        Ok(derivation)
    }

    /// Turns an expression into what rows are sorted or grouped by. Returns whether that is a collation key.
    pub(super) fn key(&mut self, e: &mut Expr, purpose: Purpose) -> Result<bool> {
        let read = self.lower(e)?;
        // ORDER BY reads the select list of its own query, where a conflict still counts.
        let derivation = match (&*e, &read) {
            (Expr::Column(id, _), Derivation::None) => self.of_column(*id),
            _ => read,
        };
        let order = self.key_order(e.ty(), &derivation, purpose)?;
        if purpose == Purpose::Order && order_keys::needs_key(e, self.default) {
            *e = order_keys::key_of(e.clone(), self.default);
        }
        Ok(order.map(|order| *e = order.key(e.clone())).is_some())
    }

    /// [`Lowering::order`] for a sort or a grouping, where a conflict is 42P21.
    pub(super) fn key_order(
        &self,
        ty: Type,
        derivation: &Derivation,
        purpose: Purpose,
    ) -> Result<Option<KeyOrder>> {
        if let Derivation::Conflict(first, second) = derivation {
            return Err(self.mismatch("implicit", *first, *second).hint(
                "You can choose the collation by applying the COLLATE clause to one or both expressions.",
            ));
        }
        self.order(ty, derivation, purpose)
    }

    fn derived(&mut self, e: &Expr, inputs: &[Derivation]) -> Result<Derivation> {
        Ok(match (e, inputs) {
            (Expr::Row(..), _) => Derivation::Fields(inputs.into()),
            (Expr::Field(_, at, _), [Derivation::Fields(fields)]) if (*at as usize) < fields.len() => {
                fields[*at as usize].clone()
            }
            _ if let Some(collation) = domain_collation(e, self.catalog) => Derivation::Implicit(collation),
            (Expr::Call { function, .. }, [operand]) if function.name == "case_operand" => {
                self.operand = operand.clone();
                Derivation::None
            }
            (Expr::Call { function, .. }, []) if function.name == "case_value" => self.operand.clone(),
            // The fields of a routine's result are not those of its arguments.
            (Expr::Call { function, ty: Type::Record, .. }, _) if function.name == routine::NAME => {
                self.of_type(Type::Record.into())
            }
            _ => self.of_result(e.ty(), inputs)?,
        })
    }

    /// What takes the place of a node whose operands have these collations. `None` if it stays.
    fn applied(&self, e: &Expr, inputs: &[Derivation]) -> Result<Option<Expr>> {
        let order = |operand: &Expr, purpose: Purpose| {
            let ty = operand.ty();
            self.order(ty, &self.merged(ty.innermost().is_row(), inputs)?, purpose)
        };
        let compared = |operand: &Expr, purpose| Ok(order(operand, purpose)?.and_then(|order| order.test(e)));
        match e {
            Expr::IsDistinct { right, .. } if matches!(**right, Expr::Const(Datum::Null, _)) => Ok(None),
            Expr::IsDistinct { left, .. } | Expr::In { left, .. } => compared(left, Purpose::Equality),
            Expr::AnyAll { left, function, .. } => match purpose_of(function) {
                Some(purpose) => compared(left, purpose),
                None => refuse_search(function, self.merged(false, inputs)?.collation()).map(|()| None),
            },
            Expr::MinMax { greatest, args, ty } => Ok(order(e, Purpose::Order)?.map(|order| {
                let args = args.iter().map(|arg| order.key(arg.clone())).collect();
                calls::value_of_key(Expr::MinMax { greatest: *greatest, args, ty: key::type_for(*ty) }, *ty)
            })),
            Expr::Call { function, args, ty } if let Some(first) = args.first() => {
                match (purpose_of(function), compares_inside(function.name)) {
                    (Some(purpose), _) => compared(first, purpose),
                    (_, Some(purpose)) => {
                        Ok(order(first, purpose)?.map(|order| over_keys(function, args, *ty, &order)))
                    }
                    _ if first.ty().is_collatable() => self.text_function(e, &self.merged(false, inputs)?),
                    _ => Ok(None),
                }
            }
            _ => Ok(None),
        }
    }

    /// A function of text that does not compare whole values.
    fn text_function(&self, call: &Expr, derivation: &Derivation) -> Result<Option<Expr>> {
        let Expr::Call { function, args, .. } = call else { return Ok(None) };
        let collation = derivation.collation();
        refuse_search(function, collation)?;
        if function.name == "pg_collation_for" {
            let name = collation.and_then(|own| self.catalog.collation_name(DescriptorId(own.oid())));
            return Ok(Some(Expr::Const(name.map_or(Datum::Null, Datum::text), Type::Text)));
        }
        let is_case = calls::case_of(function.name).is_some() && args[0].ty() == Type::Text;
        let Some(collation) = collation else {
            let message =
                format!("could not determine which collation to use for {}() function", function.name);
            return if is_case { Err(indeterminate(message)) } else { Ok(None) };
        };
        let case = collation.rules().case();
        // The locale C of a database has Unicode's case, as it has had in all releases.
        if case.is_simple() || (case.is_ascii() && collation.is_default()) {
            return Ok(None);
        }
        Ok(match (function.operator, args.as_slice()) {
            (_, [text]) if is_case => Some(calls::with_case(function.name, text.clone(), collation)),
            (Some(symbol @ ("~~*" | "!~~*")), [text, pattern])
                if text.ty() == Type::Text && (case.is_ascii() || case.has_own_lower_case()) =>
            {
                let lowered = [text, pattern].map(|part| calls::with_case("lower", part.clone(), collation));
                let like = function::operator(symbol.trim_end_matches('*'), Some(Type::Text), Type::Text);
                let like = like.map(|like| Expr::call(like.function, lowered.into()));
                // What matches by ASCII also does by Unicode, and that test can use an index of trigrams.
                let is_narrower = case.is_ascii() && symbol == "~~*" && !volatile(call) && !is_large(call);
                like.map(|like| if is_narrower { Expr::And(vec![call.clone(), like]) } else { like })
            }
            _ => None,
        })
    }

    /// Applies collations to a call of an aggregate. Returns the collation of its result, and whether the call now
    /// gives the key of that result.
    pub(super) fn aggregate(&mut self, call: &mut AggregateCall) -> Result<(Derivation, bool)> {
        let mut inputs = call.args.iter_mut().map(|arg| self.lower(arg)).collect::<Result<Vec<_>>>()?;
        call.filter.iter_mut().try_for_each(|filter| self.lower(filter).map(drop))?;
        if call.function.is_hypothetical() {
            for ((arg, (sorted, ..)), input) in call.args.iter_mut().zip(&mut call.order_by).zip(inputs) {
                let both = [input, self.lower(sorted)?];
                let order =
                    self.key_order(sorted.ty(), &self.of_result(sorted.ty(), &both)?, Purpose::Order)?;
                if order_keys::needs_key(sorted, self.default) {
                    *arg = order_keys::key_of(arg.clone(), self.default);
                    *sorted = order_keys::key_of(sorted.clone(), self.default);
                }
                if let Some(order) = order {
                    (*arg, *sorted) = (order.key(arg.clone()), order.key(sorted.clone()));
                }
            }
            return Ok((Derivation::None, false));
        }
        let result = self.of_result(call.ty, &inputs)?;
        let mut has_keys = false;
        for (sorted, ..) in &mut call.order_by {
            has_keys |= self.key(sorted, Purpose::Order)?;
        }
        use AggregateKind::{Count, Max, Min, Mode, PercentileDisc};
        if let (Min | Max | Mode | PercentileDisc, Some(value)) = (call.function.kind, call.args.last_mut()) {
            let Some(order) =
                self.order(value.ty(), &inputs.pop().unwrap_or(Derivation::None), Purpose::Order)?
            else {
                return Ok((result, false));
            };
            (*value, call.ty) = (order.key(value.clone()), key::type_for(call.ty));
            let types: Vec<Type> = call.args.iter().map(Expr::ty).collect();
            call.function = function::aggregate(call.function.name, &types).unwrap_or(call.function);
            return Ok((result, true));
        }
        if call.distinct {
            let purpose = if call.function.kind == Count { Purpose::Equality } else { Purpose::Order };
            let mut keys = Vec::with_capacity(inputs.len());
            for (arg, input) in call.args.iter().zip(&inputs) {
                let order = self.key_order(arg.ty(), input, purpose)?;
                has_keys |= order.is_some();
                keys.push(order.map_or_else(|| arg.clone(), |order| order.key(arg.clone())));
            }
            keys.retain(|key| has_keys && !call.order_by.iter().any(|(known, ..)| same_expr(known, key)));
            call.order_by.extend(keys.into_iter().map(|key| (key, false, false)));
        }
        Ok((result, false))
    }
}

fn purpose_of(function: &Function) -> Option<Purpose> {
    Some(match function.comparison? {
        Comparison::Eq | Comparison::Ne => Purpose::Equality,
        _ => Purpose::Order,
    })
}

/// For the functions whose code compares the values that they get, of any type.
fn compares_inside(name: &str) -> Option<Purpose> {
    match name {
        "array_position" | "array_positions" | "array_remove" | "array_replace" | "arraycontained"
        | "arraycontains" | "arrayoverlap" => Some(Purpose::Equality),
        "array_sort" | "array_larger" | "array_smaller" | "bpchar_larger" | "bpchar_smaller"
        | "text_larger" | "text_smaller" | "btarraycmp" | "btrecordcmp" | "btnamecmp" | "bttextcmp"
        | "width_bucket" => Some(Purpose::Order),
        _ => None,
    }
}

/// One of those functions over the keys of its arguments.
pub(in crate::bind) fn over_keys(
    function: &'static Function,
    args: &[Expr],
    ty: Type,
    order: &KeyOrder,
) -> Expr {
    let has_text = |ty: Type| ty.is_collatable() || ty.innermost().is_row();
    let args = args.iter().map(|arg| if has_text(arg.ty()) { order.key(arg.clone()) } else { arg.clone() });
    let call = Expr::Call { function, args: args.collect(), ty: key::type_for(ty) };
    if has_text(ty) { calls::value_of_key(call, ty) } else { call }
}

/// Returns 0A000 for a search within a text in a nondeterministic collation, where a part can equal a text of any
/// length.
fn refuse_search(function: &Function, collation: Option<Collation>) -> Result<()> {
    if collation.is_none_or(Collation::is_deterministic) {
        return Ok(());
    }
    let what = match (function.operator, function.name) {
        (Some("~~" | "!~~"), _) | (_, "like" | "notlike") => "LIKE",
        (Some("~~*" | "!~~*"), _) => "ILIKE",
        (Some("~" | "!~" | "~*" | "!~*"), _) => "regular expressions",
        (_, name) if name.starts_with("regexp_") => "regular expressions",
        (_, "position" | "strpos" | "replace" | "split_part" | "starts_with" | "string_to_array") => {
            "substring searches"
        }
        _ => return Ok(()),
    };
    let message = format!("nondeterministic collations are not supported for {what}");
    Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message))
}
