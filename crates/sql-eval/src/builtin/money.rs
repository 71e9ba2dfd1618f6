//! The functions and operators of money. The values are defined in [`datum::builtin::money`].

use datum::builtin::money::{TYPE, cents, from_number, money};
use datum::error::{Result, division_by_zero};
use datum::{Datum, Numeric};

use crate::functions::scalars;

scalars! {
    cash_pl(a: cents, b: cents) => money(a.checked_add(b));
    cash_mi(a: cents, b: cents) => money(a.checked_sub(b));
    cash_mul_int(a: cents, n: int) => money(a.checked_mul(n));
    int_mul_cash(n: int, a: cents) => money(a.checked_mul(n));
    cash_div_int(a: cents, n: int) => if n == 0 { Err(division_by_zero()) } else { money(a.checked_div(n)) };
    cash_mul_flt(a: cents, x: f8) => rounded(a as f64 * x);
    flt_mul_cash(x: f8, a: cents) => rounded(a as f64 * x);
    cash_div_flt(a: cents, x: f8) => if x == 0.0 { Err(division_by_zero()) } else { rounded(a as f64 / x) };
    cash_div_cash(a: cents, b: cents) => if b == 0 { Err(division_by_zero()) } else { Ok(a as f64 / b as f64) };
    int4_cash[ctx](n: any) => from_number(n, TYPE.into(), ctx.settings());
    int8_cash[ctx](n: any) => from_number(n, TYPE.into(), ctx.settings());
    numeric_cash[ctx](n: any) => from_number(n, TYPE.into(), ctx.settings());
    cash_numeric(a: cents) => Numeric::from_i128_scaled(a.into(), 2);
    cash_words(a: cents) => in_words(a);
}

/// One step of `sum`.
pub(crate) fn sum(a: &Datum, b: &Datum) -> Result<Datum> {
    money(cents(a)?.checked_add(cents(b)?))
}

fn rounded(cents: f64) -> Result<Datum> {
    let whole = cents.round_ties_even();
    money((i64::MIN as f64..-(i64::MIN as f64)).contains(&whole).then_some(whole as i64))
}

fn in_words(cents: i64) -> String {
    let (dollars, rest) = (cents.unsigned_abs() / 100, cents.unsigned_abs() % 100);
    let mut text = String::from(if cents < 0 { "minus " } else { "" });
    for (power, name) in
        [(5, "quadrillion"), (4, "trillion"), (3, "billion"), (2, "million"), (1, "thousand")]
    {
        match dollars / 1000u64.pow(power) % 1000 {
            0 => {}
            group => text += &format!("{} {name} ", below_thousand(group)),
        }
    }
    if dollars % 1000 != 0 || dollars == 0 {
        text += &below_thousand(dollars % 1000);
    }
    let plural = |n: u64| if n == 1 { "" } else { "s" };
    text += &format!(" dollar{} and {} cent{}", plural(dollars), below_thousand(rest), plural(rest));
    text[..1].make_ascii_uppercase();
    text
}

fn below_thousand(n: u64) -> String {
    const SMALL: &str = "zero one two three four five six seven eight nine ten eleven twelve thirteen fourteen \
                         fifteen sixteen seventeen eighteen nineteen";
    const TENS: &str = "twenty thirty forty fifty sixty seventy eighty ninety";
    let word = |list: &str, at: u64| list.split(' ').nth(at as usize).unwrap_or_default().to_owned();
    match (n / 100, n % 100) {
        (0, ..20) => word(SMALL, n),
        (0, _) if n.is_multiple_of(10) => word(TENS, n / 10 - 2),
        (0, _) => format!("{} {}", word(TENS, n / 10 - 2), word(SMALL, n % 10)),
        (hundreds, 0) => format!("{} hundred", word(SMALL, hundreds)),
        (hundreds, rest @ ..20) => format!("{} hundred and {}", word(SMALL, hundreds), word(SMALL, rest)),
        (hundreds, rest) => format!("{} hundred {}", word(SMALL, hundreds), below_thousand(rest)),
    }
}
