//! [`Style`]: how the whole file writes values, and which of them are NULL.

use crate::csv::records::{Record, Value};

/// How the whole file writes values.
#[derive(Clone, Copy, Debug, Default)]
pub struct Style {
    /// Some values have no quotes. So an empty value in quotes is not NULL.
    has_unquoted: bool,
    /// Some values follow their separator directly, or are the first ones.
    has_unpadded: bool,
    /// Some values have a space before them.
    has_padded: bool,
    /// A program has drawn the table, and has filled the columns with spaces.
    pub is_drawn: bool,
}

impl Style {
    /// Adds a row.
    pub fn add(&mut self, record: &Record<'_>) {
        if self.has_unquoted && self.has_unpadded {
            return;
        }
        for (at, value) in record.values().enumerate() {
            self.has_unquoted |= !value.is_quoted;
            if at > 0 && !value.is_quoted && !value.text.is_empty() {
                let is_padded = value.text.starts_with(' ');
                (self.has_padded, self.has_unpadded) =
                    (self.has_padded | is_padded, self.has_unpadded | !is_padded);
            }
        }
    }

    /// The text of a value for a column of texts, or nothing if it is NULL.
    pub fn text<'a>(&self, value: Value<'a>, at: usize, nulls: &[String]) -> Option<&'a str> {
        if value.is_quoted && self.has_unquoted {
            return Some(value.text);
        }
        let is_padded = at > 0 && self.has_padded && !self.has_unpadded && !value.is_quoted;
        let text = if self.is_drawn {
            value.text.trim()
        } else if is_padded {
            value.text.strip_prefix(' ').unwrap_or(value.text)
        } else {
            value.text
        };
        (!text.is_empty() && !is_null(text, nulls)).then_some(text)
    }
}

/// [`str::trim`], but quick if there is nothing to remove.
fn trim(text: &str) -> &str {
    match text.as_bytes() {
        [only] if only.is_ascii_graphic() => text,
        [first, .., last] if first.is_ascii_graphic() && last.is_ascii_graphic() => text,
        _ => text.trim(),
    }
}

fn is_null(text: &str, nulls: &[String]) -> bool {
    nulls.iter().any(|null| null == text)
}

/// What programs write for a missing value. In a column of numbers or dates, it cannot mean anything else.
const MISSING: [&str; 4] = ["NA", "N/A", "#N/A", "NULL"];

/// Whether a value is NULL, unless its column is text.
pub fn is_missing(text: &str) -> bool {
    text.len() <= 4 && MISSING.iter().any(|missing| missing.eq_ignore_ascii_case(text))
}

/// The text of a value for a column of another type, or nothing if it is NULL.
pub fn trimmed<'a>(value: Value<'a>, nulls: &[String]) -> Option<&'a str> {
    let text = trim(value.text);
    (!text.is_empty() && !is_null(text, nulls)).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::csv::records::{Format, Records};

    const COMMAS: Format = Format { delimiter: b',', has_backslashes: false };

    fn texts(file: &str) -> Vec<Vec<Option<String>>> {
        let (mut style, nulls) = (Style::default(), ["n/a".to_owned()]);
        let mut records = Records::new(file.as_bytes(), COMMAS, 1000);
        while let Some(record) = records.next().unwrap() {
            style.add(&record);
        }
        let (mut records, mut out) = (Records::new(file.as_bytes(), COMMAS, 1000), Vec::new());
        while let Some(record) = records.next().unwrap() {
            let values = record.values().enumerate();
            out.push(values.map(|(at, value)| style.text(value, at, &nulls).map(str::to_owned)).collect());
        }
        out
    }

    #[test]
    fn quotes_matter_only_if_some_values_have_none() {
        assert_eq!(
            texts("a,,\"\",n/a,\"n/a\""),
            [[Some("a"), None, Some(""), None, Some("n/a")].map(|v| v.map(str::to_owned))]
        );
        assert_eq!(texts("\"a\",\"\",\"n/a\""), [[Some("a"), None, None].map(|v| v.map(str::to_owned))]);
    }

    #[test]
    fn removes_a_space_that_follows_each_separator() {
        assert_eq!(
            texts("a, b, \"c\"\n d, e,"),
            [
                vec![Some("a".to_owned()), Some("b".to_owned()), Some("c".to_owned())],
                vec![Some(" d".to_owned()), Some("e".to_owned()), None],
            ]
        );
        assert_eq!(texts("a, b,c")[0][1].as_deref(), Some(" b"));
    }
}
