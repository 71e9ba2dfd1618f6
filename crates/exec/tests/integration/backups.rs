//! The statements about backups and jobs, with real jobs whose work is only a name.

use std::sync::Arc;
use std::time::Duration;

use base::Timestamp;
use bytes::Bytes;
use datum::{Error, Result, Type};
use exec::backups::{
    BackedUpObject, Backup, Backups, Caller, Collection, FullBackup, HistoryEvent, IfExists, Restore,
    Schedule, Secret, Totals,
};
use exec::connections::{Connection, ExternalConnections};
use exec::{Completion, Services};
use jobs::{
    JobId, JobStatus, Jobs, Kinds, NewJob, NewSchedule, Outcome, PieceRun, Recurrence, Run, ScheduleStatus,
};
use parking_lot::Mutex;
use proto::BoxFuture;

use crate::support::{Client, World};

/// 2023-11-14 22:13:20.0000015 UTC
const MOMENT: Timestamp = Timestamp::new(1_700_000_000_000_001_500, 7);
const SECRETS: &str = "'s3://b/waits?AWS_SECRET_ACCESS_KEY=hush' WITH encryption_passphrase = 'hush'";

/// Notes its calls. A job waits for ever if its URL has the word `waits`, and fails if it has `fails`.
struct Fake {
    jobs: Arc<Jobs>,
    calls: Mutex<Vec<String>>,
}

impl Fake {
    fn answer<T: Send + 'static>(&self, call: String, answer: Result<T>) -> BoxFuture<'_, Result<T>> {
        self.calls.lock().push(call);
        Box::pin(std::future::ready(answer))
    }

    fn start(&self, call: String, caller: Caller, url: Secret) -> BoxFuture<'_, Result<JobId>> {
        self.calls.lock().push(call);
        let Caller { role, description } = caller;
        let job =
            NewJob { kind: "BACKUP", description, details: url.0.into(), protected: None, is_routine: false };
        Box::pin(async move { Ok(self.jobs.submit(job, role).await.unwrap()) })
    }

    fn last(&self) -> String {
        self.calls.lock().pop().unwrap()
    }
}

impl Backups for Fake {
    fn backup(
        &self,
        caller: Caller,
        backup: Backup,
        is_incremental: bool,
        as_of: Option<Timestamp>,
    ) -> BoxFuture<'_, Result<JobId>> {
        let passphrase = backup.into.passphrase.map(|secret| secret.0);
        let call = format!("{:?} {is_incremental} {passphrase:?} {}", backup.scope, as_of.is_some());
        self.start(call, caller, backup.into.url)
    }

    fn restore(&self, caller: Caller, restore: Restore) -> BoxFuture<'_, Result<JobId>> {
        let (options, as_of) = (restore.options, restore.as_of.map(|at| (at.wall, at.logical)));
        let call =
            format!("{:?} {} {:?} {as_of:?}", options.request, options.skip_missing_views, restore.backup);
        self.start(call, caller, restore.from.url)
    }

    fn copy_database(
        &self,
        caller: Caller,
        copy: exec::backups::TemplateCopy,
    ) -> BoxFuture<'_, Result<jobs::Submission>> {
        let started = self.start(format!("{copy:?}"), caller, Secret(String::new()));
        Box::pin(async move { started.await.map(jobs::Submission::Created) })
    }

    fn totals(&self, _: &JobStatus) -> Result<Totals> {
        Ok(Totals { rows: 3, index_entries: 4, bytes: 5, moment: MOMENT })
    }

    fn create_schedule(
        &self,
        caller: Caller,
        schedule: Schedule,
    ) -> BoxFuture<'_, Result<Option<ScheduleStatus>>> {
        self.calls.lock().push(format!("{:?} {:?}", schedule.full, schedule.retention));
        Box::pin(async move {
            let new = NewSchedule {
                name: schedule.name,
                kind: "BACKUP",
                description: caller.description,
                user: caller.role,
                recurrence: Recurrence::parse(&schedule.recurring)?,
                first_run: schedule.first_run,
                state: Bytes::new(),
            };
            Ok(self.jobs.create_schedule(new, &|_| Ok(false), &|_| Ok(())).await.unwrap())
        })
    }

    fn full_backups(&self, url: Secret) -> BoxFuture<'_, Result<Vec<FullBackup>>> {
        let restorable_until = MOMENT.add(Duration::from_secs(1));
        self.answer(
            url.0,
            Ok(vec![FullBackup { path: "a".into(), at: MOMENT, restorable_until, increments: 1 }]),
        )
    }

    fn objects(
        &self,
        _: Collection,
        backup: Option<String>,
        _: Option<Timestamp>,
    ) -> BoxFuture<'_, Result<Vec<BackedUpObject>>> {
        let (database, schema, name) = (Some("d".into()), Some("s".into()), "t".into());
        let object = BackedUpObject { database, schema, name, kind: "table", rows: Some(3), moment: MOMENT };
        self.answer(format!("{backup:?}"), Ok(vec![object]))
    }

    fn history(
        &self,
        from: Option<Collection>,
        table: Option<Vec<String>>,
    ) -> BoxFuture<'_, Result<(Vec<HistoryEvent>, Vec<Error>)>> {
        let at = Timestamp::new(1_700_000_000_000_002_000, 0);
        let event = HistoryEvent {
            at,
            event: "DROP".into(),
            object: "t".into(),
            rows_written: None,
            rows_deleted: None,
            moment_before: at.prev(),
        };
        self.answer(format!("{} {table:?}", from.is_some()), Ok((vec![event], Vec::new())))
    }

    fn standby(&self) -> BoxFuture<'_, Result<exec::backups::StandbyStatus>> {
        Box::pin(std::future::ready(Ok(Default::default())))
    }

    fn change_role(
        &self,
        _: Caller,
        change: exec::backups::RoleChange,
    ) -> BoxFuture<'_, Result<Vec<datum::Error>>> {
        self.answer(format!("{change:?}"), Ok(Vec::new()))
    }
}

