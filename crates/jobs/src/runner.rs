//! The task of each node that fires schedules, claims jobs and pieces, and sends heartbeats.
//!
//! It only chooses who works. If it takes over from a node that is alive, work is repeated, and nothing is wrong (J1).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::Timestamp;
use base::metrics::FloatGauge;
use parking_lot::Mutex;
use proto::BoxFuture;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::piece::PieceRun;
use crate::planted::{self, Bug};
use crate::records::{Claim, Heartbeat, Holder, Job, LiveRecords, Phase, PieceState, TaskId, encode};
use crate::run::Run;
use crate::worker::{Planner, Worker};
use crate::{Jobs, State, keys};

base::threshold! {
    /// How many pieces of one backup, restore or schema change a node runs at once. Unless it is set, a node with more
    /// than four cores runs one for every two cores, up to 8.
    PIECES_AT_ONCE: usize = 2, Count "jobs.max_pieces_per_job", settable 1..=8;
    /// How many pieces of all jobs a node runs at once. It still takes one piece of each job, so that none starves.
    /// Unless it is set, it grows with the cores in the same way, up to 16.
    ALL_PIECES_AT_ONCE: usize = 4, Count "jobs.max_pieces_per_node", settable 1..=16;
    /// Whether schedules start their backups, row TTL jobs and scheduled SQL when they are due.
    FIRES_SCHEDULES: bool = true, Switch "jobs.scheduler.enabled", settable false..=true;
    /// Whether a routine job is taken over as soon as its node has no connection.
    TAKES_OVER_AT_ONCE: bool = true, Switch "jobs.quick_takeover", pinned false..=true;
}

/// Each piece has buffers of its own, so more cores do not give more pieces than this.
const CORE_PIECES_MAX: usize = 8;
/// The time between two heartbeats, and between two looks while there are jobs.
const TICK: Duration = Duration::from_secs(1);
/// The time between two looks while there are none. A node that creates one sends a message, but may die before that.
const IDLE_TICK: Duration = Duration::from_secs(30);
/// A task is taken over when its node has sent no heartbeat for this long.
const SILENT_MAX: Duration = Duration::from_secs(5);
/// How long a piece is left to the node that should run it, while that node has room for it.
const NEAR_WAIT: Duration = Duration::from_secs(2);
/// The time between two looks while a schedule is due and schedules are switched off.
const SUSPENDED_TICK: Duration = Duration::from_secs(5);

