//! [`Decimal`]: exact numbers, as MySQL computes with them in expressions such as `19.99 * 3`.

use std::fmt;

/// A division has so many more digits than its first operand.
const DIVISION_DIGITS: u32 = 4;
/// MySQL divides in groups of so many digits.
const GROUP_DIGITS: u32 = 9;

/// A number with a fixed number of digits after the point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decimal {
    digits: i128,
    scale: u32,
    /// The digits after the point in a text. A quotient has more of them for further steps, and for its column.
    shown: u32,
}

impl Decimal {
    /// Reads a number without an exponent.
    pub fn parse(text: &str) -> Option<Decimal> {
        let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
        let is_number = fraction.bytes().all(|byte| byte.is_ascii_digit()) && text.len() > 1
            || text.bytes().all(|byte| byte.is_ascii_digit());
        let digits = format!("{whole}{fraction}").parse().ok().filter(|_| is_number)?;
        Some(Decimal::new(digits, u32::try_from(fraction.len()).ok()?))
    }

    fn new(digits: i128, scale: u32) -> Decimal {
        Decimal { digits, scale, shown: scale }
    }

    /// The number as functions for texts see it.
    pub fn text(self) -> String {
        self.round(self.shown).unwrap_or(self).to_string()
    }

    /// Both numbers with the same scale.
    fn aligned(self, other: Decimal) -> Option<(i128, i128, u32)> {
        let scale = self.scale.max(other.scale);
        let widen = |number: Decimal| number.digits.checked_mul(power(scale - number.scale)?);
        Some((widen(self)?, widen(other)?, scale))
    }

    pub fn add(self, other: Decimal) -> Option<Decimal> {
        let (left, right, scale) = self.aligned(other)?;
        Some(Decimal { digits: left.checked_add(right)?, scale, shown: self.shown.max(other.shown) })
    }

    pub fn negate(self) -> Decimal {
        Decimal { digits: -self.digits, ..self }
    }

    pub fn multiply(self, other: Decimal) -> Option<Decimal> {
        let digits = self.digits.checked_mul(other.digits)?;
        Some(Decimal { digits, scale: self.scale + other.scale, shown: self.shown + other.shown })
    }

    /// The quotient, cut after a whole group of digits. The other number is not 0.
    pub fn divide(self, other: Decimal) -> Option<Decimal> {
        let groups = |digits: u32| digits.next_multiple_of(GROUP_DIGITS);
        let scale =
            groups(self.scale + other.scale + DIVISION_DIGITS).max(groups(self.scale) + groups(other.scale));
        let dividend = self.digits.checked_mul(power(scale + other.scale - self.scale)?)?;
        Some(Decimal {
            digits: dividend.checked_div(other.digits)?,
            scale,
            shown: self.shown + DIVISION_DIGITS,
        })
    }

    /// The whole part of the quotient. The other number is not 0.
    pub fn divide_whole(self, other: Decimal) -> Option<Decimal> {
        let (left, right, _) = self.aligned(other)?;
        Some(Decimal::new(left.checked_div(right)?, 0))
    }

    /// What a division leaves. The other number is not 0.
    pub fn remainder(self, other: Decimal) -> Option<Decimal> {
        let (left, right, scale) = self.aligned(other)?;
        Some(Decimal { digits: left.checked_rem(right)?, scale, shown: self.shown.max(other.shown) })
    }

    /// Rounds to so many digits after the point, halves away from 0.
    pub fn round(self, places: u32) -> Option<Decimal> {
        if places >= self.scale {
            return Some(self);
        }
        let unit = power(self.scale - places)?;
        let half = unit / 2 * self.digits.signum();
        Some(Decimal::new(self.digits.checked_add(half)? / unit, places))
    }

    /// The next smaller whole number.
    pub fn floor(self) -> Option<Decimal> {
        Some(Decimal::new(self.digits.div_euclid(power(self.scale)?), 0))
    }

    pub fn is_zero(self) -> bool {
        self.digits == 0
    }

    pub fn abs(self) -> Decimal {
        Decimal { digits: self.digits.abs(), ..self }
    }

    /// The number, if it is whole.
    pub fn whole(self) -> Option<i64> {
        let unit = power(self.scale)?;
        (self.digits % unit == 0).then(|| i64::try_from(self.digits / unit).ok())?
    }
}

fn power(exponent: u32) -> Option<i128> {
    10_i128.checked_pow(exponent)
}

impl From<i64> for Decimal {
    fn from(number: i64) -> Decimal {
        Decimal::new(number.into(), 0)
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scale = self.scale as usize;
        let digits = format!("{:0>width$}", self.digits.unsigned_abs(), width = scale + 1);
        let (whole, fraction) = digits.split_at(digits.len() - scale);
        let sign = if self.digits < 0 { "-" } else { "" };
        let point = if scale > 0 { "." } else { "" };
        write!(f, "{sign}{whole}{point}{fraction}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn computes_as_mysql_does() {
        let number = |text: &str| Decimal::parse(text).unwrap();
        let cases = [
            (number("19.99").multiply(number("3")), "59.97"),
            (number("0.1").add(number("0.2")), "0.3"),
            (number("1").add(number("1.5").negate()), "-0.5"),
            (number("1").divide(number("3")), "0.333333333"),
            (number("2").divide(number("3")), "0.666666666"),
            (number("-7").divide_whole(number("2")), "-3"),
            (number("-7").remainder(number("2")), "-1"),
            (number("2.5").round(0), "3"),
            (number("2.345").round(2), "2.35"),
            (number("-2.5").floor(), "-3"),
        ];
        for (found, expected) in cases {
            assert_eq!(found.unwrap().to_string(), expected);
        }
        assert_eq!(number("5.0").whole(), Some(5));
        for text in ["", "1e5", "-", ".", "1.2.3", "x"] {
            assert_eq!(Decimal::parse(text), None, "{text}");
        }
        let large = number("99999999999999999999999999999999999999");
        assert_eq!(large.multiply(large), None);
    }
}
