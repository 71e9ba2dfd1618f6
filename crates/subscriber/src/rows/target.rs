//! [`Target`]: a local table as the receiver of a published one, for one transaction. Columns are matched by name.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::Key;
use catalog::{DescriptorId, Generated, IndexDescriptor, IndexState, TableDescriptor, layout};
use datum::error::sqlstate;
use datum::{Datum, Error, FormatSettings, Result, RowLayout, Type};
use exec::{ReplicaChanges, ReplicaSession, ReplicaTable, RowKey};
use sql_eval::expr::Session;
use sql_eval::functions::read_value;

use super::net_changes::{Line, PrimaryKey};
use crate::pgoutput::{Relation, Value};
use crate::remote::{TableName, quoted, quoted_list};

base::threshold! {
    /// The plans that a subscription caches.
    PLANS_MAX: usize = 1_000, Count "cache.subscription_plans", drawn 1..=4;
}

/// The plans of tables, by the text of their statement. They outlast transactions.
#[derive(Default)]
pub(crate) struct Plans(BTreeMap<String, Arc<ReplicaTable>>);

pub(crate) struct Target {
    pub relation: Arc<Relation>,
    pub table: Arc<TableDescriptor>,
    plan: Arc<ReplicaTable>,
    /// The position in `table` of each column of the relation.
    ordinals: Vec<usize>,
    /// If the publisher's identity has the whole primary key: its layout, and its positions in a line.
    key: Option<(RowLayout, Vec<usize>)>,
    formats: FormatSettings,
    /// Finds the objects that values of `regclass` and its relatives name.
    names: Arc<dyn Session>,
}

impl Plans {
    fn of(&mut self, relation: &Relation) -> Result<Arc<ReplicaTable>> {
        let list = quoted_list(&relation.columns);
        let columns = if list.is_empty() { list } else { format!("({list}) ") };
        let text = format!("COPY {} {columns}FROM STDIN", relation.name.quoted());
        if let Some(plan) = self.0.get(&text) {
            return Ok(plan.clone());
        }
        if self.0.len() >= PLANS_MAX.get() {
            self.0.clear();
        }
        let plan = Arc::new(ReplicaTable::new(&text)?);
        self.0.insert(text, plan.clone());
        Ok(plan)
    }
}

fn unfit(message: String) -> Error {
    Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
}

/// The positions of the relation's columns in a table.
fn ordinals(relation: &Relation, table: &TableDescriptor) -> Result<Vec<usize>> {
    let (mut found, mut missing) = (Vec::new(), Vec::new());
    for name in &relation.columns {
        let ordinal = table.columns.iter().position(|column| {
            column.name == *name
                && column.is_addressable()
                && !matches!(column.generated, Generated::Stored { .. })
        });
        match ordinal {
            Some(ordinal) => found.push(ordinal),
            None => missing.push(name),
        }
    }
    let noun = match missing.len() {
        0 => return Ok(found),
        1 => "column",
        _ => "columns",
    };
    let (name, missing) = (&relation.name, quoted_list(missing));
    Err(unfit(format!(
        "logical replication target relation \"{name}\" is missing replicated {noun}: {missing}"
    )))
}

