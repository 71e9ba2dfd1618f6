//! Tells apart the statements of a dump of MySQL, and removes what the parser does not know.

use std::borrow::Cow;

use base::unicode;

use crate::dump::insert::Literals;
use crate::dump::names::{self, Quotes};

/// What a statement is to the import.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StatementClass {
    /// INSERT or REPLACE.
    Rows,
    /// `SET …`
    Set,
    /// `USE …`, `CREATE DATABASE …`
    Use(String),
    /// Changes the schema.
    Schema,
    /// Needs no equivalent: `LOCK TABLES`, for example.
    Nothing,
    /// Has no equivalent. The text is for a note.
    Unsupported(String),
    /// The same for a function or a procedure.
    Routine(String),
}

/// What a statement is, from its beginning.
pub fn what(statement: &str) -> StatementClass {
    let begin: String = statement.chars().take(1000).collect();
    let words: Vec<&str> = begin.split(|c: char| c.is_whitespace()).filter(|word| !word.is_empty()).collect();
    let upper: Vec<String> = words.iter().map(|word| word.to_ascii_uppercase()).collect();
    let upper: Vec<&str> = upper.iter().map(String::as_str).collect();
    let name = |at: usize| words.get(at).copied().unwrap_or_default().split('(').next().unwrap_or_default();
    match &upper[..] {
        ["INSERT" | "REPLACE", ..] => StatementClass::Rows,
        ["SET", "PASSWORD" | "ROLE" | "DEFAULT", ..] => StatementClass::Unsupported(short(statement)),
        ["SET", ..] => StatementClass::Set,
        ["USE", ..] => {
            let quoted =
                statement.get("USE".len()..).and_then(|rest| names::name(rest.as_bytes(), Quotes::ANSI));
            StatementClass::Use(quoted.map_or_else(|| unquote(name(1)), |(name, _)| name))
        }
        ["CREATE", "DATABASE" | "SCHEMA", ..]
        | ["DROP", "DATABASE" | "SCHEMA", ..]
        | ["ALTER", "DATABASE" | "SCHEMA", ..]
        | ["LOCK" | "UNLOCK" | "BEGIN" | "COMMIT" | "ANALYZE" | "OPTIMIZE" | "FLUSH", ..]
        | ["START", "TRANSACTION", ..]
        | ["DROP", "TRIGGER" | "PROCEDURE" | "FUNCTION" | "EVENT" | "USER" | "INDEX" | "SEQUENCE", ..] => {
            StatementClass::Nothing
        }
        ["ALTER", "TABLE", .., "DISABLE" | "ENABLE", "KEYS"] => StatementClass::Nothing,
        ["DROP", "TABLE" | "VIEW" | "TEMPORARY", ..] | ["ALTER", "TABLE", ..] => StatementClass::Schema,
        ["CREATE", rest @ ..] => {
            let kinds = [
                "TABLE",
                "VIEW",
                "INDEX",
                "TRIGGER",
                "PROCEDURE",
                "FUNCTION",
                "EVENT",
                "USER",
                "ROLE",
                "SERVER",
                "SEQUENCE",
                "PACKAGE",
            ];
            // The definer of a view may have any name, but it is quoted.
            let found = rest.iter().position(|word| kinds.contains(word));
            match found {
                Some(at) if matches!(rest[at], "TABLE" | "VIEW" | "INDEX") => StatementClass::Schema,
                Some(at) => {
                    let mut at = at + 1;
                    while matches!(upper.get(at + 1), Some(&("IF" | "NOT" | "EXISTS" | "BODY"))) {
                        at += 1;
                    }
                    let kind = rest[found.unwrap_or_default()].to_ascii_lowercase();
                    let note = |why: &str| format!("{kind} {}: {why}", unquote(name(at + 1)));
                    let why = match &kind[..] {
                        "trigger" => "triggers are not converted",
                        "event" => "events are not converted. Schedule it with cron.schedule",
                        "procedure" | "function" | "package" => {
                            return StatementClass::Routine(note(
                                "routines are not converted. Write it in SQL or PL/pgSQL",
                            ));
                        }
                        _ => "create it by hand, if it is needed",
                    };
                    StatementClass::Unsupported(note(why))
                }
                None => StatementClass::Unsupported(short(statement)),
            }
        }
        ["GRANT" | "REVOKE", ..] => {
            StatementClass::Unsupported("privileges: grant them by hand, if they are needed".to_owned())
        }
        _ => StatementClass::Unsupported(short(statement)),
    }
}

