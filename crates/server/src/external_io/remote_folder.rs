//! [`RemoteFolder`]: a store in the `--external-io-dir` of another node.
//!
//! Files travel in pieces, because they share the connection with Raft. [`external_storage::folder`] says why lost and
//! repeated pieces cannot give a wrong file.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use base::env::Env;
use bytes::Bytes;
use external_storage::folder::Upload;
use external_storage::{Entry, Error, Store};
use proto::BoxFuture;
use serde::de::DeserializeOwned;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};

use super::calls::{FolderCall, PIECE_BYTES};
use crate::peers::Peers;
use crate::peers::ask::Ask;
use crate::peers::calls::Call;

/// How long a call is repeated. A broken connection comes back in less, and a new node becomes known.
const RETRY_FOR: Duration = Duration::from_secs(2);
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// For a node whose disk hangs. One call may have to sync a whole file.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);
/// How often a transfer is begun, if the node loses pieces or the file is replaced meanwhile.
const ATTEMPTS: usize = 3;

pub(super) struct RemoteFolder {
    pub env: Env,
    pub peers: Peers,
    pub node: NodeId,
    pub path: String,
    /// One for each piece on its way, shared by all stores of that node. A call that is no longer polled keeps its
    /// permit, so its caller must not wait for another call meanwhile.
    pub permits: Arc<Semaphore>,
}

impl RemoteFolder {
    async fn call<T: DeserializeOwned>(&self, call: Ask<Result<T, Error>, FolderCall>) -> Result<T, Error> {
        let (id, has_piece) = (self.node.0, call.message().has_piece());
        let call = call.inside(|call| Call::Folder(self.path.clone(), call));
        let mut deadline = None;
        loop {
            let calling = async {
                let _permit = if has_piece { self.permits.acquire().await.ok() } else { None };
                self.peers.call_around(self.node, &call).await
            };
            match timeout(ANSWER_WITHIN, calling).await {
                Ok(Ok(answer)) => return answer.map_err(|error| self.located(error)),
                Ok(Err(_)) => {}
                Err(_) => {
                    return Err(Error::Failed(format!("the --external-io-dir of node {id} does not answer")));
                }
            }
            if Instant::now() > *deadline.get_or_insert_with(|| Instant::now() + RETRY_FOR) {
                return Err(match self.peers.members().contains(&self.node) {
                    true => Error::NodeDown(
                        self.node,
                        format!("node {id}, which has the folder, cannot be reached"),
                    ),
                    false => Error::Invalid(format!("nodelocal://{id}: the cluster has no node {id}")),
                });
            }
            sleep(RETRY_AFTER).await;
        }
    }

    /// Says whose disk an error is about.
    fn located(&self, error: Error) -> Error {
        let at = |text: String| format!("node {}: {text}", self.node.0);
        match error {
            Error::Full(text) => Error::Full(at(text)),
            Error::Denied(text) => Error::Denied(at(text)),
            Error::Failed(text) => Error::Failed(at(text)),
            other => other,
        }
    }

    async fn upload(&self, name: &str, content: &Bytes) -> Result<(), Error> {
        let (name, id, whole) = (name.to_owned(), self.env.rng().next_u128(), content.clone());
        let upload = self.env.run_blocking(move || Upload::of(name, id, &whole)).await;
        let mut unfinished = CancelOnDrop { folder: self, upload: Some(upload.clone()) };
        for start in (0..content.len()).step_by(PIECE_BYTES.get()) {
            let piece = content.slice(start..content.len().min(start + PIECE_BYTES.get()));
            self.call(FolderCall::write_piece(upload.clone(), start as u64, piece)).await?;
        }
        self.call(FolderCall::finish_upload(upload)).await?;
        unfinished.upload = None;
        Ok(())
    }

    /// `None` if the file was replaced between two pieces.
    async fn download(&self, name: &str, range: Range<u64>) -> Result<Option<Bytes>, Error> {
        let first = self.call(FolderCall::read_piece(name.to_owned(), range.clone())).await?;
        let Range { start, end } = external_storage::clamp(Some(range), first.version.bytes);
        let mut content = Vec::new();
        // A foreign file may be larger than the memory.
        let reserved = content.try_reserve_exact((end - start) as usize);
        reserved.map_err(|_| Error::Failed(format!("file \"{name}\" is too large")))?;
        content.extend_from_slice(&first.bytes);
        while start + (content.len() as u64) < end {
            let rest = start + content.len() as u64..end;
            let piece = self.call(FolderCall::read_piece(name.to_owned(), rest)).await?;
            if piece.version != first.version || piece.bytes.is_empty() {
                return Ok(None);
            }
            content.extend_from_slice(&piece.bytes);
        }
        Ok(Some(content.into()))
    }
}

impl Store for RemoteFolder {
    fn put<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            if bytes.len() <= PIECE_BYTES.get() {
                return self.call(FolderCall::put(name.to_owned(), bytes)).await;
            }
            let mut attempts = 1;
            loop {
                match self.upload(name, &bytes).await {
                    Err(Error::Failed(_)) if attempts < ATTEMPTS => attempts += 1,
                    done => return done,
                }
            }
        })
    }

    fn create<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<bool, Error>> {
        Box::pin(self.call(FolderCall::create(name.to_owned(), bytes)))
    }

    fn get<'a>(&'a self, name: &'a str, range: Option<Range<u64>>) -> BoxFuture<'a, Result<Bytes, Error>> {
        Box::pin(async move {
            for _ in 0..ATTEMPTS {
                if let Some(content) = self.download(name, range.clone().unwrap_or(0..u64::MAX)).await? {
                    return Ok(content);
                }
            }
            Err(Error::Failed(format!("file \"{name}\" keeps changing while it is read")))
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<Entry>, Error>> {
        Box::pin(async move {
            let mut entries: Vec<Entry> = Vec::new();
            loop {
                let after = entries.last().map(|entry| entry.name.clone()).unwrap_or_default();
                let call = FolderCall::list(folder.to_owned(), after);
                let (page, has_more) = self.call(call).await?;
                entries.extend(page);
                if !has_more {
                    return Ok(entries);
                }
            }
        })
    }

    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.call(FolderCall::delete(name.to_owned())))
    }
}

/// Tells the node to remove the pieces of an upload that has failed or was dropped. If that is lost, the folder removes
/// them when they are old.
struct CancelOnDrop<'a> {
    folder: &'a RemoteFolder,
    upload: Option<Upload>,
}

impl Drop for CancelOnDrop<'_> {
    fn drop(&mut self) {
        let (Some(upload), Ok(_)) = (self.upload.take(), tokio::runtime::Handle::try_current()) else {
            return;
        };
        let RemoteFolder { env, peers, node, path, .. } = self.folder;
        let call = FolderCall::cancel_upload(upload).inside(|call| Call::Folder(path.clone(), call));
        let (peers, node) = (peers.clone(), *node);
        // It needs no owner: `look_up` ends within a second.
        drop(env.spawn("cancel-upload", async move { peers.look_up(node, &call).await }));
    }
}
