//! [`SessionReads`]: what the binder and the optimiser have asked of a session (PC2 and PC3).

use parking_lot::Mutex;

use super::StatementSession;

/// What a plan has asked of its session.
#[derive(Default)]
pub struct SessionReads {
    /// The names and values of settings.
    pub settings: Vec<(String, Option<String>)>,
    /// It has called a function of the session, which may have read anything.
    pub has_called: bool,
    /// The same text may mean something else in the next transaction, or must send its warning again.
    pub is_momentary: bool,
}

impl StatementSession {
    /// Runs `work`, and returns what it has asked of this session.
    pub fn record_reads<T>(&self, work: impl FnOnce() -> T) -> (T, SessionReads) {
        let reads = self.reads.get_or_init(|| Box::new(Mutex::default()));
        let result = work();
        (result, std::mem::take(&mut *reads.lock()))
    }

    /// Notes a read, if a statement is being planned with this session.
    pub(crate) fn note_read(&self, note: impl FnOnce(&mut SessionReads)) {
        if let Some(reads) = self.reads.get() {
            note(&mut reads.lock());
        }
    }
}
