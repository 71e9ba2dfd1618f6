//! Collations: those of CREATE COLLATION, the predefined ones, and those of the keys of indexes and partitions.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use datum::Result;
use datum::collation::{self, C_OID, Collation, DEFAULT_OID, Definition, VERSION};

use super::{ColumnId, DescriptorId, IndexDescriptor, IndexEntries, IndexKeyKind, TableDescriptor};
use crate::system;

/// A collation with its name.
#[derive(Clone, Debug, PartialEq)]
pub struct CollationDescriptor {
    /// Its id, also its OID in pg_collation.
    pub id: DescriptorId,
    /// Its database; 0 for a predefined one.
    pub database: DescriptorId,
    /// Its schema.
    pub schema: DescriptorId,
    /// Its name.
    pub name: String,
    /// Owning role.
    pub owner: String,
    /// Its provider and locale.
    pub definition: Definition,
    /// pg_collation.collversion. Each index has the version that it was built with, whatever this one says.
    pub version: Option<String>,
}

/// The OIDs of the first predefined collation of each provider.
const FIRST_ICU_OID: u32 = 12_400;
const FIRST_LIBC_OID: u32 = 13_400;

static PREDEFINED: LazyLock<Vec<Arc<CollationDescriptor>>> = LazyLock::new(|| {
    let libc = |oid: u32, name: &str, locale: &str| (oid, name.to_owned(), Definition::libc(locale));
    let builtin = |oid: u32, name: &str, locale: &str| {
        (oid, name.to_owned(), Definition::builtin(locale).expect("the provider has this locale"))
    };
    let mut all = vec![
        libc(DEFAULT_OID, "default", "C"),
        builtin(811, "pg_c_utf8", "C.UTF-8"),
        libc(C_OID, "C", "C"),
        libc(951, "POSIX", "POSIX"),
        (963, "unicode".to_owned(), Definition::icu("und")),
        builtin(6411, "pg_unicode_fast", "PG_UNICODE_FAST"),
        libc(12_340, "ucs_basic", "C"),
        libc(12_341, "C.utf8", "C.utf8"),
    ];
    for (oid, locale) in (FIRST_ICU_OID..).zip(collation::icu_locales()) {
        all.push((oid, format!("{locale}-x-icu"), Definition::icu(locale)));
    }
    for (oid, name) in (FIRST_LIBC_OID..).step_by(2).zip(collation::libc_locales()) {
        let locale = format!("{name}.utf8");
        all.extend([libc(oid, name, &locale), libc(oid + 1, &locale, &locale)]);
    }
    let descriptor = |(oid, name, definition): (u32, String, Definition)| {
        Arc::new(CollationDescriptor {
            id: DescriptorId(oid),
            database: DescriptorId(0),
            schema: system::PG_CATALOG,
            name,
            owner: system::OWNER.to_owned(),
            version: definition.version().map(str::to_owned),
            definition,
        })
    };
    all.into_iter().map(descriptor).collect()
});

impl CollationDescriptor {
    /// The collations in pg_catalog, in the order of their OIDs.
    pub fn predefined() -> &'static [Arc<CollationDescriptor>] {
        &PREDEFINED
    }

    /// One of them by its OID.
    pub fn predefined_by_id(id: DescriptorId) -> Option<&'static Arc<CollationDescriptor>> {
        PREDEFINED.get(PREDEFINED.binary_search_by_key(&id, |found| found.id).ok()?)
    }

    /// One of them by its name. Some systems write `en_US.UTF-8` for `en_US.utf8`.
    pub fn predefined_by_name(name: &str) -> Option<&'static Arc<CollationDescriptor>> {
        static BY_NAME: LazyLock<BTreeMap<&str, &Arc<CollationDescriptor>>> =
            LazyLock::new(|| PREDEFINED.iter().map(|found| (found.name.as_str(), found)).collect());
        let respelled = || BY_NAME.get(format!("{}.utf8", name.strip_suffix(".UTF-8")?).as_str());
        BY_NAME.get(name).or_else(respelled).copied()
    }

    /// The collation that columns and expressions refer to. Not for `default`, whose rules are the database's.
    pub fn collation(&self) -> Result<Collation> {
        Collation::new(self.id.0, &self.definition)
    }
}

/// The collations of the keys of an index, or of the parts of a partition key.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct KeyCollations {
    /// By position. `None`, or no entry, stands for [`Collation::of_type`].
    pub keys: Vec<Option<KeyCollation>>,
    /// The [`VERSION`] of the sort keys that are stored. Empty if no key has a collation.
    pub version: String,
}

/// The collation of one key.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct KeyCollation {
    /// The collation.
    pub collation: Collation,
    /// The key names it, and its column or expression has another one.
    pub is_written: bool,
}

impl KeyCollations {
    /// The collation of a key.
    pub fn get(&self, at: usize) -> Option<Collation> {
        Some(self.keys.get(at).copied()??.collation)
    }

    /// The collation that the definition of a key shows.
    pub fn written(&self, at: usize) -> Option<Collation> {
        Some(self.keys.get(at).copied()?.filter(|key| key.is_written)?.collation)
    }

    /// Sets the collation of a key.
    pub fn set(&mut self, at: usize, key: Option<KeyCollation>) {
        self.keys.resize(self.keys.len().max(at + 1), None);
        self.keys[at] = key;
        while self.keys.last() == Some(&None) {
            self.keys.pop();
        }
        if self.keys.is_empty() || self.version.is_empty() {
            self.renew();
        }
    }

    /// Notes that all keys are made anew by this program.
    pub fn renew(&mut self) {
        self.version = if self.keys.is_empty() { String::new() } else { VERSION.to_owned() };
    }

    /// Whether this program makes the same sort keys.
    pub fn is_current(&self) -> bool {
        self.keys.is_empty() || self.version == VERSION
    }
}

impl IndexDescriptor {
    /// The collation whose sort keys the entries have in place of the values of a key.
    pub fn order(&self, at: usize) -> Option<Collation> {
        self.method.collations.get(at).filter(|own| match self.method.entries {
            IndexEntries::Ordered => !own.is_bytewise() && !self.method.class(at).ends_with("_pattern_ops"),
            IndexEntries::Exclusion => !own.is_deterministic(),
            IndexEntries::Inverted | IndexEntries::Cells | IndexEntries::None => false,
        })
    }

    /// The same, if it makes texts with different bytes equal.
    pub fn equality(&self, at: usize) -> Option<Collation> {
        self.order(at).filter(|own| !own.is_deterministic())
    }

    /// Whether its entries have other sort keys than this program makes. Then it serves no query, and refuses writes.
    pub fn is_outdated(&self) -> bool {
        !self.method.collations.is_current() && (0..self.keys.len()).any(|at| self.order(at).is_some())
    }

    /// Whether values are equal in its keys exactly if they are in the collations of their columns. A foreign key can
    /// refer only to such an index.
    pub fn has_equality_of(&self, table: &TableDescriptor) -> bool {
        self.keys.iter().enumerate().all(|(at, key)| match key.what {
            IndexKeyKind::Column(id) => self.equality(at) == table.equality(id),
            IndexKeyKind::Expression(..) => true,
        })
    }
}

impl TableDescriptor {
    /// The collation of a column, if it makes texts with different bytes equal.
    pub fn equality(&self, id: ColumnId) -> Option<Collation> {
        self.columns.iter().find(|column| column.id == id)?.ty.nondeterministic_collation()
    }
}
