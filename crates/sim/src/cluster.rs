//! [`Cluster`]: the simulated machines, and the operations that faults use.

use std::cell::{Cell, RefCell};
use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

use base::env::{Blocking, Env, ModelCpu, Rng};
use base::version::Version;
use placement_planner::Locality;
use replica::Store;
use server::placement::Limits;
use server::{Config, Node};
use storage::MemEngine;
use tokio::sync::{Notify, watch};

use crate::bucket::Bucket;
use crate::clock::SimClock;
use crate::disk::Disk;
use crate::invariants::Leftovers;
use crate::journal::Journal;
use crate::net::{Host, Network, SimNet};
use crate::process::Process;
use crate::webhook::Webhook;
use crate::{sweeps, time, workload};

/// The names of the nodes. The first three create the cluster. Each node has the same index as its host in the network.
pub const NODES: [&str; 9] = ["n1", "n2", "n3", "n4", "n5", "n6", "n7", "n8", "n9"];

/// `--clock-step-wait`: short enough for a run.
pub const CLOCK_STEP_WAIT: Duration = Duration::from_secs(8);

/// A node that has stopped by itself is restarted after this time.
const RESTART_AFTER: Duration = Duration::from_secs(1);
/// Pause between two attempts to change whether a node leaves.
const RETRY_AFTER: Duration = Duration::from_millis(500);
/// A node may still notice a fault until this long after its end.
const AFTERMATH: Duration = Duration::from_millis(500);

/// The machines, and the network between them.
pub struct Cluster {
    /// Connects nodes and clients.
    pub network: Network,
    /// Whether the nodes run their part of the workload `export`.
    pub follows_exports: Rc<Cell<bool>>,
    /// Whether a disk has been full. Its node has then ignored the protections of jobs (J5).
    pub had_full_disk: Rc<Cell<bool>>,
    /// Since when all clocks are within `--max-offset`. [`Duration::MAX`] while one is not.
    pub clocks_right_since: Rc<Cell<Duration>>,
    /// See [`workload::Workload::target`].
    pub target: Option<Host>,
    /// What jobs have left behind.
    pub leftovers: Leftovers,
    /// The sink of all changefeeds.
    pub webhook: Webhook,
    /// Those of all nodes.
    pub settings: Settings,
    machines: Vec<Machine>,
    /// See [`Cluster::report`].
    violation: Option<String>,
    bucket: Bucket,
    journal: Rc<Journal>,
    temp_dir: PathBuf,
}

/// Configuration of the nodes that differs between runs.
#[derive(Clone, Copy)]
pub struct Settings {
    /// See [`Config::dead_after`].
    pub dead_after: Duration,
    /// See [`Config::max_offset`].
    pub max_offset: Duration,
    /// See [`Config::hibernate_after`].
    pub hibernate_after: Duration,
    /// See [`Config::range_limits`].
    pub range_limits: Limits,
    /// The capacity of each node's [`ModelCpu`].
    pub cores: f64,
    /// The cluster is created at the version of the last release. The first node keeps it there until it is restarted.
    pub upgrades: bool,
    /// Deadlines are so short that versions, transaction records and dropped data are removed during the run.
    pub collects: bool,
    /// See [`Config::slice_keys`].
    pub slice_keys: usize,
    /// See [`Config::log_bytes_max`].
    pub log_bytes_max: u64,
    /// The nodes are in [`crate::regions`].
    pub has_regions: bool,
}

/// A machine with its disk and clock, and the process of its node.
struct Machine {
    disk: Disk,
    clock: Arc<SimClock>,
    rng: Rng,
    process: Option<Process>,
    /// Since when the process is paused.
    paused_since: Option<Duration>,
    /// Set when the node has stopped.
    ended: Rc<RefCell<Option<End>>>,
    /// Asks the node to drain.
    drain: Arc<Notify>,
    /// Asks the node to transfer its leaderships.
    transfer: Arc<Notify>,
    /// Whether the node should leave the cluster.
    leaving: watch::Sender<bool>,
    start_at: Option<Duration>,
    /// When the process was started.
    started: Duration,
    /// The number of active faults that allow the node to stop by itself.
    excuses: u32,
    /// When the last of them ended. A process that was started before may still stop because of it, even much later.
    excused: Duration,
    /// The node has served at least once, so it belongs to the cluster.
    is_member: Rc<Cell<bool>>,
    /// The node has served with the disk that it has now.
    has_served: Rc<Cell<bool>>,
    /// The last process has finished its start.
    has_started: Rc<Cell<bool>>,
    /// The replicas of the node. Its process owns them, so they end with it.
    store: Rc<RefCell<Weak<Store>>>,
    /// Its SQL layer, likewise.
    sql: Rc<RefCell<Weak<Arc<exec::Node>>>>,
}

