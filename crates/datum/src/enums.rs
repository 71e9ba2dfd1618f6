//! Enum types: their values are names, ordered as declared.
//!
//! ```text
//!   CREATE TYPE mood AS ENUM ('sad', 'happy')        ALTER TYPE mood ADD VALUE 'ok' BEFORE 'happy'
//!   rank     1 << 24      2 << 24                    a rank between the two, for ever that of 'ok'
//! ```
//! A value is stored and compared as its *rank* ([`crate::Datum::Int8`]). The rank never changes, neither when values
//! are added nor when the value is renamed. Only text and binary formats need the names. They are in the type:
//! [`crate::Type::Enum`] points to the catalog's current definition.
//!
//! A [`crate::Type`] is `Copy`, so definitions live as long as the process. Equal definitions are kept once, and
//! different ones share most of their names ([`EnumLabels`]).

mod labels;

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::{Mutex, OnceLock, PoisonError};

use smol_str::SmolStr;

pub use self::labels::EnumLabels;
use crate::error::{Error, Result, sqlstate};
use crate::interner::Interner;
use crate::types::{Type, TypeFacts};

/// The distance between the ranks of values that are declared together.
const STEP: i64 = 1 << 24;
/// The distance of an inserted value from one of its neighbours. The rest of the gap is left free, so that thousands
/// of values can be inserted at the same place.
const SMALL_STEP: i64 = 1 << 12;

/// One value of an enum type.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EnumLabel {
    /// Its place in the order. Rows store this number.
    pub rank: i64,
    /// Its name.
    pub name: SmolStr,
}

/// The definition of an enum type.
#[derive(Clone, Debug)]
pub struct EnumDefinition {
    /// pg_type OID.
    pub oid: u32,
    /// OID of the type of its arrays.
    pub array_oid: u32,
    /// typname
    pub name: String,
    /// What SQL calls it: quoted where it must be, and with its schema unless that is `public`.
    pub shown: String,
    /// Its values in their order.
    pub labels: EnumLabels,
}

/// An enum type. It lives as long as the process, and equals other versions of the same type.
pub struct EnumType {
    definition: EnumDefinition,
    facts: OnceLock<TypeFacts>,
}

static KNOWN: Interner<EnumType> = Interner::new();
/// By the OID of a type, and by that of its arrays: the version that was last asked for.
static LATEST: Mutex<BTreeMap<u32, &'static EnumType>> = Mutex::new(BTreeMap::new());

impl EnumDefinition {
    /// The type of this definition.
    pub fn intern(self) -> Type {
        let found = KNOWN.intern(
            self,
            |kept, new| kept.definition.identity().cmp(&new.identity()),
            |definition| Box::new(EnumType { definition, facts: OnceLock::new() }),
        );
        if !found.labels().is_empty() {
            let mut latest = LATEST.lock().unwrap_or_else(PoisonError::into_inner);
            latest.insert(found.definition.oid, found);
            latest.insert(found.definition.array_oid, found);
        }
        Type::Enum(found)
    }

    fn identity(&self) -> (u32, u32, Option<usize>, &str, &str) {
        (self.oid, self.array_oid, self.labels.address(), &self.name, &self.shown)
    }
}

/// The enum type with this OID, for rows in temporary files of this process: they name the types of their fields.
pub(crate) fn met(oid: u32) -> Option<Type> {
    let found = LATEST.lock().unwrap_or_else(PoisonError::into_inner).get(&oid).copied()?;
    let facts = found.facts();
    Some(if oid == facts.array_oid { Type::Array(&facts.ty) } else { facts.ty })
}

impl EnumType {
    /// Its definition.
    pub fn definition(&self) -> &EnumDefinition {
        &self.definition
    }

    /// Its values in their order.
    pub fn labels(&self) -> &EnumLabels {
        &self.definition.labels
    }

    /// The name of the value of a rank.
    pub fn name_of(&self, rank: i64) -> Option<&str> {
        Some(self.labels().with_rank(rank)?.name.as_str())
    }

    /// The rank of a value by its name: 22P02 if there is none.
    pub(crate) fn rank_of(&self, name: &str) -> Result<i64> {
        let found = self.labels().iter().find(|label| label.name == name);
        found.map(|label| label.rank).ok_or_else(|| {
            Error::new(
                sqlstate::INVALID_TEXT_REPRESENTATION,
                format!("invalid input value for enum {}: \"{name}\"", self.definition.shown),
            )
        })
    }