/// The beginning of a statement, for messages.
pub fn short(statement: &str) -> String {
    let text = statement.split_whitespace().collect::<Vec<_>>().join(" ");
    match text.char_indices().nth(60) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

fn unquote(name: &str) -> String {
    name.trim_matches(['`', '"', ';']).replace("``", "`").replace("`.`", ".")
}

/// Words in a table that can have a name after them, where a column has its type.
const KEYS: &[&str] = &["KEY", "INDEX", "UNIQUE", "CONSTRAINT", "FULLTEXT", "SPATIAL"];

/// A piece of a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Token<'a> {
    /// A string or quoted name, with its quotes.
    Quoted(&'a str),
    Word(&'a str),
    /// White space and other characters, one at a time.
    Other(&'a str),
}

impl<'a> Token<'a> {
    pub fn text(self) -> &'a str {
        match self {
            Token::Quoted(text) | Token::Word(text) | Token::Other(text) => text,
        }
    }

    pub fn is(self, word: &str) -> bool {
        matches!(self, Token::Word(text) if text.eq_ignore_ascii_case(word))
    }

    pub fn is_one_of(self, words: &[&str]) -> bool {
        words.iter().any(|word| self.is(word))
    }
}

/// Splits a statement, in the SQL mode that the two flags describe.
pub fn tokens(mut text: &str, backslashes: bool, ansi_quotes: bool) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    while let Some(first) = text.chars().next() {
        let is_word = |c: char| unicode::is_alphanumeric(c) || matches!(c, '_' | '$' | '@');
        let (token, length): (fn(_) -> _, _) = match first {
            '\'' | '"' | '`' => {
                let has_escapes = backslashes && (first == '\'' || first == '"' && !ansi_quotes);
                let mut is_escaped = false;
                let end = text[1..].find(|c: char| {
                    let closes = c == first && !is_escaped;
                    is_escaped = c == '\\' && !is_escaped && has_escapes;
                    closes
                });
                (Token::Quoted, end.map_or(text.len(), |end| end + 2))
            }
            c if is_word(c) => (Token::Word, text.find(|c: char| !is_word(c)).unwrap_or(text.len())),
            c => (Token::Other, c.len_utf8()),
        };
        tokens.push(token(&text[..length]));
        text = &text[length..];
    }
    tokens
}

/// The same statement for the parser, which always reads backslashes in strings as escapes.
pub fn with_backslashes(statement: &str, literals: Literals) -> Cow<'_, str> {
    if literals.backslashes {
        return Cow::Borrowed(statement);
    }
    let tokens = tokens(statement, false, false).into_iter().map(|token| match token {
        Token::Quoted(text) if literals.names.close(text.as_bytes()[0]).is_none() => {
            text.replace('\\', "\\\\")
        }
        token => token.text().to_owned(),
    });
    Cow::Owned(tokens.collect())
}

/// Whether a statement that changes the schema is about a view.
pub fn is_view(statement: &str) -> bool {
    let object =
        tokens(statement, true, true).into_iter().find(|token| token.is_one_of(&["TABLE", "INDEX", "VIEW"]));
    object.is_some_and(|object| object.is("VIEW"))
}

