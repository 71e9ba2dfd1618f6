//! Statements about operators, casts, event triggers, statistics objects, and the objects of text search.

use catalog::{AuxiliaryKind, CastMethod, TriggerMode};
use datum::cast::CastContext;

use super::{AlterAction, DeclaredType, Expr, Name, QName, RoutineName, TableRef};

/// A statement about an auxiliary object.
#[derive(Clone, Debug)]
pub struct AuxiliaryStatement {
    pub object: AuxiliaryName,
    pub action: AuxiliaryAction,
}

/// How a statement names an auxiliary object.
#[derive(Clone, Debug)]
pub struct AuxiliaryName {
    pub kind: AuxiliaryKind,
    /// Empty for a cast, and in CREATE STATISTICS without a name. That of an operator ends with its symbol.
    pub name: QName,
    /// The operands of an operator, or the source and the target of a cast.
    pub types: Vec<DeclaredType>,
}

/// An option and its value: a name, a symbol, or a constant as a name of one part. It is empty if there is none.
pub type DefinitionOption = (String, QName);

#[derive(Clone, Debug)]
pub enum AuxiliaryAction {
    /// CREATE of an operator, a configuration or a dictionary.
    Create(Vec<DefinitionOption>),
    CreateCast(CastMethod<RoutineName>, CastContext),
    CreateEventTrigger {
        event: Name,
        filters: Vec<(Name, Vec<String>)>,
        function: QName,
    },
    CreateStatistics(Box<CreateStatistics>),
    /// -1 stands for DEFAULT.
    SetStatistics {
        target: i64,
        if_exists: bool,
    },
    /// RENAME TO, SET SCHEMA, OWNER TO.
    Move(AlterAction),
    /// New options of an operator or a dictionary.
    Set(Vec<DefinitionOption>),
    /// A change of a configuration for these kinds of tokens.
    Mapping(Vec<Name>, MappingChange),
    Enable(TriggerMode),
    Comment(Option<String>),
    Drop {
        others: Vec<AuxiliaryName>,
        if_exists: bool,
        cascade: bool,
    },
}

/// CREATE STATISTICS.
#[derive(Clone, Debug)]
pub struct CreateStatistics {
    pub if_not_exists: bool,
    pub kinds: Vec<Name>,
    pub keys: Vec<StatisticsKey>,
    pub from: Vec<TableRef>,
}

/// An item after ON in CREATE STATISTICS.
#[derive(Clone, Debug)]
pub enum StatisticsKey {
    Column(Name),
    Expression(Expr),
}

/// ADD, ALTER and DROP MAPPING, with the names of dictionaries.
#[derive(Clone, Debug)]
pub enum MappingChange {
    Add(Vec<QName>),
    Set(Vec<QName>),
    Replace { old: QName, new: QName },
    Drop { if_exists: bool },
}

impl AuxiliaryStatement {
    /// Its command tag.
    pub fn tag(&self) -> &'static str {
        use AuxiliaryAction as A;
        let [create, alter, drop] = match self.object.kind {
            AuxiliaryKind::Operator => ["CREATE OPERATOR", "ALTER OPERATOR", "DROP OPERATOR"],
            AuxiliaryKind::Cast => ["CREATE CAST", "ALTER CAST", "DROP CAST"],
            AuxiliaryKind::Configuration => [
                "CREATE TEXT SEARCH CONFIGURATION",
                "ALTER TEXT SEARCH CONFIGURATION",
                "DROP TEXT SEARCH CONFIGURATION",
            ],
            AuxiliaryKind::Dictionary => [
                "CREATE TEXT SEARCH DICTIONARY",
                "ALTER TEXT SEARCH DICTIONARY",
                "DROP TEXT SEARCH DICTIONARY",
            ],
            AuxiliaryKind::EventTrigger => {
                ["CREATE EVENT TRIGGER", "ALTER EVENT TRIGGER", "DROP EVENT TRIGGER"]
            }
            AuxiliaryKind::Statistics => ["CREATE STATISTICS", "ALTER STATISTICS", "DROP STATISTICS"],
        };
        match self.action {
            A::Create(_) | A::CreateCast(..) | A::CreateEventTrigger { .. } | A::CreateStatistics(_) => {
                create
            }
            A::Move(_) | A::Set(_) | A::Mapping(..) | A::Enable(_) | A::SetStatistics { .. } => alter,
            A::Comment(_) => "COMMENT",
            A::Drop { .. } => drop,
        }
    }
}
