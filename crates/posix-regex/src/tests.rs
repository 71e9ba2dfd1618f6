//! The golden session `regular_expression_matches.sql` of `exec` compares groups and errors with PostgreSQL's.

use std::collections::BTreeSet;

use crate::syntax::{Constraint, Node, Preference, Tree};
use crate::{Error, Options, Regex, parse, stack_bytes};

struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % bound
    }

    fn pick(&mut self, all: &[&'static str]) -> &'static str {
        all[self.below(all.len())]
    }

    fn pattern(&mut self, depth: usize) -> String {
        let mut out = String::new();
        for _ in 0..=self.below(4) {
            match self.below(10) {
                0 => out += self.pick(&["|", "|", "|", "^", "$"]),
                1 if depth > 0 => {
                    out += &format!("{}{})", self.pick(&["(?=", "(?!", "(?<=", "(?<!"]), self.pattern(0))
                }
                kind => {
                    out += &match kind {
                        2..=4 if depth > 0 => format!("({})", self.pattern(depth - 1)),
                        _ => self.pick(&["a", "a", "b", ".", "[^a]"]).to_owned(),
                    };
                    out += self.pick(&["", "", "", "*", "+", "?", "*?", "+?", "{2}", "{0,2}", "{1,2}?"]);
                }
            }
        }
        out
    }
}

/// Where a node can end if it begins at `at`, by the definition of each kind of node. The text is ASCII.
fn ends(tree: &Tree, node: &Node, text: &[u8], at: usize) -> BTreeSet<usize> {
    let after = |starts: &BTreeSet<usize>, node: &Node| -> BTreeSet<usize> {
        starts.iter().flat_map(|start| ends(tree, node, text, *start)).collect()
    };
    let only_if = |holds: bool, end: usize| holds.then_some(end).into_iter().collect();
    match node {
        Node::Set(set) => {
            only_if(text.get(at).is_some_and(|c| tree.sets[*set as usize].contains(char::from(*c))), at + 1)
        }
        Node::Constraint(Constraint::TextStart) => only_if(at == 0, at),
        Node::Constraint(Constraint::TextEnd) => only_if(at == text.len(), at),
        Node::Constraint(Constraint::Look { index, is_negated }) => {
            let look = &tree.looks[usize::from(*index)];
            let matches = match look.is_ahead {
                true => !ends(tree, &look.node, text, at).is_empty(),
                false => after(&(0..=at).collect(), &look.node).contains(&at),
            };
            only_if(matches != *is_negated, at)
        }
        Node::Constraint(_) | Node::BackReference(_) => unreachable!("random patterns have none"),
        Node::Group(_, inner) => ends(tree, inner, text, at),
        Node::Sequence(items) => items.iter().fold(BTreeSet::from([at]), |starts, item| after(&starts, item)),
        Node::Alternatives(branches) => {
            branches.iter().flat_map(|branch| ends(tree, branch, text, at)).collect()
        }
        Node::Repeat(atom, quantifier) => {
            let rounds =
                std::iter::successors(Some(BTreeSet::from([at])), |starts| Some(after(starts, atom)));
            rounds.take(quantifier.max.unwrap_or(text.len() + 1) + 1).skip(quantifier.min).flatten().collect()
        }
    }
}

#[test]
fn the_first_match_has_the_length_that_the_pattern_prefers() {
    let mut random = Random(1);
    for _ in 0..2000 {
        let pattern = random.pattern(2);
        let (tree, regex) = (parse::parse(&pattern, Options::default()).unwrap(), compile(&pattern));
        let is_shortest = tree.root.traits().preference == Some(Preference::Shortest);
        for _ in 0..3 {
            let text: String = (0..random.below(7)).map(|_| random.pick(&["a", "a", "b", "c"])).collect();
            let expected = (0..=text.len()).find_map(|start| {
                let ends = ends(&tree, &tree.root, text.as_bytes(), start);
                Some(start..*if is_shortest { ends.first() } else { ends.last() }?)
            });
            let groups = regex.search(&text).find(0).unwrap().unwrap_or_default();
            assert_eq!(groups.first().cloned().flatten(), expected, "{pattern} in {text}");
            assert_eq!(regex.search(&text).is_match(), Ok(expected.is_some()), "{pattern} in {text}");
            for (group, whole) in groups.iter().flatten().zip(expected.iter().cycle()) {
                assert!(whole.start <= group.start && group.end <= whole.end, "{pattern} in {text}");
            }
        }
    }
}

fn compile(pattern: &str) -> Regex {
    Regex::new(pattern, Options::default()).unwrap()
}

#[test]
fn patterns_that_ruin_backtracking_take_linear_time() {
    let text = "a".repeat(50_000);
    for pattern in ["(a*)*b", "(a|aa)+$b", "(.*)(.*)(.*)b", "(?=(a+)+b)", "(?<=b.*)a"] {
        assert_eq!(compile(pattern).search(&text).find(0), Ok(None), "{pattern}");
    }
    assert_eq!(compile(r"^(.+)\1$").search(&format!("{text}a")).is_match(), Ok(false));
    for (pattern, group) in [("^(a|aa)*$", 49_998..50_000), ("^(a+?)*$", 49_999..50_000), (r"^(a)\1*$", 0..1)]
    {
        assert_eq!(compile(pattern).search(&text).find(0), Ok(Some(vec![Some(0..50_000), Some(group)])));
    }
}

#[test]
fn a_search_is_right_when_its_automaton_outgrows_the_memory() {
    let mut random = Random(2);
    let text: String = (0..30_000).map(|_| random.pick(&["a", "b"])).collect();
    let end = text[..text.len() - 20].rfind('a').unwrap() + 21;
    assert_eq!(compile(".*a.{20}").search(&text).find(0), Ok(Some(vec![Some(0..end)])));
}

#[test]
fn a_search_ends_when_its_steps_are_spent() {
    let (regex, text) = (compile(r"^(a*)(a*)(a*)(a*)(a*)b\5\4\3\2\1$"), format!("{0}b{0}a", "a".repeat(200)));
    let mut search = regex.search(&text);
    search.scanner.spend(199_000_000).unwrap();
    assert_eq!(search.is_match(), Err(Error::TooComplex));
}

#[test]
fn huge_patterns_are_refused() {
    for pattern in ["((a{255}){255}){255}".to_owned(), "(".repeat(100_000), "(?=a)".repeat(200)] {
        assert_eq!(Regex::new(&pattern, Options::default()).err(), Some(Error::TooComplex));
    }
}

#[test]
fn the_deepest_pattern_fits_the_stack_that_it_asks_for() {
    let pattern = format!("{}a{}\\1", "(b|c?".repeat(parse::DEPTH_MAX), ")?".repeat(parse::DEPTH_MAX));
    let thread = std::thread::Builder::new().stack_size(stack_bytes(&pattern));
    let found = thread.spawn(move || compile(&pattern).search("aa").find(0)).unwrap().join().unwrap();
    assert_eq!(found.unwrap().unwrap()[..2], [Some(0..2), Some(0..1)]);
}
