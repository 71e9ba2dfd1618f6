//! The declarations of pg_logical_emit_message. The session evaluates it.

use catalog::streams::notes::EMIT_MESSAGE;
use datum::Type;
use datum::builtin::Builtin;
use datum::volatility::Volatility;
use sql_eval::function::ArgType::{self, Exact};
use sql_eval::function::{Function, ReturnType};

const TEXT: &[ArgType] = &[Exact(Type::Bool), Exact(Type::Text), Exact(Type::Text), Exact(Type::Bool)];
const BYTES: &[ArgType] = &[Exact(Type::Bool), Exact(Type::Text), Exact(Type::Bytea), Exact(Type::Bool)];

const fn emit_message(oid: u32, args: &'static [ArgType]) -> Function {
    Function {
        name: EMIT_MESSAGE,
        oid,
        args,
        variadic: false,
        ret: ReturnType::Exact(Type::Builtin(Builtin::Lsn)),
        strict: true,
        volatility: Volatility::Volatile,
        eval: |args, context| context.session.call(EMIT_MESSAGE, args),
        typed: None,
        comparison: None,
        operator: None,
    }
}

/// pg_logical_emit_message, and then its forms with the parameter `flush` of PostgreSQL 17.
pub static MESSAGE_FUNCTIONS: [Function; 4] = [
    emit_message(3577, TEXT.split_at(3).0),
    emit_message(3578, BYTES.split_at(3).0),
    emit_message(3577, TEXT),
    emit_message(3578, BYTES),
];
