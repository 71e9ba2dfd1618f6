//! Reads numbers as people and spreadsheets write them: `1,234.5`, `1.234,5 €`, `1 234,5`, `1'234.5`, `(12.5)`, `1.2e-3`.

/// Units that a number may have before or after it. A column of numbers has one unit at most.
const UNITS: [&str; 23] = [
    "%", "‰", "€", "R$", "$", "£", "¥", "₹", "₽", "₺", "₩", "kr", "zł", "Kč", "EUR", "USD", "GBP", "CHF",
    "SEK", "NOK", "DKK", "PLN", "CZK",
];

/// A number, and how it was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Number {
    /// The digits without zeros at the beginning.
    pub digits: usize,
    /// Whether it has digits after the decimal separator, other than zeros.
    pub has_fraction: bool,
    /// Whether it has a decimal separator.
    pub has_decimal: bool,
    pub has_exponent: bool,
    /// Whether spaces or apostrophes separate thousands.
    pub has_spaces: bool,
    /// Whether it is rather a code or a telephone number: `0123`, `+49`, `12-`, `(12)`.
    pub is_unusual: bool,
    /// One of [`UNITS`].
    pub unit: Option<&'static str>,
}

/// Reads a number with this decimal separator, `.` or `,`. Writes it to `out` as PostgreSQL reads it.
pub fn parse(text: &str, decimal: u8, out: &mut String) -> Option<Number> {
    out.clear();
    let mut number = Number {
        digits: 0,
        has_fraction: false,
        has_decimal: false,
        has_exponent: false,
        has_spaces: false,
        is_unusual: false,
        unit: None,
    };
    if text.len() < 10 && !text.starts_with('0') && digits(text) == text.len() {
        // The most frequent form, quickly.
        out.push_str(text);
        number.digits = text.len();
        return (!text.is_empty()).then_some(number);
    }
    let mut rest = without_unit(text, &mut number.unit);
    if is_dash(rest) && number.unit.is_some_and(is_currency) {
        // Accounting formats of spreadsheets show 0 like this: `$ -`.
        out.push('0');
        return Some(number);
    }
    let mut is_negative = false;
    // Grades and ranges are written like that too: `2-`.
    let mut has_late_sign = false;
    // Word processors replace a minus sign by a dash.
    if let Some(after) = rest.strip_prefix(['-', '\u{2212}', '\u{2013}']) {
        (rest, is_negative) = (after, true);
    } else if let Some(after) = rest.strip_prefix('+') {
        (rest, number.is_unusual) = (after, true);
    } else if let Some(after) = rest.strip_suffix(['-', '\u{2212}']) {
        (rest, is_negative, has_late_sign) = (after, true, true);
    } else if let Some(after) = rest.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')) {
        (rest, is_negative, has_late_sign) = (after, true, true);
    }
    // `-$5`
    rest = without_unit(rest, &mut number.unit);
    if is_negative {
        out.push('-');
    }
    let begin = out.len();
    let (first, mut has_groups) = (digits(rest), false);
    out.push_str(&rest[..first]);
    rest = &rest[first..];
    if (1..=3).contains(&first) {
        // All groups have the same separator and three digits.
        if let Some(separator) = rest.chars().next().filter(|c| is_group_separator(*c, decimal)) {
            while let Some(group) = rest.strip_prefix(separator) {
                if digits(group) != 3 {
                    return None;
                }
                out.push_str(&group[..3]);
                rest = &group[3..];
            }
            number.has_spaces = !matches!(separator, '.' | ',');
            has_groups = true;
        }
    }
    let whole = &out[begin..];
    if has_groups && whole.starts_with('0') {
        return None;
    }
    number.is_unusual |= whole.len() > 1 && whole.starts_with('0');
    number.digits = whole.trim_start_matches('0').len();
    let mut has_digits = !whole.is_empty();
    if rest.as_bytes().first() == Some(&decimal) {
        let count = digits(&rest[1..]);
        let fraction = &rest[1..=count];
        number.has_decimal = true;
        number.has_fraction = fraction.bytes().any(|digit| digit != b'0');
        let is_small = number.digits == 0;
        number.digits += if is_small { fraction.trim_start_matches('0').len() } else { count };
        has_digits |= count > 0;
        out.push('.');
        out.push_str(fraction);
        rest = &rest[1 + count..];
    }
    if !has_digits {
        return None;
    }
    number.is_unusual |= has_late_sign && !number.has_decimal && number.unit.is_none();
    if let Some(exponent) = rest.strip_prefix(['e', 'E']) {
        let sign = usize::from(exponent.starts_with(['+', '-']));
        let count = digits(&exponent[sign..]);
        if !(1..=3).contains(&count) || has_groups {
            return None;
        }
        number.has_exponent = true;
        // Programs write a sign or a fraction. `7E3` is rather a code.
        number.is_unusual |= sign == 0 && !number.has_decimal;
        if !expand(out, &exponent[..sign + count]) {
            out.push('e');
            out.push_str(&exponent[..sign + count]);
        } else {
            number.has_fraction = false;
        }
        rest = &exponent[sign + count..];
    }
    rest.is_empty().then_some(number)
}

