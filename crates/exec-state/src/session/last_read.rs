//! [`LastRead`]: the evidence that `holdfast_last_read()` returns.

use base::read_sources::ReadSources;

use super::SessionShared;

/// The last statement of a session that has read rows from a range.
#[derive(Default)]
pub struct LastRead {
    pub(crate) sources: ReadSources,
    /// The physical clock when it ended, in nanoseconds.
    pub(crate) ended: u64,
}

impl SessionShared {
    /// A statement has read from these sources. The caller gets the earlier ones, to use their memory again.
    pub fn note_read(&self, sources: &mut ReadSources, ended: u64) {
        let mut last = self.last_read.lock();
        std::mem::swap(&mut last.sources, sources);
        last.ended = ended;
    }
}
