//! The stored members of the extension pg_cron ([`catalog::cron`]): their schema, their removal, and their protection.

use std::collections::BTreeSet;

use catalog::cron::SCHEMA;
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::error::denied;
use sql::statement::Drop;

use super::Ddl;

impl Ddl<'_> {
    /// Creates the schema of the extension. The session runs the script afterwards.
    pub(super) async fn create_cron_schema(&mut self, asked: Option<&str>) -> Result<DescriptorId> {
        if asked.is_some_and(|asked| asked != "pg_catalog") {
            self.notice(
                sqlstate::SUCCESSFUL_COMPLETION,
                "the objects of pg_cron are always in the schema cron",
            );
        }
        // The launcher acts as this role, whoever has created the extension.
        let root = self.catalog().role_by_id(system::ROOT).map_or(system::OWNER, |it| it.name.as_str());
        let root = root.to_owned();
        self.create_schema(SCHEMA, false, Some(&root)).await?;
        let created = self.catalog().schema(self.database(), SCHEMA).map(|schema| schema.id);
        created.ok_or_else(|| Error::internal("the schema cron was not created"))
    }

    /// Removes the extension with its members.
    pub(super) async fn drop_cron(
        &mut self,
        dropped: &ExtensionDescriptor,
        cascade: bool,
        along: &mut Vec<String>,
    ) -> Result<()> {
        let search = self.catalog().search(dropped.schema);
        let members = self.catalog().cron_members(dropped);
        drop(search);
        let mut named: BTreeSet<DescriptorId> = members.iter().copied().collect();
        for id in members {
            if self.catalog().get(id).is_some() {
                self.drop_relation(id, cascade, &mut named, along)?;
            }
        }
        self.remove(dropped.id)?;
        let options =
            Drop { objects: Vec::new(), if_exists: false, skipped: Vec::new(), cascade, concurrently: false };
        Box::pin(self.drop_schema(SCHEMA, &options, along)).await
    }

    /// Before CREATE TRIGGER. The trigger functions of the extension run as a superuser, and on another table they would
    /// run the domain checks and casts of its columns (CR1).
    pub(super) fn protect_cron_function(&self, function: DescriptorId) -> Result<()> {
        let is_member =
            self.catalog().get(function).is_some_and(|it| self.catalog().cron_of_member(it).is_some());
        if is_member && !self.rights().user.unrestricted {
            return Err(denied("must be superuser to use a function of pg_cron in a trigger".to_owned()));
        }
        Ok(())
    }

    /// After a statement that has written descriptors from position `first` on: refuses what would break the launcher,
    /// or would make it run the code of another role (CR1).
    pub(super) fn protect_cron(&self, before: &Snapshot, first: usize) -> Result<()> {
        for id in self.tx.written_descriptors().iter().skip(first) {
            let Some(old) = before.get(*id) else { continue };
            let Some(extension) = before.cron_of_member(old) else { continue };
            if self.catalog().get(extension.id).is_none() {
                continue;
            }
            let new = self
                .catalog()
                .get(*id)
                .filter(|new| self.catalog().cron_of_member(new).is_some() && name_of(new) == name_of(old));
            match (old, new) {
                (_, None) => {
                    let message = format!(
                        "cannot drop, rename or move \"{}\" or change its owner, because extension pg_cron requires it",
                        name_of(old)
                    );
                    return Err(Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message)
                        .hint("You can drop extension pg_cron instead."));
                }
                (Descriptor::Table(old), Some(Descriptor::Table(new)))
                    if !self.rights().user.unrestricted
                        && (old.triggers != new.triggers
                            || new.referenced_by.len() > old.referenced_by.len()) =>
                {
                    let message =
                        format!("must be superuser to add a trigger or a foreign key for cron.{}", old.name);
                    return Err(denied(message));
                }
                _ => {}
            }
        }
        Ok(())
    }
}

fn name_of(member: &Descriptor) -> &str {
    match member {
        Descriptor::Schema(it) => &it.name,
        Descriptor::Table(it) => &it.name,
        Descriptor::Sequence(it) => &it.name,
        Descriptor::Routine(it) => &it.name,
        _ => "",
    }
}
