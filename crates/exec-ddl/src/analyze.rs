//! ANALYZE: collects the statistics of tables for the planner. Also VACUUM.

use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Severity;
use exec_state::observation::counters::Analysis;
use exec_state::transaction::analyzer::Analyzer;
use sql::statement::Maintained;
use system_views::CounterReport;

use super::Ddl;

impl Ddl<'_> {
    /// ANALYZE.
    pub(super) async fn analyze(&mut self, named: &Maintained) -> Result<()> {
        let tables = self.maintained(named, "analyze");
        let counted = self.counted(&tables).await;
        self.analyze_tables(tables, &counted).await
    }

    /// VACUUM: sweeps the tables and their indexes. Garbage collection removes the old versions later.
    pub(super) async fn vacuum(&mut self, named: &Maintained, analyze: bool) -> Result<()> {
        let tables = self.maintained(named, "vacuum");
        let spans: Vec<base::Span> = tables.iter().flat_map(|table| table.spans().to_vec()).collect();
        for node in self.node.ranges.sweep(&spans).await {
            let warning = Error::new(
                sqlstate::WARNING,
                format!("VACUUM has not finished at node {}", node.0),
            )
            .detail("The node is busy with compactions, cannot write, or does not answer.")
            .hint("Scans there may be slower until the node sweeps by itself. You can repeat VACUUM later.");
            self.shared.notice(Severity::Warning, warning);
        }
        let counted = self.counted(&tables).await;
        tables.iter().for_each(|table| self.node.note_vacuum(table, &counted));
        if analyze { self.analyze_tables(tables, &counted).await } else { Ok(()) }
    }

    /// The tables that the current user may maintain. There is a warning for each other relation.
    fn maintained(&self, named: &Maintained, verb: &str) -> Vec<Arc<TableDescriptor>> {
        let skip = |name: &str, why: String| {
            let message = format!("skipping \"{name}\" --- {why}");
            self.shared.notice(Severity::Warning, Error::new(sqlstate::WARNING, message));
        };
        for name in &named.skipped {
            skip(name, format!("cannot {verb} non-tables or special system tables"));
        }
        let mut tables = named.tables.clone().unwrap_or_else(|| {
            self.catalog()
                .tables(self.database())
                .filter(|t| t.kind == RelationKind::Table)
                .filter(|t| !self.is_temporary(t.schema) || Some(t.schema) == self.shared.temporary())
                .cloned()
                .collect()
        });
        let rights = self.rights();
        tables.retain(|table| {
            let is_owner =
                rights.require_maintainer(table.id).or_else(|_| rights.require_owner(table.database)).is_ok();
            if !is_owner {
                skip(&table.name, format!("only table or database owner can {verb} it"));
            }
            is_owner
        });
        tables
    }

    /// The counters of all nodes, with those of this transaction.
    async fn counted(&mut self, tables: &[Arc<TableDescriptor>]) -> CounterReport {
        let (node, catalog) = (self.node, self.tx.catalog.clone());
        let mut all = node.table_counters(tables, &catalog).await;
        for (id, counts) in self.shared.counters.of_transaction().counts {
            all.counts.entry(id).or_default().add(&counts);
        }
        all
    }

    async fn analyze_tables(
        &mut self,
        tables: Vec<Arc<TableDescriptor>>,
        counted: &CounterReport,
    ) -> Result<()> {
        for table in tables {
            let mut cx = self.cx();
            let layout = cx.layout(&table)?;
            let session = cx.session().clone();
            let analyzer = Analyzer {
                node: cx.node,
                catalog: &session.catalog,
                memory: &cx.state.memory,
                counted,
                session: Some(&*session),
            };
            let mut statistics = analyzer.statistics(&mut cx.tx, &table, &layout.primary).await?;
            statistics.taken = self.node.env.clock().wall();
            self.node.note_analysis(&table, Analysis::Statement, statistics.rows, counted);
            self.tx.put_statistics(table.id, statistics)?;
        }
        Ok(())
    }
}
