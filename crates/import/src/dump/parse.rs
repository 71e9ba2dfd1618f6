//! Parses statements and expressions, with limits that keep their trees small enough for the stack.

use anyhow::{Result, anyhow, ensure};
use sqlparser::ast::{Expr, Statement};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, Tokenizer};

use super::Dialect;

/// As deep as expressions and joins may be nested.
const NESTING_MAX: usize = 200;
/// The most operators in a statement. A list of conditions is a tree with as many levels, which need space on the stack.
const OPERATORS_MAX: usize = 2000;

/// Parses a statement.
///
/// # Errors
/// If the parser does not know the syntax.
pub fn parse(dialect: &dyn Dialect, sql: &str) -> Result<Statement> {
    with_parser(dialect, sql, |parser| parser.parse_statement())
}

/// Parses an expression, which may be a value in a row.
///
/// # Errors
/// If the parser does not know the syntax.
pub fn parse_expression(dialect: &dyn Dialect, sql: &str) -> Result<Expr> {
    with_parser(dialect, sql, |parser| parser.parse_expr())
}

fn with_parser<T>(
    dialect: &dyn Dialect,
    sql: &str,
    parse: impl FnOnce(&mut Parser<'_>) -> Result<T, ParserError>,
) -> Result<T> {
    let tokens = Tokenizer::new(dialect.parser(), sql).tokenize_with_location();
    let tokens = tokens.map_err(|error| anyhow!("{}", reason(&error.to_string())))?;
    let operators = tokens.iter().filter(|token| is_operator(&token.token)).count();
    ensure!(operators <= OPERATORS_MAX, "the statement has more than {OPERATORS_MAX} operators");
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
