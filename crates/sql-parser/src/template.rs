//! [`Template`]: a statement with parameters in place of some constants, so that one plan serves many texts.
//!
//! ```text
//!   UPDATE t SET n = n + 5 WHERE name = 'x' RETURNING 1   ──►   UPDATE t SET n = n + $1 WHERE name = $2 RETURNING 1
//! ```
//! Many constants mean more than their values: `ORDER BY 1`, an expression that GROUP BY must match, the prefix of a
//! LIKE. So a constant is replaced only outside of subqueries, and only in these places (PC4):
//!
//! | clause | place |
//! |---|---|
//! | WHERE | a comparison with a name, and a list behind IN |
//! | SET | the same, and what is added to a name or subtracted from it |
//! | VALUES of INSERT | a whole item |

use std::fmt::Write as _;

use datum::Type;

use crate::Parsed;
use crate::keywords::K;
use crate::lexer::{self, Tok, Token};

/// A statement with more constants is a bulk operation, which seldom comes again with as many.
const CONSTANTS_MAX: usize = 256;

/// A statement with parameters in place of some constants.
#[derive(Debug)]
pub struct Template {
    /// The text with the parameters.
    pub text: String,
    /// The type of each constant. A quoted one gets its type from its place.
    pub types: Vec<Option<Type>>,
    /// The text of each value, without quotes.
    pub values: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Clause {
    Other,
    Where,
    Set,
    Values,
    /// From ON CONFLICT up to its SET. The predicate of an index must be matched there.
    Conflict,
}

/// The tokens of a statement, and where a walk over them is.
struct Walk<'t> {
    source: &'t str,
    tokens: Vec<Token>,
    clause: Clause,
    /// For each open parenthesis or bracket: whether its items are values.
    open: Vec<bool>,
    /// The depth of the outermost subquery.
    subquery: Option<usize>,
}

impl Template {
    /// `None` unless the text is one SELECT, INSERT, UPDATE or DELETE with such constants, and without parameters.
    pub fn of(source: &str) -> Option<Template> {
        let first = lexer::leading_tokens(source).next()?;
        if !matches!(first.kw, K::SELECT | K::INSERT | K::UPDATE | K::DELETE) {
            return None;
        }
        let tokens = lexer::tokens(source).ok()?;
        let mut walk = Walk { source, tokens, clause: Clause::Other, open: Vec::new(), subquery: None };
        let mut template = Template { text: String::new(), types: Vec::new(), values: Vec::new() };
        let mut copied = 0;
        for at in 0..walk.tokens.len() {
            walk.pass(at)?;
            let Some((start, ty, value)) = walk.constant(at) else { continue };
            template.types.push(ty);
            template.values.push(value);
            write!(template.text, "{}${} ", source.get(copied..start)?, template.types.len()).ok()?;
            copied = walk.tokens[at].end as usize;
        }
        if !(1..=CONSTANTS_MAX).contains(&template.types.len()) {
            return None;
        }
        template.text.push_str(source.get(copied..)?);
        Some(template)
    }
}

impl Parsed {
    /// A statement with the same [`Template`] as this one, for callers that have a plan for it. It has its own text, and
    /// the tree of the template. So it must be parsed before it is bound.
    pub fn sibling(&self, source: &str, template: &Parsed) -> Parsed {
        Parsed {
            statement: template.statement.clone(),
            source: source.into(),
            // All constants lie before the end.
            end: (self.end + source.len()).saturating_sub(self.source.len()),
            fingerprint: self.fingerprint.clone(),
            param_domains: Vec::new(),
            ..*self
        }
    }
}