/// How a node has stopped.
enum End {
    Drained,
    /// It was decommissioned.
    Left,
    Failed(String),
    /// A check has found a difference. No fault explains that.
    Inconsistent(String),
}

impl Cluster {
    /// Creates the machines. Their nodes are not started yet.
    pub fn new(
        network: Network,
        bucket: Bucket,
        journal: Rc<Journal>,
        temp_dir: &Path,
        rng: &Rng,
        nodes: usize,
        settings: Settings,
    ) -> Cluster {
        let machine = |_| Machine {
            disk: Disk::new(rng.child()),
            clock: Arc::default(),
            rng: rng.child(),
            process: None,
            paused_since: None,
            ended: Rc::default(),
            drain: Arc::default(),
            transfer: Arc::default(),
            leaving: watch::Sender::new(false),
            start_at: None,
            started: Duration::ZERO,
            excuses: 0,
            excused: Duration::ZERO,
            is_member: Rc::default(),
            has_served: Rc::default(),
            has_started: Rc::default(),
            store: Rc::default(),
            sql: Rc::default(),
        };
        let machines = (0..nodes).map(machine).collect();
        Cluster {
            network,
            follows_exports: Rc::default(),
            had_full_disk: Rc::default(),
            clocks_right_since: Rc::default(),
            target: None,
            leftovers: Leftovers::new(),
            webhook: Webhook::default(),
            machines,
            violation: None,
            bucket,
            journal,
            temp_dir: temp_dir.to_owned(),
            settings,
        }
    }

    /// Adds an event of a node to the journal.
    pub fn note(&self, node: Host, what: impl std::fmt::Display) {
        self.journal.note(NODES[node], format_args!("── {what}"));
    }

    /// Adds an event of all nodes to the journal.
    pub fn note_all(&self, what: impl std::fmt::Display) {
        self.journal.note("", format_args!("── {what}"));
    }

    /// The data engine of each node.
    pub fn disks(&self) -> Vec<(&'static str, &MemEngine)> {
        NODES.into_iter().zip(self.machines.iter().map(|machine| &machine.disk.data)).collect()
    }

    /// The disk of a node.
    pub fn disk(&self, node: Host) -> &Disk {
        &self.machines[node].disk
    }

    /// The clock of a node's machine.
    pub fn clock(&self, node: Host) -> &SimClock {
        &self.machines[node].clock
    }

    /// Whether the node runs, and has finished its start.
    pub fn is_serving(&self, node: Host) -> bool {
        self.machines[node].process.is_some() && self.machines[node].has_started.get()
    }

    /// The replicas of a node that serves.
    pub fn store(&self, node: Host) -> Option<Rc<Store>> {
        self.machines[node].store.borrow().upgrade()
    }

