//! [`Column`]: collects how the values of a column can be read, and decides how they are.

use base::unicode;

use crate::csv::moment::{self, DateOrder};
use crate::csv::number;
use crate::csv::reading::{self as r, Conversion, Reader, Readings, Signs, Strictness, ValueReadings};
use crate::schema::Type;

/// As much of a value is shown in messages.
const SHOWN_CHARS: usize = 60;

/// The ways in which all values of a CSV column so far can be read.
#[derive(Clone, Debug)]
pub struct Column {
    /// The type, if the table exists.
    known: Option<ExistingType>,
    /// The ways that are left.
    left: Readings,
    /// The ways that would be left without one value.
    nearly: Readings,
    /// The number of values, up to 3.
    count: u8,
    /// The unit of all numbers. Only the first one can change it.
    pub unit: Option<&'static str>,
    /// What was noticed about any value.
    signs: Signs,
    /// The first value that is a different number or date, depending on the format.
    ambiguous: Option<Place>,
    /// Whether all values are dates that can also begin with a year of two digits.
    may_begin_with_year: bool,
    /// Whether other columns have decided how it is read.
    is_following: bool,
    /// The first value.
    pub first: Option<Place>,
    /// The value after which only text is left.
    text_since: Option<Place>,
    /// The first dash without a unit: 0 in a column of money, otherwise text.
    dash: Option<Place>,
}

/// A value, and its line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    pub line: u64,
    pub value: String,
}

/// A type of an existing table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExistingType {
    /// How values are converted. The format of numbers and dates is not known yet.
    conversion: Conversion,
    /// The ways that belong to the type, and similar ones that show the format.
    family: Readings,
    /// The ways that the type accepts.
    accepted: Readings,
    /// Whether it refuses NULL.
    is_not_null: bool,
    /// Its name, for messages.
    name: String,
}

impl ExistingType {
    /// Reads a type as `format_type` writes it.
    pub fn new(name: &str, is_not_null: bool) -> ExistingType {
        let number =
            |ty| (Conversion::Number(ty, b'.', None), r::POINT | r::COMMA, ty | ty << r::COMMA_SHIFT);
        let moment =
            |ty| (Conversion::Moment(ty, DateOrder::Dmy), r::DMY | r::MDY | r::YMD, ty | ty << 3 | ty << 6);
        let base = name.split('(').next().unwrap_or_default().trim();
        let length = name.split_once('(').and_then(|(_, rest)| rest.split_once(')')?.0.parse().ok());
        let (conversion, family, accepted) = match base {
            _ if name.ends_with("[]") => (Conversion::Server, 0, 0),
            "smallint" => number(r::SMALLINT),
            "integer" => number(r::INTEGER),
            "bigint" => number(r::BIGINT),
            "numeric" => number(r::NUMERIC),
            "real" | "double precision" => number(r::DOUBLE),
            "date" => moment(r::DATE),
            "timestamp" if name.ends_with("with time zone") => moment(r::TIMESTAMPTZ),
            "timestamp with time zone" => moment(r::TIMESTAMPTZ),
            "timestamp" | "timestamp without time zone" => moment(r::TIMESTAMP),
            "time" if name.ends_with("with time zone") => (Conversion::Server, 0, 0),
            "time" | "time without time zone" => (Conversion::Time, r::TIME, r::TIME),
            "boolean" => (Conversion::Boolean, r::BOOLEAN, r::BOOLEAN),
            "uuid" => (Conversion::Uuid, r::UUID, r::UUID),
            "json" | "jsonb" => (Conversion::Json, r::JSON, r::JSON),
            "text" => (Conversion::Text(None), 0, 0),
            "character varying" | "character" => (Conversion::Text(length), 0, 0),
            _ => (Conversion::Server, 0, 0),
        };
        ExistingType { conversion, family, accepted, is_not_null, name: name.to_owned() }
    }

    /// Whether it is a type for texts: quoted empty values are not NULL.
    fn is_text(&self) -> bool {
        matches!(self.conversion, Conversion::Text(_))
    }
}

/// How the values of a column are loaded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Choice {
    /// The type for a new table.
    pub ty: Type,
    /// How values are converted.
    pub conversion: Conversion,
    /// Whether the type was known before.
    pub strictness: Strictness,
}

/// The values of a column can be read in two ways. Says so, and which option decides.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ambiguity(pub String);

