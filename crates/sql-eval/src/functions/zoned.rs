//! Functions of `timestamptz` that get the session's time zone as their last argument. Since cluster version 9.
//!
//! `date_trunc('day', at)` and `at::date` depend on the session, which a leaseholder does not have. [`in_zone`] replaces
//! them with these functions, which are immutable and run the same code. SQL cannot name them.

use std::cell::RefCell;

use datum::datetime::{self, TimeZone};
use datum::volatility::Volatility::Immutable;
use datum::{ColumnType, Datum, Error, Result, Type};

use super::compare::moment;
use super::datetime::float;
use super::declare::{TEXT, f};
use super::scalars;
use crate::expr::Expr;
use crate::function::ArgType::{self, Exact};
use crate::function::{self, Function};

const DATE: ArgType = Exact(Type::Date);
const LOCAL_TIME: ArgType = Exact(Type::Timestamp);
const INSTANT: ArgType = Exact(Type::TimestampTz);
const FIELD: &[ArgType] = &[TEXT, INSTANT, TEXT];

pub(crate) static TRUNCATE: Function = f("date_trunc in zone", 0, FIELD, INSTANT, Immutable, truncate);
pub(crate) static EXTRACT: Function =
    f("extract in zone", 0, FIELD, Exact(Type::Numeric), Immutable, extract);
static DATE_PART: Function = f("date_part in zone", 0, FIELD, Exact(Type::Float8), Immutable, date_part);
pub(crate) static TO_LOCAL: Function = f("to zone", 0, &[INSTANT, TEXT], LOCAL_TIME, Immutable, to_local);
static FROM_LOCAL: Function = f("from zone", 0, &[LOCAL_TIME, TEXT], INSTANT, Immutable, from_local);
static MIDNIGHT: Function = f("midnight in zone", 0, &[DATE, TEXT], INSTANT, Immutable, midnight);

thread_local! {
    /// The zone of the last call. Finding one by its name costs more than the functions do.
    static LAST_ZONE: RefCell<Option<TimeZone>> = const { RefCell::new(None) };
}

scalars! {
    truncate(unit: txt, t: timestamptz, zone: txt) => with_zone(zone, |z| datetime::date_trunc_tz(unit, t, z)).map(Datum::TimestampTz);
    extract(field: txt, t: timestamptz, zone: txt) => with_zone(zone, |z| datetime::extract_timestamptz(field, t, z));
    date_part(field: txt, t: timestamptz, zone: txt) => with_zone(zone, |z| datetime::extract_timestamptz(field, t, z)).and_then(float);
    to_local(t: timestamptz, zone: txt) => with_zone(zone, |z| datetime::utc_to_local(t, z)).map(Datum::Timestamp);
    from_local(t: timestamp, zone: txt) => with_zone(zone, |z| datetime::local_to_utc(t, z)).map(Datum::TimestampTz);
    midnight(d: date, zone: txt) => with_zone(zone, |z| datetime::date_to_timestamptz(d, z)).map(Datum::TimestampTz);
}

/// An expression with the same values and errors in a session with this zone. It is immutable if it has depended on the
/// zone only by `date_trunc`, `extract`, `date_part`, casts, and comparisons with constants.
pub fn in_zone(expr: &Expr, zone: &TimeZone) -> Expr {
    expr.transform(&mut |part| replacement(&part, zone).unwrap_or(part))
}

/// The function with this name, for a program from another node.
pub(crate) fn sent(name: &str) -> Option<&'static Function> {
    let all = [&TRUNCATE, &EXTRACT, &DATE_PART, &TO_LOCAL, &FROM_LOCAL, &MIDNIGHT];
    all.into_iter().find(|function| function.name == name)
}

