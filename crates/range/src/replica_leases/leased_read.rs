//! [`LeasedRead`]: what a request reads, if the holder of a replica lease may serve it (FR6).

use base::{Key, Span, Timestamp, TxnId};
use proto::replica_leases::index_prefix;
use proto::{BatchScan, ReadOptions, Request};

use crate::commands::scan::batch::hull;
use crate::planted::{self, Bug};
use crate::read::Extent;
use crate::serving_checker;
use crate::ts_cache::TsCache;

/// The keys of a read or a validation, up to which timestamp they are read, and for whom.
pub struct LeasedRead<'a> {
    pub(super) keys: &'a [Key],
    spans: &'a [Span],
    scans: &'a [BatchScan],
    pub(super) read_ts: Timestamp,
    owner: Option<TxnId>,
}

impl<'a> LeasedRead<'a> {
    /// `None` if only a leaseholder can serve the request.
    pub fn of(request: &'a Request) -> Option<LeasedRead<'a>> {
        let at = |read_ts, owner| LeasedRead { keys: &[], spans: &[], scans: &[], read_ts, owner };
        let passive = |read: &ReadOptions| {
            let owner = read.txn.as_ref().map(|txn| txn.id);
            (read.is_passive() || planted::on(Bug::HolderServesLocks)).then(|| at(read.read_ts, owner))
        };
        Some(match request {
            Request::Get(get) => LeasedRead { keys: &get.keys, ..passive(&get.read)? },
            Request::Scan(scan) => {
                LeasedRead { spans: std::slice::from_ref(&scan.span), ..passive(&scan.read)? }
            }
            Request::Batch(batch) => {
                LeasedRead { keys: &batch.keys, scans: &batch.scans, ..passive(&batch.read)? }
            }
            Request::Validate(reads) => {
                LeasedRead { spans: &reads.spans, ..at(reads.commit_ts, Some(reads.txn.id)) }
            }
            _ => return None,
        })
    }

    /// The read has succeeded. The simulator checks that nothing is written below it.
    pub fn served(&self) {
        serving_checker::read(Extent::Keys(self.keys), self.read_ts, self.owner);
        serving_checker::read(Extent::Spans(self.spans), self.read_ts, self.owner);
        for scan in self.scans {
            serving_checker::read(Extent::Spans(&scan.spans), self.read_ts, self.owner);
        }
    }

    /// Its spans that are not empty.
    pub(super) fn spans(&self) -> impl Iterator<Item = &Span> {
        let of_scans = self.scans.iter().flat_map(|scan| &scan.spans);
        self.spans.iter().chain(of_scans).filter(|span| !span.is_empty())
    }

    /// Calls `count` with the prefix of each index that it reads, once for each run of keys in that index.
    pub(super) fn each_index(&self, mut count: impl FnMut(&[u8])) {
        let mut last = None;
        for prefix in self.keys.iter().chain(self.spans().map(|span| &span.start)).filter_map(index_prefix) {
            if last.replace(prefix) != Some(prefix) {
                count(prefix);
            }
        }
    }

    /// T1. The many spans of a scan get one entry, as at a leaseholder.
    pub(super) fn record_in(&self, cache: &TsCache) {
        let bump = |span: &Span| cache.bump_span(span, self.read_ts, self.owner);
        cache.bump_keys(self.keys, self.read_ts, self.owner);
        self.spans.iter().for_each(bump);
        for scan in self.scans {
            match hull(scan) {
                Some(hull) => bump(&hull),
                None => scan.spans.iter().for_each(bump),
            }
        }
    }
}