/// The kinds of jobs and schedules that a node can run, by name.
#[derive(Clone, Default)]
pub struct Kinds {
    /// For jobs.
    pub workers: Vec<(&'static str, Arc<dyn Worker>)>,
    /// For schedules.
    pub planners: Vec<(&'static str, Arc<dyn Planner>)>,
}

impl Kinds {
    fn worker(&self, kind: &str) -> Option<&Arc<dyn Worker>> {
        self.workers.iter().find(|(name, _)| *name == kind).map(|(_, worker)| worker)
    }

    pub(crate) fn planner(&self, kind: &str) -> Option<&dyn Planner> {
        self.planners.iter().find(|(name, _)| *name == kind).map(|(_, planner)| &**planner)
    }
}

/// A task that runs at this node.
struct Task {
    holder: Holder,
    since: Instant,
    fraction: FloatGauge,
    /// Stops its worker.
    lost: CancellationToken,
    has_ended: Arc<AtomicBool>,
    _handle: AbortOnDropHandle<()>,
}

/// What shows that a task of another node is alive: its holder, and the time of its last heartbeat.
type LifeSign = (Option<Holder>, Option<Timestamp>);

struct Runner {
    jobs: Arc<Jobs>,
    kinds: Kinds,
    tasks: Arc<Mutex<BTreeMap<TaskId, Task>>>,
    /// Since when this node has seen each sign unchanged. Its own clock measures that.
    signs: BTreeMap<TaskId, (LifeSign, Instant)>,
    /// How many pieces of a job the cores of this node can keep busy.
    core_pieces: usize,
}

impl Jobs {
    /// The value of `jobs.scheduler.enabled`, for a job that itself starts work from time to time.
    pub fn fires_schedules(&self) -> bool {
        FIRES_SCHEDULES.get()
    }

    /// Takes part in the work of all jobs of these kinds, in an endless loop. Dropping the future stops that work.
    pub fn work(self: Arc<Self>, kinds: Kinds) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let core_pieces = (self.env.cpu().reading().cores as usize / 2).min(CORE_PIECES_MAX);
            let mut runner = Runner {
                jobs: self.clone(),
                kinds,
                tasks: Arc::default(),
                signs: BTreeMap::new(),
                core_pieces,
            };
            // So that all series exist from the start.
            runner.publish(&LiveRecords::default(), Timestamp::ZERO);
            for (kind, _) in &runner.kinds.workers {
                for state in [State::Succeeded, State::Failed, State::Canceled] {
                    self.ended(kind, state);
                }
            }
            let tasks = runner.tasks.clone();
            let mut changed = self.changed.subscribe();
            let looking = async {
                loop {
                    let pause = runner.look().await.unwrap_or_else(|error| {
                        tracing::debug!(%error, "cannot read the jobs now");
                        // Then the other nodes could not write their heartbeats either.
                        runner.signs.clear();
                        Some(TICK)
                    });
                    match pause {
                        Some(pause) => drop(tokio::time::timeout(pause, changed.changed()).await),
                        None => drop(changed.changed().await),
                    }
                }
            };
            futures::future::join(looking, self.send_heartbeats(&tasks)).await;
        })
    }

    async fn send_heartbeats(&self, tasks: &Mutex<BTreeMap<TaskId, Task>>) {
        let mut changed = self.changed.subscribe();
        loop {
            while tasks.lock().is_empty() {
                drop(changed.changed().await);
            }
            tokio::time::sleep(TICK).await;
            // Short tasks need none.
            let is_long = |task: &&Task| task.since.elapsed() >= TICK;
            let attempts: Vec<(u64, f64)> = tasks
                .lock()
                .values()
                .filter(is_long)
                .map(|task| (task.holder.attempt, task.fraction.get()))
                .collect();
            if attempts.is_empty() {
                continue;
            }
            let heartbeat = Heartbeat { at: self.coordinator.clock().last(), attempts };
            let write = (keys::heartbeat(self.coordinator.node()), encode(&heartbeat));
            let writing = self.transact(&write, |txn, (key, value)| {
                Box::pin(async move { txn.put(key.clone(), value.clone()) })
            });
            if let Err(error) = writing.await {
                tracing::debug!(%error, "cannot write the heartbeat for jobs");
            }
        }
    }
}

impl Runner {
    fn pieces_at_once(&self) -> usize {
        PIECES_AT_ONCE.setting_or(PIECES_AT_ONCE.get().max(self.core_pieces))
    }

    /// Reads the records, and starts what this node should do. Returns the time until the next look.
    async fn look(&mut self) -> txn::Result<Option<Duration>> {
        let began = Instant::now();
        self.tasks.lock().retain(|_, task| !task.has_ended.load(Ordering::Acquire));
        let live = self.jobs.transact(&(), |txn, ()| Box::pin(LiveRecords::read(txn))).await?;
        let took = began.elapsed();
        if took > SILENT_MAX / 2 {
            // The other nodes may have waited as long for their heartbeats. But the silence before the read still counts,
            // or a node whose reads are always slow would never take over.
            self.signs.values_mut().for_each(|(_, since)| *since += took);
        }
        let now = self.jobs.now().await?;
        self.note_signs(&live);
        self.publish(&live, now);
        let until =
            |at: Timestamp| Duration::from_nanos(at.wall.saturating_sub(now.wall).saturating_add(1_000_000));
        let mut pauses = Vec::new();
        for job in live.jobs.values().filter(|job| job.phase != Phase::Paused) {
            self.claim(job, &live, now).await?;
            let claims =
                std::iter::once(&job.claim).chain(live.pieces_of(job.id).iter().map(|piece| &piece.claim));
            pauses.extend(claims.filter(|claim| claim.not_before > now).map(|claim| until(claim.not_before)));
            pauses.push(TICK);
        }
        for schedule in live.schedules.iter().filter(|schedule| !schedule.is_paused) {
            let Some(planner) = self.kinds.planner(&schedule.kind) else { continue };
            if schedule.next_run <= now {
                if !FIRES_SCHEDULES.get() {
                    pauses.push(SUSPENDED_TICK);
                    continue;
                }
                self.jobs.fire(schedule.id, planner).await?;
            }
            pauses.push(until(schedule.next_run));
        }
        let is_alone = self.jobs.peers.get().is_none_or(|peers| peers.is_alone());
        if !is_alone || !live.jobs.is_empty() || !live.schedules.is_empty() {
            pauses.push(IDLE_TICK);
        }
        Ok(pauses.into_iter().min())
    }

