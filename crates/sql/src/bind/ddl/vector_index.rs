//! The storage parameters of `USING hnsw` and `USING ivfflat`. Those of pgvector are only checked, and kept for dumps.
//! So are the options of the operator classes of ltree and intarray.

use std::ops::RangeInclusive;

use datum::Result;
use datum::error::invalid;

/// Each parameter with its method or operator class, and the values that PostgreSQL allows.
const PARAMETERS: [(&str, &str, RangeInclusive<i64>); 7] = [
    ("hnsw", "m", 2..=100),
    ("hnsw", "ef_construction", 4..=1000),
    ("ivfflat", "lists", 1..=32_768),
    ("gist_ltree_ops", "siglen", 4..=2024),
    ("gist__ltree_ops", "siglen", 1..=2024),
    ("gist__int_ops", "numranges", 1..=252),
    ("gist__intbig_ops", "siglen", 1..=2024),
];

/// The parameters of this method or operator class, with their values as plain numbers or Booleans.
pub(super) fn parameters(method: &str, written: &[(String, String)]) -> Result<Vec<(String, String)>> {
    let mut checked: Vec<(String, String)> = Vec::new();
    for (name, value) in written {
        if checked.iter().any(|(earlier, _)| earlier == name) {
            return Err(invalid(format!("parameter \"{name}\" specified more than once")));
        }
        if name == catalog::EXACT && catalog::is_vector_method(method) {
            let is_exact = catalog::option_flag(value)
                .ok_or_else(|| invalid(format!("invalid value for boolean option \"{name}\": {value}")))?;
            checked.push((name.clone(), is_exact.to_string()));
            continue;
        }
        let known = PARAMETERS.into_iter().find(|known| known.0 == method && known.1 == name.as_str());
        let (_, _, allowed) = known.ok_or_else(|| invalid(format!("unrecognized parameter \"{name}\"")))?;
        let number: i64 = value
            .trim()
            .parse()
            .map_err(|_| invalid(format!("invalid value for integer option \"{name}\": {value}")))?;
        if !allowed.contains(&number) {
            let detail =
                format!("Valid values are between \"{}\" and \"{}\".", allowed.start(), allowed.end());
            return Err(invalid(format!("value {number} out of bounds for option \"{name}\"")).detail(detail));
        }
        checked.push((name.clone(), number.to_string()));
    }
    Ok(checked)
}
