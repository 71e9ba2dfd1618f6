//! `holdfast start`: runs one node.

use std::io::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use base::NodeId;
use base::env::Env;
use base::version::Version;
use bucket_client::BucketStores;
use external_storage::Location;
use futures::FutureExt as _;
use outbound::{Destinations, Proxy};
use placement_planner::Locality;
use security::Security;
use security::secrets::{Secrets, Source};
use server::placement::{Limits, RANGE_BYTES_MIN};
use server::telemetry::Telemetry;
use server::{ClockConfig, Config, Listening, descriptors};
use tokio::signal::unix::{SignalKind, signal};

use crate::cert::HOW_TO;
use crate::data_dir::{DataDir, Identity};
use crate::encryption::Encryption;
use crate::external_io;
use crate::kubernetes::{self, Api, Pod};
use crate::memory::Shares;
use crate::options::{StartOptions, WrongOption, duration};
use crate::repair::{self, Restart, Supervision};
use crate::systemd;

const SQL_ADDR: &str = "127.0.0.1:5433";
const RPC_ADDR: &str = "127.0.0.1:7433";
const HTTP_ADDR: &str = "127.0.0.1:8433";

/// A pod that has not started after this time gets a hint.
const HINT_AFTER: Duration = Duration::from_secs(20);
/// How long the start waits for the reader of standard output.
const ANNOUNCE_WAIT: Duration = Duration::from_secs(5);

/// Runs a node until SIGTERM or Ctrl-C.
pub fn run(options: StartOptions) -> Result<()> {
    let test_mode = crate::thresholds::apply_environment()?;
    let options = options.with_file()?;
    let descriptors_max = raise_file_limit();
    let settings = NodeSettings::from(&options, descriptors_max)?;
    let (telemetry, _exporter) = crate::telemetry::start(&options)?;
    if let Some(test_mode) = test_mode {
        tracing::warn!("{test_mode}");
    }
    if settings.descriptors.sessions < settings.connections_max {
        tracing::warn!(
            "the limit of {descriptors_max} open files allows only {} of the {} connections of --max-connections; \
             raise it with `ulimit -n` or LimitNOFILE",
            settings.descriptors.sessions,
            settings.connections_max
        );
    }
    report_file_size_limit();
    let threads = settings.memory.threads();
    settings.memory.apply(threads);
    let runtime = crate::runtime::build(threads)?;
    let done = runtime.block_on(serve(settings, telemetry));
    // Remaining tasks must not delay the exit. Everything that must be durable is.
    runtime.shutdown_timeout(Duration::from_secs(1));
    done.map_err(|error| if error.is::<Restart>() { repair::restart(&error) } else { error })
}

/// The options of a node, checked and with defaults.
struct NodeSettings {
    data_dir: PathBuf,
    sql_addr: String,
    rpc_addr: String,
    http_addr: String,
    http_hosts: Vec<String>,
    advertise_addr: Option<String>,
    security: Option<Security>,
    audit_file: Option<PathBuf>,
    audit_store: Option<String>,
    secrets: Option<Source>,
    external_io_dir: Option<PathBuf>,
    external_io_has_secrets: bool,
    allowed_destinations: Option<Destinations>,
    outbound_proxy: Option<Proxy>,
    encryption: Encryption,
    bootstrap_expect: Option<u32>,
    join: Vec<String>,
    max_offset: Duration,
    compatibility: server::Compatibility,
    connections_max: usize,
    connections_reserved: Option<usize>,
    descriptors: descriptors::Shares,
    memory: Shares,
    engine: storage_rocks::Options,
    gc_ttl: Duration,
    drain_wait: Duration,
    drain_timeout: Duration,
    drain_quorum_timeout: Duration,
    hold_version: Option<Version>,
    clock: ClockConfig,
    dead_after: Duration,
    locality: Locality,
    kubernetes_node: Option<String>,
    pod: Option<Pod>,
    range_limits: Limits,
    rebalance_rate: u64,
    check_interval: Duration,
    history_bytes: u64,
}

