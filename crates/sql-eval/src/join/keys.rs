//! The keys under which a hash table finds the pairs that satisfy an equation.

use datum::volatility::Volatility;
use datum::{Datum, Error, Result, TimeZone, Type};

use crate::expr::Expr;
use crate::function::{ArgType, Comparison, Function};
use crate::functions::compare::moment;
use crate::functions::declare::f;

// A cast would fail for a date beyond the range of timestamps, and the comparison does not. SQL cannot name these
// functions. They are stable, so no leaseholder gets them.
static LOCAL_TIME: Function =
    f("local_time", 0, &[ArgType::Any], ArgType::Exact(Type::Int8), Volatility::Stable, |args, _| {
        microseconds(args, None)
    });
static INSTANT: Function =
    f("instant", 0, &[ArgType::Any], ArgType::Exact(Type::Int8), Volatility::Stable, |args, ctx| {
        microseconds(args, Some(&ctx.settings().timezone))
    });

/// The two sides of an equation as values of one type, which are equal exactly if the equation holds. `None` for other
/// conditions.
pub fn equation_keys(condition: &Expr) -> Option<(Expr, Expr)> {
    use Type::{Bpchar, Date, Float4, Float8, Int2, Int4, Int8, Name, Text, Timestamp, TimestampTz, Varchar};
    let Expr::Call { function, args, .. } = condition else { return None };
    let (Some(Comparison::Eq), [a, b]) = (function.comparison, args.as_slice()) else { return None };
    let cast = |to: Type| (widened(a, to), widened(b, to));
    let call = |key: &'static Function| (Expr::call(key, vec![a.clone()]), Expr::call(key, vec![b.clone()]));
    Some(match (a.ty(), b.ty()) {
        // The cast removes the trailing blanks of character(n), which do not count.
        (Bpchar, Bpchar) | (Name, Text) | (Text, Name) => cast(Text),
        (left, right) if left == right => cast(left),
        (Text | Varchar, Text | Varchar) => (a.clone(), b.clone()),
        (Int2 | Int4, Int2 | Int4) => cast(Int4),
        (Int2 | Int4 | Int8, Int2 | Int4 | Int8) => cast(Int8),
        (Float4 | Float8, Float4 | Float8) => cast(Float8),
        (Date | Timestamp, Date | Timestamp) => call(&LOCAL_TIME),
        (Date | Timestamp | TimestampTz, Date | Timestamp | TimestampTz) => call(&INSTANT),
        _ => return None,
    })
}

fn widened(value: &Expr, to: Type) -> Expr {
    if value.ty() == to {
        return value.clone();
    }
    Expr::Cast { expr: Box::new(value.clone()), to: to.into(), explicit: false }
}

fn microseconds(args: &[Datum], zone: Option<&TimeZone>) -> Result<Datum> {
    let found = args.first().and_then(|value| moment(value, zone));
    found.map(Datum::Int8).ok_or_else(|| Error::internal("a key is not a date or a timestamp"))
}
