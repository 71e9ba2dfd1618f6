//! The declarations of holdfast_pin_plan and holdfast_unpin_plan. The session evaluates them.

use datum::Type;
use datum::volatility::Volatility;
use sql_eval::function::{ArgType, Function, ReturnType};

/// The function that pins a plan.
pub const PIN_PLAN: &str = "holdfast_pin_plan";
/// The function that removes a pin.
pub const UNPIN_PLAN: &str = "holdfast_unpin_plan";

const ID: ArgType = ArgType::Exact(Type::Int8);

const PIN: Function = Function {
    name: PIN_PLAN,
    oid: 12_933,
    args: &[ID, ID],
    variadic: false,
    ret: ReturnType::Exact(Type::Void),
    // A subquery that has found no id must not look like a success.
    strict: false,
    volatility: Volatility::Volatile,
    eval: |args, context| context.session.call(PIN_PLAN, args),
    typed: None,
    comparison: None,
    operator: None,
};

/// Both functions.
pub static PIN_FUNCTIONS: [Function; 2] = [
    PIN,
    Function {
        name: UNPIN_PLAN,
        oid: 12_934,
        args: &[ID],
        eval: |args, context| context.session.call(UNPIN_PLAN, args),
        ..PIN
    },
];

/// The function of this name.
pub(super) fn functions(name: &str) -> &'static [Function] {
    PIN_FUNCTIONS.iter().find(|function| function.name == name).map_or(&[], std::slice::from_ref)
}
