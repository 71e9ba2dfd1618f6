//! After each full backup of the primary, a standby compares its rows with the backups.
//!
//! The standby is made of increments, and the full backup of a scan. So a difference shows a change that was exported or
//! applied wrongly, whichever side has the fault. The sums in the manifest would not do: the standby may have applied
//! several layers together, and never had the state at the end of the full backup. So it compares its present position
//! with that backup and the increments since.

use std::sync::Arc;

use backup_files::{Collection, Contents, Layer, LayerName, SpanCursor, Sum};
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use catalog::backup::{PartKind, Scope, snapshot_of};
use catalog::{Descriptor, KeyOwner, Snapshot, keys};
use jobs::{JobId, NewJob, Outcome, PieceRun, Result, Run, Stage, Worker, decode, encode};
use proto::BoxFuture;
use serde::{Deserialize, Serialize};
use txn::Transaction;

use super::promotion::warning;
use super::record::{Check, Finding, Standby};
use crate::backing_up::name_of;
use crate::error::OrJobError as _;
use crate::reading::PathEnds;
use crate::scan::Scan;
use crate::{STANDBY_CHECK, Service, Shared, spans};

const COMPARING: u8 = 1;

/// The details of the job.
#[derive(Serialize, Deserialize)]
struct Details {
    full: LayerName,
    /// The standby is read at this timestamp, also its position.
    read_ts: Timestamp,
}

/// What the backups have at the position of the standby.
pub struct CheckInput {
    collection: Collection,
    path: Vec<Layer>,
    position: Timestamp,
    descriptors: Vec<(Key, Bytes)>,
    catalog: Snapshot,
    /// Sorted. Without system keys: each cluster has its own statistics, and its own counter of ids.
    spans: Vec<Span>,
}

pub struct CheckWorker(pub Arc<Service>);

impl Worker for CheckWorker {
    fn run<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, Result<Outcome>> {
        Box::pin(async move {
            let (service, details): (_, Details) = (&self.0, decode(job.details())?);
            let input = service.check_input(job.id(), &details).await?;
            if job.stage() < COMPARING {
                let stage =
                    Stage { number: COMPARING, activity: "comparing rows".to_owned(), percent: 0..100 };
                let pieces = spans::pieces_of_files(&input.path, &input.spans, &input.collection.limits);
                job.begin_stage(stage, pieces).await?;
            }
            let mut difference = service.compare_descriptors(&input, details.read_ts).await?;
            for output in job.outputs().await? {
                difference = difference.or(decode::<Option<String>>(&output)?);
            }
            let mut outcome = Outcome::default();
            if difference.is_some() {
                // Only the view has the name of the table, because more roles see jobs and logs.
                let message = "this standby differs from the backups of its primary: see holdfast_standby";
                tracing::error!(job = job.id().0, "{message}");
                outcome.warnings.push(warning(message));
            }
            let finding = Finding { position: input.position, difference };
            let context = (job, Check { full: details.full, job: job.id(), finding: Some(finding) });
            let storing = service.node().durable_jobs.transact(&context, |txn, (job, check)| {
                Box::pin(async move {
                    job.hold_in(txn).await?;
                    check.write(txn)
                })
            });
            storing.await?;
            base::sometimes!("a standby has compared its rows with the backups");
            Ok(outcome)
        })
    }

    fn run_piece<'a>(&'a self, piece: &'a PieceRun) -> BoxFuture<'a, Result<Bytes>> {
        Box::pin(async move {
            let (details, within): (Details, Span) = (decode(piece.details())?, decode(piece.input())?);
            let input = self.0.check_input(piece.job(), &details).await?;
            Ok(encode(&self.0.compare_rows(&input, &within, details.read_ts).await?))
        })
    }

    fn revert<'a>(&'a self, _: &'a Run) -> BoxFuture<'a, Result<()>> {
        Box::pin(async { Ok(()) })
    }
}

impl Service {
    /// Starts the check against a full backup that the position has reached, unless it or a later one was started
    /// before. Returns false if an earlier check must end first.
    pub(super) async fn start_check(&self, full: &LayerName) -> Result<bool> {
        let jobs = &self.node().durable_jobs;
        let context = (self, full);
        let (has_started, is_new) =
            jobs.transact(&context, |txn, (service, full)| Box::pin(service.submit_check(txn, full))).await?;
        if is_new {
            jobs.announce().await;
        }
        Ok(has_started)
    }

    /// Returns whether that check has been started, and whether this transaction starts it.
    async fn submit_check(&self, txn: &mut Transaction, full: &LayerName) -> txn::Result<(bool, bool)> {
        let jobs = &self.node().durable_jobs;
        let last = Check::read(txn).await?;
        if let Some(last) = &last {
            // While a full backup is written, the increments still name the one before, which retention may have deleted.
            if last.full.chain == full.chain && last.full.end >= full.end {
                return Ok((true, false));
            }
            if jobs.status_in(txn, last.job, true).await?.is_some() {
                return Ok((false, false));
            }
        }
        let read_ts = txn.snapshot_ts();
        let job = NewJob {
            kind: STANDBY_CHECK,
            description: format!("comparison of this standby with backup \"{}\"", full.path()),
            details: encode(&Details { full: full.clone(), read_ts }),
            protected: Some(read_ts),
            is_routine: false,
        };
        let job = jobs.submit_in(txn, job, catalog::system::OWNER).await?;
        let finding = last.filter(|last| last.full.chain == full.chain).and_then(|last| last.finding);
        Check { full: full.clone(), job, finding }.write(txn)?;
        Ok((true, true))
    }

