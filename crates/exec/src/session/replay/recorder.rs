//! [`Recorder`]: passes results on to the client's sink, and keeps a digest of them.
//!
//! If a statement is retried after the client has received a part of its results, that part must be the same, and is
//! not sent again:
//!
//! ```text
//!   first run    T D D D D │ conflict
//!   second run   T D D D D │ D D C        before the line: compared, not sent      after it: sent
//! ```

use datum::Error;
use exec_state::basics::api::{ClientGone, Completion, Field, Format, Rows, Severity, Sink};
use exec_state::node::DigestKey;
use proto::BoxFuture;

use super::digest::Digest;

/// The results that an earlier run of the statement has sent.
#[derive(Clone, Copy)]
struct Said {
    units: u64,
    value: u128,
}

/// Passes results on to the client's sink, and keeps a digest of them.
pub(crate) struct Recorder<'s> {
    sink: &'s mut dyn Sink,
    key: DigestKey,
    digest: Digest,
    /// This run must first repeat these results.
    to_repeat: Option<Said>,
    differs: bool,
    /// The transaction has committed, so no digest is needed any more.
    stopped: bool,
}

impl<'s> Recorder<'s> {
    pub fn new(sink: &'s mut dyn Sink, key: DigestKey) -> Recorder<'s> {
        Recorder { sink, key, digest: Digest::new(key), to_repeat: None, differs: false, stopped: false }
    }

    /// For results that are never compared with those of another run.
    pub fn stopped(sink: &'s mut dyn Sink, key: DigestKey) -> Recorder<'s> {
        Recorder { stopped: true, ..Recorder::new(sink, key) }
    }

    /// Whether nothing has been sent to the client.
    pub fn is_silent(&self) -> bool {
        self.digest.units() == 0 && self.to_repeat.is_none()
    }

    /// The statement starts again.
    pub fn restart(&mut self) {
        let digest = std::mem::replace(&mut self.digest, Digest::new(self.key));
        // A run that ended before it had repeated all earlier results has sent nothing itself.
        if self.to_repeat.is_none() && digest.units() > 0 {
            self.to_repeat = Some(Said { units: digest.units(), value: digest.value() });
        }
    }

    /// Whether this run has not yet repeated all results of an earlier one.
    pub fn must_repeat(&self) -> bool {
        self.to_repeat.is_some()
    }

    /// Whether the results of this run differ from those of an earlier one.
    pub fn differs(&self) -> bool {
        self.differs
    }

    /// At the end of the statement: results that were not repeated are a difference.
    pub fn end_repeat(&mut self) -> Result<(), ClientGone> {
        self.differs |= self.to_repeat.is_some();
        if self.differs { Err(ClientGone) } else { Ok(()) }
    }

    /// Whether the results are final: their transaction has committed, or they go to no client.
    pub fn is_stopped(&self) -> bool {
        self.stopped
    }

    /// No digest is needed from now on.
    pub fn stop(&mut self) {
        self.stopped = true;
    }

    /// The digest of everything that was sent, and of the statement's result.
    pub fn finish(mut self, result: &Result<Completion, Error>) -> u128 {
        self.digest.end(result);
        self.digest.value()
    }

    /// Called after each unit. Returns whether to send it.
    fn passes(&mut self) -> Result<bool, ClientGone> {
        let Some(said) = self.to_repeat else { return Ok(true) };
        if self.digest.units() < said.units {
            return Ok(false);
        }
        self.to_repeat = None;
        if self.digest.value() != said.value {
            self.differs = true;
            return Err(ClientGone);
        }
        Ok(false)
    }
}

impl Sink for Recorder<'_> {
    fn fields(&mut self, fields: &[Field], formats: &[Format]) -> Result<(), ClientGone> {
        if !self.stopped {
            self.digest.fields(fields);
            if !self.passes()? {
                return Ok(());
            }
        }
        self.sink.fields(fields, formats)
    }

    fn rows(&mut self, rows: &mut Rows<'_>) -> Result<(), ClientGone> {
        if self.stopped {
            return self.sink.rows(rows);
        }
        while self.must_repeat()
            && let Some(row) = rows.next()
        {
            self.digest.typed_row(row, rows.types, rows.settings);
            self.passes()?;
        }
        let offered = rows.clone();
        let sent = self.sink.rows(rows);
        let taken = offered.len() - rows.len();
        offered.take(taken).for_each(|row| self.digest.typed_row(row, rows.types, rows.settings));
        sent
    }

    fn complete(&mut self, completion: &Completion) {
        self.sink.complete(completion);
    }

    fn notice(&mut self, severity: Severity, notice: &Error) {
        self.digest.notice(severity, notice);
        // Notices are sent when their statement has ended, so an earlier run has sent none.
        self.sink.notice(severity, notice);
    }

    fn tell(&mut self, notice: &Error) {
        self.sink.tell(notice);
    }

    fn parameter(&mut self, name: &str, value: &str) {
        self.sink.parameter(name, value);
    }

    fn notification(&mut self, pid: i32, channel: &str, payload: &str) {
        self.sink.notification(pid, channel, payload);
    }

    fn copy_in(&mut self, binary: bool, columns: usize) -> Result<(), ClientGone> {
        self.digest.copy_begins(b'G', binary, columns);
        if self.passes()? { self.sink.copy_in(binary, columns) } else { Ok(()) }
    }

    fn copy_out(&mut self, binary: bool, columns: usize) -> Result<(), ClientGone> {
        self.digest.copy_begins(b'H', binary, columns);
        if self.passes()? { self.sink.copy_out(binary, columns) } else { Ok(()) }
    }

    fn copy_rows(&mut self, data: &[u8], ends: &[usize]) -> Result<(), ClientGone> {
        let (mut start, mut held) = (0, 0);
        for end in ends {
            self.digest.copied(&data[start..*end]);
            held += usize::from(!self.passes()?);
            start = *end;
        }
        if held == 0 {
            return self.sink.copy_rows(data, ends);
        }
        let from = ends[held - 1];
        let ends: Vec<usize> = ends[held..].iter().map(|end| end - from).collect();
        if ends.is_empty() { Ok(()) } else { self.sink.copy_rows(&data[from..], &ends) }
    }

    fn copy_done(&mut self) -> Result<(), ClientGone> {
        self.digest.copy_done();
        if self.passes()? { self.sink.copy_done() } else { Ok(()) }
    }

    fn is_full(&self) -> bool {
        self.sink.is_full()
    }

    fn flush(&mut self) -> BoxFuture<'_, Result<(), ClientGone>> {
        self.sink.flush()
    }
}

/// Drops the results of a replay.
pub(crate) struct NullSink;

impl Sink for NullSink {
    fn fields(&mut self, _: &[Field], _: &[Format]) -> Result<(), ClientGone> {
        Ok(())
    }

    fn rows(&mut self, rows: &mut Rows<'_>) -> Result<(), ClientGone> {
        rows.for_each(drop);
        Ok(())
    }

    fn complete(&mut self, _: &Completion) {}

    fn notice(&mut self, _: Severity, _: &Error) {}

    fn parameter(&mut self, _: &str, _: &str) {}

    fn notification(&mut self, _: i32, _: &str, _: &str) {}

    fn copy_in(&mut self, _: bool, _: usize) -> Result<(), ClientGone> {
        Ok(())
    }

    fn copy_out(&mut self, _: bool, _: usize) -> Result<(), ClientGone> {
        Ok(())
    }

    fn copy_rows(&mut self, _: &[u8], _: &[usize]) -> Result<(), ClientGone> {
        Ok(())
    }

    fn copy_done(&mut self) -> Result<(), ClientGone> {
        Ok(())
    }
}
