//! Random numbers in a range or with a normal distribution, the error function, and the gamma function.

use std::ffi::c_int;

use datum::error::{invalid, sqlstate};
use datum::{Datum, Error, Numeric, Result, get};
use num_traits::Zero;

use crate::EvalContext;
use crate::functions::arithmetic::overflow;
use crate::functions::scalars;

// The C library has these, as it has `exp`, but Rust does not offer them yet. They are defined for all arguments.
unsafe extern "C" {
    safe fn erf(x: f64) -> f64;
    safe fn erfc(x: f64) -> f64;
    safe fn tgamma(x: f64) -> f64;
    safe fn lgamma_r(x: f64, sign: &mut c_int) -> f64;
}

scalars! {
    derf(x: f8) => erf(x);
    derfc(x: f8) => erfc(x);
    dgamma(x: f8) => gamma(x);
    dlgamma(x: f8) => Some(lgamma_r(x, &mut 0)).filter(|y| y.is_finite() || !x.is_finite()).ok_or_else(overflow);
    int4random[ctx](min: int, max: int) => random_integer(min, max, ctx).map(|value| value as i32);
    int8random[ctx](min: int, max: int) => random_integer(min, max, ctx);
    numeric_random[ctx](min: num, max: num) => random_numeric(min, max, ctx);
}

fn gamma(x: f64) -> Result<f64> {
    let y = tgamma(x);
    if y == 0.0 {
        return Err(Error::new(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, "value out of range: underflow"));
    }
    if y.is_finite() || x.is_nan() || x == f64::INFINITY { Ok(y) } else { Err(overflow()) }
}

/// The method of Box and Muller. The mean and the standard deviation may be left out.
pub(crate) fn random_normal(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    let mean = args.first().map_or(Ok(0.0), get::f8)?;
    let deviation = args.get(1).map_or(Ok(1.0), get::f8)?;
    let radius = (-2.0 * (1.0 - ctx.session.random()).ln()).sqrt();
    let angle = std::f64::consts::TAU * (1.0 - ctx.session.random());
    Ok(Datum::Float8(mean + deviation * radius * angle.sin()))
}

/// 32 bits of the generator that `setseed` controls.
fn random_word(ctx: &EvalContext<'_>) -> u32 {
    (ctx.session.random() * 4_294_967_296.0) as u32
}

fn reversed_bounds() -> Error {
    invalid("lower bound must be less than or equal to upper bound")
}

/// It draws at least 32 bits more than the range has, so that the remainder favours no value noticeably.
fn random_integer(min: i64, max: i64, ctx: &EvalContext<'_>) -> Result<i64> {
    if min > max {
        return Err(reversed_bounds());
    }
    let bits = (0..3).fold(0_u128, |bits, _| (bits << 32) | u128::from(random_word(ctx)));
    Ok(min.wrapping_add_unsigned((bits % (u128::from(max.abs_diff(min)) + 1)) as u64))
}

/// The same for numbers with the larger scale of the two bounds.
fn random_numeric(min: &Numeric, max: &Numeric, ctx: &EvalContext<'_>) -> Result<Numeric> {
    for (bound, name) in [(min, "lower"), (max, "upper")] {
        if !bound.is_finite() {
            let value = if bound.is_nan() { "NaN" } else { "infinity" };
            return Err(invalid(format!("{name} bound cannot be {value}")));
        }
    }
    let width = max.sub(min)?;
    let (steps, scale) = width.parts().filter(|_| width.signum() >= 0).ok_or_else(reversed_bounds)?;
    let count = steps.into_owned() + 1_u32;
    let mut bits = count.clone();
    bits.set_zero();
    for _ in 0..count.bits() / 32 + 2 {
        bits = (bits << 32_u32) + random_word(ctx);
    }
    min.add(&Numeric::from_parts(bits % count, scale))
}
