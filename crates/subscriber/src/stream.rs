//! [`ChangeStream`]: the transactions of a slot, and the answers that keep its connection alive.
//!
//! It reads only while its caller asks. Meanwhile the buffers of the socket fill, and then the publisher waits.

use std::pin::pin;
use std::time::Duration;

use bytes::{BufMut as _, BytesMut};
use catalog::streams::Lsn;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec::Node;
use postgres_protocol::message::frontend::CopyData;
use sql_eval::deparse::quote_string;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::client::{Connection, Message, Reader, SILENCE_MAX, violation};
use crate::pgoutput::{Change, Decoder, Event};
use crate::records::Subscription;
use crate::remote::{Remote, could_not, quoted, quoted_list};

/// How often the publisher hears from the subscriber.
const REPORT_EVERY: Duration = Duration::from_millis(500);
/// How long a transaction waits for others to share its commit.
const LINGER: Duration = Duration::from_millis(5);
/// How much longer a batch grows while its messages need no waiting.
const OVERTIME: Duration = Duration::from_millis(100);

base::threshold! {
    /// The memory of the source transactions that a subscription commits together.
    BATCH_BYTES: usize = 2 << 20, Bytes "subscriptions.batch_bytes", drawn (1 << 10)..=(16 << 10);
    /// A source transaction that needs more memory is applied while it arrives.
    LARGE_BYTES: usize = 16 << 20, Bytes "subscriptions.large_transaction_bytes", drawn (1 << 10)..=(64 << 10);
}

/// A transaction of the publisher, or a part of a large one.
pub(crate) struct SourceTransaction {
    pub commit_lsn: Lsn,
    /// Microseconds since 2000-01-01 UTC.
    pub commit_time: i64,
    pub changes: Vec<Change>,
    /// The position after its commit. `None`: more changes follow.
    pub end_lsn: Option<Lsn>,
}

/// Whole transactions that share a commit.
#[derive(Default)]
pub(crate) struct SourceBatch {
    pub transactions: Vec<SourceTransaction>,
    /// No other commit lies below it. `None` if the publisher has not said so anew.
    pub position: Option<Lsn>,
}

pub(crate) struct ChangeStream<'a> {
    node: &'a Node,
    connection: Connection,
    decoder: Decoder,
    /// The transaction that is arriving.
    open: Option<SourceTransaction>,
    /// `origin = none`. A publisher before PostgreSQL 16 sends replicated transactions anyway.
    skips_replicated: bool,
    /// The changes of the arriving transaction are left out for that reason.
    is_skipping: bool,
    acknowledged: Lsn,
    next_report: Instant,
    /// Since when it waits for a message in vain.
    heard: Instant,
    /// When the publisher has sent its last message, by its own clock.
    pub sent_at: i64,
}

/// What one message has brought.
enum Arrival {
    Part,
    Commit(SourceTransaction),
    Position(Lsn),
}

