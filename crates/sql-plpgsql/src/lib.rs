//! PL/pgSQL: from the body of a routine to a [`Program`], which `exec` interprets.
//!
//! The parser uses the lexer of SQL. It resolves labels, the targets of assignments and the types of variables. Every
//! expression and SQL statement is cut out of the body and parsed on its own ([`Sql`]). It is bound only when it first
//! runs, because the tables that it names may not exist before that.
//!
//! `program` is the tree and `names` finds variables. `compiler` holds the parser's state. The other files are the
//! grammar.

mod compiler;
pub mod conditions;
mod control;
mod cursors;
mod declare;
mod embedded;
mod names;
mod program;
mod raise;
mod statement;

use catalog::CatalogView;
use datum::{ColumnType, Error, Result, Type};
use sql::BindContext;
use sql::parse::to_characters;

use self::compiler::Compiler;
pub use self::embedded::is_select_into;
pub use self::names::Scope;
pub use self::program::*;

/// What the body of a routine can refer to.
#[derive(Clone, Debug)]
pub struct Header<'a> {
    /// The name of the routine. It is the label of the parameters.
    pub name: &'a str,
    /// All parameters. They become the first variables, in this order.
    pub params: Vec<Parameter<'a>>,
    /// The type of the result.
    pub result: Type,
    /// The result type is polymorphic, so the variable `$0` exists.
    pub is_polymorphic: bool,
    /// RETURNS SETOF or RETURNS TABLE.
    pub is_set: bool,
    /// It is a procedure.
    pub is_procedure: bool,
    /// For a trigger function: the type of NEW and OLD.
    pub trigger_row: Option<Type>,
    /// It is the function of an event trigger, with the variables TG_EVENT and TG_TAG.
    pub is_event_trigger: bool,
}

/// A parameter of a routine.
#[derive(Clone, Debug)]
pub struct Parameter<'a> {
    /// Its name; empty if it has none.
    pub name: &'a str,
    /// Its type. It is never polymorphic.
    pub ty: ColumnType,
    /// OUT, INOUT or TABLE.
    pub is_output: bool,
}

/// Parses the body of a routine.
///
/// # Errors
/// 42601 for syntax errors and unknown targets, 42704 for unknown types and conditions, 54001 for deep nesting. An
/// error that has a position has the body as its internal query.
pub fn parse(
    body: &str,
    header: &Header<'_>,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
) -> Result<Program> {
    let located = |error: Error| to_characters(error, body).in_query(body);
    let mut compiler = Compiler::new(body, header, catalog, context).map_err(located)?;
    match datum::interrupt::compiling(body.len(), || compiler.routine()) {
        Ok(block) => Ok(compiler.finish(block)),
        Err(error) if error.fields().position.is_some() => Err(located(error)),
        Err(error) => {
            let (name, line) = (header.name, compiler.line_at(compiler.p.last_end()));
            Err(error.within(format!("compilation of PL/pgSQL function \"{name}\" near line {line}")))
        }
    }
}
