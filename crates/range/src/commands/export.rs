//! Export: one page of the versions that were committed between two timestamps (B1 to B4, docs/internals/export.md).
//!
//! A page reads one snapshot, in steps (A1). A step takes the *shortcut* if the changed keys are known back to `after`: it
//! looks only at these, and at the keys with intents. Otherwise it scans.
//!
//! With a [`ShardFilter`], the shortcut drops the keys of other indexes, and the scan seeks past them.

use base::{GroupId, Span, Timestamp, TxnId};
use proto::{ExportPosition, ExportRequest, ExportResponse, KvError, Response, ShardFilter};
use storage::mvcc::ExportStep;
use storage::{ReadError, Reader};

use crate::changed_keys::{ChangedKeys, KeyList};
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::promises::Promises;
use crate::read::{Extent, ReadSpec};
use crate::served_span::ServedSpan;
use crate::serving_checker;
use crate::settings::Settings;

/// A seek to the next index of a shard counts as so many keys of a step.
const SEEK_KEYS: usize = 8;

base::threshold! {
    /// A page of an export ends after this many steps even if it is empty. So its answer comes soon, and its snapshot
    /// is short-lived.
    STEPS_MAX: usize = 32, Count "range.export_page_steps", drawn 1..=4;
}

pub(crate) async fn execute(
    core: &Core,
    request: ExportRequest,
    filter: Option<ShardFilter>,
) -> Result<Response, KvError> {
    core.chain.check()?;
    let request = within(request, &core.served_span.read())?;
    let span = request.span();
    let spec = ReadSpec {
        extent: Extent::Spans(std::slice::from_ref(&span)),
        read_ts: request.upto,
        limit: request.upto,
        owner: None,
        oldest_ts: if planted::on(Bug::ExportChecksGcAtEnd) { request.upto } else { request.after },
    };
    let reader = core.reader(core.read_view(&spec).await?);
    core.changed_keys.want(request.after, core.physical_now());
    answer(reader, Some(&core.changed_keys), request, filter.as_ref(), &core.settings, core.id).await
}

/// The part of the request that lies in the range.
///
/// # Errors
/// If its first key does not.
pub(crate) fn within(request: ExportRequest, served_span: &ServedSpan) -> Result<ExportRequest, KvError> {
    let end = request.end.clone().min(served_span.range_at(&request.from.key)?.span.end);
    Ok(ExportRequest { end, ..request })
}

/// The page that begins with `rest`. Nothing can be written at or below its `upto` that the reader does not show (B1).
pub(crate) async fn answer(
    mut reader: Reader,
    changed_keys: Option<&ChangedKeys>,
    mut rest: ExportRequest,
    filter: Option<&ShardFilter>,
    settings: &Settings,
    group: GroupId,
) -> Result<Response, KvError> {
    let (admission, exports) = (&settings.admission, &settings.exports);
    let keys_max = admission.slice_keys();
    rest.bytes_max = rest.bytes_max.min(settings.answer_bytes_max).max(1);
    if rest.after >= rest.upto {
        rest.from = ExportPosition::start_of(rest.end.clone());
    }
    if planted::on(Bug::ExportSkipsOldIntents) {
        let old = old_intents(&reader, &rest).map_err(|e| e.into_kv(group))?;
        reader = reader.passing(&old);
    }
    let (mut versions, mut promises) = (Vec::new(), Promises::default());
    let (mut steps, mut has_scanned) = (0, false);
    while !rest.is_done() && rest.bytes_max > 0 && steps < STEPS_MAX.get() {
        // A job on this node runs the pages of many ranges in its own task, where `turn` does not wait.
        admission::wait_for_slice().await;
        let listed = changed_keys.map(|keys| keys.candidates(&reader, rest.span(), rest.after, keys_max));
        let listed = listed.transpose().map_err(|e| e.into_kv(group))?.flatten();
        has_scanned |= listed.is_none();
        // Not `paced`: a page is too short to become bulk work by itself, and there are many at once.
        let is_bulk =
            steps > 0 || listed.as_ref().is_none_or(|list| list.keys.len() >= admission.bulk_keys());
        // Over keys with few versions, a slice takes a scan a fraction of the time that paced work gets for a permit. On a
        // busy node it would last so long that the changed keys are dropped meanwhile, and the next export would scan too.
        let keys_max = if listed.is_some() { keys_max } else { admission.step_keys_max() };
        let permit = if is_bulk { Some(admission.turn().await) } else { None };
        let stepped = step(&promises.pass(reader.fork(), rest.upto), &rest, filter, listed, keys_max);
        drop(permit);
        match stepped {
            Ok(ExportStep { page, bytes, examined }) => {
                exports.examined.add(examined);
                versions.extend(page.versions);
                (rest.from, rest.bytes_max) = (page.next, rest.bytes_max.saturating_sub(bytes));
                steps += 1;
                tokio::task::yield_now().await;
            }
            Err(ReadError::Intents(intents)) => {
                if promises.ask(settings, &intents, rest.upto).await {
                    base::sometimes!("an export passed an open commit");
                } else if steps == 0 {
                    base::sometimes!("an export met undecided intents");
                    return Err(KvError::Intents(intents));
                } else {
                    // The next page begins with these intents. So the work up to here is not lost.
                    break;
                }
            }
            Err(error) => return Err(error.into_kv(group)),
        }
    }
    let way = if has_scanned { &exports.scans } else { &exports.shortcuts };
    way.inc();
    Ok(Response::Export(ExportResponse { versions, next: rest.from }))
}

