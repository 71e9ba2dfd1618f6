//! [`LastRead`]: the evidence that `holdfast_last_read()` returns.

use base::read_sources::ReadSources;
use datum::datetime::Interval;
use datum::{Datum, Type};

use super::{SessionShared, StatementSession};
use crate::job_rows::int8;
use crate::time::to_numeric;

/// The last statement of a session that has read rows from a range.
#[derive(Default)]
pub struct LastRead {
    sources: ReadSources,
    /// The physical clock when it ended, in nanoseconds.
    ended: u64,
}

impl LastRead {
    /// No row, or one.
    fn rows(&self) -> Datum {
        let (read_ts, replicas) = (self.sources.read_ts(), self.sources.replicas());
        if replicas.is_empty() {
            return Datum::array(Type::Record, Vec::new());
        }
        let micros = (self.ended.saturating_sub(read_ts.wall) / 1000).cast_signed();
        let fields = vec![
            to_numeric(read_ts),
            Datum::Interval(Interval { months: 0, days: 0, micros }),
            Datum::array(Type::Int8, replicas.iter().map(|(range, _)| int8(range.0)).collect()),
            Datum::array(Type::Int8, replicas.iter().map(|(_, node)| int8(node.0)).collect()),
        ];
        let ids = Type::Array(&Type::Int8);
        let row = Datum::record(fields, vec![Type::Numeric, Type::Interval, ids, ids]);
        Datum::array(Type::Record, vec![row])
    }
}

impl SessionShared {
    /// A statement has read from these sources. The caller gets the earlier ones, to use their memory again.
    pub fn note_read(&self, sources: &mut ReadSources, ended: u64) {
        let mut last = self.last_read.lock();
        std::mem::swap(&mut last.sources, sources);
        last.ended = ended;
    }
}

impl StatementSession {
    /// holdfast_last_read(). A replay gets the same rows, although it has read again.
    pub(crate) fn last_read(&self) -> Datum {
        self.recorded.last_read(|| self.shared.last_read.lock().rows())
    }
}
