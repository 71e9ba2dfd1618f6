//! The grammar of paths.

use smol_str::SmolStr;

use super::lexer::{self, Token, syntax_error};
use super::{COMPARISON, CONVERSIONS, LAST_LEVEL, Node, Path, Step, priority, regex_flags};
use crate::error::{Error, Result, sqlstate};
use crate::json::Jsonb;
use crate::regexp_engine;
use crate::stack::with_stack;
use crate::text::invalid_syntax;

/// Most operators and steps in a path. All code that walks a path recurses, `drop` included.
const NODES_MAX: usize = 2000;
/// Most nested calls of the parser. The normal form has up to one pair of parentheses for each node.
const DEPTH_MAX: usize = 4 * NODES_MAX;

const METHODS: [&str; 8] = ["type", "size", "abs", "floor", "ceiling", "double", "keyvalue", "datetime"];
const OPERATORS: [&str; 13] = ["||", "&&", "==", "!=", "<", "<=", ">", ">=", "+", "-", "*", "/", "%"];

/// Reads a path.
pub(super) fn parse(text: &str) -> Result<Path> {
    let mut parser =
        Parser { rest: text, token: Token::End, text: "", nodes: 0, depth: 0, filters: 0, subscripts: 0 };
    parser.advance()?;
    if matches!(parser.token, Token::End) {
        return Err(invalid_syntax("jsonpath", text));
    }
    let strict = !parser.eat_word("lax")? && parser.eat_word("strict")?;
    let root = parser.node(0)?;
    if matches!(parser.token, Token::End) { Ok(Path { strict, root }) } else { Err(parser.error()) }
}

struct Parser<'t> {
    rest: &'t str,
    token: Token,
    /// The text of the token.
    text: &'t str,
    nodes: usize,
    depth: usize,
    /// The number of filters around the token.
    filters: usize,
    /// The number of subscripts around the token.
    subscripts: usize,
}