    /// Starts a task in the process of a node, if that serves.
    pub fn run_at<F: Future<Output = ()> + 'static>(
        &self,
        node: Host,
        task: impl FnOnce(Arc<exec::Node>) -> F,
    ) {
        let machine = &self.machines[node];
        let sql = machine.sql.borrow().upgrade();
        if let (Some(process), Some(sql)) = (&machine.process, sql) {
            process.spawn(task((*sql).clone()));
        }
    }

    /// Ends the run, because a fault has seen this node violate an invariant.
    pub fn report(&mut self, node: Host, what: &str) {
        self.violation.get_or_insert_with(|| format!("{} {what}", NODES[node]));
    }

    /// Starts a node, unless it is running.
    pub fn start(&mut self, node: Host) {
        let is_alone = self.machines.len() == 1;
        let machine = &mut self.machines[node];
        machine.start_at = None;
        if machine.process.is_some() {
            return;
        }
        self.network.set_off(node, false);
        machine.paused_since = None;
        machine.started = time::now();
        machine.ended = Rc::default();
        machine.drain = Arc::default();
        machine.transfer = Arc::default();
        machine.disk.heal();
        let (seed, follows_exports) = (machine.rng.next_u64(), self.follows_exports.clone());
        let env = Env::new(machine.clock.clone(), seed, Blocking::Inline)
            .with_net(Arc::new(SimNet { network: self.network.clone(), host: node }))
            .with_cpu(Arc::new(ModelCpu::new(self.settings.cores)))
            .with_lag(machine.disk.pace.clone());
        let (engines, drain, ended) = (machine.disk.engines(), machine.drain.clone(), machine.ended.clone());
        let (mut config, journal) = (
            config(&self.temp_dir.join(NODES[node]), self.settings, &self.bucket, &self.webhook),
            self.journal.clone(),
        );
        if is_alone {
            (config.join, config.bootstrap_expect) = (Vec::new(), Some(1));
        }
        if self.settings.has_regions {
            config.locality = crate::regions::locality(node);
        }
        if node == 0 && !machine.is_member.get() {
            config.hold_version = self.settings.upgrades.then_some(Version::OLDEST);
        }
        let (is_member, transfer) = (machine.is_member.clone(), machine.transfer.clone());
        let (has_served, mut leaving) = (machine.has_served.clone(), machine.leaving.subscribe());
        let (process, leftovers) = (Process::new(), self.leftovers.clone());
        let has_started = machine.has_started.clone();
        has_started.set(false);
        let shown_store = machine.store.clone();
        let shown_sql = machine.sql.clone();
        process.spawn(async move {
            let end = match Node::start(env.clone(), config, engines, Box::new(|_| Ok(()))).await {
                Ok(running) => {
                    is_member.set(true);
                    has_served.set(true);
                    has_started.set(true);
                    let store = Rc::new(running.store().clone());
                    *shown_store.borrow_mut() = Rc::downgrade(&store);
                    let sql = Rc::new(running.sql().clone());
                    *shown_sql.borrow_mut() = Rc::downgrade(&sql);
                    journal.note(NODES[node], "serves");
                    let transferring = async {
                        loop {
                            transfer.notified().await;
                            running.transfer_leaderships().await;
                        }
                    };
                    let departing = async {
                        let mut left = false;
                        loop {
                            if leaving.wait_for(|leaving| *leaving != left).await.is_err() {
                                return;
                            }
                            // Fails while the range of the record is unavailable.
                            if running.set_leaving(!left).await.is_ok() {
                                left = !left;
                            }
                            tokio::time::sleep(RETRY_AFTER).await;
                        }
                    };
                    let exporting =
                        async { workload::follow_exports(&running.sql().coordinator, Rng::new(!seed)).await };
                    let loading =
                        Box::pin(workload::load_blocks(running.sql(), Rng::new(seed.rotate_left(1))));
                    let sweeping = Box::pin(sweeps::run(&env, &running, Rng::new(seed.rotate_left(2))));
                    let ended = tokio::select! {
                        biased;
                        what = exporting, if follows_exports.get() => Some(End::Inconsistent(what)),
                        what = loading => Some(End::Inconsistent(what)),
                        what = running.repair().first_finding() => Some(End::Inconsistent(what)),
                        why = running.failed() => Some(End::Failed(why)),
                        () = running.left() => Some(End::Left),
                        () = drain.notified() => None,
                        () = transferring => None,
                        () = departing => None,
                        () = leftovers.search(running.sql()) => None,
                        () = sweeping => None,
                    };
                    match ended {
                        Some(end) => end,
                        None => match running.drain(std::future::ready(())).await {
                            Ok(()) => End::Drained,
                            Err(error) => End::Failed(error.to_string()),
                        },
                    }
                }
                Err(server::StartError::Removed(_)) => End::Left,
                Err(error) => End::Failed(error.to_string()),
            };
            *ended.borrow_mut() = Some(end);
        });
        machine.process = Some(process);
        self.note(node, "starts");
    }

    /// Kills the process.
    pub fn kill(&mut self, node: Host) {
        self.note(node, "is killed");
        self.machines[node].process = None;
    }

    /// Cuts the power of a machine. Writes that were not synced are lost.
    pub fn cut_power(&mut self, node: Host) {
        self.note(node, "loses power");
        self.network.set_off(node, true);
        self.machines[node].process = None;
        self.machines[node].disk.lose_power();
        self.machines[node].clock.reboot();
    }

    /// Drains a node. It is restarted as soon as it has stopped.
    pub fn restart(&mut self, node: Host) {
        self.note(node, "drains and restarts");
        self.machines[node].drain.notify_one();
    }

    /// Makes a node transfer all of its leaderships.
    pub fn transfer_leaderships(&mut self, node: Host) {
        self.note(node, "transfers its leaderships");
        self.machines[node].transfer.notify_one();
    }

    /// Decommissions a node, or takes that back.
    pub fn set_leaving(&mut self, node: Host, leaving: bool) {
        self.note(node, if leaving { "is to leave the cluster" } else { "may stay in the cluster" });
        self.machines[node].leaving.send_replace(leaving);
    }

    /// Pauses the process, while time continues.
    pub fn pause(&mut self, node: Host) {
        self.note(node, "is paused");
        self.machines[node].paused_since = Some(time::now());
    }

    /// Resumes a paused process. If the whole machine was `suspended`, its monotonic clock has not advanced.
    pub fn resume(&mut self, node: Host, suspended: bool) {
        let machine = &mut self.machines[node];
        let Some(since) = machine.paused_since.take() else { return };
        let paused = time::now() - since;
        match &mut machine.process {
            _ if suspended => machine.clock.suspend(paused),
            Some(process) => process.resume_after(paused),
            None => {}
        }
        self.note(node, "resumes");
    }

    /// Cuts a node off from the other nodes, in both directions.
    pub fn isolate(&mut self, node: Host) {
        self.note(node, "is isolated");
        for other in (0..self.machines.len()).filter(|other| *other != node) {
            self.network.block(node, other);
            self.network.block(other, node);
        }
    }

    /// Ends [`Cluster::isolate`].
    pub fn reconnect(&mut self, node: Host) {
        self.note(node, "is reconnected");
        for other in (0..self.machines.len()).filter(|other| *other != node) {
            self.network.mend(node, other);
            self.network.mend(other, node);
        }
    }

    /// Sets the clock of a node to this many nanoseconds ahead of true time.
    pub fn set_clock(&mut self, node: Host, ahead: i64) {
        self.note(node, format_args!("has a clock {} ms ahead of true time", ahead / 1_000_000));
        self.machines[node].clock.set_ahead(ahead);
    }

    /// Makes the monotonic clock of a node too fast by this many millionths.
    pub fn set_fast(&mut self, node: Host, millionths: i64) {
        self.note(node, format_args!("has a monotonic clock that is {millionths} millionths too fast"));
        self.machines[node].clock.set_fast(millionths);
    }

    /// Allows the node to stop by itself, until the same number of calls of [`Cluster::end_excuse`].
    pub fn excuse(&mut self, node: Host) {
        self.machines[node].excuses += 1;
    }

    /// Ends one [`Cluster::excuse`]. Processes that start later may not stop because of it.
    pub fn end_excuse(&mut self, node: Host) {
        let machine = &mut self.machines[node];
        machine.excuses -= 1;
        machine.excused = time::now() + AFTERMATH;
    }

    /// Whether the node has ever served.
    pub fn is_member(&self, node: Host) -> bool {
        self.machines[node].is_member.get()
    }

    /// Whether the node has served with the disk that it has now.
    pub fn has_served(&self, node: Host) -> bool {
        self.machines[node].has_served.get()
    }

    /// Whether a node has stopped because of its clock, and may do so. The limit is 0.4 of `--max-offset`, and a node
    /// measures with an error of up to 0.1.
    fn explains_clock_stop(&self, node: Host, why: &str) -> bool {
        let (own, near) = (self.machines[node].clock.ahead(), self.settings.max_offset * 3 / 10);
        let is_far = |other: &Machine| Duration::from_nanos(other.clock.ahead().abs_diff(own)) > near;
        why.starts_with("the clock of this machine differs") && self.machines.iter().any(is_far)
    }

    /// Runs every node for one tick.
    ///
    /// # Errors
    /// If a node has stopped although no fault explains it, or after [`Cluster::report`].
    pub fn tick(&mut self) -> Result<(), String> {
        if let Some(violation) = self.violation.take() {
            return Err(violation);
        }
        let now = time::now();
        for (node, name) in NODES.iter().enumerate().take(self.machines.len()) {
            let machine = &mut self.machines[node];
            if machine.paused_since.is_none()
                && let Some(process) = &mut machine.process
            {
                process.tick();
            }
            let end = machine.ended.borrow_mut().take();
            let by_clock = matches!(&end, Some(End::Failed(why)) if self.explains_clock_stop(node, why));
            let machine = &mut self.machines[node];
            match end {
                None => {}
                Some(End::Drained) => {
                    machine.process = None;
                    self.start(node);
                    continue;
                }
                Some(End::Left) => {
                    machine.process = None;
                    machine.disk = Disk::new(machine.rng.child());
                    machine.has_served.set(false);
                    machine.leaving = watch::Sender::new(false);
                    machine.start_at = Some(now + RESTART_AFTER);
                    self.note(node, "has left the cluster, and will join with an empty disk");
                    continue;
                }
                Some(End::Inconsistent(what)) => return Err(format!("a check by {name} has found: {what}")),
                Some(End::Failed(why))
                    if by_clock
                        || server::membership::old_copy::needs_restart(&why)
                        || machine.excuses > 0
                        || machine.excused > machine.started =>
                {
                    machine.process = None;
                    machine.start_at = Some(now + RESTART_AFTER);
                    self.note(node, format_args!("has stopped: {why}"));
                    continue;
                }
                Some(End::Failed(why)) => {
                    return Err(format!("{name} has stopped although no fault explains it: {why}"));
                }
            }
            if self.machines[node].start_at.is_some_and(|at| at <= now) {
                self.start(node);
            }
        }
        Ok(())
    }
}