/// Rewrites a statement for the parser, which knows only a part of MySQL's syntax. Returns it with what was removed and
/// has no equivalent.
pub fn prepare(statement: &str, literals: Literals) -> (String, Vec<String>) {
    let (statement, ansi_quotes) = (&*with_backslashes(statement, literals), literals.names == Quotes::ANSI);
    let tokens = tokens(statement, true, ansi_quotes);
    let (mut out, mut removed) = (String::with_capacity(statement.len()), Vec::new());
    // The place of each token that is not white space.
    let solid: Vec<usize> = (0..tokens.len()).filter(|at| !tokens[*at].text().trim().is_empty()).collect();
    let (mut at, mut depth) = (0, 0);
    // Where the definition of the column begins.
    let mut item = 0;
    // Where parentheses end that are added.
    let mut closing = Vec::new();
    let is_view = is_view(statement);
    while at < solid.len() {
        while closing.pop_if(|end| *end <= at).is_some() {
            out.push(')');
        }
        let token = tokens[solid[at]];
        let next = |count: usize| solid.get(at + count).map(|place| tokens[*place]);
        let is = |count: usize, word: &str| next(count).is_some_and(|token| token.is(word));
        match token.text() {
            "(" => depth += 1,
            ")" => depth -= 1,
            _ => {}
        }
        if depth == 1 && matches!(token.text(), "(" | ",") {
            item = at + 1;
        }
        if token.is("PARTITION") && is(1, "BY") && depth == 0 {
            removed.push("partitions are not converted, so one table has all rows".to_owned());
            break;
        }
        // Without quotes, the name of a table or a column can be the word of an option.
        let is_name = match depth {
            0 => at > 0 && tokens[solid[at - 1]].is_one_of(&["TABLE", "EXISTS", "COLUMN"]),
            1 => at == item,
            _ => true,
        };
        let skipped = match token {
            _ if is_name && !is_view => 0,
            // The option of a column or an index, and its value.
            _ if !is_view && token.is_one_of(&["INVISIBLE", "VISIBLE", "IGNORED"]) => 1,
            _ if token.is("WITH") && is(1, "PARSER") => 3,
            _ if token.is("WITH") && is(1, "SYSTEM") && is(2, "VERSIONING") => {
                removed.push("there is no system versioning".to_owned());
                3
            }
            _ if token.is("WITHOUT") && is(1, "SYSTEM") && is(2, "VERSIONING") => 3,
            _ if token.is("KEY_BLOCK_SIZE")
                && next(1).is_some_and(|token| token.text() == "=")
                && depth > 0 =>
            {
                3
            }
            _ if token.is("KEY_BLOCK_SIZE") && depth > 0 => 2,
            _ if token.is("COLUMN_FORMAT") || token.is("REF_SYSTEM_ID") => 2,
            _ if !is_view && token.is("COMPRESSED") && depth > 0 => 1,
            _ if !is_view && token.is("SRID") && depth > 0 => 2,
            // `varchar(9) BINARY` compares the characters, as PostgreSQL does.
            _ if !is_view
                && token.is("BINARY")
                && depth == 1
                && at >= item + 2
                && !["SET", "CHARSET", "COLLATE", "DEFAULT"]
                    .iter()
                    .any(|word| tokens[solid[at - 1]].is(word)) =>
            {
                1
            }
            _ if token.is("CLUSTERING") => 3,
            // `CREATE ALGORITHM=UNDEFINED DEFINER=… SQL SECURITY DEFINER VIEW`
            _ if is_view && token.is("ALGORITHM") => 3,
            _ if is_view && token.is("DEFINER") && next(1).is_some_and(|token| token.text() == "=") => {
                (2..)
                    .take_while(|count| next(*count).is_some() && !is(*count, "SQL") && !is(*count, "VIEW"))
                    .count()
                    + 2
            }
            _ if is_view && token.is("SQL") && is(1, "SECURITY") => 3,
            // `CAST(a AS char CHARSET utf8mb4)`
            _ if is_view && token.is("CHARSET") && at > 0 && tokens[solid[at - 1]].is("CHAR") => 2,
            _ if is_view
                && depth == 0
                && token.is("WITH")
                && (is(1, "CASCADED") || is(1, "LOCAL") || is(1, "CHECK")) =>
            {
                removed.push("WITH CHECK OPTION is not converted".to_owned());
                break;
            }
            _ => 0,
        };
        if skipped > 0 {
            let end = solid.get(at + skipped).copied().unwrap_or(tokens.len());
            out.push(' ');
            // The lines are counted.
            let text: String = tokens[solid[at]..end].iter().map(|token| token.text()).collect();
            out.extend(text.chars().filter(|c| *c == '\n'));
            if !is_view && !text.starts_with("WITH") && !token.is("BINARY") {
                removed.push(format!("option {}", text.trim()));
            }
            at += skipped;
            continue;
        }
        let is_operand_before = at > 0
            && match tokens[solid[at - 1]] {
                Token::Quoted(_) => true,
                Token::Word(word) => word.starts_with(|c: char| c.is_ascii_digit()),
                Token::Other(text) => text == ")",
            };
        match token {
            _ if !is_view
                && token.is("SERIAL")
                && depth == 1
                && at == item + 1
                && !KEYS.iter().any(|word| tokens[solid[item]].is(word)) =>
            {
                out.push_str("bigint unsigned NOT NULL AUTO_INCREMENT UNIQUE");
            }
            // `a MOD b`
            _ if token.is("MOD") && is_operand_before => out.push('%'),
            // `!` binds more than NOT.
            Token::Other("!") if next(1).is_some_and(|token| token.text() != "=") => {
                closing.push(at + 1 + operand_len(&solid[at + 1..], &tokens));
                out.push_str("(NOT ");
            }
            Token::Quoted(name) if ansi_quotes && name.starts_with('"') && name.len() > 1 => {
                let name = name[1..name.len() - 1].replace('`', "``");
                out.push_str(&format!("`{name}`"));
            }
            _ => out.push_str(token.text()),
        }
        at += 1;
        // The white space before the next token.
        let end = solid.get(at).copied().unwrap_or(tokens.len());
        tokens[solid[at - 1] + 1..end].iter().for_each(|token| out.push_str(token.text()));
    }
    out.extend(closing.iter().map(|_| ')'));
    (out, removed)
}