/// Applies an exponent if the result is a whole number: `1.5` and `+03` become `1500`. Returns whether it did.
fn expand(out: &mut String, exponent: &str) -> bool {
    let Ok(exponent @ 0..=18) = exponent.parse::<i32>().map(i64::from) else { return false };
    let point = out.find('.').unwrap_or(out.len());
    let fraction = out[point..].trim_start_matches('.').trim_end_matches('0').to_owned();
    let Some(zeros) =
        usize::try_from(exponent).ok().and_then(|exponent| exponent.checked_sub(fraction.len()))
    else {
        return false;
    };
    out.truncate(point);
    out.push_str(&fraction);
    out.extend(std::iter::repeat_n('0', zeros));
    true
}

/// Whether this is only a dash, as accounting formats show 0.
pub fn is_dash(text: &str) -> bool {
    matches!(text, "-" | "\u{2013}" | "\u{2212}")
}

pub fn is_currency(unit: &str) -> bool {
    !matches!(unit, "%" | "‰")
}

/// Removes a unit before or after a number, if there was none yet.
fn without_unit<'a>(text: &'a str, unit: &mut Option<&'static str>) -> &'a str {
    let is_bare =
        |byte: Option<&u8>| byte.is_some_and(|byte| matches!(byte, b'0'..=b'9' | b'-' | b'(' | b')'));
    if unit.is_some() || is_bare(text.as_bytes().first()) && is_bare(text.as_bytes().last()) {
        return text;
    }
    for known in UNITS {
        if let Some(rest) = text.strip_suffix(known).or_else(|| text.strip_prefix(known)) {
            *unit = Some(known);
            return rest.trim();
        }
    }
    text
}

fn digits(text: &str) -> usize {
    text.bytes().take_while(u8::is_ascii_digit).count()
}

fn is_group_separator(c: char, decimal: u8) -> bool {
    match c {
        '.' => decimal == b',',
        ',' => decimal == b'.',
        // Spaces that do not break a line, and apostrophes as in Switzerland.
        ' ' | '\u{a0}' | '\u{202f}' | '\u{2009}' | '\'' | '\u{2019}' => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_numbers() {
        let cases = [
            ("0", "0", "0"),
            ("-12", "-12", "-12"),
            ("1,234.50", "1234.50", "-"),
            ("1.234,50", "-", "1234.50"),
            ("1.234", "1.234", "1234"),
            ("12.34", "12.34", "-"),
            ("0.123", "0.123", "-"),
            ("1.234.567", "-", "1234567"),
            ("1.234.56", "-", "-"),
            ("1 234,5", "-", "1234.5"),
            ("1\u{a0}234\u{a0}567", "1234567", "1234567"),
            ("-1'234.5", "-1234.5", "-"),
            ("1,234 567", "-", "-"),
            ("\u{2212}5", "-5", "-5"),
            ("\u{2013}0.5", "-0.5", "-"),
            ("(5)", "-5", "-5"),
            ("1,5-", "-", "-1.5"),
            ("+49", "49", "49"),
            (".5", ".5", "-"),
            ("1.5E-3", "1.5e-3", "-"),
            (".5e1", "5", "-"),
            ("1e5", "100000", "100000"),
            ("1.000E+03", "1000", "-"),
            ("-1.25E+1", "-1.25e+1", "-"),
            ("1.234,50 €", "-", "1234.50"),
            ("-$1,234.50", "-1234.50", "-"),
            ("($5.00)", "-5.00", "-"),
            ("CHF 1'234.50", "1234.50", "-"),
            ("12.5%", "12.5", "-"),
            ("-1 234,50 kr", "-", "-1234.50"),
            ("12,00 zł", "-", "12.00"),
            ("R$ 1.234,50", "-", "1234.50"),
            ("€", "-", "-"),
            ("$ -", "0", "0"),
            ("- €", "0", "0"),
            ("- %", "-", "-"),
            ("", "-", "-"),
            ("-", "-", "-"),
            (".", "-", "-"),
            ("1e", "-", "-"),
            ("12 Stk", "-", "-"),
            ("ü", "-", "-"),
        ];
        let mut out = String::new();
        let mut read = |text: &str, decimal| match parse(text, decimal, &mut out) {
            Some(_) => out.clone(),
            None => "-".to_owned(),
        };
        for (text, point, comma) in cases {
            assert_eq!((&read(text, b'.')[..], &read(text, b',')[..]), (point, comma), "{text}");
        }
    }

    #[test]
    fn notices_codes() {
        let mut out = String::new();
        for (text, expected) in [
            ("0123", true),
            ("+49301234", true),
            ("0.5", false),
            ("10", false),
            ("2-", true),
            ("(2.50)", false),
            ("7E3", true),
            ("7e+3", false),
        ] {
            assert_eq!(parse(text, b'.', &mut out).unwrap().is_unusual, expected, "{text}");
        }
    }
}
