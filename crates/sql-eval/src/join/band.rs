//! [`Band`]: the conditions of a join that keep a column of one side between two values of the other side.

use datum::Type;
use datum::volatility::Volatility;

use crate::expr::Expr;
use crate::function::Comparison;
use crate::key_bound::{self, End};

/// `b.at >= a.at AND b.at < a.at + interval '1 hour'`, for the column `b.at`.
#[derive(Clone, Copy)]
pub struct Band<'e> {
    /// The column.
    pub column: u32,
    /// Its type.
    pub ty: Type,
    /// Its lower end.
    pub lower: BandEnd<'e>,
    /// Its upper end.
    pub upper: BandEnd<'e>,
}

/// One end of a [`Band`].
#[derive(Clone, Copy)]
pub struct BandEnd<'e> {
    /// It reads no column of the side that has the band's column.
    pub value: &'e Expr,
    /// Whether the value itself is inside.
    pub inclusive: bool,
}

impl<'e> Band<'e> {
    /// The first band among the conditions of a join, for a column of the side that `is_own` tells. `None` also if a
    /// condition is volatile, because the pairs outside of a band are not tested.
    pub fn of(conditions: &'e [Expr], is_own: &dyn Fn(u32) -> bool) -> Option<Band<'e>> {
        let mut ends = Vec::new();
        collect_ends(conditions, is_own, &mut ends);
        let band = |&(column, ty, end, lower): &(u32, Type, End, BandEnd<'e>)| {
            let upper = ends.iter().find(|other| (other.0, other.2) == (column, End::Upper))?.3;
            (end == End::Lower).then_some(Band { column, ty, lower, upper })
        };
        let is_volatile = |condition: &Expr| condition.volatility() == Volatility::Volatile;
        ends.iter().find_map(band).filter(|_| !conditions.iter().any(is_volatile))
    }
}

fn collect_ends<'e>(
    conditions: &'e [Expr],
    is_own: &dyn Fn(u32) -> bool,
    ends: &mut Vec<(u32, Type, End, BandEnd<'e>)>,
) {
    for condition in conditions {
        if let Expr::And(parts) = condition {
            collect_ends(parts, is_own, ends);
        }
        let Expr::Call { function, args, .. } = condition else { continue };
        let (Some(comparison), [a, b]) = (function.comparison, args.as_slice()) else { continue };
        for (own, comparison, value) in [(a, comparison, b), (b, comparison.commuted(), a)] {
            let Expr::Column(column, ty) = *own else { continue };
            let end = match comparison {
                Comparison::Gt | Comparison::Ge => End::Lower,
                Comparison::Lt | Comparison::Le => End::Upper,
                Comparison::Eq | Comparison::Ne => continue,
            };
            let reads_own = || value.any(&|part| matches!(part, Expr::Column(read, _) if is_own(*read)));
            let fits = is_own(column) && is_scalar(ty) && key_bound::fit(value.ty(), ty).is_some();
            if fits && !reads_own() && !value.calls_routine() {
                let inclusive = matches!(comparison, Comparison::Ge | Comparison::Le);
                ends.push((column, ty, end, BandEnd { value, inclusive }));
            }
        }
    }
}

/// Numbers and times.
fn is_scalar(ty: Type) -> bool {
    use Type::{Date, Float4, Float8, Int2, Int4, Int8, Numeric, Time, Timestamp, TimestampTz};
    matches!(ty, Int2 | Int4 | Int8 | Float4 | Float8 | Numeric | Date | Time | Timestamp | TimestampTz)
}
