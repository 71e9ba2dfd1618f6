//! The steps `check` and `start`. Both load the schema in the same way, but `check` keeps nothing of it.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tokio::time::{Instant, sleep};

use crate::address::{Address, Recipient};
use crate::dump::{self, Dump};
use crate::options::StartOptions;
use crate::probe::Probe;
use crate::report::{Problems, say, warn};
use crate::schema::SchemaLoad;
use crate::server::{POLL_EVERY, Server, identifier, literal, sqlstate};
use crate::state::{Move, Phase, State};
use crate::stream::{PATIENCE, Stream};
use crate::{role_merges, routines, source_checks, statements, tables};

/// The database in which `check` tries the schema. The next `check` drops what a killed one has left.
const TRIAL_DATABASE: &str = "holdfast_move_check";
const REPORT_EVERY: Duration = Duration::from_secs(2);
/// The rows of a large table count as copied only at its end.
const CURRENT_COPY: &str = "SELECT format('; received %s rows of %s', tuples_processed, relid::regclass) \
    FROM pg_stat_progress_copy WHERE datname = current_database() AND command = 'COPY FROM'";

pub(crate) async fn check(options: &StartOptions) -> Result<()> {
    let (source, address) = connect(options).await?;
    let mut problems = Problems::new(options.skip_refused);
    if let Some(target) = connect_if_exists(&address).await?
        && State::read(&target).await?.is_none()
    {
        check_target(&source, &target, &mut problems).await?;
    }
    source_checks::check(&source, &mut problems).await?;
    let pg_bin = options.databases.pg_bin.as_deref();
    let (roles, dump) =
        (dump::roles(&source, pg_bin).await?, Dump::of(&source, pg_bin, TRIAL_DATABASE).await?);

    let cluster = connect_to_cluster(&address).await?;
    role_merges::check(&source, &cluster, &options.merge_role, &mut problems).await?;
    cluster.exclude_others(TRIAL_DATABASE).await?;
    let drop_trial = format!("DROP DATABASE IF EXISTS {TRIAL_DATABASE} WITH (FORCE)");
    cluster.run(&drop_trial).await?;
    cluster.run(&dump.create_database).await?;
    say("trying the roles and the schema in the target");
    let trial = async {
        let trial = Server::connect(&address.with_database(TRIAL_DATABASE)).await?;
        let mut load = SchemaLoad::begin(&trial, &mut problems, options.skip_refused).await?;
        load.try_stream(&stream_connection(options, &source)?).await?;
        load.load(&roles, &dump).await?;
        let search_path =
            source.value("SELECT reset_val FROM pg_settings WHERE name = 'search_path'").await?;
        let mut probe = Probe::open(&source, &trial).await?;
        routines::check(&mut probe, &search_path, &mut problems).await?;
        statements::check(&mut probe, &search_path, &mut problems).await?;
        trial.run("ROLLBACK").await
    };
    let tried: Result<()> = trial.await;
    tried.and(cluster.run(&drop_trial).await)?;
    problems.require_none()?;
    say("no problems found. Next: holdfast move start");
    Ok(())
}

pub(crate) async fn start(options: &StartOptions) -> Result<()> {
    let (source, address) = connect(options).await?;
    let target = match connect_if_exists(&address).await? {
        Some(target) => target,
        None => create_target(options, &source, &address).await?,
    };
    let state = match State::lock(&target).await? {
        Some(state) => state,
        None => copy_schema(options, &source, &target).await?,
    };
    let mut moving = Move::resume(source, target, state).await?;
    if !matches!(moving.state.phase, Phase::Copying | Phase::Following) {
        return Err(moving.wrong_step());
    }
    let (stream, connection) = (moving.forward(), stream_connection(options, &moving.source)?);
    if !stream.exists().await? {
        require_no_rows(&moving.target).await?;
        stream.create(&connection, true).await?;
    } else if options.stream_url.is_some() {
        moving
            .target
            .run(&format!("ALTER SUBSCRIPTION {} CONNECTION {}", stream.name, literal(&connection)))
            .await?;
    }
    stream.enable().await?;
    watch_copy(&stream).await?;
    say("applying the changes since the copy");
    stream.catch_up().await?;
    if moving.state.phase == Phase::Copying {
        moving.target.run("ANALYZE").await?;
        moving.enter(Phase::Following).await?;
    }
    say("the target follows the source. Next: holdfast move verify");
    Ok(())
}

/// A session in the source, and the address of the target.
async fn connect(options: &StartOptions) -> Result<(Server, Address)> {
    let source = Address::parse("source", &options.databases.source)?;
    let target = Address::parse("target", &options.databases.target)?;
    ensure!(target.database() != TRIAL_DATABASE, "--target: the name {TRIAL_DATABASE} is reserved");
    Ok((Server::connect(&source).await?, target))
}

async fn connect_if_exists(address: &Address) -> Result<Option<Server>> {
    match Server::connect(address).await {
        Err(error) if sqlstate(&error) == "3D000" => Ok(None),
        connected => connected.map(Some),
    }
}

/// A session that can create and drop databases.
async fn connect_to_cluster(address: &Address) -> Result<Server> {
    for database in ["holdfast", "postgres"] {
        if let Some(server) = connect_if_exists(&address.with_database(database)).await? {
            return Ok(server);
        }
    }
    Server::connect(address).await
}

