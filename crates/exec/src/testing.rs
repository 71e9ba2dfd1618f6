//! For tests: triggers background work, and gives access to encodings and parsers.

use std::sync::Arc;

use catalog::{SessionCatalog, encoding, keys};
use datum::{Datum, Result};
use exec_state::node::dropped_data::Record;
use exec_state::node::{DigestKey, Node, sequence};
use exec_state::transaction::{garbage, temporary};
use proto::BoxFuture;
use sql::statement::CopyOptions;

use crate::copy::reader::Reader;
use crate::session::replay::digest::Digest;

/// Gives the node a history in memory. Nothing samples it, or ends its intervals.
pub fn keep_history(node: &Node) {
    node.set_history(Arc::new(history::History::in_memory(node.env.clone(), &node.metrics)));
}

/// Deletes dropped rows that are due, once.
pub fn collect_garbage(node: &Arc<Node>) -> BoxFuture<'_, Result<()>> {
    Box::pin(async move {
        temporary::collect(node).await?;
        garbage::collect_dropped_data(node, &mut Default::default()).await.map(|_| ())
    })
}

/// What no job may leave behind: reservations, and keys that belong neither to a table nor to dropped data (J2).
pub fn leftovers(node: &Node) -> BoxFuture<'_, Result<Vec<String>>> {
    Box::pin(async move {
        // Otherwise the load of a node that is gone for good would be found only after minutes.
        node.garbage.notify_one();
        let (mut tx, snapshot) = node.read_now().await?;
        let notes = tx.system_keys().scan_now(keys::all_garbage()).await?;
        let rows = tx.uncounted_scans().scan_now(keys::all_rows()).await?;
        let mut known = Vec::new();
        for (_, note) in &notes {
            known.extend(Record::read(note)?.spans());
        }
        for database in snapshot.databases() {
            known.push(keys::storage_span(snapshot.large_object_storage(database.id)));
            for table in snapshot.tables(database.id) {
                known.extend(table.stored_indexes().flat_map(|index| table.index_spans(index).iter()));
            }
        }
        let stray = rows.iter().find(|(key, _)| !known.iter().any(|span| span.contains(key.as_bytes())));
        let reservations = snapshot.reservations().filter(|it| it.id != catalog::STANDBY);
        let reservations = reservations.map(|it| format!("the reservation {}", it.id.0));
        Ok(reservations.chain(stray.map(|(key, _)| format!("the key {key}"))).collect())
    })
}

/// The latest catalog of the database `holdfast` that the node has loaded.
pub fn catalog(node: &Node, user: &str) -> SessionCatalog {
    let database = catalog::system::HOLDFAST;
    SessionCatalog::new(node.catalog.latest(), database, user, "\"$user\", public", None)
}

/// The kinds of encoded values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stored {
    /// A descriptor.
    Descriptor,
    /// Statistics of a table.
    Statistics,
    /// An entry of the catalog's change log.
    Change,
    /// A counter.
    Counter,
    /// The state of a sequence.
    Sequence,
    /// The processes that hold an advisory lock.
    AdvisoryLock,
    /// The heartbeat of a gateway node.
    Gateway,
    /// A row in the temporary file of a sort.
    SortedRow,
}

/// Decodes a value of this kind and encodes it again.
///
/// # Errors
/// XX001 if the bytes are not valid.
pub fn recode(kind: Stored, bytes: &[u8]) -> Result<Vec<u8>> {
    match kind {
        Stored::Descriptor => encoding::encode(&encoding::decode(bytes)?),
        Stored::Statistics => encoding::encode_statistics(&encoding::decode_statistics(bytes)?),
        Stored::Change => Ok(encoding::encode_change(&encoding::decode_change(bytes)?)),
        Stored::Counter => Ok(keys::encode_u64(keys::decode_u64(bytes)?)),
        Stored::AdvisoryLock => advisory_locks::recode(bytes),
        Stored::Sequence => Ok(sequence::encode(sequence::decode(bytes)?).to_vec()),
        Stored::Gateway => {
            let (process, at) = temporary::decode(bytes)?;
            Ok(temporary::encode(process, at))
        }
        Stored::SortedRow => exec_operators::spill::recode(bytes),
    }
}

/// The rows that COPY FROM reads from these pieces of data, and the error that ended it, if any.
pub fn copy_rows<'a>(
    options: CopyOptions,
    names: &[String],
    pieces: impl Iterator<Item = &'a [u8]>,
) -> (Vec<Vec<Option<Vec<u8>>>>, Result<()>) {
    let mut reader = Reader::new(options, names.len());
    let mut rows = Vec::new();
    let row = |reader: &Reader| reader.fields().map(|field| field.map(<[u8]>::to_vec)).collect();
    let cut = || {
        for piece in pieces {
            reader.push(piece)?;
            while reader.next(false, names)? {
                rows.push(row(&reader));
            }
        }
        while reader.next(true, names)? {
            rows.push(row(&reader));
        }
        Ok(())
    };
    let ended = cut();
    (rows, ended)
}

/// The digest that a replay compares for a result with these rows.
pub fn digest_of_rows(key: DigestKey, rows: &[&[Datum]]) -> u128 {
    let mut digest = Digest::new(key);
    rows.iter().for_each(|row| digest.row(row));
    digest.value()
}
