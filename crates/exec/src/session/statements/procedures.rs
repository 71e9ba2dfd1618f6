//! CALL and DO. They run in the session itself, so the routine can end the transaction if it is the statement's own.

use std::sync::Arc;

use catalog::{Language, RoutineDescriptor};
use datum::{Batch, Datum, Error, Result, Type};
use exec_operators::eval_rows;
use exec_state::session::Invocation;
use sql::statement::Call;
use sql_eval::Expr;

use crate::routines::call::{invocation, invoke};
use crate::session::{Block, Session};

impl Session {
    /// CALL. Returns the row of the OUT parameters, if the procedure has any.
    pub(in crate::session) async fn call_procedure(
        &mut self,
        call: &Call,
        params: Arc<[Datum]>,
    ) -> Result<Option<Batch>> {
        let (args, types) = (self.evaluate(&call.args, params).await?, call.args.iter().map(Expr::ty));
        let invocation = invocation(&self.statement_session(), &args, &types.collect::<Vec<Type>>())?;
        let values = self.run_routine(&invocation).await?;
        let Some(columns) = &call.columns else { return Ok(None) };
        let mut rows = Batch::new(columns.len());
        match values.first() {
            Some(Datum::Record(row)) if row.fields.len() == columns.len() => rows.push_row(&row.fields),
            _ => return Err(Error::internal("procedure returned null record")),
        }
        Ok(Some(rows))
    }

    /// DO.
    pub(in crate::session) async fn run_block(&mut self, block: &Arc<RoutineDescriptor>) -> Result<()> {
        let invocation = Invocation {
            routine: block.clone(),
            args: Vec::new(),
            types: Vec::new(),
            result: Type::Void,
            columns: None,
            trigger: None,
            semantics: datum::semantics::Semantics::Current,
            collation: None,
        };
        self.run_routine(&invocation).await.map(drop)
    }

    /// Runs the statements inside of CREATE SCHEMA as the schema's owner, with the schema first in the search path.
    pub(in crate::session) async fn create_schema_elements(
        &mut self,
        schema: &str,
        owner: Option<&str>,
        elements: &[String],
    ) -> Result<()> {
        let mut block = RoutineDescriptor::new("CREATE SCHEMA", Language::Sql, elements.join(";"));
        let path = self.shared.settings().get("search_path").filter(|path| !path.trim().is_empty());
        let path = [catalog::names::quote(schema)].into_iter().chain(path).collect::<Vec<_>>().join(", ");
        block.settings.push(("search_path".to_owned(), path));
        if let Some(owner) = owner {
            (block.security_definer, block.owner) = (true, owner.to_owned());
        }
        self.run_block(&Arc::new(block)).await
    }

    /// After CREATE EXTENSION: runs the script of pg_cron as the owner of its schema, if that extension is new.
    pub(in crate::session) async fn create_cron_members(&mut self) -> Result<()> {
        let (database, catalog) = (self.shared.database, self.parts()?.0.catalog.clone());
        let extension = catalog.extension(database, datum::extensions::PG_CRON.name);
        let schema = extension.and_then(|extension| catalog.schema_by_id(extension.schema));
        let Some(schema) = schema.filter(|_| catalog.cron(database).is_none()) else { return Ok(()) };
        let mut block = RoutineDescriptor::new("CREATE EXTENSION", Language::Sql, catalog::cron::SCRIPT);
        block.settings.push(("search_path".to_owned(), "pg_catalog, pg_temp".to_owned()));
        (block.security_definer, block.owner) = (true, schema.owner.clone());
        self.run_block(&Arc::new(block)).await
    }

    async fn run_routine(&mut self, call: &Invocation<'_>) -> Result<Vec<Datum>> {
        if self.nesting.depth == 0 {
            let is_alone = self.queue.is_empty() && self.tx.as_ref().is_some_and(|tx| tx.statements == 0);
            self.nesting.may_commit = self.block == Block::Implicit && is_alone;
        }
        invoke(self, call).await
    }

    /// The values of expressions without columns.
    pub(crate) async fn evaluate(&mut self, exprs: &[Expr], params: Arc<[Datum]>) -> Result<Vec<Datum>> {
        let mut state = self.statement_state(params)?;
        let mut cx = self.cx(&mut state)?;
        let values =
            eval_rows(&mut cx, |eval| exprs.iter().map(|expr| expr.eval(&[], eval)).collect()).await?;
        cx.keep_notifications();
        Ok(values)
    }
}