impl ExternalConnections for Fake {
    fn create_connection(
        &self,
        name: String,
        url: Secret,
        if_exists: IfExists,
    ) -> BoxFuture<'_, Result<bool>> {
        self.answer(format!("{name} {} {if_exists:?}", url.0), Ok(if_exists != IfExists::Keep))
    }

    fn alter_connection(&self, name: String, url: Secret) -> BoxFuture<'_, Result<()>> {
        self.answer(format!("{name} {}", url.0), Ok(()))
    }

    fn drop_connection(&self, name: String) -> BoxFuture<'_, Result<()>> {
        self.answer(name, Err(Error::new("42704", "it does not exist")))
    }

    fn connections(&self) -> BoxFuture<'_, Result<Vec<Connection>>> {
        self.answer(
            String::new(),
            Ok(vec![Connection { name: "c".into(), url: "s3://b".into(), kind: "s3" }]),
        )
    }
}

impl jobs::Worker for Fake {
    fn run<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, jobs::Result<Outcome>> {
        Box::pin(async move {
            let url = String::from_utf8_lossy(job.details()).into_owned();
            if url.contains("waits") {
                std::future::pending::<()>().await;
            }
            if url.contains("fails") {
                return Err(jobs::Error::Failed(Error::new("40001", "it has failed")));
            }
            Ok(Outcome { result: Bytes::new(), warnings: vec![Error::new("01000", "mind this")] })
        })
    }

    fn run_piece<'a>(&'a self, _: &'a PieceRun) -> BoxFuture<'a, jobs::Result<Bytes>> {
        unreachable!("these jobs have no pieces")
    }

    fn revert<'a>(&'a self, _: &'a Run) -> BoxFuture<'a, jobs::Result<()>> {
        Box::pin(async { Ok(()) })
    }
}

async fn with_fake(world: World) -> (World, Arc<Fake>, Client) {
    let jobs = world.node.durable_jobs.clone();
    let fake = Arc::new(Fake { jobs: jobs.clone(), calls: Mutex::default() });
    world.node.set_services(Services {
        backups: Some(Arc::<Fake>::downgrade(&fake)),
        connections: Some(Arc::<Fake>::downgrade(&fake)),
        ..Services::default()
    });
    tokio::spawn(jobs.work(Kinds { workers: vec![("BACKUP", fake.clone())], planners: Vec::new() }));
    let mut root = world.client().await;
    root.rows("CREATE TABLE t (id int PRIMARY KEY); CREATE USER ann").await;
    (world, fake, root)
}

