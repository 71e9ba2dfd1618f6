//! The operations of a [`Txn`] that read ahead (docs/internals/round-trips.md). None of them can fail.

use base::{Key, Span};
use proto::BoxFuture;
use txn::ScanOptions;

use super::Txn;

impl Txn {
    /// Whether reads may go to other nodes, and the cluster version lets them go out together.
    pub fn may_batch_far_reads(&self) -> bool {
        self.inner.is_spread() && self.inner.can_read_ahead()
    }

    /// Whether another node would be asked for one of the keys from `first` up to `end`.
    pub fn is_far(&self, first: &Key, end: &Key) -> bool {
        self.inner.far_ranges(first, end) > 0
    }

    /// See [`txn::Transaction::want_scan`].
    pub fn want_scan(&mut self, span: &Span, options: &ScanOptions) -> bool {
        self.inner.want_scan(span, options)
    }

    /// See [`txn::Transaction::read_ahead`].
    pub fn read_ahead(&mut self) -> BoxFuture<'_, bool> {
        self.inner.read_ahead()
    }
}