impl Walk<'_> {
    fn tok(&self, at: usize) -> Tok {
        self.tokens.get(at).map_or(Tok::End, |token| token.tok)
    }

    fn keyword(&self, at: usize) -> K {
        // Behind a dot or AS, each word is a name.
        let before = self.tokens.get(at.wrapping_sub(1));
        let is_name = before.is_some_and(|before| before.tok == Tok::Punct(b'.') || before.kw == K::AS);
        self.tokens.get(at).filter(|_| !is_name).map_or(K::IDENT, |token| token.kw)
    }

    fn text(&self, at: usize) -> &str {
        let token = self.tokens.get(at);
        token.and_then(|token| self.source.get(token.pos as usize..token.end as usize)).unwrap_or_default()
    }

    fn is_name(&self, at: usize) -> bool {
        matches!(self.tok(at), Tok::Word | Tok::Quoted)
    }

    /// Follows the clauses and the parentheses. `None` if the text can have no template.
    fn pass(&mut self, at: usize) -> Option<()> {
        match (self.tok(at), self.keyword(at)) {
            (Tok::Param, _) => return None,
            (Tok::Punct(b';'), _) if self.tok(at + 1) != Tok::End => return None,
            (Tok::Punct(b'(' | b'['), _) => self.open.push(match self.clause {
                Clause::Values => self.open.is_empty(),
                _ => self.keyword(at.wrapping_sub(1)) == K::IN && self.is_name(at.wrapping_sub(2)),
            }),
            (Tok::Punct(b')' | b']'), _) => {
                self.open.pop()?;
                self.subquery.take_if(|depth| *depth > self.open.len());
            }
            (Tok::Word, word) if self.open.is_empty() => self.clause = self.clause_after(word),
            (Tok::Word, K::SELECT | K::VALUES | K::WITH | K::TABLE | K::ORDER) => {
                self.subquery.get_or_insert(self.open.len());
            }
            _ => {}
        }
        Some(())
    }

    fn clause_after(&self, word: K) -> Clause {
        let statement = self.keyword(0);
        match (word, self.clause) {
            (K::SET, Clause::Conflict) => Clause::Set,
            (_, Clause::Conflict) => Clause::Conflict,
            (K::CONFLICT, _) if statement == K::INSERT => Clause::Conflict,
            (K::VALUES, Clause::Other) if statement == K::INSERT => Clause::Values,
            (_, Clause::Values) => Clause::Other,
            (K::SET, Clause::Other) if statement == K::UPDATE => Clause::Set,
            (K::WHERE, _) => Clause::Where,
            (K::SELECT | K::HAVING | K::WINDOW | K::UNION | K::INTERSECT | K::EXCEPT, _) => Clause::Other,
            (word, _) if begins_last_clauses(word) => Clause::Other,
            (_, clause) => clause,
        }
    }

    /// If this token is a constant to replace: where it begins with its sign, its type, and its value.
    fn constant(&self, at: usize) -> Option<(usize, Option<Type>, String)> {
        let tok = self.tok(at);
        let is_quoted = matches!(tok, Tok::String | Tok::Escape);
        if !is_quoted && !matches!(tok, Tok::Integer | Tok::Decimal) || self.subquery.is_some() {
            return None;
        }
        let is_negative = !is_quoted
            && self.text(at.wrapping_sub(1)) == "-"
            && matches!(self.tok(at.wrapping_sub(2)), Tok::Op | Tok::Punct(b'(' | b','));
        let first = at - usize::from(is_negative);
        let is_whole = match self.tok(at + 1) {
            Tok::End | Tok::Punct(b';' | b',' | b')') => true,
            Tok::Cast => is_quoted,
            _ => {
                matches!(self.keyword(at + 1), K::AND | K::OR | K::WHERE)
                    || begins_last_clauses(self.keyword(at + 1))
            }
        };
        if !is_whole || !self.is_place_of_value(first) {
            return None;
        }
        let start = self.tokens[first].pos as usize;
        if is_quoted {
            return Some((start, None, lexer::string_value(tok, self.text(at), start).ok()?));
        }
        let digits = self.text(at);
        Some((start, Some(type_of_number(digits)?), [if is_negative { "-" } else { "" }, digits].concat()))
    }

    fn is_place_of_value(&self, at: usize) -> bool {
        let before = at.wrapping_sub(1);
        match (self.clause, self.text(before)) {
            (Clause::Other | Clause::Conflict, _) => false,
            (_, "(" | ",") => self.open.last() == Some(&true),
            (Clause::Where | Clause::Set, "=" | "<>" | "!=" | "<" | "<=" | ">" | ">=")
            | (Clause::Set, "+" | "-") => self.is_name(before.wrapping_sub(1)),
            _ => false,
        }
    }
}

fn begins_last_clauses(word: K) -> bool {
    matches!(word, K::FROM | K::GROUP | K::ORDER | K::LIMIT | K::OFFSET | K::FETCH | K::FOR | K::RETURNING)
}

/// The type of plain digits, unless it depends on their sign.
fn type_of_number(digits: &str) -> Option<Type> {
    if digits.contains('.') {
        return digits.bytes().all(|byte| byte == b'.' || byte.is_ascii_digit()).then_some(Type::Numeric);
    }
    match digits.parse::<i64>().ok()?.cmp(&(1 << 31)) {
        std::cmp::Ordering::Less => Some(Type::Int4),
        std::cmp::Ordering::Equal => None,
        std::cmp::Ordering::Greater => Some(Type::Int8),
    }
}
