//! [`NodeStores`]: opens the stores outside of the cluster, for the jobs and statements of this node.
//!
//! ```text
//!   s3://…, gs://…, …  ──► Config::object_stores
//!   nodelocal://me/…   ──► Folder below --external-io-dir
//!   nodelocal://2/…    ──► RemoteFolder ══ FolderCall ══► Folder of node 2
//! ```

mod calls;
mod remote_folder;

use std::collections::BTreeMap;
use std::sync::Arc;

use base::NodeId;
use base::env::Env;
use external_storage::{Error, Folder, Location, Store, Stores};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

pub use self::calls::FolderCall;
use self::remote_folder::RemoteFolder;
use crate::Config;
use crate::peers::Peers;
use crate::peers::ask::{Answer as _, Encoded, NoAnswer};

/// The pieces of files that may be on their way to or from one node. A heartbeat waits behind no more than these.
const PIECES_IN_FLIGHT: usize = 4;

/// Opens each kind of location.
pub struct NodeStores {
    env: Env,
    peers: Peers,
    folder: Option<Folder>,
    objects: Option<Arc<dyn Stores>>,
    permits: Mutex<BTreeMap<NodeId, Arc<Semaphore>>>,
}

impl NodeStores {
    pub(crate) fn new(env: Env, config: &Config, peers: Peers) -> NodeStores {
        let folder = config.external_io_dir.clone().map(|root| Folder::new(env.clone(), root));
        NodeStores { env, peers, folder, objects: config.object_stores.clone(), permits: Mutex::default() }
    }

    /// A folder of this node.
    fn folder(&self, path: &str) -> Result<Folder, Error> {
        let node = self.peers.me().node.0;
        let missing = || Error::Invalid(format!("nodelocal://{node} needs --external-io-dir at node {node}"));
        self.folder.as_ref().ok_or_else(missing)?.within(path)
    }

    /// The encoded answer to a call of another node.
    pub(crate) async fn answer(&self, path: &str, call: FolderCall) -> Result<Encoded, NoAnswer> {
        match self.folder(path) {
            Ok(folder) => call.answer(&folder).await,
            // The encoding of an error does not depend on the other type.
            Err(error) => Ok(Err::<(), _>(error).encoded()),
        }
    }
}

impl Stores for NodeStores {
    fn open(&self, location: &Location) -> Result<Arc<dyn Store>, Error> {
        match location {
            Location::NodeLocal { node, path } if *node == self.peers.me().node => {
                Ok(Arc::new(self.folder(path)?))
            }
            Location::NodeLocal { node, path } => {
                let mut permits = self.permits.lock();
                permits.retain(|_, permits| Arc::strong_count(permits) > 1);
                let permits =
                    permits.entry(*node).or_insert_with(|| Arc::new(Semaphore::new(PIECES_IN_FLIGHT)));
                let (env, peers, permits) = (self.env.clone(), self.peers.clone(), permits.clone());
                Ok(Arc::new(RemoteFolder { env, peers, node: *node, path: path.clone(), permits }))
            }
            Location::S3(_) | Location::Cloud(_) => match &self.objects {
                Some(objects) => objects.open(location),
                None => Err(Error::Invalid(format!("this node has no client for {}://", location.kind()))),
            },
        }
    }
}
