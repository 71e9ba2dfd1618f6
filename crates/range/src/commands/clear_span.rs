//! ClearSpan: removes everything in a span that no statement reads any more, whatever its age: the data of a dropped
//! table, for example. Reads far in the past could still ask for it, and are refused from then on (T8).

use base::Timestamp;
use proto::{ClearSpanRequest, KvError, Response};
use storage::keys::RangeState;
use storage::mvcc::write;

use super::{Evaluation, Write};
use crate::in_flight::Footprint;
use crate::latch::{LatchSet, Mode};
use crate::state::put_threshold;

impl Write for ClearSpanRequest {
    fn latches(&self, set: &mut LatchSet) {
        set.span(&self.span, Mode::Exclusive);
        // T8: this command stores the GC threshold. Another one that has read a lower threshold must not enter the log
        // after it.
        set.whole_range(Mode::Exclusive);
    }

    fn footprint(&self) -> Footprint {
        Footprint { spans: vec![self.span.clone()], bound: Timestamp::ZERO, ..Footprint::default() }
    }

    fn exclusive_until_applied(&self) -> bool {
        true
    }

    fn evaluate(&self, eval: &mut Evaluation<'_>) -> Result<Response, KvError> {
        let found = eval.reader.intents_in(&self.span, None, eval.core.settings.intents_max);
        let intents = found.map_err(|e| eval.error(e))?;
        if !intents.is_empty() {
            // Recovery may still have to find these intents.
            return Err(KvError::Intents(intents));
        }
        let snapshot = eval.reader.snapshot().clone();
        let cleared = write::clear_span(&mut eval.batch, &snapshot, &self.span);
        cleared.map_err(|e| eval.error(e))?;
        base::sometimes!("dropped data were cleared");
        eval.core.raise_gc_threshold(self.read_below)?;
        let (group, threshold) = (eval.group(), eval.core.thresholds.lock().gc);
        put_threshold(&mut eval.batch, group, RangeState::GcThreshold, threshold);
        Ok(Response::Done)
    }
}