/// The number of tokens of the name, call or parentheses at the beginning.
fn operand_len(solid: &[usize], tokens: &[Token<'_>]) -> usize {
    let mut depth = 0;
    for (at, place) in solid.iter().enumerate() {
        let next = solid.get(at + 1).map_or("", |place| tokens[*place].text());
        match tokens[*place].text() {
            "(" => depth += 1,
            ")" => depth -= 1,
            _ => {}
        }
        let continues = next == "." || next == "(" || matches!(tokens[*place].text(), "." | "!");
        if depth <= 0 && !continues {
            return at + 1;
        }
    }
    solid.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    const USUAL: Literals = Literals { backslashes: true, names: Quotes::BACKQUOTES };

    #[test]
    fn tells_statements_apart() {
        let unsupported = |text: &str| StatementClass::Unsupported(text.to_owned());
        for (statement, expected) in [
            ("INSERT INTO t VALUES (1)", StatementClass::Rows),
            ("ALTER TABLE `a b` DISABLE KEYS ", StatementClass::Nothing),
            ("ALTER TABLE `t` ADD PRIMARY KEY (`id`)", StatementClass::Schema),
            ("USE `shop`", StatementClass::Use("shop".to_owned())),
            ("CREATE DATABASE /* a */ IF NOT EXISTS `shop`", StatementClass::Nothing),
            (
                "CREATE  DEFINER=`root`@`localhost`  TRIGGER trg BEFORE INSERT",
                unsupported("trigger trg: triggers are not converted"),
            ),
            (
                "CREATE FUNCTION IF NOT EXISTS `fn`(x int)",
                StatementClass::Routine(
                    "function fn: routines are not converted. Write it in SQL or PL/pgSQL".to_owned(),
                ),
            ),
            (
                "CREATE ALGORITHM=UNDEFINED \n DEFINER=`a`@`b` SQL SECURITY DEFINER VIEW v AS SELECT 1",
                StatementClass::Schema,
            ),
            (
                "GRANT ALL ON *.* TO `a`@`b`",
                unsupported("privileges: grant them by hand, if they are needed"),
            ),
        ] {
            assert_eq!(what(statement), expected, "{statement}");
        }
    }

    #[test]
    fn removes_what_the_parser_does_not_know() {
        let (sql, removed) = prepare(
            "CREATE TABLE \"a`b\" (\"x\" int COMMENT 'PARTITION BY \\' x' INVISIBLE) ENGINE=x\n PARTITION BY HASH (x)",
            Literals { names: Quotes::ANSI, ..USUAL },
        );
        assert_eq!(sql.trim(), "CREATE TABLE `a``b` (`x` int COMMENT 'PARTITION BY \\' x'  ) ENGINE=x");
        assert_eq!(removed, ["option INVISIBLE", "partitions are not converted, so one table has all rows"]);
        let (sql, removed) = prepare(
            "CREATE TABLE t (a binary(2), b varchar(9) BINARY NOT NULL, c char(9) CHARACTER SET binary, d text BINARY)",
            USUAL,
        );
        assert_eq!(
            sql.split_whitespace().collect::<Vec<_>>().join(" "),
            "CREATE TABLE t (a binary(2), b varchar(9) NOT NULL, c char(9) CHARACTER SET binary, d text )"
        );
        assert!(removed.is_empty());
        let (sql, _) =
            prepare("CREATE ALGORITHM=MERGE DEFINER=`a`@`b` SQL SECURITY DEFINER VIEW v AS SELECT 1", USUAL);
        assert_eq!(sql.split_whitespace().collect::<Vec<_>>().join(" "), "CREATE VIEW v AS SELECT 1");
    }
}
