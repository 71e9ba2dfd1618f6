//! The SQL parser: from text to a syntax tree. [`parse`] is the entry point.
//!
//! The grammar is PostgreSQL's own, as a hand-written recursive-descent parser with precedence climbing: it has
//! PostgreSQL's precedences, non-associative comparisons and error messages. It records the position of every name,
//! call and operator, since errors of the binder point there. Nesting is limited (54001).
//!
//! `lexer` cuts text into tokens, which are ranges of it; `keywords` lists the key words and their classes; `parser`
//! holds the state and small steps; `ast` is the tree. The other files are the grammar. `statement` is where it
//! begins; the file of a clause or statement has the same name as in the binder of the crate `sql`.
//!
//! The parser looks up no name and no type, and knows neither the binder nor the optimiser. From `catalog` it takes
//! only plain values, such as privileges. [`clause`] and [`stack`] also serve the crates above it.

pub mod ast;
mod backup;
mod changefeed;
pub mod clause;
mod cluster_settings;
mod connection_test;
mod copy;
mod cursor;
mod ddl;
mod dml;
pub mod event_tags;
mod explain;
mod expr;
mod fingerprint;
mod from;
mod jobs;
pub mod keywords;
mod kind;
pub mod lexer;
mod maintenance;
mod merge;
pub mod parser;
mod prepare;
mod query;
mod ranges;
mod redact;
mod regions;
mod search_cycle;
mod secrets;
mod settings;
pub mod stack;
mod standby;
mod statement;
pub mod system_time;
mod template;
mod transaction;
mod zones;

use std::sync::{Arc, OnceLock};

use datum::error::sqlstate;
use datum::{Error, Result};

use clause::{Discard, PolicyAction};
use lexer::Tok;
use parser::Parser;

pub use kind::{StatementKind, Utility};
pub use redact::{comments, is_sensitive, redact, without_constants};
pub use secrets::{error_without_secrets, without_secrets};
pub use template::Template;

/// One statement of a string, parsed.
#[derive(Clone, Debug)]
pub struct Parsed {
    pub statement: Arc<ast::Statement>,
    /// The whole string that it was part of.
    pub source: Arc<str>,
    /// Its own part of `source`, bytes.
    pub start: usize,
    pub end: usize,
    kind: StatementKind,
    params: u32,
    fingerprint: OnceLock<u64>,
    /// The parameters that are declared with domains, from 0, and the modifiers that name these.
    pub param_domains: Vec<(u32, i32)>,
    /// It is the query of a routine's cursor, which WHERE CURRENT OF can name.
    pub is_cursor: bool,
    /// It is a query, and has a name of the form `holdfast_…_history`.
    pub names_history: bool,
    /// The first part that PostgreSQL refuses, although the syntax tree can do without it.
    pub mistake: Option<Mistake>,
}

/// A misplaced part of a statement. The binder refuses it, unless it is in a definition that a release has accepted.
#[derive(Clone, Copy, Debug)]
pub struct Mistake {
    pub code: &'static str,
    pub message: &'static str,
    pub pos: ast::Pos,
}

impl Parsed {
    pub fn new(statement: ast::Statement, source: Arc<str>, start: usize, end: usize, params: u32) -> Parsed {
        let kind = kind_of(&statement);
        Parsed {
            statement: Arc::new(statement),
            source,
            start,
            end,
            kind,
            params,
            fingerprint: OnceLock::new(),
            is_cursor: false,
            names_history: false,
            mistake: None,
            param_domains: Vec::new(),
        }
    }

    /// Records the declared type of a parameter, from 0. If it is a domain, the statement checks the parameter's value.
    pub fn declare_param(&mut self, index: usize, ty: datum::ColumnType) {
        if ty.named_domain().is_some() {
            self.param_domains.push((index as u32, ty.typmod));
        }
    }

    /// What kind of statement it is.
    pub fn kind(&self) -> StatementKind {
        self.kind
    }

    /// Its own text, without the semicolon.
    pub fn text(&self) -> &str {
        self.source.get(self.start..self.end).unwrap_or("")
    }

    /// The whole string that it was part of. Positions of errors refer to this.
    pub fn source(&self) -> &str {
        &self.source
    }

    /// Whether its string has no other statement.
    pub fn is_alone(&self) -> bool {
        let outside = [self.source.get(..self.start), self.source.get(self.end..)];
        let mut tokens = outside.into_iter().flatten().flat_map(lexer::leading_tokens);
        tokens.all(|token| matches!(token.tok, Tok::End | Tok::Punct(b';')))
    }

