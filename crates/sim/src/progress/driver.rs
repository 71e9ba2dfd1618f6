//! [`Driver`]: advances simulated time for the cluster and the clients of the check of progress.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use base::{Key, Span, Timestamp};
use storage::Reader;

use super::leaders::Leaders;
use super::prober::PAUSE;
use crate::cluster::Cluster;
use crate::disk::snapshot_with_blocks;
use crate::faults::Fault;
use crate::net::Host;
use crate::process::Process;
use crate::world::step;
use crate::{invariants, time};

/// How often the other nodes transfer their leaderships at most. They also transfer them to each other.
const TRANSFERS_MAX: usize = 3;
/// How long the start of a fault waits for a commit of the victim.
const INTENT_WITHIN: Duration = Duration::from_secs(2);
/// A move is logged when it is complete, which can be a while after its change of the leader.
const MOVE_LOGGED_WITHIN: Duration = Duration::from_secs(10);

pub struct Driver<'c> {
    pub cluster: &'c mut Cluster,
    nodes: usize,
    clients: Process,
    /// While they must be steady.
    leaders: Option<Leaders>,
}

impl<'c> Driver<'c> {
    pub fn new(cluster: &'c mut Cluster, nodes: usize) -> Driver<'c> {
        Driver { cluster, nodes, clients: Process::new(), leaders: None }
    }

    /// Starts a task of the clients that runs until the end of the check.
    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.clients.spawn(task);
    }

    /// Runs until a task of the clients has ended.
    pub fn run<T: 'static>(
        &mut self,
        mut fault: Option<&mut Box<dyn Fault>>,
        task: impl Future<Output = Result<T, String>> + 'static,
    ) -> Result<T, String> {
        let result: Rc<RefCell<Option<Result<T, String>>>> = Rc::default();
        let slot = result.clone();
        self.clients.spawn(async move {
            let ended = task.await;
            *slot.borrow_mut() = Some(ended);
        });
        loop {
            if let Some(fault) = &mut fault {
                fault.tick(self.cluster);
            }
            step(self.cluster, &mut self.clients)?;
            if let Some(leaders) = &mut self.leaders {
                leaders.note(self.cluster, self.nodes)?;
            }
            if let Some(ended) = result.take() {
                return ended;
            }
        }
    }

    /// [`Driver::run`] that also fails if the leader of a range changes too often. The victim must serve.
    pub fn run_with_steady_leaders<T: 'static>(
        &mut self,
        fault: &mut Box<dyn Fault>,
        task: impl Future<Output = Result<T, String>> + 'static,
    ) -> Result<T, String> {
        let victim = fault.victim();
        let since = self.cluster.store(victim).ok_or("the victim does not serve")?.wall_time();
        self.leaders = Some(Leaders::default());
        let done = self.run(Some(fault), task)?;
        if let Some(leaders) = self.leaders.take().filter(Leaders::need_moves) {
            self.run(Some(fault), async {
                tokio::time::sleep(MOVE_LOGGED_WITHIN).await;
                Ok(())
            })?;
            let (sender, log) = tokio::sync::oneshot::channel();
            self.cluster.run_at(victim, |sql| async move { drop(sender.send(sql.ranges.events().await)) });
            let reading = async { log.await.map_err(|_| "the range log cannot be read".to_owned()) };
            let mut events = self.run(Some(fault), reading)?;
            events.retain(|event| event.at >= since);
            leaders.explain(&events)?;
        }
        Ok(done)
    }

    /// Waits for the repairs after earlier faults. Until then, the victim could take the quorum of a range with it.
    pub fn wait_until_whole(&mut self) -> Result<(), String> {
        let until = time::now() + invariants::WHOLE_WITHIN;
        while let Err(why) = invariants::stored_thrice(&self.cluster.disks()) {
            if time::now() > until {
                return Err(why);
            }
            self.wait(PAUSE)?;
        }
        Ok(())
    }

    /// Lets the victim lead some ranges, and mostly the first one.
    pub fn gather_leaderships(&mut self, victim: Host) -> Result<(), String> {
        for _ in 0..TRANSFERS_MAX {
            for node in (0..self.nodes).filter(|node| *node != victim) {
                self.cluster.transfer_leaderships(node);
                self.wait(PAUSE)?;
            }
            let led = self.cluster.store(victim).and_then(|store| store.led().ok()).unwrap_or_default();
            if led.first().is_some_and(|span| span.start == Key::MIN) {
                break;
            }
        }
        Ok(())
    }

    /// Waits for the moment in which a commit of the victim has just been prepared.
    pub fn wait_for_intent(&mut self, victim: Host) -> Result<(), String> {
        let until = time::now() + INTENT_WITHIN;
        let mut had_intent = true;
        while time::now() < until {
            let has_intent = self.has_intent(victim).unwrap_or(false);
            if has_intent && !had_intent {
                base::sometimes!("an outage began inside of a commit of its victim");
                break;
            }
            had_intent = has_intent;
            step(self.cluster, &mut self.clients)?;
        }
        Ok(())
    }

    pub fn wait(&mut self, length: Duration) -> Result<(), String> {
        let until = time::now() + length;
        while time::now() < until {
            step(self.cluster, &mut self.clients)?;
        }
        Ok(())
    }

    /// Whether a node has an intent of its own on its disk.
    fn has_intent(&self, node: Host) -> Option<bool> {
        let id = self.cluster.store(node)?.node();
        let mut reader = Reader::new(snapshot_with_blocks(&self.cluster.disk(node).data).ok()?);
        for key in reader.keys_with_intents(&Span::all(), usize::MAX).ok()? {
            let intent = reader.history(key.as_bytes(), Timestamp::MAX).ok()?.intent;
            if intent.is_some_and(|intent| intent.txn.coordinator == id) {
                return Some(true);
            }
        }
        Some(false)
    }
}