impl Column {
    /// A column without values.
    pub fn new(reader: &Reader, known: Option<ExistingType>) -> Column {
        Column {
            known,
            left: reader.all(),
            nearly: reader.all(),
            count: 0,
            unit: None,
            signs: 0,
            ambiguous: None,
            may_begin_with_year: reader.date_order.is_none(),
            is_following: false,
            first: None,
            text_since: None,
            dash: None,
        }
    }

    /// A column that is not read.
    pub fn skipped() -> Column {
        Column { left: 0, nearly: 0, ..Column::new(&Reader::default(), None) }
    }

    /// Whether empty values in quotes are texts.
    pub fn is_known_text(&self) -> bool {
        self.known.as_ref().is_some_and(ExistingType::is_text)
    }

    /// Whether it refuses NULL.
    pub fn is_not_null(&self) -> bool {
        self.known.as_ref().is_some_and(|known| known.is_not_null)
    }

    /// Whether further values make no difference.
    pub fn is_decided(&self) -> bool {
        self.known.is_none() && self.left | self.nearly == 0
    }

    /// Whether this is a text, but the values so far are not.
    pub fn is_foreign(&self, reader: &Reader, value: &str) -> bool {
        let mut column = self.clone();
        let is_refused = column.add(reader, value, || 0, &mut String::new()).is_err();
        value.chars().any(unicode::is_alphabetic)
            && (is_refused || self.count > 0 && self.left != 0 && column.left == 0)
    }

    /// Whether values such as `NA` are NULL, unless the other values make it a text.
    pub fn has_missing(&self) -> bool {
        self.known.as_ref().is_none_or(|known| known.conversion.has_missing())
    }

    /// Adds a value such as `NA`.
    pub fn add_missing(&mut self) {
        // In JSON, `null` is a value.
        self.left &= !r::JSON;
        self.nearly &= !r::JSON;
    }

    /// Adds a value that is not NULL. If the type of the column does not accept it, returns the reason.
    ///
    /// # Errors
    /// See above.
    pub fn add(
        &mut self,
        reader: &Reader,
        value: &str,
        line: impl Fn() -> u64,
        out: &mut String,
    ) -> Result<(), String> {
        let place = || Place { line: line(), value: shown(value) };
        if number::is_dash(value) && self.left & (r::POINT | r::COMMA) != 0 {
            if self.known.is_none() {
                self.dash.get_or_insert_with(place);
                self.first.get_or_insert_with(place);
                return Ok(());
            }
            if self.unit.is_some_and(number::is_currency) {
                return Ok(());
            }
        }
        let (wanted, strictness) = match &self.known {
            Some(known) => (self.left & known.family, Strictness::Known),
            None => (self.left | self.nearly, Strictness::Propose),
        };
        let ValueReadings { ways: mut found, signs, unit } = reader.readings(value, wanted, strictness, out);
        if signs & r::IS_NUMBER != 0 {
            if self.signs & r::IS_NUMBER == 0 {
                self.unit = unit;
            } else if unit != self.unit {
                found &= !(r::POINT | r::COMMA);
            }
        }
        if let Some(known) = &self.known {
            let is_accepted = match known.family {
                0 => reader.convert(value, known.conversion, strictness, out).is_some(),
                _ => found & known.accepted != 0,
            };
            if !is_accepted {
                return Err(self.refusal(reader, value, out));
            }
        } else if self.left != 0 && self.left & found == 0 {
            // If only dashes are before it, all values are texts.
            self.text_since = self.dash.clone().filter(|_| self.count == 0).or_else(|| Some(place()));
        }
        if self.first.is_none() {
            self.first = Some(place());
        }
        self.count = (self.count + 1).min(3);
        self.nearly = self.left | self.nearly & found;
        self.left &= found;
        self.signs |= signs;
        self.may_begin_with_year = self.may_begin_with_year && moment::may_begin_with_year(value, out);
        if signs & (r::AMBIGUOUS_NUMBER | r::AMBIGUOUS_DATE) != 0 && self.ambiguous.is_none() {
            self.ambiguous = Some(place());
        }
        Ok(())
    }