    /// Moves the position of an error in a routine's body to this statement, if the statement contains the body as it
    /// is. Errors of a running routine have a context, and stay as they are.
    pub fn locate(&self, mut error: Error) -> Error {
        let fields = error.fields_mut();
        if let (Some((body, position)), None) = (&fields.internal_query, &fields.context)
            && let Some(before) =
                self.text().rfind(body.as_str()).and_then(|at| self.source.get(..self.start + at))
        {
            fields.position = Some(before.chars().count() + position);
            fields.internal_query = None;
        }
        error
    }

    /// A number that is the same for statements that differ only in constants, spaces, comments and the case of words.
    pub fn fingerprint(&self) -> u64 {
        // The parser sets it, except for the statement inside a PREPARE.
        *self.fingerprint.get_or_init(|| {
            fingerprint::fingerprint(self.text(), &lexer::tokens(self.text()).unwrap_or_default())
        })
    }

    /// Its text with parameters in place of constants, without comments, and cut to `bytes_max`.
    pub fn normalized(&self, bytes_max: usize) -> String {
        let tokens = lexer::tokens(self.text()).unwrap_or_default();
        fingerprint::normalize(self.text(), &tokens, self.params, bytes_max)
    }

    /// Whether it has AS OF SYSTEM TIME, for itself or for the transaction that it begins.
    pub fn has_system_time(&self) -> bool {
        system_time::of(&self.statement).is_some()
    }

    /// The highest parameter number in it.
    pub fn params(&self) -> usize {
        self.params as usize
    }

    /// Fails if the statement has parameters: for callers that have no values for them.
    ///
    /// # Errors
    /// 42P02 for the first one.
    pub fn refuse_params(&self) -> Result<()> {
        if matches!(&*self.statement, ast::Statement::Explain(explain) if explain.is_generic()) {
            return Ok(());
        }
        self.first_param().map_or(Ok(()), |error| Err(to_characters(error, &self.source)))
    }

    /// 42P02 for the first parameter, its position in bytes.
    pub fn first_param(&self) -> Option<Error> {
        if self.params == 0 {
            return None;
        }
        let text = self.text();
        let tokens = lexer::tokens(text).ok()?;
        let found = tokens.iter().find(|t| t.tok == Tok::Param)?;
        let name = text.get(found.pos as usize..found.end as usize)?;
        let error = Error::new(sqlstate::UNDEFINED_PARAMETER, format!("there is no parameter {name}"));
        Some(error.at(self.start + found.pos as usize))
    }
}

/// Parses a string of statements. Empty statements are left out.
///
/// # Errors
/// 42601 with the position of the token that does not fit; 54001 where nesting is too deep.
pub fn parse(text: &str) -> Result<Vec<Parsed>> {
    datum::interrupt::compiling(text.len(), || parse_bytes(text))
        .map_err(|e| error_without_secrets(to_characters(e, text), text))
}

fn parse_bytes(text: &str) -> Result<Vec<Parsed>> {
    statements(&mut Parser::new(text)?)
}

/// [`parse`] for a text of the catalog.
pub fn parse_stored(text: &str) -> Result<Vec<Parsed>> {
    datum::interrupt::compiling(text.len(), || read_stored(text, statements))
}

/// Parses the stored text of a standard body.
pub fn parse_standard_body(text: &str) -> Result<Vec<Parsed>> {
    read_stored(text, |parser| parser.standard_body())
}

