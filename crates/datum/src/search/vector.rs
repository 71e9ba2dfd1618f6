//! [`TsVector`]: the sorted lexemes of a document, with their positions and weights.

use std::collections::BTreeMap;
use std::fmt::{self, Write};

use super::scanner::{Scanner, Syntax, write_quoted};
use crate::error::{Error, Result, sqlstate};

/// The length of a lexeme.
pub const LEXEME_BYTES_MAX: usize = 2046;
/// Greater positions become this one.
pub const POSITION_MAX: u16 = 16383;
/// The positions that are kept for one lexeme.
const POSITIONS_MAX: usize = 256;
/// The size of all lexemes and positions.
const BYTES_MAX: usize = (1 << 20) - 1;

/// One occurrence of a lexeme.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    /// From 1.
    pub at: u16,
    /// 0 for D, up to 3 for A.
    pub weight: u8,
}

/// The weight for its letter.
pub fn weight(letter: char) -> Option<u8> {
    "DCBA".find(letter.to_ascii_uppercase()).map(|at| at as u8)
}

/// The letter of a weight.
pub fn weight_letter(weight: u8) -> char {
    char::from(b'D' - (weight & 3))
}

/// A lexeme with its positions in ascending order. It may have none.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Lexeme {
    pub text: String,
    pub positions: Vec<Position>,
}

/// A value of the type tsvector.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TsVector {
    /// Sorted by their bytes, without duplicates.
    pub lexemes: Vec<Lexeme>,
}

/// Collects lexemes in any order.
#[derive(Default)]
pub struct Builder {
    lexemes: BTreeMap<String, Vec<Position>>,
    bytes: usize,
    /// The position after which the next text begins.
    offset: u16,
}

impl Builder {
    /// Adds a lexeme. Of two equal positions, the one with the greater weight stays.
    pub fn add(&mut self, text: String, positions: impl IntoIterator<Item = Position>) -> Result<()> {
        if text.len() > LEXEME_BYTES_MAX {
            let message = format!("word is too long ({} bytes, max {LEXEME_BYTES_MAX} bytes)", text.len());
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
        }
        let bytes = &mut self.bytes;
        let known = self.lexemes.entry(text).or_insert_with_key(|text| {
            *bytes += text.len();
            Vec::new()
        });
        for position in positions {
            match known.binary_search_by_key(&position.at, |known| known.at) {
                Ok(at) => known[at] = known[at].max(position),
                Err(at) => {
                    *bytes += if known.len() < POSITIONS_MAX { 2 } else { 0 };
                    known.insert(at, position);
                    known.truncate(POSITIONS_MAX);
                }
            }
        }
        if *bytes > BYTES_MAX {
            let message = format!("string is too long for tsvector ({bytes} bytes, max {BYTES_MAX} bytes)");
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
        }
        Ok(())
    }

    /// Adds the words of a text, each with its position and its lexeme, which a stop word lacks.
    /// One position stays free after the text, so that no phrase continues in the next text.
    pub fn add_words(&mut self, words: impl Iterator<Item = (u16, Option<String>)>) -> Result<()> {
        let (mut last, mut has_lexemes) = (self.offset, false);
        for (position, lexeme) in words {
            last = (self.offset + position).min(POSITION_MAX);
            let Some(lexeme) = lexeme else { continue };
            has_lexemes = true;
            // PostgreSQL keeps one position less for a parsed text than for a literal.
            if self.lexemes.get(&lexeme).is_none_or(|known| known.len() < POSITIONS_MAX - 1) {
                self.add(lexeme, [Position { at: last, weight: 0 }])?;
            }
        }
        self.offset = last + u16::from(has_lexemes);
        Ok(())
    }

    pub fn done(self) -> TsVector {
        TsVector {
            lexemes: self.lexemes.into_iter().map(|(text, positions)| Lexeme { text, positions }).collect(),
        }
    }
}

impl TsVector {
    /// Reads `'cat':3A,5 'dog'`.
    pub(crate) fn parse(text: &str) -> Result<TsVector> {
        let (mut scanner, mut builder) = (Scanner::new(text, Syntax::Vector), Builder::default());
        while scanner.skip_spaces().is_some() {
            let word = scanner.word()?;
            let positions = if scanner.eat(':') { positions(&mut scanner)? } else { Vec::new() };
            builder.add(word, positions)?;
        }
        Ok(builder.done())
    }

    /// The lexemes that equal a word, or that begin with it.
    pub fn find(&self, word: &str, is_prefix: bool) -> &[Lexeme] {
        let rest = &self.lexemes[self.lexemes.partition_point(|lexeme| lexeme.text.as_str() < word)..];
        let matches =
            |lexeme: &Lexeme| if is_prefix { lexeme.text.starts_with(word) } else { lexeme.text == word };
        &rest[..rest.partition_point(matches)]
    }

