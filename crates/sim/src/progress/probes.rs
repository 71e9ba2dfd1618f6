//! The statements by which the check of progress sees that a node serves.

/// Statements that create the tables. Each can be repeated.
pub const TABLES: &[&str] = &[
    "CREATE TABLE IF NOT EXISTS probe_rows (k int PRIMARY KEY, n int NOT NULL)",
    "INSERT INTO probe_rows VALUES (1, 0), (2, 0), (3, 0) ON CONFLICT DO NOTHING",
    "ALTER TABLE probe_rows SPLIT AT VALUES (2)",
    "ALTER TABLE probe_rows SPLIT AT VALUES (3)",
    "CREATE TABLE IF NOT EXISTS probe_gate (k int PRIMARY KEY)",
];

/// A session at the victim runs these before the fault, and then stays idle with its locks.
pub const HOLDER: &[&str] =
    &["BEGIN", "LOCK TABLE probe_gate IN EXCLUSIVE MODE", "SELECT n FROM probe_rows WHERE k = 3 FOR UPDATE"];

/// Another idle session runs this. A node that is cut off ends the sessions that have advisory locks. If that freed the
/// locks of [`HOLDER`] too, it would hide that the other nodes cannot take them away.
pub const ADVISORY_HOLDER: &[&str] = &["SELECT pg_advisory_lock(71, 0)"];

/// A commit over two ranges. The victim repeats it all the time, so that the fault may leave its intents behind.
pub const WRITE: &str = "UPDATE probe_rows SET n = n + 1 WHERE k < 3";

/// Needs the lock of [`ADVISORY_HOLDER`], which is free only when the lease of its node has ended.
pub const ADVISORY_LOCK: &str = "SELECT pg_advisory_xact_lock(71, 0)";

/// What each healthy node must be able to run.
pub const PROBES: &[&str] = &[
    "SELECT sum(n) FROM probe_rows",
    WRITE,
    // These need the locks of the holder.
    "BEGIN; SELECT n FROM probe_rows WHERE k = 3 FOR UPDATE; COMMIT",
    "DELETE FROM probe_gate",
    // This closes a gate at each node, and writes to the catalog, on which the victim has a read lease.
    "BEGIN; LOCK TABLE probe_gate; COMMIT",
];
