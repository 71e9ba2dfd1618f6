//! [`Splitter`]: finds the ends of statements in lines of PostgreSQL's SQL, for `holdfast import` and `holdfast sql`.
//!
//! A semicolon ends a statement unless it is in quotes, a comment, parentheses, or the `BEGIN ATOMIC` body of a routine.
//! A backslash, which begins a command of psql, ends the statement with its line.

use std::collections::BTreeMap;

/// Only so many words of a statement are kept.
const WORDS_MAX: usize = 64;

/// One statement, without its semicolon and without the comments before it.
#[derive(Debug, Default)]
pub struct Statement {
    /// The SQL.
    pub text: String,
    /// The number of the line in which it begins.
    pub line: usize,
    /// Whether it has a word such as `INSERT`, also in parentheses.
    pub may_write: bool,
    /// Whether it is a command of psql, or ends with one.
    pub(crate) has_command: bool,
    /// Its first unquoted words outside of parentheses, in upper case.
    words: Vec<String>,
}

impl Statement {
    /// Its first unquoted words outside of parentheses, in upper case.
    pub fn words(&self) -> Vec<&str> {
        self.words.iter().map(String::as_str).collect()
    }

    /// `FROM` or `TO`, if it copies from or to the client. The server then waits for rows, or sends them.
    pub fn copy_direction(&self) -> Option<&str> {
        let ["COPY", rest @ ..] = &self.words()[..] else { return None };
        rest.windows(2).find(|pair| matches!(pair, ["FROM" | "TO", "STDIN" | "STDOUT"])).map(|pair| pair[0])
    }

    /// Replaces each `:'name'` outside of quotes and comments with the value of that variable as a string, as psql does.
    pub fn interpolate(&mut self, variables: &BTreeMap<String, String>) {
        if variables.is_empty() {
            return;
        }
        let (mut text, mut copied) = (String::new(), 0);
        for Token { text: token, at } in tokens(&self.text) {
            let name = token.strip_prefix('\'').and_then(|name| name.strip_suffix('\''));
            if let Some(value) = name.and_then(|name| variables.get(name))
                && let Some(before) = self.text[copied..at].strip_suffix(':')
            {
                // With `E`, the meaning of a backslash does not depend on a setting.
                text += &format!("{before} E'{}'", value.replace('\\', "\\\\").replace('\'', "''"));
                copied = at + token.len();
            }
        }
        self.text = text + &self.text[copied..];
    }

    fn is_routine(&self) -> bool {
        matches!(
            self.words()[..],
            ["CREATE", "FUNCTION" | "PROCEDURE", ..]
                | ["CREATE", "OR", "REPLACE", "FUNCTION" | "PROCEDURE", ..]
        )
    }
}

/// What the next character belongs to.
#[derive(Debug, Default, PartialEq, Eq)]
enum Context {
    #[default]
    Code,
    /// A string or a name. Only in `E'…'` does a backslash escape.
    Quotes { quote: char, escapes: bool },
    /// A string that ends with this tag, such as `$a$`.
    Dollars(String),
    /// So many nested comments.
    Comments(usize),
}

/// The place in `BEGIN ATOMIC statement; statement; END`. The three words can also be names, so only their places count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Body {
    #[default]
    Outside,
    AfterBegin,
    BetweenStatements,
    InStatement,
}

/// Collects lines of SQL, and cuts them into statements.
#[derive(Debug, Default)]
pub struct Splitter {
    statement: Statement,
    within: Context,
    parentheses: usize,
    body: Body,
    /// Whether `standard_conforming_strings` is off. Strings are then given as `E'…'`.
    pub(crate) has_escapes: bool,
}

impl Splitter {
    /// Takes one line with its line end. Returns the statements that end in it.
    pub fn push(&mut self, line: &str, number: usize) -> Vec<Statement> {
        let (mut rest, mut complete) = (line, Vec::new());
        while let Some(first) = rest.chars().next() {
            let is_code = self.within == Context::Code;
            if is_code && first == ';' && !self.is_nested() {
                complete.extend(self.take());
                rest = &rest[1..];
                continue;
            }
            if self.statement.text.is_empty() {
                self.statement.line = number;
            }
            if is_code && first == '\\' {
                self.statement.text.push_str(rest.trim_end());
                self.statement.has_command = true;
                self.parentheses = 0;
                complete.extend(self.take());
                break;
            }
            let is_blank = matches!(self.within, Context::Comments(_)) || is_code && is_blank(rest);
            let (token, after) = rest.split_at(self.advance(first, rest));
            if is_code && !is_blank {
                self.follow_body(token);
                if token == "'" && self.has_escapes {
                    self.begin_escapes();
                }
            }
            if !is_blank || !self.statement.text.is_empty() {
                self.statement.text.push_str(token);
            }
            rest = after;
        }
        complete
    }

