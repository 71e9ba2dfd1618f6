//! How the system tables of PostgreSQL 18 differ from those in the other files, which are PostgreSQL 15's.
//!
//! The rows of a table are computed once for both versions. They have the columns of version 15, and then those that
//! version 18 adds. The binder shows a session the columns of its version:
//!
//! ```text
//!   computed     roleid  member  grantor  admin_option  oid  inherit_option  set_option
//!   version 15   1       2       3        4
//!   version 18   2       3       4        5             1    6               7
//! ```

use std::sync::LazyLock;

use base::map::HashMap;
use datum::Type::{
    Array, Bool, Char, Float4, Float8, Int2, Int4, Int8, Numeric, Oid, RegType, Text, TimestampTz,
};
use datum::builtin::Builtin;
use datum::{ColumnType, Type};

use self::Difference::{After, First, Retyped, Without};
use super::table::SystemTable;
use super::{information_schema, pg_catalog as pg, statistics as stat};
use crate::streams::Lsn;
use crate::system_ids::PG_CATALOG;

system_tables! { PG_CATALOG:
    PG_AIOS = pg_aios(12355) {
        pid Int4, io_id Int4, io_generation Int8, state Text, operation Text, off Int8, length Int8,
        target Text, handle_data_len Int2, raw_result Int4, result Text, target_desc Text, f_sync Bool,
        f_localmem Bool, f_buffered Bool,
    }
    PG_SHMEM_ALLOCATIONS_NUMA = pg_shmem_allocations_numa(12356) { name Text, numa_node Int4, size Int8 }
    PG_STAT_CHECKPOINTER = pg_stat_checkpointer(12357) {
        num_timed Int8, num_requested Int8, num_done Int8, restartpoints_timed Int8, restartpoints_req Int8,
        restartpoints_done Int8, write_time Float8, sync_time Float8, buffers_written Int8, slru_written Int8,
        stats_reset TimestampTz,
    }
    PG_STAT_IO = pg_stat_io(12358) {
        backend_type Text, object Text, context Text, reads Int8, read_bytes Numeric, read_time Float8,
        writes Int8, write_bytes Numeric, write_time Float8, writebacks Int8, writeback_time Float8,
        extends Int8, extend_bytes Numeric, extend_time Float8, hits Int8, evictions Int8, reuses Int8,
        fsyncs Int8, fsync_time Float8, stats_reset TimestampTz,
    }
    PG_WAIT_EVENTS = pg_wait_events(12359) { type Text, name Text, description Text }
}

