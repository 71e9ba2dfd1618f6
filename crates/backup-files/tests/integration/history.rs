//! [`History`]: random writes, and their backups.

use std::collections::BTreeMap;
use std::sync::Arc;

use backup_files::{
    ChainKey, Collection, Contents, Entry, Keyring, LayerName, Limits, Manifest, Piece, Result, Sum, Sums,
    Totals,
};
use base::env::{Env, Rng};
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use external_storage::MemoryStore;

pub const OWNER: u64 = 7;
pub const PASSPHRASE: &str = "open sesame";
/// Each value has it.
pub const MARK: &[u8] = b"known row";

pub type State = BTreeMap<Key, Bytes>;

pub struct History {
    pub collection: Collection,
    pub store: MemoryStore,
    /// The state at each timestamp.
    pub states: BTreeMap<Timestamp, State>,
    pub tip: LayerName,
    follows: Vec<LayerName>,
    key: Option<ChainKey>,
    rng: Rng,
    pub scratch: tempfile::TempDir,
}

pub fn at(wall: u64) -> Timestamp {
    Timestamp::new(wall, 0)
}

/// The keys of one of four tables.
pub fn table(number: u8) -> Span {
    Span::prefix(Key::new(vec![3, number]))
}

impl History {
    /// A chain with a full backup.
    pub async fn new(seed: u64, is_encrypted: bool) -> History {
        let (env, store, scratch) = (env(seed), MemoryStore::default(), tempfile::tempdir().unwrap());
        let passphrase = is_encrypted.then(|| PASSPHRASE.to_owned());
        let key = match is_encrypted {
            true => Some(ChainKey::new(&env, PASSPHRASE, Limits::TINY.iterations).await),
            false => None,
        };
        let collection = Collection {
            env,
            store: Arc::new(store.clone()),
            keys: Keyring::of_passphrase(passphrase),
            limits: Limits::TINY,
            scratch_dir: scratch.path().to_owned(),
        };
        let (tip, rng) = (LayerName::first(at(1_000), OWNER, 0), Rng::new(seed));
        let mut history = History {
            collection,
            store,
            states: BTreeMap::new(),
            tip,
            follows: Vec::new(),
            key,
            rng,
            scratch,
        };
        let state = (0..100).map(|_| (history.random_key(), history.random_value())).collect();
        history.states.insert(at(1_000), state);
        history.full().await;
        history
    }

    /// Begins a chain with increments, as the schedule for a standby does.
    pub fn begin_chain_without_full(&mut self) {
        self.tip = LayerName { chain: format!("later-{OWNER:016x}"), ..self.tip.full(0) };
        self.follows.clear();
    }

    fn random_key(&self) -> Key {
        Key::new(vec![3, self.rng.below(4) as u8, self.rng.below(40) as u8])
    }

    fn random_value(&self) -> Bytes {
        [MARK, &self.rng.next_u128().to_le_bytes()].concat().into()
    }

    pub fn state(&self, moment: Timestamp) -> &State {
        self.states.range(..=moment).next_back().unwrap().1
    }

    /// Changes the present state without a trace in any increment.
    pub fn change_unseen(&mut self, span: &Span) {
        let state = self.states.values_mut().next_back().unwrap();
        let key = state.keys().find(|key| span.contains(key.as_bytes())).unwrap().clone();
        state.remove(&key);
    }

    pub async fn full(&mut self) -> LayerName {
        let (name, state) = (self.tip.full(self.rng.next_u64()), self.state(self.tip.end).clone());
        let mut sums = Sums::default();
        for span in (0..4).map(table) {
            let mut sum = Sum::default();
            state.range(span.start.clone()..span.end.clone()).for_each(|(key, value)| sum.add(key, value));
            sums.add(&span, sum);
        }
        let entries = state.into_iter().map(|(key, value)| Entry {
            key,
            commit_ts: Timestamp::ZERO,
            value: Some(value),
        });
        self.write(&name, entries.collect(), Vec::new(), sums, true).await;
        self.follows.push(name.clone());
        if self.states.len() == 1 {
            self.tip = name.clone();
        }
        name
    }