/// Runs a statement until it waits for its job, and then `then`. Returns the output of the first.
async fn while_waiting(waiter: &mut Client, sql: &str, root: &mut Client, then: &str) -> String {
    let other = async {
        let waiting = "SELECT query FROM pg_stat_activity WHERE wait_event = 'JobCompletion'";
        while root.rows(waiting).await.is_empty() {
            tokio::task::yield_now().await;
        }
        assert!(!root.one(waiting).await.contains("hush"));
        root.rows(then).await;
    };
    tokio::join!(waiter.run(sql), other).0
}

#[tokio::test]
async fn a_backup_returns_the_result_or_the_error_of_its_job() {
    let (_world, fake, mut root) = with_fake(World::new().await).await;
    assert_eq!(
        root.run("BACKUP TABLE t, holdfast.t, holdfast.public.t INTO LATEST IN 'nodelocal://1/a';").await,
        "WARNING:  01000: mind this\njob_id|status|fraction_completed|rows|index_entries|bytes|moment\n\
         1|succeeded|1|3|4|5|1700000000000001500.0000000007\n(1 row)\nBACKUP\n"
    );
    let table = r#"TableName { database: "holdfast", schema: "public", name: "t" }"#;
    assert_eq!(fake.last(), format!("Tables([{table}]) true None false"));
    // The code invites a retry.
    assert_eq!(root.code("BACKUP INTO 'nodelocal://1/fails'").await, "40001");
    assert_eq!(fake.calls.lock().len(), 1);
    let listed =
        "SELECT concat_ws(' ', kind, state, status, usename, error) FROM holdfast_jobs WHERE job_id = 2";
    assert_eq!(root.one(listed).await, "backup failed failed root it has failed");

    let before = root.one("SELECT cluster_logical_timestamp()").await;
    root.rows("CREATE TEMP TABLE scratch (a int); DROP TABLE t").await;
    root.rows(&format!("BACKUP TABLE t INTO 'nodelocal://1/a' AS OF SYSTEM TIME {before} WITH detached"))
        .await;
    for (refused, code) in [
        ("BACKUP TABLE t INTO 'u'", "42P01"),
        ("BACKUP TABLE scratch INTO 'u'", "42809"),
        ("BACKUP TABLE pg_class INTO 'u'", "42809"),
        ("BACKUP DATABASE missing INTO 'u'", "3D000"),
        ("BACKUP INTO 'u' AS OF SYSTEM TIME '2100-01-01'", "22023"),
        ("BACKUP INTO 'u' WITH encryption_passphrase = (NULL)", "22004"),
        ("BACKUP INTO 'u' WITH encryption_passphrase = ''", "22023"),
        ("SHOW JOB 99", "42704"),
    ] {
        assert_eq!(root.code(refused).await, code, "{refused}");
    }
}

#[tokio::test]
async fn a_restore_takes_parameters_and_any_moment() {
    let (_world, fake, mut root) = with_fake(World::new().await).await;
    let (session, sink) = (&mut root.session, &mut root.sink);
    let restore = "RESTORE DATABASE d FROM $1 IN $2 AS OF SYSTEM TIME $3 \
                   WITH new_db_name = $4, encryption_passphrase = $5, skip_missing_views, detached";
    session.parse("r", restore, &[]).await.unwrap();
    let (params, fields) = session.describe_statement("r").await.unwrap();
    assert_eq!((params, fields.unwrap().len()), (vec![Type::Text; 5], 1));
    let future = "4000000000000000001.0000000002";
    let values =
        ["LATEST", "s3://b?AWS_SECRET_ACCESS_KEY=hush", future, "e", "hush"].map(|it| Some(Bytes::from(it)));
    session.bind("", "r", &values, &[], &[]).await.unwrap();
    assert_eq!(session.execute("", 0, true, sink).await.unwrap(), Completion::Done("RESTORE".into()));
    session.sync(sink).await.unwrap();
    let request = r#"Databases { names: ["d"], new_name: Some("e") }"#;
    assert_eq!(fake.last(), format!("{request} true None Some((4000000000000000001, 2))"));
    assert_eq!(
        root.one("SELECT description FROM holdfast_jobs WHERE job_id = 1").await,
        format!(
            "RESTORE DATABASE d FROM 'LATEST' IN 's3://b?AWS_SECRET_ACCESS_KEY=redacted' AS OF SYSTEM TIME '{future}' \
             WITH new_db_name = 'e', encryption_passphrase = 'redacted', skip_missing_views, detached"
        )
    );
    assert_eq!(root.one("SELECT cluster_logical_timestamp() < 2e18").await, "t");
}

