//! [`Fleet`]: any number of nodes without faults, and a client at each of them.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use base::Key;
use base::env::{Blocking, Env, Rng};
use server::placement::Limits;
use server::{Config, Node};
use tokio_postgres::{Client, NoTls};

use crate::bucket::Bucket;
use crate::clock::SimClock;
use crate::cluster::{self, Settings};
use crate::disk::Disk;
use crate::net::{Host, Network, SimNet};
use crate::process::Process;
use crate::webhook::Webhook;
use crate::{panics, time};

/// A run that takes longer, in simulated time, hangs.
const LENGTH_MAX: Duration = Duration::from_secs(300);

/// The nodes, their network and their clients.
pub struct Fleet {
    network: Network,
    processes: Vec<Process>,
    /// The nodes that serve.
    nodes: Rc<RefCell<BTreeMap<Host, Node>>>,
    clients: Process,
    connections: Vec<Rc<Client>>,
}

impl Fleet {
    /// Starts so many nodes, and connects to each.
    pub fn start(count: usize, rng: &Rng, temp_dir: &Path) -> Result<Fleet, String> {
        let names: Vec<&'static str> = (1..=count).map(|number| &*format!("n{number}").leak()).collect();
        let hosts = names.iter().copied().chain(["clients"]).collect();
        let mut fleet = Fleet {
            network: Network::new(hosts, Duration::ZERO, rng.child()),
            processes: Vec::new(),
            nodes: Rc::default(),
            clients: Process::new(),
            connections: Vec::new(),
        };
        for (host, name) in names.iter().enumerate() {
            fleet.add(host, config(&temp_dir.join(name), rng), rng);
            // The first three create the cluster.
            if host == 2 || host + 1 == count {
                while fleet.nodes.borrow().len() <= host {
                    fleet.tick()?;
                }
            }
        }
        let connecting: Vec<_> =
            names.into_iter().map(|name| connect(fleet.network.clone(), count, name)).collect();
        fleet.connections = fleet.finish(futures::future::try_join_all(connecting))?;
        Ok(fleet)
    }

    /// Runs the first list of statements at the first node, the second at the second, and so on, all at the same time.
    pub fn run(&mut self, scripts: Vec<Vec<String>>) -> Result<(), String> {
        let running = self.connections.clone().into_iter().zip(scripts).map(|(client, script)| async move {
            for sql in script {
                client.batch_execute(&sql).await.map_err(|error| format!("{sql}: {error:?}"))?;
            }
            Ok::<(), String>(())
        });
        self.finish(futures::future::try_join_all(running)).map(drop)
    }

    /// Lets time pass.
    pub fn wait(&mut self, length: Duration) -> Result<(), String> {
        let end = time::now() + length;
        while time::now() < end {
            self.tick()?;
        }
        Ok(())
    }

    /// The leaders of the ranges that begin inside of a table, in key order.
    pub fn leaders(&self) -> Vec<Host> {
        let mut leaders: BTreeMap<Key, Host> = BTreeMap::new();
        for (host, node) in self.nodes.borrow().iter() {
            leaders
                .extend(node.store().led().unwrap_or_default().into_iter().map(|span| (span.start, *host)));
        }
        leaders.split_off(&catalog::keys::first_row().next()).into_values().collect()
    }

    /// The metrics of each node, as Prometheus gets them.
    pub fn metrics(&self) -> Vec<String> {
        self.nodes.borrow().values().map(|node| node.sql().metrics.render()).collect()
    }

    fn add(&mut self, host: Host, config: Config, rng: &Rng) {
        let env = Env::new(Arc::new(SimClock::default()), rng.next_u64(), Blocking::Inline)
            .with_net(Arc::new(SimNet { network: self.network.clone(), host }));
        let engines = Disk::new(rng.child()).engines();
        let (process, nodes) = (Process::new(), self.nodes.clone());
        process.spawn(async move {
            match Node::start(env, config, engines, Box::new(|_| Ok(()))).await {
                Ok(node) => drop(nodes.borrow_mut().insert(host, node)),
                Err(error) => panic!("a node cannot start: {error}"),
            }
        });
        self.processes.push(process);
    }

    /// Runs a task of the clients to its end.
    fn finish<T: 'static>(
        &mut self,
        task: impl Future<Output = Result<T, String>> + 'static,
    ) -> Result<T, String> {
        let (done, mut result) = tokio::sync::oneshot::channel();
        self.clients.spawn(async move { drop(done.send(task.await)) });
        loop {
            self.tick()?;
            if let Ok(result) = result.try_recv() {
                return result;
            }
        }
    }

    fn tick(&mut self) -> Result<(), String> {
        time::advance();
        self.network.tick();
        self.processes.iter_mut().for_each(Process::tick);
        self.clients.tick();
        match panics::first() {
            Some(panic) => Err(format!("a task has panicked: {panic}")),
            None if time::is_up() || time::now() > LENGTH_MAX => Err("the run does not end".to_owned()),
            None => Ok(()),
        }
    }
}

async fn connect(network: Network, from: Host, node: &'static str) -> Result<Rc<Client>, String> {
    let stream = network.connect(from, &format!("{node}:5432")).await.map_err(|error| error.to_string())?;
    let mut config = tokio_postgres::Config::new();
    config.user("root").dbname("holdfast");
    let (client, socket) = config.connect_raw(stream, NoTls).await.map_err(|error| format!("{error:?}"))?;
    tokio::task::spawn_local(socket);
    Ok(Rc::new(client))
}

/// Background work has about the pace of a real node, because its calls are counted too.
fn config(temp_dir: &Path, rng: &Rng) -> Config {
    let settings = Settings {
        has_regions: false,
        dead_after: Duration::from_secs(300),
        max_offset: Duration::from_millis(250),
        hibernate_after: Duration::from_secs(5),
        range_limits: Limits::default(),
        cores: 1.0,
        upgrades: false,
        collects: false,
        slice_keys: admission::SLICE_KEYS,
        log_bytes_max: 16 << 20,
    };
    let mut config = cluster::config(temp_dir, settings, &Bucket::new(rng.child()), &Webhook::default());
    config.check_interval = Duration::from_secs(24 * 3600);
    config
}
