//! CREATE, ALTER and DROP COLLATION, the locale of a new database, and the collations of the keys of a table's indexes.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::*;
use datum::collation::{Collation, DEFAULT_OID, Definition};
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use exec_state::basics::api::Severity;
use exec_state::basics::error::denied;
use exec_state::basics::expressions;
use sql::statement::{CreateCollation, CreateView, NameChange};
use sql_eval::Expr;

use super::Ddl;
use super::routine_dependencies::{Caller, domain_parts_with, parts_with};

/// An object that depends on a collation.
enum Dependent {
    /// A view, a routine, or a table with the collation in its partition key.
    Whole(DescriptorId),
    Column(DescriptorId, ColumnId),
    Attribute(DescriptorId, ColumnId),
    /// A domain or a range type.
    Type(Arc<TypeDescriptor>),
    /// An index, or a part with a stored expression.
    Part(DescriptorId, Caller),
    Policy(DescriptorId, String),
}

impl Ddl<'_> {
    pub(super) async fn create_collation(&mut self, create: &CreateCollation) -> Result<()> {
        let (schema, name) = (self.schema_for(&create.name).await?, &create.name.name);
        self.check_collation_schema(schema)?;
        if self.catalog().collation(schema, name).is_some() {
            let message = format!("collation \"{name}\" already exists");
            if !create.if_not_exists {
                return Err(Error::new(sqlstate::DUPLICATE_OBJECT, message));
            }
            self.notice(sqlstate::DUPLICATE_OBJECT, message + ", skipping");
            return Ok(());
        }
        let collation = CollationDescriptor {
            id: self.next_id().await?,
            database: self.database(),
            schema,
            name: name.clone(),
            owner: self.user(),
            definition: create.definition.clone(),
            version: create.version.clone().or(create.definition.version().map(str::to_owned)),
        };
        collation.collation()?;
        self.put(collation.id, Descriptor::Collation(Arc::new(collation)))
    }

    fn check_collation_schema(&self, schema: DescriptorId) -> Result<()> {
        if self.is_temporary(schema) || schema == system::PG_CATALOG {
            return Err(Error::unsupported("a collation in a temporary schema or in pg_catalog"));
        }
        Ok(())
    }

    /// Without a change of its name or owner: REFRESH VERSION.
    pub(super) fn alter_collation(
        &mut self,
        old: &CollationDescriptor,
        change: Option<&NameChange>,
    ) -> Result<()> {
        let mut new = old.clone();
        match change {
            Some(NameChange::Rename(name)) => new.name = name.clone(),
            Some(NameChange::Schema(schema)) => new.schema = *schema,
            Some(NameChange::Owner(owner)) => new.owner = self.owner(owner)?,
            None => {
                new.version = old.definition.version().map(str::to_owned);
                let message = match (&old.version, &new.version) {
                    (Some(was), Some(is)) if was != is => format!("changing version from {was} to {is}"),
                    _ => "version has not changed".to_owned(),
                };
                self.notice(sqlstate::SUCCESSFUL_COMPLETION, message);
            }
        }
        let is_renamed = matches!(change, Some(NameChange::Rename(_))) || new.schema != old.schema;
        if new == *old && !is_renamed {
            return Ok(());
        }
        refuse_predefined(old.id)?;
        self.check_collation_schema(new.schema)?;
        if is_renamed && self.catalog().collation(new.schema, &new.name).is_some() {
            let what = format!("collation \"{}\"", new.name);
            return Err(self.exists_in_schema(sqlstate::DUPLICATE_OBJECT, &what, new.schema));
        }
        let views = is_renamed.then(|| self.move_in_views(old.id, new.schema, &new.name)).transpose()?;
        self.put(old.id, Descriptor::Collation(Arc::new(new)))?;
        views.map_or(Ok(()), |views| self.put_views(views))
    }

    /// Removes a collation, and with `cascade` all that uses it.
    pub(super) async fn drop_collation(
        &mut self,
        id: DescriptorId,
        cascade: bool,
        named: &mut BTreeSet<DescriptorId>,
        along: &mut Vec<String>,
    ) -> Result<()> {
        let what = self.describe(id);
        if CollationDescriptor::predefined_by_id(id).is_some() {
            let message = format!("cannot drop {what} because it is required by the database system");
            return Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message));
        }
        if self.catalog().get(id).is_none() {
            return Ok(());
        }
        let dependents = self.dependents_of_collation(id, named);
        if !dependents.is_empty() && !cascade {
            let lines: Vec<String> =
                dependents.iter().map(|(_, own)| format!("{own} depends on {what}")).collect();
            let message = format!("cannot drop {what} because other objects depend on it");
            return Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message)
                .detail(lines.join("\n"))
                .hint("Use DROP ... CASCADE to drop the dependent objects too."));
        }
        for (dependent, own) in dependents {
            if matches!(dependent, Dependent::Whole(id) if self.catalog().get(id).is_none()) {
                continue;
            }
            along.push(own);
            match dependent {
                Dependent::Whole(id) => self.drop_relation(id, true, named, along)?,
                Dependent::Column(table, column) | Dependent::Part(table, Caller::Generated(column)) => {
                    if let Some(table) =
                        self.table(table).ok().filter(|table| table.column_ordinal(column).is_some())
                    {
                        self.alter_drop_column(&table, column, true).await?;
                    }
                }
                Dependent::Attribute(ty, field) => {
                    let before = self.state.session.catalog.clone();
                    self.drop_attribute(&before, ty, field)?;
                    self.refresh();
                }
                Dependent::Type(ty) => Box::pin(self.drop_type(&ty, true, named, along)).await?,
                Dependent::Part(owner, part) => self.remove_caller(owner, &part)?,
                Dependent::Policy(table, name) => self.remove_policy(table, &name)?,
            }
        }
        self.remove(id)
    }

    /// With their descriptions. Those that may depend on others of them come first.
    fn dependents_of_collation(
        &self,
        id: DescriptorId,
        named: &BTreeSet<DescriptorId>,
    ) -> Vec<(Dependent, String)> {
        let (catalog, text) = (self.catalog(), format!("COLLATE {}", sql::stored_collation_name(id.0)));
        let has_it = |ty: ColumnType| ty.collation_oid() == id.0;
        let is_written = |keys: &KeyCollations| {
            (0..keys.keys.len()).any(|at| keys.written(at).is_some_and(|own| own.oid() == id.0))
        };
        let mut whole: BTreeSet<DescriptorId> = self
            .views_over(id)
            .into_iter()
            .chain(self.routines_over(id))
            .chain(catalog.auxiliaries_over(id))
            .collect();
        let (mut parts, mut found) =
            (domain_parts_with(&catalog.everything(self.database()), &text), Vec::new());
        for table in catalog.tables(self.database()).filter(|table| !named.contains(&table.id)) {
            let columns: Vec<&ColumnDescriptor> =
                table.columns.iter().filter(|column| has_it(column.ty)).collect();
            let in_partition_key = table.inheritance.key.as_ref().is_some_and(|key| {
                key.collations.keys.iter().flatten().any(|own| own.collation.oid() == id.0)
                    || key
                        .parts
                        .iter()
                        .any(|part| matches!(part, IndexKeyKind::Expression(own, _) if own.contains(&text)))
            });
            if in_partition_key || (table.query().is_some() && !columns.is_empty()) {
                whole.insert(table.id);
                continue;
            }
            let mut own = parts_with(table, &text);
            let indexes = table.indexes.iter().filter(|index| is_written(&index.method.collations));
            for index in indexes.map(|index| index.id) {
                if !own.iter().any(|part| matches!(part, Caller::Index(known) if *known == index)) {
                    own.push(Caller::Index(index));
                }
            }
            parts.extend(own.into_iter().map(|part| (table.id, part)));
            for column in columns {
                let what = format!("column {} of {}", column.name, self.describe(table.id));
                found.push((Dependent::Column(table.id, column.id), what));
            }
        }
        for ty in catalog.types(self.database()).filter(|ty| !named.contains(&ty.id)) {
            let range = ty.range().filter(|range| !range.is_multirange);
            if ty.domain().is_some_and(|domain| has_it(domain.base))
                || range.and_then(|range| range.collation).is_some_and(|own| own.oid() == id.0)
            {
                found.push((Dependent::Type(ty.clone()), self.describe(ty.id)));
            }
            for field in
                ty.composite().iter().flat_map(|found| &found.fields).filter(|field| has_it(field.ty))
            {
                let what = format!("column {} of composite {}", field.name, self.describe(ty.id));
                found.push((Dependent::Attribute(ty.id, field.id), what));
            }
        }
        let policies = self.policies_over(id, None).into_iter().map(|(table, name)| {
            let what = format!("policy {name} on {}", self.describe(table));
            (Dependent::Policy(table, name), what)
        });
        let parts = parts.into_iter().filter(|(owner, _)| !named.contains(owner)).map(|(owner, part)| {
            let what = self.describe_caller(owner, &part);
            (Dependent::Part(owner, part), what)
        });
        let whole = whole.difference(named).map(|id| (Dependent::Whole(*id), self.describe(*id)));
        policies.chain(parts).chain(whole).chain(found).collect()
    }

    /// The collation of a new database with these options. Earlier releases have accepted any locale, so one that
    /// cannot be used is only a warning.
    pub(super) fn database_collation(
        &self,
        options: &[(String, String)],
        template: Option<Collation>,
    ) -> Option<Collation> {
        let option = |name: &str| {
            let given =
                options.iter().find(|(own, value)| own == name && !value.eq_ignore_ascii_case("default"));
            given.map(|(_, value)| value.clone())
        };
        if option("icu_rules").is_some_and(|rules| !rules.is_empty()) {
            let warning =
                Error::new(sqlstate::WARNING, "ICU_RULES is ignored: text has the order of the locale");
            self.shared.notice(Severity::Warning, warning);
        }
        let inherited =
            template.map_or_else(|| Definition::libc("C"), |own| own.rules().definition().clone());
        let is_icu = option("locale_provider")
            .map_or(inherited.icu_locale.is_some(), |own| own.eq_ignore_ascii_case("icu"));
        let is_built_in = option("locale_provider").is_some_and(|own| own.eq_ignore_ascii_case("builtin"));
        let icu_locale = option("icu_locale").or(option("locale")).or(inherited.icu_locale);
        let definition = Definition {
            icu_locale: icu_locale.filter(|_| is_icu),
            // The built-in locales of PostgreSQL 17 all sort by code point.
            collate: is_built_in
                .then(|| "C".to_owned())
                .or(option("lc_collate"))
                .or(option("locale"))
                .unwrap_or(inherited.collate),
            ctype: option("lc_ctype").or(option("locale")).unwrap_or(inherited.ctype),
            is_deterministic: true,
        };
        let builtin = option("builtin_locale").or(option("locale"));
        let builtin = builtin.filter(|_| is_built_in);
        let definition = builtin.and_then(|locale| Definition::builtin(&locale)).unwrap_or(definition);
        let is_plain = |locale: &String| matches!(locale.as_str(), "C" | "POSIX");
        if definition.is_bytewise() && is_plain(&definition.collate) && is_plain(&definition.ctype) {
            return None;
        }
        match Collation::new(DEFAULT_OID, &definition) {
            Ok(collation) => Some(collation),
            Err(_) if definition.is_bytewise() => None,
            Err(error) => {
                let message = format!("the database has locale \"C\" instead of \"{}\"", definition.locale());
                let warning = Error::new(sqlstate::WARNING, message).detail(&*error.fields().message);
                self.shared.notice(Severity::Warning, warning);
                None
            }
        }
    }

    /// Gives a future child the collations of its parent, where [`sql::yields_to_parent`] says so. That copies it.
    pub(super) async fn take_collations(
        &mut self,
        mut child: Arc<TableDescriptor>,
        parent: &TableDescriptor,
    ) -> Result<Arc<TableDescriptor>> {
        let links = &child.inheritance;
        if child.is_partitioned() || !links.parents.is_empty() || !links.children.is_empty() {
            return Ok(child);
        }
        for column in parent.columns.iter().filter(|column| !column.hidden) {
            let (name, ty) = (&column.name, column.ty);
            let Some(at) = child.column_named(name) else { continue };
            let Some(warning) = sql::yields_to_parent(name, ty, child.columns[at].ty) else { continue };
            self.shared.notice(Severity::Warning, warning);
            Box::pin(self.set_column_type(&child, &child, name, ty, &Expr::Column(at as u32, ty.ty))).await?;
            self.refresh();
            child = self.table(child.id)?;
            for check in child.checks.iter().filter(|check| !check.not_valid) {
                let expr = expressions::over_table(&check.expr, &child, &self.state.session.catalog)?;
                self.check_rows(&child, &check.name, &expr).await?;
            }
        }
        Ok(child)
    }

    /// Before a descriptor is written: a key that names no collation has that of its column. A column gets another
    /// collation only while its table is rewritten.
    pub(super) fn settle_collations(&self, table: &mut TableDescriptor) -> Result<()> {
        if table.database != self.database() {
            return Ok(());
        }
        // A table of an earlier release keeps such a key, also in a dump.
        if has_padded_unique_key(table)
            && !self.catalog().table_by_id(table.id).is_some_and(|old| has_padded_unique_key(old))
            && self.shared.settings().is_on("check_function_bodies")
        {
            let error = Error::unsupported("a unique key of the type bpchar[] without a length");
            return Err(error.hint("Use character(n)[] or text[]."));
        }
        let TableDescriptor { columns, indexes, .. } = table;
        let default = self.state.session.catalog.default_collation();
        for index in indexes {
            for at in 0..index.keys.len() {
                let ty = match &index.keys[at].what {
                    IndexKeyKind::Expression(_, ty) => *ty,
                    IndexKeyKind::Column(id) => {
                        let Some(column) = columns.iter().find(|column| column.id == *id) else { continue };
                        derive(
                            &mut index.method.collations,
                            at,
                            column.ty.ty,
                            column.ty.collation_in(default),
                        )?;
                        column.ty
                    }
                };
                check_key(index, at, ty)?;
            }
        }
        Ok(())
    }
}

