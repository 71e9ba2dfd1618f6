//! Parses statements and expressions, with limits that keep their trees small enough for the stack.

use anyhow::{Result, anyhow, ensure};
use sqlparser::ast::{Expr, Statement};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer};

use super::Dialect;

/// As deep as expressions and joins may be nested.
const NESTING_MAX: usize = 200;
/// The most operators in a statement. A list of conditions is a tree with as many levels, which need space on the stack.
const OPERATORS_MAX: usize = 2000;

/// Parses a statement. A table is read without the clauses that the parser does not know, and there is a note on each.
///
/// # Errors
/// If the parser does not know the syntax.
pub fn parse(dialect: &dyn Dialect, sql: &str) -> Result<(Statement, Vec<String>)> {
    parse_known(dialect, tokenize(dialect, sql)?)
}

/// [`parse`] for tokens.
///
/// # Errors
/// If the parser does not know the syntax.
pub fn parse_known(dialect: &dyn Dialect, tokens: Vec<TokenWithSpan>) -> Result<(Statement, Vec<String>)> {
    let error = match parse_tokens(dialect, tokens.clone()) {
        Ok(statement) => return Ok((statement, Vec::new())),
        Err(error) => error,
    };
    let Some((tokens, notes)) = super::clauses::known(dialect, &tokens) else { return Err(error) };
    // Each part is within the limit on operators.
    Ok((with_parser(dialect, tokens, |parser| parser.parse_statement())?, notes))
}

/// Parses all tokens as a statement.
pub(super) fn parse_tokens(dialect: &dyn Dialect, tokens: Vec<TokenWithSpan>) -> Result<Statement> {
    with_parser(dialect, limited(tokens)?, |parser| parser.parse_statement())
}

/// Parses an expression, which may be a value in a row.
///
/// # Errors
/// If the parser does not know the syntax.
pub fn parse_expression(dialect: &dyn Dialect, sql: &str) -> Result<Expr> {
    with_parser(dialect, limited(tokenize(dialect, sql)?)?, |parser| parser.parse_expr())
}

fn tokenize(dialect: &dyn Dialect, sql: &str) -> Result<Vec<TokenWithSpan>> {
    let tokens = Tokenizer::new(dialect.parser(), sql).tokenize_with_location();
    tokens.map_err(|error| anyhow!("{}", reason(&error.to_string())))
}

fn limited(tokens: Vec<TokenWithSpan>) -> Result<Vec<TokenWithSpan>> {
    let operators = tokens.iter().filter(|token| is_operator(&token.token)).count();
    ensure!(operators <= OPERATORS_MAX, "the statement has more than {OPERATORS_MAX} operators");
    Ok(tokens)
}

fn with_parser<T>(
    dialect: &dyn Dialect,
    tokens: Vec<TokenWithSpan>,
    parse: impl FnOnce(&mut Parser<'_>) -> Result<T, ParserError>,
) -> Result<T> {
    let mut parser =
        Parser::new(dialect.parser()).with_recursion_limit(NESTING_MAX).with_tokens_with_locations(tokens);
    let parsed = parse(&mut parser).map_err(|error| anyhow!("{}", reason(&error.to_string())))?;
    // The parser stops before what it does not know.
    let next = parser.peek_token();
    ensure!(matches!(next.token, Token::EOF | Token::SemiColon), "\"{next}\" is unexpected");
    Ok(parsed)
}

/// Whether a token can make an expression longer without parentheses.
fn is_operator(token: &Token) -> bool {
    match token {
        Token::Word(word) => {
            matches!(
                word.keyword,
                Keyword::AND
                    | Keyword::OR
                    | Keyword::XOR
                    | Keyword::NOT
                    | Keyword::COLLATE
                    | Keyword::IS
                    | Keyword::UNION
                    | Keyword::DIV
                    | Keyword::JOIN
            )
        }
        Token::Whitespace(_)
        | Token::Number(..)
        | Token::SingleQuotedString(_)
        | Token::DoubleQuotedString(_)
        | Token::Comma
        | Token::Period
        | Token::LParen
        | Token::RParen
        | Token::EOF => false,
        _ => true,
    }
}

/// The message of the parser without its place, which counts from the beginning of the statement.
fn reason(message: &str) -> String {
    let message = message.strip_prefix("sql parser error: ").unwrap_or(message);
    message.split(" at Line: ").next().unwrap_or(message).to_owned()
}
