//! Reads a bracket expression: `[^a-z[:digit:]\s]`.

use crate::char_set::CharSet;
use crate::escape::Escape;
use crate::parse::Parser;
use crate::{Error, Result};

/// The names that POSIX gives the characters of ASCII, in `[.name.]`. Each text has those of consecutive characters,
/// from the code before it on. A slash separates the names of one character.
const NAMES: [(u32, &str); 4] = [
    (
        0x00,
        "NUL SOH STX ETX EOT ENQ ACK BEL/alert BS/backspace HT/tab LF/newline VT/vertical-tab FF/form-feed \
         CR/carriage-return SO SI DLE DC1 DC2 DC3 DC4 NAK SYN ETB CAN EM SUB ESC IS4/FS IS3/GS IS2/RS IS1/US space \
         exclamation-mark quotation-mark number-sign dollar-sign percent-sign ampersand apostrophe left-parenthesis \
         right-parenthesis asterisk plus-sign comma hyphen/hyphen-minus period/full-stop slash/solidus zero one two \
         three four five six seven eight nine colon semicolon less-than-sign equals-sign greater-than-sign \
         question-mark commercial-at",
    ),
    (0x5b, "left-square-bracket backslash/reverse-solidus right-square-bracket circumflex/circumflex-accent"),
    (0x5f, "underscore/low-line grave-accent"),
    (0x7b, "left-brace/left-curly-bracket vertical-line right-brace/right-curly-bracket tilde DEL"),
];

enum Member<'p> {
    /// A character, which may be an end of a range.
    Char(u32),
    /// `[=c=]`
    Equivalent(u32),
    Class(&'p str),
    Shorthand(char),
    /// A `-` that is neither first nor last.
    Dash,
}

impl<'p> Parser<'p> {
    /// The set, after its opening bracket.
    pub fn bracket(&mut self) -> Result<CharSet> {
        let mut set = CharSet { is_negated: self.eat("^"), ..CharSet::default() };
        let ignores_case = self.options.ignores_case;
        let mut next = self.member(true)?;
        while let Some(member) = next {
            if matches!(member, Member::Dash) {
                return Err(Error::Range);
            }
            next = self.member(false)?;
            match (member, &next) {
                (Member::Char(first), Some(Member::Dash)) => {
                    let last = match self.member(false)? {
                        Some(Member::Char(last)) => last,
                        Some(Member::Dash) => '-'.into(),
                        _ => return Err(Error::Range),
                    };
                    next = self.member(false)?;
                    if first > last {
                        return Err(Error::Range);
                    }
                    set.add_range((first, last), ignores_case);
                }
                (Member::Char(code) | Member::Equivalent(code), _) => set.add_char(code, ignores_case),
                (Member::Shorthand(letter), _) => set.add_shorthand(letter),
                (Member::Class(name), _) if set.add_class(name, ignores_case) => {}
                _ => return Err(Error::Class),
            }
        }
        Ok(set)
    }

    /// `None` at the closing bracket.
    fn member(&mut self, is_first: bool) -> Result<Option<Member<'p>>> {
        Ok(Some(match self.next().ok_or(Error::Brackets)? {
            ']' if !is_first => return Ok(None),
            '-' if !is_first && !self.rest.starts_with(']') => Member::Dash,
            '[' if self.eat(".") => Member::Char(element(self.name_before(".]")?)?),
            '[' if self.eat("=") => Member::Equivalent(element(self.name_before("=]")?)?),
            '[' if self.eat(":") => Member::Class(self.name_before(":]")?),
            '\\' if self.is_advanced() => match self.escape()? {
                Escape::Char(code) => Member::Char(code),
                Escape::Shorthand(letter) => Member::Shorthand(letter),
                Escape::Constraint(_) | Escape::BackReference(_) => return Err(Error::Escape),
            },
            other => Member::Char(other.into()),
        }))
    }

    fn name_before(&mut self, end: &str) -> Result<&'p str> {
        let (name, rest) =
            self.rest.split_once(end).filter(|(_, rest)| !rest.is_empty()).ok_or(Error::Brackets)?;
        self.rest = rest;
        Ok(name)
    }
}

/// The character of a collating element: itself, or its name.
fn element(name: &str) -> Result<u32> {
    let mut chars = name.chars();
    if let (Some(only), None) = (chars.next(), chars.next()) {
        return Ok(only.into());
    }
    let mut all = NAMES.iter().flat_map(|(first, names)| (*first..).zip(names.split(' ')));
    all.find(|(_, names)| names.split('/').any(|known| known == name))
        .map(|(code, _)| code)
        .ok_or(Error::CollatingElement)
}