    /// Stops the tasks whose claims are gone, and notes which tasks of other nodes show a sign of life.
    fn note_signs(&mut self, live: &LiveRecords) {
        let of_jobs = live.jobs.values().map(|job| (TaskId { job: job.id, piece: None }, &job.claim));
        let open = live.pieces.values().flatten().filter(|piece| piece.state == PieceState::Open);
        let of_pieces =
            open.map(|piece| (TaskId { job: piece.job, piece: Some(piece.number) }, &piece.claim));
        let earlier = std::mem::take(&mut self.signs);
        for (id, claim) in of_jobs.chain(of_pieces) {
            let beat = claim.holder.and_then(|holder| live.beats.get(&holder.attempt));
            let sign = (claim.holder, beat.map(|(at, _)| *at));
            let same = earlier.get(&id).filter(|(before, _)| *before == sign);
            self.signs.insert(id, (sign, same.map_or_else(Instant::now, |(_, since)| *since)));
        }
        for (id, task) in &*self.tasks.lock() {
            let is_held = self.signs.get(id).is_some_and(|((holder, _), _)| *holder == Some(task.holder));
            if !is_held && !planted::on(Bug::JobIgnoresClaim) {
                task.lost.cancel();
            }
        }
    }

    fn is_free(&self, job: &Job, id: TaskId, claim: &Claim, now: Timestamp) -> bool {
        if self.tasks.lock().contains_key(&id) {
            return false;
        }
        match claim.holder {
            None => claim.not_before <= now,
            Some(holder) => {
                // A routine job has little to lose, and the next ones wait for it. But only once without progress: two
                // nodes that merely cannot reach each other would take it from each other for ever.
                let is_urgent = job.is_routine
                    && claim.failures == 0
                    && TAKES_OVER_AT_ONCE.get()
                    && self.kinds.worker(&job.kind).is_some_and(|worker| worker.is_repeatable());
                let is_gone = self.jobs.peers.get().is_some_and(|peers| !peers.is_live(holder.node));
                holder.node == self.jobs.coordinator.node()
                    || (is_urgent && is_gone)
                    || self.unchanged_for(id) > SILENT_MAX
            }
        }
    }

    fn unchanged_for(&self, id: TaskId) -> Duration {
        self.signs.get(&id).map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }

