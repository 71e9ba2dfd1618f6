//! `backup`: the files of a backup, as somebody who can write to its store could forge them.
//!
//! The first byte chooses:
//!
//! ```text
//!   f   edits of a valid collection; each begins with the number of the piece that it changes
//!   w   entries that are written and read back; W: with encryption
//!   u   the URL of a store
//! ```
//! [`Forger`] computes lengths and checksums after each edit, so that the edit reaches the parser behind them.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use backup_files::{
    ChainKey, Collection, Contents, Entry, Error, Event, FileRef, Keyring, Layer, LayerName, Limits,
    Manifest, Piece, Result, Sum, Sums, Totals, verify,
};
use base::encoding::Hex;
use base::env::os::OsClock;
use base::env::{Blocking, Env};
use base::{Key, NodeId, Span, Timestamp};
use bytes::Bytes;
use external_storage::{Location, MemoryStore, redact};
use security::sealing::sha256;

use super::input::{apply_edit, parts};
use super::runtime::runtime;

const VALUE: &[u8] = b"v";

/// The stored size, the size before compression, and the hash.
type Section = (usize, usize, [u8; 32]);

/// Runs one input. An error says that it was refused.
pub fn run(data: &[u8]) -> Result<()> {
    match data {
        [b'f', edits @ ..] => runtime().block_on(read_forged(parts(edits))),
        [kind @ (b'w' | b'W'), entries @ ..] => {
            runtime()
                .block_on(write_and_read(parts(entries), *kind == b'W'))
                .expect("what was written can be read");
            Ok(())
        }
        [b'u', url @ ..] => {
            let url = String::from_utf8_lossy(url);
            let _ = redact(&url);
            Location::parse(&url, NodeId(1)).map(drop).map_err(Error::Store)
        }
        _ => Ok(()),
    }
}

fn empty_collection(passphrase: Option<String>) -> Collection {
    Collection {
        env: Env::new(Arc::new(OsClock::new()), 7, Blocking::Inline),
        store: Arc::new(MemoryStore::default()),
        keys: Keyring::of_passphrase(passphrase),
        limits: Limits { block_bytes: 32, file_bytes: 128, ..Limits::TINY },
        // So few layers need no temporary files.
        scratch_dir: std::env::temp_dir(),
    }
}

fn manifest_of(name: &LayerName, catalog: Vec<FileRef>, files: Vec<FileRef>) -> Manifest {
    Manifest {
        name: name.clone(),
        cluster: 1,
        cluster_version: 7,
        scope: Bytes::new(),
        has_history: true,
        follows: Vec::new(),
        catalog,
        pieces: vec![Piece { span: Span::all(), files }],
        fresh: Vec::new(),
        sums: Sums::default(),
        totals: Totals::default(),
        events: vec![Event {
            at: name.end,
            what: "DROP".into(),
            object: vec!["t".into()],
            rows: Some((1, 2)),
        }],
    }
}

fn key_of(byte: u8) -> Key {
    Key::from(vec![byte])
}

/// Each entry is a byte for its time, two for its key, and its value. A time above 127 makes a deletion.
async fn write_and_read(given: Vec<&[u8]>, is_encrypted: bool) -> Result<()> {
    let mut sorted = BTreeMap::new();
    for part in given {
        let [time, first, second, value @ ..] = part else { continue };
        let key = Key::from(vec![3, *first, *second]);
        let commit_ts = Timestamp::new(u64::MAX >> (*time % 64), u32::from(*time));
        let value = (*time < 128).then(|| Bytes::copy_from_slice(value));
        sorted.insert((key.clone(), Reverse(commit_ts)), Entry { key, commit_ts, value });
    }
    let entries: Vec<Entry> = sorted.into_values().collect();
    let collection = empty_collection(is_encrypted.then(|| "secret".to_owned()));
    let key = is_encrypted.then_some(ChainKey::new(&collection.env, "secret", Limits::TINY.iterations).await);
    let name = LayerName::first(Timestamp::new(10, 0), 1, 1);
    let mut writer = collection.writer(&name, "run".to_owned(), key.clone());
    let mut files = Vec::new();
    for entry in &entries {
        writer.push(entry.clone());
        if writer.is_full() {
            files.extend(writer.flush().await?);
        }
    }
    files.extend(writer.flush().await?);
    let manifest = manifest_of(&name, files, Vec::new());
    collection.publish(&manifest, key.as_ref()).await?;
    let layer = collection.layer(&name).await?;
    assert_eq!(layer.manifest, manifest);
    assert_eq!(collection.catalog_versions(&layer).await?, entries);
    Ok(())
}

