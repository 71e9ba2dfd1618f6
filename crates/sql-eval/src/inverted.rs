//! The terms of inverted indexes: which terms a value has, and which terms the values have that satisfy a condition.
//!
//! A [`TermQuery`] may match too many values, but never too few. The reader of an index checks the condition again for
//! each row. So a term may be a hash, or the first bytes of a long value. Terms are stored: their bytes never change.

mod conditions;
pub mod cubes;
mod networks;
mod paths;
mod ranges;

use datum::extensions::condition::Condition;
use datum::extensions::cube::Cube;
use datum::extensions::{citext, query_int};
use datum::{Datum, Jsonb, Result, get, key};

use crate::builtin::jsonpath;
use crate::extensions::{hstore, intarray, trigram};
use crate::function::{Comparison, Function};
use crate::search::{self, Terms};
use crate::semantics::legacy;

/// Longer terms are cut.
const TERM_BYTES_MAX: usize = 200;

/// The first byte of a term says what it stands for.
const VALUE: u8 = b'v';
const NO_ELEMENTS: u8 = b'e';
const JSON_KEY: u8 = b'k';
const JSON_PATH: u8 = b'p';
const TEXT: u8 = b't';
const RANGE: u8 = b'r';
const NETWORK: u8 = b'n';
const HASH: u8 = b'h';
const PATH: u8 = b'P';
const LABEL: u8 = b'l';
const CUBE: u8 = b'c';

/// How a value is divided into terms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TermClass {
    /// The value itself, in an encoding that keeps its order (`btree_gin`).
    Scalar,
    /// The elements of an array.
    Array,
    /// Each scalar of a document with its path, and the keys and strings of the top level.
    Jsonb,
    /// Each scalar of a document with its path.
    JsonbPath,
    /// The lexemes of a tsvector.
    Lexemes,
    /// The trigrams of a text.
    Trigrams,
    /// The keys of an hstore.
    Keys,
    /// The place and the length of a range or multirange.
    Ranges,
    /// The network of an inet or a cidr.
    Networks,
    /// A hash of the whole value (`USING hash`).
    Hash,
    /// The path and the labels of an ltree, or of each in an array.
    Paths,
    /// The size and the place of a cube.
    Cubes,
    /// The same terms, for a type that has only points. Its searches read fewer spans.
    Points,
    /// The elements of an array of integers, which must not be NULL (the GiST classes of intarray).
    Integers,
}

/// A condition on the terms of a value.
#[derive(Clone, Debug, PartialEq)]
pub enum TermQuery {
    /// Any value may match, also one without terms.
    All,
    /// It has a term between these two, both included.
    Between(Vec<u8>, Vec<u8>),
    /// All of these hold.
    And(Vec<TermQuery>),
    /// One of these holds. An empty list matches nothing.
    Or(Vec<TermQuery>),
}

/// An operator that an inverted index can search for. The indexed value is its left operand.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TermOperator {
    /// `=`, `<` and so on.
    Compare(Comparison),
    /// `@>`, and `>>` or `>>=` of networks.
    Contains,
    /// `@>` of a range and an element.
    HasElement,
    /// `<@`, and `<<` or `<<=` of networks.
    ContainedIn,
    /// `&&`, and `-|-` of ranges.
    Overlaps,
    /// `?`
    HasKey,
    /// `?|`
    HasAnyKey,
    /// `?&`
    HasAllKeys,
    /// `@@`, and `@` of ltree.
    Matches,
    /// `@?`
    HasPath,
    /// LIKE and ILIKE, and `~` or `?` of ltree.
    Like,
    /// `~` and `~*`.
    Regex,
    /// `%`, `%>` and `%>>` of pg_trgm. With a threshold of 0 they hold for all texts, which the terms do not say.
    Similar,
}

impl TermClass {
    /// Whether an index from before cluster version 6 lacks its entries.
    pub fn is_new(self) -> bool {
        matches!(self, TermClass::Ranges | TermClass::Networks)
    }

