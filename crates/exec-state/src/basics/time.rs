//! Converts timestamps of the clock to those of PostgreSQL: microseconds since 2000-01-01 UTC. Also their forms as text.

use base::Timestamp;
use datum::Datum;
use datum::numeric::Numeric;

/// Microseconds between 1970-01-01 and 2000-01-01.
const POSTGRES_EPOCH_MICROS: i64 = 946_684_800_000_000;

/// The inverse of [`to_postgres`]. A value outside the range of the clock becomes the earliest or latest timestamp.
pub fn from_postgres(micros: i64) -> Timestamp {
    let nanos = (i128::from(micros) + i128::from(POSTGRES_EPOCH_MICROS)) * 1000;
    Timestamp::new(u64::try_from(nanos.max(0)).unwrap_or(u64::MAX), 0)
}

/// The timestamp for a number of nanoseconds since 1970-01-01 UTC.
pub fn to_postgres(wall_nanos: u64) -> i64 {
    i64::try_from(wall_nanos / 1000).unwrap_or(i64::MAX) - POSTGRES_EPOCH_MICROS
}

/// A timestamp as `cluster_logical_timestamp()` gives it: nanoseconds, and ten decimals for the logical counter.
pub(crate) fn to_numeric(at: Timestamp) -> Datum {
    Datum::Numeric(Numeric::from_i128_scaled(
        i128::from(at.wall) * 10_000_000_000 + i128::from(at.logical),
        10,
    ))
}

/// The same as text.
pub fn to_decimal(at: Timestamp) -> String {
    format!("{}.{:010}", at.wall, at.logical)
}

/// Parses nanoseconds since 1970, and after the decimal point ten digits for the logical counter: the format of
/// `cluster_logical_timestamp()`. Shorter numbers are dates.
pub fn from_decimal(text: &str) -> Option<Timestamp> {
    let (wall, logical) = text.split_once('.').unwrap_or((text, ""));
    let digits = |text: &str| text.bytes().all(|b| b.is_ascii_digit());
    if wall.len() < 15 || !digits(wall) || !digits(logical) || logical.len() > 10 {
        return None;
    }
    Some(Timestamp::new(wall.parse().ok()?, format!("{logical:0<10}").parse().ok()?))
}

/// What SET TRANSACTION SNAPSHOT takes for a timestamp.
pub fn snapshot_identifier(at: Timestamp) -> String {
    format!("{:016X}-{:08X}-1", at.wall, at.logical)
}

/// The timestamp of an exported snapshot, if this is the identifier of one.
pub fn parse_snapshot_identifier(name: &str) -> Option<Timestamp> {
    let (wall, logical) = name.strip_suffix("-1")?.split_once('-')?;
    let at = Timestamp::new(u64::from_str_radix(wall, 16).ok()?, u32::from_str_radix(logical, 16).ok()?);
    (snapshot_identifier(at) == name).then_some(at)
}
