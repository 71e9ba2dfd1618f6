//! The objects of the extension pg_cron in a database. docs/internals/scheduled-sql.md says how they work together.
//!
//! The members of other extensions are built in. These are stored: CREATE EXTENSION creates the schema `cron`, and runs
//! [`SCRIPT`] as its owner. Their names tell them from users' objects in that schema.

use std::sync::Arc;

use datum::extensions::PG_CRON;

use crate::{Descriptor, DescriptorId, ExtensionDescriptor, Relation, Snapshot, TableDescriptor};

/// The schema of the extension.
pub const SCHEMA: &str = "cron";
/// The statements that create the members.
pub const SCRIPT: &str = include_str!("cron.sql");
/// The setting with the time zone of the schedules.
pub const TIME_ZONE: &str = "cron.timezone";
/// The function that returns how often the objects have been restored or copied.
pub const COPIES: &str = "copies";

/// The relations whose contents pg_dump writes.
const DUMPED: [&str; 4] = ["job", "jobid_seq", "job_run_details", "runid_seq"];
const OTHER_RELATIONS: [&str; 2] = ["job_name", "job_progress"];
const ROUTINES: [&str; 13] = [
    "alter_job",
    "check_job",
    "check_row",
    COPIES,
    "finish_change",
    "follow_names",
    "has_own_name",
    "is_superuser",
    "refuse_change",
    "schedule",
    "schedule_in_database",
    "store_job",
    "unschedule",
];

/// The extension in one database.
#[derive(Clone, Copy)]
pub struct Installation<'a> {
    pub extension: &'a Arc<ExtensionDescriptor>,
    /// The table `cron.job`.
    pub entries: &'a Arc<TableDescriptor>,
}

impl Snapshot {
    /// The extension in a database, once its script has run.
    pub fn cron(&self, database: DescriptorId) -> Option<Installation<'_>> {
        let extension = self.extension(database, PG_CRON.name)?;
        Some(Installation { extension, entries: self.table(extension.schema, "job")? })
    }

    /// The same in all databases.
    pub fn all_crons(&self) -> impl Iterator<Item = Installation<'_>> {
        self.databases().filter_map(|database| self.cron(database.id))
    }

    /// The extension pg_cron, if this is its schema or an object of its script.
    pub fn cron_of_member(&self, object: &Descriptor) -> Option<&Arc<ExtensionDescriptor>> {
        let is_relation = |name: &str| DUMPED.contains(&name) || OTHER_RELATIONS.contains(&name);
        // The name comes first, so that DDL on other objects looks nothing up.
        let schema = match object {
            Descriptor::Schema(it) if it.name == SCHEMA => it.id,
            Descriptor::Table(it) if is_relation(&it.name) => it.schema,
            Descriptor::Sequence(it) if is_relation(&it.name) => it.schema,
            Descriptor::Routine(it) if ROUTINES.contains(&it.name.as_str()) => it.schema,
            _ => return None,
        };
        let schema = self.schema_by_id(schema).filter(|schema| schema.name == SCHEMA)?;
        let extension = self.extension(schema.database, PG_CRON.name)?;
        (extension.schema == schema.id && object.owner() == Some(schema.owner.as_str())).then_some(extension)
    }

    /// The tables, sequences and functions of the extension, in this order.
    pub fn cron_members(&self, extension: &ExtensionDescriptor) -> Vec<DescriptorId> {
        let inside = self.inside(extension.database, extension.schema);
        let relations = inside.tables().map(|it| it.id).chain(inside.sequences().map(|it| it.id));
        let is_member = |id: &DescriptorId| self.get(*id).is_some_and(|it| self.cron_of_member(it).is_some());
        relations.chain(inside.routines().map(|it| it.id)).filter(is_member).collect()
    }

    /// The value of `extconfig` in pg_extension.
    pub fn cron_dumped(&self, schema: DescriptorId) -> Vec<DescriptorId> {
        let id = |name: &str| match self.relation(schema, name)? {
            Relation::Sequence(id) => Some(id),
            _ => self.table(schema, name).map(|table| table.id),
        };
        DUMPED.into_iter().filter_map(id).collect()
    }
}
