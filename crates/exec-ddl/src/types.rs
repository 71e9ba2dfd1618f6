//! CREATE TYPE and ALTER TYPE. `domains` has the parts that only domains have, and `type_users` updates the objects that
//! use a type.

use std::sync::Arc;

use catalog::*;
use datum::collation::Collation;
use datum::composite::Field;
use datum::enums::{first_ranks, rank_between};
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql::Renaming;
use sql::statement::{AlterType, NameChange, NewName};

use super::Ddl;

/// The maximum length of an enum value's name in bytes.
const LABEL_MAX: usize = 63;

pub(super) fn check_label(name: &str) -> Result<()> {
    if name.len() <= LABEL_MAX {
        return Ok(());
    }
    Err(Error::new(sqlstate::INVALID_NAME, format!("invalid enum label \"{name}\""))
        .detail(format!("Labels must be {LABEL_MAX} bytes or less.")))
}

fn missing_label(name: &str) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("\"{name}\" is not an existing enum label"))
}

fn label_exists(name: &str) -> Error {
    Error::new(sqlstate::DUPLICATE_OBJECT, format!("enum label \"{name}\" already exists"))
}

impl Ddl<'_> {
    /// Returns 42710 if a type or a relation has this name: every relation has a type of the same name.
    pub(super) fn type_is_free(&self, schema: DescriptorId, name: &str) -> Result<()> {
        let relation = self.catalog().table(schema, name).is_some();
        let extension = datum::extensions::of_type_named(name)
            .and_then(|owner| self.catalog().extension(self.database(), owner.name));
        if relation
            || extension
                .is_some_and(|e| e.schema == schema || super::extensions::reserves_type_names(&e.name))
            || self.catalog().user_type(schema, name).is_some()
        {
            return Err(Error::new(sqlstate::DUPLICATE_OBJECT, format!("type \"{name}\" already exists")));
        }
        Ok(())
    }

    pub(super) async fn create_type(
        &mut self,
        name: &NewName,
        labels: &[String],
        kind: &TypeKind,
    ) -> Result<()> {
        let schema = self.schema_for(name).await?;
        if self.repeats_region_type(schema, &name.name, labels)? {
            return Ok(());
        }
        self.type_is_free(schema, &name.name)?;
        let mut made: Vec<LabelDescriptor> = Vec::with_capacity(labels.len());
        let mut seen = std::collections::BTreeSet::new();
        for ((label, rank), place) in labels.iter().zip(first_ranks()).zip(1_u16..) {
            check_label(label)?;
            if !seen.insert(label) {
                return Err(Error::new(
                    sqlstate::UNIQUE_VIOLATION,
                    "duplicate key value violates unique constraint \"pg_enum_typid_label_index\"",
                )
                .detail(format!("The label \"{label}\" is given twice.")));
            }
            let oid = self.next_id().await?;
            made.push(LabelDescriptor { oid, name: label.clone(), rank, sort_order: f32::from(place) });
        }
        let id = self.next_id().await?;
        let mut ty = TypeDescriptor {
            id,
            array_id: self.next_id().await?,
            database: self.database(),
            schema,
            name: name.name.clone(),
            owner: self.user(),
            labels: made,
            kind: kind.clone(),
        };
        match &mut ty.kind {
            TypeKind::Enum | TypeKind::Range(_) => {}
            TypeKind::Composite(composite) => {
                self.is_taken(schema, &name.name, false)?;
                composite.relation = self.next_id().await?;
            }
            TypeKind::Domain(domain) => {
                for check in std::mem::take(&mut domain.checks) {
                    self.add_domain_check(domain, &name.name, check).await?;
                }
            }
        }
        self.put_type(ty)
    }

    /// Creates a range type and its multirange type.
    pub(super) async fn create_range(
        &mut self,
        name: &NewName,
        multirange: &NewName,
        subtype: Type,
        collation: Option<Collation>,
    ) -> Result<()> {
        if collation.is_some() {
            self.node
                .require_version(base::version::Version::RELEASE_0_6, "a range type with a collation")?;
        }
        let range_ids = (self.next_id().await?, self.next_id().await?);
        let multirange_ids = (self.next_id().await?, self.next_id().await?);
        let both = [(name, false, range_ids, multirange_ids), (multirange, true, multirange_ids, range_ids)];
        for (name, is_multirange, (id, array_id), (partner, partner_array)) in both {
            let schema = self.schema_for(name).await?;
            self.type_is_free(schema, &name.name)?;
            self.put_type(TypeDescriptor {
                id,
                array_id,
                database: self.database(),
                schema,
                name: name.name.clone(),
                owner: self.user(),
                labels: Vec::new(),
                kind: TypeKind::Range(RangeDescriptor {
                    subtype,
                    collation,
                    is_multirange,
                    partner,
                    partner_array,
                }),
            })?;
        }
        Ok(())
    }

    pub(super) async fn alter_type(&mut self, old: &Arc<TypeDescriptor>, change: &AlterType) -> Result<()> {
        self.check_region_type_change(old, change)?;
        let mut new = (**old).clone();
        let mut views = None;
        let before = self.state.session.catalog.clone();
        match change {
            AlterType::Attributes { result, skipped, cascading } => {
                skipped
                    .iter()
                    .for_each(|message| self.notice(sqlstate::SUCCESSFUL_COMPLETION, message.clone()));
                return self.alter_attributes(old, result, cascading);
            }
            AlterType::Domain(change) => {
                if let TypeKind::Domain(domain) = &mut new.kind {
                    self.alter_domain(old, domain, change).await?;
                }
            }
            AlterType::AddValue { name, if_not_exists, place } => {
                check_label(name)?;
                if new.labels.iter().any(|label| label.name == *name) {
                    if *if_not_exists {
                        let message = format!("enum label \"{name}\" already exists, skipping");
                        self.notice(sqlstate::DUPLICATE_OBJECT, message);
                        return Ok(());
                    }
                    return Err(label_exists(name));
                }
                let oid = self.next_id().await?;
                add_label(&mut new.labels, oid, name, place.as_ref())?;
            }
            AlterType::RenameValue { name, new_name } => {
                let at = new.labels.iter().position(|label| label.name == *name);
                let at = at.ok_or_else(|| missing_label(name))?;
                check_label(new_name)?;
                if new.labels.iter().any(|label| label.name == *new_name) {
                    return Err(label_exists(new_name));
                }
                new.labels[at].name = new_name.clone();
                let change = Renaming::Label { ty: old.id, old: name, name: new_name };
                views = Some(self.rename_in_views(self.views_with(old), change)?);
            }
            AlterType::Name(NameChange::Rename(name)) => {
                self.type_is_free(new.schema, name)?;
                new.name = name.clone();
                views = Some(self.move_in_views(old.id, new.schema, name)?);
            }
            AlterType::Name(NameChange::Schema(schema)) => {
                if *schema != new.schema && self.type_is_free(*schema, &new.name).is_err() {
                    let what = format!("type \"{}\"", new.name);
                    return Err(self.exists_in_schema(sqlstate::DUPLICATE_OBJECT, &what, *schema));
                }
                new.schema = *schema;
                views = Some(self.move_in_views(old.id, *schema, &new.name)?);
            }
            AlterType::Name(NameChange::Owner(owner)) => {
                new.owner = self.owner(owner)?;
                // The owner of a range type or of its multirange type can drop both.
                if let Some(partner) = old.range().map(|range| range.partner)
                    && let Some(changed) = self.with_owner(partner, &new.owner)
                {
                    self.put(partner, changed)?;
                }
            }
        }
        self.put_type(new)?;
        self.renew_users(&before, old.id)?;
        match views {
            Some(views) => self.put_views(views),
            None => Ok(()),
        }
    }

    /// Gives a composite type other attributes. `cascading` are those that are dropped with their dependents.
    fn alter_attributes(
        &mut self,
        old: &TypeDescriptor,
        result: &CompositeDescriptor,
        cascading: &[ColumnId],
    ) -> Result<()> {
        let before = self.state.session.catalog.clone();
        let fields: &[Field] = old.composite().map_or(&[][..], |composite| &composite.fields);
        let (mut dropped, mut renamed) = (Vec::new(), None);
        let added = result.fields.iter().filter(|is| fields.iter().all(|was| was.id != is.id));
        let mut names: Vec<&str> = added.map(|field| field.name.as_str()).collect();
        for was in fields {
            match result.fields.iter().find(|is| is.id == was.id) {
                None => {
                    self.drop_dependents_of_attribute(old, was, cascading.contains(&was.id))?;
                    dropped.push(was.id);
                }
                Some(is) if is.ty != was.ty => self.check_queries_over(old.id, was.id, &was.name)?,
                Some(is) if is.name != was.name => {
                    names.extend([was.name.as_str(), is.name.as_str()]);
                    renamed = Some(Renaming::Column { table: old.id, column: is.id, name: &is.name });
                }
                Some(_) => {}
            }
        }
        let meanings = self.pin_names(old.id, &names)?;
        let views = renamed.map(|change| self.rename_in_views(self.views_with(old), change)).transpose()?;
        self.drop_aliases(&meanings, &dropped)?;
        self.put_type(TypeDescriptor { kind: TypeKind::Composite(result.clone()), ..old.clone() })?;
        if let Some(views) = views {
            self.renew_users(&before, old.id)?;
            self.put_views(views)?;
        }
        self.follow_fields(&before, old.id)?;
        self.check_meanings(&meanings)
    }

    /// Views that name a type, or get values of it from a table or a function.
    fn views_with(&self, ty: &TypeDescriptor) -> Vec<DescriptorId> {
        let concerned = self.catalog().containers_of(ty.database, ty.id);
        let mut views: Vec<DescriptorId> = concerned.into_iter().flat_map(|id| self.views_over(id)).collect();
        views.extend(self.views_using(ty.id));
        views.sort_unstable();
        views.dedup();
        views
    }
}

