//! [`Memory`]: stored rows and pages of scans that a transaction need not ask for again (RA1, RA2 in
//! docs/internals/read-ahead.md).
//!
//! It has what leaseholders have answered at one snapshot, without the transaction's own writes. It knows nothing of
//! the read set: whoever uses an answer records the read, as after a request. So it may forget anything at any time.
//!
//! An answer of another node stays. One of this node is cheap to get again: only reads ahead put it here, and it goes
//! when it is used.

use std::sync::Arc;

use base::map::{HashMap, HashSet};
use base::memory::{Account, Reservation};
use base::{Key, Span};
use bytes::Bytes;
use datum::Datum;
use datum::wire::Wire as _;
use proto::{BatchPage, LockOptions, LockPurpose, LockStrength, ScanRows};
use smallvec::SmallVec;
use sql_eval::Program;

use crate::read_set::ReadSet;
use crate::scan::{PageRead, examined};
use crate::view::Snapshot;

/// The node's account is charged in steps of this size. The first one is free, so small transactions never touch it.
const STEP_BYTES: u64 = 64 << 10;
/// The cost of an entry, beside its bytes.
const ENTRY_BYTES: u64 = 128;

base::threshold! {
    /// A transaction forgets its older remembered reads when the newer ones have this size. The default holds the
    /// batches of a few joins.
    GENERATION_BYTES: u64 = 8 << 20, Bytes "cache.read_generation_bytes", drawn 256..=(32 << 10);
}

/// A program as it is sent. Equal bytes get equal answers.
pub(crate) type Code = Arc<[u8]>;

/// The answers that hold at one snapshot.
pub(crate) struct Memory {
    pub snapshot: Snapshot,
    /// The young one, and the old one.
    generations: [Generation; 2],
    reservation: Reservation,
    /// Locks that were noted with another number may be gone.
    lock_epoch: u32,
    pub codes: Codes,
}

#[derive(Default)]
struct Generation {
    rows: HashMap<Key, Row>,
    pages: HashMap<Span, SmallVec<Page, 1>>,
    /// The keys, and the starts of the spans, that a batch has refused.
    refused: HashSet<Key>,
    bytes: u64,
}

struct Row {
    value: Option<Bytes>,
    lock: Option<HeldLock>,
    is_kept: bool,
}

#[derive(Clone, Copy)]
struct HeldLock {
    strength: LockStrength,
    is_hold: bool,
    epoch: u32,
}

struct Page {
    code: Option<Code>,
    reverse: bool,
    row_limit: u64,
    answer: BatchPage,
    bytes: u64,
    is_kept: bool,
}

/// Encodes programs. Most calls are for the same one as the last.
#[derive(Default)]
pub(crate) struct Codes(Option<(Arc<Program>, Code)>);

impl Codes {
    pub fn of(&mut self, program: &Arc<Program>) -> Code {
        match &self.0 {
            Some((last, code)) if Arc::ptr_eq(last, program) => code.clone(),
            _ => self.0.insert((program.clone(), Code::from(program.to_bytes()))).1.clone(),
        }
    }
}

impl Memory {
    pub fn new(snapshot: Snapshot, account: &Account) -> Memory {
        let (generations, codes) = Default::default();
        Memory { snapshot, generations, reservation: account.reservation(), lock_epoch: 0, codes }
    }

    fn row(&self, key: &Key) -> Option<&Row> {
        self.generations.iter().find_map(|generation| generation.rows.get(key))
    }

    fn is_refused(&self, key: &Key) -> bool {
        self.generations.iter().any(|generation| generation.refused.contains(key))
    }

    pub fn has_row(&self, key: &Key) -> bool {
        self.row(key).is_some()
    }

    /// Whether a batch could add this key.
    pub fn lacks_row(&self, key: &Key) -> bool {
        !self.has_row(key) && !self.is_refused(key)
    }

    pub fn has_page(&mut self, read: &PageRead) -> bool {
        self.find_page(read).is_some()
    }

    /// Whether a batch could add this page.
    pub fn lacks_page(&mut self, read: &PageRead) -> bool {
        !self.has_page(read) && !self.is_refused(&read.span.start)
    }

    /// The stored value of a key, if it is known. A dry run leaves it here.
    pub fn use_row(&mut self, key: &Key, is_dry_run: bool) -> Option<Option<Bytes>> {
        for generation in &mut self.generations {
            match generation.rows.get(key) {
                None => {}
                Some(row) if row.is_kept || is_dry_run => return Some(row.value.clone()),
                Some(_) => {
                    let row = generation.rows.remove(key)?;
                    generation.bytes = generation.bytes.saturating_sub(row_bytes(key, &row));
                    return Some(row.value);
                }
            }
        }
        None
    }

    /// The same if a request for this lock would change nothing: the row is absent, or the lock is held.
    pub fn locked_row(&self, key: &Key, wanted: LockOptions) -> Option<Option<Bytes>> {
        let row = self.row(key)?;
        let is_enough = |held: HeldLock| {
            held.epoch == self.lock_epoch
                && held.strength >= wanted.strength
                && (!held.is_hold || wanted.purpose == LockPurpose::Hold)
        };
        (row.value.is_none() || row.lock.is_some_and(is_enough)).then(|| row.value.clone())
    }

