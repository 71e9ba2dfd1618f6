//! [`IndexMethod`]: the access method and the operator classes of an index, and the entries that it stores.

use datum::Type;
use datum::extensions::cube::earth;
use sql_eval::inverted::TermClass;

use super::{IndexDescriptor, IndexKeyKind, TableDescriptor};

/// The access method of an index. The default is a B-tree with default operator classes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct IndexMethod {
    /// `gin`, `gist`, `spgist`, `brin`, `hash`, `hnsw` or `ivfflat`; empty for a B-tree, also if it has buckets.
    pub name: String,
    /// What the index stores.
    pub entries: IndexEntries,
    /// The operator class of each key; empty text for the default class. The list is empty if all have the default.
    /// A class of ltree or intarray can be followed by its [options](IndexMethod::class_options).
    pub classes: Vec<String>,
    /// The operator of each key, if the index belongs to an exclusion constraint.
    pub exclusion: Vec<String>,
    /// The collations of the keys.
    pub collations: super::KeyCollations,
    /// The storage parameters of a [vector index](is_vector_method), with their values.
    pub parameters: Vec<(String, String)>,
    /// Present exactly with [`IndexEntries::Cells`].
    pub cells: Option<super::VectorCells>,
}

/// What an index stores.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum IndexEntries {
    /// One entry for each row, in the order of the keys.
    #[default]
    Ordered,
    /// One entry for each term of each row ([`sql_eval::inverted`]).
    Inverted,
    /// One entry for each row, in the order that the checks of an exclusion constraint need.
    Exclusion,
    /// One entry for each row, in the cell of its vector ([`super::VectorCells`]).
    Cells,
    /// Nothing. Queries do not use the index.
    None,
}

/// An operator class that is not the default B-tree class of a type.
#[derive(Debug)]
pub struct OperatorClass {
    /// Its access method.
    pub method: &'static str,
    /// Its name.
    pub name: &'static str,
    /// Its OID in pg_opclass.
    pub oid: u32,
    /// The type that it indexes, or `anyarray`, `anyrange`, `anymultirange`.
    pub input: &'static str,
    /// The OID of that type.
    pub input_oid: u32,
    /// It applies if CREATE INDEX names no class.
    pub is_default: bool,
    /// The extension that it belongs to.
    pub extension: Option<&'static str>,
    /// The terms that it makes of a value, if it makes any.
    pub terms: Option<TermClass>,
}

