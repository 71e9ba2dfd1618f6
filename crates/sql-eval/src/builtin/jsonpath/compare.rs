//! The items that a path yields, and how they compare. Besides JSON values there are dates and times.

use std::borrow::Cow;
use std::cmp::Ordering;

use datum::error::{Error, Result, sqlstate};
use datum::format::read_standard;
use datum::json::Jsonb;
use datum::settings::FormatSettings;
use datum::{Datum, Numeric, Type, cast, text};

use crate::functions::natural_type;

/// One item of a sequence.
#[derive(Clone)]
pub(super) enum Item<'a> {
    Json(Cow<'a, Jsonb>),
    /// A date or time, with the offset that it was written with, in seconds east of UTC.
    Moment(Datum, Option<i32>),
}

impl Item<'_> {
    pub(super) fn json(&self) -> Option<&Jsonb> {
        if let Item::Json(value) = self { Some(value) } else { None }
    }

    pub(super) fn number(&self) -> Option<&Numeric> {
        if let Some(Jsonb::Number(n)) = self.json() { Some(n) } else { None }
    }

    pub(super) fn string(&self) -> Option<&str> {
        if let Some(Jsonb::String(s)) = self.json() { Some(s) } else { None }
    }

    pub(super) fn owned(&self) -> Item<'static> {
        match self {
            Item::Json(value) => Item::Json(Cow::Owned(Jsonb::clone(value))),
            Item::Moment(value, east) => Item::Moment(value.clone(), *east),
        }
    }

    /// The result of `.type()`.
    pub(super) fn type_name(&self) -> String {
        match self {
            Item::Json(value) => value.type_name().to_owned(),
            Item::Moment(value, _) => natural_type(value).to_string(),
        }
    }

    /// As a result. Dates and times become strings in ISO 8601.
    pub(super) fn into_jsonb(self) -> Jsonb {
        let (value, east) = match self {
            Item::Json(value) => return value.into_owned(),
            Item::Moment(Datum::TimeTz(time, _), east) => (Datum::Time(time), east),
            Item::Moment(Datum::TimestampTz(utc), east) => {
                (Datum::Timestamp(utc.saturating_add(i64::from(east.unwrap_or(0)) * 1_000_000)), east)
            }
            Item::Moment(value, east) => (value, east),
        };
        let shown = text::to_string(&value, natural_type(&value), datum::settings::default_settings());
        let (shown, era) = shown.strip_suffix(" BC").map_or((shown.as_str(), ""), |before| (before, " BC"));
        let zone = east.map_or(String::new(), |east| {
            format!(
                "{}{:02}:{:02}",
                if east < 0 { '-' } else { '+' },
                east.abs() / 3600,
                east.abs() / 60 % 60
            )
        });
        Jsonb::String(format!("{}{zone}{era}", shown.replacen(' ', "T", 1)).into())
    }
}

/// `.datetime()` without a template: the forms of ISO 8601.
pub(super) fn parse_moment(text: &str) -> Option<Item<'static>> {
    let dates = ["", "yyyy-mm-dd ", "yyyy-mm-dd\"T\""];
    let ends = [".USTZH:TZM", ".USTZH", "TZH:TZM", "TZH", ".US", ""];
    let times = dates.iter().flat_map(|date| ends.iter().map(move |end| format!("{date}HH24:MI:SS{end}")));
    let mut templates = std::iter::once("yyyy-mm-dd".to_owned()).chain(times);
    templates
        .find_map(|template| read_standard(text, &template).ok())
        .map(|(value, east)| Item::Moment(value, east))
}

/// Applies a comparison; `None` is unknown. `zone` has the settings if the session's time zone may be used.
pub(super) fn compare(
    symbol: &str,
    a: &Item<'_>,
    b: &Item<'_>,
    zone: Option<&FormatSettings>,
) -> Result<Option<bool>> {
    let order = match (a, b, a.json(), b.json()) {
        (Item::Moment(a, _), Item::Moment(b, _), ..) => compare_moments(a, b, zone)?,
        (.., Some(Jsonb::Null), Some(Jsonb::Null)) => Some(Ordering::Equal),
        (.., Some(Jsonb::Null), _) | (.., Some(Jsonb::Null)) => return Ok(Some(symbol == "!=")),
        (.., Some(Jsonb::Bool(a)), Some(Jsonb::Bool(b))) => Some(a.cmp(b)),
        (.., Some(Jsonb::Number(a)), Some(Jsonb::Number(b))) => Some(a.cmp(b)),
        (.., Some(Jsonb::String(a)), Some(Jsonb::String(b))) => Some(a.cmp(b)),
        _ => None,
    };
    Ok(order.map(|order| match symbol {
        "==" => order.is_eq(),
        "!=" => order.is_ne(),
        "<" => order.is_lt(),
        "<=" => order.is_le(),
        ">" => order.is_gt(),
        _ => order.is_ge(),
    }))
}

fn compare_moments(a: &Datum, b: &Datum, zone: Option<&FormatSettings>) -> Result<Option<Ordering>> {
    let (from, to) = (natural_type(a), natural_type(b));
    let settings = match (from, to) {
        _ if from == to => return Ok(Some(a.cmp(b))),
        (Type::Date, Type::Timestamp) => datum::settings::default_settings(),
        (Type::Date | Type::Timestamp, Type::TimestampTz) | (Type::Time, Type::TimeTz) => {
            zone.ok_or_else(|| needs_zone(from, to))?
        }
        (Type::Timestamp | Type::TimestampTz, Type::Date)
        | (Type::TimestampTz, Type::Timestamp)
        | (Type::TimeTz, Type::Time) => return Ok(compare_moments(b, a, zone)?.map(Ordering::reverse)),
        _ => return Ok(None),
    };
    Ok(Some(match cast::cast(a.clone(), from, to.into(), true, settings) {
        Ok(converted) => converted.cmp(b),
        // The value lies beyond the range of the other type.
        Err(_) if matches!(a, Datum::Date(..0) | Datum::Timestamp(..0)) => Ordering::Less,
        Err(_) => Ordering::Greater,
    }))
}

pub(super) fn needs_zone(from: Type, to: Type) -> Error {
    let message =
        format!("cannot convert value from {} to {} without time zone usage", from.pg_name(), to.pg_name());
    Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).hint("Use *_tz() function for time zone support.")
}

/// A date or time as an item, with the offset that it has in the session's zone.
pub(super) fn moment(value: Datum, settings: &FormatSettings) -> Item<'static> {
    let east = match &value {
        Datum::TimeTz(_, west) => Some(west.saturating_neg()),
        Datum::TimestampTz(i64::MIN | i64::MAX) => None,
        Datum::TimestampTz(utc) => Some(settings.timezone.offset_at(*utc)),
        _ => None,
    };
    Item::Moment(value, east)
}
