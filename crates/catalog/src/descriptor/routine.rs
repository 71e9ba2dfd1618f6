//! [`RoutineDescriptor`]: a function or procedure that a user has created.

use datum::builtin::range;
use datum::volatility::Volatility;
use datum::{ColumnType, Type};

use super::DescriptorId;

/// A function or procedure.
#[derive(Clone, Debug, PartialEq)]
pub struct RoutineDescriptor {
    /// Its id, also its OID in pg_proc.
    pub id: DescriptorId,
    /// Its database.
    pub database: DescriptorId,
    /// Its schema.
    pub schema: DescriptorId,
    /// Its name. Overloads share it.
    pub name: String,
    /// Owning role.
    pub owner: String,
    /// Function or procedure.
    pub kind: RoutineKind,
    /// The language of its body.
    pub language: Language,
    /// All parameters, then the columns of RETURNS TABLE.
    pub params: Vec<Parameter>,
    /// The type of its result, or of each row of its result.
    pub returns: RoutineType,
    /// SETOF or TABLE.
    pub set: bool,
    /// Its source.
    pub body: String,
    /// The body is `RETURN …` or `BEGIN ATOMIC … END` as in the SQL standard, and not a string.
    pub has_standard_body: bool,
    /// The objects that its signature, its defaults and a standard body refer to.
    pub depends_on: Vec<DescriptorId>,
    /// The declared volatility.
    pub volatility: Volatility,
    /// It is not called if an argument is NULL.
    pub strict: bool,
    /// It runs with the privileges of its owner.
    pub security_definer: bool,
    /// LEAKPROOF. The optimiser does not rely on it.
    pub leakproof: bool,
    /// PARALLEL, as the letter in pg_proc.
    pub parallel: u8,
    /// COST
    pub cost: f32,
    /// ROWS
    pub rows: f32,
    /// The SET clauses: name and value.
    pub settings: Vec<(String, String)>,
    /// The definition of an aggregate, which has no body.
    pub aggregate: Option<Aggregate>,
}

/// How an aggregate computes its result.
#[derive(Clone, Debug, PartialEq)]
pub struct Aggregate {
    /// STYPE
    pub state: RoutineType,
    /// INITCOND
    pub initial: Option<String>,
    /// SFUNC
    pub transition: SupportFunction,
    /// FINALFUNC
    pub finish: Option<SupportFunction>,
    /// FINALFUNC_EXTRA
    pub finish_extra: bool,
}

/// A function of an aggregate.
#[derive(Clone, Debug, PartialEq)]
pub struct SupportFunction {
    /// Its OID in pg_proc.
    pub oid: u32,
    /// The name of a built-in function; empty for a user's.
    pub name: String,
}

/// How a routine is called.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoutineKind {
    /// In an expression.
    Function,
    /// By CALL.
    Procedure,
    /// Over the rows of a group or a window.
    Aggregate,
}

/// The language of a routine's body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Language {
    /// SQL statements.
    Sql,
    /// PL/pgSQL.
    PlPgSql,
    /// Code that is built in, which the body names. Only the functions of [`crate::tablefunc`] have it.
    C,
}

/// A parameter of a routine.
#[derive(Clone, Debug, PartialEq)]
pub struct Parameter {
    /// Its name; empty if it has none.
    pub name: String,
    /// Its direction.
    pub mode: Mode,
    /// Its type. That of a VARIADIC parameter is the array.
    pub ty: RoutineType,
    /// The text of its default.
    pub default: Option<String>,
}

/// The direction of a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// IN
    In,
    /// OUT
    Out,
    /// INOUT
    InOut,
    /// VARIADIC
    Variadic,
    /// A column of RETURNS TABLE.
    Table,
}

/// The declared type of a parameter or result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoutineType {
    /// This type or domain, without a modifier.
    Exact(ColumnType),
    /// The result of a trigger function.
    Trigger,
    /// The result of the function of an event trigger.
    EventTrigger,
    /// It depends on the arguments of a call.
    Polymorphic(Polymorphic),
}

/// A polymorphic type. The number is its OID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Polymorphic {
    /// anyelement
    Element = 2283,
    /// anyarray
    Array = 2277,
    /// anynonarray
    NonArray = 2776,
    /// anyenum
    Enum = 3500,
    /// anyrange
    Range = 3831,
    /// anymultirange
    Multirange = 4537,
    /// anycompatible
    Compatible = 5077,
    /// anycompatiblearray
    CompatibleArray = 5078,
    /// anycompatiblenonarray
    CompatibleNonArray = 5079,
}