#[tokio::test]
async fn what_ends_a_wait_says_what_becomes_of_the_job() {
    let (world, _fake, mut root) = with_fake(World::new().await).await;
    let (mut waiter, backup) = (world.client().await, format!("BACKUP INTO {SECRETS}"));
    let cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event_type = 'IPC'";
    // The waiter holds nothing that DDL needs.
    let said = while_waiting(&mut waiter, &backup, &mut root, &format!("DROP TABLE t; {cancel}")).await;
    assert!(
        said.contains("57014: canceling statement due to user request; job 1 continues\nHINT:  CANCEL JOB 1")
    );
    assert_eq!(root.rows("SHOW JOB 1").await[0][4].as_deref(), Some("running"));
    let said = while_waiting(&mut waiter, "SHOW JOB WHEN COMPLETE 1", &mut root, "CANCEL JOB 1").await;
    assert!(said.contains("|root|canceled|") && !said.contains("hush"), "{said}");
    assert!(
        while_waiting(&mut waiter, &backup, &mut root, "PAUSE JOB 2")
            .await
            .contains("57014: job 2 was paused")
    );
    assert_eq!(
        root.one("SELECT state || ' ' || status FROM holdfast_jobs WHERE job_id = 2").await,
        "waiting paused"
    );
    assert_eq!(root.run("RESUME JOB 2").await, "RESUME JOB\n");
    let said = while_waiting(&mut waiter, &backup, &mut root, "CANCEL JOB 3").await;
    assert!(said.contains("57014: job 3 was canceled"), "{said}");
    waiter.rows("SET statement_timeout = 100").await;
    assert!(waiter.run("SHOW JOB WHEN COMPLETE 2").await.contains("statement timeout; job 2 continues"));
    assert_eq!(root.one("SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'IPC'").await, "0");
    world.node.begin_drain();
    assert!(
        root.run(&backup)
            .await
            .contains("57P01: terminating connection because the node stops; job 4 continues")
    );
}

#[tokio::test]
async fn a_statement_with_an_effect_must_be_alone_and_needs_a_superuser() {
    let (world, fake, mut root) = with_fake(World::with(|config| config.secure = true).await).await;
    for refused in [
        "SELECT 1; BACKUP INTO 'u'",
        "SET work_mem = '1MB'; CANCEL JOB 1",
        "DROP SCHEDULE s; SELECT 1",
        "DO $$ BEGIN BACKUP INTO 'u'; END $$",
        "DO $$ BEGIN EXECUTE 'RESTORE FROM LATEST IN ''u'''; END $$",
    ] {
        assert_eq!(root.code(refused).await, "25001", "{refused}");
    }
    root.rows("BEGIN; SHOW JOBS").await;
    assert_eq!(root.code("CREATE EXTERNAL CONNECTION c AS 'u'").await, "25001");
    root.rows("ROLLBACK").await;
    let (session, sink) = (&mut root.session, &mut root.sink);
    for (sql, code) in [("INSERT INTO t VALUES (1)", None), ("BACKUP INTO 'u'", Some("25001"))] {
        session.parse("", sql, &[]).await.unwrap();
        session.bind("", "", &[], &[], &[]).await.unwrap();
        assert_eq!(session.execute("", 0, false, sink).await.err().map(|error| error.code()), code);
    }
    session.sync(sink).await.unwrap();
    assert!(fake.calls.lock().is_empty());

    root.rows("SET default_transaction_read_only = on").await;
    assert_eq!(root.code("RESTORE FROM LATEST IN 'u'").await, "25006");
    assert_eq!(root.code("BACKUP INTO 'u'").await, "00000");
    root.rows("DO $$ DECLARE r record; BEGIN FOR r IN SHOW JOBS LOOP ASSERT r.job_id = 1; END LOOP; END $$")
        .await;
    let mut ann = world.login("ann").await.unwrap();
    for refused in ["BACKUP INTO 'u'", "SHOW BACKUPS IN 'u'", "PAUSE JOB 1", "SHOW EXTERNAL CONNECTIONS"] {
        assert_eq!(ann.code(refused).await, "42501", "{refused}");
    }
    assert!(ann.rows("SHOW JOBS").await.is_empty());
    assert_eq!(ann.one("SELECT count(*) FROM holdfast_jobs").await, "0");
    assert_eq!(ann.code("SHOW JOB 1").await, "42704");
    world.client().await.rows("GRANT pg_monitor TO ann").await;
    assert_eq!(ann.rows("SHOW JOBS").await.len(), 1);
}

