//! [`Sites`]: two clusters, each with its own network and faults, and the statements of their operator.
//!
//! The operator is no task. Each of its calls advances the simulation until it has its answer.

use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use base::env::Rng;
use server::placement::Limits;
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::clients::{Endpoint, RETRY_AFTER, Shared, Work};
use super::status::{State, Status};
use crate::bucket::Bucket;
use crate::cluster::{Cluster, NODES, Settings};
use crate::faults::{Dice, Plan, clock_jump};
use crate::journal::Journal;
use crate::net::{Host, Network};
use crate::process::Process;
use crate::session::{Failure, Rows, Session};
use crate::workload::ask;
use crate::{Options, panics, time, world};

const NAMES: [&str; 2] = ["east", "west"];
pub const PASSPHRASE: &str = "encryption_passphrase = 'sesame'";

/// The kinds of faults. The last three need other nodes.
const FAULTS: [&str; 8] =
    ["kill", "power", "restart", "pause", "slow-disk", "blackout", "isolation", "hand-over"];
const FAULTS_OF_ONE_NODE: usize = 5;

/// All that the operator waits for must happen within this time, in spite of the faults.
const WITHIN: Duration = Duration::from_secs(90);
/// Longer than a fault, and than the waits of a statement that changes a role. So the operator does not go on while
/// its last statement may still take effect.
const PATIENCE: Duration = Duration::from_secs(15);

/// The SQLSTATE with which a change of role is refused for good.
const REFUSED: &str = "55000";

/// The folder into which a site writes while it is the primary.
pub fn folder(site: usize) -> &'static str {
    NAMES[site]
}

/// Its URL, as a literal.
pub fn url(site: usize) -> String {
    format!("'s3://bucket/{}?AWS_ACCESS_KEY_ID=id&AWS_SECRET_ACCESS_KEY=key'", folder(site))
}

struct Site {
    cluster: Cluster,
    nodes: usize,
    plan: Plan,
    /// It has no power, and so no other faults.
    is_down: bool,
}

/// The answer to something that the operator has begun.
pub struct Pending<T> {
    what: String,
    answer: oneshot::Receiver<Result<T, String>>,
}

/// The whole simulation.
pub struct Sites<'a> {
    pub shared: Rc<Shared>,
    pub bucket: Bucket,
    sites: Vec<Site>,
    clients: Process,
    is_faulty: bool,
    options: &'a Options,
    journal: Rc<Journal>,
    temp_dir: &'a Path,
    latency_max: Duration,
    rng: Rng,
}