    /// The operator that a function stands for, if this class supports it. `is_left`: the indexed value is the first
    /// argument.
    pub fn operator(self, function: &Function, is_left: bool) -> Option<TermOperator> {
        use TermClass::{Array, Jsonb, JsonbPath, Keys, Lexemes, Networks, Ranges, Scalar, Trigrams};
        Some(match (self, function.name, is_left) {
            (Scalar, ..) => {
                let comparison = function.comparison.filter(|found| *found != Comparison::Ne)?;
                TermOperator::Compare(if is_left { comparison } else { comparison.commuted() })
            }
            (TermClass::Integers, ..) => Array.operator(function, is_left)?,
            (TermClass::Paths, ..) => paths::operator(function, is_left)?,
            (TermClass::Cubes | TermClass::Points, ..) => cubes::operator(function, is_left)?,
            (TermClass::Hash, ..) => {
                TermOperator::Compare(function.comparison.filter(|found| *found == Comparison::Eq)?)
            }
            (Array, "arraycontains" | "_int_contains", true)
            | (Array, "arraycontained" | "_int_contained", false)
            | (Jsonb | JsonbPath, "jsonb_contains", true)
            | (Jsonb | JsonbPath, "jsonb_contained", false) => TermOperator::Contains,
            (Array, "arraycontained" | "_int_contained", true)
            | (Array, "arraycontains" | "_int_contains", false) => TermOperator::ContainedIn,
            (Array, "arrayoverlap" | "_int_overlap", _) => TermOperator::Overlaps,
            (Array, "boolop", true) | (Array, "rboolop", false) => TermOperator::Matches,
            (Array, "array_eq", _) => TermOperator::Compare(Comparison::Eq),
            (Jsonb, "jsonb_exists", true) => TermOperator::HasKey,
            (Jsonb, "jsonb_exists_any", true) => TermOperator::HasAnyKey,
            (Jsonb, "jsonb_exists_all", true) => TermOperator::HasAllKeys,
            (Jsonb | JsonbPath, "jsonb_path_exists_opr", true) => TermOperator::HasPath,
            (Jsonb | JsonbPath, "jsonb_path_match_opr", true) => TermOperator::Matches,
            (Lexemes, "ts_match_vq", true) | (Lexemes, "ts_match_qv", false) => TermOperator::Matches,
            (Trigrams, "textlike" | "texticlike", true) => TermOperator::Like,
            (Trigrams, "textregexeq" | "texticregexeq", true) if legacy::corrected(function).is_none() => {
                TermOperator::Regex
            }
            (Trigrams, "texteq", _) => TermOperator::Compare(Comparison::Eq),
            (Trigrams, ..) if matches!(function.operator, Some("%" | "<%" | "%>" | "<<%" | "%>>")) => {
                TermOperator::Similar
            }
            (Keys, "exist", true) => TermOperator::HasKey,
            (Keys, "exists_any", true) => TermOperator::HasAnyKey,
            (Keys, "exists_all", true) => TermOperator::HasAllKeys,
            (Keys, "hs_contains", true) | (Keys, "hs_contained", false) => TermOperator::Contains,
            (Ranges, "range_contains_elem" | "multirange_contains_elem", true)
            | (Ranges, "elem_contained_by_range" | "elem_contained_by_multirange", false) => {
                TermOperator::HasElement
            }
            (Ranges | Networks, ..) => match (self, function.operator?, is_left) {
                (Ranges, "@>", true)
                | (Ranges, "<@", false)
                | (Networks, ">>" | ">>=", true)
                | (Networks, "<<" | "<<=", false) => TermOperator::Contains,
                (Ranges, "<@", true)
                | (Ranges, "@>", false)
                | (Networks, "<<" | "<<=", true)
                | (Networks, ">>" | ">>=", false) => TermOperator::ContainedIn,
                (_, "&&" | "-|-", _) => TermOperator::Overlaps,
                (_, "=", _) => TermOperator::Compare(Comparison::Eq),
                _ => return None,
            },
            _ => return None,
        })
    }

    /// The terms of a value, in order and each once. NULL has none.
    ///
    /// # Errors
    /// 0A000 for a value that cannot be in a key, 22004 for a NULL among [`TermClass::Integers`].
    pub fn terms(self, value: &Datum) -> Result<Vec<Vec<u8>>> {
        let mut out = Vec::new();
        match self {
            _ if value.is_null() => {}
            TermClass::Scalar => out.push(value_term(value)?),
            TermClass::Hash => out.push(hash_term(value)?),
            TermClass::Array => {
                out = element_terms(value)?;
                if out.is_empty() {
                    out.push(vec![NO_ELEMENTS]);
                }
            }
            TermClass::Integers => {
                intarray::elements(get::arr(value)?)?;
                return TermClass::Array.terms(value);
            }
            TermClass::Lexemes => out = terms_of(TEXT, search::vector_terms(value)),
            TermClass::Trigrams => out = terms_of(TEXT, trigram::text_terms(&text_of(value)?)),
            TermClass::Keys => out = terms_of(JSON_KEY, hstore::key_terms(value)),
            TermClass::Ranges => out.push(ranges::term(value)?),
            TermClass::Networks => out.push(networks::term(value)?),
            TermClass::Paths => out = paths::terms(value)?,
            TermClass::Cubes | TermClass::Points => out.push(cubes::term(&Cube::of(value)?)),
            TermClass::JsonbPath => out = path_terms(value)?,
            TermClass::Jsonb => {
                out = path_terms(value)?;
                out.extend(top_keys(value).into_iter().map(|key| term(JSON_KEY, key.as_bytes())));
            }
        }
        out.sort_unstable();
        out.dedup();
        Ok(out)
    }