    /// The input has ended. Returns the last statement if it has no semicolon.
    pub fn finish(mut self) -> Option<Statement> {
        if self.statement.text.is_empty() && self.is_quoted() {
            // An unclosed comment may have swallowed statements. The server reports it.
            self.statement.text.push_str("/*");
        }
        self.take()
    }

    /// Whether no statement and no comment has begun.
    pub fn is_empty(&self) -> bool {
        self.statement.text.is_empty() && !self.is_quoted()
    }

    /// Whether the next line begins in quotes or in a comment.
    pub fn is_quoted(&self) -> bool {
        self.within != Context::Code
    }

    /// Whether parentheses or the body of a routine are open.
    pub(crate) fn is_nested(&self) -> bool {
        self.parentheses > 0 || matches!(self.body, Body::BetweenStatements | Body::InStatement)
    }

    fn follow_body(&mut self, token: &str) {
        let is = |word: &str| self.parentheses == 0 && token.eq_ignore_ascii_case(word);
        self.body = match self.body {
            Body::AfterBegin if is("ATOMIC") => Body::BetweenStatements,
            Body::Outside | Body::AfterBegin if is("BEGIN") && self.statement.is_routine() => {
                Body::AfterBegin
            }
            Body::Outside | Body::AfterBegin => Body::Outside,
            Body::BetweenStatements if is("END") => Body::Outside,
            _ if is(";") => Body::BetweenStatements,
            _ => Body::InStatement,
        };
    }

    /// Makes the string that has just begun one with escapes, unless it has a prefix: `B'01'`.
    fn begin_escapes(&mut self) {
        let text = &mut self.statement.text;
        let word = &text[text.trim_end_matches(is_letter).len()..];
        if !matches!(word, "B" | "b" | "X" | "x") {
            text.push_str(" E");
            self.within = Context::Quotes { quote: '\'', escapes: true };
        }
    }

    fn take(&mut self) -> Option<Statement> {
        self.body = Body::Outside;
        Some(std::mem::take(&mut self.statement)).filter(|statement| !statement.text.is_empty())
    }

    /// Reads the token at the start of `rest`, whose first character is `first`. Returns its length.
    fn advance(&mut self, first: char, rest: &str) -> usize {
        let second = rest[first.len_utf8()..].chars().next();
        let (within, length) = match self.within {
            Context::Code => return self.advance_in_code(first, rest),
            Context::Quotes { escapes: true, .. } if first == '\\' => {
                return 1 + second.map_or(0, char::len_utf8);
            }
            Context::Quotes { quote, .. } if first == quote && second == Some(quote) => return 2,
            Context::Quotes { quote, .. } if first == quote => (Context::Code, 1),
            Context::Dollars(ref tag) if rest.starts_with(tag) => (Context::Code, tag.len()),
            Context::Comments(1) if rest.starts_with("*/") => (Context::Code, 2),
            Context::Comments(depth) if rest.starts_with("*/") => (Context::Comments(depth - 1), 2),
            Context::Comments(depth) if rest.starts_with("/*") => (Context::Comments(depth + 1), 2),
            // Most bytes of a dump with INSERT statements are here.
            Context::Quotes { .. } => {
                let next = memchr::memchr3(b'\'', b'"', b'\\', &rest.as_bytes()[1..]);
                return next.map_or(rest.len(), |at| at + 1);
            }
            _ => return first.len_utf8(),
        };
        self.within = within;
        length
    }

    fn advance_in_code(&mut self, first: char, rest: &str) -> usize {
        let (within, length) = match first {
            '-' if rest.starts_with("--") => (Context::Code, rest.find(['\r', '\n']).unwrap_or(rest.len())),
            '/' if rest.starts_with("/*") => (Context::Comments(1), 2),
            '\'' | '"' => (Context::Quotes { quote: first, escapes: false }, 1),
            'e' | 'E' if rest[1..].starts_with('\'') => (Context::Quotes { quote: '\'', escapes: true }, 2),
            '$' => dollar_tag(rest)
                .map_or((Context::Code, 1), |tag| (Context::Dollars(tag.to_owned()), tag.len())),
            '(' => {
                self.parentheses += 1;
                return 1;
            }
            ')' => {
                self.parentheses = self.parentheses.saturating_sub(1);
                return 1;
            }
            _ if is_letter(first) => {
                let end = rest.find(|c: char| !is_letter(c) && !c.is_ascii_digit() && c != '$');
                let word = &rest[..end.unwrap_or(rest.len())];
                self.note(word);
                return word.len();
            }
            _ => return first.len_utf8(),
        };
        self.within = within;
        length
    }

    fn note(&mut self, word: &str) {
        let writes = ["INSERT", "UPDATE", "DELETE", "MERGE"];
        self.statement.may_write |= writes.iter().any(|verb| word.eq_ignore_ascii_case(verb));
        if self.parentheses == 0 && self.statement.words.len() < WORDS_MAX {
            self.statement.words.push(word.to_ascii_uppercase());
        }
    }
}