impl<'a> ChangeStream<'a> {
    /// Asks for the transactions from a stored position on.
    pub async fn start(
        node: &'a Node,
        mut remote: Remote,
        subscription: &Subscription,
        slot: &str,
        from: Lsn,
    ) -> Result<ChangeStream<'a>> {
        let skips_replicated = subscription.newer.skips_replicated;
        let origin = if skips_replicated && remote.filters_origins().await? { ", origin 'none'" } else { "" };
        let mut connection = remote.0;
        let binary = if subscription.is_binary && connection.version >= 14 { ", binary 'true'" } else { "" };
        let command = format!(
            "START_REPLICATION SLOT {} LOGICAL {from} (proto_version '1', publication_names {}{binary}{origin})",
            quoted(slot),
            quote_string(&quoted_list(&subscription.publications))
        );
        connection.begin_query(&command).await?;
        let answer = connection.receive_within(SILENCE_MAX).await;
        if answer.map_err(|error| could_not("start WAL streaming", error))?.tag != b'W' {
            return Err(violation("an unexpected answer to START_REPLICATION"));
        }
        let (decoder, now) = (Decoder::default(), Instant::now());
        let (next_report, heard) = (now, now);
        Ok(ChangeStream {
            node,
            connection,
            decoder,
            open: None,
            skips_replicated,
            is_skipping: false,
            acknowledged: from,
            next_report,
            heard,
            sent_at: 0,
        })
    }

    /// What arrives until `due`, or until a little after the first change. It ends early before a large transaction.
    pub async fn next_batch(&mut self, mut due: Instant) -> Result<SourceBatch> {
        let (mut batch, mut bytes) = (SourceBatch::default(), 0);
        while bytes < BATCH_BYTES.get() && !self.is_in_large_transaction() && Instant::now() < due + OVERTIME
        {
            let Some(arrival) = self.next_arrival(due).await? else { break };
            match arrival {
                Arrival::Part => {}
                Arrival::Position(lsn) => batch.position = batch.position.max(Some(lsn)),
                Arrival::Commit(transaction) => {
                    if !transaction.changes.is_empty() {
                        due = due.min(Instant::now() + LINGER);
                    }
                    bytes += std::mem::take(&mut self.decoder.decoded_bytes);
                    batch.position = batch.position.max(transaction.end_lsn);
                    batch.transactions.push(transaction);
                }
            }
        }
        Ok(batch)
    }

    pub fn is_in_transaction(&self) -> bool {
        self.open.is_some()
    }

    /// Whether [`ChangeStream::next_part`] must be called, until the transaction has ended.
    pub fn is_in_large_transaction(&self) -> bool {
        self.open.is_some() && self.decoder.decoded_bytes >= LARGE_BYTES.get()
    }

    /// The next changes of the transaction that is arriving.
    pub async fn next_part(&mut self) -> Result<SourceTransaction> {
        while self.decoder.decoded_bytes < BATCH_BYTES.get() {
            if let Some(Arrival::Commit(last)) = self.next_arrival(Instant::now() + SILENCE_MAX).await? {
                self.decoder.decoded_bytes = 0;
                return Ok(last);
            }
        }
        self.decoder.decoded_bytes = 0;
        let open = self.open.as_mut().ok_or_else(|| Error::internal("no transaction is arriving"))?;
        let changes = std::mem::take(&mut open.changes);
        Ok(SourceTransaction { changes, ..*open })
    }

    /// Lets the publisher forget the commits below a position (U3).
    pub async fn acknowledge(&mut self, position: Lsn) -> Result<()> {
        self.acknowledged = self.acknowledged.max(position);
        self.report(false).await
    }

    /// Runs other work, and shows the publisher meanwhile that the subscriber is alive.
    pub async fn keep_alive<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        let reporting = async {
            loop {
                sleep_until(self.next_report).await;
                self.next_report = Instant::now() + REPORT_EVERY;
                if self.report(false).await.is_err() {
                    // The work goes on, because it may be a commit. The next read meets the error.
                    break;
                }
            }
        };
        let done = tokio::select! {
            biased;
            done = &mut work => Some(done),
            () = reporting => None,
        };
        let done = match done {
            Some(done) => done,
            None => work.await,
        };
        self.heard = Instant::now();
        done
    }

    pub async fn close(self) {
        self.connection.close().await;
    }

    /// `None` at the deadline.
    async fn next_arrival(&mut self, deadline: Instant) -> Result<Option<Arrival>> {
        admission::yield_point().await;
        loop {
            if Instant::now() >= self.next_report {
                self.next_report = Instant::now() + REPORT_EVERY;
                // The answer shows that the publisher is alive, and how far it has read.
                self.report(true).await?;
            }
            let received = timeout_at(deadline.min(self.next_report), self.connection.receive()).await;
            if let Ok(message) = received {
                self.heard = Instant::now();
                let message = message.map_err(|error| could_not("receive data from WAL stream", error))?;
                return self.take(message).await.map(Some);
            }
            if self.heard.elapsed() > SILENCE_MAX {
                let message = "terminating logical replication worker due to timeout";
                return Err(Error::new(sqlstate::CONNECTION_FAILURE, message));
            }
            if Instant::now() >= deadline {
                return Ok(None);
            }
        }
    }

    async fn take(&mut self, message: Message) -> Result<Arrival> {
        if message.tag != b'd' {
            return Err(Error::new(sqlstate::CONNECTION_FAILURE, "data stream from publisher has ended"));
        }
        let mut fields = Reader(message.body);
        match fields.u8()? {
            b'k' => {
                let position = Lsn(fields.u64()?);
                self.sent_at = fields.i64()?;
                if fields.u8()? != 0 {
                    self.report(false).await?;
                }
                Ok(if self.open.is_none() { Arrival::Position(position) } else { Arrival::Part })
            }
            b'w' => {
                let (_start, _end) = (fields.u64()?, fields.u64()?);
                self.sent_at = fields.i64()?;
                let event = self.decoder.decode(fields.0)?;
                event.map_or(Ok(Arrival::Part), |event| self.add(event))
            }
            _ => Err(violation("an unknown message of replication")),
        }
    }

    fn add(&mut self, event: Event) -> Result<Arrival> {
        match (event, self.open.take()) {
            (Event::Begin { commit_lsn, commit_time }, None) => {
                self.is_skipping = false;
                self.open =
                    Some(SourceTransaction { commit_lsn, commit_time, changes: Vec::new(), end_lsn: None });
            }
            (Event::Origin, open) => (self.is_skipping, self.open) = (self.skips_replicated, open),
            (Event::Change(change), Some(mut open)) => {
                open.changes.extend((!self.is_skipping).then_some(change));
                self.open = Some(open);
            }
            (Event::Commit { end_lsn }, Some(open)) if end_lsn > open.commit_lsn => {
                return Ok(Arrival::Commit(SourceTransaction { end_lsn: Some(end_lsn), ..open }));
            }
            _ => return Err(violation("the parts of a transaction in a wrong order")),
        }
        Ok(Arrival::Part)
    }

    /// Sends a Standby Status Update. What it calls written, flushed and applied is the same.
    async fn report(&mut self, wants_answer: bool) -> Result<()> {
        let mut status = BytesMut::new();
        status.put_u8(b'r');
        for _ in 0..3 {
            status.put_u64(self.acknowledged.0);
        }
        status.put_i64(self.node.now());
        status.put_u8(u8::from(wants_answer));
        let sent = self.connection.send(|out| CopyData::new(status).map(|data| data.write(out))).await;
        sent.map_err(|error| could_not("send data to WAL stream", error))
    }
}