    /// The terms of the values for which `value OPERATOR operand` is true.
    ///
    /// # Errors
    /// 0A000 for an operand that cannot be in a key.
    pub fn query(self, operator: TermOperator, operand: &Datum) -> Result<TermQuery> {
        if operand.is_null() {
            return Ok(TermQuery::Or(Vec::new()));
        }
        let each = |terms: Vec<Vec<u8>>| terms.into_iter().map(TermQuery::term).collect::<Vec<_>>();
        let keys = || {
            let keys = operand.as_array().map_or(std::slice::from_ref(operand), |array| &array.items);
            each(keys.iter().filter_map(Datum::as_str).map(|key| term(JSON_KEY, key.as_bytes())).collect())
        };
        Ok(match (self, operator) {
            (TermClass::Scalar, TermOperator::Compare(comparison)) => {
                let term = value_term(operand)?;
                match comparison {
                    Comparison::Eq => TermQuery::term(term),
                    Comparison::Lt | Comparison::Le => TermQuery::Between(vec![VALUE], term),
                    Comparison::Gt | Comparison::Ge => TermQuery::Between(term, vec![VALUE + 1]),
                    Comparison::Ne => TermQuery::All,
                }
            }
            (TermClass::Hash, _) => TermQuery::term(hash_term(operand)?),
            (TermClass::Integers, _) => TermClass::Array.query(operator, operand)?,
            (TermClass::Array, TermOperator::Matches) => {
                conditions::query(Condition::of(operand)?, |word| {
                    Ok(Some(TermQuery::term(value_term(&Datum::Int4(query_int::number(word)?))?)))
                })?
            }
            (TermClass::Ranges, _) => ranges::query(operator, operand)?,
            (TermClass::Networks, _) => networks::query(operator, operand)?,
            (TermClass::Paths, _) => paths::query(operator, operand)?,
            (TermClass::Cubes | TermClass::Points, _) => cubes::query(self, operator, operand)?,
            (TermClass::Array | TermClass::Trigrams, TermOperator::Compare(Comparison::Eq)) => {
                TermQuery::And(each(self.terms(operand)?))
            }
            (TermClass::Array, TermOperator::Contains) => TermQuery::And(each(element_terms(operand)?)),
            (TermClass::Array, TermOperator::Overlaps) => TermQuery::Or(each(element_terms(operand)?)),
            (TermClass::Array, TermOperator::ContainedIn) => {
                let mut terms = element_terms(operand)?;
                terms.push(vec![NO_ELEMENTS]);
                TermQuery::Or(each(terms))
            }
            (TermClass::Jsonb | TermClass::JsonbPath, TermOperator::Contains) => {
                TermQuery::And(each(path_terms(operand)?))
            }
            (TermClass::Jsonb | TermClass::Keys, TermOperator::HasKey | TermOperator::HasAllKeys) => {
                TermQuery::And(keys())
            }
            (TermClass::Jsonb | TermClass::Keys, TermOperator::HasAnyKey) => TermQuery::Or(keys()),
            (TermClass::Keys, TermOperator::Contains) => TermQuery::And(each(self.terms(operand)?)),
            (TermClass::Lexemes, TermOperator::Matches) => search::query_terms(operand).into(),
            (_, TermOperator::Matches) => jsonpath::terms::of_match(get::packed(operand)?)?,
            (_, TermOperator::HasPath) => jsonpath::terms::of_exists(get::packed(operand)?)?,
            (_, TermOperator::Regex) => trigram::regex_terms(&text_of(operand)?).into(),
            (_, TermOperator::Like) => trigram::like_terms(&text_of(operand)?).into(),
            (_, TermOperator::Similar) => trigram::similar_terms(&text_of(operand)?).into(),
            _ => TermQuery::All,
        })
    }
}

impl TermQuery {
    /// The value has this term.
    pub fn term(term: Vec<u8>) -> TermQuery {
        TermQuery::Between(term.clone(), term)
    }
}

