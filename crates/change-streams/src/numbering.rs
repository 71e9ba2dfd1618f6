//! [`Numbering`]: gives transactions their positions (N2).

use base::{Timestamp, TxnId};
use catalog::streams::Lsn;

use crate::event::Commit;

/// Changes beyond this number share it. The rest of a cell is kept for commits, which never share one: it has room for
/// two million, in 17 ms.
const CHANGE_NUMBER_MAX: u64 = Lsn::CELL / 4 * 3;

/// So many numbers are left out before a commit. Some clients confirm the position of a message plus its length, which
/// must not pass a commit that they have not got.
const COMMIT_GAP: u64 = 8192;

/// Counts the changes and commits of a cell. It must see each transaction of a cell, in order.
#[derive(Default)]
pub(crate) struct Numbering {
    last: Lsn,
}

impl Numbering {
    /// The positions of the next transaction, which has so many changes.
    pub fn next(&mut self, txn: TxnId, commit_ts: Timestamp, changes: u64) -> Commit {
        let before = self.last.max(Lsn::below(commit_ts));
        let commit_lsn = Lsn(advanced(before, changes + COMMIT_GAP).0 + 1);
        self.last = Lsn(commit_lsn.0 + 1);
        Commit {
            txn,
            commit_ts,
            first_lsn: advanced(before, 1),
            commit_lsn,
            end_lsn: self.last,
            origin: None,
        }
    }

    /// Leaves out numbers, for a planted bug.
    pub fn skip_to(&mut self, lsn: Lsn) {
        self.last = self.last.max(lsn);
    }
}

/// The position so many changes after another.
pub(crate) fn advanced(from: Lsn, changes: u64) -> Lsn {
    Lsn(from.0.saturating_add(changes).min(from.cell().0 + CHANGE_NUMBER_MAX).max(from.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbers(numbering: &mut Numbering, wall: u64, changes: u64) -> [u64; 3] {
        let commit = numbering.next(TxnId(1), Timestamp::new(wall, 0), changes);
        [commit.first_lsn, commit.commit_lsn, commit.end_lsn].map(|lsn| lsn.0 - Lsn(wall).cell().0)
    }

    #[test]
    fn each_cell_counts_from_one() {
        let (numbering, gap) = (&mut Numbering::default(), COMMIT_GAP);
        assert_eq!(numbers(numbering, Lsn::CELL + 9, 2), [1, gap + 3, gap + 4]);
        assert_eq!(numbers(numbering, Lsn::CELL + 9, 1), [gap + 5, 2 * gap + 6, 2 * gap + 7]);
        assert_eq!(numbers(numbering, 2 * Lsn::CELL, 1), [1, COMMIT_GAP + 2, COMMIT_GAP + 3]);
    }

    #[test]
    fn commits_keep_their_own_numbers_in_a_full_cell() {
        let (numbering, max) = (&mut Numbering::default(), CHANGE_NUMBER_MAX);
        assert_eq!(numbers(numbering, Lsn::CELL, 5 * Lsn::CELL), [1, max + 1, max + 2]);
        assert_eq!(numbers(numbering, Lsn::CELL, 7), [max + 2, max + 3, max + 4]);
        assert_eq!(numbers(numbering, 2 * Lsn::CELL, 1), [1, COMMIT_GAP + 2, COMMIT_GAP + 3]);
    }
}