    /// Why a value cannot be loaded into this column of an existing table.
    pub fn refusal(&self, reader: &Reader, value: &str, out: &mut String) -> String {
        let Some(known) = &self.known else { return format!("\"{}\" cannot be read", shown(value)) };
        let found = reader.readings(value, reader.all() & known.family, Strictness::Known, out);
        let value = shown(value);
        if found.ways & known.accepted != 0 {
            if found.signs & r::IS_NUMBER != 0 && found.unit != self.unit {
                return format!("\"{value}\" has another unit than the values before it");
            }
            return format!(
                "\"{value}\" has another format than the values before it. If it is right, set --decimal or --date-order"
            );
        }
        match known.conversion {
            Conversion::Text(Some(max)) => format!("\"{value}\" has more than {max} characters"),
            Conversion::Boolean => {
                format!(
                    "\"{value}\" is not a boolean. Name other words by --booleans, for example --booleans ja,nein"
                )
            }
            _ => format!("\"{value}\" is not a value of type {}", known.name),
        }
    }

    /// Whether the values have one format of numbers or dates, and not the other.
    fn shows(&self, format: Readings, other: Readings) -> bool {
        self.left & format != 0 && self.left & other == 0
    }

    /// Reads the values in this format of numbers or dates, if they can also be read in the other.
    fn follow(&mut self, format: Readings, other: Readings) {
        if self.left & format != 0 && self.left & other != 0 {
            self.left &= !other;
            self.is_following |= self.ambiguous.is_some();
        }
    }

    /// The first value whose format other columns have decided.
    pub fn followed(&self) -> Option<&Place> {
        self.ambiguous.as_ref().filter(|_| self.is_following)
    }

    /// Decides how the values are read.
    ///
    /// # Errors
    /// If there are two ways.
    pub fn choose(&self) -> Result<Choice, Ambiguity> {
        let decimal = if self.left & r::POINT != 0 { b'.' } else { b',' };
        let order = match self.left {
            left if left & r::DMY != 0 => DateOrder::Dmy,
            left if left & r::MDY != 0 => DateOrder::Mdy,
            _ => DateOrder::Ymd,
        };
        let has_short_years =
            self.may_begin_with_year && self.left & (r::DMY | r::MDY) != 0 && self.dash.is_none();
        if let Some(Place { line, value }) = self.first.as_ref().filter(|_| has_short_years) {
            return Err(Ambiguity(format!(
                "in \"{value}\" (line {line}), the year can be first or last. Add --date-order dmy, --date-order mdy \
                 or --date-order ymd"
            )));
        }
        if let Some(Place { line, value }) = self.ambiguous.as_ref().filter(|_| self.text_dash().is_none()) {
            if self.left & r::POINT != 0 && self.left & r::COMMA != 0 {
                let (mut point, mut comma) = (String::new(), String::new());
                number::parse(value, b'.', &mut point);
                number::parse(value, b',', &mut comma);
                return Err(Ambiguity(format!(
                    "\"{value}\" (line {line}) is {point} with a decimal point, and {comma} with a decimal comma. Add \
                     --decimal point or --decimal comma"
                )));
            }
            if self.left & r::DMY != 0 && self.left & r::MDY != 0 {
                return Err(Ambiguity(format!(
                    "in \"{value}\" (line {line}), the day or the month can be first. Add --date-order dmy or \
                     --date-order mdy"
                )));
            }
        }
        if let Some(known) = &self.known {
            let conversion = match known.conversion {
                Conversion::Number(ty, ..) => Conversion::Number(ty, decimal, self.unit),
                Conversion::Moment(ty, _) => Conversion::Moment(ty, order),
                other => other,
            };
            return Ok(Choice { ty: Type::Text, conversion, strictness: Strictness::Known });
        }
        let (ty, conversion) = self.proposal(decimal, order);
        Ok(Choice { ty, conversion, strictness: Strictness::Propose })
    }

    /// The value because of which the column is text, if most others fit another type. Numbers such as `0123` are no
    /// surprise.
    pub fn outlier(&self) -> Option<&Place> {
        let place = self.text_since.as_ref().or(self.text_dash()).filter(|_| self.known.is_none())?;
        let is_code =
            number::parse(&place.value, b'.', &mut String::new()).is_some_and(|number| number.is_unusual);
        let is_first = self.first.as_ref() == Some(place);
        (!is_code && (!is_first || self.nearly != 0 && self.count > 2)).then_some(place)
    }

    /// The first dash, if it is a text because the others are no money.
    fn text_dash(&self) -> Option<&Place> {
        let is_money = self.unit.is_some_and(number::is_currency) && self.left & (r::POINT | r::COMMA) != 0;
        self.dash.as_ref().filter(|_| !is_money)
    }