    pub(crate) fn facts(&'static self) -> &'static TypeFacts {
        self.facts.get_or_init(|| TypeFacts {
            ty: Type::Enum(self),
            name: &self.definition.name,
            oid: self.definition.oid,
            array_oid: self.definition.array_oid,
            len: 4,
            by_value: true,
            category: 'E',
            preferred: false,
            functions: ["enum_in", "enum_out", "enum_recv", "enum_send"],
            align: 'i',
            storage: 'p',
            collation: 0,
            sql_name: &self.definition.shown,
        })
    }
}

/// Ranks of values that are declared together.
pub fn first_ranks() -> impl Iterator<Item = i64> {
    (1..).map(|n| n * STEP)
}

/// A rank for a new value between two others. `after`: the value was added AFTER the lower one, so more values may
/// follow there. `None` if the gap is full.
pub fn rank_between(lower: Option<i64>, upper: Option<i64>, after: bool) -> Option<i64> {
    match (lower, upper) {
        (None, None) => Some(STEP),
        (Some(last), None) => last.checked_add(STEP),
        (None, Some(first)) => first.checked_sub(STEP),
        (Some(lower), Some(upper)) => {
            let gap = upper - lower;
            let step = SMALL_STEP.min(gap / 2);
            (gap > 1).then_some(if after { upper - step } else { lower + step })
        }
    }
}

impl fmt::Debug for EnumType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.definition.name, self.definition.oid)
    }
}

impl PartialEq for EnumType {
    fn eq(&self, other: &EnumType) -> bool {
        self.definition.oid == other.definition.oid
    }
}

impl Eq for EnumType {}

impl Hash for EnumType {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.definition.oid.hash(state);
    }
}

impl PartialOrd for EnumType {
    fn partial_cmp(&self, other: &EnumType) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for EnumType {
    fn cmp(&self, other: &EnumType) -> Ordering {
        self.definition.oid.cmp(&other.definition.oid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ColumnType, Datum, FormatSettings, binary, codec, text};

    fn mood(names: &[&str]) -> Type {
        let labels = first_ranks().zip(names).map(|(rank, name)| EnumLabel { rank, name: (*name).into() });
        let labels = labels.collect();
        let (name, shown) = ("Mood".into(), "\"Mood\"".into());
        EnumDefinition { oid: 70_000, array_oid: 70_001, name, shown, labels }.intern()
    }

    #[test]
    fn versions_of_a_type_are_one_type() {
        let (old, new) = (mood(&["a"]), mood(&["a", "b"]));
        assert_eq!(old, new);
        assert_eq!((old.oid(), old.category(), old.to_string()), (70_000, 'E', "\"Mood\"".into()));
        let array = new.array_of().expect("has arrays");
        assert_eq!(
            (array.oid(), array.element(), array.to_string()),
            (70_001, Some(old), "\"Mood\"[]".into())
        );
    }

    #[test]
    fn values_go_through_every_format() {
        let ty = mood(&["b", "a", "x,y"]);
        let array = ty.array_of().expect("has arrays");
        let settings = FormatSettings::default();
        for (ty, written) in [(ty, "a"), (array, "{b,\"x,y\",NULL}")] {
            crate::testing::through_every_format(ty, written);
        }
        let mut bytes = Vec::new();
        binary::to_binary(&Datum::Int8(STEP), ty, &mut bytes).expect("is sent");
        assert_eq!(bytes, b"b");
        let missing = text::from_text("c", ColumnType::plain(ty), &settings).expect_err("is none");
        assert_eq!(
            (missing.code(), &*missing.fields().message),
            ("22P02", "invalid input value for enum \"Mood\": \"c\"")
        );
    }

    #[test]
    fn a_row_keeps_its_values() {
        let ty = mood(&["b", "a"]);
        let array = ty.array_of().expect("has arrays");
        let settings = FormatSettings::default();
        let fields = [("a", ty), ("{a,b}", array)]
            .map(|(written, ty)| text::from_text(written, ColumnType::plain(ty), &settings).expect("reads"));
        let mut bytes = Vec::new();
        codec::put_datum(&mut bytes, &Datum::record(fields.to_vec(), vec![ty, array]));
        let back = codec::take_datum(&mut bytes.as_slice(), Type::Record).expect("is read back");
        assert_eq!(text::to_string(&back, Type::Record, &settings), "(a,\"{a,b}\")");
    }

    #[test]
    fn many_values_fit_at_one_place() {
        // ALTER TYPE … ADD VALUE … BEFORE the last one, and AFTER the first one, again and again.
        for after in [false, true] {
            let (mut lower, mut upper) = (STEP, 2 * STEP);
            for _ in 0..4000 {
                let rank = rank_between(Some(lower), Some(upper), after).expect("there is room");
                assert!(lower < rank && rank < upper);
                if after { upper = rank } else { lower = rank }
            }
        }
        assert_eq!(rank_between(Some(4), Some(5), true), None);
        assert_eq!(rank_between(None, Some(STEP), true), Some(0));
    }
}
