//! [`Scratch`]: a temporary folder for the passes of a merge.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::env::Env;
use external_storage::{Folder, Store};

use crate::encryption::ChainKey;

/// A folder that is removed when this is dropped. Its key exists only in memory.
pub(crate) struct Scratch {
    path: PathBuf,
    pub store: Arc<dyn Store>,
    pub key: ChainKey,
}

impl Scratch {
    /// Nothing is created before the first file.
    pub fn new(env: &Env, within: &Path) -> Scratch {
        let path = within.join(format!("merge-{:016x}", env.rng().next_u64()));
        Scratch { store: Arc::new(Folder::scratch(env.clone(), path.clone())), path, key: ChainKey::random() }
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // What is left goes at the next start of the node.
        drop(std::fs::remove_dir_all(&self.path));
    }
}
