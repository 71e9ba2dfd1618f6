//! EXPLAIN: finds the plan, and with ANALYZE runs and measures it.

use std::sync::Arc;
use std::time::Duration;

use base::read_sources::ReadSources;
use datum::{Batch, Error, FormatSettings, Result};
use exec_operators::Running;
use exec_operators::dml::commutative::Way;
use exec_operators::explain::render;
use exec_state::session::settings;
use proto::ScanCounter;
use sql::Statement;
use sql::explain::ReadCounts;
use sql::plan::Query;
use sql::statement::{Explain, Serialization};

use crate::session::Session;
use crate::session::portal::Portal;

impl Session {
    /// Adds what the binder does not know to an EXPLAIN that has just been bound.
    pub(in crate::session) fn complete_explain(&self, explain: &mut Explain, planning: Duration) {
        explain.extras.planning = planning;
        if let Some(shown) = &mut explain.extras.settings {
            let settings = self.shared.settings();
            let is_default =
                |name: &str, value: &str| settings::definition(name).is_none_or(|it| it.default == value);
            shown.extend(
                settings
                    .all()
                    .into_iter()
                    .filter(|(name, value, _)| affects_plans(name) && !is_default(name, value))
                    .map(|(name, value, _)| (name, value)),
            );
        }
    }

    /// Runs EXPLAIN, and returns its lines.
    pub(in crate::session) async fn explain(
        &mut self,
        explain: &Explain,
        portal: &mut Portal,
    ) -> Result<Vec<String>> {
        let shows_reads = explain.analyze && (explain.summary || explain.buffers);
        let counter = (shows_reads && self.may_see_dead_entries()).then(ScanCounter::default);
        ReadSources::begin_count(self.node.coordinator.node());
        ScanCounter::scope(counter, Box::pin(self.explain_lines(explain, portal))).await
    }

    /// Dead entries within a condition on a key show the values that were masked or deleted before a GRANT. So only a
    /// role that may see keys, as the bounds of ranges, gets them, and only if no policy hides rows from it. The tables of
    /// the plan are not enough for that: functions, triggers and foreign keys scan others.
    fn may_see_dead_entries(&mut self) -> bool {
        let (catalog, rights) = self.catalog_and_rights();
        let user = &rights.user;
        let mut tables = catalog.snapshot.tables(self.shared.database);
        user.has_role(catalog::system::READ_ALL_STATS)
            && (user.role.superuser || tables.all(|table| rights.policies(user, table.id).is_none()))
    }

