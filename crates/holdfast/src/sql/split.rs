//! [`Splitter`]: finds the ends of statements in lines of SQL, by the rules of psql.
//!
//! A semicolon ends a statement unless it is in quotes, a comment, parentheses, or the `BEGIN ATOMIC` body of a routine.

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
    /// Its first unquoted words outside of parentheses, in upper case.
    words: Vec<String>,
}

impl Statement {
    /// Its first unquoted words outside of parentheses, in upper case.
    pub fn words(&self) -> Vec<&str> {
        self.words.iter().map(String::as_str).collect()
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

/// Collects lines of SQL, and cuts them into statements.
#[derive(Debug, Default)]
pub struct Splitter {
    statement: Statement,
    within: Context,
    parentheses: usize,
    /// Open `BEGIN` and `CASE` in the body of a routine.
    blocks: usize,
}

impl Splitter {
    /// Takes one line with its line end. Returns the statements that end in it.
    pub fn push(&mut self, line: &str, number: usize) -> Vec<Statement> {
        let (mut rest, mut complete) = (line, Vec::new());
        while let Some(first) = rest.chars().next() {
            let is_code = self.within == Context::Code;
            if is_code && first == ';' && self.parentheses == 0 && self.blocks == 0 {
                complete.extend(self.take());
                rest = &rest[1..];
                continue;
            }
            let is_blank = matches!(self.within, Context::Comments(_))
                || is_code
                    && (first.is_ascii_whitespace() || rest.starts_with("--") || rest.starts_with("/*"));
            let (token, after) = rest.split_at(self.advance(first, rest));
            if self.statement.text.is_empty() {
                self.statement.line = number;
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

    fn take(&mut self) -> Option<Statement> {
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
        if self.parentheses > 0 {
            return;
        }
        let word = word.to_ascii_uppercase();
        match word.as_str() {
            "BEGIN" if self.statement.is_routine() => self.blocks += 1,
            "CASE" if self.blocks > 0 => self.blocks += 1,
            "END" if self.blocks > 0 => self.blocks -= 1,
            _ => {}
        }
        if self.statement.words.len() < WORDS_MAX {
            self.statement.words.push(word);
        }
    }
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
    fn a_statement_knows_its_line_and_its_words() {
        let all = split("-- a\n\n/* b\n*/ copy (select x from stdin)\n to \"to\" stdout;");
        assert_eq!((all[0].line, all[0].words()), (4, vec!["COPY", "TO", "STDOUT"]));
    }
}