#[tokio::test]
async fn alter_cluster_passes_on_its_options_and_needs_a_superuser() {
    let (world, fake, mut root) = with_fake(World::with(|config| config.secure = true).await).await;
    for (action, call) in [
        ("FOLLOW 'u' WITH delay = '1h'", "delay: 3600s"),
        ("DEMOTE", "Demote"),
        ("PROMOTE", "into: None, reach: Latest"),
        ("PROMOTE INTO 'u' WITH force", "into: Some(<redacted>), reach: Position"),
        ("PROMOTE WITH until = '-10m'", "reach: Until("),
        ("PROMOTE WITH demoted_at = '2020-01-01 00:00:00+00'", "reach: Demotion("),
    ] {
        assert_eq!(root.code(&format!("ALTER CLUSTER {action}")).await, "00000", "{action}");
        assert!(fake.last().contains(call), "{action}");
    }
    assert_eq!(root.code("ALTER CLUSTER FOLLOW 'u' WITH delay = '-1s'").await, "22023");
    assert_eq!(root.code("ALTER CLUSTER PROMOTE WITH force, until = '-1s'").await, "42601");
    assert_eq!(root.code("SELECT 1; ALTER CLUSTER DEMOTE").await, "25001");
    assert_eq!(world.login("ann").await.unwrap().code("ALTER CLUSTER DEMOTE").await, "42501");
    assert!(fake.calls.lock().is_empty());
}

