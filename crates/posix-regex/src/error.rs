//! [`Error`]: why a pattern is refused, in PostgreSQL's words.

use std::fmt;

/// Why a pattern cannot be compiled, or a search was given up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Error {
    /// `***?`
    Director,
    /// `[[.nothing.]]`
    CollatingElement,
    /// `[[:nothing:]]`
    Class,
    /// `\q`
    Escape,
    /// `(a)\2`
    BackReference,
    /// `[a`
    Brackets,
    /// `(a`
    Parentheses,
    /// `a{1`
    Braces,
    /// `a{2,1}`
    Count,
    /// `[b-a]`
    Range,
    /// `*a`
    Quantifier,
    /// `(?z)`
    EmbeddedOption,
    /// The option `q` together with `x` or `n`.
    Options,
    /// The pattern or the search exceeds a limit.
    TooComplex,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Error::Director => "invalid regexp (reg version 0.8)",
            Error::CollatingElement => "invalid collating element",
            Error::Class => "invalid character class",
            Error::Escape => "invalid escape \\ sequence",
            Error::BackReference => "invalid backreference number",
            Error::Brackets => "brackets [] not balanced",
            Error::Parentheses => "parentheses () not balanced",
            Error::Braces => "braces {} not balanced",
            Error::Count => "invalid repetition count(s)",
            Error::Range => "invalid character range",
            Error::Quantifier => "quantifier operand invalid",
            Error::EmbeddedOption => "invalid embedded option",
            Error::Options => "invalid argument to regex function",
            Error::TooComplex => "regular expression is too complex",
        })
    }
}

impl std::error::Error for Error {}
