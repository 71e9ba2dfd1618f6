//! Collations: the order and the equality of text.
//!
//! Operators, sorts and hash tables compare bytes, and know nothing of collations. Where another order applies, the
//! binder makes them compare [collation keys](key) instead of the values (`sql_eval::collation`).

pub mod key;

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::{LazyLock, Mutex, PoisonError};

use ::collation::LocaleError;

use crate::error::{Error, Result, sqlstate};
use crate::{ColumnType, Type};
pub use ::collation::{Case, Definition, Rules, VERSION, icu_locales, libc_locales};

/// The OID of the collation `default`, which has the rules of the database.
pub const DEFAULT_OID: u32 = 100;
/// The OID of the collation `C`.
pub const C_OID: u32 = 950;

/// A collation: its OID and its rules. Neither ever changes, so a reference to a collation needs no catalog.
#[derive(Clone, Copy)]
pub struct Collation(&'static (u32, &'static Rules));

static KNOWN: Mutex<BTreeMap<(u32, &str), Collation>> = Mutex::new(BTreeMap::new());

impl Collation {
    /// The collation with this OID and definition. 22023 or 0A000 if its locale has no rules.
    pub fn new(oid: u32, definition: &Definition) -> Result<Collation> {
        let rules = Rules::of(definition).map_err(|error| match error {
            LocaleError::Unknown(name) => {
                Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("could not create locale \"{name}\""))
                    .detail(format!("There is no locale data for the locale name \"{name}\"."))
            }
            LocaleError::Invalid(name) => Error::new(
                sqlstate::INVALID_PARAMETER_VALUE,
                format!("could not open collator for locale \"{name}\": U_ILLEGAL_ARGUMENT_ERROR"),
            ),
            LocaleError::Unsupported(key) => {
                Error::unsupported(format!("the setting {key} in locale \"{}\"", definition.locale()))
            }
        })?;
        Ok(Collation::with_rules(oid, rules))
    }

    /// The collation with this OID and these rules.
    pub fn with_rules(oid: u32, rules: &'static Rules) -> Collation {
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        *known.entry((oid, rules.tag())).or_insert_with(|| Collation(Box::leak(Box::new((oid, rules)))))
    }

    /// The collation of a type in a database without a locale: `default`, or `C` for `name`. Both have the order of the
    /// bytes and Unicode's case mapping. `None` if the type has no collation.
    pub fn of_type(ty: Type) -> Option<Collation> {
        static PLAIN: LazyLock<[Option<Collation>; 2]> = LazyLock::new(|| {
            [DEFAULT_OID, C_OID].map(|oid| Collation::new(oid, &Definition::libc("C.UTF-8")).ok())
        });
        match ty.facts().collation {
            0 => None,
            C_OID => PLAIN[1],
            _ => PLAIN[0],
        }
    }

    /// Its OID in pg_collation.
    pub fn oid(self) -> u32 {
        self.0.0
    }

    /// Its rules.
    pub fn rules(self) -> &'static Rules {
        self.0.1
    }

    /// Whether it is the collation of the database.
    pub fn is_default(self) -> bool {
        self.oid() == DEFAULT_OID
    }

    /// Whether its order is that of the bytes.
    pub fn is_bytewise(self) -> bool {
        self.rules().is_bytewise()
    }

    /// Whether only texts with the same bytes are equal.
    pub fn is_deterministic(self) -> bool {
        self.rules().definition().is_deterministic
    }
}

impl PartialEq for Collation {
    fn eq(&self, other: &Collation) -> bool {
        self.oid() == other.oid()
    }
}

impl Eq for Collation {}

impl PartialOrd for Collation {
    fn partial_cmp(&self, other: &Collation) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Collation {
    fn cmp(&self, other: &Collation) -> Ordering {
        self.oid().cmp(&other.oid())
    }
}

impl Hash for Collation {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.oid().hash(state);
    }
}

impl fmt::Debug for Collation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}#{}", self.rules(), self.oid())
    }
}

impl Type {
    /// Whether its values have a collation: it is a type of text, or an array of one.
    pub fn is_collatable(self) -> bool {
        self.facts().collation != 0
    }
}

impl ColumnType {
    /// The same type with a collation. `default` is not kept where the type has it anyway.
    pub fn collated(self, collation: Option<Collation>) -> ColumnType {
        let is_implied = |own: &Collation| own.is_default() && self.ty.facts().collation == DEFAULT_OID;
        ColumnType { collation: collation.filter(|own| self.ty.is_collatable() && !is_implied(own)), ..self }
    }

    /// The OID of its collation; 0 if the type has none.
    pub fn collation_oid(self) -> u32 {
        self.collation.map_or(self.ty.facts().collation, Collation::oid)
    }

    /// Its collation in a database with this default, unless that is the one of [`Collation::of_type`].
    pub fn collation_in(self, default: Option<Collation>) -> Option<Collation> {
        self.collation.or_else(|| default.filter(|_| self.ty.facts().collation == DEFAULT_OID))
    }

    /// Its collation, if that makes texts with different bytes equal.
    pub fn nondeterministic_collation(self) -> Option<Collation> {
        self.collation.filter(|own| !own.is_deterministic())
    }

    /// Whether it has a collation of its own, or one of its fields has.
    pub fn has_collations(self) -> bool {
        self.collation.is_some() || self.ty.innermost().composite().is_some_and(|row| row.has_collations())
    }
}
