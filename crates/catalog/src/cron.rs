//! The objects of the extension pg_cron in a database. docs/internals/scheduled-sql.md says how they work together.
//!
//! CREATE EXTENSION creates the schema `cron`, and runs [`SCRIPT`] as its owner.

use std::sync::Arc;

use datum::extensions::PG_CRON;

use crate::extension_members::MemberNames;
use crate::{DescriptorId, ExtensionDescriptor, Snapshot, TableDescriptor};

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

pub(crate) const MEMBERS: MemberNames = MemberNames {
    extension: PG_CRON.name,
    schema: Some(SCHEMA),
    relations: &["job", "job_run_details", "job_name", "job_progress", "jobid_seq", "runid_seq"],
    routines: ROUTINES,
    types: &[],
    is_member: |object, schema| object.owner() == Some(schema.owner.as_str()),
};

const ROUTINES: &[&str] = &[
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
    "start_progress",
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

    /// The value of `extconfig` in pg_extension.
    pub fn cron_dumped(&self, schema: DescriptorId) -> Vec<DescriptorId> {
        DUMPED.into_iter().filter_map(|name| self.relation_id(schema, name)).collect()
    }
}
