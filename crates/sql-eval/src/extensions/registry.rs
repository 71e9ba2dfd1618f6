//! The functions and operators of the extensions. Each OID lies in the block of its extension.

use datum::builtin::Builtin;
use datum::error::Error;
use datum::types::Type;
use datum::volatility::Volatility::{Immutable, Stable, Volatile};

use super::{citext, crypto, hstore, password, pgp, trigram, unaccent, uuid};
use crate::aggregate::{AggregateFunction, AggregateKind};
use crate::builtin::Part;
use crate::function::ArgType::{self, AnyElement, Exact};
use crate::function::{Comparison, Function, SetFunction};
use crate::functions::compare;
use crate::functions::declare::*;
use crate::functions::registry::{OperatorRow, o};

/// What the extensions add to the registry.
pub(crate) static PART: Part =
    Part { functions: FUNCTIONS, operators: OPERATORS, sets: SETS, aggregates: AGGREGATES };

const BYTEA: ArgType = Exact(Type::Bytea);
const UUID: ArgType = Exact(Type::Uuid);
const RECORD: ArgType = Exact(Type::Record);
const CITEXT: ArgType = Exact(Type::Builtin(Builtin::Citext));
const HSTORE: ArgType = Exact(Type::Builtin(Builtin::Hstore));

