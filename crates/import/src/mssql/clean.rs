//! Removes what only SQL Server has from the tokens of a statement, so that the parser understands the rest: how tables
//! are stored, for example.

use sqlparser::dialect::MsSqlDialect;
use sqlparser::tokenizer::{Token, Tokenizer};

use super::dialect::COMPUTED;

/// A statement for the parser.
#[derive(Debug, Default)]
pub struct Cleaned {
    pub tokens: Vec<Token>,
    /// Identity columns with their first value and their increment.
    pub identities: Vec<(String, i64, i64)>,
    /// The indexes within a table, as statements of their own.
    pub indexes: Vec<Cleaned>,
    /// What was removed and has no equivalent.
    pub removed: Vec<String>,
}

/// Which statement it is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Table,
    Index,
    Alter,
    View,
}

struct Cleaner {
    tokens: Vec<Token>,
    at: usize,
    kind: Kind,
    out: Cleaned,
}

/// Cleans a statement.
///
/// # Errors
/// If it cannot be split into tokens.
pub fn clean(sql: &str) -> Result<Cleaned, String> {
    let tokens = Tokenizer::new(&MsSqlDialect {}, sql).tokenize().map_err(|error| error.to_string())?;
    let tokens: Vec<Token> =
        tokens.into_iter().filter(|token| !matches!(token, Token::Whitespace(_))).collect();
    Ok(clean_tokens(tokens))
}

fn clean_tokens(mut tokens: Vec<Token>) -> Cleaned {
    let has = |word: &str| tokens.iter().take(5).any(|token| is(token, word));
    let kind = match tokens.first() {
        Some(first) if is(first, "ALTER") => Kind::Alter,
        _ if tokens.get(1).is_some_and(|token| is(token, "TABLE")) => Kind::Table,
        _ if has("VIEW") => Kind::View,
        _ if has("INDEX") => Kind::Index,
        _ => Kind::Table,
    };
    let mut out = Cleaned::default();
    while kind == Kind::Table
        && let Some(index) = take_index(&mut tokens)
    {
        match index.iter().any(|token| is(token, "COLUMNSTORE")) {
            true => out.removed.push("a columnstore index".to_owned()),
            false => out.indexes.push(clean_tokens(index)),
        }
    }
    let mut cleaner = Cleaner { tokens, at: 0, kind, out };
    match kind {
        Kind::View => cleaner.view(),
        _ => cleaner.run(),
    }
    cleaner.out
}

/// Removes the first `INDEX name …` from a table or one of its columns, and returns it as `CREATE INDEX`.
fn take_index(tokens: &mut Vec<Token>) -> Option<Vec<Token>> {
    let open = tokens.iter().position(|token| *token == Token::LParen)?;
    let (mut depth, mut item, mut begin) = (0, open + 1, None);
    let end = (open + 1..tokens.len()).find(|at| {
        match &tokens[*at] {
            Token::Comma | Token::RParen if depth == 0 && begin.is_some() => return true,
            Token::LParen => depth += 1,
            Token::RParen => depth -= 1,
            Token::Comma if depth == 0 => item = at + 1,
            token if depth == 0 && is(token, "INDEX") => begin = Some(*at),
            _ => {}
        }
        false
    })?;
    let begin = begin?;
    let (name, rest) = tokens[begin + 1..end].split_first()?;
    let kinds = ["UNIQUE", "CLUSTERED", "NONCLUSTERED", "HASH", "COLUMNSTORE"];
    let (kinds, rest) =
        rest.split_at(rest.iter().take_while(|token| kinds.iter().any(|kind| is(token, kind))).count());
    let mut index = vec![Token::make_keyword("CREATE")];
    index.extend(kinds.iter().filter(|kind| !is(kind, "HASH")).cloned());
    index.extend([Token::make_keyword("INDEX"), name.clone(), Token::make_keyword("ON")]);
    index.extend_from_slice(tokens.get(2..open)?);
    match rest.first() {
        Some(Token::LParen) => index.extend_from_slice(rest),
        _ => index.extend([Token::LParen, tokens[item].clone(), Token::RParen]),
    }
    // An index that is an item of the list takes its comma along. After the last item, a comma is allowed.
    tokens.drain(begin..end + usize::from(begin == item && tokens[end] == Token::Comma));
    Some(index)
}

/// Whether a token is this word, without quotes.
pub fn is(token: &Token, word: &str) -> bool {
    matches!(token, Token::Word(other) if other.quote_style.is_none() && other.value.eq_ignore_ascii_case(word))
}