/// Adds an enum value, with the same sort order in pg_enum as in PostgreSQL.
fn add_label(
    labels: &mut Vec<LabelDescriptor>,
    oid: DescriptorId,
    name: &str,
    place: Option<&(bool, String)>,
) -> Result<()> {
    let (at, after) = match place {
        None => (labels.len(), true),
        Some((before, neighbour)) => {
            let found = labels.iter().position(|label| label.name == *neighbour);
            let found = found.ok_or_else(|| missing_label(neighbour))?;
            (if *before { found } else { found + 1 }, !*before)
        }
    };
    let (lower, upper) = (at.checked_sub(1).and_then(|at| labels.get(at)), labels.get(at));
    let rank = rank_between(lower.map(|l| l.rank), upper.map(|l| l.rank), after).ok_or_else(|| {
        Error::new(
            sqlstate::PROGRAM_LIMIT_EXCEEDED,
            format!("no more values can be added at the position of enum label \"{name}\""),
        )
        .hint("Create a new type with all values, and change the columns to it.")
    })?;
    let order = |label: Option<&LabelDescriptor>| label.map(|label| label.sort_order);
    let sort_order = match (order(lower), order(upper)) {
        (None, None) => 1.0,
        (Some(last), None) => last + 1.0,
        (None, Some(first)) => first - 1.0,
        (Some(lower), Some(upper)) => (lower + upper) / 2.0,
    };
    let crowded = order(lower) == Some(sort_order) || order(upper) == Some(sort_order);
    labels.insert(at, LabelDescriptor { oid, name: name.to_owned(), rank, sort_order });
    if crowded {
        // There is no float between the two neighbours: as in PostgreSQL, all values are renumbered. Rows do not
        // contain these numbers.
        for (label, place) in labels.iter_mut().zip(1_u16..) {
            label.sort_order = f32::from(place);
        }
    }
    Ok(())
}