#[rustfmt::skip]
static FUNCTIONS: &[Function] = &[
    // pgcrypto
    f("digest", 14000, &[TEXT, TEXT], BYTEA, Immutable, crypto::digest),
    f("digest", 14001, &[BYTEA, TEXT], BYTEA, Immutable, crypto::digest),
    f("hmac", 14002, &[TEXT, TEXT, TEXT], BYTEA, Immutable, crypto::keyed_digest),
    f("hmac", 14003, &[BYTEA, BYTEA, TEXT], BYTEA, Immutable, crypto::keyed_digest),
    f("crypt", 14004, &[TEXT, TEXT], TEXT, Immutable, password::crypt),
    f("gen_salt", 14005, &[TEXT], TEXT, Volatile, password::gen_salt),
    f("gen_salt", 14006, &[TEXT, INT], TEXT, Volatile, password::gen_salt_with),
    f("gen_random_bytes", 14007, &[INT], BYTEA, Volatile, crypto::gen_random_bytes),
    f("gen_random_uuid", 14008, &[], UUID, Volatile, uuid::v4),
    f("encrypt", 14009, &[BYTEA, BYTEA, TEXT], BYTEA, Immutable, crypto::encrypt),
    f("decrypt", 14010, &[BYTEA, BYTEA, TEXT], BYTEA, Immutable, crypto::decrypt),
    f("encrypt_iv", 14011, &[BYTEA, BYTEA, BYTEA, TEXT], BYTEA, Immutable, crypto::encrypt_iv),
    f("decrypt_iv", 14012, &[BYTEA, BYTEA, BYTEA, TEXT], BYTEA, Immutable, crypto::decrypt_iv),
    f("pgp_sym_encrypt", 14013, &[TEXT, TEXT], BYTEA, Volatile, pgp::encrypt),
    f("pgp_sym_encrypt", 14014, &[TEXT, TEXT, TEXT], BYTEA, Volatile, pgp::encrypt),
    f("pgp_sym_encrypt_bytea", 14015, &[BYTEA, TEXT], BYTEA, Volatile, pgp::encrypt),
    f("pgp_sym_decrypt", 14016, &[BYTEA, TEXT], TEXT, Immutable, pgp::decrypt_text),
    f("pgp_sym_decrypt", 14017, &[BYTEA, TEXT, TEXT], TEXT, Immutable, pgp::decrypt_text),
    f("pgp_sym_decrypt_bytea", 14018, &[BYTEA, TEXT], BYTEA, Immutable, pgp::decrypt_bytes),
    f("pgp_pub_encrypt", 14019, &[TEXT, BYTEA], BYTEA, Volatile, crypto::pgp_pub),
    f("pgp_pub_decrypt", 14020, &[BYTEA, BYTEA], TEXT, Immutable, crypto::pgp_pub),
    f("pgp_pub_decrypt", 14021, &[BYTEA, BYTEA, TEXT], TEXT, Immutable, crypto::pgp_pub),
    f("armor", 14022, &[BYTEA], TEXT, Immutable, pgp::armor::armor),
    f("dearmor", 14023, &[TEXT], BYTEA, Immutable, pgp::armor::dearmor),
    f("pgp_sym_encrypt_bytea", 14024, &[BYTEA, TEXT, TEXT], BYTEA, Volatile, pgp::encrypt),
    f("pgp_sym_decrypt_bytea", 14025, &[BYTEA, TEXT, TEXT], BYTEA, Immutable, pgp::decrypt_bytes),
    f("armor", 14026, &[BYTEA, TEXTS, TEXTS], TEXT, Immutable, pgp::armor::armor_with_headers),
    // uuid-ossp
    f("uuid_nil", 14100, &[], UUID, Immutable, uuid::nil),
    f("uuid_ns_dns", 14101, &[], UUID, Immutable, uuid::ns_dns),
    f("uuid_ns_url", 14102, &[], UUID, Immutable, uuid::ns_url),
    f("uuid_ns_oid", 14103, &[], UUID, Immutable, uuid::ns_oid),
    f("uuid_ns_x500", 14104, &[], UUID, Immutable, uuid::ns_x500),
    f("uuid_generate_v1", 14105, &[], UUID, Volatile, uuid::v1),
    f("uuid_generate_v1mc", 14106, &[], UUID, Volatile, uuid::v1),
    f("uuid_generate_v3", 14107, &[UUID, TEXT], UUID, Immutable, uuid::v3),
    f("uuid_generate_v4", 14108, &[], UUID, Volatile, uuid::v4),
    f("uuid_generate_v5", 14109, &[UUID, TEXT], UUID, Immutable, uuid::v5),
    // pg_trgm
    f("show_trgm", 14200, &[TEXT], TEXTS, Immutable, trigram::show_trgm),
    f("show_limit", 14201, &[], FLOAT, Stable, trigram::show_limit),
    f("set_limit", 14202, &[FLOAT], FLOAT, Volatile, trigram::set_limit),
    f("similarity", 14203, &[TEXT, TEXT], FLOAT, Immutable, trigram::similarity),
    f("word_similarity", 14204, &[TEXT, TEXT], FLOAT, Immutable, trigram::word_similarity),
    f("strict_word_similarity", 14205, &[TEXT, TEXT], FLOAT, Immutable, trigram::strict_similarity),
    behind("%", f("similarity_op", 14206, &[TEXT, TEXT], BOOL, Stable, trigram::is_similar)),
    behind("<->", f("similarity_dist", 14207, &[TEXT, TEXT], FLOAT, Immutable, trigram::distance)),
    behind("<%", f("word_similarity_op", 14208, &[TEXT, TEXT], BOOL, Stable, trigram::is_word_similar)),
    behind("%>", f("word_similarity_commutator_op", 14209, &[TEXT, TEXT], BOOL, Stable, trigram::is_word_similar_back)),
    behind("<<->", f("word_similarity_dist_op", 14210, &[TEXT, TEXT], FLOAT, Immutable, trigram::word_distance)),
    behind("<->>", f("word_similarity_dist_commutator_op", 14211, &[TEXT, TEXT], FLOAT, Immutable, trigram::word_distance_back)),
    behind("<<%", f("strict_word_similarity_op", 14212, &[TEXT, TEXT], BOOL, Stable, trigram::is_strict_similar)),
    behind("%>>", f("strict_word_similarity_commutator_op", 14213, &[TEXT, TEXT], BOOL, Stable, trigram::is_strict_similar_back)),
    behind("<<<->", f("strict_word_similarity_dist_op", 14214, &[TEXT, TEXT], FLOAT, Immutable, trigram::strict_distance)),
    behind("<->>>", f("strict_word_similarity_dist_commutator_op", 14215, &[TEXT, TEXT], FLOAT, Immutable, trigram::strict_distance_back)),
    // unaccent
    f("unaccent", 14300, &[TEXT], TEXT, Stable, unaccent::unaccent),
    f("unaccent", 14301, &[DICTIONARY, TEXT], TEXT, Stable, unaccent::unaccent_with),
    // citext
    comparison("citext_lt", 14400, &[CITEXT, CITEXT], Comparison::Lt, compare::lt),
    comparison("citext_le", 14401, &[CITEXT, CITEXT], Comparison::Le, compare::le),
    comparison("citext_eq", 14402, &[CITEXT, CITEXT], Comparison::Eq, compare::eq),
    comparison("citext_ne", 14403, &[CITEXT, CITEXT], Comparison::Ne, compare::ne),
    comparison("citext_ge", 14404, &[CITEXT, CITEXT], Comparison::Ge, compare::ge),
    comparison("citext_gt", 14405, &[CITEXT, CITEXT], Comparison::Gt, compare::gt),
    behind("~~", f("texticlike", 14406, &[CITEXT, CITEXT], BOOL, Immutable, citext::like)),
    behind("!~~", f("texticnlike", 14407, &[CITEXT, CITEXT], BOOL, Immutable, citext::not_like)),
    behind("~", f("texticregexeq", 14408, &[CITEXT, CITEXT], BOOL, Immutable, citext::matches)),
    behind("!~", f("texticregexne", 14409, &[CITEXT, CITEXT], BOOL, Immutable, citext::not_matches)),
    behind("~~", f("texticlike", 14410, &[CITEXT, TEXT], BOOL, Immutable, citext::like)),
    behind("!~~", f("texticnlike", 14411, &[CITEXT, TEXT], BOOL, Immutable, citext::not_like)),
    behind("~", f("texticregexeq", 14412, &[CITEXT, TEXT], BOOL, Immutable, citext::matches)),
    behind("!~", f("texticregexne", 14413, &[CITEXT, TEXT], BOOL, Immutable, citext::not_matches)),
    f("regexp_match", 14414, &[CITEXT, CITEXT], TEXTS, Immutable, citext::regexp_match),
    f("regexp_match", 14415, &[CITEXT, CITEXT, TEXT], TEXTS, Immutable, citext::regexp_match),
    f("regexp_replace", 14416, &[CITEXT, CITEXT, TEXT], TEXT, Immutable, citext::regexp_replace),
    f("regexp_replace", 14417, &[CITEXT, CITEXT, TEXT, TEXT], TEXT, Immutable, citext::regexp_replace),
    f("regexp_split_to_array", 14418, &[CITEXT, CITEXT], TEXTS, Immutable, citext::regexp_split_to_array),
    f("regexp_split_to_array", 14419, &[CITEXT, CITEXT, TEXT], TEXTS, Immutable, citext::regexp_split_to_array),
    f("strpos", 14420, &[CITEXT, CITEXT], INT, Immutable, citext::strpos),
    f("replace", 14421, &[CITEXT, CITEXT, CITEXT], TEXT, Immutable, citext::replace),
    f("split_part", 14422, &[CITEXT, CITEXT, INT], TEXT, Immutable, citext::split_part),
    f("translate", 14423, &[CITEXT, CITEXT, TEXT], TEXT, Immutable, citext::translate),
    f("citext", 14424, &[TEXT], CITEXT, Immutable, citext::of_text),
    // hstore
    comparison("hstore_eq", 14500, &[HSTORE, HSTORE], Comparison::Eq, compare::eq),
    comparison("hstore_ne", 14501, &[HSTORE, HSTORE], Comparison::Ne, compare::ne),
    behind("->", f("fetchval", 14502, &[HSTORE, TEXT], TEXT, Immutable, hstore::fetch)),
    behind("->", f("slice_array", 14503, &[HSTORE, TEXTS], TEXTS, Immutable, hstore::fetch_all)),
    behind("?", f("exist", 14504, &[HSTORE, TEXT], BOOL, Immutable, hstore::exists)),
    behind("?|", f("exists_any", 14505, &[HSTORE, TEXTS], BOOL, Immutable, hstore::exists_any)),
    behind("?&", f("exists_all", 14506, &[HSTORE, TEXTS], BOOL, Immutable, hstore::exists_all)),
    behind("-", f("delete", 14507, &[HSTORE, TEXT], HSTORE, Immutable, hstore::delete_key)),
    behind("-", f("delete", 14508, &[HSTORE, TEXTS], HSTORE, Immutable, hstore::delete_keys)),
    behind("-", f("delete", 14509, &[HSTORE, HSTORE], HSTORE, Immutable, hstore::delete_pairs)),
    behind("||", f("hs_concat", 14510, &[HSTORE, HSTORE], HSTORE, Immutable, hstore::concat)),
    behind("@>", f("hs_contains", 14511, &[HSTORE, HSTORE], BOOL, Immutable, hstore::contains)),
    behind("<@", f("hs_contained", 14512, &[HSTORE, HSTORE], BOOL, Immutable, hstore::is_contained)),
    behind("%%", f("hstore_to_array", 14513, &[HSTORE], TEXTS, Immutable, hstore::to_array)),
    behind("%#", f("hstore_to_matrix", 14514, &[HSTORE], TEXTS, Immutable, hstore::to_matrix)),
    Function { typed: Some(hstore::populate_record), ..lax(behind("#=", f("populate_record", 14515, &[AnyElement, HSTORE], AnyElement, Immutable, |_, _| Err(Error::internal("populate_record needs types"))))) },
    f("slice", 14516, &[HSTORE, TEXTS], HSTORE, Immutable, hstore::slice),
    f("defined", 14517, &[HSTORE, TEXT], BOOL, Immutable, hstore::is_defined),
    lax(f("hstore", 14518, &[TEXT, TEXT], HSTORE, Immutable, hstore::of_pair)),
    lax(f("hstore", 14519, &[TEXTS, TEXTS], HSTORE, Immutable, hstore::of_arrays)),
    f("hstore", 14520, &[TEXTS], HSTORE, Immutable, hstore::of_array),
    f("hstore", 14521, &[RECORD], HSTORE, Immutable, hstore::of_record),
    f("akeys", 14522, &[HSTORE], TEXTS, Immutable, hstore::keys),
    f("avals", 14523, &[HSTORE], TEXTS, Immutable, hstore::values),
    f("hstore_to_json", 14524, &[HSTORE], JSON, Immutable, hstore::to_json),
    f("hstore_to_json_loose", 14525, &[HSTORE], JSON, Immutable, hstore::to_json_loose),
    f("hstore_to_jsonb", 14526, &[HSTORE], JSONB, Immutable, hstore::to_jsonb),
    f("hstore_to_jsonb_loose", 14527, &[HSTORE], JSONB, Immutable, hstore::to_jsonb_loose),
];

