//! The ids and names in a stored text, found without binding it.
//!
//! Stored expressions have routines and collations as `"#16390"`, and sequences as `'16391'::regclass`. Everything else
//! has its name, also in views, policies and the bodies of routines.

use std::ops::Range;

use crate::DescriptorId;
use crate::names::name_parts;

/// A longer string is no name of a relation.
const NAME_BYTES_MAX: usize = 400;

/// A place in a text that may mean an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mention {
    /// The bytes of an id's digits, of a name with its schema, or of a string with its quotes.
    pub place: Range<usize>,
    /// What stands there.
    pub named: Named,
}

/// How a text names something. Names are in their parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Named {
    /// By its id.
    Id(DescriptorId),
    /// After `::`.
    Type(Vec<String>),
    /// Before `(`.
    Call(Vec<String>),
    /// In a string that is cast to `regclass`.
    Relation(Vec<String>),
    /// Any other word or string.
    Word(Vec<String>),
}

/// All ids and names in a text, in order.
pub fn mentions(text: &str) -> Vec<Mention> {
    let (mut found, mut at) = (Vec::new(), 0);
    while let Some(rest) = text.get(at..).filter(|rest| !rest.is_empty()) {
        let until =
            |from: usize, end: &str| rest[from..].find(end).map_or(rest.len(), |to| from + to + end.len());
        at += match rest.as_bytes() {
            [b'-', b'-', ..] => until(2, "\n"),
            [b'/', b'*', ..] => until(2, "*/"),
            [b'e' | b'E', b'\'', ..] => 1 + quoted_length(&rest[1..], true),
            [b'\'', ..] => {
                let length = quoted_length(rest, false);
                found.extend(string(text, at..at + length));
                length
            }
            [b'$', ..] => match 1 + rest[1..].bytes().take_while(|c| is_letter(*c) && *c != b'$').count() {
                tag if rest[tag..].starts_with('$') => until(tag + 1, &rest[..=tag]),
                tag => tag,
            },
            [first, ..] if *first == b'"' || is_letter(*first) => {
                let length = name_length(rest);
                found.push(name(text, at..at + length));
                length
            }
            _ => 1,
        };
    }
    found
}

/// A text in which some ids and names are replaced.
pub fn edited(text: &str, replacement: impl Fn(&Named) -> Option<String>) -> String {
    let (mut out, mut done) = (String::with_capacity(text.len()), 0);
    for mention in mentions(text) {
        if let Some(new) = replacement(&mention.named) {
            out.extend([&text[done..mention.place.start], new.as_str()]);
            done = mention.place.end;
        }
    }
    out + &text[done..]
}

fn is_letter(c: u8) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, b'_' | b'$' | 0x80..)
}

/// The length of the quoted string or name that a text begins with.
fn quoted_length(text: &str, has_escapes: bool) -> usize {
    let (bytes, mut at) = (text.as_bytes(), 1);
    while let Some(c) = bytes.get(at) {
        let is_quote = *c == bytes[0];
        if is_quote && bytes.get(at + 1) != Some(c) {
            return at + 1;
        }
        at += if is_quote || (has_escapes && *c == b'\\') { 2 } else { 1 };
    }
    text.len()
}

/// The length of the names that a text begins with, and of the dots between them.
fn name_length(text: &str) -> usize {
    let mut at = 0;
    loop {
        let rest = &text[at..];
        at += match rest.starts_with('"') {
            true => quoted_length(rest, false),
            false => rest.bytes().take_while(|c| is_letter(*c)).count(),
        };
        match &text.as_bytes()[at..] {
            [b'.', next, ..] if *next == b'"' || is_letter(*next) => at += 1,
            _ => return at,
        }
    }
}

fn id(digits: &str) -> Option<Named> {
    let number = digits.parse().ok().filter(|_| digits.bytes().all(|c| c.is_ascii_digit()))?;
    Some(Named::Id(DescriptorId(number)))
}

fn string(text: &str, place: Range<usize>) -> Option<Mention> {
    let inside = place.start + 1..place.end - 1;
    let (value, after) = (text.get(inside.clone())?, &text[place.end..]);
    if let Some(named) = id(value) {
        return after.starts_with("::reg").then_some(Mention { place: inside, named });
    }
    let parts = (value.len() <= NAME_BYTES_MAX).then(|| name_parts(&value.replace("''", "'")))?;
    let is_relation = ["::regclass", "::text)::regclass"].iter().any(|cast| after.starts_with(cast));
    Some(Mention { place, named: if is_relation { Named::Relation(parts) } else { Named::Word(parts) } })
}

fn name(text: &str, place: Range<usize>) -> Mention {
    let (before, after) = (&text[..place.start], &text[place.end..]);
    let (written, is_call) = (&text[place.clone()], after.trim_start().starts_with('('));
    // A column can have such a name too.
    if (is_call || before.ends_with("COLLATE "))
        && let Some(named) = written.strip_prefix("\"#").and_then(|rest| id(rest.strip_suffix('"')?))
    {
        return Mention { place: place.start + 2..place.end - 1, named };
    }
    let parts = name_parts(written);
    let named = match before.ends_with("::") || before.ends_with("RETURNING ") {
        true => Named::Type(parts),
        false if is_call => Named::Call(parts),
        false => Named::Word(parts),
    };
    Mention { place, named }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(text: &str) -> Vec<&str> {
        let ids = mentions(text).into_iter().filter(|mention| matches!(mention.named, Named::Id(_)));
        ids.map(|mention| &text[mention.place]).collect()
    }

    #[test]
    fn ids_are_found_only_where_they_mean_objects() {
        assert_eq!(ids(r##"/* 6 */ "#1"(nextval('2'::regclass), (a COLLATE "#3"))"##), ["1", "2", "3"]);
        assert!(ids(r##"("#4" = '5'::text) OR '"#6"(''7''::regclass)' = E'\''8'::regclass"##).is_empty());
        assert!(ids("$a$ '9'::regclass $a$ -- '10'::regclass").is_empty());
    }

    #[test]
    fn names_have_their_parts() {
        let parts = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let found: Vec<Named> =
            mentions(r#"F ('s.Q'::regclass)::"A b".c"#).into_iter().map(|it| it.named).collect();
        let (call, relation) = (Named::Call(parts(&["f"])), Named::Relation(parts(&["s", "q"])));
        assert_eq!(
            found,
            [call, relation, Named::Type(parts(&["regclass"])), Named::Type(parts(&["A b", "c"]))]
        );
    }

    #[test]
    fn any_text_is_read_to_its_end() {
        let text = "é'ü''\"$é$.\"\"E'\\é /* a.b. $1";
        for (start, _) in text.char_indices() {
            for (end, _) in text.char_indices().filter(|(end, _)| *end >= start) {
                let part = &text[start..end];
                assert!(
                    mentions(part).into_iter().all(|mention| part.get(mention.place).is_some()),
                    "{part}"
                );
            }
        }
    }
}