    fn proposal(&self, decimal: u8, order: DateOrder) -> (Type, Conversion) {
        let text = (Type::Text, Conversion::Text(None));
        if self.first.is_none() || self.text_dash().is_some() {
            return text;
        }
        let numbers = if decimal == b'.' { self.left } else { self.left >> r::COMMA_SHIFT };
        let moments = self.left >> r::order_shift(order);
        let has = |signs| self.signs & signs == signs;
        let is_number = has(r::IS_NUMBER) && (has(r::IS_AMOUNT) || !has(r::HAS_SPACES));
        let number = |ty| Conversion::Number(ty, decimal, self.unit);
        let moment = |ty| Conversion::Moment(ty, order);
        match () {
            () if self.left & r::BOOLEAN != 0
                && (has(r::IS_T | r::IS_F) || !has(r::IS_T) && !has(r::IS_F)) =>
            {
                (Type::Boolean, Conversion::Boolean)
            }
            () if is_number && numbers & r::INTEGER != 0 => (Type::Integer, number(r::INTEGER)),
            () if is_number && numbers & r::BIGINT != 0 => (Type::BigInt, number(r::BIGINT)),
            () if is_number && numbers & r::NUMERIC != 0 => (Type::Numeric(None), number(r::NUMERIC)),
            () if is_number && numbers & r::DOUBLE != 0 => (Type::Double, number(r::DOUBLE)),
            () if moments & r::DATE != 0 => (Type::Date, moment(r::DATE)),
            () if moments & r::TIMESTAMP != 0 => (Type::Timestamp, moment(r::TIMESTAMP)),
            () if moments & r::TIMESTAMPTZ != 0 => (Type::TimestampTz, moment(r::TIMESTAMPTZ)),
            () if self.left & r::TIME != 0 => (Type::Time, Conversion::Time),
            () if self.left & r::UUID != 0 => (Type::Uuid, Conversion::Uuid),
            () if self.left & r::JSON != 0 => (Type::Jsonb, Conversion::Json),
            () => text,
        }
    }
}

/// A file has one format for its numbers, and one for its dates. So columns that can be read in two ways follow the others.
pub fn follow_clear_columns(columns: &mut [Column], delimiter: u8) {
    // Where commas are common in numbers, files have semicolons. There, a number with a point can also be a date: `24.12`.
    let numbers = (delimiter == b',').then_some((r::POINT, r::COMMA));
    for (format, other) in numbers.into_iter().chain([(r::DMY, r::MDY), (r::MDY, r::DMY)]) {
        let shows = |format, other| columns.iter().any(|column| column.shows(format, other));
        if shows(format, other) && !shows(other, format) {
            columns.iter_mut().for_each(|column| column.follow(format, other));
        }
    }
}