const fn class(
    (method, name, oid): (&'static str, &'static str, u32),
    (input, input_oid): (&'static str, u32),
    is_default: bool,
    extension: Option<&'static str>,
    terms: Option<TermClass>,
) -> OperatorClass {
    OperatorClass { method, name, oid, input, input_oid, is_default, extension, terms }
}

/// All classes with a name of their own. Those of `btree_gin`, `btree_gist` and BRIN follow from the type.
#[rustfmt::skip]
pub const OPERATOR_CLASSES: &[OperatorClass] = &[
    class(("btree", "text_pattern_ops", 4217), ("text", 25), false, None, None),
    class(("btree", "varchar_pattern_ops", 4218), ("text", 25), false, None, None),
    class(("btree", "bpchar_pattern_ops", 4219), ("character", 1042), false, None, None),
    class(("gin", "array_ops", 10064), ("anyarray", 2277), true, None, Some(TermClass::Array)),
    class(("gin", "jsonb_ops", 10090), ("jsonb", 3802), true, None, Some(TermClass::Jsonb)),
    class(("gin", "jsonb_path_ops", 10091), ("jsonb", 3802), false, None, Some(TermClass::JsonbPath)),
    class(("gin", "tsvector_ops", 10073), ("tsvector", 3614), true, None, Some(TermClass::Lexemes)),
    class(("gin", "gin_trgm_ops", 10200), ("text", 25), false, Some("pg_trgm"), Some(TermClass::Trigrams)),
    class(("gin", "gin_hstore_ops", 10201), ("hstore", 14_598), true, Some("hstore"), Some(TermClass::Keys)),
    class(("gin", "gin__int_ops", 16_090), ("integer[]", 1007), false, Some("intarray"), Some(TermClass::Array)),
    class(("gist", "gist__int_ops", 16_091), ("integer[]", 1007), true, Some("intarray"), Some(TermClass::Integers)),
    class(("gist", "gist__intbig_ops", 16_092), ("integer[]", 1007), false, Some("intarray"), Some(TermClass::Integers)),
    class(("gist", "tsvector_ops", 10072), ("tsvector", 3614), true, None, Some(TermClass::Lexemes)),
    class(("gist", "tsquery_ops", 10075), ("tsquery", 3615), true, None, None),
    class(("gist", "range_ops", 10078), ("anyrange", 3831), true, None, Some(TermClass::Ranges)),
    class(("gist", "multirange_ops", 10082), ("anymultirange", 4537), true, None, Some(TermClass::Ranges)),
    class(("gist", "box_ops", 10060), ("box", 603), true, None, None),
    class(("gist", "point_ops", 10061), ("point", 600), true, None, None),
    class(("gist", "poly_ops", 10062), ("polygon", 604), true, None, None),
    class(("gist", "circle_ops", 10063), ("circle", 718), true, None, None),
    class(("gist", "inet_ops", 10019), ("inet", 869), false, None, Some(TermClass::Networks)),
    class(("gist", "gist_trgm_ops", 10202), ("text", 25), false, Some("pg_trgm"), Some(TermClass::Trigrams)),
    class(("gist", "gist_hstore_ops", 10203), ("hstore", 14_598), true, Some("hstore"), Some(TermClass::Keys)),
    class(("gist", "gist_ltree_ops", 15_470), ("ltree", 15_494), true, Some("ltree"), Some(TermClass::Paths)),
    class(("gist", "gist__ltree_ops", 15_471), ("ltree[]", 15_495), true, Some("ltree"), Some(TermClass::Paths)),
    class(("gist", "gist_cube_ops", 15_595), ("cube", 15_598), true, Some("cube"), Some(TermClass::Cubes)),
    class(("hash", "hash_ltree_ops", 15_472), ("ltree", 15_494), true, Some("ltree"), Some(TermClass::Hash)),
    class(("spgist", "text_ops", 10086), ("text", 25), true, None, None),
    class(("spgist", "range_ops", 10079), ("anyrange", 3831), true, None, Some(TermClass::Ranges)),
    class(("spgist", "inet_ops", 10020), ("inet", 869), true, None, Some(TermClass::Networks)),
    class(("brin", "range_inclusion_ops", 10170), ("anyrange", 3831), true, None, Some(TermClass::Ranges)),
    class(("hnsw", "vector_l2_ops", 10210), ("vector", 15_194), false, Some("vector"), None),
    class(("hnsw", "vector_ip_ops", 10211), ("vector", 15_194), false, Some("vector"), None),
    class(("hnsw", "vector_cosine_ops", 10212), ("vector", 15_194), false, Some("vector"), None),
    class(("hnsw", "vector_l1_ops", 10213), ("vector", 15_194), false, Some("vector"), None),
    class(("hnsw", "halfvec_l2_ops", 10214), ("halfvec", 15_196), false, Some("vector"), None),
    class(("hnsw", "halfvec_ip_ops", 10215), ("halfvec", 15_196), false, Some("vector"), None),
    class(("hnsw", "halfvec_cosine_ops", 10216), ("halfvec", 15_196), false, Some("vector"), None),
    class(("hnsw", "halfvec_l1_ops", 10217), ("halfvec", 15_196), false, Some("vector"), None),
    class(("hnsw", "sparsevec_l2_ops", 10218), ("sparsevec", 15_198), false, Some("vector"), None),
    class(("hnsw", "sparsevec_ip_ops", 10219), ("sparsevec", 15_198), false, Some("vector"), None),
    class(("hnsw", "sparsevec_cosine_ops", 10220), ("sparsevec", 15_198), false, Some("vector"), None),
    class(("hnsw", "sparsevec_l1_ops", 10221), ("sparsevec", 15_198), false, Some("vector"), None),
    class(("hnsw", "bit_hamming_ops", 10222), ("bit", 1560), false, Some("vector"), None),
    class(("hnsw", "bit_jaccard_ops", 10223), ("bit", 1560), false, Some("vector"), None),
    class(("ivfflat", "vector_l2_ops", 10224), ("vector", 15_194), true, Some("vector"), None),
    class(("ivfflat", "vector_ip_ops", 10225), ("vector", 15_194), false, Some("vector"), None),
    class(("ivfflat", "vector_cosine_ops", 10226), ("vector", 15_194), false, Some("vector"), None),
    class(("ivfflat", "halfvec_l2_ops", 10227), ("halfvec", 15_196), false, Some("vector"), None),
    class(("ivfflat", "halfvec_ip_ops", 10228), ("halfvec", 15_196), false, Some("vector"), None),
    class(("ivfflat", "halfvec_cosine_ops", 10229), ("halfvec", 15_196), false, Some("vector"), None),
    class(("ivfflat", "bit_hamming_ops", 10230), ("bit", 1560), false, Some("vector"), None),
];

/// The names and OIDs of the access methods of indexes.
pub const INDEX_METHODS: &[(&str, u32)] = &[
    ("btree", 403),
    ("hash", 405),
    ("gist", 783),
    ("gin", 2742),
    ("spgist", 4000),
    ("brin", 3580),
    ("hnsw", 15_186),
    ("ivfflat", 15_187),
];

/// Whether an access method belongs to pgvector.
pub fn is_vector_method(name: &str) -> bool {
    matches!(name, "hnsw" | "ivfflat")
}

impl OperatorClass {
    /// The class of this name for a method. Without a name: the default class for the type.
    pub fn find(method: &str, name: &str, ty: Type) -> Option<&'static OperatorClass> {
        let mut classes = OPERATOR_CLASSES.iter().filter(|class| class.method == method);
        classes.find(
            |class| if name.is_empty() { class.is_default && class.accepts(ty) } else { class.name == name },
        )
    }

    /// Whether it can index values of a type.
    pub fn accepts(&self, ty: Type) -> bool {
        if let Type::Array(element) = ty {
            return match self.input {
                "anyarray" => datum::key::is_indexable(*element),
                _ => self.input_oid == ty.oid(),
            };
        }
        let name = ty.to_string();
        match self.input {
            "text" => matches!(ty, Type::Text | Type::Varchar) || name == "citext",
            "inet" => matches!(name.as_str(), "inet" | "cidr"),
            "cube" => earth::base_of(ty).oid() == self.input_oid,
            "anymultirange" => datum::builtin::range::is_multirange(ty),
            "anyrange" => datum::builtin::range::is_range(ty),
            _ if crate::is_users(ty) => false,
            input => name == input,
        }
    }
}

