//! What publications send of a table, and which changes they forbid. The rules are PostgreSQL 15's.

use std::sync::Arc;

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::Snapshot;
use crate::descriptor::*;

/// How the changes of a table are sent to the subscriber of some publications.
#[derive(Clone, Debug)]
pub struct Published {
    /// The table whose name and columns they have: itself, or an ancestor with `publish_via_partition_root`.
    pub target: Arc<TableDescriptor>,
    /// The columns of the target that are sent, in ascending order. `None`: all.
    pub columns: Option<Vec<ColumnId>>,
    /// Whether "all" includes generated columns.
    pub sends_generated: bool,
    /// The inserts that are sent. `None`: the action is not published.
    pub insert: Option<RowFilter>,
    /// The same for updates.
    pub update: Option<RowFilter>,
    /// The same for deletes.
    pub delete: Option<RowFilter>,
    /// Whether its TRUNCATE is sent. That of a partition with another target never is.
    pub truncate: bool,
}

/// The rows of which an action is sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RowFilter {
    /// All.
    All,
    /// Those for which one of these stored expressions over the target is true.
    AnyOf(Vec<String>),
}

/// A change that names its row by the replica identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyedChange {
    /// UPDATE
    Update,
    /// DELETE
    Delete,
}

/// How one publication covers a table.
struct Coverage<'a> {
    publication: &'a PublicationDescriptor,
    target: &'a Arc<TableDescriptor>,
    /// How many levels the target lies above the table.
    level: usize,
}

impl<'a> Coverage<'a> {
    fn member(&self) -> Option<&'a PublicationMember> {
        self.publication.tables.get(&self.target.id)
    }

    /// The schema of a table is published with all of its rows.
    fn filter(&self) -> Option<&'a String> {
        self.member()?.filter.as_ref().filter(|_| !self.publication.schemas.contains_key(&self.target.schema))
    }

    /// A column list goes before the option.
    fn sends_generated(&self) -> bool {
        self.publication.sends_generated
            && self.member().is_none_or(|member| member.columns.is_none())
            && self.target.columns.iter().any(|column| matches!(column.generated, Generated::Stored { .. }))
    }

    /// A list of all columns is the same as none.
    fn columns(&self) -> Option<&'a Vec<ColumnId>> {
        let is_sent = |column: &&ColumnDescriptor| {
            !column.hidden && !matches!(column.generated, Generated::Stored { .. })
        };
        let count = self.target.columns.iter().filter(is_sent).count();
        self.member()?.columns.as_ref().filter(|columns| columns.len() != count)
    }
}

impl Snapshot {
    /// Whether it is a table that is neither temporary nor a materialized view.
    pub fn is_publishable(&self, table: &TableDescriptor) -> bool {
        let is_permanent = self.schema_by_id(table.schema).is_some_and(|schema| schema.temporary.is_none());
        table.kind == RelationKind::Table && table.materialized.is_none() && is_permanent
    }

    /// Whether the writers of a database note the order of their changes.
    pub fn change_order(&self, database: DescriptorId) -> ChangeOrder {
        self.database_by_id(database).map_or(ChangeOrder::Net, |database| database.change_order)
    }

    /// Whether it is one of the [`Snapshot::published_tables`].
    pub fn is_published(&self, table: &Arc<TableDescriptor>, names: &[String]) -> bool {
        let mut publications = names.iter().filter_map(|name| self.publication(table.database, name));
        publications.any(|it| self.coverage(it, table).is_some())
    }

    /// Each table that these publications cover, by id: also partitions and partitioned tables. Unknown names are skipped.
    pub fn published_tables(&self, database: DescriptorId, names: &[String]) -> Vec<Arc<TableDescriptor>> {
        let publications: Vec<_> = names.iter().filter_map(|name| self.publication(database, name)).collect();
        let tables = self.tables(database);
        tables
            .filter(|table| publications.iter().any(|it| self.coverage(it, table).is_some()))
            .cloned()
            .collect()
    }

    /// The tables under whose names a publication sends rows, which are those of pg_publication_tables.
    pub fn publication_targets(&self, publication: &PublicationDescriptor) -> Vec<&Arc<TableDescriptor>> {
        let is_target = |table: &&Arc<TableDescriptor>| {
            (publication.via_root || !table.is_partitioned())
                && self.coverage(publication, table).is_some_and(|coverage| coverage.level == 0)
        };
        self.tables(publication.database).filter(is_target).collect()
    }