impl From<Terms> for TermQuery {
    fn from(terms: Terms) -> TermQuery {
        match terms {
            Terms::All => TermQuery::All,
            Terms::Term(text) => TermQuery::term(term(TEXT, text.as_bytes())),
            Terms::Prefix(text) => beginning_with(term(TEXT, text.as_bytes())),
            Terms::And(parts) => TermQuery::And(parts.into_iter().map(TermQuery::from).collect()),
            Terms::Or(parts) => TermQuery::Or(parts.into_iter().map(TermQuery::from).collect()),
        }
    }
}

fn beginning_with(first: Vec<u8>) -> TermQuery {
    // UTF-8 has no byte 0xff.
    TermQuery::Between(first.clone(), [first, vec![0xff]].concat())
}

fn terms_of(kind: u8, texts: Vec<String>) -> Vec<Vec<u8>> {
    texts.iter().map(|text| term(kind, text.as_bytes())).collect()
}

/// A value of text or citext.
fn text_of(value: &Datum) -> Result<std::borrow::Cow<'_, str>> {
    match value {
        Datum::Packed(_, bytes) => citext::spelling(bytes).map(Into::into),
        other => get::txt(other).map(Into::into),
    }
}

/// Cutting keeps the order of terms, so a range of values is still a range of terms.
fn term(kind: u8, bytes: &[u8]) -> Vec<u8> {
    std::iter::once(kind).chain(bytes.iter().copied().take(TERM_BYTES_MAX)).collect()
}

fn value_term(value: &Datum) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    key::encode(value, false, false, &mut bytes)?;
    Ok(term(VALUE, &bytes))
}

/// Equal values have the same key, and so the same hash.
fn hash_term(value: &Datum) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    key::encode(value, false, false, &mut bytes)?;
    Ok(term(HASH, &fnv(FNV_START, 0, &bytes).to_be_bytes()))
}

fn element_terms(array: &Datum) -> Result<Vec<Vec<u8>>> {
    let items = array.as_array().map_or(&[][..], |array| &array.items);
    items.iter().filter(|item| !item.is_null()).map(value_term).collect()
}

/// The texts for which the operator `?` is true.
fn top_keys(document: &Datum) -> Vec<&str> {
    let items = match document.as_jsonb() {
        Some(Jsonb::Object(fields)) => return fields.iter().map(|(key, _)| key.as_str()).collect(),
        Some(Jsonb::Array(items)) => items.as_slice(),
        Some(scalar) => std::slice::from_ref(scalar),
        None => &[],
    };
    let texts = items.iter().filter_map(|item| match item {
        Jsonb::String(text) => Some(text.as_str()),
        _ => None,
    });
    texts.collect()
}

/// For each scalar, a hash of the keys that lead to it and of its value. Positions in arrays do not count.
fn path_terms(document: &Datum) -> Result<Vec<Vec<u8>>> {
    let mut out = Vec::new();
    let mut pending: Vec<(u64, &Jsonb)> =
        document.as_jsonb().map(|top| (FNV_START, top)).into_iter().collect();
    while let Some((path, part)) = pending.pop() {
        match part {
            Jsonb::Object(fields) => {
                pending.extend(fields.iter().map(|(key, value)| (below_key(path, key), value)));
            }
            Jsonb::Array(items) => pending.extend(items.iter().map(|item| (path, item))),
            scalar => out.extend(scalar_term(path, scalar)?),
        }
    }
    Ok(out)
}

/// The hash of a path with one more key.
pub(crate) fn below_key(path: u64, key: &str) -> u64 {
    fnv(path, 1, key.as_bytes())
}

/// The term of a value at the end of a path. Objects and arrays have none.
pub(crate) fn scalar_term(path: u64, value: &Jsonb) -> Result<Option<Vec<u8>>> {
    let hash = match value {
        Jsonb::Object(_) | Jsonb::Array(_) => return Ok(None),
        Jsonb::Null => fnv(path, 2, &[]),
        Jsonb::Bool(value) => fnv(path, 3, &[u8::from(*value)]),
        Jsonb::String(text) => fnv(path, 4, text.as_bytes()),
        Jsonb::Number(number) => fnv(path, 5, &value_term(&Datum::Numeric(number.clone()))?),
    };
    Ok(Some(term(JSON_PATH, &hash.to_be_bytes())))
}

pub(crate) const FNV_START: u64 = 0xcbf2_9ce4_8422_2325;

/// Continues an FNV-1a hash with a tag and some bytes.
pub(crate) fn fnv(hash: u64, tag: u8, bytes: &[u8]) -> u64 {
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
    bytes.iter().fold(step(hash, &tag), step)
}