    async fn explain_lines(&mut self, explain: &Explain, portal: &mut Portal) -> Result<Vec<String>> {
        let mut params = portal.params.clone();
        let query: Arc<Query> = match &explain.statement {
            Statement::Query(query) => Arc::new((**query).clone()),
            Statement::CreateTableAs(create) => Arc::new(create.query.clone()),
            Statement::DeclareCursor { query, .. } => Arc::new((**query).clone()),
            Statement::Execute { name, args } => {
                let (target, values) = self.execute_target(name, args, &params).await?;
                if explain.analyze && (target.reads_as_of() || target.has_past_source()) {
                    return Err(Error::unsupported("EXPLAIN ANALYZE of EXECUTE with AS OF SYSTEM TIME"));
                }
                if args.table_from(target.parsed.as_ref())?.is_some() && explain.analyze {
                    return Err(Error::unsupported("EXPLAIN ANALYZE of CREATE TABLE AS EXECUTE"));
                }
                params = values;
                let bound = Box::pin(self.bind_prepared(&target)).await?;
                let bound = self.bind_partitions(&bound, &params)?.unwrap_or(bound);
                self.trail.explained = Some(bound.clone());
                bound.check_privileges()?;
                self.check_past_lookups(&bound)?;
                match explain.analyze {
                    true => self.lock_weakly_to_run(&bound).await?,
                    false => self.guard_tables(&bound).await?,
                }
                bound.query.clone().ok_or_else(|| Error::unsupported("EXPLAIN of this statement"))?
            }
            _ => return Err(Error::unsupported("EXPLAIN of this statement")),
        };
        let mut state = self.statement_state(params.clone())?;
        let query = match &explain.statement {
            Statement::CreateTableAs(_) => query,
            _ if explain.extras.is_generic => query,
            _ => self.plan_for(query, &Default::default(), &state)?,
        };
        let way = match self.tx.is_some() && !explain.extras.is_generic {
            true => Way::of(&query, &self.cx(&mut state)?)?,
            false => None,
        };
        if !explain.analyze {
            return render(explain, &query, None, way, None);
        }
        let reads = self.read_counts();
        if matches!(explain.statement, Statement::CreateTableAs(_)) {
            let clock = self.node.env.clock().clone();
            let mut ddl = self.ddl_context(&explain.statement, params).await?;
            ddl.state.profile = Some(Default::default());
            let before = clock.monotonic();
            ddl.run_explained(&explain.statement, query.clone()).await?;
            let (profile, took) =
                (ddl.state.profile.take().unwrap_or_default(), clock.monotonic().saturating_sub(before));
            drop(ddl);
            let reads = self.read_counts().since(reads);
            return render(explain, &query, Some((&profile, took, reads)), None, None);
        }
        state.profile = Some(Default::default());
        let clock = self.node.env.clock().clone();
        let before = clock.monotonic();
        let mut running = Running::new(query.clone());
        let mut cx = self.cx(&mut state)?;
        let deferred = cx.tx.writes.deferred_updates;
        let mut serialized = (Duration::ZERO, 0);
        while let Some(rows) = running.next(&mut cx).await? {
            if let Some(format) = explain.extras.serialize {
                let began = clock.monotonic();
                serialized.1 += serialize(&rows, &query, format, &cx.state.session.format)?;
                serialized.0 += clock.monotonic().saturating_sub(began);
            }
        }
        let took = clock.monotonic().saturating_sub(before);
        let way = way.map(|way| way.taken(cx.tx.writes.deferred_updates > deferred));
        let profile = state.profile.take().unwrap_or_default();
        render(
            explain,
            &query,
            Some((&profile, took, self.read_counts().since(reads))),
            way,
            explain.extras.serialize.map(|_| serialized),
        )
    }

    /// The rows that the transaction has read so far, the dead entries and the reads of the statement, and the round trips
    /// of the session.
    fn read_counts(&self) -> ReadCounts {
        let rows = self.tx.as_ref().map_or(0, |tx| tx.txn().rows_read());
        let answers = ReadSources::current_counts();
        ReadCounts {
            rows,
            cached_rows: ScanCounter::current_cached_rows(),
            dead_entries: ScanCounter::current_dead_entries(),
            round_trips: self.shared.round_trips.count(),
            far_round_trips: self.shared.round_trips.far_count(),
            local_reads: answers.local,
            remote_reads: answers.remote,
        }
    }
}

fn affects_plans(setting: &str) -> bool {
    setting.starts_with("enable_")
        || setting.ends_with("_collapse_limit")
        || matches!(setting, "plan_cache_mode" | "search_path" | "work_mem")
}

/// Converts rows as for a client. Returns the bytes of their messages, without the headers.
fn serialize(rows: &Batch, query: &Query, format: Serialization, settings: &FormatSettings) -> Result<u64> {
    let (mut total, mut bytes) = (0, Vec::new());
    for row in rows.rows() {
        bytes.clear();
        for (value, column) in row.iter().zip(&query.root.columns).filter(|(value, _)| !value.is_null()) {
            match format {
                Serialization::Text => datum::text::to_text(value, column.ty.ty, settings, &mut bytes),
                Serialization::Binary => datum::binary::to_binary(value, column.ty.ty, &mut bytes)?,
            }
        }
        total += (2 + 4 * row.len() + bytes.len()) as u64;
    }
    Ok(total)
}
