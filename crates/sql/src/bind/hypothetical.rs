//! Hypothetical-set aggregates: `rank(…) WITHIN GROUP (ORDER BY …)`, `dense_rank`, `percent_rank` and `cume_dist`.

use datum::error::sqlstate;
use datum::{Error, Result};
use sql_eval::aggregate::{AggregateCall, AggregateFunction};

use super::Binder;
use super::call::{full_name, signature};
use super::coerce::result_type;
use super::errors::no_function;
use super::row_images::ordered_image;
use crate::parse::ast::{FunctionCall, Pos};

impl Binder<'_> {
    /// Each argument is compared with one sort key, so both get a common type.
    pub(super) fn hypothetical_call(
        &mut self,
        function: &'static AggregateFunction,
        call: &FunctionCall,
        pos: Pos,
    ) -> Result<AggregateCall> {
        let name = function.name;
        let Some(items) = &call.within_group else {
            let message = format!("WITHIN GROUP is required for ordered-set aggregate {name}");
            return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message).at(pos as usize));
        };
        if call.distinct {
            let message = "cannot use DISTINCT with WITHIN GROUP";
            return Err(Error::new(sqlstate::SYNTAX_ERROR, message).at(pos as usize));
        }
        let values = call.args.iter().map(|arg| self.expr(&arg.value)).collect::<Result<Vec<_>>>()?;
        let keys = items.iter().map(|item| self.expr(&item.expr)).collect::<Result<Vec<_>>>()?;
        if values.len() != keys.len() {
            let types: Vec<_> = values.iter().chain(&keys).map(sql_eval::Expr::ty).collect();
            let hint = format!(
                "To use the hypothetical-set aggregate {name}, the number of hypothetical direct arguments (here {}) must match the number of ordering columns (here {}).",
                values.len(),
                keys.len()
            );
            return Err(no_function(&signature(&full_name(call), &types)).hint(hint).at(pos as usize));
        }
        let (mut args, mut order_by) = (Vec::new(), Vec::new());
        for ((value, key), (arg, item)) in values.into_iter().zip(keys).zip(call.args.iter().zip(items)) {
            let ty = self.common_type(&[(&key, item.expr.pos), (&value, arg.value.pos)], "WITHIN GROUP")?;
            args.push(ordered_image(self.coerce(value, arg.value.pos, ty)?, item));
            let key = self.coerce(key, item.expr.pos, ty)?;
            let key = self.sort_key(key, item)?;
            order_by.push((key.expr, key.desc, key.nulls_first));
        }
        let (filter, ty) = (self.aggregate_filter(call)?, result_type(function.ret, &[], &[]));
        Ok(AggregateCall { function, args, distinct: false, filter, order_by, ty })
    }
}
