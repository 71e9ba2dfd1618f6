//! The reads of a long query at this node's own replicas, under marks (FR5).

use base::Span;
use futures::future::join_all;
use proto::{Mark, MarkRequest, Marks, RangeDescriptor, ReadOptions, Request, Response};

use super::{Answer, Router};

base::threshold! {
    /// Whether a long query reads the replicas on its own node, also those that do not lead.
    ENABLED: bool = true, Switch "kv.follower_scans.enabled", settable false..=true, pinned false..=true;
    /// The ranges that a query asks for marks at once.
    ASKED_MAX: usize = 64, Count "marks.ranges_at_once", drawn 1..=4;
}

impl Router {
    /// Whether [`Router::read_marked`] is worth a try.
    pub(super) fn wants_mark(&self, range: &RangeDescriptor, read: &ReadOptions) -> bool {
        read.usable_marks().is_some()
            && ENABLED.get()
            && self.0.cache.leaseholder(range.id) != Some(self.0.here)
    }

    /// Answers a read of one range at the follower on this node. `None`: it must go to the leaseholder.
    pub(super) async fn read_marked(&self, range: &RangeDescriptor, request: &Request) -> Option<Answer> {
        let read = request.read_options().filter(|_| is_within(request, &range.span))?;
        let marks = read.usable_marks()?;
        let mark = match marks.get(range, read) {
            Some(mark) => mark,
            None => self.ask_for_mark(range, read, marks).await?,
        };
        let answer = self.0.sender.read_marked(range.id, request.clone(), mark).await;
        if answer.is_none() {
            marks.forget(range);
        }
        answer
    }

    /// See [`proto::KvSender::mark_ranges`].
    pub(super) async fn ask_for_marks(&self, spans: &[Span], read: &ReadOptions) {
        let Some(marks) = read.usable_marks() else { return };
        let mut parts = self.cut(spans, false).await.unwrap_or_default();
        parts.retain(|(range, _)| self.wants_mark(range, read) && marks.get(range, read).is_none());
        for some in parts.chunks(ASKED_MAX.get()) {
            let mut calls = Vec::with_capacity(some.len());
            for (range, _) in some {
                calls.push(self.ask_for_mark(range, read, marks));
            }
            join_all(calls).await;
        }
    }

    /// Nothing here searches for a leaseholder: the read itself does that, if there is no mark.
    async fn ask_for_mark(&self, range: &RangeDescriptor, read: &ReadOptions, marks: &Marks) -> Option<Mark> {
        let (leader, applied) = self.0.sender.mark_source(range.id, read)?;
        if !marks.may_ask(range) || !self.0.view.is_live(leader) {
            return None;
        }
        let asked = ReadOptions { marks: None, ..read.clone() };
        let request = Request::Mark(MarkRequest { span: range.span.clone(), read: asked, applied });
        self.note_destination(leader);
        let answer = {
            let _far = self.far_wait(leader, &request);
            let asking = self.0.sender.send_to(leader, range.id, request);
            tokio::time::timeout(self.0.settings.batch_wait_max, asking).await
        };
        if let Ok(Ok(Response::Mark(mark))) = answer {
            self.0.cache.set_leaseholder(range.id, Some(leader));
            if self.0.sender.await_applied(range.id, mark.applied).await {
                return Some(marks.insert(range, read, mark));
            }
            marks.note_lag();
        }
        marks.give_up(range);
        None
    }
}

/// The mark that the query of this read has for it already.
pub(super) fn known_mark(range: &RangeDescriptor, request: &Request) -> Option<Mark> {
    let read = request.read_options()?;
    read.usable_marks()?.get(range, read).filter(|_| is_within(request, &range.span))
}

/// A request may have keys of all ranges of a Raft group, but a mark covers one range.
fn is_within(request: &Request, span: &Span) -> bool {
    match request {
        Request::Get(get) => get.keys.iter().all(|key| span.contains(key.as_bytes())),
        Request::Scan(scan) => span.contains_span(&scan.span),
        Request::Batch(batch) => {
            batch.keys.iter().all(|key| span.contains(key.as_bytes()))
                && batch.spans().all(|part| span.contains_span(part))
        }
        _ => false,
    }
}
