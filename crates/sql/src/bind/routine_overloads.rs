//! Chooses among the routines of one name: arguments by position and by name, defaults, VARIADIC, polymorphic types.

use std::sync::Arc;

use catalog::{Mode, Parameter, Polymorphic, RoutineDescriptor, RoutineType};
use datum::Type;
use datum::builtin::range::{self, Family};
use sql_eval::function::ArgType;

use super::coerce::common;
use crate::parse::ast::FunctionCall;

/// A routine whose parameters fit the number and the names of a call's arguments.
pub(super) struct Overload {
    pub routine: Arc<RoutineDescriptor>,
    /// For each argument: the position of its parameter.
    pub places: Vec<usize>,
    /// For each argument: the type that it must have.
    pub declared: Vec<RoutineType>,
    /// The last arguments are the elements of the VARIADIC parameter.
    pub collects: bool,
    /// Another routine of its schema fits in the same way.
    pub is_ambiguous: bool,
}

impl Overload {
    fn new(routine: &Arc<RoutineDescriptor>, call: &FunctionCall) -> Option<Overload> {
        let taken: Vec<(usize, &Parameter)> =
            routine.params.iter().enumerate().filter(|(_, param)| routine.takes(param)).collect();
        let has_names = call.args.iter().any(|arg| arg.name.is_some());
        let variadic = taken.last().filter(|(_, param)| param.mode == Mode::Variadic && !call.variadic);
        if variadic.is_some() && has_names {
            return None;
        }
        let (mut places, mut declared, mut collects) = (Vec::new(), Vec::new(), false);
        for (at, arg) in call.args.iter().enumerate() {
            if let Some((place, param)) = variadic.filter(|_| at + 1 >= taken.len()) {
                collects = true;
                places.push(*place);
                declared.push(element_of(param.ty)?);
                continue;
            }
            let (place, param) = match &arg.name {
                Some(name) => taken.iter().find(|(_, param)| param.name == name.text.as_str())?,
                None => taken.get(at)?,
            };
            if places.contains(place) {
                return None;
            }
            places.push(*place);
            declared.push(param.ty);
        }
        let is_complete =
            taken.iter().all(|(place, param)| places.contains(place) || param.default.is_some());
        is_complete.then(|| Overload {
            routine: routine.clone(),
            places,
            declared,
            collects,
            is_ambiguous: false,
        })
    }

    /// The parameters as the choice of overloads needs them. [`PolymorphicTypes`] has checked the polymorphic ones.
    pub fn arg_types(&self) -> Vec<ArgType> {
        self.declared.iter().map(|ty| ty.exact().map_or(ArgType::Any, ArgType::Exact)).collect()
    }
}

pub(super) fn element_of(array: RoutineType) -> Option<RoutineType> {
    Some(match array {
        RoutineType::Polymorphic(Polymorphic::Array) => RoutineType::Polymorphic(Polymorphic::Element),
        RoutineType::Polymorphic(_) => RoutineType::Polymorphic(Polymorphic::Compatible),
        _ => RoutineType::Exact(array.declared()?.element()?),
    })
}

/// The routines that a call with arguments of these types may mean. Of those that need the same types, only the first in
/// the search path counts.
pub(super) fn overloads(
    routines: &[Arc<RoutineDescriptor>],
    call: &FunctionCall,
    types: &[Type],
) -> Vec<Overload> {
    let mut found: Vec<Overload> = Vec::new();
    for overload in routines.iter().filter_map(|routine| Overload::new(routine, call)) {
        if PolymorphicTypes::of(overload.declared.iter().copied().zip(types.iter().copied())).is_none() {
            continue;
        }
        match found.iter_mut().find(|other| other.declared == overload.declared) {
            None => found.push(overload),
            Some(other) if other.routine.schema != overload.routine.schema => {}
            Some(other) if other.collects == overload.collects => other.is_ambiguous = true,
            Some(other) if other.collects => *other = overload,
            Some(_) => {}
        }
    }
    found
}

/// What the polymorphic types mean in one call.
pub(super) struct PolymorphicTypes {
    element: Option<Type>,
    range: Option<Family>,
    compatible: Type,
}

impl PolymorphicTypes {
    /// From the declared and the actual type of each argument. `None` if they do not agree.
    pub fn of(args: impl Iterator<Item = (RoutineType, Type)>) -> Option<PolymorphicTypes> {
        let (mut element, mut range, mut compatible) = (None, None, Vec::new());
        let mut families = Vec::new();
        for (declared, actual) in args {
            let RoutineType::Polymorphic(which) = declared else { continue };
            families.push(which);
            if actual == Type::Unknown {
                continue;
            }
            let ty = Polymorphic::Element.given(which, actual)?;
            if which.is_range() {
                let family = range::family(actual)?;
                if *range.get_or_insert(family) != family || which.given(which, actual) != Some(actual) {
                    return None;
                }
            }
            if which.is_compatible() {
                compatible.push(ty);
            } else if *element.get_or_insert(ty) != ty {
                return None;
            }
        }
        let compatible = common(&compatible)?;
        let fits = |which: &Polymorphic| match which {
            Polymorphic::NonArray => element.is_none_or(|ty| ty.element().is_none()),
            Polymorphic::Enum => matches!(element, Some(Type::Enum(_))),
            Polymorphic::CompatibleNonArray => compatible.element().is_none(),
            _ => true,
        };
        families.iter().all(fits).then_some(PolymorphicTypes { element, range, compatible })
    }

    /// The type that a declared one means, if the arguments tell.
    pub fn ty(&self, declared: RoutineType) -> Option<Type> {
        match declared {
            RoutineType::Polymorphic(Polymorphic::Range) => Some(self.range?.range),
            RoutineType::Polymorphic(Polymorphic::Multirange) => Some(self.range?.multirange),
            RoutineType::Polymorphic(which) => {
                let element = if which.is_compatible() { self.compatible } else { self.element? };
                if which.is_array() { element.array_of() } else { Some(element) }
            }
            // The call fails when it runs.
            RoutineType::Trigger | RoutineType::EventTrigger => Some(Type::Void),
            _ => declared.exact(),
        }
    }
}
