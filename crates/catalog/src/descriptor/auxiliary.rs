//! [`AuxiliaryDescriptor`]: an operator, a cast, an event trigger, a statistics object, or an object of text search.
//!
//! These objects have no rows and no privileges. They share the code for names, owners, comments, drops and backups.

use datum::cast::CastContext;

use super::{DescriptorId, FIRST_USER_ID, RoutineType, StatisticsDefinition, TriggerMode, user_type_id};

/// An auxiliary object that a user has created.
#[derive(Clone, Debug, PartialEq)]
pub struct AuxiliaryDescriptor {
    /// Its id.
    pub id: DescriptorId,
    /// Its database.
    pub database: DescriptorId,
    /// Its schema. Casts and event triggers have none.
    pub schema: Option<DescriptorId>,
    /// Its name or symbol; empty for a cast.
    pub name: String,
    /// Owning role; empty for a cast, which belongs to the owners of its types.
    pub owner: String,
    /// What it is.
    pub definition: Auxiliary,
}

/// The definition of an auxiliary object.
#[derive(Clone, Debug, PartialEq)]
pub enum Auxiliary {
    /// An operator.
    Operator(OperatorDefinition),
    /// A cast.
    Cast(CastDefinition),
    /// A text search configuration: kinds of tokens in ascending order, each with the OID of a dictionary.
    Configuration(Vec<(u8, u32)>),
    /// A text search dictionary: the OID of its template, and its options.
    Dictionary(u32, Vec<(String, String)>),
    /// An event trigger.
    EventTrigger(EventTriggerDefinition),
    /// A statistics object.
    Statistics(StatisticsDefinition),
}

/// The kinds of auxiliary objects. The number is the OID of the system table that lists them, and is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AuxiliaryKind {
    /// pg_operator
    Operator = 2617,
    /// pg_cast
    Cast = 2605,
    /// pg_ts_config
    Configuration = 3602,
    /// pg_ts_dict
    Dictionary = 3600,
    /// pg_event_trigger
    EventTrigger = 3466,
    /// pg_statistic_ext
    Statistics = 3381,
}

/// An operator. It stands for a call of its function.
#[derive(Clone, Debug, PartialEq)]
pub struct OperatorDefinition {
    /// The types of its one or two operands.
    pub operands: Vec<RoutineType>,
    /// The OID of a user's or a built-in function.
    pub function: u32,
    /// What it tells PostgreSQL's optimiser. It is kept only for dumps.
    pub hints: OperatorHints,
}

/// The options of an operator that do not change its results.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OperatorHints {
    /// COMMUTATOR: a schema and a symbol. That operator need not exist.
    pub commutator: Option<(DescriptorId, String)>,
    /// NEGATOR, in the same way.
    pub negator: Option<(DescriptorId, String)>,
    /// RESTRICT: one of [`ESTIMATORS`], or 0.
    pub restrict: u32,
    /// JOIN, in the same way.
    pub join: u32,
    /// HASHES
    pub hashes: bool,
    /// MERGES
    pub merges: bool,
}

/// The names and OIDs of PostgreSQL's functions that estimate the selectivity of an operator. They cannot be called.
#[rustfmt::skip]
pub const ESTIMATORS: &[(&str, u32)] = &[
    ("eqsel", 101), ("eqjoinsel", 105), ("neqsel", 102), ("neqjoinsel", 106), ("scalarltsel", 103),
    ("scalarltjoinsel", 107), ("scalargtsel", 104), ("scalargtjoinsel", 108), ("scalarlesel", 336),
    ("scalarlejoinsel", 386), ("scalargesel", 337), ("scalargejoinsel", 398), ("areasel", 139), ("areajoinsel", 140),
    ("positionsel", 1300), ("positionjoinsel", 1301), ("contsel", 1302), ("contjoinsel", 1303), ("iclikesel", 1814),
    ("iclikejoinsel", 1816), ("icnlikesel", 1815), ("icnlikejoinsel", 1817), ("regexeqsel", 1818),
    ("regexeqjoinsel", 1824), ("likesel", 1819), ("likejoinsel", 1825), ("icregexeqsel", 1820),
    ("icregexeqjoinsel", 1826), ("regexnesel", 1821), ("regexnejoinsel", 1827), ("nlikesel", 1822),
    ("nlikejoinsel", 1828), ("icregexnesel", 1823), ("icregexnejoinsel", 1829), ("arraycontsel", 3817),
    ("arraycontjoinsel", 3818), ("matchingsel", 5040), ("matchingjoinsel", 5041),
];

/// A cast.
#[derive(Clone, Debug, PartialEq)]
pub struct CastDefinition {
    /// The source and the target.
    pub types: [RoutineType; 2],
    /// How it converts a value.
    pub method: CastMethod<u32>,
    /// Where it applies.
    pub context: CastContext,
}

/// How a cast converts a value.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum CastMethod<Function> {
    /// WITH FUNCTION
    Function(Function),
    /// WITH INOUT
    InOut,
    /// WITHOUT FUNCTION. Both types hold texts, so it works like INOUT.
    Binary,
}

/// An event trigger.
#[derive(Clone, Debug, PartialEq)]
pub struct EventTriggerDefinition {
    /// When it fires.
    pub event: DatabaseEvent,
    /// The command tags for which it fires; all if there are none.
    pub tags: Vec<String>,
    /// The function that it calls.
    pub function: DescriptorId,
    /// Whether it is enabled.
    pub mode: TriggerMode,
}