    async fn check_input(&self, job: JobId, details: &Details) -> Result<Shared<CheckInput>> {
        let load = async {
            let mut txn = self.node().coordinator.read_at(details.read_ts).await?;
            let standby = Standby::read(&mut txn).await?;
            let following = standby.as_ref().and_then(Standby::following);
            let Some((following, position)) = following.and_then(|it| Some((it, it.position?))) else {
                return Err(super::demotion::changed_role());
            };
            let collection = self.open_with_key(&following.destination, &following.key).await?;
            let path = PathEnds { full: details.full.clone(), at: position }.layers(&collection).await?;
            let merge = collection.merge(&path, Contents::Catalog, &Span::all(), position).await;
            let descriptors = merge.or_job_error()?.all_rows().await.or_job_error()?;
            let catalog = snapshot_of(descriptors.clone())?;
            let parts = Scope::Cluster.contents(&catalog).parts.into_iter();
            let mut spans: Vec<Span> =
                parts.filter(|part| part.kind != PartKind::System).map(|part| part.span).collect();
            spans.sort();
            Ok(CheckInput { collection, path, position, descriptors, catalog, spans })
        };
        self.standby_checks.get(job, Box::pin(load)).await
    }

    /// SB4: descriptors keep their bytes.
    async fn compare_descriptors(&self, input: &CheckInput, read_ts: Timestamp) -> Result<Option<String>> {
        let catalog = self.node().catalog_at(read_ts).await?;
        let lasting = Scope::Cluster.contents(&catalog).descriptors;
        let is_lasting = |key: &Key| keys::descriptor_id(key).is_some_and(|id| lasting.contains(&id));
        let mut scan = Scan::new(self, vec![keys::descriptors()], read_ts).await?;
        let mut found = Vec::new();
        while let Some(rows) = scan.next_rows().await? {
            found.extend(rows.into_iter().filter(|(key, _)| is_lasting(key)));
        }
        Ok((found != input.descriptors).then(|| "the definitions of objects differ".to_owned()))
    }

    /// The first difference within a span, for people.
    async fn compare_rows(
        &self,
        input: &CheckInput,
        within: &Span,
        read_ts: Timestamp,
    ) -> Result<Option<String>> {
        let spans: Vec<Span> = input.spans.iter().filter_map(|span| span.intersect(within)).collect();
        let mut expected = SpanSums::new(&spans);
        let merge = input.collection.merge(&input.path, Contents::Data, within, input.position).await;
        let mut merge = merge.or_job_error()?;
        while let Some(rows) = merge.next_rows().await.or_job_error()? {
            expected.add(&rows);
            admission::yield_point().await;
        }
        let mut found = SpanSums::new(&spans);
        let mut scan = Scan::new(self, spans.clone(), read_ts).await?;
        while let Some(rows) = scan.next_rows().await? {
            found.add(&rows);
        }
        let differing = expected.sums.iter().zip(&found.sums).position(|(a, b)| a != b);
        Ok(differing.map(|at| match table_of(&spans[at], &input.catalog) {
            Some(table) => format!("the rows or an index of table {table} differ"),
            None => "large objects differ".to_owned(),
        }))
    }
}

/// A sum for each of some sorted spans, of keys that come in order.
struct SpanSums<'a> {
    spans: &'a [Span],
    sums: Vec<Sum>,
    cursor: SpanCursor,
}

impl<'a> SpanSums<'a> {
    fn new(spans: &'a [Span]) -> SpanSums<'a> {
        SpanSums { spans, sums: vec![Sum::default(); spans.len()], cursor: SpanCursor::default() }
    }

    fn add(&mut self, rows: &[(Key, Bytes)]) {
        for (key, value) in rows {
            if let Some(at) = self.cursor.find(self.spans, |span| span, key) {
                self.sums[at].add(key, value);
            }
        }
    }
}

/// The full name of the table that has these keys.
fn table_of(span: &Span, catalog: &Snapshot) -> Option<String> {
    let storage = KeyOwner::of(span.start.as_bytes())?.storage;
    let has_keys = |it: &Descriptor| matches!(it, Descriptor::Table(table) if table.storage_id == storage);
    let (id, _) = catalog.descriptors().find(|(_, descriptor)| has_keys(descriptor))?;
    Some(name_of(id, catalog)?.1.join("."))
}

#[cfg(test)]
mod tests {
    use base::encoding::Hex;

    use super::*;

    #[test]
    fn records_keep_their_bytes() {
        let at = |wall| Timestamp::new(wall, 0);
        let full = LayerName { chain: "c".into(), end: at(3), start: None, tag: 4 };
        let finding = Finding { position: at(6), difference: Some("d".into()) };
        let records = [
            encode(&Details { full: full.clone(), read_ts: at(7) }),
            encode(&finding.difference),
            encode(&Check { full, job: JobId(5), finding: Some(finding) }),
        ];
        assert_eq!(
            records.each_ref().map(|bytes| Hex(bytes).to_string()),
            ["010163030000040700", "01010164", "0101630300000405010600010164"]
        );
        assert_eq!(keys::standby_check().as_bytes(), b"\x02aic");
    }
}