/// The words, quoted texts and other characters of a statement with their places, without blanks and comments.
pub(crate) fn tokens(sql: &str) -> impl Iterator<Item = Token<'_>> {
    let (mut splitter, mut end) = (Splitter::default(), 0);
    std::iter::from_fn(move || {
        let mut at = end;
        while let Some(first) = sql[end..].chars().next() {
            end += splitter.advance(first, &sql[end..]);
            if splitter.is_quoted() && end < sql.len() {
                continue;
            }
            if !is_blank(&sql[at..]) {
                return Some(Token { text: &sql[at..end], at });
            }
            at = end;
        }
        None
    })
}

/// A word, a quoted text, or another character.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Token<'a> {
    pub text: &'a str,
    /// Where it begins in the statement.
    pub at: usize,
}

impl Token<'_> {
    pub fn is(&self, word: &str) -> bool {
        self.text.eq_ignore_ascii_case(word)
    }

    pub fn is_one_of(&self, words: &[&str]) -> bool {
        words.iter().any(|word| self.is(word))
    }

    /// The name that it stands for.
    pub fn name(&self) -> String {
        match self.text.strip_prefix('"').and_then(|name| name.strip_suffix('"')) {
            Some(name) => name.replace("\"\"", "\""),
            None => self.text.to_ascii_lowercase(),
        }
    }
}

/// The part of a statement from the first of these tokens to the last.
pub(crate) fn text_of<'a>(sql: &'a str, tokens: &[Token<'_>]) -> &'a str {
    tokens.first().zip(tokens.last()).map_or("", |(first, last)| &sql[first.at..last.at + last.text.len()])
}

/// Whether code begins with a blank or a comment.
fn is_blank(code: &str) -> bool {
    code.starts_with(|c: char| c.is_ascii_whitespace()) || code.starts_with("--") || code.starts_with("/*")
}

fn is_letter(c: char) -> bool {
    c.is_ascii_alphabetic() || c == '_' || !c.is_ascii()
}

/// The tag at the start of a text that begins with `$`. `$1` is a parameter.
fn dollar_tag(text: &str) -> Option<&str> {
    let name = &text[1..];
    let end = name.find(|c: char| !is_letter(c) && !c.is_ascii_digit())?;
    (name[end..].starts_with('$') && !name.starts_with(|c: char| c.is_ascii_digit()))
        .then(|| &text[..end + 2])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(script: &str) -> Vec<Statement> {
        let mut splitter = Splitter::default();
        let lines = script.split_inclusive('\n').zip(1..);
        let mut all: Vec<Statement> = lines.flat_map(|(line, number)| splitter.push(line, number)).collect();
        all.extend(splitter.finish());
        all
    }

    fn texts(script: &str) -> Vec<String> {
        split(script).into_iter().map(|statement| statement.text).collect()
    }

    #[test]
    fn only_a_semicolon_in_plain_code_ends_a_statement() {
        for statement in [
            "SELECT 'a;''b;', \"c;\"\"d;\"",
            r"SELECT 'a\'",
            r"SELECT E'a\';''\';', e'\\', E'\é'",
            r"SELECT date'\'",
            "SELECT $$;\n;$$, $é1$ $$; $é1$",
            "SELECT $1, a$b$, $2$",
            "SELECT /* ; /* ; */ ;\n' */ 1 -- ;'\n",
            "CREATE RULE r AS ON INSERT TO t DO (SELECT 1; SELECT 2)",
            "create or replace function f() returns int begin atomic select case when a then 1 end; select 2; end",
            "CREATE FUNCTION begin(atomic int) RETURNS int RETURN CASE WHEN atomic > 0 THEN 1 END",
            "CREATE PROCEDURE p() BEGIN /* ; */ ATOMIC SELECT 1 AS begin, t.case, 2 AS end; DELETE FROM t; END",
            "CREATE PROCEDURE p() BEGIN ATOMIC END",
            "BEGIN",
            "SELECT 1)",
        ] {
            assert_eq!(texts(&format!("{statement};SELECT 2")), [statement, "SELECT 2"]);
        }
    }

    #[test]
    fn comments_and_blanks_are_not_statements() {
        assert_eq!(texts(";; -- a\r\n /* b\n */ ;\n-- c"), [""; 0]);
        assert_eq!(texts("SELECT 1; /* SELECT 2;"), ["SELECT 1", "/*"]);
    }

    #[test]
    fn a_command_ends_with_its_line() {
        let script = "SELECT 1; \\echo it's\nSELECT (2 \\gexec\nSELECT 3";
        assert_eq!(texts(script), ["SELECT 1", "\\echo it's", "SELECT (2 \\gexec", "SELECT 3"]);
    }

    #[test]
    fn a_statement_knows_its_line_and_its_words() {
        let all = split("-- a\n\n/* b\n*/ copy (select x from stdin)\n to \"to\" stdout;");
        assert_eq!((all[0].line, all[0].words()), (4, vec!["COPY", "TO", "STDOUT"]));
    }
}
