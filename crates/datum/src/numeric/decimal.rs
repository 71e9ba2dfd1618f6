//! [`Decimal`]: the fast path of numeric, for mantissas of 128 bits, and [`Sum`], which adds in it.
//!
//! An operation gives the digits and the scale that [`Numeric`] gives, or `None` if a step does not fit.

use std::cmp::Ordering;

use num_traits::ToPrimitive;

use super::{Numeric, POW10, SCALE_MAX};
use crate::error::Result;

/// mantissa / 10^scale
#[derive(Clone, Copy, Debug, Default)]
pub struct Decimal {
    pub mantissa: i128,
    pub scale: u16,
}

impl Decimal {
    #[inline(always)]
    pub fn new(mantissa: i64, scale: u16) -> Decimal {
        Decimal { mantissa: i128::from(mantissa), scale }
    }

    /// `None` of NaN, the infinities and longer numbers.
    #[inline(always)]
    pub fn of(value: &Numeric) -> Option<Decimal> {
        match value {
            Numeric::Small { mantissa, scale } => Some(Decimal::new(*mantissa, *scale)),
            Numeric::Big(big) => Some(Decimal { mantissa: big.0.to_i128()?, scale: big.1 }),
            _ => None,
        }
    }

    #[inline(always)]
    pub fn to_numeric(self) -> Numeric {
        Numeric::from_i128_scaled(self.mantissa, self.scale)
    }

    /// Both mantissas at the greater scale, and that scale.
    #[inline(always)]
    pub fn align(self, other: Decimal) -> Option<(i128, i128, u16)> {
        if self.scale == other.scale {
            return Some((self.mantissa, other.mantissa, self.scale));
        }
        let factor = *POW10.get(usize::from(self.scale.abs_diff(other.scale)))?;
        Some(match self.scale < other.scale {
            true => (product(self.mantissa, factor)?, other.mantissa, other.scale),
            false => (self.mantissa, product(other.mantissa, factor)?, self.scale),
        })
    }

    #[inline(always)]
    pub fn checked_add(self, other: Decimal) -> Option<Decimal> {
        let (a, b, scale) = self.align(other)?;
        Some(Decimal { mantissa: a.checked_add(b)?, scale })
    }

    #[inline(always)]
    pub fn checked_sub(self, other: Decimal) -> Option<Decimal> {
        let (a, b, scale) = self.align(other)?;
        Some(Decimal { mantissa: a.checked_sub(b)?, scale })
    }

    #[inline(always)]
    pub fn checked_mul(self, other: Decimal) -> Option<Decimal> {
        let scale = u32::from(self.scale) + u32::from(other.scale);
        let mantissa = product(self.mantissa, other.mantissa)?;
        (scale <= SCALE_MAX).then_some(Decimal { mantissa, scale: scale as u16 })
    }

    #[inline(always)]
    pub fn checked_cmp(self, other: Decimal) -> Option<Ordering> {
        let (a, b, _) = self.align(other)?;
        Some(a.cmp(&b))
    }

    /// Without zeros at the end of the fraction.
    pub fn trimmed(mut self) -> Decimal {
        while self.scale > 0 && self.mantissa % 10 == 0 {
            self.mantissa /= 10;
            self.scale -= 1;
        }
        self
    }
}

#[inline(always)]
fn product(a: i128, b: i128) -> Option<i128> {
    match (i64::try_from(a), i64::try_from(b)) {
        // One instruction, which cannot overflow.
        (Ok(a), Ok(b)) => Some(i128::from(a) * i128::from(b)),
        _ => a.checked_mul(b),
    }
}

/// A sum of numerics. It needs no allocation until it leaves 128 bits.
#[derive(Clone, Debug)]
pub enum Sum {
    Short(Decimal),
    Long(Numeric),
}

impl Sum {
    pub const ZERO: Sum = Sum::Short(Decimal { mantissa: 0, scale: 0 });

    /// Adds a term if the sum stays short. If not, it does nothing and returns false.
    #[inline(always)]
    pub fn add_short(&mut self, term: Decimal) -> bool {
        if let Sum::Short(sum) = self
            && let Some(more) = sum.checked_add(term)
        {
            *sum = more;
            return true;
        }
        false
    }

    #[inline]
    pub fn add(&mut self, term: &Numeric) -> Result<()> {
        if !matches!(Decimal::of(term), Some(term) if self.add_short(term)) {
            *self = Sum::Long(self.value().add(term)?);
        }
        Ok(())
    }

    pub fn value(&self) -> Numeric {
        match self {
            Sum::Short(sum) => sum.to_numeric(),
            Sum::Long(sum) => sum.clone(),
        }
    }

    #[inline]
    pub fn heap_size(&self) -> usize {
        if let Sum::Long(sum) = self { sum.heap_size() } else { 0 }
    }
}