#[tokio::test]
async fn schedules_are_found_by_id_and_by_name() {
    let (_world, fake, mut root) = with_fake(World::new().await).await;
    let create = "CREATE SCHEDULE IF NOT EXISTS s FOR BACKUP INTO 'u' RECURRING '@hourly' FULL BACKUP '@daily' \
                  WITH SCHEDULE OPTIONS retention = '1 month 1 s', first_run = '2030-01-01 00:00+00'";
    assert!(
        root.run(create).await.contains("\n1|s|ACTIVE|2030-01-01 00:00:00+00|@hourly|CREATE SCHEDULE IF")
    );
    assert_eq!(fake.last(), r#"Some(Recurring("@daily")) Some(2592001s)"#);
    assert!(root.run(create).await.contains("42710: schedule \"s\" already exists, skipping"));
    root.rows("PAUSE SCHEDULE s").await;
    assert_eq!(root.rows("SHOW SCHEDULE 1").await[0][2].as_deref(), Some("PAUSED"));
    root.rows("RESUME SCHEDULE '1'").await;
    assert_eq!(root.rows("SHOW SCHEDULES FOR BACKUP").await, root.rows("TABLE holdfast_schedules").await);
    assert_eq!(root.one("SELECT schedule_status FROM holdfast_schedules").await, "ACTIVE");
    assert_eq!(root.run("DROP SCHEDULE s").await, "DROP SCHEDULE\n");
    assert_eq!(root.code("SHOW SCHEDULE s").await, "42704");
    assert!(root.run("DROP SCHEDULE IF EXISTS s").await.contains("does not exist, skipping"));
    for (name, options) in
        [("'7'", "retention = '1 day'"), ("", "retention = '-1 day'"), ("", "first_run = 'infinity'")]
    {
        let wrong = format!(
            "CREATE SCHEDULE {name} FOR BACKUP INTO 'u' RECURRING '@daily' WITH SCHEDULE OPTIONS {options}"
        );
        assert_eq!(root.code(&wrong).await, "22023", "{wrong}");
    }
}

#[tokio::test]
async fn times_are_exact_or_rounded_to_the_safe_side() {
    let (_world, fake, mut root) = with_fake(World::new().await).await;
    for (sql, row, call) in [
        (
            "SHOW BACKUPS IN 'u'",
            "a|2023-11-14 22:13:20.000002+00|2023-11-14 22:13:21.000001+00|1|1700000000000001500.0000000007|\
             1700000001000001500.0000000007",
            "u",
        ),
        (
            "SHOW BACKUP 'a' IN 'u'",
            "d|s|t|table|2023-11-14 22:13:20.000001+00|3|1700000000000001500.0000000007",
            "Some(\"a\")",
        ),
        (
            "SHOW BACKUP HISTORY IN 'u' FOR TABLE s.gone",
            "2023-11-14 22:13:20.000001+00|DROP|t|||1700000000000001999.4294967295|1700000000000002000.0000000000",
            "true Some([\"s\", \"gone\"])",
        ),
        ("SHOW EXTERNAL CONNECTIONS", "c|s3://b|s3", ""),
        ("CREATE EXTERNAL CONNECTION IF NOT EXISTS c AS 'u'", "CREATE EXTERNAL CONNECTION", "c u Keep"),
        ("DROP EXTERNAL CONNECTION IF EXISTS 'C'", "DROP EXTERNAL CONNECTION", "C"),
    ] {
        assert_eq!(root.run(sql).await.lines().nth(1), Some(row), "{sql}");
        assert_eq!(fake.last(), call);
    }
}

#[tokio::test]
async fn no_view_log_or_error_has_a_secret() {
    let (sender, mut records) = tokio::sync::mpsc::channel(100);
    let (world, _fake, mut root) =
        with_fake(World::with(|config| config.audit_file = Some(sender)).await).await;
    let (mut other, mut seen) = (world.client().await, String::new());
    root.rows("SET audit_log = 'ddl'").await;
    root.session.parse("named", &format!("BACKUP INTO {SECRETS}"), &[]).await.unwrap();
    root.session.sync(&mut root.sink).await.unwrap();
    for sql in [
        format!("BACKUP INTO {SECRETS}, detached"),
        format!("BACKUP INTO {SECRETS}, unknown"),
        format!("BACKUP INTO {SECRETS} 'hush'"),
        format!("BACKUP INTO {SECRETS}'hush"),
        format!("SELECT missing; BACKUP INTO {SECRETS}"),
        format!("DO $$ BEGIN BACKUP INTO {SECRETS}; END $$"),
        format!("DO $$ BEGIN EXECUTE $e$ BACKUP {SECRETS} $e$; END $$"),
        "BACKUP INTO 'u' WITH encryption_passphrase = ('hush'::int)".to_owned(),
        "ALTER ROLE ann PASSWORD 'hush'".to_owned(),
        format!("ALTER CLUSTER FOLLOW {SECRETS}"),
        format!("ALTER CLUSTER FOLLOW {SECRETS} 'hush'"),
        "ALTER CLUSTER PROMOTE INTO 's3://b?AWS_SECRET_ACCESS_KEY=hush'".to_owned(),
    ] {
        seen += &root.run(&sql).await;
        seen += &other.run("SELECT query FROM pg_stat_activity").await;
    }
    seen += &root
        .run("SHOW JOBS; TABLE holdfast_jobs; TABLE pg_stat_statements; TABLE pg_prepared_statements")
        .await;
    let audited: String = std::iter::from_fn(|| records.try_recv().ok()).collect();
    assert!(
        audited.contains("BACKUP INTO 's3://b/waits?<redacted>' WITH encryption_passphrase = '<redacted>'")
    );
    assert!(!audited.contains("hush") && !seen.contains("hush"), "{audited}{seen}");
}