impl RoutineDescriptor {
    /// A volatile function without parameters or result, which is not in the catalog.
    pub fn new(name: impl Into<String>, language: Language, body: impl Into<String>) -> RoutineDescriptor {
        RoutineDescriptor {
            id: DescriptorId(0),
            database: DescriptorId(0),
            schema: DescriptorId(0),
            name: name.into(),
            owner: String::new(),
            kind: RoutineKind::Function,
            language,
            params: Vec::new(),
            returns: RoutineType::of(Type::Void),
            set: false,
            body: body.into(),
            has_standard_body: false,
            depends_on: Vec::new(),
            volatility: Volatility::Volatile,
            strict: false,
            security_definer: false,
            leakproof: false,
            parallel: b'u',
            cost: 100.0,
            rows: 0.0,
            settings: Vec::new(),
            aggregate: None,
        }
    }

    /// The parameters that take a value. Their types distinguish overloads.
    pub fn inputs(&self) -> impl Iterator<Item = &Parameter> {
        self.params.iter().filter(|param| param.mode.is_input())
    }

    /// The parameters that make up the result.
    pub fn outputs(&self) -> impl Iterator<Item = &Parameter> {
        self.params.iter().filter(|param| param.mode.is_output())
    }

    /// Whether a call has an argument for this parameter. CALL has one for an OUT parameter too.
    pub fn takes(&self, param: &Parameter) -> bool {
        param.mode.is_input() || self.kind == RoutineKind::Procedure
    }

    /// What a declared type means in a call. `args` has the type of each parameter that the call passes.
    pub fn resolve(&self, ty: RoutineType, args: &[Option<Type>]) -> Option<Type> {
        let RoutineType::Polymorphic(wanted) = ty else { return ty.exact() };
        self.params.iter().zip(args).find_map(|(param, arg)| match param.ty {
            RoutineType::Polymorphic(own) if own.determines(wanted) => wanted.given(own, (*arg)?),
            _ => None,
        })
    }

    /// The objects that cannot be dropped without it.
    pub fn dependencies(&self) -> Vec<DescriptorId> {
        let types =
            self.params.iter().map(|param| param.ty).chain([self.returns]).filter_map(RoutineType::declared);
        let types = types.filter_map(crate::user_type_id);
        let mut all: Vec<DescriptorId> = types.chain(self.depends_on.iter().copied()).collect();
        all.retain(|id| id.0 >= super::FIRST_USER_ID);
        all.sort_unstable();
        all.dedup();
        all
    }

    /// Whether both have the same input types.
    pub fn has_inputs_of(&self, other: &RoutineDescriptor) -> bool {
        self.inputs().map(|param| param.ty.oid()).eq(other.inputs().map(|param| param.ty.oid()))
    }

    /// Its name and input types, as messages show them: `f(integer,text)`.
    pub fn signature(&self) -> String {
        let types: Vec<String> = self.inputs().map(|param| param.ty.to_string()).collect();
        format!("{}({})", sql_eval::deparse::quote_name(&self.name), types.join(","))
    }
}

impl RoutineKind {
    /// What messages call it.
    pub fn noun(self) -> &'static str {
        match self {
            RoutineKind::Function => "function",
            RoutineKind::Procedure => "procedure",
            RoutineKind::Aggregate => "aggregate",
        }
    }
}

impl Language {
    /// The language of this name.
    pub fn named(name: &str) -> Option<Language> {
        [Language::Sql, Language::PlPgSql, Language::C].into_iter().find(|language| language.name() == name)
    }

    /// Its name in pg_language.
    pub fn name(self) -> &'static str {
        match self {
            Language::Sql => "sql",
            Language::PlPgSql => "plpgsql",
            Language::C => "c",
        }
    }
}

impl Mode {
    /// All modes, with their letters in pg_proc. The letters are stored.
    pub const LETTERS: [(Mode, u8); 5] = [
        (Mode::In, b'i'),
        (Mode::Out, b'o'),
        (Mode::InOut, b'b'),
        (Mode::Variadic, b'v'),
        (Mode::Table, b't'),
    ];

    /// Its letter.
    pub fn letter(self) -> u8 {
        Mode::LETTERS.iter().find(|(mode, _)| *mode == self).map_or(0, |(_, letter)| *letter)
    }