fn step(
    reader: &Reader,
    rest: &ExportRequest,
    filter: Option<&ShardFilter>,
    listed: Option<KeyList>,
    keys_max: usize,
) -> Result<ExportStep, ReadError> {
    let Some(KeyList { mut keys, end }) = listed else { return scan(reader, rest, filter, keys_max) };
    if let Some(filter) = filter {
        keys.retain(|key| filter.contains(key));
    }
    let found = reader.export_keys(&ExportRequest { end, ..rest.clone() }, &keys, keys_max)?;
    if serving_checker::is_watching() {
        compare_with_scan(reader, rest, filter, &found.page);
    }
    Ok(found)
}

/// A step that looks at each wanted key.
fn scan(
    reader: &Reader,
    rest: &ExportRequest,
    filter: Option<&ShardFilter>,
    keys_max: usize,
) -> Result<ExportStep, ReadError> {
    let Some(filter) = filter else { return reader.export_span(rest, keys_max) };
    let page = ExportResponse { versions: Vec::new(), next: rest.from.clone() };
    let mut all = ExportStep { page, bytes: 0, examined: 0 };
    let mut keys_left = keys_max;
    while let Some(span) = filter.first_in(&Span::new(all.page.next.key.clone(), rest.end.clone())) {
        // The last page may have ended between two versions of this key.
        let from = if span.start == rest.from.key {
            rest.from.clone()
        } else {
            ExportPosition::start_of(span.start)
        };
        let part = ExportRequest { from, end: span.end, bytes_max: rest.bytes_max - all.bytes, ..*rest };
        let ExportStep { page, bytes, examined } = reader.export_span(&part, keys_left)?;
        keys_left = keys_left.saturating_sub(SEEK_KEYS + page.versions.len().max(examined as usize));
        all.page.versions.extend(page.versions);
        all.page.next = page.next;
        all.bytes += bytes;
        all.examined += examined;
        if all.page.next.key < part.end || keys_left == 0 || all.bytes >= rest.bytes_max {
            return Ok(all);
        }
    }
    all.page.next = ExportPosition::start_of(rest.end.clone());
    Ok(all)
}

/// B4, for the keys that this step of the shortcut has completed.
fn compare_with_scan(
    reader: &Reader,
    rest: &ExportRequest,
    filter: Option<&ShardFilter>,
    page: &ExportResponse,
) {
    let whole = ExportRequest { end: page.next.key.clone(), bytes_max: u64::MAX, ..rest.clone() };
    let listed = &page.versions[..page.versions.partition_point(|version| version.key < whole.end)];
    if !listed.is_empty() {
        base::sometimes!("the shortcut of an export was compared with its scan");
    }
    match scan(reader, &whole, filter, usize::MAX).map(|step| step.page.versions) {
        // The simulator's disks fail.
        Err(ReadError::Engine(_)) => {}
        scanned => base::invariant!(
            scanned.as_deref() == Ok(listed),
            "B4: the shortcut of {whole:?} finds {listed:?}, and the scan {scanned:?}"
        ),
    }
}

/// For [`Bug::ExportSkipsOldIntents`].
fn old_intents(reader: &Reader, request: &ExportRequest) -> storage::Result<Vec<TxnId>> {
    let intents = reader.intents_in(&request.span(), None, usize::MAX)?.into_iter();
    Ok(intents.filter(|(_, intent)| intent.prepare_ts <= request.after).map(|(_, it)| it.txn.id).collect())
}

impl Core {
    /// The time by which changed keys age.
    pub(crate) fn physical_now(&self) -> Timestamp {
        Timestamp::new(self.clock.physical(), 0)
    }
}
