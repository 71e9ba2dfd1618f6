//! The rpc port: accepts connections from other nodes of the cluster, and admin calls.

use std::sync::Arc;
use std::time::Duration;

use base::env::{Env, Listener, Stream};
use bytes::Bytes;
use futures::channel::mpsc;
use security::{Pending, Ticket};
use tokio::io::AsyncReadExt as _;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tonic::transport::Server;

use crate::admin::{Admin, AdminService, Peeked};
use crate::network::{Network, PREFACE};

/// A new connection must send its first bytes within this time.
const PREFACE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the node waits for admin calls when it stops.
const STOP_WAIT_MAX: Duration = Duration::from_secs(2);
/// Pause after a failed accept, for example when the process is out of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Serves until `stop`. `network` is `None` until the node belongs to a cluster; until then it only answers admin
/// calls. All connections are `pending` except those of nodes, so idle ones cannot keep a node out.
pub async fn serve(
    env: Env,
    listener: &mut dyn Listener,
    pending: Pending,
    admin: Arc<dyn Admin>,
    network: watch::Receiver<Option<Network>>,
    stop: CancellationToken,
) {
    let (admin_conns, accepted_admin_conns) = mpsc::unbounded();
    let stopped = stop.clone();
    let answering = env.spawn("admin-calls", async move {
        let serving = Server::builder().serve_with_incoming_shutdown(
            AdminService(admin),
            accepted_admin_conns,
            async {
                stopped.cancelled().await;
            },
        );
        let overdue = async {
            stopped.cancelled().await;
            tokio::time::sleep(STOP_WAIT_MAX).await;
        };
        tokio::select! {
            biased;
            result = serving => if let Err(error) = result {
                tracing::error!(%error, "cannot answer admin calls any more");
            },
            () = overdue => tracing::info!("aborted admin calls that did not end in time"),
        }
    });
    let mut connections = JoinSet::new();
    loop {
        let accepted = tokio::select! {
            biased;
            () = stop.cancelled() => break,
            Some(_) = connections.join_next() => continue,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((stream, peer)) => {
                let ticket = pending.enter(&peer);
                connections.spawn(dispatch(stream, peer, ticket, admin_conns.clone(), network.clone()));
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection on the rpc port");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    connections.shutdown().await;
    // If the task panicked, the runtime has logged it.
    drop(answering.await);
}

/// Reads the first bytes of a connection. They say whether it is from another node or an admin call.
async fn dispatch(
    mut stream: Stream,
    peer: String,
    ticket: Ticket,
    admin_conns: mpsc::UnboundedSender<std::io::Result<Peeked>>,
    network: watch::Receiver<Option<Network>>,
) {
    let mut start = [0; PREFACE.len()];
    tokio::select! {
        biased;
        read = stream.read_exact(&mut start) => if read.is_err() {
            return;
        },
        () = tokio::time::sleep(PREFACE_TIMEOUT) => return,
        () = ticket.displaced() => return,
    }
    if start == PREFACE {
        drop(ticket);
        let network = network.borrow().clone();
        if let Some(network) = network {
            network.accept(stream, &peer).await;
        }
    } else {
        let peeked = Peeked { start: Bytes::copy_from_slice(&start), rest: ticket.attach(stream) };
        // Fails only if the node is stopping.
        drop(admin_conns.unbounded_send(Ok(peeked)));
    }
}
