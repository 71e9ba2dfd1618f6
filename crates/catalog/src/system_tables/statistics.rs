//! The views pg_stat_* and pg_statio_* of pg_catalog. PostgreSQL has many of them three times: for all tables, for
//! system tables and for users' tables.

use datum::Type::*;

use super::table::SystemTable;
use crate::streams::Lsn;
use crate::system_ids::PG_CATALOG;

system_tables! { PG_CATALOG:
    HOLDFAST_DEFINITIONS_TO_REVIEW = holdfast_definitions_to_review(12940) {
        kind Text, objid Oid, name Text, owner Name, reason Text, detail Text, choices_stored Bool,
    }
    HOLDFAST_EVENT_HISTORY = holdfast_event_history(12974) {
        recorded_at TimestampTz, node_id Int8, kind Text, detail Text, pid Int4, userid Oid, usename Name,
        datname Name, application_name Text,
    }
    HOLDFAST_EXECUTION_HISTORY = holdfast_execution_history(12973) {
        recorded_at TimestampTz, node_id Int8, pid Int4, userid Oid, usename Name, datname Name,
        application_name Text, queryid Int8, planid Int8, query Text, plan Text, exec_time Float8,
        sqlstate Text, retries Int8, lock_wait_time Float8, lock Text, blocker_pid Int4, blocker_usename Name,
        blocker_application_name Text, blocker_state Text, blocker_xact_start TimestampTz, blocker_query Text,
    }
    HOLDFAST_JOBS = holdfast_jobs(12903) {
        kind Text, description Text, state Text, progress Text, node_id Int8, pid Int4, usename Name,
        started TimestampTz, ended TimestampTz, job_id Int8, status Text, fraction_completed Float8,
        error Text, schedule_id Int8,
    }
    HOLDFAST_LIMITS = holdfast_limits(12987) {
        rolname Name, datname Name, name Text, value Int8, node_id Int8, used Int8, waiting Int8, waits Int8,
        wait_seconds Float8, refusals Int8,
    }
    HOLDFAST_METRIC_HISTORY = holdfast_metric_history(12970) {
        recorded_at TimestampTz, node_id Int8, interval_time Float8, statements Int8, errors Int8,
        retries Int8, p50_exec_time Float8, p99_exec_time Float8, cpu_time Float8, cpus Float8,
        memory_bytes Int8, disk_bytes Int8, disk_free_bytes Int8, disk_full Bool, sessions Int8,
        active_sessions Int8, waiting_sessions Int8, oldest_xact_time Float8,
    }
    HOLDFAST_MULTI_RANGE_STATEMENTS = holdfast_multi_range_statements(12920) {
        userid Oid, dbid Oid, queryid Int8, query Text, calls Int8, multi_range_calls Int8,
        mean_ranges Float8, max_ranges Int8,
    }
    HOLDFAST_PLAN_PINS = holdfast_plan_pins(12945) {
        dbid Oid, datname Name, queryid Int8, planid Int8, pinned_at TimestampTz, pinned_by Name, fits Bool,
        reason Text,
    }
    HOLDFAST_SCHEDULES = holdfast_schedules(12904) {
        id Int8, label Text, schedule_status Text, next_run TimestampTz, state Text, recurrence Text,
        jobsrunning Int8, owner Text, created TimestampTz, command Text, restorable_until TimestampTz,
        moment Numeric,
    }
    HOLDFAST_SESSION_HISTORY = holdfast_session_history(12972) {
        recorded_at TimestampTz, node_id Int8, pid Int4, userid Oid, usename Name, datname Name,
        application_name Text, state Text, xact_start TimestampTz, query_start TimestampTz, queryid Int8,
        query Text, wait_event_type Text, wait_event Text, lock Text, blocker_pid Int4, blocker_usename Name,
        blocker_application_name Text, blocker_state Text, blocker_xact_start TimestampTz, blocker_query Text,
    }
    HOLDFAST_STANDBY = holdfast_standby(12905) {
        state Text, cluster_id Uuid, cluster_version Int8, source_cluster_id Uuid, source_time TimestampTz,
        lag Interval, delay Interval, demoted_at TimestampTz, job_id Int8, error Text, checked_at TimestampTz,
        difference Text,
    }
    HOLDFAST_STATEMENT_HISTORY = holdfast_statement_history(12971) {
        recorded_at TimestampTz, node_id Int8, interval_time Float8, userid Oid, usename Name, dbid Oid,
        datname Name, queryid Int8, planid Int8, query Text, plan Text, calls Int8, errors Int8,
        total_exec_time Float8, mean_exec_time Float8, max_exec_time Float8, rows Int8, rows_read Int8,
        round_trips Int8, retries Int8, lock_wait_time Float8,
    }
    HOLDFAST_SUBSCRIPTIONS = holdfast_subscriptions(12910) {
        subid Oid, subname Name, datname Name, state Text, job_id Int8, node_id Int8,
        applied_lsn Lsn::TYPE, lag_seconds Float8, tables Int8, tables_copied Int8,
        rows_copied Int8, last_error Text, last_error_time TimestampTz,
        last_error_lsn Lsn::TYPE, origin Text, failover Bool, run_as_owner Bool,
    }
    PG_STAT_ACTIVITY = pg_stat_activity(12006) {
        datid Oid, datname Name, pid Int4, leader_pid Int4, usesysid Oid, usename Name, application_name Text,
        client_addr Text, client_hostname Text, client_port Int4, backend_start TimestampTz,
        xact_start TimestampTz, query_start TimestampTz, state_change TimestampTz, wait_event_type Text,
        wait_event Text, state Text, backend_xid Xid, backend_xmin Xid, query_id Int8, query Text,
        backend_type Text,
    }
    PG_STAT_ALL_INDEXES = pg_stat_all_indexes(12110) {
        relid Oid, indexrelid Oid, schemaname Name, relname Name, indexrelname Name, idx_scan Int8,
        idx_tup_read Int8, idx_tup_fetch Int8,
    }
    PG_STAT_ALL_TABLES = pg_stat_all_tables(12008) {
        relid Oid, schemaname Name, relname Name, seq_scan Int8, seq_tup_read Int8, idx_scan Int8,
        idx_tup_fetch Int8, n_tup_ins Int8, n_tup_upd Int8, n_tup_del Int8, n_tup_hot_upd Int8,
        n_live_tup Int8, n_dead_tup Int8, n_mod_since_analyze Int8, n_ins_since_vacuum Int8,
        last_vacuum TimestampTz, last_autovacuum TimestampTz, last_analyze TimestampTz,
        last_autoanalyze TimestampTz, vacuum_count Int8, autovacuum_count Int8, analyze_count Int8,
        autoanalyze_count Int8,
    }
    PG_STAT_ARCHIVER = pg_stat_archiver(12111) {
        archived_count Int8, last_archived_wal Text, last_archived_time TimestampTz, failed_count Int8,
        last_failed_wal Text, last_failed_time TimestampTz, stats_reset TimestampTz,
    }
    PG_STAT_BGWRITER = pg_stat_bgwriter(12112) {
        checkpoints_timed Int8, checkpoints_req Int8, checkpoint_write_time Float8,
        checkpoint_sync_time Float8, buffers_checkpoint Int8, buffers_clean Int8, maxwritten_clean Int8,
        buffers_backend Int8, buffers_backend_fsync Int8, buffers_alloc Int8, stats_reset TimestampTz,
    }
    PG_STAT_DATABASE = pg_stat_database(12009) {
        datid Oid, datname Name, numbackends Int4, xact_commit Int8, xact_rollback Int8, blks_read Int8,
        blks_hit Int8, tup_returned Int8, tup_fetched Int8, tup_inserted Int8, tup_updated Int8,
        tup_deleted Int8, conflicts Int8, temp_files Int8, temp_bytes Int8, deadlocks Int8,
        checksum_failures Int8, checksum_last_failure TimestampTz, blk_read_time Float8,
        blk_write_time Float8, session_time Float8, active_time Float8, idle_in_transaction_time Float8,
        sessions Int8, sessions_abandoned Int8, sessions_fatal Int8, sessions_killed Int8,
        stats_reset TimestampTz,
    }
    PG_STAT_DATABASE_CONFLICTS = pg_stat_database_conflicts(12113) {
        datid Oid, datname Name, confl_tablespace Int8, confl_lock Int8, confl_snapshot Int8,
        confl_bufferpin Int8, confl_deadlock Int8,
    }
    PG_STAT_GSSAPI = pg_stat_gssapi(12114) {
        pid Int4, gss_authenticated Bool, principal Text, encrypted Bool,
    }
    PG_STAT_PROGRESS_ANALYZE = pg_stat_progress_analyze(12115) {
        pid Int4, datid Oid, datname Name, relid Oid, phase Text, sample_blks_total Int8,
        sample_blks_scanned Int8, ext_stats_total Int8, ext_stats_computed Int8, child_tables_total Int8,
        child_tables_done Int8, current_child_table_relid Oid,
    }
    PG_STAT_PROGRESS_BASEBACKUP = pg_stat_progress_basebackup(12116) {
        pid Int4, phase Text, backup_total Int8, backup_streamed Int8, tablespaces_total Int8,
        tablespaces_streamed Int8,
    }
    PG_STAT_PROGRESS_CLUSTER = pg_stat_progress_cluster(12117) {
        pid Int4, datid Oid, datname Name, relid Oid, command Text, phase Text, cluster_index_relid Oid,
        heap_tuples_scanned Int8, heap_tuples_written Int8, heap_blks_total Int8, heap_blks_scanned Int8,
        index_rebuild_count Int8,
    }
    PG_STAT_PROGRESS_COPY = pg_stat_progress_copy(12118) {
        pid Int4, datid Oid, datname Name, relid Oid, command Text, type Text, bytes_processed Int8,
        bytes_total Int8, tuples_processed Int8, tuples_excluded Int8,
    }
    PG_STAT_PROGRESS_CREATE_INDEX = pg_stat_progress_create_index(12119) {
        pid Int4, datid Oid, datname Name, relid Oid, index_relid Oid, command Text, phase Text,
        lockers_total Int8, lockers_done Int8, current_locker_pid Int8, blocks_total Int8, blocks_done Int8,
        tuples_total Int8, tuples_done Int8, partitions_total Int8, partitions_done Int8,
    }
    PG_STAT_PROGRESS_VACUUM = pg_stat_progress_vacuum(12120) {
        pid Int4, datid Oid, datname Name, relid Oid, phase Text, heap_blks_total Int8,
        heap_blks_scanned Int8, heap_blks_vacuumed Int8, index_vacuum_count Int8, max_dead_tuples Int8,
        num_dead_tuples Int8,
    }
    PG_STAT_RECOVERY_PREFETCH = pg_stat_recovery_prefetch(12121) {
        stats_reset TimestampTz, prefetch Int8, hit Int8, skip_init Int8, skip_new Int8, skip_fpw Int8,
        skip_rep Int8, wal_distance Int4, block_distance Int4, io_depth Int4,
    }
    PG_STAT_REPLICATION = pg_stat_replication(12122) {
        pid Int4, usesysid Oid, usename Name, application_name Text, client_addr Text, client_hostname Text,
        client_port Int4, backend_start TimestampTz, backend_xmin Xid, state Text, sent_lsn Lsn::TYPE,
        write_lsn Lsn::TYPE, flush_lsn Lsn::TYPE, replay_lsn Lsn::TYPE, write_lag Interval, flush_lag Interval,
        replay_lag Interval, sync_priority Int4, sync_state Text, reply_time TimestampTz,
    }
    PG_STAT_REPLICATION_SLOTS = pg_stat_replication_slots(12123) {
        slot_name Text, spill_txns Int8, spill_count Int8, spill_bytes Int8, stream_txns Int8,
        stream_count Int8, stream_bytes Int8, total_txns Int8, total_bytes Int8, stats_reset TimestampTz,
    }
    PG_STAT_SLRU = pg_stat_slru(12124) {
        name Text, blks_zeroed Int8, blks_hit Int8, blks_read Int8, blks_written Int8, blks_exists Int8,
        flushes Int8, truncates Int8, stats_reset TimestampTz,
    }
    PG_STAT_SSL = pg_stat_ssl(12125) {
        pid Int4, ssl Bool, version Text, cipher Text, bits Int4, client_dn Text, client_serial Numeric,
        issuer_dn Text,
    }
    PG_STAT_STATEMENTS = pg_stat_statements(12901) {
        userid Oid, dbid Oid, toplevel Bool, queryid Int8, query Text, plans Int8, total_plan_time Float8,
        min_plan_time Float8, max_plan_time Float8, mean_plan_time Float8, stddev_plan_time Float8,
        calls Int8, total_exec_time Float8, min_exec_time Float8, max_exec_time Float8,
        mean_exec_time Float8, stddev_exec_time Float8, rows Int8, shared_blks_hit Int8,
        shared_blks_read Int8, shared_blks_dirtied Int8, shared_blks_written Int8, local_blks_hit Int8,
        local_blks_read Int8, local_blks_dirtied Int8, local_blks_written Int8, temp_blks_read Int8,
        temp_blks_written Int8, blk_read_time Float8, blk_write_time Float8, temp_blk_read_time Float8,
        temp_blk_write_time Float8, wal_records Int8, wal_fpi Int8, wal_bytes Numeric, jit_functions Int8,
        jit_generation_time Float8, jit_inlining_count Int8, jit_inlining_time Float8,
        jit_optimization_count Int8, jit_optimization_time Float8, jit_emission_count Int8,
        jit_emission_time Float8,
    }
    PG_STAT_STATEMENTS_INFO = pg_stat_statements_info(12902) { dealloc Int8, stats_reset TimestampTz }
    PG_STAT_SUBSCRIPTION = pg_stat_subscription(12126) {
        subid Oid, subname Name, pid Int4, relid Oid, received_lsn Lsn::TYPE,
        last_msg_send_time TimestampTz, last_msg_receipt_time TimestampTz,
        latest_end_lsn Lsn::TYPE, latest_end_time TimestampTz,
    }
    PG_STAT_SUBSCRIPTION_STATS = pg_stat_subscription_stats(12127) {
        subid Oid, subname Name, apply_error_count Int8, sync_error_count Int8, stats_reset TimestampTz,
    }
    PG_STAT_SYS_INDEXES = pg_stat_sys_indexes(12128) { like PG_STAT_ALL_INDEXES }
    PG_STAT_SYS_TABLES = pg_stat_sys_tables(12129) { like PG_STAT_ALL_TABLES }
    PG_STAT_USER_FUNCTIONS = pg_stat_user_functions(12130) {
        funcid Oid, schemaname Name, funcname Name, calls Int8, total_time Float8, self_time Float8,
    }
    PG_STAT_USER_INDEXES = pg_stat_user_indexes(12131) { like PG_STAT_ALL_INDEXES }
    PG_STAT_USER_TABLES = pg_stat_user_tables(12007) { like PG_STAT_ALL_TABLES }
    PG_STAT_WAL = pg_stat_wal(12132) {
        wal_records Int8, wal_fpi Int8, wal_bytes Numeric, wal_buffers_full Int8, wal_write Int8,
        wal_sync Int8, wal_write_time Float8, wal_sync_time Float8, stats_reset TimestampTz,
    }
    PG_STAT_WAL_RECEIVER = pg_stat_wal_receiver(12133) {
        pid Int4, status Text, receive_start_lsn Text, receive_start_tli Int4, written_lsn Text,
        flushed_lsn Text, received_tli Int4, last_msg_send_time TimestampTz,
        last_msg_receipt_time TimestampTz, latest_end_lsn Text, latest_end_time TimestampTz, slot_name Text,
        sender_host Text, sender_port Int4, conninfo Text,
    }
    PG_STAT_XACT_ALL_TABLES = pg_stat_xact_all_tables(12134) {
        relid Oid, schemaname Name, relname Name, seq_scan Int8, seq_tup_read Int8, idx_scan Int8,
        idx_tup_fetch Int8, n_tup_ins Int8, n_tup_upd Int8, n_tup_del Int8, n_tup_hot_upd Int8,
    }
    PG_STAT_XACT_SYS_TABLES = pg_stat_xact_sys_tables(12135) { like PG_STAT_XACT_ALL_TABLES }
    PG_STAT_XACT_USER_FUNCTIONS = pg_stat_xact_user_functions(12136) { like PG_STAT_USER_FUNCTIONS }
    PG_STAT_XACT_USER_TABLES = pg_stat_xact_user_tables(12137) { like PG_STAT_XACT_ALL_TABLES }
    PG_STATIO_ALL_INDEXES = pg_statio_all_indexes(12138) {
        relid Oid, indexrelid Oid, schemaname Name, relname Name, indexrelname Name, idx_blks_read Int8,
        idx_blks_hit Int8,
    }
    PG_STATIO_ALL_SEQUENCES = pg_statio_all_sequences(12139) {
        relid Oid, schemaname Name, relname Name, blks_read Int8, blks_hit Int8,
    }
    PG_STATIO_ALL_TABLES = pg_statio_all_tables(12140) {
        relid Oid, schemaname Name, relname Name, heap_blks_read Int8, heap_blks_hit Int8, idx_blks_read Int8,
        idx_blks_hit Int8, toast_blks_read Int8, toast_blks_hit Int8, tidx_blks_read Int8, tidx_blks_hit Int8,
    }
    PG_STATIO_SYS_INDEXES = pg_statio_sys_indexes(12141) { like PG_STATIO_ALL_INDEXES }
    PG_STATIO_SYS_SEQUENCES = pg_statio_sys_sequences(12142) { like PG_STATIO_ALL_SEQUENCES }
    PG_STATIO_SYS_TABLES = pg_statio_sys_tables(12143) { like PG_STATIO_ALL_TABLES }
    PG_STATIO_USER_INDEXES = pg_statio_user_indexes(12144) { like PG_STATIO_ALL_INDEXES }
    PG_STATIO_USER_SEQUENCES = pg_statio_user_sequences(12145) { like PG_STATIO_ALL_SEQUENCES }
    PG_STATIO_USER_TABLES = pg_statio_user_tables(12146) { like PG_STATIO_ALL_TABLES }
}
