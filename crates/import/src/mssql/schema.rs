//! Collects the schema of a SQL Server script from its statements.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use sqlparser::ast::{DataType, Expr, Ident, ObjectName, Statement};
use sqlparser::dialect::MsSqlDialect;
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer};

use super::clean::{Cleaned, clean, is};
use super::dialect::{Mssql, is_row_version, type_parts};
use crate::dump::ddl::{Catalog, DumpName, parse_known};
use crate::dump::expr::{Relations, Translator};
use crate::dump::names::{fold, fold_column};
use crate::report::Plan;
use crate::schema::{self, Column, Name, Type};

/// As deep as expressions and joins may be nested.
const NESTING_MAX: usize = 200;
/// What to do with a script that changes rows.
const ADVICE: &str = "run the script in SQL Server, and generate a script with the data of the result";

/// The schema of a script, and what the common [`Catalog`] does not have.
#[derive(Debug, Default)]
pub struct Script {
    pub catalog: Catalog,
    pub dialect: Mssql,
    /// The first value and the increment of identity columns, by table and column in lower case.
    pub identities: BTreeMap<(String, String), (i64, i64)>,
}

impl Script {
    /// Begins with no tables. Those of the schema `dbo` go to the present schema.
    pub fn new() -> Script {
        let catalog = Catalog { present: vec!["dbo".to_owned()], ..Catalog::default() };
        Script { catalog, ..Script::default() }
    }

    /// Applies a statement that is not INSERT.
    ///
    /// # Errors
    /// If it changes rows, or contradicts the statements before it.
    pub fn apply(&mut self, sql: &str, line: u64) -> Result<()> {
        let begin: String = sql.chars().take(300).collect::<String>().to_ascii_uppercase();
        let words: Vec<&str> =
            begin.split(|c: char| c.is_whitespace() || c == '(').filter(|word| !word.is_empty()).collect();
        match &words[..] {
            ["CREATE", "TABLE" | "VIEW", ..]
            | ["CREATE", "OR", "ALTER", "VIEW", ..]
            | ["ALTER", "TABLE" | "VIEW", ..]
            | ["CREATE", "INDEX" | "UNIQUE" | "CLUSTERED" | "NONCLUSTERED", ..] => {
                if words[1] != "TABLE" && words.contains(&"COLUMNSTORE") {
                    self.catalog.note(line, format!("{}: columnstore indexes are not converted", short(sql)));
                    return Ok(());
                }
                return match clean(sql) {
                    Ok(cleaned) => self.define(sql, cleaned, line),
                    Err(why) => bail!("cannot read \"{}\": {why}", short(sql)),
                };
            }
            ["CREATE", "TYPE", ..] => return self.create_type(sql, line),
            ["EXEC" | "EXECUTE", ..] => return self.execute(sql, line),
            ["DBCC", "CHECKIDENT", ..] => self.reseed(sql),
            // They change how dates are read.
            ["SET", "DATEFORMAT" | "LANGUAGE", value, ..]
                if !matches!(
                    value.trim_start_matches("N'").trim_matches(['\'', '[', ']', ';']),
                    "MDY" | "US_ENGLISH" | "ENGLISH"
                ) =>
            {
                bail!(
                    "cannot import dates after \"{}\". If all of them are like 2026-12-31, remove this statement. \
         Otherwise {ADVICE}",
                    short(sql)
                );
            }
            // Settings of the session and of the database, and what is not there yet.
            [
                "SET" | "USE" | "BEGIN" | "END" | "COMMIT" | "PRINT" | "DROP" | "CHECKPOINT" | "DBCC" | "GO",
                ..,
            ]
            | ["CREATE" | "ALTER", "DATABASE" | "SCHEMA" | "AUTHORIZATION", ..] => {}
            ["INSERT" | "UPDATE" | "DELETE" | "MERGE" | "SELECT" | "WITH", ..] => {
                bail!("cannot import \"{}\": {ADVICE}", short(sql));
            }
            ["ROLLBACK", ..] if self.catalog.tables.iter().any(|table| table.rows > 0) => {
                bail!("cannot import \"{}\": {ADVICE}", short(sql));
            }
            ["TRUNCATE", ..] if self.catalog.tables.iter().all(|table| table.rows == 0) => {}
            _ => {
                self.catalog.lacks_code |= matches!(
                    &words[..],
                    ["CREATE" | "ALTER", "FUNCTION" | "PROCEDURE" | "PROC", ..]
                        | ["CREATE", "OR", "ALTER", "FUNCTION" | "PROCEDURE" | "PROC", ..]
                );
                self.catalog.leave_out(sql, line, format!("{}: it is not converted", short(sql)));
            }
        }
        Ok(())
    }