/// Users cannot change a predefined collation.
pub(super) fn refuse_predefined(id: DescriptorId) -> Result<()> {
    match CollationDescriptor::predefined_by_id(id) {
        Some(own) => Err(denied(format!("permission denied: \"{}\" is a system collation", own.name))),
        None => Ok(()),
    }
}

/// CREATE OR REPLACE VIEW cannot change the collation of a column. But earlier releases have not kept any.
pub(super) fn check_view_collation(
    catalog: &Snapshot,
    old: &ColumnDescriptor,
    new: ColumnType,
) -> Result<()> {
    if old.ty.collation.is_none() || new.ty != old.ty.ty || new.collation == old.ty.collation {
        return Ok(());
    }
    let name = |ty: ColumnType| {
        catalog.collation_by_id(DescriptorId(ty.collation_oid())).map_or("", |own| &own.name)
    };
    let (was, is) = (name(old.ty), name(new));
    let message =
        format!("cannot change collation of view column \"{}\" from \"{was}\" to \"{is}\"", old.name);
    Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, message))
}

/// The type that a column of a replaced view keeps, if `new` differs only because NULLIF has another type than in
/// version 0.2.0.
pub(super) fn type_before_correction(
    view: &TableDescriptor,
    create: &CreateView,
    old: ColumnType,
    new: ColumnType,
) -> Option<ColumnType> {
    let (query, path) = view.query()?;
    if old.ty == new.ty || !query.to_ascii_lowercase().contains("nullif") {
        return None;
    }
    if catalog::Choices::unmarked(query) == catalog::Choices::unmarked(&create.query)
        && *path == create.search_path
    {
        return Some(old.collated(new.collation));
    }
    // Another query may give other values, which must not be cut or rounded.
    (old.ty == Type::Varchar && new.ty == Type::Text)
        .then(|| ColumnType::plain(old.ty).collated(new.collation))
}

