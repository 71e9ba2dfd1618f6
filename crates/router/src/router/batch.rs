//! Batches: splits one by range, sends one message to each node, and joins the answers.
//!
//! Nobody may need the answers, so nothing here searches for a leaseholder or fails (RA3). If a range cannot answer, its
//! first read is refused, and the others are skipped. The ordinary read of that one then waits for the range, and the
//! next batch asks for the others again.

use std::collections::BTreeMap;

use base::read_sources::ReadSources;
use base::{GroupId, Key, NodeId, Span};
use bytes::Bytes;
use futures::future::join_all;
use proto::{
    BatchAnswer, BatchPage, BatchRequest, BatchResponse, BatchScan, KvError, RangeDescriptor, Request,
    Response, ScanRows,
};

use super::Router;
use crate::source::Seek;

/// How often the reads of a range are sent, if its replicas name another leaseholder.
const TRIES_MAX: usize = 3;

base::threshold! {
    /// The most ranges that one batch of reads asks.
    RANGES_MAX: usize = 128, Count "router.batch_ranges", drawn 1..=4;
    /// The most ranges that a batch asks for one page. A scan with a row limit mostly ends in its first range.
    PAGE_RANGES_MAX: usize = 8, Count "router.page_ranges", drawn 1..=3;
}

/// The reads of a batch that lie in one range.
struct Part {
    range: RangeDescriptor,
    /// The node to ask, if a replica has named it.
    hint: Option<NodeId>,
    /// The follower to ask first, if it is likely to have a replica lease on the keys.
    holder: Option<NodeId>,
    /// Positions among the keys of the batch.
    keys: Vec<usize>,
    /// Positions in [`Answers::pieces`].
    pieces: Vec<usize>,
}

/// What one range has of a span.
struct Piece {
    /// The position of its scan in the batch, and that of its span in the scan.
    of: (usize, usize),
    span: Span,
    answer: BatchAnswer<BatchPage>,
}

/// The answers so far.
struct Answers {
    values: Vec<BatchAnswer<Option<Bytes>>>,
    /// In the order of the spans, and in scan order within each.
    pieces: Vec<Piece>,
    rows: Vec<(GroupId, Key, Option<Bytes>)>,
    is_far: bool,
}

impl Router {
    pub(super) async fn batch(&self, batch: BatchRequest) -> BatchResponse {
        let values = vec![BatchAnswer::Skipped; batch.keys.len()];
        let mut answers = Answers { values, pieces: Vec::new(), rows: Vec::new(), is_far: false };
        let mut parts = Vec::new();
        if let Err(error) = self.divide(&batch, &mut parts, &mut answers.pieces).await {
            tracing::debug!(%error, "a batch is sent in part, since a range was not found");
        }
        for part in &mut parts {
            let key = part.keys.first().map(|position| &batch.keys[*position]);
            let first =
                key.or_else(|| part.pieces.first().map(|position| &answers.pieces[*position].span.start));
            part.holder = first.and_then(|first| self.holder_of(&part.range, first));
        }
        let ranges = parts.len() as u64;
        if batch.read.usable_marks().is_some() {
            parts = Box::pin(self.read_marked_parts(&batch, parts, &mut answers)).await;
        }
        for _ in 0..TRIES_MAX {
            let mut by_node: BTreeMap<NodeId, Vec<Part>> = BTreeMap::new();
            for part in std::mem::take(&mut parts) {
                let node = part
                    .hint
                    .or(part.holder)
                    .or_else(|| self.candidates(&part.range, batch.read.stale_ok).pop());
                by_node.entry(node.unwrap_or(self.0.here)).or_default().push(part);
            }
            let mut calls = Vec::with_capacity(by_node.len());
            for (node, parts) in &by_node {
                let request = |part: &Part| (part.range.id, part.request(&batch, &answers.pieces, ranges));
                calls.push(self.call(*node, parts.iter().map(request).collect()));
            }
            let responses = join_all(calls).await;
            for ((node, sent), responses) in by_node.into_iter().zip(responses) {
                let mut responses = responses.into_iter();
                for part in sent {
                    parts.extend(self.receive(&batch, node, part, responses.next(), &mut answers));
                }
            }
            if parts.is_empty() {
                break;
            }
        }
        parts.iter().for_each(|part| answers.refuse_first(part));
        answers.joined(&batch)
    }

