//! From text to [`TsQuery`]: the syntax of the type, plain text, and the syntax of web search engines.

use super::config::Config;
use super::query::{Builder, Operator, TsQuery, Word};
use super::scanner::{OPERATORS, Scanner, Syntax};
use super::tokenizer::is_alphanumeric;
use super::vector::{LEXEME_BYTES_MAX, weight};
use crate::error::{Error, Result, sqlstate};

/// The operators and parentheses that may be open at once.
const PENDING_MAX: usize = 10_000;

/// Reads the syntax of the type. Each operand is a lexeme as it is written.
pub(crate) fn parse(text: &str) -> Result<TsQuery> {
    parse_with(text, &|builder, word| {
        if word.text.len() > LEXEME_BYTES_MAX {
            let message = format!("word is too long in tsquery: \"{text}\"");
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
        }
        builder.word(word)
    })
}

/// to_tsquery: reads the syntax of the type, and turns each operand into its lexemes.
pub(crate) fn with_operators(text: &str, config: &Config) -> Result<TsQuery> {
    parse_with(text, &|builder, word| add_lexemes(builder, config, &word, Operator::Phrase(1)))
}

/// Reads the syntax of the type. `add_operand` must add one subtree for each operand.
fn parse_with(text: &str, add_operand: &dyn Fn(&mut Builder, Word) -> Result<()>) -> Result<TsQuery> {
    let (mut scanner, mut parser) = (Scanner::new(text, Syntax::Query), Parser::default());
    if scanner.skip_spaces().is_none() {
        return Ok(TsQuery::default());
    }
    loop {
        match scanner.skip_spaces() {
            None => {
                return Err(Error::new(sqlstate::SYNTAX_ERROR, format!("no operand in tsquery: \"{text}\"")));
            }
            Some(':') => return Err(scanner.error()),
            Some(c @ ('!' | '(')) => {
                scanner.eat(c);
                parser.open(if c == '!' { Pending::Not } else { Pending::Parenthesis })?;
                continue;
            }
            Some(_) => {}
        }
        add_operand(&mut parser.builder, operand(&mut scanner)?)?;
        while scanner.skip_spaces() == Some(')') {
            scanner.eat(')');
            parser.reduce(0)?;
            parser.pending.pop().ok_or_else(|| scanner.error())?;
        }
        if scanner.rest.is_empty() {
            parser.reduce(0)?;
            return if parser.pending.is_empty() { Ok(parser.builder.done()) } else { Err(scanner.error()) };
        }
        parser.binary(operator(&mut scanner)?)?;
    }
}

/// plainto_tsquery and phraseto_tsquery: all lexemes of a text, joined by one operator.
pub(crate) fn plain(text: &str, config: &Config, operator: Operator) -> Result<TsQuery> {
    let mut builder = Builder::default();
    add_lexemes(&mut builder, config, &bare(text), operator)?;
    Ok(builder.done())
}

/// websearch_to_tsquery: words, `"phrases"`, `or` and `-`. No text is a syntax error.
pub(crate) fn web_search(text: &str, config: &Config) -> Result<TsQuery> {
    let is_ignored = |c: char| c.is_whitespace() || OPERATORS.contains(c);
    let (mut rest, mut parser) = (text, Parser::default());
    loop {
        rest = rest.trim_start_matches(is_ignored);
        if let Some(after) = rest.strip_prefix('-') {
            parser.open(Pending::Not)?;
            rest = after;
            continue;
        }
        let (operand, after) = match rest.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"').unwrap_or((quoted, "")),
            None => {
                let end = rest.char_indices().skip(1).find(|(_, c)| is_ignored(*c) || matches!(c, '"' | ':'));
                rest.split_at(end.map_or(rest.len(), |(at, _)| at))
            }
        };
        add_lexemes(&mut parser.builder, config, &bare(operand), Operator::Phrase(1))?;
        rest = after.trim_start_matches(is_ignored);
        if rest.is_empty() {
            parser.reduce(0)?;
            return Ok(parser.builder.done());
        }
        let after_or = after_or(rest);
        parser.binary(if after_or.is_some() { Operator::Or } else { Operator::And })?;
        rest = after_or.unwrap_or(rest);
    }
}

/// The text after the word `or`, if that comes first and something follows.
fn after_or(text: &str) -> Option<&str> {
    let (word, rest) = text.split_at_checked(2)?;
    let mut chars = rest.chars();
    let ends = chars.next().is_some_and(|c| !is_alphanumeric(c) && c != '-' && c != '_');
    (word.eq_ignore_ascii_case("or") && ends && chars.any(|c| !c.is_whitespace())).then_some(rest)
}

fn bare(text: &str) -> Word {
    Word { text: text.to_owned(), weights: 0, is_prefix: false }
}

/// Reads `word:*AB`.
fn operand(scanner: &mut Scanner<'_>) -> Result<Word> {
    let mut word = Word { text: scanner.word()?, weights: 0, is_prefix: false };
    if scanner.eat(':') {
        while let Some(c) = scanner.peek() {
            match weight(c) {
                Some(weight) => word.weights |= 1 << weight,
                None if c == '*' => word.is_prefix = true,
                None => break,
            }
            scanner.eat(c);
        }
    }
    Ok(word)
}

fn operator(scanner: &mut Scanner<'_>) -> Result<Operator> {
    if scanner.eat('&') {
        return Ok(Operator::And);
    }
    if scanner.eat('|') {
        return Ok(Operator::Or);
    }
    if scanner.eat('<')
        && let Some(distance) = if scanner.eat('-') { Some(1) } else { scanner.number() }
    {
        let operator = Operator::phrase(distance.into())?;
        if scanner.eat('>') && !scanner.rest.is_empty() {
            return Ok(operator);
        }
    }
    Err(scanner.error())
}

/// Adds the lexemes of an operand as one subtree. Stop words between them add to the distance in a phrase.
fn add_lexemes(builder: &mut Builder, config: &Config, operand: &Word, operator: Operator) -> Result<()> {
    let mut last = None;
    for word in config.analyze(&operand.text) {
        let Some(text) = word.lexeme else { continue };
        builder.word(Word { text, weights: operand.weights, is_prefix: operand.is_prefix })?;
        match (last.replace(word.position), operator) {
            (None, _) => {}
            (Some(last), Operator::Phrase(_)) => builder.binary(Operator::Phrase(word.position - last))?,
            (Some(_), _) => builder.binary(operator)?,
        }
    }
    if last.is_none() {
        builder.stop_word();
    }
    Ok(())
}

#[derive(Clone, Copy)]
enum Pending {
    Parenthesis,
    Not,
    Binary(Operator),
}

/// Puts operators into postfix order.
#[derive(Default)]
struct Parser {
    builder: Builder,
    pending: Vec<Pending>,
}

impl Parser {
    fn open(&mut self, pending: Pending) -> Result<()> {
        if self.pending.len() >= PENDING_MAX {
            return Err(Error::new(sqlstate::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded"));
        }
        self.pending.push(pending);
        Ok(())
    }

    fn binary(&mut self, operator: Operator) -> Result<()> {
        self.reduce(operator.priority())?;
        self.open(Pending::Binary(operator))
    }

    /// Applies the operators with at least this priority, back to the last open parenthesis.
    fn reduce(&mut self, priority: u8) -> Result<()> {
        loop {
            match self.pending.last().copied() {
                Some(Pending::Not) => self.builder.not()?,
                Some(Pending::Binary(operator)) if operator.priority() >= priority => {
                    self.builder.binary(operator)?
                }
                _ => return Ok(()),
            }
            self.pending.pop();
        }
    }
}
