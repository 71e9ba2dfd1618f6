//! START_REPLICATION: sends the changes of a slot, and takes the client's confirmations (P3).
//!
//! ```text
//!   Decoder ──► pending ──► the gateway's queue ──► client        a batch is encoded only when `pending` is empty
//!                                                     │ status
//!   Hold ◄── confirmed, at most what was sent ◄───────┘
//! ```

use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut as _, Bytes};
use change_streams::{Event, Lsn};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec::publisher::Caller;
use gateway::replication::CopyBoth;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::Service;
use crate::decoder::{Decoder, Request, give_up, position_after};
use crate::feedback::Feedback;
use crate::hold::{Ending, Hold, Progress};
use crate::planted::{self, Bug};
use crate::record::Sender;

/// Times are checked so often.
const TICK: Duration = Duration::from_millis(200);
/// A client hears from the stream at least so often.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// How long the end of a stream waits for a cluster that cannot store it.
const RELEASE_MAX: Duration = Duration::from_secs(5);

struct Stream {
    node: Arc<exec::Node>,
    hold: Arc<Hold>,
    decoder: Decoder,
    sender: Sender,
    /// The present when it began.
    began: Lsn,
    /// Messages that the gateway has not taken yet.
    pending: Vec<Vec<u8>>,
    /// All commits below this are sent or pending.
    position: Lsn,
    /// The highest position that a message has had.
    told: Lsn,
    /// The end of the transaction that is being encoded.
    transaction_end: Lsn,
    /// The end of the last transaction that the client has to confirm.
    owed: Lsn,
    confirmed: Lsn,
    /// There was nothing to send between `confirmed` and this.
    needed: Lsn,
    /// wal_sender_timeout
    timeout: Option<Duration>,
    heard_at: Instant,
    sent_at: Instant,
    /// The next messages end with a keepalive.
    wants_keepalive: bool,
    reply: Reply,
}

/// Whether a silent client was asked for its status.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reply {
    NotNeeded,
    Needed,
    Requested,
}

/// Takes the slot. The stream runs when the gateway polls it.
pub(crate) async fn start(
    service: &Arc<Service>,
    caller: &Caller,
    slot: &str,
    from: Lsn,
    options: &[(String, Option<String>)],
) -> Result<CopyBoth> {
    let (session, settings) = (&caller.session, caller.session.settings());
    let sender = Sender {
        role: session.login.session.id.0,
        user: session.login.session.name.clone(),
        application: settings.get("application_name").unwrap_or_default(),
        peer: session.connection.peer.clone(),
        started: session.started,
        ..Sender::default()
    };
    let request = Request {
        slot,
        options,
        from,
        until: None,
        delay: settings.timeout("change_stream_delay").unwrap_or_default(),
        is_peek: false,
        sender: Some(&sender),
        text_function: None,
    };
    let began = Lsn::below(service.now().await?);
    let (hold, decoder) = Decoder::open(service, caller, &request).await?;
    tracing::info!(slot, user = sender.user, peer = sender.peer, from = %decoder.from, "a replication stream begins");
    let stream = Stream {
        node: service.node.clone(),
        hold,
        sender,
        began,
        pending: Vec::new(),
        position: decoder.from,
        told: Lsn(0),
        transaction_end: Lsn(0),
        // What the client skips is not confirmed by that.
        owed: if decoder.skips { decoder.from } else { Lsn(0) },
        confirmed: Lsn(0),
        needed: Lsn(0),
        timeout: settings.timeout("wal_sender_timeout"),
        heard_at: Instant::now(),
        sent_at: Instant::now(),
        wants_keepalive: true,
        reply: Reply::NotNeeded,
        decoder,
    };
    let ((input, from_client), (to_client, output)) = (mpsc::channel(1), mpsc::channel(1));
    Ok(CopyBoth { input, output, work: Box::pin(stream.run(from_client, to_client)) })
}

impl Stream {
    async fn run(mut self, input: mpsc::Receiver<Bytes>, output: mpsc::Sender<Vec<Vec<u8>>>) -> Result<()> {
        let ended = self.exchange(input, output).await;
        self.report();
        let hold = self.hold.clone();
        drop(self);
        match ended {
            Ok(()) => {
                // The client loses nothing if this fails: it gets again what it has confirmed.
                drop(tokio::time::timeout(RELEASE_MAX, hold.release(Ending::Keep)).await);
                Ok(())
            }
            Err(error) => {
                Err(tokio::time::timeout(RELEASE_MAX, give_up(&hold, error.clone())).await.unwrap_or(error))
            }
        }
    }

