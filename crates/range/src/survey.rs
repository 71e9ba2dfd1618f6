//! How a leaseholder learns its [dead spans](storage::mvcc::DeadSpans), and keeps them true (Q1, Q2).

use base::Span;
use proto::KvError;

use crate::in_flight::Footprint;
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::proposer::Effect;

impl Core {
    /// Looks for dead spans in a part of the range. It does nothing if that cannot be done at once.
    pub(crate) fn survey(&self, span: &Span) -> Result<(), KvError> {
        let Some(mut survey) = self.dead_spans.survey(span) else { return Ok(()) };
        let group = self.served_span.read().descriptor.clone();
        for keys in group.spans().iter().filter(|keys| keys.overlaps(span)) {
            self.settings.sweep_offers.watch(keys, &self.dead_spans);
        }
        // Q1: a command that is not in flight now is in the snapshot, or cuts the survey when it is evaluated.
        if !planted::on(Bug::DeadSpanMissesInFlight) {
            let Some(keys) = self.in_flight.keys_in(survey.span()) else { return Ok(()) };
            survey.exclude(keys);
        }
        // Before and after the snapshot, as for a read (M4).
        let is_here = || self.check_span([], [survey.span()]).is_ok();
        if !is_here() {
            return Ok(());
        }
        let snapshot = self.engine.snapshot().map_err(|e| e.into_kv(self.id))?;
        // Without a lease, the replica may be being replaced or removed.
        let now = self.clock.last();
        if !is_here() || !self.proposer.lease_covers(now) || self.chain.check().is_err() {
            return Ok(());
        }
        base::sometimes!("a range was surveyed for dead spans");
        let gc_threshold = self.thresholds.lock().gc;
        survey.finish(&*snapshot, gc_threshold, now).map_err(|e| e.into_kv(self.id))
    }

    /// Call it before any other request can see the effect.
    pub(crate) fn cut_dead_spans(&self, effect: &Effect, footprint: &Footprint) {
        self.dead_spans.cut(&effect.writes);
        if effect.split.is_some() {
            // Another range will write these keys, and a merge may bring them back.
            footprint.spans.iter().for_each(|span| self.dead_spans.forget(span));
        }
    }
}
