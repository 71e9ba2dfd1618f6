//! [`Constraints`] and [`LeasePreferences`]: conditions on the localities of nodes, and their texts.

use std::fmt;

use base::topology::{REGION_TIER, Tiers};
use datum::{Error, Result};

use super::invalid;

/// Conditions that one node must all meet: `+region=eu, -zone=a`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Filter(Vec<Condition>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Condition {
    /// `+`: the node has this tier. `-`: it does not.
    required: bool,
    tier: (String, String),
}

/// Where the replicas of a range must be: `[+region=eu]` for all of them, or `{"+region=eu": 2, "+region=us": 1}` for
/// at least so many.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Constraints(Vec<(Filter, Option<usize>)>);

/// Where the leaseholder should be, the best place first: `[[+zone=a], [+region=eu]]`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LeasePreferences(Vec<Filter>);

fn inside(text: &str, open: char, close: char) -> Option<&str> {
    Some(text.trim().strip_prefix(open)?.strip_suffix(close)?.trim())
}

impl Filter {
    fn region(name: &str) -> Filter {
        Filter(vec![Condition { required: true, tier: (REGION_TIER.to_owned(), name.to_owned()) }])
    }

    fn parse(text: &str) -> Option<Filter> {
        let condition = |text: &str| {
            let text = text.trim_matches(|c: char| c.is_whitespace() || c == '"' || c == '\'');
            let (key, value) = text.strip_prefix(['+', '-'])?.split_once('=')?;
            let is_word = |word: &str| !word.is_empty() && !word.contains(['[', ']', '{', '}', '"', ':']);
            let tier = (key.to_owned(), value.to_owned());
            (is_word(key) && is_word(value)).then(|| Condition { required: text.starts_with('+'), tier })
        };
        text.split(',').map(condition).collect::<Option<_>>().map(Filter)
    }

    /// Whether a node with this locality meets all conditions.
    pub fn matches(&self, locality: &Tiers) -> bool {
        self.0.iter().all(|condition| locality.contains(&condition.tier) == condition.required)
    }
}

impl Constraints {
    /// So many replicas are in this region, or else all.
    pub(super) fn in_region(name: &str, count: Option<usize>) -> Constraints {
        Constraints(vec![(Filter::region(name), count)])
    }

    /// Whether a node meets the conditions that hold for all replicas.
    pub fn allow(&self, locality: &Tiers) -> bool {
        self.0.iter().all(|(filter, count)| count.is_some() || filter.matches(locality))
    }

    pub(super) fn parse(text: &str) -> Result<Constraints> {
        let parsed = match (inside(text, '[', ']'), inside(text, '{', '}')) {
            (Some(""), _) | (_, Some("")) => Some(Vec::new()),
            (Some(all), _) => Filter::parse(all).map(|filter| vec![(filter, None)]),
            (_, Some(counted)) => Constraints::parse_counted(counted),
            _ => None,
        };
        let examples = r#"Examples: '[+region=eu, -zone=a]', '{"+region=eu": 2, "+region=us": 1}'."#;
        parsed.map(Constraints).ok_or_else(|| malformed("constraints", text, examples))
    }

    fn parse_counted(mut rest: &str) -> Option<Vec<(Filter, Option<usize>)>> {
        let mut all = Vec::new();
        while !rest.trim().is_empty() {
            let (filter, after) = rest.split_once(':')?;
            let (count, next) = after.split_once(',').unwrap_or((after, ""));
            let count = count.trim().parse::<u8>().ok().filter(|count| *count > 0)?;
            all.push((Filter::parse(filter)?, Some(usize::from(count))));
            rest = next;
        }
        Some(all)
    }

    /// How many replicas would have to move at least, if a range had its replicas at these places.
    pub fn violations<'l>(&self, replicas: impl Iterator<Item = &'l Tiers> + Clone) -> usize {
        let missing = |(filter, count): &(Filter, Option<usize>)| {
            let there = replicas.clone().filter(|locality| filter.matches(locality)).count();
            count.unwrap_or_else(|| replicas.clone().count()).saturating_sub(there)
        };
        self.0.iter().map(missing).sum()
    }

    /// The filters, each with the number of nodes that must match it if a range has so many replicas.
    pub fn needs(&self, replicas: usize) -> impl Iterator<Item = (&Filter, usize)> {
        self.0.iter().map(move |(filter, count)| (filter, count.unwrap_or(replicas)))
    }

    /// The sum of the counts.
    pub fn counted(&self) -> usize {
        self.0.iter().filter_map(|(_, count)| *count).sum()
    }
}

