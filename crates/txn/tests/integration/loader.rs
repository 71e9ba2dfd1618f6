//! Loads of sorted blocks: ranges, duplicates, lost answers, and senders that come too late (IN1 to IN3, IN6).

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base::{Key, Span, Timestamp, TxnId};
use parking_lot::Mutex;
use proto::{BlockBuilder, BoxFuture, KvError, KvSender, LoadRequest, Request, Response};
use range::{LocalKv, ManualClock};
use txn::{Coordinator, ExistingKeys, ExportOptions, LoadError, LoadOptions, Settings};

use crate::support::{self, begin, get, key};

struct Wire {
    kv: LocalKv,
    loads: AtomicUsize,
    /// The next load gets no answer, and its range is split at this key. `true`: the load arrives.
    fault: Mutex<Option<(Key, bool)>>,
}

impl KvSender for Wire {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            self.loads.fetch_add(usize::from(matches!(request, Request::Load(_))), Ordering::Relaxed);
            let fault = self.fault.lock().take();
            let Some((at, arrives)) = fault else { return self.kv.send(request).await };
            if arrives {
                self.kv.send(request).await?;
            }
            self.kv.split(&at)?;
            Err(KvError::Unknown("lost".into()))
        })
    }
}

struct World {
    wire: Arc<Wire>,
    gateway: Arc<Coordinator>,
}

impl World {
    fn new(splits: &[Key]) -> World {
        let clock = ManualClock::at(1_000_000_000).hybrid(Duration::ZERO);
        let kv = LocalKv::new(clock.clone(), splits, range::Settings::default());
        let wire = Arc::new(Wire { kv: kv.clone(), loads: AtomicUsize::new(0), fault: Mutex::default() });
        World {
            gateway: support::coordinator(1, wire.clone(), Arc::new(kv), clock, Settings::default(), None),
            wire,
        }
    }

    fn now(&self) -> Timestamp {
        self.gateway.clock().now().unwrap()
    }

    /// Each letter is a key.
    async fn load(&self, keys: &str, value: &str, existing: ExistingKeys) -> Result<(), LoadError> {
        let mut loader = self.gateway.loader(LoadOptions { existing, ..LoadOptions::default() });
        for letter in keys.bytes() {
            loader.add(&[letter], value.as_bytes()).await?;
        }
        loader.flush().await.map(drop)
    }

    async fn send(&self, keys: &str, checked_ts: Timestamp) -> Result<Response, KvError> {
        let mut builder = BlockBuilder::default();
        for letter in keys.bytes() {
            builder.add(&[letter], b"late");
        }
        let (block, existing) = (builder.finish().unwrap(), ExistingKeys::Replace);
        let request = LoadRequest { id: TxnId(7), block, existing, checked_ts, deadline: Timestamp::MAX };
        self.wire.send(Request::Load(Box::new(request))).await
    }

    async fn delete(&self, name: &str) {
        let mut txn = begin(&self.gateway);
        txn.delete(key(name)).unwrap();
        txn.commit().await.unwrap();
    }

    /// The key of each version above a timestamp.
    async fn versions(&self, after: Timestamp) -> String {
        let options = ExportOptions { span: Span::all(), after, upto: self.now(), all_versions: true };
        let mut stream = self.gateway.export(options);
        let mut keys = String::new();
        while let Some(page) = stream.next_page().await.unwrap() {
            keys.extend(page.iter().map(|version| char::from(version.key.as_bytes()[0])));
        }
        keys
    }
}

#[tokio::test(start_paused = true)]
async fn in6_each_range_gets_one_block_and_exports_find_it() {
    let world = World::new(&[key("d"), key("m")]);
    let after = world.now();
    assert_eq!(world.versions(after).await, "");
    world.load("bcdexy", "v", ExistingKeys::Refuse).await.unwrap();
    world.delete("a").await;
    world.delete("z").await;
    assert_eq!(world.wire.loads.load(Ordering::Relaxed), 3);
    assert_eq!(world.versions(after).await, "abcdexyz");
}

#[tokio::test(start_paused = true)]
async fn blocks_may_overlap_and_a_duplicate_writes_nothing() {
    let world = World::new(&[]);
    let after = world.now();
    let duplicate = |name: &str| Err(LoadError::Duplicate(key(name)));
    assert_eq!(world.load("bdfce", "1", ExistingKeys::Refuse).await, Ok(()));
    assert_eq!(world.load("adg", "1", ExistingKeys::Refuse).await, duplicate("d"));
    assert_eq!(world.load("adg", "2", ExistingKeys::AcceptEqual).await, duplicate("d"));
    assert_eq!(world.versions(after).await, "bcdef");
    assert_eq!(world.load("xx", "1", ExistingKeys::Refuse).await, duplicate("x"));
    assert_eq!(world.load("ad", "1", ExistingKeys::AcceptEqual).await, Ok(()));
    assert_eq!(world.load("d", "2", ExistingKeys::Replace).await, Ok(()));
    assert_eq!(get(&mut begin(&world.gateway), "d").await, "2");
    world.delete("d").await;
    assert_eq!(world.load("d", "3", ExistingKeys::Refuse).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn in2_a_block_is_written_once_after_a_lost_answer_and_a_split() {
    for arrives in [false, true] {
        let world = World::new(&[]);
        let after = world.now();
        *world.wire.fault.lock() = Some((key("c"), arrives));
        world.load("abcd", "v", ExistingKeys::Refuse).await.unwrap();
        assert_eq!(world.versions(after).await, "abcd");
    }
}

#[tokio::test(start_paused = true)]
async fn in1_in3_a_late_block_moves_above_reads_and_yields_to_writes() {
    let world = World::new(&[]);
    let checked_ts = world.now();
    world.delete("b").await;
    assert!(matches!(world.send("abc", checked_ts).await, Err(KvError::Conflict { .. })));
    let mut reader = begin(&world.gateway);
    assert_eq!(get(&mut reader, "c").await, "");
    let loaded = world.send("ac", checked_ts).await;
    assert!(matches!(loaded, Ok(Response::Committed(at)) if Some(at) > reader.read_ts()), "{loaded:?}");
}

#[tokio::test(start_paused = true)]
async fn a_block_that_is_not_sorted_never_reaches_the_log() {
    let world = World::new(&[]);
    let after = world.now();
    for keys in ["acbd", "abbc", "ca"] {
        assert!(matches!(world.send(keys, after).await, Err(KvError::Corrupt(_))), "{keys}");
    }
    assert_eq!(world.versions(after).await, "");
}

#[tokio::test(start_paused = true)]
async fn a_value_has_the_limit_of_a_row() {
    let mut loader = World::new(&[]).gateway.loader(LoadOptions::default());
    let refused = loader.add(b"a", &vec![0; 101 << 20]).await;
    assert!(matches!(refused, Err(LoadError::Failed(txn::Error::User(error))) if error.code() == "54000"));
}

#[tokio::test(start_paused = true)]
async fn only_a_small_block_goes_on_into_another_shard() {
    fn by_letter(key: &Key) -> Option<Span> {
        key.as_bytes().get(..1).map(|letter| Span::prefix(Key::from(letter)))
    }
    let world = World::new(&[]);
    let mut loader =
        world.gateway.loader(LoadOptions { shard_around: Some(by_letter), ..LoadOptions::default() });
    for (name, bytes) in [("a1", 1 << 20), ("a2", 1), ("b", 1), ("c", 1)] {
        loader.add(name.as_bytes(), &vec![0; bytes]).await.unwrap();
    }
    loader.flush().await.unwrap();
    assert_eq!(world.wire.loads.load(Ordering::Relaxed), 2);
}
