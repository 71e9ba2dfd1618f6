//! A node splits a range among the system keys. Some of these ranges are merged again. No workload may notice.

use base::Key;
use catalog::{DescriptorId, FIRST_USER_ID, keys};
use proto::{MergeRequest, Request};

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;

struct SystemSplit {
    node: Host,
    at: Key,
    is_mergeable: bool,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    let rng = &dice.rng;
    let at = match rng.below(10) {
        0..3 => keys::whole_catalog().start,
        3 => keys::first_row(),
        4 => keys::advisory_lock(catalog::system::HOLDFAST, false, rng.below(4) as i64),
        5 => keys::sequence(DescriptorId(FIRST_USER_ID + rng.below(8) as u32)),
        // Between two kinds of records of jobs.
        6 => Key::from([keys::jobs().as_bytes(), &[b'a' + rng.below(26) as u8][..]].concat()),
        // Between any two kinds of system keys.
        _ => Key::from(vec![catalog::layout::SYSTEM_PREFIX, b'a', b'b' + rng.below(24) as u8]),
    };
    Box::new(SystemSplit { node: dice.node(), at, is_mergeable: rng.below(3) == 0 })
}

impl Fault for SystemSplit {
    fn parts(&self) -> Vec<(Host, Part)> {
        Vec::new()
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        let (at, is_mergeable) = (self.at.clone(), self.is_mergeable);
        cluster.note(self.node, format_args!("splits the system keys at {at}"));
        cluster.run_at(self.node, move |sql| async move {
            // It fails under other faults.
            if sql.ranges.split_at(at.clone()).await.is_ok() {
                base::sometimes!("the system keys were split");
                drop(
                    sql.coordinator
                        .sender()
                        .send(Request::Merge(MergeRequest::Allow(at, is_mergeable)))
                        .await,
                );
            }
        });
    }

    fn end(&mut self, _cluster: &mut Cluster) {}
}