/// What fires an event trigger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DatabaseEvent {
    /// A DDL statement begins.
    CommandStart,
    /// It has ended.
    CommandEnd,
    /// It has dropped objects.
    Drop,
    /// It is about to copy the rows of a table.
    TableRewrite,
    /// A client has logged in.
    Login,
}

impl AuxiliaryDescriptor {
    /// Its kind.
    pub fn kind(&self) -> AuxiliaryKind {
        match self.definition {
            Auxiliary::Operator(_) => AuxiliaryKind::Operator,
            Auxiliary::Cast(_) => AuxiliaryKind::Cast,
            Auxiliary::Configuration(_) => AuxiliaryKind::Configuration,
            Auxiliary::Dictionary(..) => AuxiliaryKind::Dictionary,
            Auxiliary::EventTrigger(_) => AuxiliaryKind::EventTrigger,
            Auxiliary::Statistics(_) => AuxiliaryKind::Statistics,
        }
    }

    /// Its definition, if it is a statistics object.
    pub fn statistics(&self) -> Option<&StatisticsDefinition> {
        if let Auxiliary::Statistics(definition) = &self.definition { Some(definition) } else { None }
    }

    /// The types that tell an operator or a cast from others of its name.
    pub fn types(&self) -> &[RoutineType] {
        match &self.definition {
            Auxiliary::Operator(operator) => &operator.operands,
            Auxiliary::Cast(cast) => &cast.types,
            _ => &[],
        }
    }

    /// The same, to be changed.
    pub fn types_mut(&mut self) -> &mut [RoutineType] {
        match &mut self.definition {
            Auxiliary::Operator(operator) => &mut operator.operands,
            Auxiliary::Cast(cast) => &mut cast.types,
            _ => &mut [],
        }
    }

    /// Whether it has these types.
    pub fn has_types(&self, types: &[RoutineType]) -> bool {
        self.types().iter().map(|ty| ty.oid()).eq(types.iter().map(|ty| ty.oid()))
    }

    /// The OID of the function that it calls.
    pub fn function(&self) -> Option<u32> {
        match &self.definition {
            Auxiliary::Operator(OperatorDefinition { function, .. })
            | Auxiliary::Cast(CastDefinition { method: CastMethod::Function(function), .. }) => {
                Some(*function)
            }
            Auxiliary::EventTrigger(trigger) => Some(trigger.function.0),
            _ => None,
        }
    }

    /// The OIDs of the function, the dictionaries, the template or what else it uses. They may be built in.
    pub fn used_oids(&self) -> Vec<u32> {
        let mut all: Vec<u32> = match &self.definition {
            Auxiliary::Configuration(mapping) => mapping.iter().map(|(_, dictionary)| *dictionary).collect(),
            Auxiliary::Dictionary(template, _) => vec![*template],
            Auxiliary::Statistics(statistics) => statistics.uses.clone(),
            _ => self.function().into_iter().collect(),
        };
        all.sort_unstable();
        all.dedup();
        all
    }

    /// The users' objects that cannot be dropped without it.
    pub fn dependencies(&self) -> Vec<DescriptorId> {
        let types = self.types().iter().filter_map(|ty| user_type_id(ty.declared()?));
        types
            .chain(self.used_oids().into_iter().map(DescriptorId))
            .chain(self.statistics().map(|statistics| statistics.table))
            .filter(|id| id.0 >= FIRST_USER_ID)
            .collect()
    }

    /// The names of the extensions whose members it uses.
    pub fn extensions(&self) -> Vec<&'static str> {
        let oids = self.types().iter().map(|ty| ty.oid()).chain(self.used_oids());
        oids.filter_map(datum::extensions::of_member).map(|extension| extension.name).collect()
    }
}

impl AuxiliaryKind {
    /// All kinds.
    pub const ALL: [AuxiliaryKind; 6] = [
        Self::Operator,
        Self::Cast,
        Self::Configuration,
        Self::Dictionary,
        Self::EventTrigger,
        Self::Statistics,
    ];

    /// What messages call it.
    pub fn noun(self) -> &'static str {
        match self {
            Self::Operator => "operator",
            Self::Cast => "cast",
            Self::Configuration => "text search configuration",
            Self::Dictionary => "text search dictionary",
            Self::EventTrigger => "event trigger",
            Self::Statistics => "statistics object",
        }
    }

    /// The kind that regconfig or regdictionary names.
    pub fn named_by(ty: datum::Type) -> Option<AuxiliaryKind> {
        match ty {
            datum::Type::RegConfig => Some(Self::Configuration),
            datum::Type::RegDictionary => Some(Self::Dictionary),
            _ => None,
        }
    }

    /// Whether a query can use such an object without a word that names it.
    pub fn is_implicit(self) -> bool {
        matches!(self, Self::Operator | Self::Cast)
    }
}

impl DatabaseEvent {
    /// The event with this name.
    pub fn named(name: &str) -> Option<DatabaseEvent> {
        let all = [Self::CommandStart, Self::CommandEnd, Self::Drop, Self::TableRewrite, Self::Login];
        all.into_iter().find(|event| event.name() == name)
    }

    /// Its name in SQL and in descriptors.
    pub fn name(self) -> &'static str {
        match self {
            Self::CommandStart => "ddl_command_start",
            Self::CommandEnd => "ddl_command_end",
            Self::Drop => "sql_drop",
            Self::TableRewrite => "table_rewrite",
            Self::Login => "login",
        }
    }
}