    /// `||`: the positions of the other vector continue after the last one of this vector.
    pub fn concat(&self, other: &TsVector) -> Result<TsVector> {
        let last = self.lexemes.iter().filter_map(|lexeme| lexeme.positions.last()).map(|p| p.at).max();
        let mut builder = Builder::default();
        for (vector, offset) in [(self, 0), (other, last.unwrap_or(0))] {
            for lexeme in &vector.lexemes {
                let moved = |p: &Position| Position { at: (p.at + offset).min(POSITION_MAX), ..*p };
                builder.add(lexeme.text.clone(), lexeme.positions.iter().map(moved))?;
            }
        }
        Ok(builder.done())
    }

    /// Appends PostgreSQL's binary format.
    pub(crate) fn write(&self, out: &mut Vec<u8>) {
        out.extend((self.lexemes.len() as u32).to_be_bytes());
        for lexeme in &self.lexemes {
            out.extend(lexeme.text.bytes().chain([0]));
            out.extend((lexeme.positions.len() as u16).to_be_bytes());
            out.extend(
                lexeme.positions.iter().flat_map(|p| (u16::from(p.weight) << 14 | p.at).to_be_bytes()),
            );
        }
    }

    /// Reads what [`TsVector::write`] wrote. Bytes from a client also need [`TsVector::normalized`].
    pub(crate) fn read(mut bytes: &[u8]) -> Option<TsVector> {
        let input = &mut bytes;
        let lexemes = (0..u32::from_be_bytes(take(input)?)).map(|_| {
            let text = take_lexeme(input)?;
            let positions = (0..u16::from_be_bytes(take(input)?)).map(|_| {
                let packed = u16::from_be_bytes(take(input)?);
                Some(Position { at: packed & POSITION_MAX, weight: (packed >> 14) as u8 })
            });
            Some(Lexeme { text, positions: positions.collect::<Option<_>>()? })
        });
        let lexemes = lexemes.collect::<Option<_>>()?;
        input.is_empty().then_some(TsVector { lexemes })
    }

    /// Sorts lexemes and positions, and removes duplicates.
    pub(crate) fn normalized(self) -> Result<TsVector> {
        let mut builder = Builder::default();
        self.lexemes.into_iter().try_for_each(|lexeme| builder.add(lexeme.text, lexeme.positions))?;
        Ok(builder.done())
    }
}

/// Takes bytes from the start of the input.
pub(crate) fn take<const N: usize>(input: &mut &[u8]) -> Option<[u8; N]> {
    let (first, rest) = input.split_first_chunk()?;
    *input = rest;
    Some(*first)
}

/// Takes a lexeme that ends with a zero byte.
pub(crate) fn take_lexeme(input: &mut &[u8]) -> Option<String> {
    let text = std::ffi::CStr::from_bytes_until_nul(input).ok()?.to_str().ok()?.to_owned();
    *input = input.get(text.len() + 1..)?;
    (1..=LEXEME_BYTES_MAX).contains(&text.len()).then_some(text)
}

/// Reads `3A,5`.
fn positions(scanner: &mut Scanner<'_>) -> Result<Vec<Position>> {
    let mut out = Vec::new();
    loop {
        let at = scanner.number().ok_or_else(|| scanner.error())?.min(u32::from(POSITION_MAX)) as u16;
        if at == 0 {
            let message = format!("wrong position info in tsvector: \"{}\"", scanner.text);
            return Err(Error::new(sqlstate::SYNTAX_ERROR, message));
        }
        let mut position = Position { at, weight: 0 };
        while let Some(c) = scanner.peek().filter(|c| *c != ',' && !c.is_whitespace()) {
            match weight(if c == '*' { 'A' } else { c }) {
                Some(weight) if position.weight == 0 => position.weight = weight,
                None if c.is_ascii_digit() => {}
                _ => return Err(scanner.error()),
            }
            scanner.eat(c);
        }
        out.push(position);
        if !scanner.eat(',') {
            return Ok(out);
        }
    }
}

impl fmt::Display for TsVector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, lexeme) in self.lexemes.iter().enumerate() {
            f.write_str(if i > 0 { " " } else { "" })?;
            write_quoted(&lexeme.text, f)?;
            for (i, position) in lexeme.positions.iter().enumerate() {
                write!(f, "{}{}", if i > 0 { ',' } else { ':' }, position.at)?;
                if position.weight > 0 {
                    f.write_char(weight_letter(position.weight))?;
                }
            }
        }
        Ok(())
    }
}