impl Cleaner {
    fn run(&mut self) {
        let (mut depth, mut item, mut has_on) = (0, 0, false);
        while let Some(token) = self.tokens.get(self.at).cloned() {
            match &token {
                Token::LParen => {
                    depth += 1;
                    if depth == 1 {
                        item = self.at + 1;
                    }
                }
                Token::RParen => {
                    depth -= 1;
                    // SQL Server accepts a comma after the last column.
                    self.out.tokens.pop_if(|last| depth == 0 && *last == Token::Comma);
                }
                Token::Comma if depth == 0 && self.kind == Kind::Alter && self.ahead(1, "CONSTRAINT") => {
                    // ADD CONSTRAINT a …, CONSTRAINT b …
                    self.out.tokens.extend([Token::Comma, Token::make_keyword("ADD")]);
                    self.at += 1;
                    continue;
                }
                Token::Comma if depth == 1 => item = self.at + 1,
                _ => {}
            }
            let is_column = self.kind == Kind::Table && depth == 1 && self.at == item + 1;
            if is_column && is(&token, "AS") {
                self.computed_column();
            } else if self.kind == Kind::Table && depth == 1 && self.at == item && self.is_period() {
                // The comma before it goes, too.
                self.out.tokens.pop();
                self.skip(3, true);
            } else if is(&token, "IDENTITY") {
                self.identity(item);
            } else if let Some((count, has_list)) = self.removed(&token, &mut has_on) {
                self.skip(count, has_list);
            } else {
                self.out.tokens.push(token);
                self.at += 1;
            }
        }
    }

    /// `TOP (100) PERCENT` means all rows, and the options before `AS` do not change the result.
    fn view(&mut self) {
        let number = Token::Number("100".to_owned(), false);
        let options = ["SCHEMABINDING", "ENCRYPTION", "VIEW_METADATA"];
        while let Some(token) = self.tokens.get(self.at).cloned() {
            let next: Vec<&Token> =
                self.tokens[self.at + 1..].iter().filter(|token| **token != Token::LParen).take(3).collect();
            let is_all = is(&token, "TOP") && next.first() == Some(&&number);
            let is_option = is(&token, "WITH") && options.iter().any(|option| self.ahead(1, option));
            let end = if is_all { "PERCENT" } else { "AS" };
            let length = self.tokens[self.at..].iter().position(|token| is(token, end));
            match length {
                Some(length) if is_all && length <= 4 => self.at += length + 1,
                Some(length) if is_option => self.at += length,
                _ => {
                    self.out.tokens.push(token);
                    self.at += 1;
                }
            }
        }
    }

    fn ahead(&self, count: usize, word: &str) -> bool {
        self.tokens.get(self.at + count).is_some_and(|token| is(token, word))
    }

    fn is_period(&self) -> bool {
        self.ahead(0, "PERIOD") && self.ahead(1, "FOR")
    }

    /// The number of tokens to remove here, and whether a list in parentheses after them goes, too.
    fn removed(&mut self, token: &Token, has_on: &mut bool) -> Option<(usize, bool)> {
        let Token::Word(word) = token else { return None };
        if word.quote_style.is_some() {
            return None;
        }
        let next_is_list = self.tokens.get(self.at + 1) == Some(&Token::LParen);
        match &word.value.to_ascii_uppercase()[..] {
            "NONCLUSTERED" if self.ahead(1, "HASH") => Some((2, false)),
            "MASKED" if self.ahead(1, "WITH") => {
                self.out.removed.push("MASKED".to_owned());
                Some((2, true))
            }
            // A list after CLUSTERED has the columns of the key.
            "CLUSTERED" | "NONCLUSTERED" | "ROWGUIDCOL" | "SPARSE" | "PERSISTED" | "FILESTREAM"
            | "HIDDEN" => Some((1, false)),
            "NOT" if self.ahead(1, "FOR") && self.ahead(2, "REPLICATION") => Some((3, false)),
            "WITH" if next_is_list => Some((1, true)),
            "WITH" if ["CHECK", "NOCHECK", "VALUES"].iter().any(|word| self.ahead(1, word)) => {
                Some((2, false))
            }
            "TEXTIMAGE_ON" | "FILESTREAM_ON" => Some((2, false)),
            "ON" if self.ahead(1, "DELETE") || self.ahead(1, "UPDATE") => None,
            "ON" if self.kind == Kind::Index && !*has_on => {
                *has_on = true;
                None
            }
            "ON" => Some((2, true)),
            "INCLUDE" if next_is_list => {
                self.out.removed.push("INCLUDE".to_owned());
                Some((1, true))
            }
            "GENERATED" if self.ahead(3, "ROW") || self.ahead(3, "TRANSACTION_ID") => {
                self.out.removed.push("the period of the row versions".to_owned());
                Some((5, false))
            }
            _ => None,
        }
    }

    fn starts_list(&self) -> bool {
        self.tokens.get(self.at) == Some(&Token::LParen)
    }

    fn skip(&mut self, count: usize, has_list: bool) {
        self.at += count;
        if has_list && self.starts_list() {
            self.at += self.list_len();
        }
    }

