//! The actions of ALTER TABLE that add, change or drop the identity of a column.

use catalog::{Generated, TableDescriptor};
use datum::error::sqlstate;
use datum::{Error, Result};
use sql::statement::SequenceOptions;

use super::Ddl;
use super::alter::ordinal;

impl Ddl<'_> {
    /// ADD GENERATED … AS IDENTITY.
    pub(super) async fn add_identity(
        &mut self,
        old: &TableDescriptor,
        name: &str,
        always: bool,
        options: &SequenceOptions,
    ) -> Result<()> {
        let at = ordinal(old, name)?;
        let column = old.columns[at].clone();
        if column.nullable {
            return Err(Error::new(
                sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!(
                    "column \"{name}\" of relation \"{}\" must be declared NOT NULL before identity can be added",
                    old.name
                ),
            ));
        }
        if matches!(column.generated, Generated::Identity { .. }) || column.default.is_some() {
            let what = if column.default.is_some() {
                "already has a default value"
            } else {
                "is already an identity column"
            };
            return Err(Error::new(
                sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!("column \"{name}\" of relation \"{}\" {what}", old.name),
            ));
        }
        let sequence = self.column_sequence(old, (column.id, name), column.ty.ty, options).await?;
        self.change_column(old, name, |column| {
            column.generated = Generated::Identity { always, sequence };
            column.owned_sequence = Some(sequence);
            Ok(())
        })
    }

    /// SET GENERATED, and the options of the sequence.
    pub(super) async fn set_identity(
        &mut self,
        old: &TableDescriptor,
        name: &str,
        always: Option<bool>,
        options: &SequenceOptions,
    ) -> Result<()> {
        let at = ordinal(old, name)?;
        let Generated::Identity { always: before, sequence } = old.columns[at].generated.clone() else {
            return Err(not_identity(old, name));
        };
        if let Some(found) = self.catalog().sequence_by_id(sequence).cloned() {
            self.alter_sequence(&found, options).await?;
        }
        let always = always.unwrap_or(before);
        self.change_column(old, name, |column| {
            column.generated = Generated::Identity { always, sequence };
            Ok(())
        })
    }

    /// DROP IDENTITY.
    pub(super) fn drop_identity(&mut self, old: &TableDescriptor, name: &str, if_exists: bool) -> Result<()> {
        let at = ordinal(old, name)?;
        let Generated::Identity { sequence, .. } = old.columns[at].generated.clone() else {
            if if_exists {
                self.notice(
                    sqlstate::SUCCESSFUL_COMPLETION,
                    format!(
                        "column \"{name}\" of relation \"{}\" is not an identity column, skipping",
                        old.name
                    ),
                );
                return Ok(());
            }
            return Err(not_identity(old, name));
        };
        self.change_column(old, name, |column| {
            column.generated = Generated::No;
            column.owned_sequence = None;
            Ok(())
        })?;
        self.drop_relation(sequence, false, &mut Default::default(), &mut Vec::new())
    }
}

fn not_identity(table: &TableDescriptor, name: &str) -> Error {
    Error::new(
        sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
        format!("column \"{name}\" of relation \"{}\" is not an identity column", table.name),
    )
}