/// A value for messages.
pub fn shown(value: &str) -> String {
    let line: String =
        value.chars().map(|c| if c.is_control() { ' ' } else { c }).take(SHOWN_CHARS).collect();
    if value.chars().nth(SHOWN_CHARS).is_some() { format!("{line}…") } else { line }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(reader: &Reader, known: Option<&str>, values: &[&str]) -> (Column, Option<String>) {
        let mut column = Column::new(reader, known.map(|name| ExistingType::new(name, false)));
        let mut refused = None;
        for (at, value) in values.iter().enumerate() {
            let line = || at as u64 + 2;
            if let Err(why) = column.add(reader, value, line, &mut String::new()) {
                refused = refused.or(Some(why));
            }
        }
        (column, refused)
    }

    fn proposed(values: &[&str]) -> String {
        match column(&Reader::default(), None, values).0.choose() {
            Ok(choice) => choice.ty.to_string(),
            Err(ambiguity) => ambiguity.0,
        }
    }

    #[test]
    fn proposes_a_type_from_all_values() {
        let cases: [(&[&str], &str); 33] = [
            (&["$ 5.00", "-", "$ -"], "numeric"),
            (&["-", "12,50 €"], "numeric"),
            (&["5.00", "-"], "text"),
            (&["-", "-"], "text"),
            (&["12 %", "-"], "text"),
            (&["0.000215833520009808", "6.1e-05"], "double precision"),
            (&["1.500000000000000000e+00", "2.500000000000000000e-01"], "double precision"),
            (&["0.123456789012345678"], "numeric"),
            (&["12,50 €", "-3 €"], "numeric"),
            (&["12,50 €", "3 $"], "text"),
            (&[], "text"),
            (&["1", "2"], "integer"),
            (&["1", "3000000000"], "bigint"),
            (&["1", "2.5"], "numeric"),
            (&["1.234,5", "12"], "numeric"),
            (&["1.5", "2,5"], "text"),
            (&["1", "1e-5"], "double precision"),
            (&["1.5", "NaN"], "double precision"),
            (&["nan"], "text"),
            (&["1", "n/a"], "text"),
            (&["17", "0123"], "text"),
            (&["170 123 456", "171 123 456"], "text"),
            (&["1 234", "12"], "integer"),
            (&["true", "FALSE"], "boolean"),
            (&["t", "f"], "boolean"),
            (&["t", "t"], "text"),
            (&["2026-12-31", "01.02.2026"], "date"),
            (&["2026-12-31", "2026-12-31 10:00"], "timestamp"),
            (&["2026-12-31T10:00:00Z"], "timestamptz"),
            (&["2026-12-31T10:00:00Z", "2026-12-31T10:00:00"], "text"),
            (&["10:00"], "time"),
            (&["{}", "[1]"], "jsonb"),
            (&["03/04/2026", "13/04/2026"], "date"),
        ];
        for (values, expected) in cases {
            assert_eq!(proposed(values), expected, "{values:?}");
        }
    }

    #[test]
    fn names_the_value_that_makes_a_column_text() {
        let outlier = |values| column(&Reader::default(), None, values).0.outlier().map(|place| place.line);
        assert_eq!(outlier(&["1", "2", "Total"]), Some(4));
        assert_eq!(outlier(&["kg", "1", "2"]), Some(2));
        assert_eq!(outlier(&["Anna", "Peter", "Zoe"]), None);
        assert_eq!(outlier(&["17", "0123"]), None);
        assert_eq!(outlier(&["17", "-", "18"]), Some(3));
        assert_eq!(outlier(&["1", "2"]), None);
    }

    #[test]
    fn asks_if_values_have_two_meanings() {
        assert_eq!(
            proposed(&["12", "1.234"]),
            "\"1.234\" (line 3) is 1.234 with a decimal point, and 1234 with a decimal comma. Add --decimal point or \
             --decimal comma"
        );
        assert_eq!(
            proposed(&["03/04/2026"]),
            "in \"03/04/2026\" (line 2), the day or the month can be first. Add --date-order dmy or --date-order mdy"
        );
        let reader = Reader { decimal: Some(b','), date_order: Some(DateOrder::Mdy), ..Reader::default() };
        let choice = |values| column(&reader, None, values).0.choose().unwrap().conversion;
        assert_eq!(choice(&["1.234"]), Conversion::Number(r::INTEGER, b',', None));
        assert_eq!(choice(&["03/04/2026"]), Conversion::Moment(r::DATE, DateOrder::Mdy));
    }

    #[test]
    fn checks_values_of_existing_columns() {
        let cases: [(&str, &[&str], Option<&str>); 9] = [
            ("integer", &["12.0", "+5"], None),
            ("integer", &["x"], Some("\"x\" is not a value of type integer")),
            ("smallint", &["70000"], Some("\"70000\" is not a value of type smallint")),
            ("numeric(10,2)", &["1,5", "2.5"], Some("\"2.5\" has another format than the values before it.")),
            ("date", &["31.12.2026", "30.02.2026"], Some("\"30.02.2026\" is not a value of type date")),
            ("timestamp(3) with time zone", &["2026-12-31", "2026-12-31T10:00:00+01"], None),
            ("character varying(2)", &["ab", "abc"], Some("\"abc\" has more than 2 characters")),
            ("boolean", &["yes", "ja"], Some("\"ja\" is not a boolean.")),
            ("interval", &["whatever"], None),
        ];
        for (ty, values, expected) in cases {
            let (column, refused) = column(&Reader::default(), Some(ty), values);
            match expected {
                Some(expected) => {
                    assert!(refused.as_ref().unwrap().starts_with(expected), "{ty}: {refused:?}")
                }
                None => assert_eq!(refused, None, "{ty}"),
            }
            assert!(column.choose().is_ok());
        }
        // It is not an integer with a decimal point, but may be meant so.
        assert!(column(&Reader::default(), Some("integer"), &["1.234"]).0.choose().is_err());
    }
}