/// One change of a table's columns. A new column with the name of an old one has the same value in its own type.
enum Difference {
    First(&'static [(&'static str, Type)]),
    After(&'static str, &'static [(&'static str, Type)]),
    Retyped(&'static str, Type),
    Without(&'static [&'static str]),
}

const INET: Type = Type::Builtin(Builtin::Inet);

#[rustfmt::skip]
static DIFFERENCES: &[(&[&SystemTable], &[Difference])] = &[
    (&[&information_schema::IS_ELEMENT_TYPES], &[Without(&["domain_default"])]),
    (&[&pg::PG_ATTRIBUTE], &[
        Without(&["attstattarget", "attndims", "attcacheoff"]),
        After("atttypmod", &[("attndims", Int2)]),
        Retyped("attinhcount", Int2),
        After("attcollation", &[("attstattarget", Int2)]),
    ]),
    (&[&pg::PG_AUTH_MEMBERS], &[
        First(&[("oid", Oid)]),
        After("admin_option", &[("inherit_option", Bool), ("set_option", Bool)]),
    ]),
    (&[&pg::PG_BACKEND_MEMORY_CONTEXTS], &[
        Without(&["parent"]), After("ident", &[("type", Text)]), After("level", &[("path", Array(&Int4))]),
    ]),
    (&[&pg::PG_CLASS], &[After("relallvisible", &[("relallfrozen", Int4)])]),
    (&[&pg::PG_COLLATION], &[
        Without(&["colliculocale"]), After("collctype", &[("colllocale", Text), ("collicurules", Text)]),
    ]),
    (&[&pg::PG_CONSTRAINT], &[
        After("condeferred", &[("conenforced", Bool)]),
        Retyped("coninhcount", Int2),
        After("connoinherit", &[("conperiod", Bool)]),
    ]),
    (&[&pg::PG_DATABASE], &[
        After("datallowconn", &[("dathasloginevt", Bool)]),
        Without(&["daticulocale"]),
        After("datctype", &[("datlocale", Text), ("daticurules", Text)]),
    ]),
    (&[&pg::PG_HBA_FILE_RULES], &[First(&[("rule_number", Int4), ("file_name", Text)])]),
    (&[&pg::PG_IDENT_FILE_MAPPINGS], &[First(&[("map_number", Int4), ("file_name", Text)])]),
    (&[&pg::PG_PREPARED_STATEMENTS], &[After("parameter_types", &[("result_types", Array(&RegType))])]),
    (&[&pg::PG_PUBLICATION], &[After("pubviaroot", &[("pubgencols", Char)])]),
    (&[&pg::PG_REPLICATION_ORIGIN_STATUS], &[Retyped("remote_lsn", Lsn::TYPE), Retyped("local_lsn", Lsn::TYPE)]),
    (&[&pg::PG_REPLICATION_SLOTS], &[After("two_phase", &[
        ("two_phase_at", Lsn::TYPE), ("inactive_since", TimestampTz), ("conflicting", Bool),
        ("invalidation_reason", Text), ("failover", Bool), ("synced", Bool),
    ])]),
    (&[&pg::PG_STATISTIC_EXT], &[Without(&["stxstattarget"]), After("stxkeys", &[("stxstattarget", Int2)])]),
    (&[&pg::PG_STATS], &[After("elem_count_histogram", &[
        ("range_length_histogram", Text), ("range_empty_frac", Float4), ("range_bounds_histogram", Text),
    ])]),
    (&[&pg::PG_SUBSCRIPTION], &[
        Retyped("substream", Char),
        After("subdisableonerr", &[("subpasswordrequired", Bool), ("subrunasowner", Bool), ("subfailover", Bool)]),
        After("subpublications", &[("suborigin", Text)]),
    ]),
    (&[&stat::PG_STAT_ACTIVITY, &stat::PG_STAT_REPLICATION], &[Retyped("client_addr", INET)]),
    (&[&stat::PG_STAT_ALL_INDEXES, &stat::PG_STAT_SYS_INDEXES, &stat::PG_STAT_USER_INDEXES], &[
        After("idx_scan", &[("last_idx_scan", TimestampTz)]),
    ]),
    (&[&stat::PG_STAT_ALL_TABLES, &stat::PG_STAT_SYS_TABLES, &stat::PG_STAT_USER_TABLES], &[
        After("seq_scan", &[("last_seq_scan", TimestampTz)]),
        After("idx_scan", &[("last_idx_scan", TimestampTz)]),
        After("n_tup_hot_upd", &[("n_tup_newpage_upd", Int8)]),
        After("autoanalyze_count", &[
            ("total_vacuum_time", Float8), ("total_autovacuum_time", Float8), ("total_analyze_time", Float8),
            ("total_autoanalyze_time", Float8),
        ]),
    ]),
    (&[&stat::PG_STAT_BGWRITER], &[Without(&[
        "checkpoints_timed", "checkpoints_req", "checkpoint_write_time", "checkpoint_sync_time",
        "buffers_checkpoint", "buffers_backend", "buffers_backend_fsync",
    ])]),
    (&[&stat::PG_STAT_DATABASE], &[
        After("sessions_killed", &[("parallel_workers_to_launch", Int8), ("parallel_workers_launched", Int8)]),
    ]),
    (&[&stat::PG_STAT_DATABASE_CONFLICTS], &[After("confl_deadlock", &[("confl_active_logicalslot", Int8)])]),
    (&[&stat::PG_STAT_GSSAPI], &[After("encrypted", &[("credentials_delegated", Bool)])]),
    (&[&stat::PG_STAT_PROGRESS_ANALYZE], &[After("current_child_table_relid", &[("delay_time", Float8)])]),
    (&[&stat::PG_STAT_PROGRESS_COPY], &[After("tuples_excluded", &[("tuples_skipped", Int8)])]),
    (&[&stat::PG_STAT_PROGRESS_VACUUM], &[
        Without(&["max_dead_tuples", "num_dead_tuples"]),
        After("index_vacuum_count", &[
            ("max_dead_tuple_bytes", Int8), ("dead_tuple_bytes", Int8), ("num_dead_item_ids", Int8),
            ("indexes_total", Int8), ("indexes_processed", Int8), ("delay_time", Float8),
        ]),
    ]),
    (&[&stat::PG_STAT_STATEMENTS], &[
        Without(&["blk_read_time", "blk_write_time"]),
        After("temp_blks_written", &[
            ("shared_blk_read_time", Float8), ("shared_blk_write_time", Float8), ("local_blk_read_time", Float8),
            ("local_blk_write_time", Float8),
        ]),
        After("wal_bytes", &[("wal_buffers_full", Int8)]),
        After("jit_emission_time", &[
            ("jit_deform_count", Int8), ("jit_deform_time", Float8), ("parallel_workers_to_launch", Int8),
            ("parallel_workers_launched", Int8), ("stats_since", TimestampTz), ("minmax_stats_since", TimestampTz),
        ]),
    ]),
    (&[&stat::PG_STAT_SUBSCRIPTION], &[
        After("subname", &[("worker_type", Text)]), After("pid", &[("leader_pid", Int4)]),
    ]),
    (&[&stat::PG_STAT_SUBSCRIPTION_STATS], &[After("sync_error_count", &[
        ("confl_insert_exists", Int8), ("confl_update_origin_differs", Int8), ("confl_update_exists", Int8),
        ("confl_update_missing", Int8), ("confl_delete_origin_differs", Int8), ("confl_delete_missing", Int8),
        ("confl_multiple_unique_conflicts", Int8),
    ])]),
    (&[&stat::PG_STAT_WAL], &[Without(&["wal_write", "wal_sync", "wal_write_time", "wal_sync_time"])]),
    (&[&stat::PG_STAT_WAL_RECEIVER], &[
        Retyped("receive_start_lsn", Lsn::TYPE), Retyped("written_lsn", Lsn::TYPE),
        Retyped("flushed_lsn", Lsn::TYPE), Retyped("latest_end_lsn", Lsn::TYPE),
    ]),
    (&[&stat::PG_STAT_XACT_ALL_TABLES, &stat::PG_STAT_XACT_SYS_TABLES, &stat::PG_STAT_XACT_USER_TABLES], &[
        After("n_tup_hot_upd", &[("n_tup_newpage_upd", Int8)]),
    ]),
];

/// The columns of a table that differs between the versions.
pub struct VersionedColumns {
    /// Those of its computed rows.
    pub computed: Vec<(&'static str, ColumnType)>,
    /// The positions there of the columns of version 18.
    pub shown: Vec<usize>,
}

impl VersionedColumns {
    /// `None` if the table has the same columns in both versions.
    pub fn of(table: &SystemTable) -> Option<&'static VersionedColumns> {
        static BY_OID: LazyLock<HashMap<u32, VersionedColumns>> = LazyLock::new(|| {
            let mut all: HashMap<u32, VersionedColumns> = HashMap::default();
            for (tables, differences) in DIFFERENCES {
                for table in *tables {
                    let shown = (0..table.columns.len()).collect();
                    let mut columns = VersionedColumns { computed: table.columns.to_vec(), shown };
                    differences.iter().for_each(|difference| columns.apply(difference));
                    all.insert(table.oid, columns);
                }
            }
            all
        });
        BY_OID.get(&table.oid)
    }

    fn apply(&mut self, difference: &Difference) {
        match *difference {
            First(columns) => self.insert(0, columns),
            After(name, columns) => self.insert(self.position(name) + 1, columns),
            Retyped(name, ty) => {
                let at = self.position(name);
                self.shown.remove(at);
                self.insert(at, &[(name, ty)]);
            }
            Without(names) => self.shown.retain(|at| !names.contains(&self.computed[*at].0)),
        }
    }

    fn position(&self, name: &str) -> usize {
        let found = self.shown.iter().position(|at| self.computed[*at].0 == name);
        found.expect("a difference names a column of its table")
    }

    fn insert(&mut self, at: usize, columns: &[(&'static str, Type)]) {
        for (at, &(name, ty)) in (at..).zip(columns) {
            self.shown.insert(at, self.computed.len());
            self.computed.push((name, ColumnType::plain(ty)));
        }
    }
}