fn too_complex() -> Error {
    Error::new(sqlstate::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded")
}

impl Parser<'_> {
    fn advance(&mut self) -> Result<Token> {
        let (token, text) = lexer::next(&mut self.rest)?;
        self.text = text;
        Ok(std::mem::replace(&mut self.token, token))
    }

    fn error(&self) -> Error {
        syntax_error("syntax error", self.text)
    }

    fn eat(&mut self, symbol: &str) -> Result<bool> {
        let found = matches!(self.token, Token::Symbol(own) if own == symbol);
        if found { self.advance().map(|_| true) } else { Ok(false) }
    }

    fn eat_word(&mut self, word: &str) -> Result<bool> {
        let found = matches!(&self.token, Token::Word(own) if own.eq_ignore_ascii_case(word));
        if found { self.advance().map(|_| true) } else { Ok(false) }
    }

    /// A symbol or a key word.
    fn expect(&mut self, text: &str) -> Result<()> {
        if self.eat(text)? || self.eat_word(text)? { Ok(()) } else { Err(self.error()) }
    }

    fn string(&mut self) -> Result<SmolStr> {
        let Token::String(text) = self.token.clone() else { return Err(self.error()) };
        self.advance().map(|_| text)
    }

    fn count(&mut self) -> Result<()> {
        self.nodes += 1;
        if self.nodes > NODES_MAX { Err(too_complex()) } else { Ok(()) }
    }

    /// Checks that an operand is a predicate, or that it is none.
    fn operand(&mut self, node: Node, predicate: bool) -> Result<Box<Node>> {
        if node.is_predicate() == predicate { Ok(Box::new(node)) } else { Err(self.error()) }
    }

    /// An expression or a predicate whose operators have at least this priority.
    fn node(&mut self, least: u8) -> Result<Node> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(too_complex());
        }
        let node = with_stack(|| self.operators(least));
        self.depth -= 1;
        node
    }

    fn expression(&mut self, least: u8) -> Result<Box<Node>> {
        let node = self.node(least)?;
        self.operand(node, false)
    }

    fn operators(&mut self, least: u8) -> Result<Node> {
        let mut left = self.prefixed()?;
        loop {
            left = match self.token.clone() {
                Token::Symbol(symbol) if OPERATORS.contains(&symbol) && priority(symbol) >= least => {
                    let logical = priority(symbol) < COMPARISON;
                    let left = self.operand(left, logical)?;
                    self.advance()?;
                    let right = self.node(priority(symbol) + 1)?;
                    Node::Binary(symbol, left, self.operand(right, logical)?)
                }
                _ if least > COMPARISON || left.is_predicate() => return Ok(left),
                _ if self.eat_word("starts")? => {
                    self.expect("with")?;
                    let prefix = match self.token.clone() {
                        Token::String(text) => Node::Literal(Jsonb::String(text)),
                        Token::Variable(name) => Node::Variable(name),
                        _ => return Err(self.error()),
                    };
                    self.advance()?;
                    Node::Binary("starts with", Box::new(left), Box::new(prefix))
                }
                _ if self.eat_word("like_regex")? => self.like_regex(left)?,
                _ => return Ok(left),
            };
            self.count()?;
        }
    }

    fn like_regex(&mut self, operand: Node) -> Result<Node> {
        const FLAGS: &str = "ismxq";
        let pattern = self.string()?;
        let written = if self.eat_word("flag")? { self.string()? } else { SmolStr::default() };
        if let Some(c) = written.chars().find(|c| !FLAGS.contains(*c)) {
            return Err(Error::new(sqlstate::SYNTAX_ERROR, "invalid input syntax for type jsonpath")
                .detail(format!("Unrecognized flag character \"{c}\" in LIKE_REGEX predicate.")));
        }
        if written.contains('x') && !written.contains('q') {
            let message = "XQuery \"x\" flag (expanded regular expressions) is not implemented";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        let flags: String = FLAGS.chars().filter(|c| written.contains(*c)).collect();
        regexp_engine::compile(&pattern, &regex_flags(&flags))?;
        Ok(Node::LikeRegex(Box::new(operand), pattern, flags))
    }

    fn prefixed(&mut self) -> Result<Node> {
        if let Token::Symbol(sign @ ("+" | "-")) = self.token {
            self.count()?;
            self.advance()?;
            return Ok(match *self.expression(u8::MAX)? {
                Node::Literal(Jsonb::Number(n)) => {
                    Node::Literal(Jsonb::Number(if sign == "-" { n.neg() } else { n }))
                }
                other => Node::Sign(sign, Box::new(other)),
            });
        }
        if self.eat("!")? {
            self.count()?;
            let inner = if self.eat_word("exists")? { self.exists()? } else { self.delimited()? };
            return Ok(Node::Not(self.operand(inner, true)?));
        }
        if self.eat_word("exists")? {
            return self.exists();
        }
        let head = self.primary()?;
        if head.is_predicate() && self.eat_word("is")? {
            self.count()?;
            self.expect("unknown")?;
            return Ok(Node::IsUnknown(Box::new(head)));
        }
        let (head, mut steps) = match head {
            Node::Steps(head, steps) => (*head, steps),
            other => (other, Vec::new()),
        };
        while let Some(step) = self.step()? {
            self.count()?;
            steps.push(step);
        }
        Ok(if steps.is_empty() { head } else { Node::Steps(Box::new(head), steps) })
    }

    fn exists(&mut self) -> Result<Node> {
        self.count()?;
        let inner = self.delimited()?;
        Ok(Node::Exists(self.operand(inner, false)?))
    }

    fn delimited(&mut self) -> Result<Node> {
        self.expect("(")?;
        let inner = self.node(0)?;
        self.expect(")").map(|()| inner)
    }

    fn primary(&mut self) -> Result<Node> {
        let misplaced = |message: &str| Err(Error::new(sqlstate::SYNTAX_ERROR, message));
        let node = match self.token.clone() {
            Token::Symbol("(") => return self.delimited(),
            Token::Symbol("$") => Node::Root,
            Token::Symbol("@") if self.filters == 0 => {
                return misplaced("@ is not allowed in root expressions");
            }
            Token::Symbol("@") => Node::Current,
            Token::String(text) => Node::Literal(Jsonb::String(text)),
            Token::Number(n) => Node::Literal(Jsonb::Number(n)),
            Token::Variable(name) => Node::Variable(name),
            Token::Word(word) if word == "null" => Node::Literal(Jsonb::Null),
            Token::Word(word) if word == "true" || word == "false" => {
                Node::Literal(Jsonb::Bool(word == "true"))
            }
            Token::Word(word) if word.eq_ignore_ascii_case("last") => match self.subscripts {
                0 => return misplaced("LAST is allowed only in array subscripts"),
                _ => Node::Last,
            },
            _ => return Err(self.error()),
        };
        self.advance().map(|_| node)
    }

    fn step(&mut self) -> Result<Option<Step>> {
        if self.eat("?")? {
            self.filters += 1;
            let condition = self.delimited()?;
            self.filters -= 1;
            return Ok(Some(Step::Filter(*self.operand(condition, true)?)));
        }
        if self.eat("[")? {
            let step = if self.eat("*")? { Step::AnyElement } else { self.subscripts()? };
            return self.expect("]").map(|()| Some(step));
        }
        if !self.eat(".")? {
            return Ok(None);
        }
        let error = self.error();
        Ok(Some(match self.advance()? {
            Token::Symbol("*") => Step::AnyKey,
            Token::Symbol("**") if self.eat("{")? => {
                let first = self.level()?;
                let last = if self.eat_word("to")? { self.level()? } else { first };
                self.expect("}")?;
                Step::Levels(first, last)
            }
            Token::Symbol("**") => Step::Levels(0, LAST_LEVEL),
            Token::String(key) => Step::Key(key),
            Token::Word(word) => match METHODS.into_iter().find(|name| word.eq_ignore_ascii_case(name)) {
                Some(name) if self.eat("(")? => {
                    let has_template = name == "datetime" && matches!(self.token, Token::String(_));
                    let template = has_template.then(|| self.string()).transpose()?;
                    self.expect(")")?;
                    Step::Method(name, template)
                }
                _ => self.conversion(&word)?.unwrap_or(Step::Key(word)),
            },
            _ => return Err(error),
        }))
    }

    /// The arguments of a method that converts, if the word is its name.
    fn conversion(&mut self, word: &str) -> Result<Option<Step>> {
        let found = CONVERSIONS.into_iter().find(|(name, _)| word.eq_ignore_ascii_case(name));
        let Some((name, args_max)) = found else { return Ok(None) };
        if !self.eat("(")? {
            return Ok(None);
        }
        let mut args = Vec::new();
        while !self.eat(")")? {
            if args.len() == args_max || (!args.is_empty() && !self.eat(",")?) {
                return Err(self.error());
            }
            let is_negative = name == "decimal" && !self.eat("+")? && self.eat("-")?;
            let value = self.text.parse::<i32>().map_err(|_| self.error())?;
            self.advance()?;
            args.push(if is_negative { -value } else { value });
        }
        Ok(Some(Step::Convert(name, args)))
    }

    fn subscripts(&mut self) -> Result<Step> {
        self.subscripts += 1;
        let mut list = Vec::new();
        while list.is_empty() || self.eat(",")? {
            self.count()?;
            let from = *self.expression(0)?;
            list.push((from, if self.eat_word("to")? { Some(*self.expression(0)?) } else { None }));
        }
        self.subscripts -= 1;
        Ok(Step::Elements(list))
    }

    fn level(&mut self) -> Result<u32> {
        if self.eat_word("last")? {
            return Ok(LAST_LEVEL);
        }
        let level = self.text.parse::<i32>().map_err(|_| self.error())?;
        self.advance().map(|_| level.unsigned_abs())
    }
}