    /// The length of the list in parentheses that begins here.
    fn list_len(&self) -> usize {
        let mut depth = 0;
        for (count, token) in self.tokens[self.at..].iter().enumerate() {
            match token {
                Token::LParen => depth += 1,
                Token::RParen => depth -= 1,
                _ => {}
            }
            if depth == 0 {
                return count + 1;
            }
        }
        self.tokens.len() - self.at
    }

    /// `IDENTITY(10, 5)`: the parser reads no negative numbers there.
    fn identity(&mut self, item: usize) {
        self.out.tokens.push(self.tokens[self.at].clone());
        self.at += 1;
        if !self.starts_list() {
            return;
        }
        let end = self.at + self.list_len();
        let text: String = self.tokens[self.at + 1..end.saturating_sub(1).max(self.at + 1)]
            .iter()
            .map(ToString::to_string)
            .collect();
        let mut numbers = text.split(',').map(|number| number.parse().unwrap_or(1));
        if let Some(Token::Word(column)) = self.tokens.get(item) {
            let (first, step) = (numbers.next().unwrap_or(1), numbers.next().unwrap_or(1));
            self.out.identities.push((column.value.clone(), first, step));
        }
        self.at = end;
    }

    /// `[total] AS ([price] * [count]) PERSISTED` becomes a generated column of an unknown type.
    fn computed_column(&mut self) {
        self.at += 1;
        let (mut depth, begin) = (0, self.at);
        while let Some(token) = self.tokens.get(self.at) {
            match token {
                Token::LParen => depth += 1,
                Token::RParen if depth == 0 => break,
                Token::RParen => depth -= 1,
                Token::Comma if depth == 0 => break,
                token if depth == 0 && is(token, "PERSISTED") => break,
                _ => {}
            }
            self.at += 1;
        }
        let expression = self.tokens[begin..self.at].to_vec();
        let out = &mut self.out.tokens;
        out.extend([COMPUTED, "GENERATED", "ALWAYS", "AS"].map(Token::make_keyword));
        out.push(Token::LParen);
        out.extend(expression);
        out.extend([Token::RParen, Token::make_keyword("STORED")]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cleaned(sql: &str) -> String {
        clean(sql).unwrap().tokens.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn removes_how_tables_are_stored() {
        let table = "CREATE TABLE [dbo].[t](\n [id] [int] IDENTITY(-5,2) NOT FOR REPLICATION NOT NULL,\n \
                     [sum] AS ([a]+[b]) PERSISTED NOT NULL, [on] [varchar](max) SPARSE NULL,\n CONSTRAINT [PK] PRIMARY KEY \
                     CLUSTERED \n(\n [id] ASC\n)WITH (PAD_INDEX = OFF, FILLFACTOR = 80) ON [PRIMARY]\n) ON [ps]([id]) \
                     TEXTIMAGE_ON [PRIMARY]";
        assert_eq!(
            cleaned(table),
            "CREATE TABLE [dbo] . [t] ( [id] [int] IDENTITY NOT NULL , [sum] computed GENERATED ALWAYS AS ( ( [a] + [b] ) \
             ) STORED NOT NULL , [on] [varchar] ( max ) NULL , CONSTRAINT [PK] PRIMARY KEY ( [id] ASC ) )"
        );
        assert_eq!(clean(table).unwrap().identities, [("id".to_owned(), -5, 2)]);
        assert_eq!(cleaned("CREATE TABLE t (a int, b int,)"), "CREATE TABLE t ( a int , b int )");
        let index = "CREATE NONCLUSTERED INDEX [i] ON [dbo].[t]([a] ASC) INCLUDE([b],[c]) WHERE ([a] IS NOT NULL) \
                     WITH (ONLINE = OFF) ON [PRIMARY]";
        assert_eq!(cleaned(index), "CREATE INDEX [i] ON [dbo] . [t] ( [a] ASC ) WHERE ( [a] IS NOT NULL )");
        let alter = "ALTER TABLE t WITH NOCHECK ADD CONSTRAINT a FOREIGN KEY(x) REFERENCES u(y) ON DELETE CASCADE, \
                     CONSTRAINT b CHECK NOT FOR REPLICATION (x > 1)";
        assert_eq!(
            cleaned(alter),
            "ALTER TABLE t ADD CONSTRAINT a FOREIGN KEY ( x ) REFERENCES u ( y ) ON DELETE CASCADE , ADD CONSTRAINT b \
             CHECK ( x > 1 )"
        );
        let view = "CREATE VIEW v WITH SCHEMABINDING AS SELECT TOP (100) PERCENT a FROM t ORDER BY a";
        assert_eq!(cleaned(view), "CREATE VIEW v AS SELECT a FROM t ORDER BY a");
        let versions = "CREATE TABLE t(a int, s datetime2 GENERATED ALWAYS AS ROW START HIDDEN NOT NULL, \
                        PERIOD FOR SYSTEM_TIME (s, e)) WITH (SYSTEM_VERSIONING = ON)";
        assert_eq!(cleaned(versions), "CREATE TABLE t ( a int , s datetime2 NOT NULL )");
    }
}