    /// Answers parts at the followers on this node, and returns the others.
    async fn read_marked_parts(
        &self,
        batch: &BatchRequest,
        parts: Vec<Part>,
        answers: &mut Answers,
    ) -> Vec<Part> {
        let ranges = parts.len() as u64;
        let (marked, mut others): (Vec<Part>, Vec<Part>) = parts
            .into_iter()
            .partition(|part| part.holder.is_none() && self.wants_mark(&part.range, &batch.read));
        let request = |part: &Part| Request::Batch(part.request(batch, &answers.pieces, ranges));
        let requests: Vec<Request> = marked.iter().map(request).collect();
        let mut reads = Vec::with_capacity(marked.len());
        for (part, request) in marked.iter().zip(&requests) {
            reads.push(self.read_marked(&part.range, request));
        }
        let responses = join_all(reads).await;
        let here = self.0.here;
        for (part, response) in marked.into_iter().zip(responses) {
            match response {
                Some(Ok(Response::Batch(response))) => {
                    let part = Part { holder: Some(here), ..part };
                    others.extend(self.receive(batch, here, part, Some(Ok(response)), answers));
                }
                _ => others.push(part),
            }
        }
        others
    }

    /// Finds the ranges of the reads. Those that it leaves out stay skipped.
    async fn divide(
        &self,
        batch: &BatchRequest,
        parts: &mut Vec<Part>,
        pieces: &mut Vec<Piece>,
    ) -> Result<(), KvError> {
        for (position, key) in batch.keys.iter().enumerate() {
            if let Some(at) = self.part_at(parts, &Seek::At(key.clone())).await? {
                parts[at].keys.push(position);
            }
        }
        for (number, scan) in batch.scans.iter().enumerate() {
            let ranges_max = if scan.row_limit > 0 { 1 } else { PAGE_RANGES_MAX.get() };
            for (position, whole) in scan.spans.iter().enumerate() {
                let mut left = whole.clone();
                for _ in 0..ranges_max {
                    let seek = match scan.reverse {
                        true => Seek::Before(left.end.clone()),
                        false => Seek::At(left.start.clone()),
                    };
                    let Some(at) = self.part_at(parts, &seek).await? else { break };
                    let Some(span) = left.intersect(&parts[at].range.span) else { break };
                    let rest = behind(&left, &span, scan.reverse);
                    parts[at].pieces.push(pieces.len());
                    pieces.push(Piece { of: (number, position), span, answer: BatchAnswer::Skipped });
                    let Some(rest) = rest else { break };
                    left = rest;
                }
            }
        }
        Ok(())
    }

    /// The position of the part for a range, unless there are too many.
    async fn part_at(&self, parts: &mut Vec<Part>, seek: &Seek) -> Result<Option<usize>, KvError> {
        let known = parts.iter().rposition(|part| seek.finds(&part.range));
        if known.is_some() || parts.len() >= RANGES_MAX.get() {
            return Ok(known);
        }
        let range = self.find(seek, false).await?;
        parts.push(Part { range, hint: None, holder: None, keys: Vec::new(), pieces: Vec::new() });
        Ok(Some(parts.len() - 1))
    }

    /// The responses of the ranges at a node; none if the node does not answer.
    async fn call(
        &self,
        node: NodeId,
        requests: Vec<(GroupId, BatchRequest)>,
    ) -> Vec<Result<BatchResponse, KvError>> {
        if node != self.0.here && !self.0.view.is_live(node) {
            return Vec::new();
        }
        self.note_destination(node);
        let calling = self.0.sender.send_batches(node, requests);
        tokio::time::timeout(self.0.settings.batch_wait_max, calling).await.unwrap_or_default()
    }

    /// Takes the response of a range. Returns the part if another node should get it.
    fn receive(
        &self,
        batch: &BatchRequest,
        node: NodeId,
        part: Part,
        response: Option<Result<BatchResponse, KvError>>,
        answers: &mut Answers,
    ) -> Option<Part> {
        let group = part.range.id;
        match response {
            Some(Ok(BatchResponse { values, pages, rows, .. })) => {
                if !batch.read.stale_ok && part.holder != Some(node) {
                    self.0.cache.set_leaseholder(group, Some(node));
                }
                let note = |key: &Key, group| ReadSources::note(key, batch.read.read_ts, group, node);
                for (position, value) in part.keys.iter().zip(values) {
                    note(&batch.keys[*position], group);
                    answers.values[*position] = value;
                }
                for (position, page) in part.pieces.iter().zip(pages) {
                    note(&answers.pieces[*position].span.start, group);
                    answers.pieces[*position].answer = page;
                }
                rows.iter().for_each(|(group, key, _)| note(key, *group));
                answers.rows.extend(rows);
                answers.is_far |= node != self.0.here;
                return None;
            }
            Some(Err(KvError::NotLeader { hint, .. })) => {
                self.0.cache.set_leaseholder(group, hint);
                if hint.is_some() {
                    return Some(Part { hint, ..part });
                }
            }
            Some(Err(KvError::RangeChanged { newer })) if !newer.is_empty() => self.learn(&part.range, newer),
            _ => {}
        }
        answers.refuse_first(&part);
        None
    }
}

