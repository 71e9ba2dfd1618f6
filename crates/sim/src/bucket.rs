//! [`Bucket`]: the store behind all `s3://` URLs. It delays requests, refuses them, and loses answers.
//!
//! A write that was sent takes effect even if its node dies or is paused, and also while its node is isolated from the
//! others. So a runner that was replaced goes on writing files.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use base::env::Rng;
use bytes::Bytes;
use external_storage::{Entry, Error, Location, MemoryStore, Store, Stores, check_name, has_content};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::time::sleep;

use crate::time;

/// The text of each failure.
pub const FAILURE: &str = "the simulated bucket has failed";

/// The longest delay of a request, in milliseconds.
const DELAY_MAX: u64 = 3_000;

/// The bucket. Clones share it.
#[derive(Clone)]
pub struct Bucket(Arc<Mutex<State>>);

struct State {
    rng: Rng,
    folders: BTreeMap<String, MemoryStore>,
    /// One of so many writes has a fault. Reads have fewer, because a job makes far more of them.
    one_of: u64,
    is_faulty: bool,
    /// Until then, all requests are refused.
    outage_until: Duration,
    /// Writes that have not arrived, by their time of arrival and their number.
    in_flight: BTreeMap<(Duration, u64), Write>,
    writes: u64,
    /// The folder and the name of each file whose writer was told of a success.
    acknowledged: BTreeSet<(String, String)>,
}

struct Write {
    folder: MemoryStore,
    name: String,
    change: Change,
}

enum Change {
    Put(Bytes),
    Create(Bytes),
    Delete,
}

/// What becomes of a request.
struct Fate {
    /// How long the node waits.
    answered_after: Duration,
    /// When it takes effect, if ever.
    arrives_after: Option<Duration>,
    answer: Result<(), Error>,
}

impl Bucket {
    /// An empty bucket without faults.
    pub fn new(rng: Rng) -> Bucket {
        Bucket(Arc::new(Mutex::new(State {
            one_of: [8, 20, 50][rng.below(3) as usize],
            rng,
            folders: BTreeMap::new(),
            is_faulty: false,
            outage_until: Duration::ZERO,
            in_flight: BTreeMap::new(),
            writes: 0,
            acknowledged: BTreeSet::new(),
        })))
    }

    /// Starts or ends its faults. Writes that are late still arrive.
    pub fn set_faulty(&self, is_faulty: bool) {
        self.0.lock().is_faulty = is_faulty;
    }

    /// Whether a write of this file has ever been answered with a success.
    pub fn has_acknowledged(&self, path: &str, name: &str) -> bool {
        self.0.lock().acknowledged.contains(&(path.to_owned(), name.to_owned()))
    }

    /// The files of a folder as they are now, without delays and faults.
    pub fn folder(&self, path: &str) -> MemoryStore {
        let mut state = self.0.lock();
        while let Some(first) = state.in_flight.first_entry().filter(|first| first.key().0 <= time::now()) {
            first.remove().apply();
        }
        state.folders.entry(path.to_owned()).or_default().clone()
    }
}

impl Stores for Bucket {
    fn open(&self, location: &Location) -> Result<Arc<dyn Store>, Error> {
        match location {
            Location::S3(location) => {
                Ok(Arc::new(Client { bucket: self.clone(), path: location.path.clone() }))
            }
            Location::NodeLocal { .. } | Location::Cloud(_) => {
                Err(Error::Invalid("the bucket has only s3:// URLs".to_owned()))
            }
        }
    }
}

impl State {
    fn draw(&mut self, one_of: u64) -> Fate {
        let (rng, failure) = (&self.rng, Err(Error::Failed(FAILURE.to_owned())));
        let (soon, late) = (Duration::from_millis(rng.below(8)), Duration::from_millis(rng.below(DELAY_MAX)));
        let (answered_after, arrives_after, answer) = if self.is_faulty && time::now() < self.outage_until {
            (soon, None, failure)
        } else if !self.is_faulty || rng.below(one_of) > 0 {
            (soon, Some(soon), Ok(()))
        } else {
            match rng.below(16) {
                0..5 => (soon, None, failure),
                5..8 => (soon, Some(soon), failure),
                8..11 => (soon, Some(late), failure),
                11..14 => (late / 4, Some(late / 4), Ok(())),
                14 => (late, Some(late), Ok(())),
                _ => {
                    self.outage_until = time::now() + late / 2;
                    (soon, None, failure)
                }
            }
        };
        Fate { answered_after, arrives_after, answer }
    }
}

impl Write {
    fn apply(self) {
        let writing = match self.change {
            Change::Put(content) => self.folder.put(&self.name, content),
            Change::Create(content) => self.folder.create(&self.name, content).map(|it| it.map(drop)).boxed(),
            Change::Delete => self.folder.delete(&self.name),
        };
        writing.now_or_never().expect("memory answers at once").expect("the name was checked");
    }
}

/// A folder as a node reaches it.
struct Client {
    bucket: Bucket,
    path: String,
}

impl Client {
    async fn write(&self, name: &str, change: Change) -> Result<(), Error> {
        check_name(name)?;
        let write = Write { folder: self.bucket.folder(&self.path), name: name.to_owned(), change };
        let (fate, key) = {
            let state = &mut *self.bucket.0.lock();
            let fate = state.draw(state.one_of);
            state.writes += 1;
            let key = fate.arrives_after.map(|after| (time::now() + after, state.writes));
            state.in_flight.extend(key.map(|key| (key, write)));
            (fate, key)
        };
        sleep(fate.answered_after).await;
        fate.answer?;
        // Earlier writes arrive first. This one is left only if the timers of the node are ahead of simulated time.
        self.bucket.folder(&self.path);
        let left = key.and_then(|key| self.bucket.0.lock().in_flight.remove(&key));
        left.into_iter().for_each(Write::apply);
        self.bucket.0.lock().acknowledged.insert((self.path.clone(), name.to_owned()));
        Ok(())
    }

    async fn read(&self) -> Result<MemoryStore, Error> {
        let fate = {
            let state = &mut *self.bucket.0.lock();
            state.draw(10 * state.one_of)
        };
        sleep(fate.answered_after).await;
        fate.answer.map(|()| self.bucket.folder(&self.path))
    }
}

impl Store for Client {
    fn put<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.write(name, Change::Put(bytes)))
    }

    fn create<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<bool, Error>> {
        Box::pin(async move {
            self.write(name, Change::Create(bytes.clone())).await?;
            has_content(self, name, &bytes).await
        })
    }

    fn get<'a>(&'a self, name: &'a str, range: Option<Range<u64>>) -> BoxFuture<'a, Result<Bytes, Error>> {
        Box::pin(async move { self.read().await?.get(name, range).await })
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<Entry>, Error>> {
        Box::pin(async move { self.read().await?.list(folder).await })
    }

    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.write(name, Change::Delete))
    }
}
