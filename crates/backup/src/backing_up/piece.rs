//! A piece of a backup: reads a span of the cluster, and writes files.

use std::collections::VecDeque;

use backup_files::{Collection, Entry, Piece, SpanCursor, Sum, Sums, Totals};
use base::{Key, Span, Timestamp};
use catalog::backup::{PartKind, Scope};
use catalog::streams::RowNote;
use jobs::{PieceRun, Result, decode, encode};
use proto::ShardFilter;
use serde::{Deserialize, Serialize};
use txn::{ExportOptions, ExportStream};

use super::Details;
use super::events::{TableWrite, Tally};
use crate::error::OrJobError as _;
use crate::scan::Scan;
use crate::{Service, spans};

base::threshold! {
    /// The bytes of rows per second that each node copies into backups, before compression; 0 means no limit.
    RATE: u64 = 0, Bytes "backup.max_rate", settable 0..=1 << 40;
}

base::threshold! {
    /// The most exports of an incremental backup of databases or tables. They may cover other tables, whose changes
    /// are left out.
    EXPORTS_MAX: usize = 32, Count "backup.exports", drawn 1..=4;
}

/// A piece asks the rate limit whenever it has copied this many bytes.
const PACED_BYTES: u64 = 64 << 10;

/// What a piece has written. As a checkpoint, its span ends where the next attempt goes on.
#[derive(Serialize, Deserialize)]
pub struct Output {
    pub piece: Piece,
    pub sums: Sums,
    pub totals: Totals,
    pub transactions: Vec<TableWrite>,
}

impl Service {
    pub(super) async fn write_piece(
        &self,
        run: &PieceRun,
        collection: &Collection,
        details: &Details,
    ) -> Result<Output> {
        let (whole, selection): (Span, _) = (decode(run.input())?, self.selection(run.job(), details).await?);
        let mut output = match run.checkpoint() {
            Some(checkpoint) => decode(checkpoint)?,
            None => Output {
                piece: Piece { span: Span::new(whole.start.clone(), whole.start.clone()), files: Vec::new() },
                sums: Sums::default(),
                totals: Totals::default(),
                transactions: Vec::new(),
            },
        };
        let left = Span::new(output.piece.span.end.clone(), whole.end.clone());
        let within =
            |spans: &[Span]| spans.iter().filter_map(|span| span.intersect(&left)).collect::<Vec<Span>>();
        let exports_max = if details.target.scope == Scope::Cluster { 1 } else { EXPORTS_MAX.get() };
        let changed = if details.layer.is_full() { Vec::new() } else { within(&selection.spans()) };
        let fresh = within(&selection.fresh);
        let mut changes = Changes {
            spans: spans::exports(&changed, exports_max).into(),
            export: None,
            page: VecDeque::new(),
        };
        let mut state =
            State { scan: Scan::new(self, fresh, details.oldest()).await?, page: VecDeque::new() };
        let prefix = format!("{}-{:016x}", run.number(), run.attempt());
        let mut writer = collection.writer(&details.layer, prefix, collection.keys.given().cloned());
        let (mut cursor, mut tally, mut sum) =
            (SpanCursor::default(), Tally::default(), None::<(usize, Sum)>);
        let add_sum = |sums: &mut Sums, sum: Option<(usize, Sum)>| {
            sum.into_iter().for_each(|(part, sum)| sums.add(&selection.parts[part].span, sum));
        };
        let mut last: Option<Key> = None;
        let mut unpaid_bytes = 0;
        loop {
            if changes.page.is_empty() || state.page.is_empty() {
                changes.fill(self, details).await?;
                state.fill().await?;
            }
            // The changes of a key are newer than its state, so they come first.
            let is_change = match (changes.page.front(), state.page.front()) {
                (Some(change), Some(row)) => change.key <= row.key,
                (change, _) => change.is_some(),
            };
            let Some(entry) = (if is_change { &mut changes.page } else { &mut state.page }).pop_front()
            else {
                break;
            };
            let Some(part) = cursor.find(&selection.parts, |part| &part.span, &entry.key) else { continue };
            // The notes for replication slots follow their row. They look like deletions, but never had a value.
            if entry.value.is_none()
                && matches!(selection.parts[part].kind, PartKind::Rows(_))
                && last.as_ref().is_some_and(|row| is_note_of(&entry.key, row))
            {
                continue;
            }
            let is_new_key = last.as_ref() != Some(&entry.key);
            if !is_new_key && !details.target.has_history {
                continue;
            }
            if writer.is_full() {
                output.piece.files.extend(writer.flush().await.or_job_error()?);
                if is_new_key {
                    add_sum(&mut output.sums, sum.take());
                    tally.flush(&mut output.transactions);
                    output.piece.span.end = entry.key.clone();
                    run.save(encode(&output)).await?;
                }
            }
            unpaid_bytes += entry.bytes() as u64;
            if unpaid_bytes >= PACED_BYTES {
                self.backup_rate.pay(std::mem::take(&mut unpaid_bytes), || RATE.get()).await;
            }
            output.totals.bytes += entry.bytes() as u64;
            match selection.parts[part].kind {
                PartKind::Rows(table) => {
                    output.totals.rows += 1;
                    if is_change {
                        tally.add(table, &entry, &mut output.transactions);
                    }
                }
                PartKind::IndexEntries => output.totals.index_entries += 1,
                PartKind::LargeValues | PartKind::LargeObjects | PartKind::System | PartKind::Unpublished => {
                }
            }
            // An index that is given up may be cleared at any time, so no sum of it could be compared.
            let has_sum = details.layer.is_full() && selection.parts[part].kind != PartKind::Unpublished;
            if let (true, Some(value)) = (has_sum, &entry.value) {
                add_sum(&mut output.sums, sum.take_if(|(of, _)| *of != part));
                sum.get_or_insert((part, Sum::default())).1.add(&entry.key, value);
            }
            last = Some(entry.key.clone());
            writer.push(entry);
        }
        output.piece.files.extend(writer.flush().await.or_job_error()?);
        add_sum(&mut output.sums, sum);
        tally.flush(&mut output.transactions);
        output.piece.span = whole;
        Ok(output)
    }
}

