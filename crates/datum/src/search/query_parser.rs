//! From text to [`TsQuery`]: the syntax of the type, plain text, and the syntax of web search engines.

use super::query::{Builder, Operator, TsQuery, Word};
use super::scanner::{Scanner, Syntax};
use super::vector::{LEXEME_BYTES_MAX, weight};
use crate::error::{Error, Result, sqlstate};

/// The operators and parentheses that may be open at once.
const PENDING_MAX: usize = 10_000;

/// Reads the syntax of the type. Each operand is a lexeme as it is written.
pub fn parse(text: &str) -> Result<TsQuery> {
    parse_with(text, &|builder, word| {
        if word.text.len() > LEXEME_BYTES_MAX {
            let message = format!("word is too long in tsquery: \"{text}\"");
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
        }
        builder.word(word)
    })
}

/// Reads the syntax of the type. `add_operand` must add one subtree for each operand.
pub fn parse_with(text: &str, add_operand: &dyn Fn(&mut Builder, Word) -> Result<()>) -> Result<TsQuery> {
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

#[derive(Clone, Copy)]
pub enum Pending {
    Parenthesis,
    Not,
    Binary(Operator),
}

/// Puts operators into postfix order.
#[derive(Default)]
pub struct Parser {
    pub builder: Builder,
    pending: Vec<Pending>,
}

impl Parser {
    pub fn open(&mut self, pending: Pending) -> Result<()> {
        if self.pending.len() >= PENDING_MAX {
            return Err(Error::new(sqlstate::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded"));
        }
        self.pending.push(pending);
        Ok(())
    }

    pub fn binary(&mut self, operator: Operator) -> Result<()> {
        self.reduce(operator.priority())?;
        self.open(Pending::Binary(operator))
    }

    /// Applies the operators with at least this priority, back to the last open parenthesis.
    pub fn reduce(&mut self, priority: u8) -> Result<()> {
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
