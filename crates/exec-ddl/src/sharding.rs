//! The options `distribution_column`, `shard_count`, `colocate_with` and `colocation_group`.
//!
//! Each key contains its shard, so a change of these options is a rewrite of the table. A table without a primary key
//! has the distribution column before the hidden one in the key of its rows. pg_dump relies on that: it adds the primary
//! key last.

use std::ops::RangeInclusive;

use catalog::*;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Shards};
use sql::statement::{AlterAction, AlterTable};

use super::Ddl;
use super::alter::ordinal;
use super::create::not_indexable;
use super::table_options::{OptionChange, invalid};

base::threshold! {
    /// For tests: each table with a primary key gets this many shards, by the first column of that key.
    FORCED_SHARDS: u32 = 0, Count "test.forced_shard_count", pinned 0..=4096;
}

const RESET_HINT: &str = "ALTER TABLE ... RESET (distribution_column) makes it an ordinary table.";

impl Ddl<'_> {
    /// WITH (…) of a new table that has its columns and its primary index. A partition without these options takes
    /// those of its parent.
    pub(super) fn create_sharding(
        &mut self,
        table: &mut TableDescriptor,
        options: &[(String, String)],
        partition_of: Option<DescriptorId>,
    ) -> Result<()> {
        table.options.retain(|(name, _)| !is_sharding_option(name));
        if let Some(parent) = partition_of {
            let parent = self.table(parent)?;
            table.sharding = translated(parent.chosen_sharding(), &parent, table);
        }
        let own = options.iter().filter(|(name, _)| is_sharding_option(name) && !is_locality_option(name));
        let changes: Vec<OptionChange> =
            own.map(|(name, value)| (name.clone(), Some(value.clone()))).collect();
        table.sharding = self.changed_sharding(table, &changes)?;
        self.settle_sharding(table);
        Ok(())
    }

    /// SET (…) and RESET (…), also for the partitions.
    pub(super) async fn alter_sharding(
        &mut self,
        alter: &AlterTable,
        changes: &[OptionChange],
    ) -> Result<()> {
        if super::locality::names_locality(changes) {
            if changes.iter().any(|(name, _)| !is_locality_option(name)) {
                return Err(Error::unsupported(
                    "changing the locality and the distribution column in one statement",
                ));
            }
            return exec_operators::dml::boxed(self.alter_locality(alter, changes)).await;
        }
        let table = self.table(alter.table.id)?;
        let sharding = self.changed_sharding(&table, changes)?;
        if let Some(column) = sharding.and_then(|it| column_of(&table, it)).filter(|column| column.nullable) {
            let not_null = AlterAction::SetNotNull { name: column.name.clone(), not_null: true };
            self.alter_with_descendants(alter, &not_null).await?;
        }
        let mut members = vec![table.id];
        if table.is_partitioned() && !alter.only {
            members.extend(self.descendants(table.id).iter().map(|member| member.id));
        }
        for id in members {
            self.rights().require_owner(id)?;
            let old = self.table(id)?;
            let sharding = translated(sharding, &table, &old);
            if sharding != old.chosen_sharding() {
                self.require_no_pending_events(&old, "ALTER TABLE")?;
                let new = TableDescriptor { sharding, ..(*old).clone() };
                self.rewrite(&old, new, Ddl::same_columns(&old)).await?;
                self.join_group(id).await?;
            }
        }
        Ok(())
    }

    /// Call this after a table was written with another group.
    pub(super) async fn join_group(&mut self, id: DescriptorId) -> Result<()> {
        if self.table(id)?.chosen_sharding().is_some() {
            self.join_group_zone(id).await?;
        }
        Ok(())
    }

    /// Fits the hidden key of a table to its distribution column. The table is about to get a new storage.
    pub(super) fn settle_sharding(&self, table: &mut TableDescriptor) {
        table.sharding = table.chosen_sharding().or_else(|| self.forced_sharding(table));
        let column = table.sharding.map(|sharding| sharding.column);
        table.columns.iter_mut().filter(|it| Some(it.id) == column).for_each(|it| it.nullable = false);
        let Some(hidden) = table.indexes.first_mut().filter(|index| !index.primary) else { return };
        let first =
            column.map(|id| IndexKey { what: IndexKeyKind::Column(id), desc: false, nulls_first: false });
        let rowid = hidden.keys.pop();
        hidden.keys = first.into_iter().chain(rowid).collect();
        hidden.method = IndexMethod::default();
    }

    /// Checks the next version of a table.
    pub(super) fn check_sharding(&self, table: &TableDescriptor) -> Result<()> {
        if let Some(column) = table.sharding.and_then(|sharding| column_of(table, sharding)) {
            if !datum::key::is_indexable(column.ty.ty) {
                return Err(not_indexable(column));
            }
            if table.row_spans().group.is_none() {
                let message = format!(
                    "primary key of table \"{}\" must include the distribution column \"{}\"",
                    table.name, column.name
                );
                return Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, message)
                    .hint("Add the column to the primary key. A UNIQUE constraint does not need it."));
            }
        }
        let Some(old) = self.catalog().table_by_id(table.id).filter(|old| old.storage_id == table.storage_id)
        else {
            return Ok(());
        };
        let moves = |index: &IndexDescriptor| {
            old.index(index.id).is_some_and(|before| old.shard_key(before) != table.shard_key(index))
        };
        if old.sharding != table.sharding || table.sharding.is_some() && table.indexes.iter().any(moves) {
            return Err(Error::internal("the shards of a table would change without a rewrite"));
        }
        Ok(())
    }

    /// The sharding of a table after these changes.
    fn changed_sharding(
        &mut self,
        table: &TableDescriptor,
        changes: &[OptionChange],
    ) -> Result<Option<Sharding>> {
        let old = table.chosen_sharding();
        let change = |name: &str| changes.iter().rfind(|it| it.0 == name).map(|it| it.1.as_deref());
        let column = match change(DISTRIBUTION_COLUMN) {
            Some(Some(name)) => Some(self.distribution_column(table, name)?),
            Some(None) => None,
            None => old.map(|old| old.column),
        };
        let Some(column) = column else {
            return match changes.iter().find(|(_, value)| value.is_some()) {
                Some((name, _)) => Err(invalid(format!("option \"{name}\" needs a {DISTRIBUTION_COLUMN}"))),
                None => Ok(None),
            };
        };
        let default = Sharding { column, group: 0, shard_count: Shards::DEFAULT };
        let mut new = Sharding { column, ..old.unwrap_or(default) };
        if let Some(value) = change(SHARD_COUNT) {
            new.shard_count =
                value.map_or(Ok(Shards::DEFAULT), |it| number(SHARD_COUNT, it, 1..=Shards::MAX))?;
        }
        if let Some(value) = change(COLOCATION_GROUP) {
            new.group = value.map_or(Ok(0), |it| number(COLOCATION_GROUP, it, 0..=Sharding::GROUP_MAX))?;
        }
        let joined = match change(COLOCATE_WITH) {
            None => new,
            Some(None | Some("default")) => Sharding { group: 0, ..new },
            Some(Some("none")) => Sharding { group: self.unused_group()?, ..new },
            Some(Some(other)) => Sharding { column, ..self.sharding_of(other, table, new)? },
        };
        for (name, differs) in [
            (SHARD_COUNT, joined.shard_count != new.shard_count),
            (COLOCATION_GROUP, joined.group != new.group),
        ] {
            if differs && change(name).is_some() {
                return Err(invalid(format!("option \"{name}\" conflicts with \"{COLOCATE_WITH}\"")));
            }
        }
        Ok(Some(joined))
    }

    fn distribution_column(&self, table: &TableDescriptor, name: &str) -> Result<ColumnId> {
        self.require_permanent_table(table, "a distribution column")?;
        Ok(table.columns[ordinal(table, name)?].id)
    }

    /// The sharding of the table with this name, which `table` wants to join with the column of `own`.
    fn sharding_of(&mut self, name: &str, table: &TableDescriptor, own: Sharding) -> Result<Sharding> {
        let found = self.cx().eval().session.call("regclassin", &[Datum::text(name)])?;
        let other = match found {
            Datum::Oid(id) => self.catalog().table_by_id(DescriptorId(id)),
            _ => None,
        };
        let other = other.filter(|other| other.database == table.database);
        let Some((other, theirs)) = other.and_then(|other| Some((other, other.chosen_sharding()?))) else {
            return Err(invalid(format!("relation \"{name}\" has no distribution column")));
        };
        let columns = column_of(table, own).zip(column_of(other, theirs));
        if columns.is_some_and(|(a, b)| Shards::hash_alike(a.ty.ty, b.ty.ty))
            && table.equality(own.column) == other.equality(theirs.column)
        {
            return Ok(theirs);
        }
        let message = format!("cannot colocate tables \"{}\" and \"{}\"", table.name, other.name);
        Err(Error::new(sqlstate::DATATYPE_MISMATCH, message)
            .detail("The types or collations of their distribution columns do not match."))
    }

    fn unused_group(&self) -> Result<u16> {
        let used: base::map::HashSet<u16> =
            self.catalog().tables(self.database()).filter_map(|table| Some(table.sharding?.group)).collect();
        (1..=Sharding::GROUP_MAX).find(|group| !used.contains(group)).ok_or_else(|| {
            Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "the database has too many colocation groups")
        })
    }

    fn forced_sharding(&self, table: &TableDescriptor) -> Option<Sharding> {
        let shard_count = u16::try_from(FORCED_SHARDS.get()).ok().filter(|count| *count > 0)?;
        let key = table.indexes.first().filter(|index| index.primary)?;
        let column = *layout::key_columns(key).first()?;
        (!self.is_temporary(table.schema)).then_some(Sharding {
            column,
            group: Sharding::FORCED_GROUP,
            shard_count,
        })
    }
}

