//! [`Choices`]: the comment that begins the stored text of a view, a policy with a subquery or a standard body.
//!
//! ```text
//!   /* 8: 16402 16417 */ SELECT f(a), upper(b) FROM t
//!   /* 8: literals */ SELECT a FROM t WHERE at < '2030-01-02 00:00:00+00'
//! ```
//! The text is bound at each use, but finds only the users' routines, operators, casts, range constructors,
//! collations and extensions that the comment lists. A text from before cluster version 8 has no comment. One from
//! cluster version 9 on has `9:` in place of `8:`.

use std::collections::BTreeSet;

use crate::DescriptorId;

const START_8: &str = "/* 8:";
const START_9: &str = "/* 9:";
const END: &str = " */ ";

/// What binding has chosen for a stored text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Choices {
    /// The objects that it uses, among those that compete for a name or a pair of types.
    pub objects: BTreeSet<DescriptorId>,
    /// Empty unless the choices were made later than the text was written.
    pub doubts: BTreeSet<Doubt>,
    /// Arrays and the results of functions keep their domains in the text. They do from cluster version 9 on.
    pub keeps_domains: bool,
}

/// Why a text from before cluster version 8 may not mean what its author meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Doubt {
    /// Another function, operator or cast fits too.
    Overloads,
    /// The value of a literal depends on settings, or on the search path.
    Literals,
    /// A literal such as `'now'` is still read at each use.
    Clock,
}

impl Doubt {
    /// Its stored name, which users see too.
    pub fn name(self) -> &'static str {
        match self {
            Doubt::Overloads => "overloads",
            Doubt::Literals => "literals",
            Doubt::Clock => "clock",
        }
    }
}

impl Choices {
    /// Those of a stored text.
    pub fn of_text(text: &str) -> Option<Choices> {
        let mut choices = Choices { keeps_domains: text.starts_with(START_9), ..Choices::default() };
        for word in split(text)?.0.split_whitespace() {
            match [Doubt::Overloads, Doubt::Literals, Doubt::Clock].into_iter().find(|it| it.name() == word) {
                Some(doubt) => choices.doubts.insert(doubt),
                None => choices.objects.insert(DescriptorId(word.parse().ok()?)),
            };
        }
        Some(choices)
    }

    /// The stored form of a text with these choices.
    pub fn mark(&self, text: &str) -> String {
        let ids = self.objects.iter().map(|id| id.0.to_string());
        let words = ids.chain(self.doubts.iter().map(|doubt| doubt.name().to_owned()));
        let start = if self.keeps_domains { START_9 } else { START_8 };
        let start = words.fold(start.to_owned(), |start, word| start + " " + &word);
        format!("{start}{END}{}", Choices::unmarked(text))
    }

    /// A stored text without its choices: to show it, or to compare two definitions.
    pub fn unmarked(text: &str) -> &str {
        split(text).map_or(text, |(_, rest)| rest)
    }
}

fn split(text: &str) -> Option<(&str, &str)> {
    text.strip_prefix(START_8).or_else(|| text.strip_prefix(START_9))?.split_once(END)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn choices_keep_their_text() {
        let objects = BTreeSet::from([DescriptorId(16_402), DescriptorId(16_417)]);
        let doubts = BTreeSet::from([Doubt::Overloads, Doubt::Literals, Doubt::Clock]);
        for (choices, stored) in [
            (Choices::default(), "/* 8: */ SELECT 1 /* a */ "),
            (Choices { keeps_domains: true, ..Choices::default() }, "/* 9: */ SELECT 1 /* a */ "),
            (
                Choices { objects, doubts, keeps_domains: false },
                "/* 8: 16402 16417 overloads literals clock */ SELECT 1 /* a */ ",
            ),
        ] {
            assert_eq!(choices.mark("SELECT 1 /* a */ "), stored);
            assert_eq!(choices.mark(stored), stored);
            assert_eq!(Choices::of_text(stored), Some(choices));
            assert_eq!(Choices::unmarked(stored), "SELECT 1 /* a */ ");
        }
        assert_eq!(Choices::of_text("/* postgresql-18 */ SELECT 1"), None);
    }
}
