//! The declarations of holdfast_once, holdfast_outcome and holdfast_commit_status. The session evaluates them.

use catalog::idempotency::{ONCE, OUTCOME};
use datum::Type;
use datum::volatility::Volatility;
use sql_eval::function::{ArgType, Function, ReturnType};

/// The function that settles an unknown commit.
pub const COMMIT_STATUS: &str = "holdfast_commit_status";

const TEXT: &[ArgType] = &[ArgType::Exact(Type::Text)];
const UUID: &[ArgType] = &[ArgType::Exact(Type::Uuid)];

macro_rules! function {
    ($name:ident($args:ident) -> $ret:ident, $oid:literal, strict: $strict:literal) => {
        Function {
            name: $name,
            oid: $oid,
            args: $args,
            variadic: false,
            ret: ReturnType::Exact(Type::$ret),
            strict: $strict,
            volatility: Volatility::Volatile,
            eval: |args, context| context.session.call($name, args),
            typed: None,
            comparison: None,
            operator: None,
        }
    };
}

/// The forms of a function follow each other. They have one OID, so that one REVOKE covers them.
pub static EXACTLY_ONCE_FUNCTIONS: [Function; 5] = [
    // A NULL must be an error: it would leave the transaction without a key.
    function!(ONCE(TEXT) -> Void, 12_930, strict: false),
    function!(ONCE(UUID) -> Void, 12_930, strict: false),
    function!(OUTCOME(TEXT) -> Text, 12_931, strict: true),
    function!(OUTCOME(UUID) -> Text, 12_931, strict: true),
    function!(COMMIT_STATUS(TEXT) -> Text, 12_932, strict: true),
];

/// The forms of the function with this name.
pub(super) fn functions(name: &str) -> &'static [Function] {
    let mut all = EXACTLY_ONCE_FUNCTIONS.chunk_by(|a, b| a.name == b.name);
    all.find(|forms| forms[0].name == name).unwrap_or_default()
}