impl<'a> Sites<'a> {
    /// Starts both clusters. Most have one node, because a run with six takes several times as long.
    pub fn new(
        options: &'a Options,
        journal: Rc<Journal>,
        temp_dir: &'a Path,
        rng: &Rng,
    ) -> Result<Sites<'a>, String> {
        let latency_max = world::latency_max(options, rng);
        let mut sites = Sites {
            shared: Rc::default(),
            bucket: Bucket::new(rng.child()),
            sites: Vec::new(),
            clients: Process::new(),
            is_faulty: false,
            options,
            journal,
            temp_dir,
            latency_max,
            rng: rng.child(),
        };
        let drawn = match options.seed % 6 {
            1 => [3, 1],
            4 => [1, 3],
            _ => [1, 1],
        };
        for (at, nodes) in drawn.into_iter().enumerate() {
            let (site, endpoint) = sites.create(at, options.nodes.unwrap_or(nodes) as usize)?;
            sites.sites.push(site);
            sites.shared.endpoints.borrow_mut().push(endpoint);
        }
        Ok(sites)
    }

    fn create(&self, at: usize, nodes: usize) -> Result<(Site, Endpoint), String> {
        let (rng, max_offset) = (&self.rng, self.max_offset());
        let settings = Settings {
            dead_after: Duration::from_secs(300),
            max_offset,
            hibernate_after: Duration::from_millis(50),
            range_limits: Limits::default(),
            cores: 1.0,
            upgrades: false,
            // The checks read the past.
            collects: false,
            slice_keys: if self.options.seed % 5 == 2 { 8 } else { admission::SLICE_KEYS },
            log_bytes_max: self.options.raft_log_bytes,
            has_regions: false,
        };
        let hosts = NODES.into_iter().chain(["clients"]).collect();
        let network = Network::new(hosts, self.latency_max, rng.child());
        let journal = Rc::new(self.journal.of_site(NAMES[at]));
        let temp_dir = self.temp_dir.join(format!("{}-{}", NAMES[at], time::now().as_millis()));
        let mut cluster = Cluster::new(
            network.clone(),
            self.bucket.clone(),
            journal.clone(),
            &temp_dir,
            rng,
            nodes,
            settings,
        );
        // No rule bounds the difference between the clocks of two clusters.
        let site_ahead: i64 = [0, 700_000_000, -700_000_000][rng.below(3) as usize];
        for node in 0..nodes {
            cluster.set_clock(node, site_ahead + clock_jump::ahead(rng, max_offset));
            cluster.start(node);
        }
        let kinds = if nodes == 1 { &FAULTS[..FAULTS_OF_ONE_NODE] } else { &FAULTS[..] };
        let plan = Plan::brief(Dice { rng: rng.child(), count: nodes, max_offset }, self.options, kinds)?;
        Ok((Site { cluster, nodes, plan, is_down: false }, Endpoint { network, nodes, journal }))
    }

    pub fn max_offset(&self) -> Duration {
        Duration::from_millis(self.options.max_offset.unwrap_or(250))
    }

    /// The number of nodes of each site.
    pub fn sizes(&self) -> Vec<usize> {
        self.sites.iter().map(|site| site.nodes).collect()
    }

    /// Puts an empty cluster in the place of a site's cluster.
    pub fn replace(&mut self, at: usize) -> Result<(), String> {
        self.set_down(at, true);
        self.journal.note(NAMES[at], "── gets a new cluster");
        let (site, endpoint) = self.create(at, self.sites[at].nodes)?;
        self.sites[at] = site;
        self.shared.endpoints.borrow_mut()[at] = endpoint;
        Ok(())
    }

    /// Cuts the power of all machines of a site, or brings it back.
    pub fn set_down(&mut self, at: usize, is_down: bool) {
        let site = &mut self.sites[at];
        site.plan.end_all(&mut site.cluster);
        site.is_down = is_down;
        for node in 0..site.nodes {
            if is_down { site.cluster.cut_power(node) } else { site.cluster.start(node) }
        }
    }

    /// Starts or ends the faults of both sites and of the store.
    pub fn set_faulty(&mut self, is_faulty: bool) {
        self.is_faulty = is_faulty;
        self.bucket.set_faulty(is_faulty);
        for site in &mut self.sites {
            site.plan.end_all(&mut site.cluster);
        }
    }

    pub fn start_clients(&mut self) {
        let clients =
            [("c1", Work::Transfer), ("c2", Work::Transfer), ("ddl", Work::Migrate), ("read", Work::Compare)];
        self.shared.working.set(clients.len());
        for (name, work) in clients {
            self.clients.spawn(self.shared.clone().work(name, work, self.rng.child()));
        }
    }

    pub fn stop_clients(&mut self) -> Result<(), String> {
        self.shared.is_stopping.set(true);
        self.run_until("the clients", |sites| (sites.shared.working.get() == 0).then_some(()))
    }

    /// J2: each key of a site belongs to a table or to dropped data, and no job has left a reservation.
    pub fn check_leftovers(&mut self, at: usize) -> Result<(), String> {
        let leftovers = self.sites[at].cluster.leftovers.clone();
        leftovers.ask();
        let waited = self.run_until("the end of all jobs", |_| leftovers.check().ok());
        waited.map_err(|why| format!("{why}: {}", leftovers.check().err().unwrap_or_default()))
    }

    /// Begins to repeat some work in new sessions until it succeeds.
    pub fn begin<T: 'static>(
        &self,
        at: usize,
        node: Option<Host>,
        what: &str,
        work: impl AsyncFn(&Session) -> Result<T, Failure> + 'static,
    ) -> Pending<T> {
        let (endpoint, rng) = (self.shared.endpoint(at), self.rng.child());
        let (done, answer) = oneshot::channel();
        self.clients.spawn(async move {
            let result = loop {
                let attempt = match endpoint.open("op", node, &rng).await {
                    Ok(session) => work(&session.patient(PATIENCE)).await,
                    Err(failure) => Err(failure),
                };
                match attempt {
                    Ok(value) => break Ok(value),
                    Err(Failure::Wrong(what)) => break Err(what),
                    Err(_) => sleep(RETRY_AFTER).await,
                }
            };
            drop(done.send(result));
        });
        Pending { what: format!("{what} at {}", NAMES[at]), answer }
    }

    pub fn finish<T>(&mut self, pending: Pending<T>) -> Result<T, String> {
        let Pending { what, mut answer } = pending;
        self.run_until(&what, |_| answer.try_recv().ok())?
    }

    /// Begins a statement that changes a role. Its answer is `None` if it is refused for good.
    pub fn begin_change(&self, at: usize, sql: &str) -> Pending<Option<Rows>> {
        let text = sql.to_owned();
        self.begin(at, None, sql, async move |session: &Session| match ask(session, &text, &[]).await {
            Err(Failure::Code(code)) if code == REFUSED => Ok(None),
            answer => answer.map(Some),
        })
    }

    /// The same, to its end.
    pub fn try_change(&mut self, at: usize, sql: &str) -> Result<Option<Rows>, String> {
        let pending = self.begin_change(at, sql);
        self.finish(pending)
    }

    /// Repeats a statement at random nodes until it succeeds.
    pub fn ask(&mut self, at: usize, sql: &str) -> Result<Rows, String> {
        self.ask_at(at, None, sql)
    }

    pub fn ask_at(&mut self, at: usize, node: Option<Host>, sql: &str) -> Result<Rows, String> {
        let text = sql.to_owned();
        // The clock of a node may not have reached the time of a historical read.
        let work = async move |session: &Session| ask(session, &text, &["22023"]).await;
        let pending = self.begin(at, node, sql, work);
        self.finish(pending)
    }

    /// Repeats a query until it has a row.
    pub fn await_row(&mut self, at: usize, sql: &str) -> Result<(), String> {
        let text = sql.to_owned();
        let pending = self.begin(at, None, &format!("a row of {sql}"), async move |session: &Session| {
            while ask(session, &text, &[]).await?.is_empty() {
                sleep(RETRY_AFTER).await;
            }
            Ok(())
        });
        self.finish(pending)
    }

    pub fn status(&mut self, at: usize) -> Result<Status, String> {
        let pending =
            self.begin(at, None, "the status", async |session: &Session| Status::read(session).await);
        self.finish(pending)
    }

    pub fn state(&mut self, at: usize) -> Result<State, String> {
        let work = async |session: &Session| State::read(session, None).await;
        let pending = self.begin(at, None, "the rows", work);
        self.finish(pending)
    }

    pub fn wait(&mut self, length: Duration) -> Result<(), String> {
        let end = time::now() + length;
        self.run_until("time to pass", |_| (time::now() >= end).then_some(()))
    }

    /// Advances the simulation until `look` finds something.
    pub fn run_until<T>(
        &mut self,
        what: &str,
        mut look: impl FnMut(&Self) -> Option<T>,
    ) -> Result<T, String> {
        let until = time::now() + WITHIN;
        loop {
            if let Some(found) = look(self) {
                return Ok(found);
            }
            if time::now() > until {
                return Err(format!("the operator has waited in vain for {what}"));
            }
            self.tick()?;
        }
    }

    fn tick(&mut self) -> Result<(), String> {
        time::advance();
        if time::is_up() {
            return Err("the time is up".to_owned());
        }
        let mut ticked = Ok(());
        for (site, name) in self.sites.iter_mut().zip(NAMES) {
            if self.is_faulty && !site.is_down {
                site.plan.tick(&mut site.cluster);
            }
            site.cluster.network.tick();
            ticked = ticked.and(site.cluster.tick().map_err(|why| format!("at {name}, {why}")));
        }
        self.clients.tick();
        // First, because a panic may be the reason why a node stops.
        if let Some(panic) = panics::first() {
            return Err(format!("a task has panicked: {panic}"));
        }
        ticked?;
        self.shared.wrong.take().map_or(Ok(()), Err)
    }
}
