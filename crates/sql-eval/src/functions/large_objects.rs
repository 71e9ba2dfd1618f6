//! The declarations of the functions on large objects. Their code is in `exec`.

use datum::Type;
use datum::volatility::Volatility::Volatile;

use super::declare::{INT, TEXT, f};
use super::session;
use crate::builtin::Part;
use crate::function::ArgType::{self, Exact};
use crate::function::Function;

const BIGINT: ArgType = Exact(Type::Int8);
const BYTEA: ArgType = Exact(Type::Bytea);
const OID: ArgType = Exact(Type::Oid);

pub(crate) static PART: Part = Part {
    functions: &[
        f("lo_close", 953, &[INT], INT, Volatile, session::lo_close),
        f("lo_creat", 957, &[INT], OID, Volatile, session::lo_creat),
        f("lo_create", 715, &[OID], OID, Volatile, session::lo_create),
        f("lo_export", 765, &[OID, TEXT], INT, Volatile, session::lo_export),
        f("lo_from_bytea", 3457, &[OID, BYTEA], OID, Volatile, session::lo_from_bytea),
        f("lo_get", 3458, &[OID], BYTEA, Volatile, session::lo_get),
        f("lo_get", 3459, &[OID, BIGINT, INT], BYTEA, Volatile, session::lo_get),
        f("lo_import", 764, &[TEXT], OID, Volatile, session::lo_import),
        f("lo_import", 767, &[TEXT, OID], OID, Volatile, session::lo_import),
        f("lo_lseek", 956, &[INT, INT, INT], INT, Volatile, session::lo_lseek),
        f("lo_lseek64", 3170, &[INT, BIGINT, INT], BIGINT, Volatile, session::lo_lseek64),
        f("lo_open", 952, &[OID, INT], INT, Volatile, session::lo_open),
        f("lo_put", 3460, &[OID, BIGINT, BYTEA], Exact(Type::Void), Volatile, session::lo_put),
        f("lo_tell", 958, &[INT], INT, Volatile, session::lo_tell),
        f("lo_tell64", 3171, &[INT], BIGINT, Volatile, session::lo_tell64),
        f("lo_truncate", 1004, &[INT, INT], INT, Volatile, session::lo_truncate),
        f("lo_truncate64", 3172, &[INT, BIGINT], INT, Volatile, session::lo_truncate64),
        f("lo_unlink", 964, &[OID], INT, Volatile, session::lo_unlink),
        f("loread", 954, &[INT, INT], BYTEA, Volatile, session::loread),
        f("lowrite", 955, &[INT, BYTEA], INT, Volatile, session::lowrite),
    ],
    operators: &[],
    sets: &[],
    aggregates: &[],
};

/// Whether a function is one of them.
pub(crate) fn contains(function: &Function) -> bool {
    PART.functions.iter().any(|own| own.oid == function.oid)
}
