//! CREATE TABLE, CREATE TABLE AS, and the columns and constraints that ALTER TABLE adds.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use catalog::*;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec_state::basics::{expressions, table_key};
use exec_state::session::audit_classes::Classes;
use sql::statement::*;

use super::Ddl;
use super::collations::{check_view_collation, type_before_correction};
use super::names::joined;

impl Ddl<'_> {
    /// CREATE TABLE.
    pub(super) async fn create_table(&mut self, create: &CreateTable) -> Result<()> {
        let schema = self.schema_for(&create.name).await?;
        if self.is_taken(schema, &create.name.name, create.if_not_exists)? {
            return Ok(());
        }
        let mut table = self.empty_table(schema, &create.name.name).await?;
        table.options = create.options.clone();
        check_audit_option(&table)?;
        self.set_on_commit(&mut table, create.on_commit);
        for spec in &create.columns {
            self.add_column(&mut table, spec).await?;
        }
        self.create_ttl(&mut table, &create.options)?;
        self.check_generated_columns(&table)?;
        super::inheritance::describe_new(&mut table, &create.inheritance);
        let is_storage_order =
            |c: &&ConstraintSpec| matches!(c.kind, ConstraintKind::PrimaryKey { .. }) && !c.deferrable;
        let keyed = create.constraints.iter().find(is_storage_order);
        match keyed {
            Some(ConstraintSpec {
                name,
                kind: ConstraintKind::PrimaryKey { columns, include, buckets },
                ..
            }) => {
                let mut index = self.primary_key(&mut table, name.as_deref(), columns, include).await?;
                index.buckets = *buckets;
                table.indexes.push(index);
            }
            _ => self.add_rowid(&mut table).await?,
        }
        let parent = create.inheritance.parents.first().filter(|_| create.inheritance.bound.is_some());
        self.create_sharding(&mut table, &create.options, parent.copied())?;
        self.create_locality(&mut table, &create.options, parent.copied()).await?;
        for spec in &create.constraints {
            self.add_table_constraint(&mut table, spec).await?;
        }
        self.inherit_not_nulls(&mut table, &create.inheritance.parents, &create.constraints)?;
        for spec in &create.indexes {
            let index = self.make_index(&mut table, spec, None, false).await?;
            table.indexes.push(index);
        }
        let id = table.id;
        self.warn_of_missing_home_key(&table);
        for source in &create.comments_from {
            Box::pin(self.copy_comments(source, &mut table)).await?;
        }
        self.finish_table(table).await?;
        self.resolve_own_literals(id, &create.own_names)?;
        for source in &create.statistics_from {
            let with_comments = create.comments_from.iter().any(|it| it.id == source.id);
            Box::pin(self.copy_statistics(source, id, with_comments)).await?;
        }
        self.join_group(id).await?;
        Box::pin(self.join_parents(id, &create.inheritance)).await
    }

    fn set_on_commit(&self, table: &mut TableDescriptor, on_commit: OnCommit) {
        table.on_commit = on_commit;
        if on_commit != OnCommit::PreserveRows {
            self.shared.on_commit.store(true, Ordering::Relaxed);
        }
    }

    /// Writes a new table, and registers it with the targets of its foreign keys.
    async fn finish_table(&mut self, table: TableDescriptor) -> Result<()> {
        let id = table.id;
        let targets: Vec<DescriptorId> = table.foreign_keys.iter().map(|key| key.target).collect();
        self.put_table(table)?;
        for target in targets {
            self.set_reference(target, id, true)?;
        }
        Ok(())
    }

    /// A table without columns and indexes.
    async fn empty_table(&mut self, schema: DescriptorId, name: &str) -> Result<TableDescriptor> {
        let id = self.next_id().await?;
        Ok(TableDescriptor {
            id,
            version: 0,
            database: self.database(),
            schema,
            name: name.to_owned(),
            owner: self.user(),
            kind: RelationKind::Table,
            columns: Vec::new(),
            next_column_id: 1,
            indexes: Vec::new(),
            next_index_id: 1,
            checks: Vec::new(),
            foreign_keys: Vec::new(),
            triggers: Default::default(),
            referenced_by: Vec::new(),
            storage_id: id.0,
            sharding: None,
            locality: None,
            inheritance: Default::default(),
            not_nulls: Vec::new(),
            materialized: None,
            comments: Vec::new(),
            options: Vec::new(),
            ttl: Default::default(),
            replica_identity: Default::default(),
            on_commit: OnCommit::PreserveRows,
        })
    }

    /// Returns 42P17 if a generated column uses another generated column.
    pub(super) fn check_generated_columns(&self, table: &TableDescriptor) -> Result<()> {
        let is_stored = |c: &ColumnDescriptor| matches!(c.generated, Generated::Stored { .. });
        for column in &table.columns {
            let Generated::Stored { expr } = &column.generated else { continue };
            let expr = expressions::over_table(expr, table, &self.state.session.catalog)?;
            for other in expr.columns().iter().filter_map(|i| table.columns.get(*i as usize)) {
                if is_stored(other) {
                    return Err(Error::new(
                        sqlstate::INVALID_OBJECT_DEFINITION,
                        format!(
                            "cannot use generated column \"{}\" in column generation expression",
                            other.name
                        ),
                    )
                    .detail("A generated column cannot reference another generated column."));
                }
            }
        }
        Ok(())
    }

    /// Adds a column at the end (before a hidden one), and its sequence if it needs one.
    pub(super) async fn add_column(&mut self, table: &mut TableDescriptor, spec: &ColumnSpec) -> Result<()> {
        let id = table.next_column_id;
        let (mut generated, mut owned_sequence) = (Generated::No, None);
        let mut default = spec.default.as_ref().map(|default| default.text.clone());
        let mut nullable = !spec.not_null;
        match &spec.generated {
            GeneratedSpec::No => {}
            GeneratedSpec::Serial => {
                let options = SequenceOptions::default();
                let sequence = self.column_sequence(table, (id, &spec.name), spec.ty.ty, &options).await?;
                default = Some(serial_default(sequence));
                owned_sequence = Some(sequence);
                nullable = false;
            }
            GeneratedSpec::Identity { always, options } => {
                let sequence = self.column_sequence(table, (id, &spec.name), spec.ty.ty, options).await?;
                generated = Generated::Identity { always: *always, sequence };
                owned_sequence = Some(sequence);
                nullable = false;
            }
            GeneratedSpec::Stored(expr) => generated = Generated::Stored { expr: expr.text.clone() },
        }
        let column = ColumnDescriptor {
            id,
            name: spec.name.clone(),
            ty: spec.ty,
            nullable,
            default,
            generated,
            missing: Datum::Null,
            hidden: false,
            owned_sequence,
            commutative: spec.commutative,
            is_virtual: spec.is_virtual,
        };
        table.next_column_id += 1;
        if let Some(comment) = &spec.comment {
            table.comments.push((id, comment.clone()));
        }
        let at = table.columns.iter().position(|c| c.hidden).unwrap_or(table.columns.len());
        table.columns.insert(at, column);
        Ok(())
    }

    /// The sequence of a serial or identity column.
    pub(super) async fn column_sequence(
        &mut self,
        table: &TableDescriptor,
        (column, column_name): (ColumnId, &str),
        ty: Type,
        options: &SequenceOptions,
    ) -> Result<DescriptorId> {
        if matches!(options.name, Some((Some(schema), _)) if schema != table.schema) {
            let message = "sequence must be in same schema as table it is linked to";
            if self.state.session.catalog.compatibility.is_18() {
                return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
            }
            // Earlier releases have accepted the statement, and their dumps have it after SET SCHEMA.
            self.notice(sqlstate::SUCCESSFUL_COMPLETION, format!("{message}, creating it there"));
        }
        let name = self.relation_name(
            table.schema,
            options.name.as_ref().map(|(_, name)| name.as_str()),
            &table.name,
            Some(column_name),
            "seq",
            &[&table.name],
        )?;
        let mut options = options.clone();
        options.ty.get_or_insert(match ty {
            Type::Int2 => Type::Int2,
            Type::Int8 => Type::Int8,
            _ => Type::Int4,
        });
        options.owned_by = Some(Some((table.id, column)));
        self.new_sequence(table.schema, &name, &options).await
    }

    /// Adds a hidden key column, and its index, to a table without a primary key.
    pub(super) async fn add_rowid(&mut self, table: &mut TableDescriptor) -> Result<()> {
        let id = table.next_column_id;
        table.next_column_id += 1;
        table.columns.push(ColumnDescriptor::hidden(id, ROWID, Type::Int8.into()));
        let index = IndexDescriptor {
            id: table.next_index_id,
            oid: self.next_id().await?,
            name: String::new(),
            unique: true,
            rules: Default::default(),
            keys: vec![IndexKey { what: IndexKeyKind::Column(id), desc: false, nulls_first: false }],
            buckets: None,
            method: Default::default(),
            include: Vec::new(),
            predicate: None,
            primary: false,
            constraint: false,
            state: IndexState::Public,
        };
        table.next_index_id += 1;
        table.indexes.insert(0, index);
        Ok(())
    }

    /// Makes the index of a primary key, and sets its columns to NOT NULL.
    pub(super) async fn primary_key(
        &mut self,
        table: &mut TableDescriptor,
        name: Option<&str>,
        columns: &[String],
        include: &[String],
    ) -> Result<IndexDescriptor> {
        let name = self.relation_name(table.schema, name, &table.name, None, "pkey", &[&table.name])?;
        // No index may name a counter. The rows have all columns anyway.
        let included =
            |name: &String| table.columns.iter().find(|c| c.name == *name && !c.hidden && !c.commutative);
        let include = include.iter().filter_map(included).map(|column| column.id).collect();
        let mut keys = Vec::with_capacity(columns.len());
        for column in columns {
            let found = table
                .columns
                .iter_mut()
                .find(|c| c.name == *column && !c.hidden)
                .ok_or_else(|| undefined_key_column(column))?;
            found.nullable = false;
            if !datum::key::is_indexable(found.ty.ty) {
                return Err(not_indexable(found));
            }
            keys.push(IndexKey { what: IndexKeyKind::Column(found.id), desc: false, nulls_first: false });
        }
        let index = IndexDescriptor {
            id: table.next_index_id,
            oid: self.next_id().await?,
            name,
            unique: true,
            rules: Default::default(),
            keys,
            buckets: None,
            method: Default::default(),
            include,
            predicate: None,
            primary: true,
            constraint: true,
            state: IndexState::Public,
        };
        table.next_index_id += 1;
        Ok(index)
    }

    /// Adds a constraint, except a primary key that is not deferrable. The table has no rows, or the caller has checked them.
    pub(super) async fn add_table_constraint(
        &mut self,
        table: &mut TableDescriptor,
        spec: &ConstraintSpec,
    ) -> Result<()> {
        match &spec.kind {
            ConstraintKind::PrimaryKey { columns, include, buckets } if spec.deferrable => {
                let index = self.primary_key(table, spec.name.as_deref(), columns, include).await?;
                let (rules, buckets) = (spec.key_rules(), *buckets);
                table.indexes.push(IndexDescriptor { unique: false, rules, buckets, ..index });
                Ok(())
            }
            ConstraintKind::PrimaryKey { .. } => Ok(()),
            ConstraintKind::Temporal { primary, index } => {
                self.add_temporal_key(table, spec, index, *primary).await
            }
            ConstraintKind::NotNull { column, no_inherit } => {
                super::not_null::declare(table, column, spec.name.as_deref(), *no_inherit)
            }
            ConstraintKind::Exclusion(index) => {
                let index =
                    IndexSpec { name: spec.name.clone(), rules: spec.key_rules(), ..(**index).clone() };
                let index = self.make_index(table, &index, Some("excl"), true).await?;
                table.indexes.push(index);
                Ok(())
            }
            ConstraintKind::Unique { columns, include, buckets } => {
                let index = IndexSpec {
                    name: spec.name.clone(),
                    unique: true,
                    rules: spec.key_rules(),
                    keys: columns
                        .iter()
                        .map(|name| IndexKeySpec {
                            what: IndexKeySpecKind::Column(name.clone()),
                            desc: false,
                            nulls_first: false,
                        })
                        .collect(),
                    buckets: *buckets,
                    method: Default::default(),
                    include: include.clone(),
                    predicate: None,
                };
                let index = self.make_index(table, &index, Some("key"), true).await?;
                table.indexes.push(index);
                Ok(())
            }
            ConstraintKind::Check { expr, columns, no_inherit, is_not_null } => {
                if expr.expr.any(&|part| sql::is_table_oid(part)) {
                    self.node.require_version(base::version::Version::RELEASE_0_6, "tableoid in a check")?;
                }
                let second = match columns.as_slice() {
                    [one] => Some(one.as_str()),
                    _ => None,
                };
                let (kind, label) = match (spec.not_enforced, *is_not_null) {
                    (true, _) => (CheckKind::NotEnforced, "check"),
                    (_, true) => (CheckKind::NotNull, "not_null"),
                    _ => (CheckKind::Enforced, "check"),
                };
                let name = self.constraint_name(table, spec.name.as_deref(), second, label)?;
                let oid = self.next_id().await?;
                table.inheritance.private_checks.extend(no_inherit.then_some(oid));
                table.checks.push(CheckDescriptor {
                    oid,
                    name,
                    expr: expr.text.clone(),
                    not_valid: spec.not_enforced,
                    kind,
                });
                Ok(())
            }
            ConstraintKind::ForeignKey { .. } => self.add_foreign_key(table, spec).await,
            ConstraintKind::UsingIndex { index, .. } => {
                if let Some(found) = table.indexes.iter_mut().find(|i| i.id == *index) {
                    found.constraint = true;
                    if let Some(name) = &spec.name {
                        found.name = name.clone();
                    }
                }
                Ok(())
            }
        }
    }

    async fn add_foreign_key(&mut self, table: &mut TableDescriptor, spec: &ConstraintSpec) -> Result<()> {
        let ConstraintKind::ForeignKey {
            columns,
            target,
            target_columns,
            on_delete,
            delete_columns,
            on_update,
            match_full,
            period,
        } = &spec.kind
        else {
            return Ok(());
        };
        let ids = |table: &TableDescriptor, names: &[String]| -> Result<Vec<ColumnId>> {
            names
                .iter()
                .map(|name| {
                    let found = table.columns.iter().find(|c| c.name == *name && !c.hidden);
                    found.map(|c| c.id).ok_or_else(|| {
                        Error::new(
                            sqlstate::UNDEFINED_COLUMN,
                            format!("column \"{name}\" referenced in foreign key constraint does not exist"),
                        )
                    })
                })
                .collect()
        };
        let (here, delete_columns) = (ids(table, columns)?, ids(table, delete_columns)?);
        // The action would set a column that is then computed again.
        let is_generated = |c: &ColumnDescriptor| matches!(c.generated, Generated::Stored { .. });
        if table.columns.iter().any(|column| here.contains(&column.id) && is_generated(column)) {
            use ReferentialAction::{Cascade, SetDefault, SetNull};
            let event = match (on_update, on_delete) {
                (Cascade | SetNull | SetDefault, _) => Some("UPDATE"),
                (_, SetNull | SetDefault) => Some("DELETE"),
                _ => None,
            };
            if let Some(event) = event {
                let message = format!(
                    "invalid ON {event} action for foreign key constraint containing generated column"
                );
                return Err(Error::new(sqlstate::SYNTAX_ERROR, message));
            }
        }
        // An earlier part of the statement may have changed the catalog since the statement was bound.
        let parent = match target {
            Some(target) => Some(self.table(target.id)?),
            None => None,
        };
        let parent_ref: &TableDescriptor = parent.as_deref().unwrap_or(table);
        let names: Vec<String> = if target_columns.is_empty() {
            let key = parent_ref.indexes.iter().find(|index| index.primary).ok_or_else(|| {
                Error::new(
                    sqlstate::UNDEFINED_OBJECT,
                    format!("there is no primary key for referenced table \"{}\"", parent_ref.name),
                )
            })?;
            let name = |id| parent_ref.columns.iter().find(|c| c.id == id).map(|c| c.name.clone());
            layout::key_columns(key).into_iter().filter_map(name).collect()
        } else {
            target_columns.clone()
        };
        let there = ids(parent_ref, &names)?;
        if here.len() != there.len() {
            return Err(Error::new(
                sqlstate::INVALID_FOREIGN_KEY,
                "number of referencing and referenced columns for foreign key disagree",
            ));
        }
        let has_key = match *period {
            true => parent_ref.temporal_key(&there).is_some(),
            false => table_key::can_be_referenced(self.catalog(), parent_ref, &there),
        };
        if !has_key {
            return Err(Error::new(
                sqlstate::INVALID_FOREIGN_KEY,
                format!(
                    "there is no unique constraint matching given keys for referenced table \"{}\"",
                    parent_ref.name
                ),
            ));
        }
        match (self.is_temporary(table.schema), self.is_temporary(parent_ref.schema)) {
            (true, false) => {
                return Err(Error::new(
                    sqlstate::INVALID_TABLE_DEFINITION,
                    "constraints on temporary tables may reference only temporary tables",
                ));
            }
            (false, true) => {
                return Err(Error::new(
                    sqlstate::INVALID_TABLE_DEFINITION,
                    "constraints on permanent tables may reference only permanent tables",
                ));
            }
            _ => {}
        }
        let target = parent_ref.id;
        let second = joined(columns);
        let name = self.constraint_name(table, spec.name.as_deref(), second.as_deref(), "fkey")?;
        let oid = self.next_id().await?;
        if target == table.id && !table.referenced_by.contains(&target) {
            table.referenced_by.push(target);
        }
        let key = ForeignKeyDescriptor {
            oid,
            name,
            columns: here,
            target,
            target_columns: there,
            on_delete: *on_delete,
            on_update: *on_update,
            match_full: *match_full,
            deferrable: spec.deferrable,
            initially_deferred: spec.initially_deferred,
            not_valid: spec.not_enforced,
            delete_columns,
            not_enforced: spec.not_enforced,
            period: *period,
        };
        self.check_key_types(table, &key, parent.as_deref().unwrap_or(table))?;
        table.foreign_keys.push(key);
        Ok(())
    }

    /// CREATE TABLE AS. Returns the number of rows, or `None` if the table already exists.
    pub(super) async fn create_table_as(
        &mut self,
        create: &CreateTableAs,
        query: Arc<sql::plan::Query>,
    ) -> Result<Option<u64>> {
        let schema = self.schema_for(&create.name).await?;
        if self.is_taken(schema, &create.name.name, create.if_not_exists)? {
            return Ok(None);
        }
        let mut table = self.empty_table(schema, &create.name.name).await?;
        self.set_on_commit(&mut table, create.on_commit);
        for spec in &create.columns {
            self.add_column(&mut table, spec).await?;
        }
        table.materialized = create.materialized.clone();
        let is_kept = |name: &str| [UNLOGGED, AUDIT_LOG].contains(&name) || is_storage_parameter(name);
        table.options.extend(create.options.iter().filter(|(name, _)| is_kept(name)).cloned());
        check_audit_option(&table)?;
        self.add_rowid(&mut table).await?;
        self.create_sharding(&mut table, &create.options, None)?;
        self.create_locality(&mut table, &create.options, None).await?;
        let table = self.put_table(table)?;
        self.join_group(table.id).await?;
        let rows = if create.with_data { self.fill(&table, query).await? } else { 0 };
        let options: Vec<_> =
            create.options.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect();
        Box::pin(self.alter_ttl(table.id, &options, false)).await?;
        Ok(Some(rows))
    }

    /// CREATE VIEW.
    pub(super) async fn create_view(&mut self, create: &CreateView) -> Result<()> {
        let (schema, name) = (self.schema_for(&create.name).await?, &create.name.name);
        if create.becomes_temporary {
            self.notice(sqlstate::SUCCESSFUL_COMPLETION, format!("view \"{name}\" will be a temporary view"));
        }
        let mut columns = create.columns.clone();
        let mut table = match self.catalog().relation(schema, name) {
            Some(Relation::Table(id)) if create.or_replace => {
                let old = self.table(id)?;
                if !matches!(old.kind, RelationKind::View { .. }) {
                    return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("\"{name}\" is not a view")));
                }
                for (i, column) in old.columns.iter().enumerate() {
                    let Some((new_name, ty)) = create.columns.get(i) else {
                        return Err(Error::new(
                            sqlstate::INVALID_TABLE_DEFINITION,
                            "cannot drop columns from view",
                        ));
                    };
                    if *new_name != column.name {
                        return Err(Error::new(
                            sqlstate::INVALID_TABLE_DEFINITION,
                            format!(
                                "cannot change name of view column \"{}\" to \"{new_name}\"",
                                column.name
                            ),
                        )
                        .hint(
                            "Use ALTER VIEW ... RENAME COLUMN ... to change name of view column instead.",
                        ));
                    }
                    if let Some(kept) = type_before_correction(&old, create, column.ty, *ty) {
                        columns[i].1 = kept;
                        continue;
                    }
                    check_view_collation(self.catalog(), column, *ty)?;
                    // Earlier versions gave some expressions no modifier, and others one too many.
                    let is_same_view = matches!(&old.kind, RelationKind::View { query, .. } if Compatibility::unmarked(query) == Compatibility::unmarked(&create.query));
                    // They also kept a domain in a cast to its base type.
                    let was_cast = column.ty.named_domain().is_some() && ty.typmod == -1;
                    let is_known_better = ty.ty == column.ty.ty
                        && (column.ty.typmod == -1 && ty.typmod >= 0 || is_same_view || was_cast);
                    if ty.collated(None) != column.ty.collated(None) && !is_known_better {
                        return Err(Error::new(
                            sqlstate::INVALID_TABLE_DEFINITION,
                            format!(
                                "cannot change data type of view column \"{}\" from {} to {ty}",
                                column.name, column.ty
                            ),
                        ));
                    }
                }
                (*old).clone()
            }
            Some(_) => {
                return Err(Error::new(
                    sqlstate::DUPLICATE_TABLE,
                    format!("relation \"{name}\" already exists"),
                ));
            }
            None => self.empty_table(schema, name).await?,
        };
        table.kind =
            RelationKind::View { query: create.query.clone(), search_path: create.search_path.clone() };
        // Only a superuser ends the audit of a view.
        let audited = table.option(AUDIT_LOG).is_some();
        table.options.retain(|(name, _)| name == AUDIT_LOG);
        table
            .options
            .extend(create.options.iter().filter(|(name, _)| !audited || name != AUDIT_LOG).cloned());
        check_audit_option(&table)?;
        let added: Vec<&str> =
            create.columns.iter().skip(table.columns.len()).map(|(name, _)| name.as_str()).collect();
        let is_widened = self.catalog().get(table.id).is_some() && !added.is_empty();
        let meanings = is_widened.then(|| self.pin_names(table.id, &added)).transpose()?;
        let mut defaults = std::mem::take(&mut table.columns).into_iter().map(|column| column.default);
        for (id, (name, ty)) in (1..).zip(&columns) {
            table.columns.push(ColumnDescriptor {
                id,
                name: name.clone(),
                ty: *ty,
                nullable: true,
                default: defaults.next().flatten(),
                generated: Generated::No,
                missing: Datum::Null,
                hidden: false,
                owned_sequence: None,
                commutative: false,
                is_virtual: false,
            });
        }
        table.next_column_id = table.columns.len() as ColumnId + 1;
        self.put_table(table)?;
        meanings.map_or(Ok(()), |meanings| self.check_meanings(&meanings))
    }

    /// Writes a new sequence.
    pub(super) async fn new_sequence(
        &mut self,
        schema: DescriptorId,
        name: &str,
        options: &SequenceOptions,
    ) -> Result<DescriptorId> {
        let id = self.next_id_for(&format!("{} {name} {options:?}", schema.0)).await?;
        let table = options.owned_by.flatten().and_then(|(table, _)| self.catalog().table_by_id(table));
        let (database, owner) =
            (self.database(), table.map_or_else(|| self.user(), |table| table.owner.clone()));
        let fresh = SequenceDescriptor {
            id,
            database,
            schema,
            name: name.to_owned(),
            owner,
            ty: options.ty.unwrap_or(Type::Int8),
            start: 1,
            increment: 1,
            min: 1,
            max: 1,
            cycle: false,
            cache: 1,
            owned_by: None,
            counter: id,
            is_ordered: false,
        };
        let sequence = super::sequence::apply_sequence_options(fresh, options, true)?;
        if let Some(Some(first)) = options.restart {
            super::sequence::require_within_bounds(&sequence, first)?;
            self.begin_sequence_at(id, first).await?;
        }
        self.put(id, Descriptor::Sequence(Arc::new(sequence)))?;
        Ok(id)
    }
}

/// Returns 22023 if the option `audit_log` of a table names an unknown class.
pub(super) fn check_audit_option(table: &TableDescriptor) -> Result<()> {
    match table.option(AUDIT_LOG).filter(|list| Classes::parse(list).is_none()) {
        Some(list) => {
            let message = format!("invalid value for option \"{AUDIT_LOG}\": {list}");
            Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message).hint(Classes::HINT))
        }
        None => Ok(()),
    }
}

pub(super) fn undefined_key_column(name: &str) -> Error {
    Error::new(sqlstate::UNDEFINED_COLUMN, format!("column \"{name}\" named in key does not exist"))
}

pub(super) fn not_indexable(column: &ColumnDescriptor) -> Error {
    Error::new(
        sqlstate::UNDEFINED_OBJECT,
        format!("data type {} has no default operator class for access method \"btree\"", column.ty.ty),
    )
    .hint("You must specify an operator class for the index or define a default operator class for the data type.")
}