impl NodeSettings {
    fn from(options: &StartOptions, descriptors_max: usize) -> Result<NodeSettings> {
        let wrong = |text: &str| -> anyhow::Error { WrongOption(text.to_owned()).into() };
        let data_dir = options.data_dir.clone().ok_or_else(|| wrong("--data-dir DIR is required"))?;
        check_paths(options, &data_dir)?;
        let security = match (options.insecure, &options.certs_dir) {
            (false, None) => {
                return Err(wrong(&format!("one of --insecure and --certs-dir DIR must be given; {HOW_TO}")));
            }
            (true, Some(_)) => return Err(wrong("--insecure and --certs-dir cannot be used together")),
            (true, None) if options.hba_file.is_some() => {
                return Err(wrong("--hba-file needs --certs-dir: with --insecure, all clients may log in"));
            }
            (true, None) => None,
            (false, Some(dir)) => {
                security::files::read_node(dir).map_err(|error| wrong(&format!("{error}; {HOW_TO}")))?;
                Some(Security::load(dir, options.hba_file.as_deref()).map_err(|error| wrong(&error.0))?)
            }
        };
        let secrets = crate::secrets::source(options.secrets.as_deref())?;
        if let Some(source) = &secrets {
            external_io::check_not_temporary("secrets", crate::secrets::path_of(source), &data_dir)?;
        }
        if let Some(url) = &options.audit_store {
            check_audit_store(url, secrets.is_some(), &data_dir)?;
        }
        let external_io_dir = options.external_io_dir.as_deref();
        let external_io_dir =
            external_io_dir.map(|dir| external_io::check_dir(dir, &data_dir)).transpose()?;
        let external_io_has_secrets =
            external_io_dir.as_deref().is_some_and(|dir| exposes_secrets(dir, options, secrets.as_ref()));
        let allowed_destinations =
            external_io::destinations("allowed-destinations", options.allowed_destinations.as_deref())?;
        let outbound_proxy =
            external_io::proxy(options.outbound_proxy.as_deref(), options.outbound_proxy_bypass.as_deref())?;
        let locality = Locality::parse(options.locality.as_deref().unwrap_or_default())
            .map_err(|_| wrong("--locality must be KEY=VALUE,... such as region=eu,zone=a"))?;
        let range_max_bytes = options.range_max_bytes.unwrap_or(Limits::default().bytes);
        if range_max_bytes < RANGE_BYTES_MIN {
            return Err(wrong("--range-max-bytes must be at least 1048576"));
        }
        let is_in_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
        if !options.http_hosts.iter().all(|name| name.chars().all(is_in_name)) {
            return Err(wrong("--http-hosts must be host names without ports, such as db1,db1.example.com"));
        }
        let history_bytes = options.history_bytes.unwrap_or(64 << 20);
        if (1..1 << 20).contains(&history_bytes) {
            return Err(wrong("--history-bytes must be 0 or at least 1MB"));
        }
        let connections_max = options.max_connections.unwrap_or(10_000);
        if options.superuser_reserved_connections.is_some_and(|reserved| reserved >= connections_max) {
            return Err(wrong("--superuser-reserved-connections must be less than --max-connections"));
        }
        let hold_version = options.hold_version.map(Version);
        if hold_version.is_some_and(|hold| hold < Version::OLDEST) {
            return Err(wrong(&format!(
                "--hold-version must be at least {}: this binary runs at no older cluster version. To keep the way back \
                 to an older one open, upgrade to release 0.5.0 first",
                Version::OLDEST
            )));
        }
        let max_offset = options.max_offset.as_deref().map(|t| duration("max-offset", t)).transpose()?;
        let step_wait =
            options.clock_step_wait.as_deref().map(|t| duration("clock-step-wait", t)).transpose()?;
        let lead = options.clock_lead.as_deref().map(|t| duration("clock-lead", t)).transpose()?;
        // Timestamps are nanoseconds in 63 bits.
        if lead.is_some_and(|lead| lead > Duration::from_secs(36_500 * 86_400)) {
            return Err(wrong("--clock-lead must be at most 36500d"));
        }
        let gc_ttl = options.gc_ttl.as_deref().map(|t| duration("gc-ttl", t)).transpose()?;
        let drain_timeout =
            options.drain_timeout.as_deref().map(|t| duration("drain-timeout", t)).transpose()?;
        let dead_after = options.dead_after.as_deref().map(|t| duration("dead-after", t)).transpose()?;
        let merge_after = options.merge_after.as_deref().map(|t| duration("merge-after", t)).transpose()?;
        let size_check_interval =
            options.size_check_interval.as_deref().map(|t| duration("size-check-interval", t)).transpose()?;
        let check_interval = duration("check-interval", options.check_interval.as_deref().unwrap_or("24h"))?;
        let is_supervised = options.kubernetes_pod.is_some() || systemd::is_listening();
        let quorum_default = if is_supervised { "5min" } else { "0s" };
        let quorum_timeout = options.drain_quorum_timeout.as_deref().unwrap_or(quorum_default);
        let addr =
            |given: &Option<String>, default: &str| given.clone().unwrap_or_else(|| default.to_owned());
        let descriptors = descriptors::Shares::of(descriptors_max);
        let memory = Shares::of(options, crate::machine::Machine::detect());
        Ok(NodeSettings {
            data_dir,
            sql_addr: addr(&options.sql_addr, SQL_ADDR),
            rpc_addr: addr(&options.rpc_addr, RPC_ADDR),
            http_addr: addr(&options.http_addr, HTTP_ADDR),
            http_hosts: options.http_hosts.clone(),
            advertise_addr: options.advertise_addr.clone(),
            security,
            audit_file: options.audit_file.clone(),
            audit_store: options.audit_store.clone(),
            secrets,
            encryption: Encryption::of(options)?,
            external_io_dir,
            external_io_has_secrets,
            allowed_destinations,
            outbound_proxy,
            bootstrap_expect: options.bootstrap_expect,
            join: options.join.clone(),
            max_offset: max_offset.unwrap_or(Duration::from_millis(250)),
            compatibility: compatibility(options.compatibility.as_deref())?,
            connections_max,
            connections_reserved: options.superuser_reserved_connections,
            engine: crate::engine_sizes::options(options, &memory, descriptors.data_files)?,
            descriptors,
            memory,
            gc_ttl: gc_ttl.unwrap_or(Duration::from_secs(4 * 3600)),
            drain_wait: duration("drain-wait", options.drain_wait.as_deref().unwrap_or("0s"))?,
            // Kubernetes kills a process 30 s after SIGTERM, and the rest of the stop takes some seconds.
            drain_timeout: drain_timeout.unwrap_or(Duration::from_secs(20)),
            drain_quorum_timeout: duration("drain-quorum-timeout", quorum_timeout)?,
            hold_version,
            clock: ClockConfig { lead, step_wait: step_wait.unwrap_or(ClockConfig::default().step_wait) },
            dead_after: dead_after.unwrap_or(Duration::from_secs(300)),
            locality,
            kubernetes_node: options.kubernetes_node.clone().filter(|_| options.locality.is_none()),
            pod: options.kubernetes_pod.as_deref().map(Pod::named).transpose()?,
            range_limits: Limits {
                bytes: range_max_bytes,
                requests: options.range_max_requests,
                merge_after: merge_after.unwrap_or(Limits::default().merge_after),
                size_check_interval: size_check_interval.unwrap_or(Limits::default().size_check_interval),
            },
            rebalance_rate: options.rebalance_rate.unwrap_or(32 << 20),
            check_interval,
            history_bytes,
        })
    }
}