/// How the nodes of the target reach the source.
fn stream_connection(options: &StartOptions, source: &Server) -> Result<String> {
    match &options.stream_url {
        Some(url) => Address::parse("stream-url", url)?.connection_string(Recipient::Holdfast),
        None => source.address.connection_string(Recipient::Holdfast),
    }
}

/// Creates the database, with the locale of the source.
async fn create_target(options: &StartOptions, source: &Server, address: &Address) -> Result<Server> {
    let cluster = connect_to_cluster(address).await?;
    let dump = Dump::of(source, options.databases.pg_bin.as_deref(), address.database()).await?;
    match cluster.run(&dump.create_database).await {
        Ok(()) => say(&format!("created database {}", identifier(address.database()))),
        // Another command was faster.
        Err(error) if sqlstate(&error) == "42P04" => {}
        Err(error) => return Err(error),
    }
    Server::connect(address).await
}

async fn check_target(source: &Server, target: &Server, problems: &mut Problems) -> Result<()> {
    if let Some(name) = tables::names(target, "true").await?.first() {
        problems.add(&format!("the target database is not empty: it has {name}"));
    } else if target.holds("EXISTS (SELECT 1 FROM pg_largeobject_metadata)").await? {
        problems.add("the target database is not empty: it has large objects");
    }
    let query = "SELECT datcollate FROM pg_database WHERE datname = current_database()";
    let (old, new) = (source.value(query).await?, target.value(query).await?);
    if old != new {
        warn(&format!(
            "the source has the locale {old} and the target {new}, so text may be sorted differently"
        ));
    }
    Ok(())
}

/// MV1: the roles, the schema, the settings and the first state commit together.
async fn copy_schema(options: &StartOptions, source: &Server, target: &Server) -> Result<State> {
    let mut problems = Problems::default();
    check_target(source, target, &mut problems).await?;
    source_checks::check(source, &mut problems).await?;
    role_merges::check(source, target, &options.merge_role, &mut problems).await?;
    problems.require_none()?;
    let pg_bin = options.databases.pg_bin.as_deref();
    let roles = dump::roles(source, pg_bin).await?;
    let dump = Dump::of(source, pg_bin, target.address.database()).await?;
    let state = State::new(source, target, dump.checksum()).await?;

    say("copying the roles, the schema and the settings");
    // The trial has a transaction of its own, because it reads the records of jobs, which change all the time.
    SchemaLoad::begin(target, &mut problems, false)
        .await?
        .try_stream(&stream_connection(options, source)?)
        .await?;
    target.run("ROLLBACK").await?;
    SchemaLoad::begin(target, &mut problems, options.skip_refused).await?.load(&roles, &dump).await?;
    problems.require_none()?;
    state.store(target).await?;
    target.run("COMMIT").await?;
    Ok(state)
}

/// A new subscription would add its rows to those of one that somebody has dropped.
async fn require_no_rows(target: &Server) -> Result<()> {
    for table in tables::names(target, tables::IS_STREAMED).await? {
        if target.holds(&format!("true FROM ONLY {table} LIMIT 1")).await? {
            bail!(
                "table {table} of the target has rows, but no subscription: run `holdfast move stop`, and begin again"
            );
        }
    }
    Ok(())
}

/// Shows the progress until each table has its copy. The copy is a job of the cluster, and does not need this command.
async fn watch_copy(stream: &Stream<'_>) -> Result<()> {
    let estimate = format!(
        "SELECT sum(c.reltuples::bigint) FROM {} AND {} AND c.reltuples > 0",
        tables::RELATIONS,
        tables::IS_STREAMED
    );
    let estimate = stream.from.value(&estimate).await?.parse::<u64>().unwrap_or(0);
    let name = &stream.name;
    let query = format!(
        "SELECT state, tables, tables_copied, rows_copied, last_error FROM holdfast_subscriptions WHERE subname = '{name}'"
    );
    let (mut next_report, mut healthy) = (Instant::now(), Instant::now());
    let (mut rows_max, mut shown_error) = (0u64, String::new());
    loop {
        let row = stream.to.rows::<5>(&query).await?.pop();
        let [state, all, copied, rows, error] =
            row.with_context(|| format!("subscription {name} was dropped"))?;
        let rows = rows.parse::<u64>()?;
        if copied == all {
            say(&format!("copied {copied} of {all} tables, {rows} rows"));
            return Ok(());
        }
        if Instant::now() >= next_report {
            let expected = if estimate > rows { format!(" of about {estimate}") } else { String::new() };
            let current = stream.to.value(CURRENT_COPY).await?;
            say(&format!("copied {copied} of {all} tables, {rows}{expected} rows{current}"));
            next_report = Instant::now() + REPORT_EVERY;
        }
        if error.is_empty() || rows > rows_max {
            (healthy, rows_max) = (Instant::now(), rows.max(rows_max));
        }
        ensure!(state != "disabled", "subscription {name} was disabled: run this command again");
        if healthy.elapsed() > PATIENCE {
            bail!(
                "the copy fails, and goes on trying. Remove the cause and run this command again, or run `holdfast move stop`: {error}"
            );
        }
        if !error.is_empty() && error != shown_error {
            warn(&format!("the copy tries again after: {error}"));
            shown_error = error;
        }
        sleep(POLL_EVERY * 3).await;
    }
}