/// Returns 42P16 if this is the distribution or region column. `action` follows "cannot".
pub(super) fn refuse_distribution_column(table: &TableDescriptor, id: ColumnId, action: &str) -> Result<()> {
    super::locality::refuse_region_column(table, id, action)?;
    let sharding = table.chosen_sharding().filter(|sharding| sharding.column == id);
    let Some(column) = sharding.and_then(|sharding| column_of(table, sharding)) else { return Ok(()) };
    let message =
        format!("cannot {action} distribution column \"{}\" of table \"{}\"", column.name, table.name);
    Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, message).hint(RESET_HINT))
}

fn column_of(table: &TableDescriptor, sharding: Sharding) -> Option<&ColumnDescriptor> {
    table.columns.iter().find(|column| column.id == sharding.column)
}

/// The sharding of a parent for its partition, whose columns may have other ids.
fn translated(
    sharding: Option<Sharding>,
    parent: &TableDescriptor,
    table: &TableDescriptor,
) -> Option<Sharding> {
    let sharding = sharding?;
    Some(Sharding { column: table.same_column(parent, sharding.column)?, ..sharding })
}

fn number(option: &str, value: &str, allowed: RangeInclusive<u16>) -> Result<u16> {
    value.parse::<u16>().ok().filter(|number| allowed.contains(number)).ok_or_else(|| {
        invalid(format!("invalid value for option \"{option}\": {value}")).detail(format!(
            "Valid values are between \"{}\" and \"{}\".",
            allowed.start(),
            allowed.end()
        ))
    })
}