    /// Whether the parameter takes a value.
    pub fn is_input(self) -> bool {
        matches!(self, Mode::In | Mode::InOut | Mode::Variadic)
    }

    /// Whether the parameter is a part of the result.
    pub fn is_output(self) -> bool {
        matches!(self, Mode::Out | Mode::InOut | Mode::Table)
    }
}

impl RoutineType {
    /// The types that only routines have, with their names.
    pub const PSEUDO: [(RoutineType, &str); 11] = [
        (RoutineType::Trigger, "trigger"),
        (RoutineType::EventTrigger, "event_trigger"),
        (RoutineType::Polymorphic(Polymorphic::Element), "anyelement"),
        (RoutineType::Polymorphic(Polymorphic::Array), "anyarray"),
        (RoutineType::Polymorphic(Polymorphic::NonArray), "anynonarray"),
        (RoutineType::Polymorphic(Polymorphic::Enum), "anyenum"),
        (RoutineType::Polymorphic(Polymorphic::Range), "anyrange"),
        (RoutineType::Polymorphic(Polymorphic::Multirange), "anymultirange"),
        (RoutineType::Polymorphic(Polymorphic::Compatible), "anycompatible"),
        (RoutineType::Polymorphic(Polymorphic::CompatibleArray), "anycompatiblearray"),
        (RoutineType::Polymorphic(Polymorphic::CompatibleNonArray), "anycompatiblenonarray"),
    ];

    /// Its OID in pg_type.
    pub fn oid(self) -> u32 {
        match self {
            RoutineType::Exact(ty) => ty.domain().unwrap_or(ty.ty.oid()),
            RoutineType::Trigger => 2279,
            RoutineType::EventTrigger => 3838,
            RoutineType::Polymorphic(which) => which as u32,
        }
    }

    /// Whether only a trigger or an event trigger can call a function with this result.
    pub fn is_trigger(self) -> bool {
        matches!(self, RoutineType::Trigger | RoutineType::EventTrigger)
    }

    /// A type that is not a domain.
    pub fn of(ty: Type) -> RoutineType {
        RoutineType::Exact(ColumnType::plain(ty))
    }

    /// The type of its values, unless it is a pseudo-type.
    pub fn exact(self) -> Option<Type> {
        self.declared().map(|ty| ty.ty)
    }

    /// The type or domain, unless it is a pseudo-type.
    pub fn declared(self) -> Option<ColumnType> {
        match self {
            RoutineType::Exact(ty) => Some(ty),
            _ => None,
        }
    }
}

impl std::fmt::Display for RoutineType {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            RoutineType::Exact(ty) => write!(f, "{}", ty.ty),
            _ => f.write_str(
                RoutineType::PSEUDO.iter().find(|(ty, _)| ty == self).map_or("", |(_, name)| name),
            ),
        }
    }
}

impl Polymorphic {
    /// Whether it belongs to the family of anycompatible, whose arguments are converted to a common type.
    pub fn is_compatible(self) -> bool {
        matches!(
            self,
            Polymorphic::Compatible | Polymorphic::CompatibleArray | Polymorphic::CompatibleNonArray
        )
    }

    /// Whether it is an array of its family's type.
    pub fn is_array(self) -> bool {
        matches!(self, Polymorphic::Array | Polymorphic::CompatibleArray)
    }

    /// Whether it is anyrange or anymultirange.
    pub fn is_range(self) -> bool {
        matches!(self, Polymorphic::Range | Polymorphic::Multirange)
    }

    /// Whether an argument of this type tells what the other one means. Several range types can have one subtype.
    pub fn determines(self, other: Polymorphic) -> bool {
        self.is_compatible() == other.is_compatible() && (self.is_range() || !other.is_range())
    }

    /// What it means if `known`, which determines it, means `ty`. `None` if `ty` does not fit.
    pub fn given(self, known: Polymorphic, ty: Type) -> Option<Type> {
        let element = match known {
            _ if known.is_range() => range::family(ty)?.element,
            _ if known.is_array() => ty.element()?,
            _ => ty,
        };
        match self {
            Polymorphic::Range => Some(range::family(ty)?.range),
            Polymorphic::Multirange => Some(range::family(ty)?.multirange),
            _ if self.is_array() => element.array_of(),
            _ => Some(element),
        }
    }
}