/// The configuration of a node.
pub fn config(temp_dir: &Path, settings: Settings, bucket: &Bucket, webhook: &Webhook) -> Config {
    // Garbage is kept for longer than the longest deadline of a commit (T5a, T9), and dropped data for three of them.
    let (gc_ttl, gc_interval, commit_deadline_max) =
        if settings.collects { (2, 1, 4) } else { (3600, 60, 600) };
    Config {
        sql_addr: "0.0.0.0:5432".to_owned(),
        rpc_addr: "0.0.0.0:7433".to_owned(),
        http_addr: "0.0.0.0:8433".to_owned(),
        http_hosts: Vec::new(),
        security: None,
        audit_file: None,
        audit_store: None,
        secrets: Default::default(),
        external_io_dir: None,
        external_io_has_secrets: false,
        allowed_destinations: None,
        outbound_proxy: None,
        object_stores: Some(Arc::new(bucket.clone())),
        sinks: Some(Arc::new(webhook.clone())),
        telemetry: Default::default(),
        advertise_addr: None,
        join: NODES[..3].iter().map(|node| format!("{node}:7433")).collect(),
        bootstrap_expect: Some(3),
        founder_rank: None,
        identity: None,
        hold_version: None,
        clock: server::ClockConfig { lead: None, step_wait: CLOCK_STEP_WAIT },
        dead_after: settings.dead_after,
        locality: Locality::default(),
        range_limits: settings.range_limits,
        rebalance_rate: 0,
        check_interval: Duration::from_secs(3),
        max_offset: settings.max_offset,
        compatibility: Default::default(),
        connections_max: 100,
        connections_reserved: None,
        descriptors: server::descriptors::Shares::of(usize::MAX),
        statement_bytes_max: 64 << 20,
        memory_bytes: 1 << 30,
        temp_dir: temp_dir.to_owned(),
        encrypts_temp_files: false,
        history: None,
        gc_ttl: Duration::from_secs(gc_ttl),
        gc_interval: Duration::from_secs(gc_interval),
        commit_deadline_max: Duration::from_secs(commit_deadline_max),
        recover_after: Duration::from_secs(2),
        log_bytes_max: settings.log_bytes_max,
        hibernate_after: settings.hibernate_after,
        drain_wait: Duration::ZERO,
        process_bytes: None,
        scan_helpers: 1,
        slice_keys: settings.slice_keys,
        backup_limits: server::BackupLimits::TINY,
        drain_timeout: Duration::from_secs(10),
    }
}
