//! UUIDs of the versions 4 and 7 (RFC 9562), and what can be read from a UUID.

use datum::error::sqlstate;
use datum::{Datum, Error, Interval, Result, datetime};

use crate::EvalContext;
use crate::functions::scalars;

const MICROS_FROM_1970_TO_2000: i64 = 946_684_800_000_000;
/// Version 1 counts from the first day of the Gregorian calendar.
const MICROS_FROM_1582_TO_1970: i64 = 12_219_292_800_000_000;

scalars! {
    uuidv4[ctx]() => with_version(4, ctx.session.random_uuid());
    uuidv7[ctx]() => version_7(Interval::default(), ctx);
    uuidv7_shifted[ctx](shift: interval) => version_7(shift, ctx);
    extract_version(uuid: any) => standard_bytes(uuid).map(|bytes| i16::from(bytes[6] >> 4));
    extract_timestamp(uuid: any) => standard_bytes(uuid).and_then(timestamp).map(Datum::TimestampTz);
}

/// It begins with 48 bits of milliseconds since 1970, the version, and 12 bits of their fraction.
fn version_7(shift: Interval, ctx: &EvalContext<'_>) -> Result<Datum> {
    let at = datetime::timestamptz_plus_interval(
        ctx.session.ascending_timestamp(),
        shift,
        &ctx.settings().timezone,
    )?;
    let micros = at.saturating_add(MICROS_FROM_1970_TO_2000);
    if !(0..1000_i64 << 48).contains(&micros) {
        return Err(Error::new(
            sqlstate::DATETIME_FIELD_OVERFLOW,
            "timestamp out of range for UUID version 7",
        ));
    }
    let time = ((micros / 1000) << 16) | (micros % 1000 * 4096 / 1000);
    let mut bytes = ctx.session.random_uuid();
    bytes[..8].copy_from_slice(&time.to_be_bytes());
    Ok(with_version(7, bytes))
}

fn with_version(version: u8, mut bytes: [u8; 16]) -> Datum {
    bytes[6] = (bytes[6] & 0x0f) | (version << 4);
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    Datum::Uuid(bytes)
}

/// The bytes of a UUID, if it has the variant of the RFC.
fn standard_bytes(uuid: &Datum) -> Option<[u8; 16]> {
    match uuid {
        Datum::Uuid(bytes) if bytes[8] & 0xc0 == 0x80 => Some(*bytes),
        _ => None,
    }
}

fn timestamp(b: [u8; 16]) -> Option<i64> {
    let since_1970 = match b[6] >> 4 {
        1 => {
            i64::from_be_bytes([b[6] & 0x0f, b[7], b[4], b[5], b[0], b[1], b[2], b[3]]) / 10
                - MICROS_FROM_1582_TO_1970
        }
        7 => i64::from_be_bytes([0, 0, b[0], b[1], b[2], b[3], b[4], b[5]]) * 1000,
        _ => return None,
    };
    Some(since_1970 - MICROS_FROM_1970_TO_2000)
}
