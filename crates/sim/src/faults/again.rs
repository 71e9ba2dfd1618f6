//! Makes an outage of a fault that is over in a moment, or that has a schedule of its own.

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Draw, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;
use crate::time;

/// The pause before a fault is repeated.
const PAUSE: Duration = Duration::from_millis(1500);

/// What the outage does when the fault has lasted as long as usual.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Then {
    /// Nothing: the fault stays in its last state.
    Stay,
    /// It ends the fault, whose end does the lasting harm.
    End,
    /// It ends the fault, and begins the same one again.
    Repeat,
}

struct Again {
    then: Then,
    /// Creates the same fault each time, with a schedule that begins at that moment.
    create: Box<dyn Fn() -> Box<dyn Fault>>,
    fault: Box<dyn Fault>,
    length: Duration,
    is_active: bool,
    /// When the fault ends, or begins again.
    next: Duration,
}

pub fn draw(kind: Draw, then: Then, dice: &Dice) -> Box<dyn Fault> {
    let (seed, count, max_offset) = (dice.rng.next_u64(), dice.count, dice.max_offset);
    let create = Box::new(move || kind(&Dice { rng: Rng::new(seed), count, max_offset }));
    let fault = create();
    let length = fault.lasts(&dice.rng);
    Box::new(Again { then, create, fault, length, is_active: false, next: Duration::MAX })
}

impl Fault for Again {
    fn parts(&self) -> Vec<(Host, Part)> {
        self.fault.parts()
    }

    fn victim(&self) -> Host {
        self.fault.victim()
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        self.fault = (self.create)();
        self.fault.begin(cluster);
        self.is_active = true;
        self.next = if self.then == Then::Stay { Duration::MAX } else { time::now() + self.length };
    }

    fn tick(&mut self, cluster: &mut Cluster) {
        match (self.is_active, time::now() >= self.next) {
            (true, false) => self.fault.tick(cluster),
            (true, true) => {
                self.end(cluster);
                self.next = if self.then == Then::Repeat { time::now() + PAUSE } else { Duration::MAX };
            }
            (false, true) => self.begin(cluster),
            (false, false) => {}
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        if std::mem::take(&mut self.is_active) {
            self.fault.end(cluster);
        }
    }

    fn takes_effect_after(&self) -> Duration {
        if self.then == Then::End { self.length } else { Duration::ZERO }
    }
}
