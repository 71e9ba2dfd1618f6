//! The metrics in a debug bundle: the page `/metrics` without the names that users have chosen.

use std::collections::BTreeMap;

/// The labels whose values are fixed words, numbers, or regions of nodes.
const SHOWN_LABELS: &[&str] = &[
    "action",
    "cause",
    "certificate",
    "class",
    "direction",
    "ended_by",
    "engine",
    "files",
    "kind",
    "le",
    "mode",
    "outcome",
    "path",
    "result",
    "state",
    "to",
    "verdict",
    "version",
    "way",
    "what",
];

/// Replaces the values of all other labels by numbers. Equal values get the same number, so the series stay apart.
pub(super) fn without_names(page: &str) -> String {
    let mut numbers = BTreeMap::new();
    page.lines().filter_map(|line| rewrite(line, &mut numbers)).map(|line| line + "\n").collect()
}

/// `None` for a malformed line.
fn rewrite<'a>(line: &'a str, numbers: &mut BTreeMap<&'a str, usize>) -> Option<String> {
    let Some((metric, mut rest)) = line.split_once('{').filter(|_| !line.starts_with('#')) else {
        return Some(line.to_owned());
    };
    let mut labels = Vec::new();
    while !rest.starts_with('}') {
        let (label, quoted) = rest.split_once("=\"")?;
        let (value, after) = split_at_quote(quoted)?;
        labels.push(if SHOWN_LABELS.contains(&label) {
            format!("{label}=\"{value}\"")
        } else {
            let next = numbers.len() + 1;
            format!("{label}=\"hidden-{}\"", numbers.entry(value).or_insert(next))
        });
        rest = after.trim_start_matches(',');
    }
    Some(format!("{metric}{{{}{rest}", labels.join(",")))
}

/// The texts before and after the first quote that has no escape.
fn split_at_quote(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    for (at, character) in text.char_indices() {
        if character == '"' && !is_escaped {
            return Some((&text[..at], &text[at + 1..]));
        }
        is_escaped = character == '\\' && !is_escaped;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_labels_keep_their_values() {
        let page = [
            "# HELP a {x}",
            "a 1",
            r#"b{slot="shop",state="lost"} 2"#,
            r#"b{new="x\",kind=\"y\\",slot="shop"} 3"#,
            r#"c{slot="shop"#,
        ];
        let expected = [
            "# HELP a {x}",
            "a 1",
            r#"b{slot="hidden-1",state="lost"} 2"#,
            r#"b{new="hidden-2",slot="hidden-1"} 3"#,
            "",
        ];
        assert_eq!(without_names(&page.join("\n")), expected.join("\n"));
    }
}