impl Part {
    /// Its request. The ranges of a batch share its limits, down to a sixty-fourth.
    fn request(&self, batch: &BatchRequest, pieces: &[Piece], ranges: u64) -> BatchRequest {
        let share = ranges.clamp(1, 64);
        let scan = |positions: &[usize]| {
            let spans = positions.iter().map(|position| pieces[*position].span.clone()).collect();
            batch.scans[pieces[positions[0]].of.0].over(spans)
        };
        BatchRequest {
            keys: self.keys.iter().map(|position| batch.keys[*position].clone()).collect(),
            scans: self.pieces.chunk_by(|a, b| pieces[*a].of.0 == pieces[*b].of.0).map(scan).collect(),
            bytes_max: batch.bytes_max / share,
            examined_max: batch.examined_max / share,
            read: batch.read.clone(),
        }
    }
}

impl Answers {
    fn refuse_first(&mut self, part: &Part) {
        if let Some(position) = part.keys.first() {
            self.values[*position] = BatchAnswer::Refused;
        }
        if let Some(position) = part.pieces.first() {
            self.pieces[*position].answer = BatchAnswer::Refused;
        }
    }

    fn joined(self, batch: &BatchRequest) -> BatchResponse {
        let mut pieces = self.pieces.into_iter().peekable();
        let mut pages = Vec::with_capacity(pieces.len());
        for (number, scan) in batch.scans.iter().enumerate() {
            for (position, whole) in scan.spans.iter().enumerate() {
                let mut page = PageJoiner { scan, whole, answer: BatchAnswer::Skipped, is_ended: false };
                while let Some(piece) = pieces.next_if(|piece| piece.of == (number, position)) {
                    page.add(piece);
                }
                pages.push(page.answer);
            }
        }
        BatchResponse { values: self.values, pages, rows: self.rows, is_far: self.is_far }
    }
}

/// The page of a span: its pieces up to the first one that is incomplete. With a row limit there is only one.
struct PageJoiner<'a> {
    scan: &'a BatchScan,
    whole: &'a Span,
    answer: BatchAnswer<BatchPage>,
    is_ended: bool,
}

impl PageJoiner<'_> {
    fn add(&mut self, Piece { span, answer, .. }: Piece) {
        if std::mem::replace(&mut self.is_ended, true) {
            return;
        }
        let BatchPage { rows, resume, examined } = match answer {
            BatchAnswer::Clean(page) => page,
            _ if matches!(self.answer, BatchAnswer::Clean(_)) => return,
            other => {
                self.answer = other;
                return;
            }
        };
        let is_complete = resume.is_none();
        let read = match resume {
            None => span,
            Some(left) if self.scan.reverse => Span::new(left.end, span.end),
            Some(left) => Span::new(span.start, left.start),
        };
        let resume = behind(self.whole, &read, self.scan.reverse);
        if let BatchAnswer::Clean(page) = &mut self.answer {
            match (&mut page.rows, rows) {
                (ScanRows::Raw(all), ScanRows::Raw(more)) => all.extend(more),
                (ScanRows::Program(all), ScanRows::Program(more)) if all.width() == more.width() => {
                    all.append(more);
                }
                _ => return,
            }
            page.resume = resume;
            page.examined += examined;
        } else {
            self.answer = BatchAnswer::Clean(BatchPage { rows, resume, examined });
        }
        self.is_ended = !is_complete;
    }
}

/// What a scan of the whole span reads after this part of it.
fn behind(whole: &Span, part: &Span, reverse: bool) -> Option<Span> {
    let (start, end) = if reverse { (&whole.start, &part.start) } else { (&part.end, &whole.end) };
    (start < end).then(|| Span::new(start.clone(), end.clone()))
}