    /// Applies a statement for a table, an index or a view.
    fn define(&mut self, sql: &str, cleaned: Cleaned, line: u64) -> Result<()> {
        let is_table = cleaned.tokens.iter().take(2).any(|token| is(token, "TABLE"))
            && cleaned.tokens.first().is_some_and(|token| is(token, "CREATE"));
        let Cleaned { tokens, identities, indexes, removed } = cleaned;
        for what in removed {
            self.catalog.note(line, format!("{}: {what} has no equivalent", short(sql)));
        }
        match self.parse(tokens, line) {
            Ok(Some((statement, unknown))) => {
                unknown
                    .into_iter()
                    .for_each(|what| self.catalog.note(line, format!("{}: {what}", short(sql))));
                if let Statement::CreateTable(table) = &statement {
                    let name = self.catalog.name(&table.name).name.to_ascii_lowercase();
                    for (column, first, step) in identities {
                        self.identities.insert((name.clone(), column.to_ascii_lowercase()), (first, step));
                    }
                }
                self.catalog.apply(&self.dialect, statement, line)?;
            }
            Ok(None) => {}
            // Without the table, its rows cannot be loaded.
            Err(error) if is_table => bail!("cannot read the definition of the table: {}", reason(&error)),
            Err(error) => {
                self.catalog.note(line, format!("{}: cannot read it ({})", short(sql), reason(&error)));
            }
        }
        indexes.into_iter().try_for_each(|index| self.define(sql, index, line))
    }

    /// Parses a statement, as [`parse_known`] does. What the parser does not know of `ALTER TABLE` is applied here:
    /// `ADD DEFAULT … FOR …` and `NOCHECK CONSTRAINT`.
    fn parse(
        &mut self,
        tokens: Vec<Token>,
        line: u64,
    ) -> Result<Option<(Statement, Vec<String>)>, ParserError> {
        let dialect = MsSqlDialect {};
        let mut parser = Parser::new(&dialect).with_recursion_limit(NESTING_MAX).with_tokens(tokens.clone());
        if parser.parse_keywords(&[Keyword::ALTER, Keyword::TABLE]) {
            let table = parser.parse_object_name(false)?;
            let is_enforced = is(&parser.peek_token_ref().token, "CHECK");
            if is_enforced || is(&parser.peek_token_ref().token, "NOCHECK") {
                parser.advance_token();
                parser.expect_keyword_is(Keyword::CONSTRAINT)?;
                let names = parser.parse_comma_separated(Parser::parse_identifier)?;
                if let Some(place) = self.catalog.find(&self.catalog.name(&table)) {
                    for name in names {
                        let is_all = name.quote_style.is_none() && name.value.eq_ignore_ascii_case("ALL");
                        self.catalog.tables[place]
                            .set_enforced((!is_all).then_some(&name.value[..]), is_enforced);
                    }
                }
                return Ok(None);
            }
            let mut is_setting = ["SET", "ENABLE", "DISABLE", "REBUILD"].iter();
            if is_setting.any(|word| is(&parser.peek_token_ref().token, word)) {
                return Ok(None);
            }
            if parser.parse_keyword(Keyword::ADD) {
                if parser.parse_keyword(Keyword::CONSTRAINT) {
                    parser.parse_identifier()?;
                }
                if parser.parse_keyword(Keyword::DEFAULT) {
                    let default = parser.parse_expr()?;
                    parser.expect_keyword_is(Keyword::FOR)?;
                    let column = parser.parse_identifier()?;
                    self.set_default(&table, &column, default, line);
                    return Ok(None);
                }
            }
        }
        let parsed = parse_known(&self.dialect, tokens.into_iter().map(TokenWithSpan::wrap).collect());
        parsed.map(Some).map_err(|error| ParserError::ParserError(error.to_string()))
    }

    fn set_default(&mut self, table: &ObjectName, column: &Ident, default: Expr, line: u64) {
        let place = self.catalog.find(&self.catalog.name(table));
        let columns = place.map(|place| &mut self.catalog.tables[place].columns);
        let found = columns.and_then(|columns| {
            columns.iter_mut().find(|other| other.name.eq_ignore_ascii_case(&column.value))
        });
        match found {
            Some(column) => column.default = Some(default),
            None => {
                self.catalog.note(line, format!("default {default}: there is no column {table}.{column}"))
            }
        }
    }

    /// `CREATE TYPE [dbo].[Phone] FROM [nvarchar](20) NULL`
    fn create_type(&mut self, sql: &str, line: u64) -> Result<()> {
        let dialect = MsSqlDialect {};
        let parse = || -> Result<(ObjectName, DataType), ParserError> {
            let mut parser = Parser::new(&dialect).try_with_sql(sql)?;
            parser.expect_keywords(&[Keyword::CREATE, Keyword::TYPE])?;
            let name = parser.parse_object_name(false)?;
            parser.expect_keyword_is(Keyword::FROM)?;
            Ok((name, parser.parse_data_type()?))
        };
        match parse() {
            Ok((name, mut ty)) => {
                let name = self.catalog.name(&name).name.to_ascii_lowercase();
                // Types that are defined by each other would never end.
                while let Some(base) = self.dialect.types.get(&type_parts(&ty).0) {
                    ty = base.clone();
                }
                if type_parts(&ty).0 != name {
                    self.dialect.types.insert(name, ty);
                }
            }
            Err(_) => self.catalog.note(line, format!("{}: it is not converted", short(sql))),
        }
        Ok(())
    }

