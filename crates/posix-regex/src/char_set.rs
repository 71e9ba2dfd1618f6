//! [`CharSet`]: the characters that one position of a pattern matches. Classes and case follow the locale `C.UTF-8`.

/// The zero of each script with decimal digits of its own. The locale counts these digits as letters.
const ZEROS: &[u32] = &[
    0x660, 0x6f0, 0x7c0, 0x966, 0x9e6, 0xa66, 0xae6, 0xb66, 0xbe6, 0xc66, 0xce6, 0xd66, 0xde6, 0xe50, 0xed0,
    0xf20, 0x1040, 0x1090, 0x17e0, 0x1810, 0x1946, 0x19d0, 0x1a80, 0x1a90, 0x1b50, 0x1bb0, 0x1c40, 0x1c50,
    0xa620, 0xa8d0, 0xa900, 0xa9d0, 0xa9f0, 0xaa50, 0xabf0, 0xff10, 0x104a0, 0x10d30, 0x11066, 0x110f0,
    0x11136, 0x111d0, 0x112f0, 0x11450, 0x114d0, 0x11650, 0x116c0, 0x11730, 0x118e0, 0x11950, 0x11c50,
    0x11d50, 0x11da0, 0x16a60, 0x16ac0, 0x16b50, 0x1d7ce, 0x1d7d8, 0x1d7e2, 0x1d7ec, 0x1d7f6, 0x1e140,
    0x1e2f0, 0x1e950, 0x1fbf0,
];

/// The first and the last code point. An escape can name one beyond Unicode, which matches nothing.
pub(crate) type CodeRange = (u32, u32);

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CharSet {
    pub ranges: Vec<CodeRange>,
    /// Ranges beyond ASCII whose characters match in either case.
    pub caseless_ranges: Vec<CodeRange>,
    /// Each with `false` for its complement.
    pub classes: Vec<(Class, bool)>,
    pub is_negated: bool,
}

/// A class that has characters all over Unicode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Class {
    Alnum,
    Alpha,
    Graph,
    Lower,
    Print,
    Punct,
    Space,
    Upper,
    Word,
}

impl CharSet {
    pub fn contains(&self, c: char) -> bool {
        let within = |ranges: &[CodeRange], c: char| {
            ranges.iter().any(|(first, last)| (*first..=*last).contains(&c.into()))
        };
        let in_other_case = |other: char| {
            (unicode::first_lower_char(other) == c || unicode::upper_char(other) == c || other == c)
                && within(&self.caseless_ranges, other)
        };
        let is_member = within(&self.ranges, c)
            || self.classes.iter().any(|(class, is_wanted)| class.contains(c) == *is_wanted)
            || !self.caseless_ranges.is_empty()
                && [c, unicode::first_lower_char(c), unicode::upper_char(c)].into_iter().any(in_other_case);
        is_member != self.is_negated
    }

    /// The work of [`CharSet::contains`].
    pub fn cost(&self) -> usize {
        1 + self.ranges.len() / 4 + self.caseless_ranges.len() + self.classes.len()
    }

    pub fn add_char(&mut self, code: u32, ignores_case: bool) {
        self.ranges.push((code, code));
        if let Some(c) = char::from_u32(code).filter(|_| ignores_case) {
            let others = [unicode::first_lower_char(c), unicode::upper_char(c)]
                .into_iter()
                .filter(|other| *other != c);
            self.ranges.extend(others.map(|other| (other.into(), other.into())));
        }
    }

    pub fn add_range(&mut self, (first, last): CodeRange, ignores_case: bool) {
        if ignores_case && last > 0x7f {
            return self.caseless_ranges.push((first, last));
        }
        self.ranges.push((first, last));
        for (a, z) in [(0x41, 0x5a), (0x61, 0x7a)] {
            if ignores_case && first.max(a) <= last.min(z) {
                self.ranges.push((first.max(a) ^ 0x20, last.min(z) ^ 0x20));
            }
        }
    }

    /// Adds `[:name:]`. Returns whether there is such a class.
    pub fn add_class(&mut self, name: &str, ignores_case: bool) -> bool {
        let ranges: &[CodeRange] = match name {
            "ascii" => &[(0, 0x7f)],
            "blank" => &[(0x09, 0x09), (0x20, 0x20)],
            "cntrl" => &[(0, 0x1f), (0x7f, 0x9f)],
            "digit" => &[(0x30, 0x39)],
            "xdigit" => &[(0x30, 0x39), (0x41, 0x46), (0x61, 0x66)],
            _ => &[],
        };
        self.ranges.extend(ranges);
        let class = match name {
            "alnum" => Class::Alnum,
            "alpha" => Class::Alpha,
            "lower" | "upper" if ignores_case => Class::Alpha,
            "graph" => Class::Graph,
            "lower" => Class::Lower,
            "print" => Class::Print,
            "punct" => Class::Punct,
            "space" => Class::Space,
            "upper" => Class::Upper,
            "word" => Class::Word,
            _ => return !ranges.is_empty(),
        };
        self.classes.push((class, true));
        true
    }

    /// Adds `\d`, `\s`, `\w`, or with a capital letter its complement.
    pub fn add_shorthand(&mut self, letter: char) {
        match letter {
            'd' => self.ranges.push((0x30, 0x39)),
            'D' => self.ranges.extend([(0, 0x2f), (0x3a, char::MAX.into())]),
            's' | 'S' => self.classes.push((Class::Space, letter == 's')),
            _ => self.classes.push((Class::Word, letter == 'w')),
        }
    }
}

impl Class {
    pub fn contains(self, c: char) -> bool {
        match self {
            Class::Alnum => c.is_ascii_digit() || Class::Alpha.contains(c),
            Class::Alpha => {
                unicode::is_alphabetic(c)
                    || unicode::is_numeric(c)
                        && ZEROS.iter().any(|zero| (*zero..zero + 10).contains(&c.into()))
            }
            Class::Graph => Class::Print.contains(c) && !Class::Space.contains(c),
            Class::Lower => unicode::is_lowercase(c) || unicode::upper_char(c) != c,
            Class::Print => !c.is_control() && !matches!(c, '\u{2028}' | '\u{2029}'),
            Class::Punct => Class::Graph.contains(c) && !Class::Alnum.contains(c),
            // Spaces that forbid a line break do not count.
            Class::Space => c.is_whitespace() && !matches!(c, '\u{85}' | '\u{a0}' | '\u{2007}' | '\u{202f}'),
            Class::Upper => unicode::is_uppercase(c) || unicode::first_lower_char(c) != c,
            Class::Word => c == '_' || Class::Alnum.contains(c),
        }
    }
}
