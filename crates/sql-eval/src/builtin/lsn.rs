//! The functions and operators of pg_lsn. The values are defined in [`datum::builtin::lsn`].

use datum::builtin::Builtin;
use datum::error::{Error, Result, invalid, sqlstate};
use datum::{Datum, Numeric};

use crate::functions::scalars;

scalars! {
    pg_lsn_mi(a: lsn, b: lsn) => a.sub(&b);
    pg_wal_lsn_diff(a: lsn, b: lsn) => a.sub(&b);
    pg_lsn_pli(a: lsn, n: num) => position(a.add(n), "add NaN to");
    numeric_pl_pg_lsn_numeric_pg_lsn(n: num, a: lsn) => position(a.add(n), "add NaN to");
    pg_lsn_mii(a: lsn, n: num) => position(a.sub(n), "subtract NaN from");
    numeric_pg_lsn(n: num) => position(Ok(n.clone()), "convert NaN to");
}

fn position(value: Result<Numeric>, if_nan: &str) -> Result<Datum> {
    let value = value?.round(0);
    let Some((whole, _)) = value.parts() else {
        let what = if value.is_nan() { if_nan } else { "convert infinity to" };
        return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, format!("cannot {what} pg_lsn")));
    };
    let number = u64::try_from(&*whole).map_err(|_| invalid("pg_lsn out of range"))?;
    Ok(Builtin::Lsn.value(number.to_be_bytes()))
}