    /// Claims the job if it is free, and as many of its pieces as this node has room for.
    async fn claim(&self, job: &Job, live: &LiveRecords, now: Timestamp) -> txn::Result<()> {
        let Some(worker) = self.kinds.worker(&job.kind) else { return Ok(()) };
        let id = TaskId { job: job.id, piece: None };
        if self.is_free(job, id, &job.claim, now) {
            let holder = self.new_holder();
            if let Some(run) = Run::claim(&self.jobs, job.id, &job.claim, holder).await? {
                let (worker, kinds) = (worker.clone(), self.kinds.clone());
                self.start(id, holder, FloatGauge::default(), |lost| {
                    Box::pin(async move { run.run(&*worker, &kinds, &lost).await })
                });
            }
        }
        let (me, pieces) = (self.jobs.coordinator.node(), live.pieces_of(job.id));
        let is_busy = |node| {
            let held =
                pieces.iter().filter(|piece| piece.claim.holder.is_some_and(|holder| holder.node == node));
            held.count() >= self.pieces_at_once()
                || !self.jobs.peers.get().is_some_and(|peers| peers.is_live(node))
        };
        let mut open: Vec<_> = pieces.iter().filter(|piece| piece.state == PieceState::Open).collect();
        open.sort_by_key(|piece| piece.near != Some(me));
        for piece in open {
            if !self.has_room(job) {
                break;
            }
            let id = TaskId { job: job.id, piece: Some(piece.number) };
            let is_left_to_other = piece.near.is_some_and(|near| near != me && !is_busy(near));
            if !self.is_free(job, id, &piece.claim, now)
                || is_left_to_other && self.unchanged_for(id) < NEAR_WAIT
            {
                continue;
            }
            let (holder, fraction) = (self.new_holder(), FloatGauge::default());
            if let Some(run) = PieceRun::claim(&self.jobs, piece, holder, fraction.clone()).await? {
                let worker = worker.clone();
                self.start(id, holder, fraction, |lost| {
                    Box::pin(async move { run.run(&*worker, &lost).await })
                });
            }
        }
        Ok(())
    }

    fn has_room(&self, job: &Job) -> bool {
        let tasks = self.tasks.lock();
        let pieces = tasks.keys().filter(|id| id.piece.is_some());
        let of_job = pieces.clone().filter(|id| id.job == job.id).count();
        of_job == 0
            || of_job < self.pieces_at_once()
                && pieces.count()
                    < ALL_PIECES_AT_ONCE.setting_or(ALL_PIECES_AT_ONCE.get().max(2 * self.core_pieces))
    }

    fn new_holder(&self) -> Holder {
        let Jobs { coordinator, env, .. } = &*self.jobs;
        Holder { node: coordinator.node(), process: coordinator.process(), attempt: env.rng().next_u64() }
    }

    fn start(
        &self,
        id: TaskId,
        holder: Holder,
        fraction: FloatGauge,
        work: impl FnOnce(CancellationToken) -> BoxFuture<'static, txn::Result<()>>,
    ) {
        let (lost, has_ended) = (CancellationToken::new(), Arc::new(AtomicBool::new(false)));
        let (jobs, mut work, ended) = (self.jobs.clone(), work(lost.clone()), has_ended.clone());
        let handle = self.jobs.env.spawn("job", async move {
            let admission = &jobs.coordinator.settings().admission;
            if let Err(error) = admission.paced(std::pin::Pin::new(&mut work)).await {
                // If the claim still names this node, this node takes the task again.
                tracing::debug!(job = id.job.0, %error, "cannot store how a task has ended");
                tokio::time::sleep(TICK).await;
            }
            ended.store(true, Ordering::Release);
            jobs.wake();
        });
        let (since, _handle) = (Instant::now(), AbortOnDropHandle::new(handle));
        self.tasks.lock().insert(id, Task { holder, since, fraction, lost, has_ended, _handle });
        // For the heartbeats.
        self.jobs.wake();
    }

    /// Sets the metrics, and keeps the schedules for those of their planners.
    fn publish(&self, live: &LiveRecords, now: Timestamp) {
        let metrics = &self.jobs.metrics;
        let running = live.jobs.values().filter(|job| job.phase != Phase::Paused).count();
        metrics.gauge("jobs_running", &[], "Jobs of the cluster that run or revert.").set(running as i64);
        let age = live.protected(now).map_or(0, |oldest| now.wall.saturating_sub(oldest.wall));
        let help = "Age of the oldest timestamp that a job or schedule protects from garbage collection.";
        metrics.float_gauge("jobs_protected_age_seconds", &[], help).set(age as f64 / 1e9);
        self.jobs.known_jobs.send_replace(live.jobs.values().map(|job| job.status(live)).collect());
        if *self.jobs.known_schedules.borrow() != live.schedules {
            self.jobs.known_schedules.send_replace(live.schedules.clone());
        }
    }
}