fn is_note_of(key: &Key, row: &Key) -> bool {
    RowNote::belongs_to(key, row) && RowNote::decode(key, row).is_ok()
}

/// The versions of some spans in the time of an increment.
struct Changes {
    spans: VecDeque<(Span, Option<ShardFilter>)>,
    export: Option<ExportStream>,
    page: VecDeque<Entry>,
}

impl Changes {
    /// Reads on until it has entries, or has ended.
    async fn fill(&mut self, service: &Service, details: &Details) -> Result<()> {
        while self.page.is_empty() {
            let Some(export) = &mut self.export else {
                let Some((span, filter)) = self.spans.pop_front() else { break };
                let (after, upto, all_versions) =
                    (details.oldest(), details.layer.end, details.target.has_history);
                let options = ExportOptions { span, after, upto, all_versions };
                self.export = Some(service.node().coordinator.export(options).only(filter));
                continue;
            };
            match export.next_page().await? {
                Some(page) => {
                    self.page.extend(page.into_iter().map(|it| Entry {
                        key: it.key,
                        commit_ts: it.commit_ts,
                        value: it.value,
                    }));
                }
                None => self.export = None,
            }
            admission::yield_point().await;
        }
        Ok(())
    }
}

/// The keys and values of the fresh spans.
struct State {
    scan: Scan,
    page: VecDeque<Entry>,
}

impl State {
    /// Reads on until it has entries, or has ended.
    async fn fill(&mut self) -> Result<()> {
        while self.page.is_empty() {
            let Some(rows) = self.scan.next_rows().await? else { break };
            let entry = |(key, value)| Entry { key, commit_ts: Timestamp::ZERO, value: Some(value) };
            self.page.extend(rows.into_iter().map(entry));
        }
        Ok(())
    }
}