/// The files and folders of the node that options name by their paths.
fn own_paths(options: &StartOptions) -> impl Iterator<Item = (&'static str, &Path)> {
    let paths = [
        ("audit-file", &options.audit_file),
        ("certs-dir", &options.certs_dir),
        ("config", &options.config),
        ("encryption-key-file", &options.encryption_key_file),
        ("hba-file", &options.hba_file),
        ("old-encryption-key-file", &options.old_encryption_key_file),
    ];
    paths.into_iter().filter_map(|(option, path)| Some((option, path.as_deref()?)))
}

/// Checks that the start will not delete a file that an option names.
fn check_paths(options: &StartOptions, data_dir: &Path) -> Result<()> {
    own_paths(options).try_for_each(|(option, path)| external_io::check_not_temporary(option, path, data_dir))
}

/// Whether COPY could read a file of the node below `--external-io-dir`. Such a node still starts, as it did in 0.5.
fn exposes_secrets(dir: &Path, options: &StartOptions, secrets: Option<&Source>) -> bool {
    // A certificate or its key may be a link that leads out of its folder.
    let entries = options.certs_dir.iter().filter_map(|folder| std::fs::read_dir(folder).ok()).flatten();
    let mut certificates = entries.flatten().map(|entry| entry.path()).filter(|path| path.is_file());
    let audit_store = options.audit_store.as_deref().and_then(external_io::local_path);
    own_paths(options).any(|(_, path)| external_io::is_within(path, dir))
        || certificates.any(|path| external_io::is_within(&path, dir))
        || audit_store.is_some_and(|store| external_io::overlaps(store, dir))
        || secrets.is_some_and(|source| external_io::leads_into(crate::secrets::path_of(source), dir))
}

