//! [`DistinctArguments`]: lets a large scan aggregate although some aggregates have DISTINCT, and so no partial state.
//!
//! ```text
//!   SELECT day, count(DISTINCT visitor), sum(clicks) … GROUP BY day
//!
//!   leaseholder   GROUP BY day, visitor ──► (day, visitor, the state of sum)
//!   gateway       GROUP BY day: takes each visitor as an argument, and merges the states
//! ```
//! The rows of a group then reach its other aggregates in another order. So all of these must be indifferent to it.

use datum::Type;
use sql_eval::Expr;
use sql_eval::aggregate::{AggregateCall, AggregateKind};
use sql_eval::join::KeyFilter;

base::threshold! {
    /// A large scan groups by the arguments of at most so many aggregates with DISTINCT. With more, few rows are equal.
    /// 0 turns this off.
    ARGUMENTS_MAX: usize = 4, Count "pushdown.distinct_aggregates", drawn 0..=4;
}

pub(super) struct DistinctArguments {
    /// For the scan: the keys, and then the arguments.
    pub group_by: Vec<Expr>,
    /// For the scan: the aggregates without DISTINCT.
    pub partial: Vec<AggregateCall>,
    /// For the gateway: all aggregates. For those with DISTINCT, the argument takes the place of a partial state.
    pub merged: Vec<AggregateCall>,
    /// The columns of the scan's output, in the order in which the gateway merges them.
    pub columns: Vec<usize>,
}

impl DistinctArguments {
    /// `None` if no aggregate has DISTINCT, or one does not fit.
    pub fn of(keys: &[Expr], calls: &[AggregateCall]) -> Option<DistinctArguments> {
        let count = calls.iter().filter(|call| call.distinct).count();
        if count == 0 || count > ARGUMENTS_MAX.get() || !calls.iter().all(ignores_order) {
            return None;
        }
        let mut split = DistinctArguments {
            group_by: keys.to_vec(),
            partial: Vec::new(),
            merged: Vec::new(),
            columns: (0..keys.len()).collect(),
        };
        let mut state_start = keys.len() + count;
        for call in calls {
            if call.distinct {
                let argument = filtered_argument(call)?;
                let args = vec![Expr::Column(0, argument.ty())];
                split.merged.push(AggregateCall { args, filter: None, ..call.clone() });
                split.columns.push(split.group_by.len());
                split.group_by.push(argument);
            } else {
                let state_end = state_start + call.partial_types().len();
                split.columns.extend(state_start..state_end);
                state_start = state_end;
                split.partial.push(call.clone());
                split.merged.push(call.clone());
            }
        }
        Some(split)
    }
}

/// Whether it ignores NULL, and the order of its rows cannot change its result.
pub(super) fn ignores_order(call: &AggregateCall) -> bool {
    use AggregateKind::*;
    let is_indifferent = match call.function.kind {
        CountStar | Count | SumInt | SumInt8 | SumNumeric | AvgInt | AvgNumeric | BoolAnd | BoolOr => true,
        // Of 1.0 and 1.00, or of 0 and -0, the first one stays.
        Min | Max => {
            KeyFilter::supports(call.ty) && !matches!(call.ty, Type::Numeric | Type::Float4 | Type::Float8)
        }
        _ => false,
    };
    is_indifferent && call.order_by.is_empty()
}

/// The only argument of a call, which is NULL in the rows that its FILTER rejects. `None` unless kernels know its type.
fn filtered_argument(call: &AggregateCall) -> Option<Expr> {
    let [argument] = call.args.as_slice() else { return None };
    let ty = argument.ty();
    KeyFilter::supports(ty).then(|| match &call.filter {
        Some(filter) => Expr::Case { whens: vec![(filter.clone(), argument.clone())], otherwise: None, ty },
        None => argument.clone(),
    })
}
