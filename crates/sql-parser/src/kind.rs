//! The kind of a statement.

/// The kind of a statement. It is known from the syntax, before binding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StatementKind {
    /// SELECT, VALUES, TABLE without INTO.
    Select,
    /// INSERT.
    Insert,
    /// UPDATE.
    Update,
    /// DELETE.
    Delete,
    /// MERGE.
    Merge,
    /// EXPLAIN.
    Explain,
    /// CREATE, ALTER, DROP, COMMENT, GRANT, TRUNCATE, CREATE TABLE AS: changes of the catalog. With its tag.
    Ddl(&'static str),
    /// COPY.
    Copy,
    /// BEGIN or START TRANSACTION.
    Begin,
    /// START TRANSACTION (same as BEGIN but for its tag).
    StartTransaction,
    /// COMMIT, END.
    Commit,
    /// ROLLBACK, ABORT.
    Rollback,
    /// SAVEPOINT.
    Savepoint,
    /// RELEASE.
    Release,
    /// ROLLBACK TO.
    RollbackTo,
    /// SET TRANSACTION, SET, RESET, SHOW, PREPARE, DEALLOCATE, LISTEN …: session state only. With its tag.
    Session(&'static str),
    /// SHOW: returns a row.
    Show,
    /// EXECUTE of a prepared statement.
    Execute,
    /// DECLARE CURSOR.
    Declare,
    /// FETCH: returns rows.
    Fetch,
    /// MOVE.
    Move,
    /// Another statement that runs in a transaction.
    Utility(Utility),
    /// BACKUP, SHOW JOBS, CREATE SCHEDULE …: they do not use the session's transaction. With its tag.
    Job(&'static str),
}

/// See [`StatementKind::Utility`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Utility {
    /// CALL.
    Call,
    /// DO.
    Do,
    /// The triggers of a login.
    Login,
    /// ALTER TABLE … SPLIT AT or UNSPLIT.
    ChangeTableRanges,
    /// The same for an index.
    ChangeIndexRanges,
    /// SHOW RANGES.
    ShowRanges,
    /// SHOW RANGE LOG.
    ShowRangeLog,
    /// SHOW REGIONS.
    ShowRegions,
    /// SHOW ZONE CONFIGURATION.
    ShowZone,
    /// ANALYZE.
    Analyze,
    /// VACUUM.
    Vacuum,
    /// REINDEX.
    Reindex,
    /// CLUSTER.
    Cluster,
    /// LOCK TABLE.
    LockTable,
    /// A statement that has nothing to do here, such as CHECKPOINT. With its tag.
    Nothing(&'static str),
}

impl Utility {
    fn tag(self) -> &'static str {
        match self {
            Utility::Call => "CALL",
            Utility::Do => "DO",
            Utility::Login => "LOGIN",
            Utility::ChangeTableRanges => "ALTER TABLE",
            Utility::ChangeIndexRanges => "ALTER INDEX",
            Utility::ShowRanges => "SHOW RANGES",
            Utility::ShowRangeLog => "SHOW RANGE LOG",
            Utility::ShowRegions => "SHOW REGIONS",
            Utility::ShowZone => "SHOW ZONE CONFIGURATION",
            Utility::Analyze => "ANALYZE",
            Utility::Vacuum => "VACUUM",
            Utility::Reindex => "REINDEX",
            Utility::Cluster => "CLUSTER",
            Utility::LockTable => "LOCK TABLE",
            Utility::Nothing(tag) => tag,
        }
    }
}

impl StatementKind {
    /// Whether it may run in a transaction that has failed.
    pub fn allowed_in_failed_transaction(self) -> bool {
        use StatementKind::*;
        matches!(self, Commit | Rollback | RollbackTo)
    }

    /// Whether it begins, ends or changes a transaction.
    pub fn is_transaction_control(self) -> bool {
        use StatementKind::*;
        matches!(self, Begin | StartTransaction | Commit | Rollback | Savepoint | Release | RollbackTo)
    }

    /// Whether it reads or writes tables or the catalog, and so runs in a transaction with a read timestamp.
    pub fn needs_snapshot(self) -> bool {
        use StatementKind::*;
        matches!(
            self,
            Select
                | Insert
                | Update
                | Delete
                | Merge
                | Explain
                | Ddl(_)
                | Copy
                | Execute
                | Declare
                | Fetch
                | Move
                | Utility(_)
                | Job("CREATE CHANGEFEED" | "ALTER CHANGEFEED" | "EXPERIMENTAL CHANGEFEED")
        )
    }

    /// The command tag without counts: `SELECT`, `INSERT 0` (then the count), `CREATE TABLE`.
    pub fn command_tag(self) -> &'static str {
        use StatementKind::*;
        match self {
            Select => "SELECT",
            Insert => "INSERT 0",
            Update => "UPDATE",
            Delete => "DELETE",
            Merge => "MERGE",
            Explain => "EXPLAIN",
            Copy => "COPY",
            Begin => "BEGIN",
            StartTransaction => "START TRANSACTION",
            Commit => "COMMIT",
            Rollback | RollbackTo => "ROLLBACK",
            Savepoint => "SAVEPOINT",
            Release => "RELEASE",
            Show => "SHOW",
            Execute => "EXECUTE",
            Declare => "DECLARE CURSOR",
            Fetch => "FETCH",
            Move => "MOVE",
            Utility(utility) => utility.tag(),
            Ddl(tag) | Session(tag) | Job(tag) => tag,
        }
    }
}
