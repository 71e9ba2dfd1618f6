//! Keeps statistics objects in step with their tables, and copies them for LIKE.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::generated_names::{choose, joined};
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Severity;
use exec_state::basics::expressions;

use super::Ddl;

/// The largest value of SET STATISTICS.
const TARGET_MAX: u32 = 10_000;

impl Ddl<'_> {
    /// The statistics objects of a table. A new one from another transaction is a conflict.
    pub(super) fn statistics_objects(&self, table: DescriptorId) -> Vec<Arc<AuxiliaryDescriptor>> {
        let _search = self.catalog().search(table);
        self.catalog().statistics_objects(table)
    }

    /// The table of a statistics object.
    pub(super) fn table_of_statistics(&self, id: DescriptorId) -> Option<DescriptorId> {
        Some(self.catalog().auxiliary(id)?.statistics()?.table)
    }

    pub(super) fn put_statistics_object(
        &mut self,
        object: &AuxiliaryDescriptor,
        definition: StatisticsDefinition,
    ) -> Result<()> {
        let new = AuxiliaryDescriptor { definition: Auxiliary::Statistics(definition), ..object.clone() };
        self.put(new.id, Descriptor::Auxiliary(Arc::new(new)))
    }

    pub(super) fn limit_statistics_target(&self, definition: &mut StatisticsDefinition) {
        if definition.target > Some(TARGET_MAX) {
            definition.target = Some(TARGET_MAX);
            let message = format!("lowering statistics target to {TARGET_MAX}");
            self.shared.notice(Severity::Warning, Error::new(sqlstate::INVALID_PARAMETER_VALUE, message));
        }
    }

    /// After a statement: follows the columns that it has dropped, renamed or given another type. Its writes begin at
    /// position `first` of the transaction's.
    pub(super) fn follow_statistics(&mut self, before: &SessionCatalog, first: usize) -> Result<()> {
        let written: BTreeSet<DescriptorId> =
            self.tx.written_descriptors().iter().skip(first).copied().collect();
        for old in written.into_iter().filter_map(|id| before.snapshot.table_by_id(id)) {
            let Some(new) = self.catalog().table_by_id(old.id).cloned() else { continue };
            let is_kept = |was: &ColumnDescriptor| {
                new.columns.iter().any(|is| is.id == was.id && is.name == was.name && is.ty == was.ty)
            };
            let changed: Vec<ColumnId> =
                old.columns.iter().filter(|it| !is_kept(it)).map(|it| it.id).collect();
            if changed.is_empty() {
                continue;
            }
            // A statement that renames a column does nothing else, so the columns keep their positions.
            let is_renamed =
                |was: &ColumnDescriptor| new.columns.iter().any(|is| is.id == was.id && is.name != was.name);
            let written_for = if old.columns.iter().any(is_renamed) { old } else { &new };
            for object in self.statistics_objects(old.id) {
                let Some(mut definition) = object.statistics().cloned() else { continue };
                if definition.read_columns().any(|id| new.column_ordinal(id).is_none()) {
                    self.remove(object.id)?;
                } else if definition.reads.iter().any(|id| changed.contains(id)) {
                    for text in &mut definition.expressions {
                        let bound = expressions::over_table(text, written_for, before)?;
                        *text = expressions::rewritten(text, &bound, &new);
                    }
                    self.put_statistics_object(&object, definition)?;
                }
            }
        }
        Ok(())
    }

    /// LIKE … INCLUDING STATISTICS.
    pub(super) async fn copy_statistics(
        &mut self,
        source: &TableDescriptor,
        table: DescriptorId,
        with_comments: bool,
    ) -> Result<()> {
        let table = self.table(table)?;
        let own = |ids: &[ColumnId]| -> Option<Vec<ColumnId>> {
            let mut own = ids.iter().map(|id| table.same_column(source, *id)).collect::<Option<Vec<_>>>()?;
            own.sort_unstable();
            Some(own)
        };
        for object in self.statistics_objects(source.id) {
            let Some(old) = object.statistics() else { continue };
            // Hidden columns are not copied.
            let (Some(columns), Some(reads)) = (own(&old.columns), own(&old.reads)) else { continue };
            let name = self.name_of_copy(&table, &columns, old.expressions.len());
            let id = self.next_id().await?;
            let (schema, owner) = (Some(table.schema), self.user());
            let copy = AuxiliaryDescriptor { id, schema, name, owner, ..(*object).clone() };
            let definition =
                StatisticsDefinition { table: table.id, columns, reads, target: None, ..old.clone() };
            self.put_statistics_object(&copy, definition)?;
            let comment = self.catalog().comment(object.id).map(|(_, text)| text.to_owned());
            if let Some(text) = comment.filter(|_| with_comments) {
                self.set_comment(id, Some(&text)).await?;
            }
        }
        Ok(())
    }

    fn name_of_copy(&self, table: &TableDescriptor, columns: &[ColumnId], expressions: usize) -> String {
        let named = table.columns.iter().filter(|it| columns.contains(&it.id)).map(|it| it.name.clone());
        let words: Vec<String> = named.chain(std::iter::repeat_n("expr".to_owned(), expressions)).collect();
        choose(&table.name, joined(&words).as_deref(), "stat", |name| {
            let named = self.catalog().auxiliaries(table.database, AuxiliaryKind::Statistics, Some(name));
            named.iter().any(|it| it.schema == Some(table.schema))
        })
    }
}
