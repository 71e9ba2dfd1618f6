//! [`Analyzer`]: collects the statistics of a table and of its statistics objects, for ANALYZE and in the background.

mod auto_analyze;
mod extended_statistics;
mod key_sample;
mod sample;
pub mod sample_source;

use std::sync::Arc;

use base::memory::Account;
use catalog::access::Rights;
use catalog::{
    AuxiliaryDescriptor, DescriptorId, SessionCatalog, TableDescriptor, TableLayout, TableStatistics,
};
use datum::error::sqlstate;
use datum::{Error, Result, RowLayout};
use proto::BoxFuture;
use sql_eval::Expr;
use system_views::{Counter, CounterReport};

use self::extended_statistics::Request;
use self::sample::Sample;
use crate::basics::api::Severity;
use crate::basics::expressions::over_table;
use crate::node::Node;
use crate::transaction::{StatementSession, Tx};

/// The lists of common values of one table take at most so much memory. Each node keeps them.
const COMMON_BYTES_MAX: usize = 1 << 20;

/// What the analysis of a table needs.
pub struct Analyzer<'a> {
    pub node: &'a Node,
    pub catalog: &'a SessionCatalog,
    pub memory: &'a Account,
    /// The counters of the tables. They decide what a sample costs, but not which rows it has.
    pub counted: &'a CounterReport,
    /// Work without a session pauses between its pages.
    pub session: Option<&'a StatementSession>,
}

impl Analyzer<'_> {
    /// The statistics of a table whose primary index has this layout. The caller sets their time.
    pub fn statistics<'a>(
        &'a self,
        tx: &'a mut Tx,
        table: &'a TableDescriptor,
        layout: &'a Arc<RowLayout>,
    ) -> BoxFuture<'a, Result<TableStatistics>> {
        Box::pin(async move {
            let snapshot = &self.catalog.snapshot;
            let (keys, objects) = self.objects(table)?;
            let sample = Sample::draw(self, tx, table, layout, &keys).await?;
            let mut statistics = sample.statistics(table);
            let mut sample = sample.into_keys();
            let mut is_restricted = snapshot.is_restricted(table);
            let members = if objects.is_empty() { Vec::new() } else { self.members(table) };
            for member in members {
                is_restricted |= snapshot.is_restricted(&member);
                let Some(own) = keys_of_member(&keys, table, &member) else { continue };
                let layout =
                    TableLayout::new(&member, |index| sql::bind_index(&member, index, self.catalog))?;
                sample.merge(Sample::draw(self, tx, &member, &layout.primary, &own).await?.into_keys())?;
            }
            for (object, positions) in &objects {
                let Some(definition) = object.statistics() else { continue };
                if let Some(error) = sample.failure(positions) {
                    self.warn(object, error);
                    continue;
                }
                let request = Request {
                    object: object.id,
                    definition,
                    positions,
                    is_inherited: table.is_partitioned() || !table.inheritance.children.is_empty(),
                    common_bytes_max: COMMON_BYTES_MAX / objects.len(),
                };
                let found = extended_statistics::collect(self, &sample, &request).await?;
                statistics.extended.extend(found.map(Arc::new));
            }
            if is_restricted {
                statistics.forget_values();
            }
            Ok(statistics)
        })
    }

    /// The rows of a table by its counters. Unlike `n_live_tup`, this never falls back on old statistics: too low a
    /// number costs less than too high a one.
    fn expected_rows(&self, table: &TableDescriptor) -> f64 {
        let count = |counter| self.counted.get(DescriptorId(table.storage_id), counter) as f64;
        count(Counter::RowsOffset) + count(Counter::Rows)
    }

    /// The different keys of all objects of a table, and each object with the positions of its keys among them.
    fn objects(
        &self,
        table: &TableDescriptor,
    ) -> Result<(Vec<Expr>, Vec<(Arc<AuxiliaryDescriptor>, Vec<usize>)>)> {
        let (mut keys, mut objects) = (Vec::<Expr>::new(), Vec::new());
        for object in self.catalog.snapshot.statistics_objects(table.id) {
            let Some(definition) = object.statistics().filter(|it| it.target != Some(0)) else { continue };
            let own = match definition.keys(table, &|text| over_table(text, table, self.catalog)) {
                Ok(own) => own,
                Err(error) => {
                    self.warn(&object, &error);
                    continue;
                }
            };
            match self.require_execute(table, &own) {
                Ok(()) => {}
                Err(error) if self.session.is_some() => return Err(error),
                Err(error) => {
                    self.warn(&object, &error);
                    continue;
                }
            }
            let mut positions = Vec::new();
            for key in own {
                let known = keys.iter().position(|known| sql::same_expr(known, &key));
                positions.push(known.unwrap_or(keys.len()));
                keys.extend(known.is_none().then_some(key));
            }
            objects.push((object, positions));
        }
        Ok((keys, objects))
    }

    /// Returns 42501 if the owner of a table may not call a function in these keys. They are evaluated without a session,
    /// so nothing else checks that.
    fn require_execute(&self, table: &TableDescriptor, keys: &[Expr]) -> Result<()> {
        let snapshot = &self.catalog.snapshot;
        let Some(owner) = snapshot.role(&table.owner) else { return Ok(()) };
        let is_enforced = self.session.map_or(self.node.config.secure, |session| session.rights.enforced);
        let rights =
            Rights::new(snapshot.clone(), None, table.database, (owner.id, &owner.name), is_enforced);
        let mut functions = Vec::new();
        keys.iter().for_each(|key| sql::functions_in(key, &mut functions));
        functions.into_iter().try_for_each(|(oid, name)| rights.require_built_in(oid, name))
    }

    /// The descendants that store rows. A temporary child of a permanent table belongs to one session.
    fn members(&self, table: &TableDescriptor) -> Vec<Arc<TableDescriptor>> {
        let snapshot = &self.catalog.snapshot;
        let is_shared = |member: &TableDescriptor| {
            member.schema == table.schema
                || snapshot.schema_by_id(member.schema).is_some_and(|schema| schema.temporary.is_none())
        };
        let mut all = snapshot.with_descendants(table.id);
        all.retain(|member| member.id != table.id && !member.is_partitioned() && is_shared(member));
        all
    }

    /// An expression that fails costs only its own object. The message of the error may have a value of a row, which
    /// the role that analyzes need not be allowed to read.
    fn warn(&self, object: &AuxiliaryDescriptor, error: &Error) {
        let Some(session) = self.session else {
            tracing::info!(object = object.id.0, code = error.code(), "cannot compute a statistics object");
            return;
        };
        let message = format!("statistics object \"{}\" could not be computed", object.name);
        let detail = format!("One of its expressions has failed with SQLSTATE {}.", error.code());
        session.shared.notice(Severity::Warning, Error::new(sqlstate::WARNING, message).detail(detail));
    }
}

/// The keys of a parent over the row of a descendant. `None` if that lacks a hidden column which they read.
fn keys_of_member(keys: &[Expr], parent: &TableDescriptor, member: &TableDescriptor) -> Option<Vec<Expr>> {
    let position = |at: u32| {
        let wanted = parent.columns.get(at as usize)?;
        let found = member.columns.iter().position(|it| it.name == wanted.name && it.hidden == wanted.hidden);
        found.map(|at| at as u32)
    };
    let has_all = keys.iter().flat_map(Expr::columns).all(|at| position(at).is_some());
    has_all.then(|| keys.iter().map(|key| key.remap_columns(&|at| position(at).unwrap_or(at))).collect())
}
