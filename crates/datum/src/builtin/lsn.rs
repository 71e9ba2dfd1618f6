//! pg_lsn: a position in PostgreSQL's log. The stored bytes are the number: 8 bytes, big endian.

use super::{Builtin, Definition, Order, at_end, damaged, facts, send_as_stored, take};
use crate::error::Result;
use crate::settings::FormatSettings;
use crate::text::invalid_syntax;
use crate::types::TypeFacts;
use crate::{Datum, Numeric, get};

const FUNCTIONS: [&str; 4] = ["pg_lsn_in", "pg_lsn_out", "pg_lsn_recv", "pg_lsn_send"];

pub(super) static LSN: Definition = Definition {
    order: Order::Bytes,
    operator_class: Some((10067, 3253, "pg_lsn_ops", "pg_lsn_ops")),
    ..Definition::new(
        TypeFacts {
            len: 8,
            by_value: true,
            align: 'd',
            storage: 'p',
            ..facts(Builtin::Lsn, "pg_lsn", 3220, 3221, 'U', FUNCTIONS)
        },
        |text, _| parse(text).ok_or_else(|| invalid_syntax("pg_lsn", text)),
        output,
        |mut bytes| take::<8>(&mut bytes).and_then(|number| at_end(bytes).map(|()| number.to_vec())),
        send_as_stored,
    )
};

/// The value of an argument, as a number.
pub fn lsn(value: &Datum) -> Result<Numeric> {
    Ok(Numeric::from_i128(number(get::packed(value)?)?.into()))
}

fn number(bytes: &[u8]) -> Result<u64> {
    bytes.try_into().map(u64::from_be_bytes).map_err(|_| damaged())
}

fn parse(text: &str) -> Option<Vec<u8>> {
    let half = |digits: &str| {
        let valid = digits.len() <= 8 && digits.bytes().all(|b| b.is_ascii_hexdigit());
        u32::from_str_radix(digits, 16).ok().filter(|_| valid).map(u32::to_be_bytes)
    };
    let (high, low) = text.split_once('/')?;
    Some([half(high)?, half(low)?].concat())
}

fn output(bytes: &[u8], _: &FormatSettings, out: &mut Vec<u8>) -> Result<()> {
    let number = number(bytes)?;
    out.extend_from_slice(format!("{:X}/{:X}", number >> 32, number as u32).as_bytes());
    Ok(())
}
