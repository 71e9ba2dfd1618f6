//! REFRESH MATERIALIZED VIEW runs as the owner of the view. Otherwise the functions in its query, which the owner has
//! chosen, would get the privileges of a superuser who refreshes it.
//!
//! With CONCURRENTLY, large sources are read outside of the transaction, so their writers cannot defeat it.

use std::sync::Arc;

use catalog::access::Rights;
use catalog::{RelationKind, SessionCatalog};
use datum::volatility::Volatility;
use datum::{Datum, Error, Result};
use exec_operators::PastQuery;
use exec_state::basics::error::from_txn;
use exec_state::node::hot_rows::ReadLocking;
use exec_state::session::FixedRole;
use exec_state::transaction::StatementSession;
use sql::statement::Refresh;
use sql::{Statement, Uses};

use crate::session::Session;

/// Binds a REFRESH again with the rights of the view's owner, and returns these too. The current user matters inside of
/// views with `security_invoker`, and for the privilege EXECUTE. `None` if the first binding holds.
pub(in crate::session) fn bind_as_owner(
    statement: &Statement,
    caller: &StatementSession,
    catalog: &SessionCatalog,
) -> Result<Option<(Statement, Uses, Arc<Rights>)>> {
    let Statement::Refresh(refresh) = statement else { return Ok(None) };
    let view = &refresh.view;
    let Some(mut owner) = caller.of_owner(view).filter(|_| refresh.with_data) else { return Ok(None) };
    let SessionCatalog { snapshot, database, temporary, .. } = catalog;
    let path = caller.shared.change_settings(|settings| settings.cached().search_path.clone());
    owner.catalog = SessionCatalog::new(snapshot.clone(), *database, &owner.user, &path, *temporary)
        .with_rights(owner.rights.clone());
    // The name that the caller has written may mean another view to the owner.
    let schema = snapshot.schema_by_id(view.schema).map_or("", |schema| &schema.name);
    let mode = if refresh.concurrently { "CONCURRENTLY " } else { "" };
    let text = format!("REFRESH MATERIALIZED VIEW {mode}{}", sql::deparse::qualified(schema, &view.name));
    let parsed = sql::parse(&text)?.pop().ok_or_else(|| Error::internal("a REFRESH has no text"))?;
    let names = sql::RoutineNames { is_qualified: true, inlines: true, ..Default::default() };
    let (statement, uses) = sql::bind_in_routine(&parsed, &owner.catalog, &owner.bind_context(&[]), &names)?;
    Ok(Some((statement, uses, owner.rights.clone())))
}

impl Session {
    /// Runs REFRESH MATERIALIZED VIEW, which is `statement`.
    pub(in crate::session) async fn refresh_as_owner(
        &mut self,
        statement: &Statement,
        refresh: &Refresh,
        params: Arc<[Datum]>,
    ) -> Result<()> {
        let ddl = self.ddl_context(statement, params.clone()).await?;
        ddl.rights().require_maintainer(refresh.view.id)?;
        let _owner = FixedRole::owner_of(
            &refresh.view,
            &ddl.state.session.shared,
            &ddl.state.session.catalog.snapshot,
        )
        .restricted();
        drop(ddl);
        let past = match self.refreshes_beside_writers(refresh).await? {
            true => self.fix_sources(refresh).await?,
            false => None,
        };
        let mut ddl = self.ddl_context(statement, params).await?;
        ddl.refresh_view(refresh, past).await
    }

    /// Whether a REFRESH reads its sources without validating them. READ COMMITTED does so by itself.
    pub(in crate::session) async fn refreshes_beside_writers(&mut self, refresh: &Refresh) -> Result<bool> {
        let is_wanted = refresh.concurrently && refresh.with_data && !refresh.query.writes;
        if !is_wanted {
            return Ok(false);
        }
        let Some(tx) = &mut self.tx else { return Ok(false) };
        // Another transaction would not see what this one has written.
        if !tx.txn().rules().validates_reads || tx.txn().has_writes() || tx.has_ddl() {
            return Ok(false);
        }
        let mut sources = Vec::new();
        for (id, _) in refresh.query.depends_on.iter().filter(|(id, _)| *id != refresh.view.id) {
            if tx.catalog.routine_by_id(*id).is_some_and(|it| it.volatility == Volatility::Volatile) {
                return Ok(false);
            }
            sources.extend(tx.catalog.with_descendants(*id));
        }
        sources.retain(|table| table.kind == RelationKind::Table && !table.is_partitioned());
        for table in sources {
            if exec_builds::is_large(tx, &table, &self.shared).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Moves the snapshot above all commits that any node has acknowledged, and returns the query at that snapshot.
    /// `None` if the snapshot cannot move.
    async fn fix_sources(&mut self, refresh: &Refresh) -> Result<Option<PastQuery>> {
        // A fixed snapshot has no uncertainty interval.
        let node = self.node.clone();
        let clock = node.coordinator.clock();
        tokio::time::sleep(clock.max_offset()).await;
        let certain = clock.wait_now().await.map_err(|error| from_txn(&error.into()))?;
        let (tx, _) = self.parts()?;
        tx.move_to_present().await?;
        let read_ts = tx.read_ts();
        if read_ts < certain {
            return Ok(None);
        }
        let mut session = self.statement_session();
        let own = Arc::get_mut(&mut session).ok_or_else(|| Error::internal("a new session is shared"))?;
        // Rows of the past cannot be locked.
        (own.read_locking, own.is_as_of) = (ReadLocking::Nothing, true);
        Ok(Some(PastQuery { read_ts, query: Arc::new(refresh.query.clone()), session }))
    }
}
