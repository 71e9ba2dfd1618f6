//! The names that PostgreSQL generates for constraints, indexes and sequences.

/// The maximum length of a name in bytes.
pub const NAME_MAX: usize = 63;

/// Builds `first_second_label`. If it is too long, the longer part is cut.
pub fn object_name(first: &str, second: Option<&str>, label: &str) -> String {
    let overhead = if label.is_empty() { 0 } else { label.len() + 1 } + usize::from(second.is_some());
    let room = NAME_MAX.saturating_sub(overhead);
    let (mut a, mut b) = (first.len(), second.map_or(0, str::len));
    while a + b > room {
        if a > b { a -= 1 } else { b -= 1 }
    }
    let mut name = first[..first.floor_char_boundary(a)].to_owned();
    if let Some(second) = second {
        name.push('_');
        name.push_str(&second[..second.floor_char_boundary(b)]);
    }
    if !label.is_empty() {
        name.push('_');
        name.push_str(label);
    }
    name
}

/// Joins the column names for the name of an object over several columns.
pub fn joined(columns: &[String]) -> Option<String> {
    if columns.is_empty() {
        return None;
    }
    let mut out = String::new();
    for column in columns {
        if !out.is_empty() {
            out.push('_');
        }
        out.push_str(column);
        if out.len() >= NAME_MAX {
            break;
        }
    }
    Some(out)
}

/// The first free name of `first_second_label`, `first_second_label1` …
pub fn choose(first: &str, second: Option<&str>, label: &str, taken: impl Fn(&str) -> bool) -> String {
    let name = object_name(first, second, label);
    if !taken(&name) {
        return name;
    }
    let mut pass = 1;
    loop {
        let name = object_name(first, second, &format!("{label}{pass}"));
        if !taken(&name) {
            return name;
        }
        pass += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_generated_and_cut_as_in_postgres() {
        assert_eq!(object_name("t", None, "pkey"), "t_pkey");
        assert_eq!(object_name("t", Some("a_b"), "key"), "t_a_b_key");
        let long = "x".repeat(80);
        let name = object_name(&long, Some("col"), "idx");
        assert_eq!((name.len(), name.ends_with("_col_idx")), (63, true));
        assert_eq!(choose("t", Some("a"), "seq", |n| n == "t_a_seq"), "t_a_seq1");
    }
}
