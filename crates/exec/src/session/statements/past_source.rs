//! INSERT … SELECT, CREATE TABLE AS and SELECT INTO whose query has AS OF SYSTEM TIME.
//!
//! The statement is bound in two parts. Its query is bound like any other that reads the past, with the catalog of that
//! time. The rest is bound in the present, and reads the rows of the query as a trigger reads a transition table.

use std::sync::Arc;

use catalog::Snapshot;
use datum::{Batch, ColumnType, Datum, Error, Result};
use exec_operators::PastQuery;
use exec_state::session::TransitionTable;
use proto::BoxFuture;
use sql::Parsed;

use crate::session::Session;
use crate::session::portal::{Bound, Prepared};

/// No statement can name this table.
const SOURCE: &str = "";

impl Session {
    /// Binds such a statement. With the values of its parameters, it is about to run.
    pub(in crate::session) fn bind_with_past_source<'a>(
        &'a mut self,
        prepared: &'a Prepared,
        params: Option<&'a [Datum]>,
    ) -> BoxFuture<'a, Result<Arc<Bound>>> {
        Box::pin(self.bind_in_two_parts(prepared, params))
    }

    /// Whether the statement that is being bound reads the rows of such a query.
    pub(in crate::session) fn is_binding_past_source(&self) -> bool {
        self.nesting.tables.iter().any(|table| table.name == SOURCE)
    }

    async fn bind_in_two_parts(
        &mut self,
        prepared: &Prepared,
        params: Option<&[Datum]>,
    ) -> Result<Arc<Bound>> {
        let parts = prepared.parsed.as_ref().and_then(|parsed| Some((parsed, parsed.past_source()?)));
        let (parsed, query) =
            parts.ok_or_else(|| Error::internal("a statement has no source in the past"))?;
        if prepared.simple {
            parsed.refuse_params()?;
        }
        let known = |bound: &Bound| bound.params.iter().copied().map(Some).collect::<Vec<_>>();
        let hints = prepared.last_bound().map_or_else(|| prepared.hints.clone(), |bound| known(&bound));
        self.enter_block();
        self.ensure_tx().await?;
        let source = self.bind_source(query, hints, params).await;
        self.leave_as_of(None);
        let (source, past) = source?;

        let present = self.session_catalog().snapshot;
        let fields = source.fields.clone().unwrap_or_default();
        fields
            .iter()
            .try_for_each(|it| require_same_type(it.ty, &past.session.catalog.snapshot, &present))?;
        let names: Vec<&str> = fields.iter().map(|field| field.name.as_str()).collect();
        let columns = fields.iter().enumerate().map(|(at, field)| (at.to_string(), field.ty)).collect();
        let rest = Prepared::new(Some(parsed.reading_from(SOURCE, &names)), known(&source), String::new());
        let rows = Arc::new(Batch::new(names.len()));
        let table = TransitionTable { name: SOURCE.to_owned(), columns, rows };
        let outer_tables = std::mem::replace(&mut self.nesting.tables, vec![table]);
        let bound = self.bind_here(&rest).await;
        self.nesting.tables = outer_tables;
        drop(rest);

        let mut bound = Arc::into_inner(bound?).ok_or_else(|| Error::internal("a new binding is shared"))?;
        bound.denied = bound.denied.or_else(|| source.denied.clone());
        bound.past.clone_from(&source.past);
        bound.objects.add_source(&source.objects);
        prepared.check_fields(&bound)?;
        let bound = Arc::new(bound);
        prepared.keep(&bound);
        if params.is_some() {
            self.past_source = Some(Arc::new(past));
        }
        Ok(bound)
    }

    /// Binds the query in a transaction of its time, which [`Session::leave_as_of`] ends.
    async fn bind_source(
        &mut self,
        query: Parsed,
        hints: Vec<Option<datum::Type>>,
        params: Option<&[Datum]>,
    ) -> Result<(Arc<Bound>, PastQuery)> {
        let prepared = Prepared::new(Some(query), hints, String::new());
        match params {
            Some(params) => {
                if let Some(moment) = self.moment(&prepared, params)? {
                    self.begin_as_of(moment, &prepared, Some(params)).await?;
                }
            }
            None => self.enter_as_of_if_known(&prepared).await?,
        }
        let bound = self.bind_here(&prepared).await?;
        let query = bound.query.clone().filter(|query| !query.writes);
        let query =
            query.ok_or_else(|| Error::unsupported("a query AS OF SYSTEM TIME that writes or locks"))?;
        self.check_rows_are_kept(&query).await?;
        let read_ts = self.parts()?.0.read_ts();
        Ok((bound, PastQuery { read_ts, query, session: self.statement_session() }))
    }
}

/// A value of the past can be stored only if its type still has the same definition.
fn require_same_type(ty: ColumnType, past: &Snapshot, present: &Snapshot) -> Result<()> {
    let Some(id) = catalog::user_type_id(ty) else { return Ok(()) };
    let columns = |catalog: &Snapshot| {
        catalog.table_by_id(id).map(|table| table.columns.iter().map(|it| (it.id, it.ty)).collect::<Vec<_>>())
    };
    if past.type_by_id(id) == present.type_by_id(id) && columns(past) == columns(present) {
        let parts = past.type_by_id(id).map(|found| found.kind.parts()).unwrap_or_default();
        let fields = columns(past).into_iter().flatten().map(|(_, ty)| ty);
        return parts.into_iter().chain(fields).try_for_each(|part| require_same_type(part, past, present));
    }
    Err(Error::unsupported(format!(
        "storing values of the past whose type {} has changed",
        past.type_name(ty)
    ))
    .hint("Cast the column to text."))
}
