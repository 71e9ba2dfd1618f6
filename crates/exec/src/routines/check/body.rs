//! [`BodyCheck`]: binds the statements of one routine in their order, and notes those that fail.
//!
//! A statement may need what an earlier one creates. So the check creates temporary tables and their indexes, without
//! rows. After any other statement that makes names, a missing name is no error: the statement counts as unchecked.

use std::collections::{BTreeMap, BTreeSet};

use catalog::{RoutineDescriptor, RoutineType, SESSION_SCHEMA};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec_state::session::settings;
use sql::parse::ast;
use sql::parse::lexer::{self, Tok, Token};
use sql::{Parsed, Statement, StatementKind, Variables};
use sql_eval::expr::Session as _;

use super::Finding;
use crate::session::{Frame, PlannedStatement};

/// The errors of a statement whose tables, columns or types are missing.
const MISSING_NAMES: [&str; 4] = [
    sqlstate::UNDEFINED_TABLE,
    sqlstate::UNDEFINED_COLUMN,
    sqlstate::UNDEFINED_OBJECT,
    sqlstate::INVALID_SCHEMA_NAME,
];
/// The most parts of the name of a variable: `label.record.field`.
const NAME_PARTS_MAX: usize = 3;

/// A statement or an expression of a body.
pub(crate) struct Piece<'a> {
    pub parsed: &'a Parsed,
    /// The piece as a statement of SQL. An expression has a SELECT before it.
    pub text: &'a str,
    pub params: &'a [Option<Type>],
    pub variables: &'a (dyn Variables + Sync),
}

/// The check of one call.
pub(crate) struct BodyCheck<'a, 'f> {
    pub frame: &'a mut Frame<'f>,
    /// The line of the body that the next findings are about.
    pub line: u32,
    findings: Vec<Finding>,
    /// The types of its parameters are only examples.
    is_polymorphic: bool,
    /// The errors that an earlier statement of the routine may prevent.
    excused: BTreeSet<&'static str>,
    temporary_tables: BTreeSet<String>,
}

impl<'a, 'f> BodyCheck<'a, 'f> {
    pub(super) fn new(frame: &'a mut Frame<'f>, routine: &RoutineDescriptor) -> BodyCheck<'a, 'f> {
        BodyCheck {
            frame,
            line: 1,
            findings: Vec::new(),
            is_polymorphic: routine
                .params
                .iter()
                .any(|param| matches!(param.ty, RoutineType::Polymorphic(_))),
            excused: BTreeSet::new(),
            temporary_tables: BTreeSet::new(),
        }
    }

    pub(super) fn into_findings(mut self) -> Vec<Finding> {
        // A routine may empty or drop the table of its last call before the line that creates it.
        for finding in self.findings.iter_mut().filter(|it| it.error.code() == sqlstate::UNDEFINED_TABLE) {
            let message = &finding.error.fields().message;
            if message.split('"').nth(1).is_some_and(|name| self.temporary_tables.contains(name)) {
                finding.error = doubted(&finding.error, "a later statement creates it");
                finding.is_error = false;
            }
        }
        self.findings
    }

    /// Binds a piece. Returns its plan, unless that has given a finding.
    pub async fn bind(&mut self, piece: &Piece<'_>) -> Result<Option<PlannedStatement>> {
        self.frame.yield_point().await?;
        let kind = piece.parsed.kind();
        if matches!(kind, StatementKind::Execute | StatementKind::Fetch | StatementKind::Move) {
            self.skip("the statement uses a cursor or a prepared statement", piece.text);
            return Ok(None);
        }
        let planned = match self.bind_statement(piece).await {
            Ok(planned) => Some(planned),
            Err(error) if !self.frame.may_catch(&error) => return Err(error),
            Err(error) => {
                let variables = self.variables_in(piece);
                self.add(error, Some(piece.text), variables);
                None
            }
        };
        if kind.command_tag() == "DO" {
            self.skip("the statement is a DO block", piece.text);
            self.expect_names();
        }
        if let StatementKind::Ddl(tag) = kind {
            self.follow_definition(tag, piece, planned.as_ref()).await?;
        }
        if piece.text.contains("search_path") {
            self.expect_routines();
        }
        Ok(planned)
    }