/// A restore gets its keys in order, and can read whatever `verify` has passed.
async fn read_forged(edits: Vec<&[u8]>) -> Result<()> {
    let collection = empty_collection(None);
    let mut forger = Forger { edits, next_piece: 0, files: Vec::new() };
    forger.collection();
    for (name, bytes) in forger.files {
        collection.store.put(&name, bytes.into()).await?;
    }
    let verified = verify(&collection, None)
        .await
        .and_then(|report| report.problems.into_iter().next().map_or(Ok(()), Err));
    let (path, at) = collection.path(None, None).await?;
    let layers = collection.layers(path).await?;
    for contents in [Contents::Catalog, Contents::Data] {
        if let Err(error) = restore(&collection, &layers, contents, at).await {
            assert!(verified.is_err(), "verify has missed that {error}");
        }
    }
    verified
}

async fn restore(collection: &Collection, layers: &[Layer], contents: Contents, at: Timestamp) -> Result<()> {
    let whole = collection.merge(layers, contents, &Span::all(), at).await?.all_rows().await?;
    assert!(whole.is_sorted_by(|a, b| a.0 < b.0), "the keys are not in order");
    let mut pieced = Vec::new();
    for bounds in [Key::MIN, key_of(b'C'), key_of(b'e'), Key::MAX].windows(2) {
        let span = Span::new(bounds[0].clone(), bounds[1].clone());
        pieced.extend(collection.merge(layers, contents, &span, at).await?.all_rows().await?);
    }
    assert_eq!(pieced, whole, "the rows depend on how a restore is divided");
    Ok(())
}

/// Writes a full backup and an increment in format 1.
struct Forger<'a> {
    edits: Vec<&'a [u8]>,
    next_piece: u8,
    files: Vec<(String, Vec<u8>)>,
}

impl Forger<'_> {
    /// The next piece, after the edits that name it.
    fn piece(&mut self, mut bytes: Vec<u8>) -> Vec<u8> {
        for edit in &self.edits {
            if edit.first().is_some_and(|piece| *piece % 64 == self.next_piece) {
                apply_edit(&mut bytes, &edit[1..]);
            }
        }
        self.next_piece += 1;
        bytes
    }

    fn collection(&mut self) {
        let name = LayerName::first(Timestamp::new(10, 0), 1, 1);
        let catalog = vec![self.file(&name, b"ABC"), self.file(&name, b"DEF")];
        let mut full = manifest_of(&name, catalog, vec![self.file(&name, b"acegikmoq")]);
        let mut sum = Sum::default();
        sum.add(&key_of(b'a'), VALUE);
        full.sums.add(&Span::prefix(key_of(b'a')), sum);
        self.manifest(&full);

        let name = name.increment(Timestamp::new(20, 0), 2);
        let mut increment = manifest_of(&name, Vec::new(), vec![self.file(&name, b"bcd")]);
        increment.follows.push(full.name);
        increment.fresh.push(Span::prefix(key_of(b'g')));
        self.manifest(&increment);

        let mut pointer = self.piece(name.manifest().into_bytes());
        let checksum = format!("\n{}\n", Hex(&sha256(&pointer)));
        pointer.extend(checksum.bytes());
        self.files.push(("LATEST".to_owned(), pointer));
    }

    /// A file with keys of one byte, three in each block.
    fn file(&mut self, layer: &LayerName, keys: &[u8]) -> FileRef {
        let keys = self.piece(keys.to_vec());
        let bounds = |keys: &[u8]| (key_of(*keys.first().unwrap_or(&0)), key_of(*keys.last().unwrap_or(&0)));
        let mut file = Vec::new();
        let mut index = Vec::new();
        for block in keys.chunks(3).take(8) {
            let entries = block.iter().flat_map(|key| [layer.end.wall as u8, 0, 1, 2, *key, VALUE[0]]);
            index.push((self.section(entries.collect(), &mut file), bounds(block)));
        }
        let index = self.section(postcard::to_vec(&index).expect("it has plain types"), &mut file);
        let name = self.files.len().to_string();
        let fields = (&name, file.len(), bounds(&keys), index, None::<u8>);
        let encoded = postcard::to_vec(&fields).expect("it has plain types");
        let file = self.piece(file);
        self.files.push((format!("{}/{name}", layer.folder()), file));
        postcard::from_bytes(&encoded).expect("these are the fields of a file")
    }

    fn section(&mut self, raw: Vec<u8>, file: &mut Vec<u8>) -> Section {
        let raw = self.piece(raw);
        let packed = zstd::bulk::compress(&raw, 1).expect("the output has room");
        file.extend_from_slice(&packed);
        (packed.len(), raw.len(), sha256(&packed))
    }

    fn manifest(&mut self, manifest: &Manifest) {
        let name = String::from_utf8_lossy(&self.piece(manifest.name.manifest().into_bytes())).into_owned();
        let mut body = Vec::new();
        let (_, raw_bytes, _) =
            self.section(postcard::to_vec(manifest).expect("it has plain types"), &mut body);
        let header = postcard::to_vec(&(1_u8, &name, None::<u8>, raw_bytes)).expect("it has plain types");
        let mut file = self.piece([b"HFBACKUP".to_vec(), header, body].concat());
        file.extend(sha256(&file));
        self.files.push((name, file));
    }
}
