//! The ids and names of the system's objects.

use crate::DescriptorId;

/// The schema pg_catalog.
pub const PG_CATALOG: DescriptorId = DescriptorId(11);
/// The schema information_schema.
pub const INFORMATION_SCHEMA: DescriptorId = DescriptorId(13_000);
/// The role that owns the system: root. (PostgreSQL's bootstrap superuser has 10.)
pub const ROOT: DescriptorId = DescriptorId(10);
/// The role postgres.
pub const POSTGRES_ROLE: DescriptorId = DescriptorId(9);
/// The role pg_database_owner.
pub const DATABASE_OWNER: DescriptorId = DescriptorId(6171);
/// The role pg_monitor.
pub const MONITOR: DescriptorId = DescriptorId(3373);
/// The role pg_read_all_settings.
pub const READ_ALL_SETTINGS: DescriptorId = DescriptorId(3374);
/// The role pg_read_all_stats.
pub const READ_ALL_STATS: DescriptorId = DescriptorId(3375);
/// The role pg_stat_scan_tables.
pub const STAT_SCAN_TABLES: DescriptorId = DescriptorId(3377);
/// The role pg_signal_backend.
pub const SIGNAL_BACKEND: DescriptorId = DescriptorId(4200);
/// The role pg_checkpoint.
pub const CHECKPOINT: DescriptorId = DescriptorId(4544);
/// The role pg_read_all_data.
pub const READ_ALL_DATA: DescriptorId = DescriptorId(6181);
/// The role pg_write_all_data.
pub const WRITE_ALL_DATA: DescriptorId = DescriptorId(6182);
/// The role pg_maintain.
pub const MAINTAIN: DescriptorId = DescriptorId(6337);
/// The role pg_create_subscription.
pub const CREATE_SUBSCRIPTION: DescriptorId = DescriptorId(6304);
/// The role pg_signal_autovacuum_worker.
pub const SIGNAL_AUTOVACUUM_WORKER: DescriptorId = DescriptorId(6392);
/// The role pg_use_reserved_connections.
pub const USE_RESERVED_CONNECTIONS: DescriptorId = DescriptorId(4550);
/// The predefined roles that PostgreSQL 15 does not have.
pub const ROLES_SINCE_16: [DescriptorId; 4] =
    [MAINTAIN, CREATE_SUBSCRIPTION, SIGNAL_AUTOVACUUM_WORKER, USE_RESERVED_CONNECTIONS];
/// The database template1.
pub const TEMPLATE1: DescriptorId = DescriptorId(1);
/// The database template0.
pub const TEMPLATE0: DescriptorId = DescriptorId(4);
/// The database postgres.
pub const POSTGRES: DescriptorId = DescriptorId(5);
/// The database holdfast.
pub const HOLDFAST: DescriptorId = DescriptorId(6);
/// The schema public of the database holdfast.
pub const PUBLIC: DescriptorId = DescriptorId(2200);
/// The schemas public of the other databases.
pub const PUBLIC_OF_OTHERS: [(DescriptorId, DescriptorId); 3] =
    [(POSTGRES, DescriptorId(2201)), (TEMPLATE1, DescriptorId(2202)), (TEMPLATE0, DescriptorId(2203))];

/// The name of the role that owns system objects.
pub const OWNER: &str = "root";

/// The owner of the schema `public` in a new database. This role stands for the owner of the database.
pub const OWNER_OF_PUBLIC: &str = "pg_database_owner";