impl LeasePreferences {
    pub(super) fn in_region(name: &str) -> LeasePreferences {
        LeasePreferences(vec![Filter::region(name)])
    }

    pub(super) fn parse(text: &str) -> Result<LeasePreferences> {
        let filter = |part: &str| Filter::parse(inside(part.trim_start().trim_start_matches(','), '[', ']')?);
        let parsed = inside(text, '[', ']').and_then(|all| all.split_inclusive(']').map(filter).collect());
        let example = "Example: '[[+zone=a], [+region=eu]]'.";
        parsed.map(LeasePreferences).ok_or_else(|| malformed("lease_preferences", text, example))
    }

    /// The position of the first preference that a node meets; behind the last one if it meets none.
    pub fn rank(&self, locality: &Tiers) -> usize {
        self.0.iter().position(|filter| filter.matches(locality)).unwrap_or(self.0.len())
    }

    /// The preferences, the best one first.
    pub fn filters(&self) -> &[Filter] {
        &self.0
    }
}

fn malformed(name: &str, text: &str, hint: &str) -> Error {
    invalid(format!("invalid value for zone setting \"{name}\": \"{text}\"")).hint(hint)
}

fn list<T>(items: &[T], show: impl Fn(&T) -> String) -> String {
    items.iter().map(show).collect::<Vec<_>>().join(", ")
}

impl fmt::Display for Filter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&list(&self.0, |Condition { required, tier: (key, value) }| {
            format!("{}{key}={value}", if *required { '+' } else { '-' })
        }))
    }
}

impl fmt::Display for Constraints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_slice() {
            [] => f.write_str("[]"),
            [(filter, None)] => write!(f, "[{filter}]"),
            all => write!(f, "{{{}}}", list(all, |(filter, n)| format!("\"{filter}\": {}", n.unwrap_or(0)))),
        }
    }
}

impl fmt::Display for LeasePreferences {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}]", list(&self.0, |filter| format!("[{filter}]")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> Vec<(String, String)> {
        let tier = |(key, value): (&str, &str)| (key.to_owned(), value.to_owned());
        text.split(',').filter_map(|part| part.split_once('=')).map(tier).collect()
    }

    /// Descriptors store the text that is shown, so it must read as the same value.
    #[test]
    fn texts_are_read_and_shown() {
        for (text, shown) in [
            ("{}", "[]"),
            (" [ +region=eu,-zone=a ] ", "[+region=eu, -zone=a]"),
            (r#"["+region=us-east1"]"#, "[+region=us-east1]"),
            ("{+region=eu: 2, +region=us: 1}", r#"{"+region=eu": 2, "+region=us": 1}"#),
            (r#"{"+region=eu,+zone=a": 1}"#, r#"{"+region=eu, +zone=a": 1}"#),
        ] {
            let read = Constraints::parse(text).unwrap();
            assert_eq!(read.to_string(), shown);
            assert_eq!(Constraints::parse(shown).unwrap(), read);
        }
        for text in ["[]", "[[+zone=a]]", "[[+zone=a, -rack=1], [+region=eu]]"] {
            assert_eq!(LeasePreferences::parse(text).unwrap().to_string(), text);
        }
    }

    #[test]
    fn malformed_texts_are_refused() {
        for text in
            ["", "+a=b", "[a=b]", "[+a]", "[+=b]", "[+a=b,]", "{+a=b}", "{+a=b: 0}", "{+a=b: x}", "[[+a=b]]"]
        {
            assert_eq!(Constraints::parse(text).unwrap_err().code(), "22023", "{text}");
        }
        for text in ["", "[+a=b]", "[[]]", "[[+a=b]", "[[+a=b] x]", "{}"] {
            assert_eq!(LeasePreferences::parse(text).unwrap_err().code(), "22023", "{text}");
        }
    }

    #[test]
    fn violations_count_the_replicas_in_wrong_places() {
        let places = [at("region=eu,zone=a"), at("region=eu,zone=b"), at("region=us,zone=a")];
        let violations =
            |text| Constraints::parse(text).unwrap().violations(places.iter().map(Vec::as_slice));
        assert_eq!(violations("[]"), 0);
        assert_eq!(violations("[+region=eu]"), 1);
        assert_eq!(violations("[+region=eu, -zone=a]"), 2);
        assert_eq!(violations("{+region=eu: 1, +region=us: 1}"), 0);
        assert_eq!(violations("{+region=us: 2, +region=ap: 1}"), 2);
        let preferences = LeasePreferences::parse("[[+zone=b], [+region=eu]]").unwrap();
        assert_eq!(places.map(|place| preferences.rank(&place)), [1, 0, 2]);
    }
}
