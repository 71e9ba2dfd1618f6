//! Outlines of a pattern: what is known about the texts that match it, as patterns of LIKE.
//!
//! ```text
//!   ^(Red|blue)-\d+ car   ──►   "% red-%% car%"  or  "% blue-%% car%"
//! ```

use crate::char_set::CharSet;
use crate::syntax::{Constraint, Node, Tree};

/// A part of a pattern that would cause more outlines counts as any text.
const OUTLINES_MAX: usize = 16;
/// A larger set counts as any text.
const CHARS_MAX: u32 = 8;

pub(crate) fn outlines(tree: &Tree) -> Vec<String> {
    of(&tree.root, tree).iter().map(|outline| format!("%{outline}%")).collect()
}

fn any_text() -> Vec<String> {
    vec!["%".to_owned()]
}

fn of(node: &Node, tree: &Tree) -> Vec<String> {
    use Constraint::{LineEnd, LineStart, TextEnd, TextStart};
    let mut all = match node {
        Node::Set(at) => tree.sets.get(*at as usize).and_then(of_set).unwrap_or_else(any_text),
        Node::Constraint(TextStart | TextEnd | LineStart | LineEnd) => vec![" ".to_owned()],
        Node::Constraint(_) => vec![String::new()],
        Node::BackReference(_) => any_text(),
        Node::Group(_, inner) => of(inner, tree),
        Node::Sequence(items) => {
            items.iter().fold(vec![String::new()], |so_far, item| followed(&so_far, &of(item, tree)))
        }
        Node::Alternatives(branches) => branches.iter().flat_map(|branch| of(branch, tree)).collect(),
        Node::Repeat(atom, quantifier) => match (quantifier.min, quantifier.max) {
            (0, Some(1)) => of(atom, tree).into_iter().chain([String::new()]).collect(),
            (0, _) => any_text(),
            _ => followed(&of(atom, tree), &any_text()),
        },
    };
    all.sort_unstable();
    all.dedup();
    if all.len() > OUTLINES_MAX { any_text() } else { all }
}

fn followed(first: &[String], second: &[String]) -> Vec<String> {
    if second.len() > 1 && first.len() * second.len() > OUTLINES_MAX {
        return followed(first, &any_text());
    }
    first.iter().flat_map(|a| second.iter().map(move |b| format!("{a}{b}"))).collect()
}

fn of_set(set: &CharSet) -> Option<Vec<String>> {
    let is_listed = !set.is_negated && set.classes.is_empty() && set.caseless_ranges.is_empty();
    let size = set.ranges.iter().map(|(first, last)| u64::from(last.saturating_sub(*first)) + 1).sum::<u64>();
    if !is_listed || size > u64::from(CHARS_MAX) {
        return None;
    }
    let escaped = |c: char| if matches!(c, '%' | '_' | '\\') { format!("\\{c}") } else { c.to_string() };
    let codes = set.ranges.iter().flat_map(|(first, last)| *first..=*last);
    Some(codes.filter_map(char::from_u32).map(unicode::first_lower_char).map(escaped).collect())
}

#[cfg(test)]
mod tests {
    use crate::{Options, outlines};

    #[test]
    fn outlines_have_the_text_that_all_matches_share() {
        let of = |pattern| outlines(pattern, Options::default()).unwrap();
        assert_eq!(of(r"^(Red|blue)-\d+ car"), ["% blue-%% car%", "% red-%% car%"]);
        assert_eq!(of("colou?r$"), ["%color %", "%colour %"]);
        assert_eq!(of("a_b[^c]d*(?=e)"), [r"%a\_b%%%"]);
    }
}