#[rustfmt::skip]
static OPERATORS: &[OperatorRow] = &[
    o("%", 14260, 14206, "%", ""),
    o("<->", 14261, 14207, "<->", ""),
    o("<%", 14262, 14208, "%>", ""),
    o("%>", 14263, 14209, "<%", ""),
    o("<<->", 14264, 14210, "<->>", ""),
    o("<->>", 14265, 14211, "<<->", ""),
    o("<<%", 14266, 14212, "%>>", ""),
    o("%>>", 14267, 14213, "<<%", ""),
    o("<<<->", 14268, 14214, "<->>>", ""),
    o("<->>>", 14269, 14215, "<<<->", ""),
    o("<", 14460, 14400, ">", ">="),
    o("<=", 14461, 14401, ">=", ">"),
    o("=", 14462, 14402, "=", "<>"),
    o("<>", 14463, 14403, "<>", "="),
    o(">=", 14464, 14404, "<=", "<"),
    o(">", 14465, 14405, "<", "<="),
    o("~~", 14466, 14406, "", ""),
    o("~~*", 14467, 14406, "", ""),
    o("!~~", 14468, 14407, "", ""),
    o("!~~*", 14469, 14407, "", ""),
    o("~", 14470, 14408, "", ""),
    o("~*", 14471, 14408, "", ""),
    o("!~", 14472, 14409, "", ""),
    o("!~*", 14473, 14409, "", ""),
    o("~~", 14474, 14410, "", ""),
    o("~~*", 14475, 14410, "", ""),
    o("!~~", 14476, 14411, "", ""),
    o("!~~*", 14477, 14411, "", ""),
    o("~", 14478, 14412, "", ""),
    o("~*", 14479, 14412, "", ""),
    o("!~", 14480, 14413, "", ""),
    o("!~*", 14481, 14413, "", ""),
    o("=", 14560, 14500, "=", "<>"),
    o("<>", 14561, 14501, "<>", "="),
    o("->", 14562, 14502, "", ""),
    o("->", 14563, 14503, "", ""),
    o("?", 14564, 14504, "", ""),
    o("?|", 14565, 14505, "", ""),
    o("?&", 14566, 14506, "", ""),
    o("-", 14567, 14507, "", ""),
    o("-", 14568, 14508, "", ""),
    o("-", 14569, 14509, "", ""),
    o("||", 14570, 14510, "", ""),
    o("@>", 14571, 14511, "<@", ""),
    o("<@", 14572, 14512, "@>", ""),
    o("%%", 14573, 14513, "", ""),
    o("%#", 14574, 14514, "", ""),
    o("#=", 14575, 14515, "", ""),
];