    /// Extended properties, and statements that are given as texts.
    fn execute(&mut self, sql: &str, line: u64) -> Result<()> {
        let arguments = arguments(sql);
        let get = |name: &str| arguments.iter().find(|(other, _)| other == name).map(|(_, value)| &value[..]);
        let lower = sql.chars().take(200).collect::<String>().to_ascii_lowercase();
        if lower.contains("sp_executesql") {
            let statement = get("@statement").or_else(|| arguments.first().map(|(_, value)| &value[..]));
            if let Some(statement) = statement.filter(|statement| !statement.trim_start().starts_with("EXEC"))
            {
                let statement = statement.trim().to_owned();
                return self.apply(&statement, line);
            }
        }
        if lower.contains("sp_addextendedproperty") {
            // Positions of the designer are of no use here.
            if get("@name").is_some_and(|name| name != "MS_Description") {
                return Ok(());
            }
            let table = DumpName {
                schema: get("@level0name").map(str::to_owned),
                name: get("@level1name").unwrap_or_default().to_owned(),
            };
            let table = self.catalog.find(&table).map(|place| &mut self.catalog.tables[place]);
            if let (Some(table), Some(text)) = (table, get("@value")) {
                let text = Some(text.to_owned()).filter(|text| !text.is_empty());
                match (get("@level2type"), get("@level2name")) {
                    (None, _) => {
                        table.comment = text;
                        return Ok(());
                    }
                    (Some(ty), Some(name)) if ty.eq_ignore_ascii_case("COLUMN") => {
                        let column =
                            table.columns.iter_mut().find(|column| column.name.eq_ignore_ascii_case(name));
                        if let Some(column) = column {
                            column.comment = text;
                            return Ok(());
                        }
                    }
                    _ => {}
                }
            }
        }
        // Settings of the database that Management Studio writes.
        if !["sp_fulltext_database", "sp_db_vardecimal", "sp_dbcmptlevel"]
            .iter()
            .any(|name| lower.contains(name))
        {
            self.catalog.note(line, format!("{}: it is not converted", short(sql)));
        }
        Ok(())
    }

    /// `DBCC CHECKIDENT ('[dbo].[t]', RESEED, 17)`: the next value is 18.
    fn reseed(&mut self, sql: &str) {
        let mut parts = sql.split(['(', ',', ')']).skip(1).map(str::trim);
        let name = parts.next().unwrap_or_default().trim_start_matches('N').trim_matches('\'');
        let last = parts.nth(1).and_then(|number| number.parse::<i64>().ok());
        let name = name.rsplit('.').next().unwrap_or(name).trim_matches(['[', ']']).to_owned();
        let place = self.catalog.find(&DumpName { schema: None, name });
        if let (Some(place), Some(last)) = (place, last) {
            self.catalog.tables[place].next = last.checked_add(1);
        }
    }

    /// Translates the schema into the plan.
    pub fn finish(&mut self, plan: &mut Plan) {
        for place in 0..self.catalog.tables.len() {
            for column in &mut self.catalog.tables[place].columns {
                column.not_null &= !is_row_version(&column.data_type);
            }
            self.computed_columns(place);
            self.identity(place);
        }
        let mut columns = self.catalog.tables.iter().flat_map(|table| &table.columns);
        if columns.clone().any(|column| matches!(column.ty, Type::Text | Type::Varchar(_))) {
            let what = "collations: text is compared by its characters, but most collations of SQL Server ignore case";
            plan.note(0, what);
        }
        let is_finer = |ty: &DataType| {
            let (name, arguments) = type_parts(ty);
            let digits = arguments.first().map_or("7", |digits| digits);
            matches!(&name[..], "datetime2" | "datetimeoffset" | "time") && digits == "7"
        };
        if columns.any(|column| is_finer(&column.data_type)) {
            plan.note(0, "times with 7 digits after the second are cut to microseconds");
        }
        self.catalog.finish(&self.dialect, plan);
    }