    /// Ten timestamps of writes. `fresh` is written whole.
    pub async fn increment(&mut self, has_history: bool, fresh: Option<Span>) -> LayerName {
        let (start, mut entries) = (self.tip.end, Vec::new());
        let mut state = self.state(start).clone();
        for (key, value) in
            state.iter().filter(|(key, _)| fresh.as_ref().is_some_and(|it| it.contains(key.as_bytes())))
        {
            entries.push(Entry { key: key.clone(), commit_ts: Timestamp::ZERO, value: Some(value.clone()) });
        }
        for commit_ts in (1..=10).map(|step| at(start.wall + step)) {
            let write = |_| (self.random_key(), (self.rng.below(3) > 0).then(|| self.random_value()));
            let writes: BTreeMap<Key, Option<Bytes>> = (0..self.rng.below(6)).map(write).collect();
            for (key, value) in writes {
                match &value {
                    Some(value) => state.insert(key.clone(), value.clone()),
                    None => state.remove(&key),
                };
                entries.push(Entry { key, commit_ts, value });
            }
            self.states.insert(commit_ts, state.clone());
        }
        entries.sort_by(|a, b| (&a.key, b.commit_ts).cmp(&(&b.key, a.commit_ts)));
        if !has_history {
            entries.dedup_by(|older, newer| older.key == newer.key);
        }
        let name = self.tip.increment(at(start.wall + 10), self.rng.next_u64());
        self.write(&name, entries, fresh.into_iter().collect(), Sums::default(), has_history).await;
        (self.tip, self.follows) = (name.clone(), vec![name.clone()]);
        name
    }

    async fn write(
        &self,
        name: &LayerName,
        entries: Vec<Entry>,
        fresh: Vec<Span>,
        sums: Sums,
        has_history: bool,
    ) {
        let middle = table(2).start;
        let mut pieces = Vec::new();
        for span in [Span::new(Key::MIN, middle.clone()), Span::new(middle, Key::MAX)] {
            let mut writer = self.collection.writer(name, pieces.len().to_string(), self.key.clone());
            let mut files = Vec::new();
            for entry in entries.iter().filter(|entry| span.contains(entry.key.as_bytes())) {
                writer.push(entry.clone());
                if writer.is_full() {
                    files.extend(writer.flush().await.unwrap());
                }
            }
            files.extend(writer.flush().await.unwrap());
            pieces.push(Piece { span, files });
        }
        let manifest = Manifest {
            name: name.clone(),
            cluster: 1,
            cluster_version: 6,
            scope: Bytes::new(),
            has_history,
            follows: self.follows.clone(),
            catalog: Vec::new(),
            pieces,
            fresh,
            sums,
            totals: Totals::default(),
            events: Vec::new(),
        };
        self.collection.publish(&manifest, self.key.as_ref()).await.unwrap();
    }

    /// What the collection has of a span at a moment.
    pub async fn read(&self, from: Option<&str>, moment: Option<Timestamp>, span: &Span) -> Result<State> {
        let (path, moment) = self.collection.path(from, moment).await?;
        let layers = self.collection.layers(path).await?;
        let rows = self.collection.merge(&layers, Contents::Data, span, moment).await?.all_rows().await?;
        assert!(rows.is_sorted_by(|a, b| a.0 < b.0));
        Ok(rows.into_iter().collect())
    }
}

struct StoppedClock;

impl base::env::PhysicalClock for StoppedClock {
    fn wall(&self) -> u64 {
        0
    }

    fn monotonic(&self) -> std::time::Duration {
        std::time::Duration::ZERO
    }
}

fn env(seed: u64) -> Env {
    Env::new(Arc::new(StoppedClock), seed, base::env::Blocking::Inline)
}