#[rustfmt::skip]
static SETS: &[SetFunction] = &[
    set("regexp_matches", 14450, &[CITEXT, CITEXT], &[("regexp_matches", returns(TEXTS))], Immutable, citext::regexp_matches),
    set("regexp_matches", 14451, &[CITEXT, CITEXT, TEXT], &[("regexp_matches", returns(TEXTS))], Immutable, citext::regexp_matches),
    set("regexp_split_to_table", 14452, &[CITEXT, CITEXT], &[("regexp_split_to_table", returns(TEXT))], Immutable, citext::regexp_split_to_table),
    set("regexp_split_to_table", 14453, &[CITEXT, CITEXT, TEXT], &[("regexp_split_to_table", returns(TEXT))], Immutable, citext::regexp_split_to_table),
    set("each", 14550, &[HSTORE], &[("key", returns(TEXT)), ("value", returns(TEXT))], Immutable, hstore::each),
    set("skeys", 14551, &[HSTORE], &[("skeys", returns(TEXT))], Immutable, hstore::each_key),
    set("svals", 14552, &[HSTORE], &[("svals", returns(TEXT))], Immutable, hstore::each_value),
];

#[rustfmt::skip]
static AGGREGATES: &[AggregateFunction] = &[
    AggregateFunction { name: "min", oid: 14454, args: &[CITEXT], ret: returns(CITEXT), partial: true, kind: AggregateKind::Min },
    AggregateFunction { name: "max", oid: 14455, args: &[CITEXT], ret: returns(CITEXT), partial: true, kind: AggregateKind::Max },
];