/// Gives a key of this type the collation of its column or expression, unless it names another one.
pub(super) fn derive(keys: &mut KeyCollations, at: usize, ty: Type, own: Option<Collation>) -> Result<()> {
    let written = keys.written(at).filter(|written| Some(*written) != own.or(Collation::of_type(ty)));
    if written.is_some() && !ty.is_collatable() {
        return Err(Error::new(
            sqlstate::DATATYPE_MISMATCH,
            format!("collations are not supported by type {ty}"),
        ));
    }
    let key = written.or(own).map(|collation| KeyCollation { collation, is_written: written.is_some() });
    if keys.keys.get(at).copied().flatten() != key {
        keys.set(at, key);
    }
    Ok(())
}

/// Whether a unique key has a column of `bpchar[]`. Its entries tell `{a}` from `{"a "}`, which are equal.
fn has_padded_unique_key(table: &TableDescriptor) -> bool {
    let is_padded = |column: &&ColumnDescriptor| column.ty.has_any_padding() && column.ty.ty != Type::Bpchar;
    table.columns.iter().filter(is_padded).any(|column| {
        let mut keys = table.indexes.iter().filter(|index| index.unique).flat_map(|index| &index.keys);
        keys.any(|key| matches!(key.what, IndexKeyKind::Column(id) if id == column.id))
    })
}

/// Refuses a key whose entries could not tell which values are equal.
fn check_key(index: &IndexDescriptor, at: usize, ty: ColumnType) -> Result<()> {
    let is_constraint = index.unique || index.constraint;
    if is_constraint && has_nondeterministic_field(ty.ty) {
        return Err(Error::unsupported("a unique key of a composite type with a nondeterministic collation"));
    }
    if index.method.collations.get(at).is_none_or(Collation::is_deterministic) {
        return Ok(());
    }
    let class = index.method.class(at);
    let user = match index.method.exclusion.get(at) {
        _ if class.ends_with("_pattern_ops") => format!("operator class \"{class}\""),
        Some(symbol) if symbol != "=" => format!("operator {symbol} in an exclusion constraint"),
        _ => return Ok(()),
    };
    let message = format!("nondeterministic collations are not supported for {user}");
    Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message))
}

fn has_nondeterministic_field(ty: Type) -> bool {
    let Some(row) = ty.innermost().composite().filter(|_| ColumnType::from(ty).has_collations()) else {
        return false;
    };
    let has_one =
        |ty: ColumnType| ty.nondeterministic_collation().is_some() || has_nondeterministic_field(ty.ty);
    row.fields().iter().any(|field| has_one(field.ty))
}