    /// Returns when the client or the gateway has ended the stream.
    async fn exchange(
        &mut self,
        mut input: mpsc::Receiver<Bytes>,
        output: mpsc::Sender<Vec<Vec<u8>>>,
    ) -> Result<()> {
        let hold = self.hold.clone();
        let mut fenced = std::pin::pin!(hold.fenced());
        let mut tick = std::pin::pin!(tokio::time::sleep(Duration::ZERO));
        loop {
            let has_messages = !self.pending.is_empty() || self.wants_keepalive;
            tokio::select! {
                biased;
                error = &mut fenced => return Err(error),
                message = input.recv() => match message {
                    Some(message) => self.receive(&message)?,
                    None => return Ok(()),
                },
                () = &mut tick => {
                    self.check_times()?;
                    self.report();
                    tick.as_mut().reset(Instant::now() + TICK);
                }
                // If the client is gone, its last status may still be read.
                Ok(permit) = output.reserve(), if has_messages => permit.send(self.take_messages()),
                events = self.decoder.next(), if self.pending.is_empty() => match events? {
                    Some(events) => self.encode(&events)?,
                    None => return Err(Error::internal("the reader of a stream has ended")),
                },
            }
        }
    }

    fn encode(&mut self, events: &[Event]) -> Result<()> {
        let now = self.node.now();
        for event in events {
            let after = position_after(event);
            if let Event::Begin(commit) = event {
                self.transaction_end = commit.end_lsn;
            }
            for output in self.decoder.encode(event)? {
                let mut message: Vec<u8> = Vec::with_capacity(25 + output.data.len());
                message.put_u8(b'w');
                message.put_u64(output.lsn.0);
                message.put_u64(output.lsn.0);
                message.put_i64(now);
                message.put_slice(&output.data);
                self.pending.push(message);
                self.told = self.told.max(output.lsn);
                self.owed = after.unwrap_or(self.transaction_end);
            }
            self.position = self.position.max(after.unwrap_or_default());
            // So a client that never confirms a keepalive keeps no history while nothing happens.
            if matches!(event, Event::Resolved(_)) && self.confirmed >= self.owed {
                self.needed = self.position;
            }
        }
        // The table sync of a subscriber and `pg_recvlogical --endpos` wait for this.
        self.wants_keepalive |= self.position > self.told;
        Ok(())
    }

    fn take_messages(&mut self) -> Vec<Vec<u8>> {
        let mut messages = std::mem::take(&mut self.pending);
        if planted::on(Bug::KeepaliveAhead) {
            self.position = self.position.max(Lsn(self.node.env.clock().wall()).cell());
        }
        if std::mem::take(&mut self.wants_keepalive) {
            let mut message = vec![b'k'];
            message.put_u64(self.position.0);
            message.put_i64(self.node.now());
            message.put_u8(u8::from(self.reply == Reply::Needed));
            messages.push(message);
            self.told = self.told.max(self.position);
            if self.reply == Reply::Needed {
                self.reply = Reply::Requested;
            }
        }
        (self.sender.sent, self.sent_at) = (self.position, Instant::now());
        messages
    }

    fn receive(&mut self, message: &[u8]) -> Result<()> {
        (self.heard_at, self.reply) = (Instant::now(), Reply::NotNeeded);
        let Some(Feedback { positions, wants_reply }) = Feedback::parse(message)? else { return Ok(()) };
        let [_, flushed, _] = positions;
        self.wants_keepalive |= wants_reply;
        (self.sender.reported, self.sender.replied) = (positions, Some(self.node.now()));
        self.confirmed = self.confirmed.max(Lsn(flushed).min(self.sender.sent));
        self.report();
        Ok(())
    }

    fn check_times(&mut self) -> Result<()> {
        if let Some(timeout) = self.timeout {
            let silent = self.heard_at.elapsed();
            if silent >= timeout {
                let message = "terminating walsender process due to replication timeout";
                tracing::info!(slot = self.hold.name(), peer = self.sender.peer, "{message}");
                return Err(Error::new(sqlstate::CONNECTION_FAILURE, message));
            }
            if silent >= timeout / 2 && self.reply == Reply::NotNeeded {
                (self.reply, self.wants_keepalive) = (Reply::Needed, true);
            }
        }
        self.wants_keepalive |= self.sent_at.elapsed() >= SILENCE_MAX;
        Ok(())
    }

    fn report(&mut self) {
        self.sender.has_caught_up = self.sender.sent >= self.began;
        self.sender.obstacle = self.decoder.obstacle();
        self.hold.report(Progress {
            confirmed: self.confirmed,
            needed: self.needed,
            totals: self.decoder.totals,
            sender: Some(self.sender.clone()),
        });
    }
}
