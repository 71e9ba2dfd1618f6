//! [`Bulk`]: a second connection to a node, for bulk data. Its large packets are compressed.
//!
//! On one connection, a lost TCP segment of a snapshot holds up the heartbeats behind it, and so would the time for
//! compression. The second one is opened when the first bulk call wants it, and ends with the main connection.
//! While it is not open, bulk calls use the main connection. So it never decides whether a node is live.
//!
//! Both check the clock of each packet (T12). Only the main connection compares physical clocks, and observes the
//! other node's clock for transactions.

use std::io;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::{Conn, Link, send};
use crate::network::Shared;
use crate::packet::{ASK_FOR_COMPRESSION, Kind};

base::threshold! {
    /// A call of this size uses the connection for bulk data.
    pub(crate) BULK_CALL_BYTES: usize = 256 << 10, Bytes "rpc.bulk_call_bytes", drawn (2 << 10)..=(32 << 10);
}

/// It pings this many times less often than the main connection, and may be silent that much longer.
const PATIENCE: u32 = 3;

/// The bulk connection that belongs to a main connection.
#[derive(Default)]
pub(crate) struct Bulk {
    conn: RwLock<Option<Arc<Conn>>>,
    wanted: Notify,
}

impl Bulk {
    /// The connection, if it is open. Otherwise it is opened for later calls.
    pub fn get(&self) -> Option<Arc<Conn>> {
        let conn = self.conn.read().clone();
        if conn.is_none() {
            self.wanted.notify_one();
        }
        conn
    }

    /// Fails the calls in flight.
    pub(super) fn close(&self) {
        let conn = self.conn.write().take();
        if let Some(conn) = conn {
            conn.close();
        }
    }
}

impl Link {
    /// Opens the bulk connection of `main` whenever it is wanted. Never returns.
    pub(super) async fn run_bulk(&self, shared: &Arc<Shared>, main: &Conn) {
        loop {
            main.bulk.wanted.notified().await;
            if let Err(why) = Box::pin(self.serve_bulk(shared, main)).await {
                tracing::debug!(node = %self.node, %why, "the connection for bulk data has ended");
            }
            main.bulk.close();
            sleep(shared.timing.silent_max).await;
        }
    }

    async fn serve_bulk(&self, shared: &Arc<Shared>, main: &Conn) -> io::Result<()> {
        let (stream, mut conn, latest, _) = self.connect(shared).await?;
        // What the main connection has checked and observed holds only for this run of the node.
        if (conn.process, conn.version, conn.for_pings) != (main.process, main.version, main.for_pings) {
            return Err(io::Error::other("the node has restarted, or this one has withdrawn"));
        }
        base::sometimes!("a connection for bulk data was opened");
        conn.is_bulk = true;
        conn.outbox.compress();
        conn.outbox.push(Kind::Ping, 0, ASK_FOR_COMPRESSION);
        let conn = Arc::new(conn);
        *main.bulk.conn.write() = Some(conn.clone());
        let (from, to) = tokio::io::split(stream);
        let last_received = Mutex::new(Instant::now());
        tokio::select! {
            broken = self.receive(shared, &conn, from, &last_received, &latest) => broken,
            broken = send(shared, &conn.outbox, to) => broken,
            broken = ping(shared, &conn, &last_received) => broken,
        }
    }
}

/// Returns when the other node has been silent for too long.
async fn ping(shared: &Shared, conn: &Conn, last_received: &Mutex<Instant>) -> io::Result<()> {
    loop {
        sleep(shared.timing.ping_every * PATIENCE).await;
        if last_received.lock().elapsed() > shared.timing.silent_max * PATIENCE {
            return Err(io::ErrorKind::TimedOut.into());
        }
        conn.outbox.push(Kind::Ping, 0, &[]);
    }
}