    /// The same as [`Memory::use_row`] for a page.
    pub fn use_page(&mut self, read: &PageRead, is_dry_run: bool) -> Option<BatchPage> {
        let (age, position) = self.find_page(read)?;
        let generation = &mut self.generations[age];
        let pages = generation.pages.get_mut(&read.span)?;
        if pages[position].is_kept || is_dry_run {
            return Some(pages[position].answer.clone());
        }
        let page = pages.swap_remove(position);
        if pages.is_empty() {
            generation.pages.remove(&read.span);
        }
        generation.bytes = generation.bytes.saturating_sub(page.bytes);
        Some(page.answer)
    }

    /// The generation of the page that this read would get, and its position among those of its span.
    fn find_page(&mut self, read: &PageRead) -> Option<(usize, usize)> {
        for (age, generation) in self.generations.iter().enumerate() {
            let Some(pages) = generation.pages.get(&read.span) else { continue };
            let code = read.sent_program().map(|program| self.codes.of(program));
            if let Some(position) = pages.iter().position(|page| page.answers(read, code.as_ref())) {
                return Some((age, position));
            }
        }
        None
    }

    /// Adds the stored value of a key, and the lock that the transaction has taken on it.
    pub fn add_row(&mut self, key: Key, value: Option<Bytes>, lock: Option<LockOptions>, is_kept: bool) {
        let lock = lock.map(|lock| HeldLock {
            strength: lock.strength,
            is_hold: lock.purpose == LockPurpose::Hold,
            epoch: self.lock_epoch,
        });
        let (row, young) = (Row { value, lock, is_kept }, &mut self.generations[0]);
        let bytes = row_bytes(&key, &row);
        // At one snapshot a key has one value.
        if young.rows.insert(key, row).is_none() {
            young.bytes += bytes;
        }
    }

    pub fn add_page(&mut self, read: PageRead, answer: BatchPage, is_kept: bool) {
        let code = read.sent_program().map(|program| self.codes.of(program));
        // The pages of one batch mostly share their code, but those of different programs do not.
        let own_code = code.as_ref().filter(|code| Arc::strong_count(code) <= 2).map_or(0, |code| code.len());
        let keys = read.span.start.as_bytes().len() + read.span.end.as_bytes().len();
        let bytes = 2 * ENTRY_BYTES + (own_code + keys) as u64 + page_bytes(&answer.rows);
        let page = Page { code, reverse: read.reverse, row_limit: read.row_limit, answer, bytes, is_kept };
        let young = &mut self.generations[0];
        young.bytes += bytes;
        young.pages.entry(read.span).or_default().push(page);
    }

    /// No batch asks again for this key, or for a span that starts there.
    pub fn refuse(&mut self, key: Key) {
        let young = &mut self.generations[0];
        young.bytes += ENTRY_BYTES + key.as_bytes().len() as u64;
        young.refused.insert(key);
    }

    /// Call this before answers are added.
    pub fn make_room(&mut self) {
        if self.generations[0].bytes > GENERATION_BYTES.get() {
            self.generations[1] = std::mem::take(&mut self.generations[0]);
        }
    }

    /// Call this after answers were added. If the node lacks the memory, it forgets all and returns false.
    pub fn charge(&mut self) -> bool {
        let needed = (self.generations[0].bytes + self.generations[1].bytes) / STEP_BYTES * STEP_BYTES;
        let held = self.reservation.bytes();
        if needed < held {
            self.reservation.shrink(held - needed);
        } else if needed > held && self.reservation.grow(needed - held).is_err() {
            self.generations = Default::default();
            self.reservation.clear();
            return false;
        }
        true
    }

    pub fn forget_locks(&mut self) {
        self.lock_epoch += 1;
    }

    /// Keeps only the answers that lie in these spans, which were validated.
    pub fn retain(&mut self, reads: &ReadSet) {
        for Generation { rows, pages, refused, bytes } in &mut self.generations {
            refused.clear();
            rows.retain(|key, _| reads.contains(key));
            pages.retain(|span, pages| {
                pages.retain(|page| reads.covers(&examined(span, page.answer.resume.as_ref(), page.reverse)));
                !pages.is_empty()
            });
            *bytes = rows.iter().map(|(key, row)| row_bytes(key, row)).sum::<u64>()
                + pages.values().flatten().map(|page| page.bytes).sum::<u64>();
        }
        self.charge();
    }
}

impl Page {
    /// Whether a read of its span with this program would get these rows, and examine the same keys.
    fn answers(&self, read: &PageRead, code: Option<&Code>) -> bool {
        let is_below_limit = read.row_limit == 0 || (self.answer.rows.len() as u64) < read.row_limit;
        self.reverse == read.reverse
            && (self.row_limit == read.row_limit || (self.answer.resume.is_none() && is_below_limit))
            && match (&self.code, code) {
                (Some(own), Some(other)) => Arc::ptr_eq(own, other) || own == other,
                (own, other) => own.is_none() && other.is_none(),
            }
    }
}

fn row_bytes(key: &Key, row: &Row) -> u64 {
    ENTRY_BYTES + (key.as_bytes().len() + row.value.as_ref().map_or(0, Bytes::len)) as u64
}

/// The approximate size of the rows of a page.
pub(crate) fn page_bytes(rows: &ScanRows) -> u64 {
    let bytes: usize = match rows {
        ScanRows::Raw(rows) => rows.iter().map(|(key, value)| 64 + key.as_bytes().len() + value.len()).sum(),
        ScanRows::Program(batch) => batch.rows().flatten().map(Datum::memory_size).sum(),
    };
    bytes as u64
}
