//! `uuidv4` and `uuidv7` of PostgreSQL 18.
//!
//! Many applications for PostgreSQL 15 define a `uuidv7` of their own. These two are not in the registry of
//! `sql_eval`, so a user's function of the same name comes first.

use base::version::Version;
use datum::volatility::Volatility;
use datum::{Datum, Result, Type};
use sql_eval::EvalContext;
use sql_eval::function::{Function, ReturnType, ScalarFn};

use super::Binder;

static FUNCTIONS: [Function; 2] = [function("uuidv4", 6428, version_4), function("uuidv7", 6429, version_7)];

impl Binder<'_> {
    /// The function with this name, if there is one. Older nodes could not evaluate a default that calls it.
    pub(super) fn uuid_functions(&self, name: &str) -> Result<&'static [Function]> {
        let Some(found) = FUNCTIONS.iter().find(|function| function.name == name) else { return Ok(&[]) };
        self.ctx.session.require_version(Version::RELEASE_0_4, found.name)?;
        Ok(std::slice::from_ref(found))
    }
}

const fn function(name: &'static str, oid: u32, eval: ScalarFn) -> Function {
    Function {
        name,
        oid,
        args: &[],
        variadic: false,
        ret: ReturnType::Exact(Type::Uuid),
        strict: true,
        volatility: Volatility::Volatile,
        eval,
        typed: None,
        comparison: None,
        operator: None,
    }
}

fn version_4(_: &[Datum], context: &EvalContext<'_>) -> Result<Datum> {
    Ok(with_version(4, context.session.random_uuid()))
}

/// It begins with 48 bits of milliseconds since 1970, the version, and 12 bits of their fraction (RFC 9562).
fn version_7(_: &[Datum], context: &EvalContext<'_>) -> Result<Datum> {
    const MICROS_FROM_1970_TO_2000: i64 = 946_684_800_000_000;
    let micros = context.session.clock_timestamp().saturating_add(MICROS_FROM_1970_TO_2000);
    let time = ((micros / 1000) << 16) | (micros % 1000 * 4096 / 1000);
    let mut bytes = context.session.random_uuid();
    bytes[..8].copy_from_slice(&time.to_be_bytes());
    Ok(with_version(7, bytes))
}

fn with_version(version: u8, mut bytes: [u8; 16]) -> Datum {
    bytes[6] = (bytes[6] & 0x0f) | (version << 4);
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    Datum::Uuid(bytes)
}
