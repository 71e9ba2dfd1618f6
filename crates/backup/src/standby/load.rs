//! Loads the rows of storage that no descriptor names yet, as sorted blocks. All nodes take pieces of that work.

use backup_files::{Collection, Contents, Layer, SpanCursor};
use base::{Key, Span, Timestamp};
use catalog::{ReservedZone, ShardGroup};
use jobs::{Error, PieceRun, Result, Stage, decode, encode};

use super::follower::{Follower, LOADING};
use super::record::{Load, Standby};
use crate::error::OrJobError as _;
use crate::restoring::writer::Writer;
use crate::{Service, spans};

impl Follower<'_> {
    /// Waits until the stored [`Load`] is done. Its layers are these.
    pub async fn load_rows(
        &self,
        collection: &Collection,
        layers: &[Layer],
        places: &[ReservedZone],
    ) -> Result<()> {
        let Some(load) = &self.load else { return Ok(()) };
        if self.job.stage() != LOADING {
            if !places.is_empty() {
                let places = places.iter().filter_map(ReservedZone::region_place);
                let spans = places.map(|(database, place)| place.span(database)).collect();
                self.service.node().settle_ranges(spans).await?;
            }
            base::sometimes!("a standby loaded rows as blocks");
            let stage = Stage { number: LOADING, activity: "loading rows".to_owned(), percent: 0..100 };
            self.job
                .begin_stage(stage, spans::pieces_of_files(layers, &load.spans, &collection.limits))
                .await?;
        }
        self.job.outputs().await.map(drop)
    }
}

impl Service {
    /// Its checkpoint is the first key that is not written yet.
    pub(super) async fn load_piece(&self, run: &PieceRun) -> Result<()> {
        let reading = self.node().durable_jobs.transact(&(), |txn, ()| {
            Box::pin(async move { Ok((Standby::read(txn).await?, Load::read(txn).await?)) })
        });
        let (Some(Standby::Following(following)), Some(load)) = reading.await? else {
            return Err(Error::Replaced);
        };
        let mut left: Span = decode(run.input())?;
        if let Some(bytes) = run.checkpoint() {
            left.start = decode::<Key>(bytes)?;
        }
        let collection = self.open_with_key(&following.destination, &following.key).await?;
        let layers = collection.layers(load.layers).await.or_job_error()?;
        let mut merge =
            collection.merge(&layers, Contents::Data, &left, Timestamp::MAX).await.or_job_error()?;
        let mut writer = Writer::new(self, run);
        let mut cursor = SpanCursor::default();
        let mut last_span: Option<usize> = None;
        let mut unsaved_bytes = 0;
        while let Some(rows) = merge.next_rows().await.or_job_error()? {
            for row in &rows {
                let Some(at) = cursor.find(&load.spans, |span| span, &row.0) else { continue };
                if let Some(last) = last_span.replace(at).filter(|last| *last != at) {
                    let group = ShardGroup::of_key(&load.spans[last].start);
                    if group.is_none() || group != ShardGroup::of_key(&row.0) {
                        writer.write(&[], true).await?;
                    }
                }
                writer.write(std::slice::from_ref(row), false).await?;
                unsaved_bytes += row.0.as_bytes().len() + row.1.len();
            }
            if let Some((last, _)) = rows.last().filter(|_| unsaved_bytes >= collection.limits.file_bytes) {
                writer.flush().await?;
                run.save(encode(&last.next())).await?;
                unsaved_bytes = 0;
            }
            admission::yield_point().await;
        }
        writer.flush().await
    }
}