    async fn bind_statement(&mut self, piece: &Piece<'_>) -> Result<PlannedStatement> {
        let planned = self.frame.bind_only(piece.parsed, piece.params, Some(piece.variables)).await?;
        self.frame.check_allowed(&planned)?;
        match planned.utility() {
            Some(Statement::Prepare { statement, types, .. }) => {
                self.frame.bind_only(statement, types, None).await?;
            }
            Some(Statement::Set { name, .. }) if !name.contains('.') => {
                if settings::definition(name).is_none() && self.frame.session().setting(name).is_none() {
                    let message = format!("unrecognized configuration parameter \"{name}\"");
                    return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message));
                }
            }
            _ => {}
        }
        Ok(planned)
    }

    /// Notes an error that no binding has found. Without a statement it is about the whole routine.
    pub fn fail(&mut self, error: Error, statement: Option<&str>) -> Result<()> {
        if !self.frame.may_catch(&error) {
            return Err(error);
        }
        self.add(error, statement, BTreeMap::new());
        Ok(())
    }

    /// Notes that a body cannot be parsed.
    pub fn fail_to_parse(&mut self, error: Error, body: &str) -> Result<()> {
        let fields = error.fields();
        let position = fields.position.or(fields.internal_query.as_ref().map(|(_, position)| *position));
        let in_context = || fields.context.as_ref()?.rsplit_once("near line ")?.1.parse::<u32>().ok();
        self.line = match position {
            Some(position) => line_after(body.chars().take(position.saturating_sub(1))),
            None => in_context().unwrap_or(1),
        };
        self.fail(error, None)
    }

    /// Moves to the line of a statement of the language SQL.
    pub fn move_to(&mut self, parsed: &Parsed) {
        self.line = line_after(parsed.source().get(..parsed.start).unwrap_or_default().chars());
    }

    /// Notes a statement that cannot be checked.
    pub fn skip(&mut self, reason: &str, statement: &str) {
        self.findings.push(Finding {
            line: self.line,
            is_error: false,
            error: Error::new(sqlstate::WARNING, reason),
            statement: Some(statement.to_owned()),
            variables: BTreeMap::new(),
        });
    }

    /// From here on, the routine may have tables, columns and types that the catalog lacks.
    pub fn expect_names(&mut self) {
        self.excused.extend(MISSING_NAMES);
    }

    /// It may have other functions too.
    fn expect_routines(&mut self) {
        self.expect_names();
        self.excused.insert(sqlstate::UNDEFINED_FUNCTION);
    }

    fn add(&mut self, mut error: Error, statement: Option<&str>, variables: BTreeMap<String, String>) {
        let doubt = match error.code() {
            sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE => Some("this is known only when the routine runs"),
            code if self.excused.contains(code) => Some("an earlier statement may change that"),
            sqlstate::SYNTAX_ERROR => None,
            _ if self.is_polymorphic => Some("that may depend on the types of the arguments"),
            _ => None,
        };
        if let Some(doubt) = doubt {
            error = doubted(&error, doubt);
        }
        let (line, statement) = (self.line, statement.map(str::to_owned));
        self.findings.push(Finding { line, is_error: doubt.is_none(), error, statement, variables });
    }

    /// Prepares for the statements that follow DDL with this tag.
    async fn follow_definition(
        &mut self,
        tag: &str,
        piece: &Piece<'_>,
        planned: Option<&PlannedStatement>,
    ) -> Result<()> {
        if let Some(parsed) = planned.and_then(|planned| self.temporary_definition(piece.parsed, planned))
            && self.try_to_run(&parsed, piece).await?
        {
            return Ok(());
        }
        if ["FUNCTION", "PROCEDURE", "AGGREGATE", "OPERATOR", "EXTENSION"].iter().any(|it| tag.ends_with(it))
        {
            self.expect_routines();
        } else if ["CREATE", "ALTER", "SELECT"].iter().any(|verb| tag.starts_with(verb)) {
            self.expect_names();
        }
        Ok(())
    }

    /// The statement without rows, if it creates a temporary table or an index of one that the check has created.
    fn temporary_definition(&mut self, parsed: &Parsed, planned: &PlannedStatement) -> Option<Parsed> {
        let mut statement: ast::Statement = (*parsed.statement).clone();
        let name = match (planned.utility()?, &mut statement) {
            (Statement::CreateTable(create), _) => &create.name,
            (Statement::CreateTableAs(create), ast::Statement::CreateTableAs(written)) => {
                written.with_data = false;
                &create.name
            }
            (Statement::CreateIndex(create), _) => {
                let is_own = self.temporary_tables.contains(&create.table.name)
                    && self.frame.session().catalog.temporary == Some(create.table.schema);
                return is_own.then(|| parsed.clone());
            }
            _ => return None,
        };
        let catalog = self.frame.session().catalog.clone();
        let exists =
            catalog.temporary.is_some_and(|own| catalog.snapshot.relation(own, &name.name).is_some());
        if name.schema != SESSION_SCHEMA || exists {
            return None;
        }
        self.temporary_tables.insert(name.name.clone());
        let params = u32::try_from(parsed.params()).ok()?;
        Some(Parsed::new(statement, parsed.source.clone(), parsed.start, parsed.end, params))
    }

    /// Runs a definition, and tells whether that has worked. It does not in a transaction that is read-only.
    async fn try_to_run(&mut self, parsed: &Parsed, piece: &Piece<'_>) -> Result<bool> {
        let subtransaction = self.frame.savepoint()?;
        let ran = match self.frame.prepare(parsed, piece.params, Some(piece.variables)).await {
            Ok(planned) => {
                let params = std::iter::repeat_n(Datum::Null, planned.param_count()).collect();
                self.frame.run(&planned, params, u64::MAX).await.map(drop)
            }
            Err(error) => Err(error),
        };
        match ran {
            Ok(()) => self.frame.release(subtransaction).map(|()| true),
            Err(error) if !self.frame.may_catch(&error) => Err(error),
            Err(error) => {
                self.frame.rollback_to(subtransaction)?;
                self.frame.follow_catalog().await?;
                if error.code() == sqlstate::FEATURE_NOT_SUPPORTED {
                    self.add(error, Some(piece.text), BTreeMap::new());
                }
                Ok(false)
            }
        }
    }

    /// The names in a piece that a variable has, as they are written. A column may have the same name.
    fn variables_in(&mut self, piece: &Piece<'_>) -> BTreeMap<String, String> {
        let session = self.frame.session();
        let tokens = lexer::tokens(piece.text).unwrap_or_default();
        let source = |first: &Token, last: &Token| piece.text.get(first.pos as usize..last.end as usize);
        let is_dot = |token: &Token| token.tok == Tok::Punct(b'.');
        let mut found = BTreeMap::new();
        for path in tokens.chunk_by(|before, after| is_dot(before) || is_dot(after)) {
            let mut parts: Vec<String> = Vec::new();
            for token in path.iter().step_by(2).take(NAME_PARTS_MAX) {
                let text = source(token, token).unwrap_or_default();
                parts.push(match token.tok {
                    Tok::Word | Tok::Param => text.to_ascii_lowercase(),
                    Tok::Quoted => text.trim_matches('"').replace("\"\"", "\""),
                    _ => break,
                });
                let name: Vec<&str> = parts.iter().map(String::as_str).collect();
                if let (Ok(Some(value)), Some(written)) =
                    (piece.variables.lookup(&name), source(&path[0], token))
                {
                    let ty = system_views::type_name_with(&session.catalog, value.ty().oid(), Some(-1));
                    found.insert(written.to_owned(), ty);
                }
            }
        }
        found
    }
}

fn doubted(error: &Error, doubt: &str) -> Error {
    Error::new(sqlstate::WARNING, format!("{}, but {doubt}", error.fields().message))
}

/// The number of the line on which a text ends.
fn line_after(text: impl Iterator<Item = char>) -> u32 {
    u32::try_from(text.filter(|c| *c == '\n').count() + 1).unwrap_or(u32::MAX)
}