    /// Applies the first value of `IDENTITY(10, 5)`, and lists its increment.
    fn identity(&mut self, place: usize) {
        let table = &mut self.catalog.tables[place];
        let Some(column) = table.columns.iter().find(|column| column.identity) else { return };
        let key = (table.name.name.to_ascii_lowercase(), column.name.to_ascii_lowercase());
        let Some(&(first, step)) = self.identities.get(&key) else { return };
        table.next = table.next.or(Some(first.max(1)));
        if step != 1 || first < 0 {
            let (line, name) = (column.line, format!("{}.{}", table.name.name, column.name));
            self.catalog.note(
                line,
                format!("column {name}: IDENTITY({first}, {step}): new values are positive, and grow by 1"),
            );
        }
    }

    /// Finds the types of computed columns. Those that PostgreSQL cannot compute are left out.
    fn computed_columns(&mut self, place: usize) {
        let table = &self.catalog.tables[place];
        let columns =
            table.columns.iter().map(|column| Column::new(fold_column(&column.name), column.ty.clone()));
        let known = schema::Table::new(Name::plain(fold(&table.name.name)), 0, columns.collect());
        let relations = NoTables;
        let tables = vec![(known.name.name.clone(), &known)];
        let translator = Translator { dialect: &self.dialect, relations: &relations, tables };
        let mut found = Vec::new();
        for (at, column) in table.columns.iter().enumerate() {
            let Some(expression) = &column.generated else { continue };
            let computed = table.columns.iter().filter(|other| other.generated.is_some());
            found.push((
                at,
                computed_type(&translator, expression, &known, computed.map(|column| &column.name[..])),
            ));
        }
        let line = table.line;
        let title = table.name.name.clone();
        for (at, ty) in found.into_iter().rev() {
            match ty {
                Ok(ty) => self.catalog.tables[place].columns[at].ty = ty,
                Err(why) => {
                    let column = self.catalog.tables[place].columns.remove(at);
                    let what = format!("computed column {title}.{}: {why} has no equivalent", column.name);
                    self.catalog.note(line, what);
                }
            }
        }
    }
}

/// No other tables can be used in a computed column.
struct NoTables;

impl Relations for NoTables {
    fn find(&self, name: &ObjectName) -> (Name, Option<&schema::Table>) {
        (Name::plain(name.to_string()), None)
    }
}

/// The type of a computed column, if PostgreSQL can compute it: the result must depend on other columns only.
fn computed_type<'a>(
    translator: &Translator<'_>,
    expression: &Expr,
    table: &schema::Table,
    mut computed: impl Iterator<Item = &'a str>,
) -> Result<Type, String> {
    let sql = translator.expression(expression)?;
    if let Some(column) = computed.find(|column| sql.text.contains(&schema::quote(&fold_column(column)))) {
        return Err(format!("an expression with the computed column {column}"));
    }
    let is_moment = |ty: &Type| matches!(ty, Type::Date | Type::Time | Type::Timestamp | Type::TimestampTz);
    let mut moments = table.columns.iter().filter(|column| is_moment(&column.ty));
    let has_moment = moments.any(|column| sql.text.contains(&schema::quote(&column.name)));
    if (has_moment && sql.text.contains("::text"))
        || ["now()", "LOCALTIMESTAMP", "gen_random_uuid", "current_user", "concat("]
            .iter()
            .any(|f| sql.text.contains(f))
    {
        return Err("a function whose result changes".to_owned());
    }
    match sql.ty {
        Some(Type::Char(_) | Type::Varchar(_)) => Ok(Type::Text),
        Some(Type::Numeric(_)) => Ok(Type::Numeric(None)),
        Some(ty) => Ok(ty),
        None => Err(format!("the expression {expression}")),
    }
}

/// The arguments of a procedure with their names in lower case: `@name=N'MS_Description'`.
fn arguments(sql: &str) -> Vec<(String, String)> {
    let tokens = Tokenizer::new(&MsSqlDialect {}, sql).tokenize().unwrap_or_default();
    let tokens: Vec<Token> =
        tokens.into_iter().filter(|token| !matches!(token, Token::Whitespace(_))).collect();
    let mut out = Vec::new();
    for (at, token) in tokens.iter().enumerate() {
        let (Token::NationalStringLiteral(value) | Token::SingleQuotedString(value)) = token else {
            continue;
        };
        let name = match at.checked_sub(2).map(|before| (&tokens[before], &tokens[before + 1])) {
            Some((Token::Word(name), Token::Eq)) => name.value.to_ascii_lowercase(),
            _ => String::new(),
        };
        out.push((name, value.clone()));
    }
    out
}

/// The beginning of a statement, for messages.
pub fn short(sql: &str) -> String {
    let text = sql.split_whitespace().collect::<Vec<_>>().join(" ");
    match text.char_indices().nth(60) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// The message of the parser without its place, which counts from the beginning of the statement.
fn reason(error: &ParserError) -> String {
    let message = error.to_string();
    let message = message.strip_prefix("sql parser error: ").unwrap_or(&message);
    message.split(" at Line: ").next().unwrap_or(message).to_owned()
}