impl Target {
    /// Locks the table `id`, which had the relation's name a moment ago. 40001 if that has changed.
    pub async fn open(
        session: &mut ReplicaSession,
        plans: &mut Plans,
        id: DescriptorId,
        relation: Arc<Relation>,
    ) -> Result<Target> {
        let changed =
            || Error::new(sqlstate::SERIALIZATION_FAILURE, "a table of the subscription has changed");
        // First, for PostgreSQL's message in place of that of COPY.
        ordinals(&relation, session.catalog()?.table_by_id(id).ok_or_else(changed)?)?;
        let plan = plans.of(&relation)?;
        let has_row_security = session.catalog()?.access(id).is_some_and(|access| access.row_security);
        let locked = session.lock(&plan).await.map_err(|error| {
            // COPY refuses a role to which the policies apply.
            if !has_row_security || error.code() != sqlstate::FEATURE_NOT_SUPPORTED {
                return error;
            }
            let message = format!(
                "cannot replicate into relation with row-level security enabled: \"{}\"",
                relation.name.name
            );
            Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message)
        })?;
        let table =
            session.catalog()?.table_by_id(id).filter(|_| locked.id == id).cloned().ok_or_else(changed)?;
        let (ordinals, formats) = (ordinals(&relation, &table)?, FormatSettings::default());
        let mut target =
            Target { relation, table, plan, ordinals, key: None, formats, names: session.names() };
        let primary = target.table.indexes.first().filter(|index| index.primary);
        target.key = primary
            .and_then(|index| layout::row_layout(&target.table, index.id).zip(target.positions(index)))
            // A query finds the region of a row.
            .filter(|(layout, _)| layout.unique_across().is_none());
        Ok(target)
    }

    /// Reads values as the types of the local columns.
    pub fn line(&self, tuple: &[Value]) -> Result<Line> {
        let read = |(value, ordinal): (&Value, &usize)| {
            let column = &self.table.columns[*ordinal];
            let read = match value {
                Value::Unchanged => return Ok(None),
                Value::Null => Ok(Datum::Null),
                Value::Text(bytes) => datum::binary::check_text(bytes)
                    .and_then(|text| read_value(text, column.ty, &self.formats, &*self.names)),
                Value::Binary(bytes) => datum::binary::from_binary(bytes, column.ty.ty)
                    .and_then(|value| datum::cast::apply_typmod(value, column.ty, false)),
            };
            read.map(Some).map_err(|error| error.within(format!("column \"{}\"", column.name)))
        };
        tuple.iter().zip(&self.ordinals).map(read).collect()
    }

    /// The primary key of the row with the values of `line`, and those of `earlier` where that has none. `None` if the
    /// row must be searched for.
    pub(super) fn key_of(
        &self,
        line: &[Option<Datum>],
        earlier: &[Option<Datum>],
    ) -> Result<Option<PrimaryKey>> {
        let Some((layout, positions)) = &self.key else { return Ok(None) };
        let value =
            |at: &usize| line[*at].as_ref().or(earlier[*at].as_ref()).filter(|it| !it.is_null()).cloned();
        let Some(values) = positions.iter().map(value).collect::<Option<Vec<Datum>>>() else {
            return Ok(None);
        };
        Ok(Some(PrimaryKey { encoded: layout.encode_key_prefix(&values)?, values }))
    }

    pub async fn write(&self, session: &mut ReplicaSession, changes: ReplicaChanges) -> Result<Vec<RowKey>> {
        session.write(&self.plan, changes).await
    }

    /// Finds a row with this identity by a query, which uses an index if there is one.
    pub(super) async fn search(
        &self,
        session: &mut ReplicaSession,
        identity: &[Option<Datum>],
    ) -> Result<Option<RowKey>> {
        let (condition, params) = self.condition(identity)?;
        let mut table = self.table.clone();
        if table.is_partitioned() {
            let query =
                format!("SELECT tableoid FROM {} WHERE {condition} LIMIT 1", self.relation.name.quoted());
            let found = session.run(&query, params.clone()).await?.pop().and_then(|mut row| row.pop());
            let Some(Datum::Oid(id)) = found else { return Ok(None) };
            let partition = session.catalog()?.table_by_id(DescriptorId(id)).cloned();
            table = partition.ok_or_else(|| catalog::corrupt("the partition of a row does not exist"))?;
        }
        let snapshot = session.catalog()?;
        let name = TableName::of(&snapshot, &table).quoted();
        let query = format!("SELECT ctid FROM ONLY {name} WHERE {condition} LIMIT 1");
        let found = session.run(&query, params).await?.pop().and_then(|mut row| row.pop());
        let Some(ctid) = found else { return Ok(None) };
        // It has the values of the primary key, or of the hidden one.
        let types: Vec<_> =
            layout::primary_key_ordinals(&table).into_iter().map(|at| table.columns[at].ty.ty).collect();
        let values = datum::builtin::tid::to_key(&ctid, &types)
            .ok_or_else(|| catalog::corrupt("a ctid does not contain its key"))?;
        let primary = table.indexes.first().and_then(|index| layout::row_layout(&table, index.id));
        let primary = primary.ok_or_else(|| catalog::corrupt("a table has no primary index"))?;
        Ok(Some(RowKey { table: table.id, key: Key::from(primary.encode_key_prefix(&values)?) }))
    }

    /// The positions in a line of the keys of an index, if the publisher's identity has them all.
    fn positions(&self, index: &IndexDescriptor) -> Option<Vec<usize>> {
        let columns = layout::key_columns(index);
        let position = |id: &u32| {
            self.relation.identity.iter().copied().find(|at| self.table.columns[self.ordinals[*at]].id == *id)
        };
        if columns.len() < index.keys.len() { None } else { columns.iter().map(position).collect() }
    }

    /// A WHERE for the rows with this identity, and its parameters.
    fn condition(&self, identity: &[Option<Datum>]) -> Result<(String, Vec<(Type, Datum)>)> {
        let column = |at: usize| &self.table.columns[self.ordinals[at]];
        let is_unique = |index: &&IndexDescriptor| {
            index.unique && index.predicate.is_none() && index.state == IndexState::Public
        };
        let mut keys = self.table.indexes.iter().filter(is_unique).filter_map(|index| self.positions(index));
        let key = keys.find(|positions| {
            positions.iter().all(|at| identity[*at].as_ref().is_some_and(|it| !it.is_null()))
        });
        if key.is_none() && !self.relation.is_full {
            let name = &self.relation.name;
            return Err(unfit(match self.table.indexes.iter().any(|index| index.primary) {
                true => format!(
                    "publisher did not send replica identity column expected by the logical replication target relation \"{name}\""
                ),
                false => format!(
                    "logical replication target relation \"{name}\" has neither REPLICA IDENTITY index nor PRIMARY KEY and \
                     published relation does not have REPLICA IDENTITY FULL"
                ),
            }));
        }
        let (mut parts, mut params) = (vec!["true".to_owned()], Vec::new());
        for at in key.as_ref().unwrap_or(&self.relation.identity) {
            let (name, ty) = (quoted(&column(*at).name), column(*at).ty.ty);
            let Some(value) = &identity[*at] else { continue };
            if value.is_null() {
                // Unlike IS NULL, it is false for a composite value with NULL in all fields.
                let test = if matches!(ty, Type::Composite(_)) { "::text IS NULL" } else { " IS NULL" };
                parts.push(format!("{name}{test}"));
                continue;
            }
            params.push((ty, value.clone()));
            // Some of these types have no equality, or one that ignores differences.
            let is_by_text =
                matches!(ty, Type::Json | Type::Builtin(_) | Type::Array(_) | Type::Composite(_));
            let cast = if is_by_text && key.is_none() { "::text" } else { "" };
            parts.push(format!("{name}{cast} = ${}{cast}", params.len()));
        }
        Ok((parts.join(" AND "), params))
    }
}
