//! COMMENT ON.

use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::node::sequence;
use sql::statement::CommentObject;

use super::Ddl;
use super::partitions::{can_be_part, translated};
use super::roles::undefined_role;

impl Ddl<'_> {
    /// COMMENT ON.
    pub(super) async fn comment(&mut self, object: &CommentObject, text: Option<&str>) -> Result<()> {
        // An empty comment is none.
        let text = text.filter(|text| !text.is_empty());
        let on = match object {
            CommentObject::Table(table, column) => {
                let mut next = (*self.table(table.id)?).clone();
                let column = column.unwrap_or(0);
                next.comments.retain(|(id, _)| *id != column);
                if let Some(text) = text {
                    next.comments.push((column, text.to_owned()));
                }
                self.put_table(next)?;
                return Ok(());
            }
            CommentObject::Index(table, index) => {
                table.index(*index).map(|i| i.oid).ok_or_else(|| sequence::undefined(table.id))?
            }
            CommentObject::LargeObject(oid) => return self.comment_large_object(*oid, text).await,
            CommentObject::Routine(routine) => routine.id,
            CommentObject::Sequence(sequence) => sequence.id,
            CommentObject::Type(ty) => ty.id,
            CommentObject::Auxiliary(id) => *id,
            CommentObject::Collation(id) => super::collations::refuse_predefined(*id).map(|()| *id)?,
            CommentObject::DomainConstraint(_, oid) => *oid,
            CommentObject::Attribute(ty, field) => {
                let mut next = (**ty).clone();
                if let TypeKind::Composite(composite) = &mut next.kind {
                    composite.comments.retain(|(id, _)| id != field);
                    composite.comments.extend(text.map(|text| (*field, text.to_owned())));
                }
                return self.put_type(next);
            }
            CommentObject::Schema(name) => {
                let schema = self.catalog().schema(self.database(), name);
                schema.map(|s| s.id).ok_or_else(|| {
                    Error::new(sqlstate::INVALID_SCHEMA_NAME, format!("schema \"{name}\" does not exist"))
                })?
            }
            CommentObject::Database(name) => {
                self.catalog().database(name).map(|d| d.id).ok_or_else(|| {
                    Error::new(sqlstate::INVALID_CATALOG_NAME, format!("database \"{name}\" does not exist"))
                })?
            }
            CommentObject::Role(name) => {
                let role = self.catalog().role(name).ok_or_else(|| undefined_role(name))?;
                self.require_managed(role, "comment on")?;
                role.id
            }
            CommentObject::Constraint(table, name) => {
                if let Some(constraint) = table.not_null_named(name) {
                    let commented = NotNull { comment: text.map(str::to_owned), ..constraint };
                    return self.change_table(table.id, |table| table.store_not_null(commented));
                }
                let check = table.checks.iter().find(|c| c.name == *name).map(|c| c.oid);
                let key = table.foreign_keys.iter().find(|k| k.name == *name).map(|k| k.oid);
                let index = table.indexes.iter().find(|i| i.constraint && i.name == *name);
                let index = index.map(|i| constraint_of(i.oid));
                check.or(key).or(index).ok_or_else(|| {
                    Error::new(
                        sqlstate::UNDEFINED_OBJECT,
                        format!("constraint \"{name}\" for table \"{}\" does not exist", table.name),
                    )
                })?
            }
        };
        self.set_comment(on, text).await
    }

    /// LIKE … INCLUDING COMMENTS: gives the constraints and indexes of a new table the comments of their originals.
    pub(super) async fn copy_comments(
        &mut self,
        source: &TableDescriptor,
        table: &mut TableDescriptor,
    ) -> Result<()> {
        for original in source.not_nulls.iter().filter(|it| it.comment.is_some()) {
            if let Some(column) = table.same_column(source, original.column) {
                table.change_not_null(column, &|own| own.comment.clone_from(&original.comment));
            }
        }
        let mut copies = Vec::new();
        for check in &source.checks {
            let own = table.checks.iter().find(|own| own.name == check.name);
            copies.extend(own.map(|own| (check.oid, own.oid)));
        }
        let mut unmatched: Vec<&IndexDescriptor> =
            table.indexes.iter().filter(|own| !own.name.is_empty()).collect();
        for index in &source.indexes {
            // An index on a hidden column has no copy.
            let Ok(pattern) = translated(index, source, table) else { continue };
            let is_copy =
                |own: &&IndexDescriptor| own.constraint == pattern.constraint && can_be_part(own, &pattern);
            if let Some(at) = unmatched.iter().position(is_copy) {
                copies.push((index.oid, unmatched.remove(at).oid));
            }
        }
        for (original, copy) in copies {
            if let Some(text) = self.catalog().comment(original).map(|(_, text)| text.to_owned()) {
                self.set_comment(copy, Some(&text)).await?;
            }
        }
        Ok(())
    }

    /// Sets or removes a comment that is not stored in its object's descriptor.
    pub(super) async fn set_comment(&mut self, on: DescriptorId, text: Option<&str>) -> Result<()> {
        let old = self.catalog().comment(on).map(|(id, _)| id);
        match text {
            Some(text) => {
                let id = match old {
                    Some(id) => id,
                    None => self.next_id().await?,
                };
                self.put(id, Descriptor::Comment(on, text.to_owned()))
            }
            None => match old {
                Some(id) => self.tx.remove(id),
                None => Ok(()),
            },
        }
    }
}
