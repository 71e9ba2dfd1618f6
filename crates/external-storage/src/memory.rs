//! [`MemoryStore`]: files in memory.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;

use crate::{Entry, Error, Store, check_folder, check_name};

/// A store for tests and the simulator. Clones share the files.
#[derive(Clone, Default)]
pub struct MemoryStore(Arc<Mutex<BTreeMap<String, Bytes>>>);

impl Store for MemoryStore {
    fn put<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            check_name(name)?;
            self.0.lock().insert(name.to_owned(), bytes);
            Ok(())
        })
    }

    fn create<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<bool, Error>> {
        Box::pin(async move {
            check_name(name)?;
            let mut files = self.0.lock();
            Ok(*files.entry(name.to_owned()).or_insert_with(|| bytes.clone()) == bytes)
        })
    }

    fn get<'a>(&'a self, name: &'a str, range: Option<Range<u64>>) -> BoxFuture<'a, Result<Bytes, Error>> {
        Box::pin(async move {
            check_name(name)?;
            let content = self.0.lock().get(name).cloned();
            Ok(crate::slice(&content.ok_or_else(|| Error::NotFound(name.to_owned()))?, range))
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<Entry>, Error>> {
        Box::pin(async move {
            check_folder(folder)?;
            let prefix = if folder.is_empty() { String::new() } else { format!("{folder}/") };
            let files = self.0.lock();
            let below = files.range(prefix.clone()..).take_while(|(name, _)| name.starts_with(&prefix));
            Ok(below
                .map(|(name, content)| Entry { name: name.clone(), bytes: content.len() as u64 })
                .collect())
        })
    }

    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            check_name(name)?;
            self.0.lock().remove(name);
            Ok(())
        })
    }
}