/// Whether the classes of `btree_gin`, `btree_gist` and BRIN can index a type.
pub fn is_scalar_key(ty: Type) -> bool {
    let has_own_class =
        |class: &OperatorClass| class.is_default && class.method != "spgist" && class.accepts(ty);
    datum::key::is_indexable(ty) && !OPERATOR_CLASSES.iter().any(has_own_class)
}

impl IndexMethod {
    /// The name of the method.
    pub fn shown(&self) -> &str {
        if self.name.is_empty() { "btree" } else { &self.name }
    }

    /// The OID of the method in pg_am.
    pub fn oid(&self) -> u32 {
        INDEX_METHODS.iter().find(|(name, _)| *name == self.shown()).map_or(0, |(_, oid)| *oid)
    }

    /// The operator class of a key; empty for the default.
    pub fn class(&self, key: usize) -> &str {
        self.class_and_options(key).0
    }

    /// What follows the class of a key in a definition, such as ` (siglen='16')`. It is only kept for dumps.
    pub fn class_options(&self, key: usize) -> &str {
        self.class_and_options(key).1
    }

    fn class_and_options(&self, key: usize) -> (&str, &str) {
        let both = self.classes.get(key).map_or("", String::as_str);
        both.split_at(both.find(" (").unwrap_or(both.len()))
    }

    /// The extension that has the operator class of a key of this type.
    pub fn extension(&self, key: usize, ty: Type) -> Option<&'static str> {
        match (OperatorClass::find(&self.name, self.class(key), ty), self.name.as_str()) {
            (Some(class), _) => class.extension,
            (None, "gin") => Some("btree_gin"),
            (None, "gist") => Some("btree_gist"),
            _ => None,
        }
    }

    /// The terms that an inverted index makes of a key of this type. `None` if its class has no terms for the type.
    pub fn terms(&self, key: usize, ty: Type) -> Option<TermClass> {
        match OperatorClass::find(&self.name, self.class(key), ty) {
            Some(class) if ty == earth::TYPE && class.accepts(ty) => Some(TermClass::Points),
            Some(class) => class.terms.filter(|_| class.accepts(ty)),
            None if self.name == "hash" => datum::key::is_indexable(ty).then_some(TermClass::Hash),
            None => is_scalar_key(ty).then_some(TermClass::Scalar),
        }
    }

    /// Whether all keys of these types have terms, and some of them are [new](TermClass::is_new).
    pub fn has_new_terms(&self, types: &[Type]) -> bool {
        let terms: Option<Vec<TermClass>> =
            types.iter().enumerate().map(|(at, ty)| self.terms(at, *ty)).collect();
        terms.is_some_and(|terms| terms.into_iter().any(TermClass::is_new))
    }
}

impl IndexDescriptor {
    /// See [`IndexMethod::has_new_terms`]. Such an index from before cluster version 6 stores nothing.
    pub fn has_new_terms(&self, table: &TableDescriptor) -> bool {
        self.key_types(table).is_some_and(|types| self.method.has_new_terms(&types))
    }

    /// The types of its keys. `None` if the table lacks one of its columns.
    pub fn key_types(&self, table: &TableDescriptor) -> Option<Vec<Type>> {
        let ty = |what: &IndexKeyKind| match what {
            IndexKeyKind::Column(id) => table.column_ordinal(*id).map(|at| table.columns[at].ty.ty),
            IndexKeyKind::Expression(_, ty) => Some(ty.ty),
        };
        self.keys.iter().map(|key| ty(&key.what)).collect()
    }

    /// Whether it has one entry for each row, in the order of its keys.
    pub fn is_ordered(&self) -> bool {
        self.method.entries == IndexEntries::Ordered
    }

    /// Whether it belongs to an exclusion constraint.
    pub fn is_exclusion(&self) -> bool {
        self.method.entries == IndexEntries::Exclusion
    }

    /// Whether it has one entry for each term of each row.
    pub fn is_inverted(&self) -> bool {
        self.method.entries == IndexEntries::Inverted
    }
}
