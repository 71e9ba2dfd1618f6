//! ALTER TABLE: columns and constraints. Rows that need another format are copied to a new storage.
//!
//! `alter_column` and `alter_identity` have the actions that change an existing column.

use std::sync::Arc;

use catalog::access::Access;
use catalog::*;
use datum::error::sqlstate;
use datum::volatility::Volatility;
use datum::{Datum, Error, Result, Type};
use exec_operators::eval_rows;
use exec_state::basics::expressions;
use sql::statement::*;
use sql_eval::Expr;

use super::Ddl;
use super::create::check_audit_option;

impl Ddl<'_> {
    /// ALTER TABLE.
    pub(super) async fn alter_table(&mut self, alter: &AlterTable) -> Result<()> {
        self.require_no_pending_events(&alter.table, "ALTER TABLE")?;
        for action in &alter.actions {
            if let AlterAction::DropConstraint { name, .. } = action {
                self.require_no_pending_checks(&alter.table, name)?;
            }
            match action {
                AlterAction::SetSharding(changes) => {
                    exec_operators::dml::boxed(self.alter_sharding(alter, changes)).await?
                }
                _ => self.alter_with_descendants(alter, action).await?,
            }
        }
        self.check_retyped_columns(alter).await
    }

    /// `bound` is the table as it was when the statement was bound. Expressions refer to its columns by position.
    pub(super) fn alter_action<'a>(
        &'a mut self,
        bound: &'a TableDescriptor,
        action: &'a AlterAction,
    ) -> proto::BoxFuture<'a, Result<()>> {
        // The future is large, and an unoptimised caller keeps a copy on its stack for each call that it has.
        Box::pin(self.apply_action(bound, action))
    }

    async fn apply_action(&mut self, bound: &TableDescriptor, action: &AlterAction) -> Result<()> {
        let id = bound.id;
        let old = self.table(id)?;
        match action {
            AlterAction::AddColumn { column, constraints, if_not_exists } => {
                self.add_named_column(&old, column, constraints, *if_not_exists).await
            }
            AlterAction::DropColumn { name, if_exists, cascade } => {
                self.drop_named_column(&old, name, *if_exists, *cascade).await
            }
            AlterAction::RenameColumn { name, new_name } => self.alter_rename_column(&old, name, new_name),
            AlterAction::SetDefault { name, default } => {
                self.set_column_default(&old, name, default.as_ref().map(|default| default.text.as_str()))
            }
            AlterAction::SetNotNull { name, not_null } => {
                self.set_column_not_null(&old, name, *not_null).await
            }
            AlterAction::SetCommutative { name, is_on } => self.set_commutative(&old, name, *is_on),
            AlterAction::SetType { name, ty, using } => {
                self.set_column_type(&old, bound, name, *ty, using).await
            }
            AlterAction::AddIdentity { name, always, options } => {
                self.add_identity(&old, name, *always, options).await
            }
            AlterAction::SetIdentity { name, always, options } => {
                self.set_identity(&old, name, *always, options).await
            }
            AlterAction::DropIdentity { name, if_exists } => self.drop_identity(&old, name, *if_exists),
            AlterAction::DropExpression { name, if_exists } => {
                self.drop_column_expression(&old, name, *if_exists)
            }
            AlterAction::AddConstraint(spec) => self.alter_add_constraint(id, spec).await,
            AlterAction::DropConstraint { name, if_exists, cascade } => {
                self.alter_drop_constraint(&old, name, *if_exists, *cascade).await
            }
            AlterAction::RenameConstraint { name, new_name } => {
                self.rename_table_constraint(&old, name, new_name)
            }
            AlterAction::ValidateConstraint(name) => self.validate_constraint(&old, name).await,
            AlterAction::AlterConstraint { name, deferrable, initially_deferred, enforced } => {
                exec_operators::dml::boxed(self.alter_constraint(
                    &old,
                    name,
                    *deferrable,
                    *initially_deferred,
                    *enforced,
                ))
                .await
            }
            AlterAction::SetExpression { name, text } => {
                exec_operators::dml::boxed(self.set_column_expression(&old, name, text)).await
            }
            AlterAction::Name(change) => self.change_table_name(&old, change),
            AlterAction::SetOptions(options) => {
                self.set_table_options(&old, options)?;
                Box::pin(self.alter_ttl(id, options, false)).await
            }
            AlterAction::SetUnlogged(on) => {
                self.set_table_options(&old, &[(UNLOGGED.to_owned(), on.then(|| "true".to_owned()))])
            }
            AlterAction::RowSecurity(on) => {
                self.put_access(id, Access { row_security: *on, ..self.access(id) })
            }
            AlterAction::ForceRowSecurity(on) => {
                self.put_access(id, Access { force_row_security: *on, ..self.access(id) })
            }
            AlterAction::ReplicaIdentity(choice) => self.set_replica_identity(&old, choice),
            AlterAction::Inheritance(change) => Box::pin(self.change_inheritance(id, change)).await,
            AlterAction::EnableTriggers(which, mode) => self.enable_triggers(&old, which, *mode),
            AlterAction::SetSharding(_) => Err(Error::internal("shards change for a whole statement")),
            AlterAction::Nothing => Ok(()),
        }
    }

    /// ADD COLUMN, with its constraints.
    async fn add_named_column(
        &mut self,
        old: &Arc<TableDescriptor>,
        column: &ColumnSpec,
        constraints: &[ConstraintSpec],
        if_not_exists: bool,
    ) -> Result<()> {
        if old.columns.iter().any(|c| c.name == column.name && !c.hidden) {
            let message = format!("column \"{}\" of relation \"{}\" already exists", column.name, old.name);
            if if_not_exists {
                self.notice(sqlstate::DUPLICATE_COLUMN, format!("{message}, skipping"));
                return Ok(());
            }
            return Err(Error::new(sqlstate::DUPLICATE_COLUMN, message));
        }
        self.alter_add_column(old, column).await?;
        for constraint in constraints {
            self.alter_add_constraint(old.id, constraint).await?;
        }
        Ok(())
    }

    /// DROP COLUMN.
    async fn drop_named_column(
        &mut self,
        old: &Arc<TableDescriptor>,
        name: &str,
        if_exists: bool,
        cascade: bool,
    ) -> Result<()> {
        let Some(column) = old.columns.iter().find(|c| c.name == name && !c.hidden) else {
            if if_exists {
                self.notice(
                    sqlstate::SUCCESSFUL_COMPLETION,
                    format!("column \"{name}\" of relation \"{}\" does not exist, skipping", old.name),
                );
                return Ok(());
            }
            return Err(undefined_column(old, name));
        };
        let column = column.id;
        self.alter_drop_column(old, column, cascade).await
    }

    /// RENAME CONSTRAINT.
    fn rename_table_constraint(&mut self, old: &TableDescriptor, name: &str, new_name: &str) -> Result<()> {
        if old.has_constraint(new_name) {
            return Err(Error::new(
                sqlstate::DUPLICATE_OBJECT,
                format!("constraint \"{new_name}\" for relation \"{}\" already exists", old.name),
            ));
        }
        let mut new = old.clone();
        if let Some(constraint) = old.not_null_named(name) {
            new.store_not_null(NotNull { name: new_name.to_owned(), ..constraint });
            return self.put_table(new).map(drop);
        }
        let index = old.indexes.iter().find(|index| index.constraint && index.name == name);
        let views =
            index.map(|index| self.rename_index_in_views(old.id, index, None, new_name)).transpose()?;
        let checks = new.checks.iter_mut().map(|c| &mut c.name);
        let keys = new.foreign_keys.iter_mut().map(|k| &mut k.name);
        let indexes = new.indexes.iter_mut().filter(|i| i.constraint).map(|i| &mut i.name);
        let Some(found) = checks.chain(keys).chain(indexes).find(|n| **n == *name) else {
            return Err(undefined_constraint(old, name));
        };
        *found = new_name.to_owned();
        if let Some(option) =
            new.options.iter_mut().find(|option| option.0 == INFER_REGION && option.1 == name)
        {
            option.1 = new_name.to_owned();
        }
        self.put_table(new)?;
        views.map_or(Ok(()), |views| self.put_views(views))
    }

    /// RENAME TO, SET SCHEMA and OWNER TO.
    fn change_table_name(&mut self, old: &TableDescriptor, change: &NameChange) -> Result<()> {
        let mut new = old.clone();
        match change {
            NameChange::Rename(name) => {
                self.is_taken(new.schema, name, false)?;
                new.name = name.clone();
            }
            NameChange::Schema(schema) => {
                if self.is_temporary(new.schema) {
                    return Err(Error::new(
                        sqlstate::FEATURE_NOT_SUPPORTED,
                        "cannot move objects into or out of temporary schemas",
                    ));
                }
                if *schema != new.schema {
                    for name in [&new.name].into_iter().chain(new.indexes.iter().map(|index| &index.name)) {
                        self.check_relation_moves(*schema, name)?;
                    }
                    self.move_indexes_in_views(old, *schema)?;
                }
                new.schema = *schema;
            }
            NameChange::Owner(owner) => new.owner = self.owner(owner)?,
        }
        if (&new.name, new.schema) == (&old.name, old.schema) {
            self.put_table(new)?;
            return Ok(());
        }
        let views = self.move_in_views(old.id, new.schema, &new.name)?;
        let schema = self.put_table(new)?.schema;
        self.put_views(views)?;
        if schema != old.schema {
            for id in self.catalog().owned_sequences(old, None) {
                let Some(sequence) = self.catalog().sequence_by_id(id).cloned() else { continue };
                self.change_sequence(&sequence, change)?;
            }
        }
        Ok(())
    }

    /// SET (…) and RESET (…).
    fn set_table_options(
        &mut self,
        old: &TableDescriptor,
        options: &[(String, Option<String>)],
    ) -> Result<()> {
        let mut new = old.clone();
        for (name, value) in options.iter().filter(|(name, _)| !is_ttl_option(name)) {
            new.options.retain(|(known, _)| known != name);
            new.options.extend(value.clone().map(|value| (name.clone(), value)));
        }
        check_audit_option(&new)?;
        if new.options != old.options {
            self.warn_of_missing_home_key(&new);
            self.put_table(new)?;
        }
        Ok(())
    }

    pub(super) async fn alter_add_column(
        &mut self,
        old: &Arc<TableDescriptor>,
        spec: &ColumnSpec,
    ) -> Result<()> {
        let meanings = self.pin_names(old.id, &[&spec.name])?;
        self.add_filled_column(old, spec).await?;
        self.check_meanings(&meanings)
    }

    /// Adds a column, and gives the existing rows their values.
    async fn add_filled_column(&mut self, old: &Arc<TableDescriptor>, spec: &ColumnSpec) -> Result<()> {
        let mut new = (**old).clone();
        self.add_column(&mut new, spec).await?;
        self.check_generated_columns(&new)?;
        let at = new
            .columns
            .iter()
            .position(|c| c.name == spec.name && !c.hidden)
            .ok_or_else(|| Error::internal("an added column does not exist"))?;
        let fill = match (&spec.generated, &spec.default) {
            // The rewrite computes it.
            (GeneratedSpec::Stored(_), _) => Some(Expr::Const(Datum::Null, spec.ty.ty)),
            (GeneratedSpec::Serial | GeneratedSpec::Identity { .. }, _) => {
                let sequence = new.columns[at].owned_sequence.unwrap_or(DescriptorId(0));
                let arg = Expr::Const(Datum::Oid(sequence.0), Type::RegClass);
                let nextval = sql_eval::function::function("nextval", &[Type::RegClass])
                    .ok_or_else(|| Error::internal("the function nextval does not exist"))?;
                let value = Expr::call(nextval, vec![arg]);
                Some(Expr::Cast { expr: Box::new(value), to: spec.ty, explicit: false })
            }
            (GeneratedSpec::No, Some(default)) => Some(default.expr.clone()),
            (GeneratedSpec::No, None) if spec.ty.domain().is_some() => {
                Some(sql::bind_column_default(&new.columns[at], &self.state.session.catalog)?)
            }
            (GeneratedSpec::No, None) => None,
        };
        // The constraints of a domain apply to the value of each row, so an empty table does not violate them.
        let constant = fill.as_ref().filter(|expr| {
            matches!(spec.generated, GeneratedSpec::No)
                && expr.volatility() != Volatility::Volatile
                && spec.ty.domain().is_none()
        });
        match (constant, &fill) {
            (Some(expr), _) => {
                // Existing rows are not changed: they read the current value as the column's default.
                let expr = expr.clone();
                let value = eval_rows(&mut self.cx(), |eval| expr.eval(&[], eval)).await?;
                if value.is_null() && spec.not_null {
                    self.refuse_nulls(&new, &spec.name).await?;
                }
                new.columns[at].missing = value;
                self.put_table(new)?;
                Ok(())
            }
            (None, Some(expr)) => {
                self.announce_rewrite(old, super::auxiliaries::RewriteReason::NewColumn).await?;
                self.put_table(new.clone())?;
                self.refresh();
                let mut columns = Self::same_columns(old);
                columns.insert(at, Some(expr.clone()));
                self.rewrite(old, new, columns).await.map(|_| ())
            }
            (None, None) => {
                if spec.not_null {
                    self.refuse_nulls(&new, &spec.name).await?;
                }
                self.put_table(new)?;
                Ok(())
            }
        }
    }

    /// Returns 23502 if a table has rows, because they would have NULL in a new column.
    async fn refuse_nulls(&mut self, new: &TableDescriptor, column: &str) -> Result<()> {
        let new = TableDescriptor { version: self.node.catalog.next_version(), ..new.clone() };
        self.require_not_null(&Arc::new(new), column).await
    }

    pub(super) async fn alter_drop_column(
        &mut self,
        old: &Arc<TableDescriptor>,
        id: ColumnId,
        cascade: bool,
    ) -> Result<()> {
        super::sharding::refuse_distribution_column(old, id, "drop")?;
        let catalog = self.state.session.catalog.clone();
        let at = old.column_ordinal(id).ok_or_else(|| Error::internal("the column does not exist"))?;
        let name = old.columns[at].name.clone();
        let mentions = |text: &str| -> Result<bool> {
            Ok(expressions::over_table(text, old, &catalog)?.columns().contains(&(at as u32)))
        };
        if old.ttl.get(TTL_EXPRESSION).map_or(Ok(false), mentions)? {
            self.drop_ttl_over(old, &name, cascade).await?;
            return Box::pin(self.alter_drop_column(&self.table(old.id)?, id, true)).await;
        }
        for column in old.columns.iter().filter(|c| c.id != id) {
            if let Generated::Stored { expr } = &column.generated
                && mentions(expr)?
            {
                if cascade {
                    self.report_cascade(&[format!("column {} of table {}", column.name, old.name)]);
                    Box::pin(self.alter_drop_column(old, column.id, true)).await?;
                    return Box::pin(self.alter_drop_column(&self.table(old.id)?, id, true)).await;
                }
                return Err(Error::new(
                    sqlstate::DEPENDENT_OBJECTS_STILL_EXIST,
                    format!(
                        "cannot drop column {name} of table {} because other objects depend on it",
                        old.name
                    ),
                )
                .detail(format!(
                    "column {} of table {} depends on column {name} of table {}",
                    column.name, old.name, old.name
                ))
                .hint("Use DROP ... CASCADE to drop the dependent objects too."));
            }
        }
        self.drop_dependents_of_column(old, id, &name, cascade)?;
        let meanings = self.meanings(old.id);
        self.drop_aliases(&meanings, &[id])?;
        let mut access = self.access(old.id);
        access.columns.retain(|(column, _)| *column != id);
        self.put_access(old.id, access)?;
        // Foreign keys of other tables that reference the column.
        let mut pointing = Vec::new();
        for child in old.referenced_by.iter().filter(|child| **child != old.id) {
            let child = self.table(*child)?;
            let keys = child.foreign_keys.iter();
            pointing.extend(
                keys.filter(|key| key.target == old.id && key.target_columns.contains(&id))
                    .map(|key| (child.id, key.name.clone())),
            );
        }
        let what = format!("column {name} of table {}", old.name);
        self.drop_dependent_keys(&what, &what, pointing, cascade)?;
        let keys: Vec<String> = old
            .foreign_keys
            .iter()
            .filter(|key| {
                key.columns.contains(&id) || (key.target == old.id && key.target_columns.contains(&id))
            })
            .map(|key| key.name.clone())
            .collect();
        for key in keys {
            self.remove_foreign_key(old.id, &key)?;
        }
        let mut new = (*self.table(old.id)?).clone();
        let mut kept_checks = Vec::new();
        for check in &new.checks {
            if !mentions(&check.expr)? {
                kept_checks.push(check.clone());
            }
        }
        new.checks = kept_checks;
        let mut gone = Vec::new();
        let mut kept = Vec::new();
        for index in new.indexes.drain(..) {
            let mut uses = layout::key_columns(&index).contains(&id) || index.include.contains(&id);
            for key in &index.keys {
                if let IndexKeyKind::Expression(text, _) = &key.what {
                    uses |= mentions(text)?;
                }
            }
            if let Some(predicate) = &index.predicate {
                uses |= mentions(predicate)?;
            }
            if uses { gone.push(index) } else { kept.push(index) }
        }
        new.indexes = kept;
        new.comments.retain(|(column, _)| *column != id);
        let sequences = self.catalog().owned_sequences(old, Some(id));
        new.columns.retain(|column| column.id != id);
        if gone.iter().any(|index| index.id == old.indexes[0].id) {
            // The dropped index determines the storage order: copy the rows to a storage with a hidden key.
            self.add_rowid(&mut new).await?;
            let mut columns = Self::same_columns(old);
            columns.remove(at);
            columns.push(None);
            self.rewrite(old, new, columns).await?;
        } else {
            for index in &gone {
                self.discard_all(old.index_spans(index.id));
            }
            if old.may_store_apart(id) {
                self.discard_all(old.index_spans(datum::apart::index_of(id)));
            }
            self.put_table(new)?;
        }
        self.check_meanings(&meanings)?;
        sequences.into_iter().try_for_each(|sequence| self.remove_sequence(sequence))
    }

    /// ADD CONSTRAINT: checks the existing rows.
    pub(super) async fn alter_add_constraint(
        &mut self,
        id: DescriptorId,
        spec: &ConstraintSpec,
    ) -> Result<()> {
        let old = self.table(id)?;
        let mut new = (*old).clone();
        match &spec.kind {
            ConstraintKind::PrimaryKey { columns, include, buckets } => {
                if old.indexes.iter().any(|index| index.primary) {
                    return Err(Error::new(
                        sqlstate::INVALID_TABLE_DEFINITION,
                        format!("multiple primary keys for table \"{}\" are not allowed", old.name),
                    ));
                }
                if spec.deferrable {
                    self.add_table_constraint(&mut new, spec).await?;
                    return self.rewrite(&old, new, Self::same_columns(&old)).await.map(|_| ());
                }
                let mut index = self.primary_key(&mut new, spec.name.as_deref(), columns, include).await?;
                index.buckets = *buckets;
                let hidden = old.columns.iter().position(|c| c.hidden && c.name == ROWID);
                let mut values = Self::same_columns(&old);
                if let Some(hidden) = hidden {
                    new.columns.remove(hidden);
                    values.remove(hidden);
                }
                new.indexes[0] = index;
                self.rewrite(&old, new, values).await?;
                Ok(())
            }
            ConstraintKind::NotNull { .. } => {
                self.add_table_constraint(&mut new, spec).await?;
                self.check_new_not_nulls(&old, &new).await?;
                self.put_table(new).map(drop)
            }
            ConstraintKind::Unique { .. }
            | ConstraintKind::Exclusion(_)
            | ConstraintKind::Temporal { .. } => {
                self.add_table_constraint(&mut new, spec).await?;
                self.check_new_not_nulls(&old, &new).await?;
                let index = new.indexes.last().map(|index| index.id).unwrap_or_default();
                let table = self.put_table(new)?;
                self.refresh();
                self.fill_index(&table, index).await
            }
            ConstraintKind::Check { expr, .. } => {
                self.add_table_constraint(&mut new, spec).await?;
                let name = new.checks.last().map(|check| check.name.clone()).unwrap_or_default();
                if let Some(check) = new.checks.last_mut() {
                    check.not_valid = spec.not_valid;
                }
                if !spec.not_valid {
                    // An earlier action of this statement may have moved the columns since it was bound.
                    let expr = expressions::over_table(&expr.text, &old, &self.state.session.catalog)?;
                    self.check_rows(&old, &name, &expr).await?;
                }
                self.put_table(new)?;
                Ok(())
            }
            ConstraintKind::ForeignKey { .. } => {
                self.add_table_constraint(&mut new, spec).await?;
                if let Some(key) = new.foreign_keys.last_mut() {
                    key.not_valid = spec.not_valid;
                }
                let target = new.foreign_keys.last().map(|key| key.target);
                let table = self.put_table(new)?;
                if let Some(target) = target.filter(|target| *target != id) {
                    self.set_reference(target, id, true)?;
                }
                self.refresh();
                if !spec.not_valid
                    && let Some(key) = table.foreign_keys.last()
                {
                    self.check_key(&table, key.clone()).await?;
                }
                Ok(())
            }
            ConstraintKind::UsingIndex { index, primary } => {
                let index = old.index(*index).ok_or_else(|| Error::internal("the index does not exist"))?;
                if let Some(name) = spec.name.as_ref().filter(|name| **name != index.name) {
                    let message = format!(
                        "ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index \"{}\" to \"{name}\"",
                        index.name
                    );
                    self.notice(sqlstate::SUCCESSFUL_COMPLETION, message);
                }
                if *primary {
                    return self.primary_key_from(&old, index, spec).await;
                }
                if spec.deferrable {
                    // The entries of a deferrable constraint have another form.
                    self.add_table_constraint(&mut new, spec).await?;
                    for found in new.indexes.iter_mut().filter(|found| found.id == index.id) {
                        let nulls_not_distinct = found.rules.nulls_not_distinct;
                        (found.unique, found.rules) =
                            (false, KeyRules { nulls_not_distinct, ..spec.key_rules() });
                    }
                    if !self.keys_over(&old, index).is_empty() {
                        return Err(Error::unsupported(
                            "a deferrable constraint on an index that a foreign key uses",
                        ));
                    }
                    return self.rewrite(&old, new, Self::same_columns(&old)).await.map(|_| ());
                }
                self.add_table_constraint(&mut new, spec).await?;
                self.put_table(new)?;
                Ok(())
            }
        }
    }

    /// PRIMARY KEY USING INDEX. Rows are stored in the order of the primary key, so they are copied, and the index is
    /// dropped.
    async fn primary_key_from(
        &mut self,
        table: &Arc<TableDescriptor>,
        index: &IndexDescriptor,
        spec: &ConstraintSpec,
    ) -> Result<()> {
        let ids = layout::key_columns(index);
        let name_of = |id: &ColumnId| table.columns.iter().find(|c| c.id == *id).map(|c| c.name.clone());
        let columns = ids.iter().filter_map(name_of).collect();
        let include = index.include.iter().filter_map(name_of).collect();
        self.remove_index(table.id, index.id)?;
        let spec = ConstraintSpec {
            name: Some(spec.name.clone().unwrap_or_else(|| index.name.clone())),
            kind: ConstraintKind::PrimaryKey { columns, include, buckets: index.buckets },
            ..spec.clone()
        };
        Box::pin(self.alter_add_constraint(table.id, &spec)).await?;
        if table.replica_identity != ReplicaIdentity::Index(index.oid) {
            return Ok(());
        }
        self.change_table(table.id, |table| {
            if let Some(key) = table.indexes.iter().find(|key| key.primary) {
                table.replica_identity = ReplicaIdentity::Index(key.oid);
            }
        })
    }

    pub(super) async fn alter_drop_constraint(
        &mut self,
        old: &Arc<TableDescriptor>,
        name: &str,
        if_exists: bool,
        cascade: bool,
    ) -> Result<()> {
        if old.checks.iter().any(|check| check.name == name) {
            let mut new = (**old).clone();
            new.checks.retain(|check| check.name != name);
            self.put_table(new)?;
            return Ok(());
        }
        if old.foreign_keys.iter().any(|key| key.name == name) {
            return self.remove_foreign_key(old.id, name);
        }
        if old.triggers.named(name).is_some_and(|trigger| trigger.constraint.is_some()) {
            let table = self.describe(old.id);
            let message = format!(
                "cannot drop constraint {name} on {table} because trigger {name} on {table} requires it"
            );
            return Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message)
                .hint(format!("You can drop trigger {name} on {table} instead.")));
        }
        let Some(index) = old.indexes.iter().find(|index| index.constraint && index.name == name).cloned()
        else {
            if if_exists {
                self.notice(
                    sqlstate::SUCCESSFUL_COMPLETION,
                    format!("constraint \"{name}\" of relation \"{}\" does not exist, skipping", old.name),
                );
                return Ok(());
            }
            return Err(undefined_constraint(old, name));
        };
        self.drop_users_of_key(old, &index, cascade)?;
        let keys = self.keys_over(old, &index);
        self.drop_dependent_keys(
            &format!("constraint {name} on table {}", old.name),
            &format!("index {name}"),
            keys,
            cascade,
        )?;
        if !layout::is_primary_index(old, index.id) {
            return self.remove_index(old.id, index.id);
        }
        let old = self.table(old.id)?;
        let mut new = (*old).clone();
        new.indexes.remove(0);
        self.add_rowid(&mut new).await?;
        let mut columns = Self::same_columns(&old);
        columns.push(None);
        self.rewrite(&old, new, columns).await.map(|_| ())
    }
}

pub(super) fn ordinal(table: &TableDescriptor, name: &str) -> Result<usize> {
    table
        .columns
        .iter()
        .position(|c| c.name == name && !c.hidden)
        .ok_or_else(|| undefined_column(table, name))
}

pub(super) fn undefined_column(table: &TableDescriptor, name: &str) -> Error {
    Error::new(
        sqlstate::UNDEFINED_COLUMN,
        format!("column \"{name}\" of relation \"{}\" does not exist", table.name),
    )
}

pub(super) fn undefined_constraint(table: &TableDescriptor, name: &str) -> Error {
    Error::new(
        sqlstate::UNDEFINED_OBJECT,
        format!("constraint \"{name}\" of relation \"{}\" does not exist", table.name),
    )
}
