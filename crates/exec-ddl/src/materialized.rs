//! REFRESH MATERIALIZED VIEW: the result of the query goes to a new storage, which replaces the old one.

use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use exec_operators::dml::RowWriter;
use exec_operators::dml::existing_rows::contains_nulls;
use exec_operators::{Operator as _, PastQuery, PastScan, Running};
use exec_state::session::FixedRole;
use exec_state::transaction::table_locks::Mode;
use proto::BoxFuture;
use sql::plan::Query;
use sql::statement::Refresh;

use super::Ddl;

impl Ddl<'_> {
    /// REFRESH MATERIALIZED VIEW. Other sessions read the old rows until the commit, with or without CONCURRENTLY.
    /// `past` is its query, if that runs outside of the transaction.
    pub fn refresh_view<'a>(
        &'a mut self,
        refresh: &'a Refresh,
        past: Option<PastQuery>,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let old = self.table(refresh.view.id)?;
            if refresh.concurrently {
                self.check_concurrently(&old, refresh.with_data)?;
            }
            let mut new = (*old).clone();
            new.storage_id = self.next_id().await?.0;
            if let Some(view) = &mut new.materialized {
                view.is_populated = refresh.with_data;
            }
            let new = self.put_table(new)?;
            self.discard_all(old.spans());
            if refresh.with_data {
                self.fill_from(&new, Arc::new(refresh.query.clone()), past)
                    .await
                    .map_err(exec_operators::dml::existing_rows::as_existing_duplicate)?;
            }
            Ok(())
        })
    }

    /// PostgreSQL's conditions for CONCURRENTLY.
    fn check_concurrently(&self, view: &TableDescriptor, with_data: bool) -> Result<()> {
        if view.is_unpopulated() {
            let message = "CONCURRENTLY cannot be used when the materialized view is not populated";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        if !with_data {
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                "CONCURRENTLY and WITH NO DATA options cannot be used together",
            ));
        }
        let is_key = |index: &IndexDescriptor| {
            index.unique && index.predicate.is_none() && layout::key_columns(index).len() == index.keys.len()
        };
        if view.indexes.iter().skip(1).any(is_key) {
            return Ok(());
        }
        let schema = self.catalog().schema_by_id(view.schema).map_or("", |schema| &schema.name);
        let message = format!(
            "cannot refresh materialized view \"{}\" concurrently",
            sql::deparse::qualified(schema, &view.name)
        );
        Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message).hint(
            "Create a unique index with no WHERE clause on one or more columns of the materialized view.",
        ))
    }

    /// Inserts the result of a query into a table with a hidden key. Returns the number of rows.
    pub(super) async fn fill(&mut self, table: &Arc<TableDescriptor>, query: Arc<Query>) -> Result<u64> {
        // The same restrictions as in REFRESH, so that no view is created that cannot be refreshed.
        let _role = table.materialized.is_some().then(|| FixedRole::current(self.shared).restricted());
        if self.tx.catalog.is_publishable(table) {
            // Nobody else can lock the new table. But a first replication slot finds the writers to wait for by their locks.
            self.shared.table_locks.note(&[(table.id.0, Mode::RowExclusive)], self.tx.read_ts());
        }
        self.fill_from(table, query, None).await
    }

    async fn fill_from(
        &mut self,
        table: &Arc<TableDescriptor>,
        query: Arc<Query>,
        past: Option<PastQuery>,
    ) -> Result<u64> {
        self.refresh();
        self.tx.add_table_reads(&query.depends_on);
        let mut running = Running::new(query);
        let mut past = past.map(|past| PastScan::new(&past, &self.state));
        let mut cx = self.cx();
        let writer = RowWriter::new(table, &cx)?;
        let hidden_region = table.region_ordinal().filter(|at| table.columns[*at].hidden);
        let region = hidden_region
            .and_then(|_| cx.session().home_region())
            .map(|home| Datum::Int8(catalog::Region::rank(home)));
        let mut count = 0;
        loop {
            let next = match &mut past {
                Some(past) => past.next(&mut cx).await?,
                None => running.next(&mut cx).await?,
            };
            let Some(mut batch) = next else { return Ok(count) };
            let width = batch.width() + usize::from(region.is_some()) + 1;
            let mut rows = datum::Batch::with_capacity(width, batch.len());
            for at in 0..batch.len() {
                let values = batch.row_mut(at).iter_mut().map(std::mem::take);
                rows.push(values.chain(region.clone()).chain([Datum::Null]));
                writer.complete(rows.row_mut(at), &cx);
            }
            if let Some(at) = table.sharding.and_then(|sharding| table.column_ordinal(sharding.column))
                && rows.rows().any(|row| row[at].is_null())
            {
                return Err(contains_nulls(table, &table.columns[at].name, &cx));
            }
            let all: Vec<&[Datum]> = rows.rows().collect();
            writer.insert(&all, &mut cx).await?;
            count += all.len() as u64;
        }
    }
}
