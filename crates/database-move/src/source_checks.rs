//! What prevents a move, or needs attention, although Holdfast accepts the schema. These checks only read the source.

use anyhow::{Result, ensure};

use crate::report::{Problems, warn};
use crate::server::Server;
use crate::tables::{self, IDENTITY_INDEX, IS_STREAMED};

/// Older versions write floats with other digits, and their catalogs lack columns that these checks read.
const VERSION_MIN: u32 = 12;

/// Conditions of the server, and what it means if one is false. The first copy needs a second slot.
const REQUIREMENTS: [(&str, &str); 5] = [
    ("current_setting('wal_level') = 'logical'", "the source needs wal_level = logical, and then a restart"),
    ("NOT pg_is_in_recovery()", "the source is a standby: name its primary"),
    (
        "current_setting('max_replication_slots')::int - count(*) >= 2 FROM pg_replication_slots",
        "the source needs two free replication slots: raise max_replication_slots",
    ),
    (
        "current_setting('max_wal_senders')::int - count(*) >= 2 FROM pg_stat_replication",
        "the source needs two free WAL senders: raise max_wal_senders",
    ),
    (
        "count(*) = 0 FROM pg_prepared_xacts WHERE database = current_database()",
        "the source has prepared transactions, and Holdfast has no PREPARE TRANSACTION",
    ),
];

/// Queries whose rows are warnings.
const WARNINGS: [&str; 6] = [
    "SELECT format('constraint %I of table %s takes values of at most 64 KiB in Holdfast: a longer one stops the copy', \
     conname, conrelid::regclass) FROM pg_constraint WHERE contype = 'x' AND pg_get_constraintdef(oid) ~ '^EXCLUDE USING hash'",
    "SELECT format('role %I is no superuser: it must own all tables, or have the right to publish them', rolname) \
     FROM pg_roles WHERE rolname = current_user AND NOT rolsuper",
    "SELECT format('publication %I is not copied: create it in the target after the move', pubname) \
     FROM pg_publication WHERE pubname !~ '^holdfast_move_'",
    "SELECT format('subscription %I is not copied, and counts as a writer of the source', subname) \
     FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE datname = current_database()",
    "SELECT format('the consumer of slot %I needs a new slot in the target', slot_name) \
     FROM pg_replication_slots WHERE database = current_database() AND slot_name !~ '^holdfast_move_'",
    "SELECT 'the source has the encoding SQL_ASCII: a text that is not UTF-8 stops the copy' \
     WHERE current_setting('server_encoding') = 'SQL_ASCII'",
];

pub(crate) async fn check(source: &Server, problems: &mut Problems) -> Result<()> {
    ensure!(source.version >= VERSION_MIN, "the source must be PostgreSQL {VERSION_MIN} or later");
    for (condition, problem) in REQUIREMENTS {
        if !source.holds(condition).await? {
            problems.add(problem);
        }
    }
    for query in WARNINGS {
        source.column(query).await?.iter().for_each(|text| warn(text));
    }
    if source.holds("has_table_privilege('pg_authid', 'SELECT')").await? {
        for role in
            source.column("SELECT quote_ident(rolname) FROM pg_authid WHERE rolpassword LIKE 'md5%'").await?
        {
            warn(&format!("the password of role {role} is stored as MD5: set it again in the target"));
        }
    }
    warn_of_cron_jobs(source).await?;
    check_tables(source, problems).await?;
    warn_of_tables(source).await
}

/// A job would write to the target while that follows the source, so the user moves it after the switch. The warning
/// lacks the command, which may have a key.
async fn warn_of_cron_jobs(source: &Server) -> Result<()> {
    let advice =
        "deactivate it in the source before `finish`, and call cron.schedule in the target afterwards";
    let home = source.value("SELECT setting FROM pg_settings WHERE name = 'cron.database_name'").await?;
    if source
        .holds(&format!(
            "has_schema_privilege(to_regnamespace('cron')::oid, 'USAGE') AND {}",
            tables::HAS_CRON
        ))
        .await?
    {
        let jobs = "SELECT format('job %s of pg_cron (name %L, role %I, database %I, schedule %L)', \
            jobid, to_jsonb(job) ->> 'jobname', username, database, schedule) FROM cron.job ORDER BY jobid";
        for job in source.column(jobs).await? {
            warn(&format!("{job} is not copied: {advice}"));
        }
    } else if !home.is_empty() || source.holds(tables::HAS_CRON).await? {
        warn(&format!("no job of pg_cron is copied. If cron.job lists one for this database, {advice}"));
    }
    Ok(())
}

async fn check_tables(source: &Server, problems: &mut Problems) -> Result<()> {
    // Streams lack generated columns. PostgreSQL 18 therefore refuses the updates of such a table while it is published.
    let in_identity = format!(
        "a.attgenerated <> '' AND (EXISTS ({IDENTITY_INDEX} AND a.attnum = ANY (i.indkey)) \
         OR {} AND NOT EXISTS ({IDENTITY_INDEX}))",
        source.version >= 18
    );
    let cases = [
        (
            format!("{IS_STREAMED} AND {}", has_column(&in_identity)),
            "needs a primary key or a replica identity without generated columns",
        ),
        (
            "c.relkind = 'r' AND NOT has_table_privilege(c.oid, 'UPDATE, DELETE, TRUNCATE')".to_owned(),
            "cannot be locked by the user of --source: make that user a member of the table's owner",
        ),
        (
            "c.relkind = 'r' AND (NOT has_table_privilege(c.oid, 'SELECT') OR row_security_active(c.oid))"
                .to_owned(),
            "has rows that the user of --source may not read",
        ),
        (
            format!(
                "c.relkind = 'r' AND (-1000)::money::text <> '-$1,000.00' AND {}",
                has_column("a.atttypid = 'money'::regtype")
            ),
            "has the type money in another format than that of lc_monetary = 'C': change the column to numeric",
        ),
    ];
    for (condition, problem) in cases {
        for table in tables::names(source, &condition).await? {
            problems.add(&format!("table {table} {problem}"));
        }
    }
    Ok(())
}

async fn warn_of_tables(source: &Server) -> Result<()> {
    for table in tables::without_identity(source).await? {
        warn(&format!(
            "table {table} has no key for the stream: `start` gives it REPLICA IDENTITY FULL in the source"
        ));
    }
    let lacks_equality = has_column(
        "a.atttypid = ANY ('{json,json[],xml,point,polygon,box,circle,path,line,lseg}'::regtype[])",
    );
    let cases = [
        (
            "c.relkind = 'r' AND c.relpersistence = 'u'".to_owned(),
            "is unlogged: `finish` copies it while the application pauses",
        ),
        (
            format!(
                "{IS_STREAMED} AND NOT EXISTS (SELECT 1 FROM pg_index WHERE indrelid = c.oid AND (indisprimary OR indisreplident)) AND {lacks_equality}"
            ),
            "has no key, and a column that PostgreSQL cannot compare: its first UPDATE or DELETE stops the way back",
        ),
    ];
    for (condition, warning) in cases {
        for table in tables::names(source, &condition).await? {
            warn(&format!("table {table} {warning}"));
        }
    }
    if source.holds("EXISTS (SELECT 1 FROM pg_largeobject_metadata)").await? {
        warn("the source has large objects: `finish` copies them while the application pauses");
    }
    Ok(())
}

/// The table `c` has a column `a` for which a condition holds.
fn has_column(condition: &str) -> String {
    format!(
        "EXISTS (SELECT 1 FROM pg_attribute a WHERE a.attrelid = c.oid AND NOT a.attisdropped AND {condition})"
    )
}