fn check_audit_store(url: &str, has_secrets: bool, data_dir: &Path) -> Result<()> {
    if let Some(path) = external_io::local_path(url) {
        return external_io::check_not_temporary("audit-store", path, data_dir);
    }
    match Location::parse(url, NodeId(1)).map_err(|error| WrongOption(format!("--audit-store: {error}")))? {
        Location::NodeLocal { .. } => {
            Err(WrongOption("--audit-store takes the path of a directory, and no nodelocal://".to_owned())
                .into())
        }
        bucket => bucket
            .secret()
            .map_or(Ok(()), |name| crate::secrets::check_name("--audit-store", name, has_secrets)),
    }
}

fn compatibility(name: Option<&str>) -> Result<server::Compatibility> {
    let Some(name) = name else { return Ok(server::Compatibility::default()) };
    server::Compatibility::named(name)
        .ok_or_else(|| WrongOption("--compatibility must be holdfast or postgresql-18".to_owned()).into())
}

async fn serve(mut settings: NodeSettings, telemetry: Telemetry) -> Result<()> {
    // First, so that no signal during the start is lost.
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut hangup = settings.security.as_ref().map(|_| signal(SignalKind::hangup())).transpose()?;
    let processors =
        crate::processors::Processors::new(tokio::runtime::Handle::current().metrics().num_workers());
    let env = base::env::os::env().with_cpu(std::sync::Arc::new(processors));
    let env = crate::demo::regions::with_delays(env)?;
    let external = settings.external_io_dir.as_deref();
    let entry = external.and_then(|dir| external_io::entry_of_data_dir(dir, &settings.data_dir));
    let guests: Vec<PathBuf> = settings.audit_file.clone().into_iter().chain(entry).collect();
    let mut dir = DataDir::open_beside(&settings.data_dir, &guests)?;
    // Before anything is written to the directory.
    let secrets = crate::secrets::open(&env, settings.secrets.clone());
    tokio::select! {
        read = settings.encryption.read_secrets(&secrets, &dir) => read?,
        _ = terminate.recv() => return Ok(()),
        _ = interrupt.recv() => return Ok(()),
    }
    settings.encryption.check(&dir)?;
    let options = storage_rocks::Options {
        keys: settings.encryption.keys(),
        create: !dir.was_used(),
        ..settings.engine.clone()
    };
    if dir.is_empty() {
        check_first_use(&settings)?;
        dir.check_free_space(options.free_bytes_min)?;
    }
    let api = Api::of_pod(&env);
    if let Some(name) = &settings.kubernetes_node {
        settings.locality = kubernetes::locality(&api, name, &dir).await?;
    }
    // Before the engines, whose recovery may take long: probes must get an answer meanwhile.
    let listening =
        Listening::open(env.clone(), config(&env, &settings, &dir, &secrets, telemetry).await?).await;
    let mut listening = listening.map_err(|e| anyhow!("{e}"))?;
    listening.set_admin_api(admin_api::serve);
    if dir.may_need_full_stop() {
        tokio::select! {
            waited = await_members(&mut listening, &dir, &options) => waited?,
            _ = terminate.recv() => return Ok(()),
            _ = interrupt.recv() => return Ok(()),
        }
        dir.make_private();
    }
    external.into_iter().for_each(external_io::create_dir);
    let (rocks, supervision) = Supervision::open(&env, &dir, &options).await?;
    let stored = server::membership::identity::load(&rocks.log)
        .with_context(|| format!("data directory {}", settings.data_dir.display()))?;
    dir.reconcile(stored.map(|server::Identity { cluster, node, .. }| Identity { cluster, node }))?;
    repair::carry_out_recovery(&env, &mut dir, &rocks).await?;
    if dir.identity().is_none() {
        // An earlier first start was interrupted, perhaps with other options.
        check_first_use(&settings)?;
        dir.check_free_space(options.free_bytes_min)?;
    }
    // Older versions stored the identity only in IDENTITY, and had clusters of one node only.
    let known =
        dir.identity().map(|Identity { cluster, node }| server::Identity { cluster, node, founders: 1 });
    report_start(&settings, known.is_none());
    listening.set_identity(known);
    listening.set_pages(web_console::router);
    dir.empty_temporary()?;
    if settings.history_bytes == 0 {
        dir.delete_history();
    }
    let dir = Arc::new(Mutex::new(dir));
    let identify = {
        let dir = dir.clone();
        Box::new(move |identity: server::Identity| {
            let server::Identity { cluster, node, .. } = identity;
            let mut dir = dir.lock().unwrap_or_else(PoisonError::into_inner);
            dir.identify(Identity { cluster, node }).map_err(|e| e.to_string())
        })
    };
    let node = tokio::select! {
        node = listening.start(rocks.engines(), identify) => node,
        never = hint_at_pod_management() => never,
        never = crate::diagnosis::watch_join(&env, settings.security.as_ref(), &settings.join) => never,
        // The start may wait for other nodes without limit, so it must be possible to stop it.
        _ = terminate.recv() => return Ok(()),
        _ = interrupt.recv() => return Ok(()),
    };
    let release_volume = || {
        if settings.pod.is_some() {
            // Kubernetes gives the same volume to the next pod of this name.
            dir.lock().unwrap_or_else(PoisonError::into_inner).release();
        }
    };
    if matches!(node, Err(server::StartError::Removed(_))) {
        release_volume();
    }
    let node = node.map_err(|e| supervision.failed(anyhow!("{e}")))?;
    crate::logging::count_in(&node.sql().metrics);
    crate::engine_sizes::log(&options);
    // Before the next write to the disk: the node serves already, and a script that has connected looks for them.
    let addresses = format!(
        "sql_addr={}\nrpc_addr={}\nhttp_addr={}\nnode_id={}",
        node.sql_addr,
        node.rpc_addr,
        node.http_addr,
        node.id().0
    );
    announce(&env, addresses).await?;
    let mut versions = node.versions();
    let minimum = versions.borrow_and_update().minimum;
    note_version(&env, &dir, minimum).await;
    let noting = async {
        while versions.changed().await.is_ok() {
            let minimum = versions.borrow_and_update().minimum;
            note_version(&env, &dir, minimum).await;
        }
        std::future::pending().await
    };
    let reloading = async {
        while let Some(hangup) = &mut hangup
            && hangup.recv().await.is_some()
        {
            node.reload();
        }
        std::future::pending().await
    };
    let rotating = settings.encryption.rotate(&env, &rocks, &node.sql().metrics).await;
    let measuring = crate::heap::watch(&node.sql().metrics);
    systemd::notify("READY=1\nSTATUS=serving clients");
    // Whoever has read the next line finds all warnings of the start in the log.
    env.run_blocking(crate::logging::flush).await;
    announce(&env, "ready".to_owned()).await?;
    let mut is_damaged = false;
    let terminating = async {
        terminate.recv().await;
        if let Some(pod) = &settings.pod {
            pod.leave_if_surplus(&api, async |leaving| node.set_leaving(leaving).await).await;
        }
    };
    let terminated = tokio::select! {
        () = terminating => true,
        _ = interrupt.recv() => false,
        () = node.asked_to_stop() => true,
        never = noting => never,
        never = reloading => never,
        never = rotating => never,
        never = measuring => never,
        () = supervision.watch(&env, &node) => {
            is_damaged = true;
            true
        }
        why = node.failed() => {
            // The disk or the clock cannot be trusted, so stop without a drain. A restart replays the log.
            return Err(supervision.failed(anyhow!("the node has failed: {why}")));
        }
    };
    if node.left().now_or_never().is_some() {
        release_volume();
    }
    systemd::notify("STATUS=draining");
    match is_damaged {
        true => tracing::info!("draining, to replace the damaged data engine"),
        false => tracing::info!(signal = if terminated { "SIGTERM" } else { "SIGINT" }, "draining"),
    }
    let (mut late_terminate, mut late_interrupt) =
        (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    // The same signal a second time ends open transactions at once. Another signal does not: after Ctrl-C on the
    // terminal of `holdfast demo`, its nodes receive SIGINT from the terminal and then SIGTERM from `demo`.
    let hurry = async {
        tokio::select! {
            () = async { terminate.recv().await; if !terminated { terminate.recv().await; } } => {}
            () = async { interrupt.recv().await; if terminated { interrupt.recv().await; } } => {}
        }
    };
    let drained = if terminated && !is_damaged && !settings.drain_quorum_timeout.is_zero() {
        node.drain_keeping_quorum(hurry, end_of_quorum_wait(&settings, &api)).await
    } else {
        node.drain(hurry).await
    };
    // A node that was told to stop meanwhile does not restart itself.
    let told_to_stop = tokio::select! {
        biased;
        _ = late_terminate.recv() => true,
        _ = late_interrupt.recv() => true,
        () = std::future::ready(()) => false,
    };
    if supervision.note_damage() && is_damaged && !told_to_stop {
        return Err(anyhow!("a data file is damaged").context(Restart));
    }
    drained.map_err(|e| anyhow!("the node did not stop cleanly: {e}"))?;
    drop(rocks);
    Ok(())
}

/// Waits, without a write to the directory, if its cluster version needs an upgrade by a full stop.
async fn await_members(
    listening: &mut Listening,
    dir: &DataDir,
    options: &storage_rocks::Options,
) -> Result<()> {
    match storage_rocks::read_node_state(&dir.engine(), options) {
        Ok(log) => {
            let waited = listening.await_members(&log).await;
            waited.with_context(|| format!("data directory {}", dir.engine().display()))
        }
        Err(error) => {
            // Opening the engines repairs this or reports it. The start waits for the members after that too.
            tracing::info!(%error, "cannot read the cluster version without opening the engines");
            Ok(())
        }
    }
}

/// Resolves when a node that stops waits no longer for the quorums of its ranges.
async fn end_of_quorum_wait(settings: &NodeSettings, api: &Api) {
    let all_stop = async {
        match &settings.pod {
            Some(pod) => pod.all_stop(api).await,
            None => std::future::pending().await,
        }
    };
    // Either way the wait is over.
    drop(tokio::time::timeout(settings.drain_quorum_timeout, all_stop).await);
}

async fn config(
    env: &Env,
    settings: &NodeSettings,
    dir: &DataDir,
    secrets: &Secrets,
    telemetry: Telemetry,
) -> Result<Config> {
    let proxy = &settings.outbound_proxy;
    let audit_store = match &settings.audit_store {
        Some(url) => Some(audit_chain::Archive {
            store: external_io::open_store(env, url, None, proxy.clone(), secrets.clone())
                .context("--audit-store")?,
            spool: settings.data_dir.join(audit_chain::SPOOL_FOLDER),
            keys: settings.encryption.all_keys(),
        }),
        None => None,
    };
    Ok(Config {
        sql_addr: resolve("--sql-addr", &settings.sql_addr).await?,
        rpc_addr: resolve("--rpc-addr", &settings.rpc_addr).await?,
        http_addr: resolve("--http-addr", &settings.http_addr).await?,
        http_hosts: settings
            .http_hosts
            .iter()
            .chain([&settings.http_addr, &settings.rpc_addr])
            .cloned()
            .collect(),
        advertise_addr: settings.advertise_addr.clone(),
        security: settings.security.clone(),
        audit_file: settings.audit_file.clone(),
        audit_store,
        secrets: secrets.for_sql(),
        external_io_dir: settings.external_io_dir.clone(),
        external_io_has_secrets: settings.external_io_has_secrets,
        allowed_destinations: settings.allowed_destinations.clone(),
        outbound_proxy: settings.outbound_proxy.clone(),
        object_stores: Some(Arc::new(BucketStores::new(env.clone(), proxy.clone(), secrets.for_sql()))),
        sinks: Some(Arc::new(sink_clients::SinkClients::new(env.clone()))),
        telemetry,
        join: settings.join.clone(),
        bootstrap_expect: settings.bootstrap_expect,
        founder_rank: crate::demo::founder_rank()?,
        identity: None,
        hold_version: settings.hold_version,
        clock: settings.clock,
        dead_after: settings.dead_after,
        locality: settings.locality.clone(),
        range_limits: settings.range_limits,
        rebalance_rate: settings.rebalance_rate,
        check_interval: settings.check_interval,
        max_offset: settings.max_offset,
        compatibility: settings.compatibility,
        connections_max: settings.connections_max,
        connections_reserved: settings.connections_reserved,
        descriptors: settings.descriptors,
        statement_bytes_max: settings.memory.statement_bytes,
        memory_bytes: settings.memory.query_bytes,
        process_bytes: settings.memory.process_bytes,
        scan_helpers: std::thread::available_parallelism().map_or(0, |cpus| cpus.get() - 1),
        slice_keys: crate::thresholds::SLICE_KEYS.get(),
        backup_limits: server::BackupLimits::default(),
        temp_dir: dir.temporary(),
        encrypts_temp_files: settings.encryption.keys().is_some(),
        history: history_config(settings, dir),
        gc_ttl: settings.gc_ttl,
        gc_interval: (settings.gc_ttl / 10).clamp(Duration::from_secs(1), Duration::from_secs(3600)),
        // Enough to commit a bulk load of a hundred gigabytes.
        commit_deadline_max: Duration::from_secs(600),
        // Coordinators resolve their intents within milliseconds. A transaction that meets an older one recovers it.
        recover_after: Duration::from_secs(5),
        log_bytes_max: crate::thresholds::LOG_BYTES_MAX.get(),
        hibernate_after: crate::thresholds::HIBERNATE_AFTER.get(),
        drain_wait: settings.drain_wait,
        drain_timeout: settings.drain_timeout,
    })
}

fn history_config(settings: &NodeSettings, dir: &DataDir) -> Option<server::HistoryConfig> {
    let bytes_max = settings.history_bytes;
    let keys = settings.encryption.all_keys();
    (bytes_max > 0).then_some(server::HistoryConfig { folder: dir.history(), bytes_max, keys })
}

/// Tells the operator of a pod that waits for other nodes about the most likely cause. Never returns.
async fn hint_at_pod_management<T>() -> T {
    if std::env::var_os("KUBERNETES_SERVICE_HOST").is_some() {
        tokio::time::sleep(HINT_AFTER).await;
        tracing::warn!(
            "this pod waits for other nodes. If their pods do not exist, set podManagementPolicy: Parallel in the \
             StatefulSet: OrderedReady never starts them"
        );
    }
    std::future::pending().await
}

/// Writes the minimum version to `IDENTITY`. The engine has it already, so a failure does no harm.
async fn note_version(env: &Env, dir: &Arc<Mutex<DataDir>>, minimum: Version) {
    let dir = dir.clone();
    let noting = move || dir.lock().unwrap_or_else(PoisonError::into_inner).set_version(minimum);
    if let Err(error) = env.run_blocking(noting).await {
        tracing::warn!(%error, "cannot note the cluster version in the data directory");
    }
}

/// Checks the options that an empty data directory needs.
fn check_first_use(settings: &NodeSettings) -> Result<()> {
    let wrong = |text: &str| -> Result<()> { Err(WrongOption(text.to_owned()).into()) };
    match (settings.bootstrap_expect, settings.join.is_empty()) {
        (Some(0), _) => wrong("--bootstrap-expect must be at least 1"),
        (None, true) => wrong(
            "the data directory is empty: use --bootstrap-expect 1 to create a cluster of one node, or --join to join one",
        ),
        (Some(2..), true) => wrong("--bootstrap-expect: --join must list the other nodes"),
        (_, false) if settings.advertise_addr.is_none() && is_unspecified(&settings.rpc_addr) => {
            wrong("other nodes cannot connect to the address in --rpc-addr: use --advertise-addr too")
        }
        _ => Ok(()),
    }
}

fn is_unspecified(addr: &str) -> bool {
    addr.parse::<SocketAddr>().is_ok_and(|addr| addr.ip().is_unspecified())
}

/// A founder of a cluster waits for the others, which a script may start only after this one counts as started.
fn report_start(settings: &NodeSettings, is_new: bool) {
    match is_new && settings.bootstrap_expect > Some(1) {
        true => systemd::notify("READY=1\nSTATUS=waiting for the other nodes of a new cluster"),
        false => systemd::notify("STATUS=joining the cluster"),
    }
}

/// Standard output may be the same pipe as a log that nobody reads. The node then goes on, and the lines follow later.
async fn announce(env: &Env, lines: String) -> Result<()> {
    let printing = env.run_blocking(move || print_lines(&lines));
    tokio::time::timeout(ANNOUNCE_WAIT, printing).await.unwrap_or(Ok(()))
}

fn print_lines(lines: &str) -> Result<()> {
    let mut out = std::io::stdout().lock();
    match writeln!(out, "{lines}").and_then(|()| out.flush()) {
        // A node serves even if nobody reads its output.
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        // After a restart, the reader of standard output may be gone.
        Err(_) if repair::was_restarted() => Ok(()),
        written => written.context("cannot write to standard output"),
    }
}

async fn resolve(option: &str, text: &str) -> Result<String> {
    let wrong = || WrongOption(format!("{option}: `{text}` is not a HOST:PORT that can be resolved"));
    let found = tokio::net::lookup_host(text).await.ok().and_then(|mut all| all.next());
    found.map(|addr| addr.to_string()).ok_or_else(|| wrong().into())
}

/// Makes a write beyond `ulimit -f` fail with an error, which the node reports before it stops. By default, a signal
/// would end the process without a message.
fn report_file_size_limit() {
    // SAFETY: a plain system call that only changes the effect of this signal.
    unsafe { libc::signal(libc::SIGXFSZ, libc::SIG_IGN) };
}

/// Raises the limit of open files to the hard limit, because thousands of connections need thousands of file
/// descriptors. Returns the limit that applies then.
pub fn raise_file_limit() -> usize {
    // The usual limit, in case the system does not tell.
    let mut limit = libc::rlimit { rlim_cur: 1024, rlim_max: 1024 };
    // SAFETY: both calls only read or write their argument, which outlives them.
    unsafe {
        libc::getrlimit(libc::RLIMIT_NOFILE, &mut limit);
        let raised = libc::rlimit { rlim_cur: limit.rlim_max.min(1 << 20), ..limit };
        if raised.rlim_cur > limit.rlim_cur && libc::setrlimit(libc::RLIMIT_NOFILE, &raised) == 0 {
            limit = raised;
        }
    }
    usize::try_from(limit.rlim_cur).unwrap_or(usize::MAX)
}