/// Reads a text of the catalog. Up to version 0.5.0 `N'…'` was a plain string, so the text may have one where the
/// grammar needs that, as in `date N'…'`.
fn read_stored<T>(text: &str, read: impl Fn(&mut Parser<'_>) -> Result<T>) -> Result<T> {
    read(&mut Parser::new(text)?).or_else(|error| {
        let mut parser = Parser::new(text)?;
        if !parser.toks.iter().any(lexer::Token::is_national_prefix) {
            return Err(error);
        }
        parser.toks.retain(|token| !token.is_national_prefix());
        read(&mut parser)
    })
}

fn statements(parser: &mut Parser<'_>) -> Result<Vec<Parsed>> {
    let text = parser.src;
    let source: Arc<str> = text.into();
    let mut out = Vec::new();
    loop {
        while parser.eat_punct(b';') {}
        if parser.peek().tok == Tok::End {
            return Ok(out);
        }
        let start = parser.pos() as usize;
        let first = parser.i;
        parser.max_param = 0;
        let statement = parser.statement()?;
        if let Some(clause) = parser.system_time.take() {
            system_time::check(&statement, clause)?;
        }
        let end = parser.last_end() as usize;
        if parser.peek().tok != Tok::End && !parser.is_punct(b';') {
            return Err(parser.error());
        }
        let tokens = parser.toks.get(first..parser.i).unwrap_or_default();
        let fingerprint = fingerprint::fingerprint(text, tokens).into();
        let names_history = matches!(statement, ast::Statement::Query(_))
            && tokens.iter().any(|token| is_history_view(text, token));
        out.push(Parsed {
            names_history,
            fingerprint,
            mistake: parser.mistake.take(),
            ..Parsed::new(statement, source.clone(), start, end, parser.max_param)
        });
    }
}

fn is_history_view(source: &str, token: &lexer::Token) -> bool {
    let name = source.as_bytes().get(token.pos as usize..token.end as usize).unwrap_or_default();
    let name = match name {
        [b'"', name @ .., b'"'] => name,
        name => name,
    };
    name.last_chunk::<8>().is_some_and(|end| end.eq_ignore_ascii_case(b"_history"))
        && name.first_chunk::<9>().is_some_and(|start| start.eq_ignore_ascii_case(b"holdfast_"))
}

/// For each operator that is written as `OPERATOR(…)` or has another precedence than that: its position, and the bytes
/// that it covers with its operands. The text has statements, a standard body or an expression.
///
/// `IN`, `BETWEEN` and `LIKE` count too. The span of their `AND` or `ESCAPE` begins at their first keyword.
pub fn operator_spans(text: &str) -> Result<Vec<(ast::Pos, std::ops::Range<usize>)>> {
    let spans = |parse: fn(&mut Parser<'_>) -> Result<()>| {
        read_stored(text, |parser| {
            parser.operator_spans = Some(Vec::new());
            while parser.peek().tok != Tok::End {
                if !parser.eat_punct(b';') {
                    parse(parser)?;
                }
            }
            Ok(parser.operator_spans.take().unwrap_or_default())
        })
    };
    spans(|parser| parser.statement().map(drop))
        .or_else(|_: Error| spans(|parser| parser.standard_body().map(drop)))
        .or_else(|_| spans(|parser| parser.expr().map(drop)))
}

/// Parses an expression that stands alone: a default, a CHECK condition.
pub fn parse_expr(text: &str) -> Result<ast::Expr> {
    read_stored(text, |parser| {
        let found = parser.expr()?;
        if parser.peek().tok != Tok::End {
            return Err(parser.error());
        }
        Ok(found)
    })
}

/// Parses a query that stands alone: a view's text.
pub fn parse_query(text: &str) -> Result<ast::Query> {
    parse_view(text).map(|(query, _)| query)
}

/// The same, with the depth of its syntax tree.
pub fn parse_view(text: &str) -> Result<(ast::Query, u32)> {
    read_stored(text, |parser| {
        let found = parser.query()?;
        parser.eat_punct(b';');
        if parser.peek().tok != Tok::End {
            return Err(parser.error());
        }
        Ok((found, parser.height))
    })
}

/// Turns an error's byte offset into PostgreSQL's position: characters, from 1.
pub fn to_characters(mut error: Error, text: &str) -> Error {
    if let Some(byte) = error.fields().position {
        error.fields_mut().position = if byte >= ast::NO_POS as usize {
            None
        } else {
            Some(text.char_indices().take_while(|(i, _)| *i < byte).count() + 1)
        };
    }
    error
}

fn kind_of(statement: &ast::Statement) -> StatementKind {
    use ast::{ObjectKind, Statement as S};
    match statement {
        S::Query(q) => match leftmost(&q.body) {
            Some(select) if select.into.is_some() => StatementKind::Ddl("SELECT"),
            _ => StatementKind::Select,
        },
        S::Insert(_) => StatementKind::Insert,
        S::Update(_) => StatementKind::Update,
        S::Delete(_) => StatementKind::Delete,
        S::Merge(_) => StatementKind::Merge,
        S::Explain(_) => StatementKind::Explain,
        S::Auxiliary(statement) => StatementKind::Ddl(statement.tag()),
        S::LoginTriggers => StatementKind::Utility(Utility::Login),
        S::Routine(routine) => routine.kind(),
        S::CreateTable(_) => StatementKind::Ddl("CREATE TABLE"),
        S::CreateTableAs(_) | S::CreateMaterializedView(_) => StatementKind::Ddl("SELECT"),
        S::Refresh { .. } => StatementKind::Ddl("REFRESH MATERIALIZED VIEW"),
        S::AlterTable { kind, .. } => StatementKind::Ddl(match kind {
            ObjectKind::Index => "ALTER INDEX",
            ObjectKind::View => "ALTER VIEW",
            ObjectKind::MaterializedView => "ALTER MATERIALIZED VIEW",
            ObjectKind::Sequence => "ALTER SEQUENCE",
            _ => "ALTER TABLE",
        }),
        S::Drop { kind, .. } => StatementKind::Ddl(match kind {
            ObjectKind::Table => "DROP TABLE",
            ObjectKind::View => "DROP VIEW",
            ObjectKind::MaterializedView => "DROP MATERIALIZED VIEW",
            ObjectKind::Index => "DROP INDEX",
            ObjectKind::Sequence => "DROP SEQUENCE",
            ObjectKind::Type => "DROP TYPE",
            ObjectKind::Domain => "DROP DOMAIN",
            ObjectKind::Collation => "DROP COLLATION",
            ObjectKind::Schema => "DROP SCHEMA",
            ObjectKind::Database => "DROP DATABASE",
            ObjectKind::Role => "DROP ROLE",
        }),
        S::DropAbsent(drop) => StatementKind::Ddl(match drop.kind {
            ast::AbsentKind::Rule(_) => "DROP RULE",
            ast::AbsentKind::ForeignTable => "DROP FOREIGN TABLE",
            ast::AbsentKind::Server => "DROP SERVER",
            ast::AbsentKind::Wrapper => "DROP FOREIGN DATA WRAPPER",
        }),
        S::CreateIndex(_) => StatementKind::Ddl("CREATE INDEX"),
        S::CreateSequence { .. } => StatementKind::Ddl("CREATE SEQUENCE"),
        S::AlterSequence { .. } => StatementKind::Ddl("ALTER SEQUENCE"),
        S::CreateView(_) => StatementKind::Ddl("CREATE VIEW"),
        S::CreateType { .. } => StatementKind::Ddl("CREATE TYPE"),
        S::DefineType { definition, .. } => StatementKind::Ddl(match **definition {
            ast::TypeDefinition::Composite(_) | ast::TypeDefinition::Range(_) => "CREATE TYPE",
            ast::TypeDefinition::Domain(_) => "CREATE DOMAIN",
        }),
        S::AlterDomain { .. } => StatementKind::Ddl("ALTER DOMAIN"),
        S::AlterType { .. } => StatementKind::Ddl("ALTER TYPE"),
        S::CreateSchema { .. } => StatementKind::Ddl("CREATE SCHEMA"),
        S::AlterSchema { .. } => StatementKind::Ddl("ALTER SCHEMA"),
        S::CreateDatabase { .. } => StatementKind::Ddl("CREATE DATABASE"),
        S::AlterDatabase { .. } => StatementKind::Ddl("ALTER DATABASE"),
        S::Truncate { .. } => StatementKind::Ddl("TRUNCATE TABLE"),
        S::Copy(_) => StatementKind::Copy,
        S::Begin { start: false, .. } => StatementKind::Begin,
        S::Begin { start: true, .. } => StatementKind::StartTransaction,
        S::Commit { .. } => StatementKind::Commit,
        S::Rollback { .. } => StatementKind::Rollback,
        S::Savepoint(_) => StatementKind::Savepoint,
        S::Release(_) => StatementKind::Release,
        S::RollbackTo(_) => StatementKind::RollbackTo,
        S::SetTransaction { .. } | S::Set { .. } => StatementKind::Session("SET"),
        S::SetConstraints { .. } => StatementKind::Session("SET CONSTRAINTS"),
        S::Show(_) => StatementKind::Show,
        S::Reset(_) => StatementKind::Session("RESET"),
        S::Prepare { .. } => StatementKind::Session("PREPARE"),
        S::Execute { .. } => StatementKind::Execute,
        S::Deallocate(None) => StatementKind::Session("DEALLOCATE ALL"),
        S::Deallocate(_) => StatementKind::Session("DEALLOCATE"),
        S::Declare { .. } => StatementKind::Declare,
        S::Fetch { only_move: false, .. } => StatementKind::Fetch,
        S::Fetch { .. } => StatementKind::Move,
        S::Close(None) => StatementKind::Session("CLOSE CURSOR ALL"),
        S::Close(_) => StatementKind::Session("CLOSE CURSOR"),
        S::Comment { .. } => StatementKind::Ddl("COMMENT"),
        S::CreateRole { .. } => StatementKind::Ddl("CREATE ROLE"),
        S::AlterRole { .. } | S::RenameRole { .. } | S::AlterRoleSet { .. } => {
            StatementKind::Ddl("ALTER ROLE")
        }
        S::Grant(g) => StatementKind::Ddl(match (&g.on, g.change.revoke) {
            (ast::GrantOn::Defaults(..), _) => "ALTER DEFAULT PRIVILEGES",
            (ast::GrantOn::Roles, false) => "GRANT ROLE",
            (ast::GrantOn::Roles, true) => "REVOKE ROLE",
            (_, false) => "GRANT",
            (_, true) => "REVOKE",
        }),
        S::Subscription(change) => StatementKind::Ddl(change.tag()),
        S::Trigger(trigger) => StatementKind::Ddl(trigger.action.tag()),
        S::CreateCollation { .. } => StatementKind::Ddl("CREATE COLLATION"),
        S::AlterCollation { .. } => StatementKind::Ddl("ALTER COLLATION"),
        S::Extension(change) => StatementKind::Ddl(change.tag()),
        S::Publication(publication) => StatementKind::Ddl(publication.action.tag()),
        S::Policy(policy) => StatementKind::Ddl(match policy.action {
            PolicyAction::Create { .. } => "CREATE POLICY",
            PolicyAction::Alter | PolicyAction::Rename(_) => "ALTER POLICY",
            PolicyAction::Drop { .. } => "DROP POLICY",
        }),
        S::AlterLargeObject { .. } => StatementKind::Ddl("ALTER LARGE OBJECT"),
        S::Owned { new_owner: Some(_), .. } => StatementKind::Ddl("REASSIGN OWNED"),
        S::Owned { .. } => StatementKind::Ddl("DROP OWNED"),
        S::SplitAt { of, .. } | S::Unsplit { of, .. } => StatementKind::Utility(if of.index {
            Utility::ChangeIndexRanges
        } else {
            Utility::ChangeTableRanges
        }),
        S::ShowRanges { .. } => StatementKind::Utility(Utility::ShowRanges),
        S::ShowRangeLog => StatementKind::Utility(Utility::ShowRangeLog),
        S::ConfigureZone { .. } => StatementKind::Ddl("CONFIGURE ZONE"),
        S::ShowRegions(_) => StatementKind::Utility(Utility::ShowRegions),
        S::ShowZone(_) => StatementKind::Utility(Utility::ShowZone),
        S::Job(job) => StatementKind::Job(job.command.tag()),
        S::Analyze(_) => StatementKind::Utility(Utility::Analyze),
        S::Vacuum { .. } => StatementKind::Utility(Utility::Vacuum),
        S::Reindex(_) => StatementKind::Utility(Utility::Reindex),
        S::Cluster(_) => StatementKind::Utility(Utility::Cluster),
        S::Nothing(tag) => StatementKind::Utility(Utility::Nothing(tag)),
        S::Discard(what) => StatementKind::Session(match what {
            Discard::All => "DISCARD ALL",
            Discard::Plans => "DISCARD PLANS",
            Discard::Sequences => "DISCARD SEQUENCES",
            Discard::Temp => "DISCARD TEMP",
        }),
        S::Lock { .. } => StatementKind::Utility(Utility::LockTable),
        S::Listen(_) => StatementKind::Session("LISTEN"),
        S::Notify(..) => StatementKind::Session("NOTIFY"),
        S::Unlisten(_) => StatementKind::Session("UNLISTEN"),
        S::Unsupported(_) => StatementKind::Ddl(""),
    }
}

/// The first SELECT of a query, which is the one that may have INTO.
pub fn leftmost(body: &ast::SetExpr) -> Option<&ast::Select> {
    match body {
        ast::SetExpr::Select(select) => Some(select),
        ast::SetExpr::SetOp { left, .. } => leftmost(left),
        ast::SetExpr::Query(query) => leftmost(&query.body),
        ast::SetExpr::Values(_) => None,
    }
}