    /// How these publications send the changes of a table, if they do. Unknown names are skipped.
    ///
    /// # Errors
    /// 0A000 if they have different column lists for it.
    pub fn published_as(&self, table: &Arc<TableDescriptor>, names: &[String]) -> Result<Option<Published>> {
        let all: Vec<Coverage<'_>> = names
            .iter()
            .filter_map(|name| self.publication(table.database, name))
            .filter(|publication| publication.via_root || !table.is_partitioned())
            .filter_map(|publication| self.coverage(publication, table))
            .collect();
        // The actions of all count, but only those with the highest target choose rows and columns.
        let Some(highest) = all.iter().max_by_key(|coverage| coverage.level) else { return Ok(None) };
        let deciding: Vec<&Coverage<'_>> = all.iter().filter(|it| it.level == highest.level).collect();
        if deciding.iter().any(|coverage| {
            coverage.columns() != highest.columns() || coverage.sends_generated() != highest.sends_generated()
        }) {
            let schema = self.schema_by_id(highest.target.schema).map_or("", |schema| schema.name.as_str());
            let name = &highest.target.name;
            let message = format!(
                "cannot use different column lists for table \"{schema}.{name}\" in different publications"
            );
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        let rows = |has: fn(PublishedActions) -> bool| {
            let own = deciding.iter().filter(|coverage| has(coverage.publication.actions));
            let filters: Option<Vec<String>> = own.map(|coverage| coverage.filter().cloned()).collect();
            let filter =
                filters.filter(|filters| !filters.is_empty()).map_or(RowFilter::All, RowFilter::AnyOf);
            all.iter().any(|coverage| has(coverage.publication.actions)).then_some(filter)
        };
        Ok(Some(Published {
            target: highest.target.clone(),
            columns: highest.columns().cloned(),
            sends_generated: highest.sends_generated(),
            insert: rows(|actions| actions.insert),
            update: rows(|actions| actions.update),
            delete: rows(|actions| actions.delete),
            truncate: highest.level == 0 && all.iter().any(|coverage| coverage.publication.actions.truncate),
        }))
    }

    /// Checks that all subscribers of a table can be told which row a change means.
    ///
    /// # Errors
    /// 55000 if it has no replica identity. 42P10 if a row filter reads other columns, or a column list lacks one of them.
    pub fn check_replica_identity(&self, table: &Arc<TableDescriptor>, change: KeyedChange) -> Result<()> {
        let sends = |actions: PublishedActions| match change {
            KeyedChange::Update => actions.update,
            KeyedChange::Delete => actions.delete,
        };
        let publications = self.publications(table.database).filter(|it| sends(it.actions));
        let all: Vec<Coverage<'_>> = publications.filter_map(|it| self.coverage(it, table)).collect();
        if all.is_empty() || table.is_partitioned() {
            return Ok(());
        }
        let (verb, gerund, plural) = match change {
            KeyedChange::Update => ("update", "updating", "updates"),
            KeyedChange::Delete => ("delete from", "deleting from", "deletes"),
        };
        let (identity, is_full) = (table.identity_columns(), table.replica_identity == ReplicaIdentity::Full);
        let members = || all.iter().filter_map(|coverage| Some((coverage.target, coverage.member()?)));
        let filters_by_others = members().any(|(target, member)| {
            let mut read = member.filter_columns.iter().filter_map(|id| table.same_column(target, *id));
            !is_full && read.any(|id| !identity.contains(&id))
        });
        let lists_too_few = members().any(|(target, member)| {
            let mut needed = identity.iter().filter_map(|id| target.same_column(table, *id));
            member.columns.as_ref().is_some_and(|listed| is_full || needed.any(|id| !listed.contains(&id)))
        });
        let message = || format!("cannot {verb} table \"{}\"", table.name);
        if filters_by_others {
            return Err(Error::new(sqlstate::INVALID_COLUMN_REFERENCE, message()).detail(
                "Column used in the publication WHERE expression is not part of the replica identity.",
            ));
        }
        if lists_too_few {
            return Err(Error::new(sqlstate::INVALID_COLUMN_REFERENCE, message())
                .detail("Column list used by the publication does not cover the replica identity."));
        }
        if identity.is_empty() && !is_full {
            let message =
                format!("{} because it does not have a replica identity and publishes {plural}", message());
            return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .hint(format!("To enable {gerund} the table, set REPLICA IDENTITY using ALTER TABLE.")));
        }
        Ok(())
    }

    /// A publication covers a table if it has the table or one above it. Only its list of tables has unlogged ones,
    /// and those of extensions: a subscriber with the rows of `cron.job` would run each job a second time (CR5).
    fn coverage<'a>(
        &'a self,
        publication: &'a PublicationDescriptor,
        table: &'a Arc<TableDescriptor>,
    ) -> Option<Coverage<'a>> {
        let is_ordinary = !table.is_unlogged() && self.extension_of(table.id).is_none();
        let has = |table: &TableDescriptor| {
            publication.tables.contains_key(&table.id)
                || is_ordinary && (publication.all_tables || publication.schemas.contains_key(&table.schema))
        };
        let upwards = std::iter::once(table).chain(self.partitioned_ancestors(table)).enumerate();
        let highest = upwards.filter(|(_, table)| has(table)).last()?;
        let (level, target) = if publication.via_root { highest } else { (0, table) };
        self.is_publishable(table).then_some(Coverage { publication, target, level })
    }
}