fn replacement(expr: &Expr, zone: &TimeZone) -> Option<Expr> {
    match expr {
        Expr::Cast { expr, to, .. } => cast(expr, *to, zone),
        Expr::Call { function, args, .. } => match (function.name, function.args, args.as_slice()) {
            ("date", [INSTANT], [value]) => cast(value, Type::Date.into(), zone),
            // It is the twin of a function, with the legacy meaning.
            _ if function.typed.is_some() => None,
            ("date_trunc", [TEXT, INSTANT], _) => Some(call(&TRUNCATE, args, zone)),
            ("extract", [TEXT, INSTANT], _) => Some(call(&EXTRACT, args, zone)),
            ("date_part", [TEXT, INSTANT], _) => Some(call(&DATE_PART, args, zone)),
            // Other names can mean another zone here than in a setting.
            ("date_trunc", [TEXT, INSTANT, TEXT], [_, _, Expr::Const(Datum::Text(name), _)])
                if name.contains('/') || name.eq_ignore_ascii_case("utc") =>
            {
                Some(call(&TRUNCATE, &args[..2], &TimeZone::named(name)?))
            }
            (_, [INSTANT, DATE | LOCAL_TIME], [left, right]) => {
                comparison(function, left.clone(), instant(right, zone)?)
            }
            (_, [DATE | LOCAL_TIME, INSTANT], [left, right]) => {
                comparison(function, instant(left, zone)?, right.clone())
            }
            _ => None,
        },
        _ => None,
    }
}

fn cast(value: &Expr, to: ColumnType, zone: &TimeZone) -> Option<Expr> {
    let function = match (value.ty(), to.ty) {
        (Type::TimestampTz, Type::Timestamp | Type::Date | Type::Time) => &TO_LOCAL,
        (Type::Timestamp, Type::TimestampTz) => &FROM_LOCAL,
        (Type::Date, Type::TimestampTz) => &MIDNIGHT,
        _ => return None,
    };
    let converted = call(function, std::slice::from_ref(value), zone);
    if to == converted.ty().into() {
        return Some(converted);
    }
    Some(Expr::Cast { expr: Box::new(converted), to, explicit: true })
}

/// The `timestamptz` as which a constant is compared.
fn instant(constant: &Expr, zone: &TimeZone) -> Option<Expr> {
    let Expr::Const(value, _) = constant else { return None };
    let instant = moment(value, Some(zone)).filter(|instant| datetime::is_timestamp(*instant))?;
    Some(Expr::Const(Datum::TimestampTz(instant), Type::TimestampTz))
}

/// The same comparison between two instants. `None` if the function is no comparison.
fn comparison(original: &Function, left: Expr, right: Expr) -> Option<Expr> {
    let operator =
        function::operator(original.comparison?.symbol(), Some(Type::TimestampTz), Type::TimestampTz)?;
    Some(Expr::call(operator.function, vec![left, right]))
}

fn call(function: &'static Function, args: &[Expr], zone: &TimeZone) -> Expr {
    let name = Expr::Const(Datum::text(zone.name()), Type::Text);
    Expr::call(function, args.iter().cloned().chain([name]).collect())
}

fn with_zone<T>(name: &str, compute: impl FnOnce(&TimeZone) -> Result<T>) -> Result<T> {
    LAST_ZONE.with_borrow_mut(|last| {
        if last.as_ref().is_none_or(|zone| zone.name() != name) {
            *last = TimeZone::parse_setting(name);
        }
        compute(
            last.as_ref()
                .ok_or_else(|| Error::internal(format!("a program has the unknown time zone {name}")))?,
        )
    })
}

#[cfg(test)]
mod tests {
    use datum::wire::Wire;

    use super::*;
    use crate::EvalContext;

    #[test]
    fn each_zone_of_a_session_is_found_by_its_name() {
        for setting in
            ["UTC", "europe/berlin", "EST", "-3.5", "0", "UTC+3", "+05:45", "CET-1CEST,M3.5.0,M10.5.0/3"]
        {
            let zone = TimeZone::parse_setting(setting).unwrap();
            let column = Box::new(Expr::Column(0, Type::TimestampTz));
            let cast = Expr::Cast { expr: column, to: Type::Timestamp.into(), explicit: true };
            let sent = Expr::from_bytes(&in_zone(&cast, &zone).to_bytes()).unwrap();
            assert!(sent.is_immutable() && !cast.is_immutable());
            for instant in [0, 200 * datetime::MICROS_PER_DAY] {
                let local = sent.eval(&[Datum::TimestampTz(instant)], &EvalContext::none()).unwrap();
                assert_eq!(local, Datum::Timestamp(zone.to_local(instant)), "{setting}");
            }
        }
    }
}
