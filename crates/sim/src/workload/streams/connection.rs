//! [`Connection`]: a client of PostgreSQL's replication protocol. Dropping it is a crash of that client.

use std::fmt::Display;
use std::rc::Rc;
use std::time::Duration;

use bytes::{Buf as _, Bytes, BytesMut};
use change_streams::Lsn;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::{Instant, timeout, timeout_at};

use super::follower::{DATABASE, Follower, is_explained};
use crate::cluster::NODES;
use crate::journal::Journal;
use crate::net::Socket;
use crate::session::{CLIENTS, Failure};

const LOGIN_MAX: Duration = Duration::from_secs(2);

pub struct Connection {
    socket: Socket,
    input: BytesMut,
    client: &'static str,
    node: &'static str,
    journal: Rc<Journal>,
}

impl Connection {
    /// Logs in at a random node.
    pub async fn open(follower: &Follower<'_>) -> Result<Connection, Failure> {
        let (shared, node) = (follower.shared, NODES[follower.any_node()]);
        let address = format!("{node}:5432");
        let connected = timeout(LOGIN_MAX, shared.network.connect(CLIENTS, &address)).await;
        let Ok(Ok(socket)) = connected else { return Err(Failure::Silence) };
        let (client, journal) = (follower.name, shared.journal.clone());
        let mut connection = Connection { socket, input: BytesMut::new(), client, node, journal };
        let startup = format!("\0\x03\0\0user\0root\0database\0{DATABASE}\0replication\0database\0\0");
        connection.send(b"", startup.as_bytes()).await?;
        connection.answer(LOGIN_MAX).await?;
        Ok(connection)
    }

    /// Runs a command until it has ended, or its stream begins. Returns its row.
    pub async fn command(&mut self, command: &str, patience: Duration) -> Result<Vec<String>, Failure> {
        self.send(b"Q", format!("{command}\0").as_bytes()).await?;
        let answer = self.answer(patience).await;
        self.note(format_args!("{command} ─► {answer:?}"));
        answer
    }

    /// The next message of the stream. Nothing is lost if the future is dropped.
    pub async fn next(&mut self) -> Result<Bytes, Failure> {
        loop {
            if let (b'd', data) = self.receive().await? {
                return Ok(data);
            }
        }
    }

    pub async fn confirm(&mut self, position: Lsn) -> Result<(), Failure> {
        // Written, flushed and applied; then the time, and no request for an answer.
        let status: [&[u8]; 3] = [b"r", &position.0.to_be_bytes().repeat(3), &[0; 9]];
        self.send(b"d", &status.concat()).await
    }

    /// Keeps the stream alive until its node ends it, or is found to be lost.
    pub async fn wait_for_end(mut self) {
        while self.confirm(Lsn(0)).await.is_ok() {
            let reading = async { while self.next().await.is_ok() {} };
            if timeout(Duration::from_secs(1), reading).await.is_ok() {
                return;
            }
        }
    }

    pub fn note(&self, event: impl Display) {
        self.journal.note(self.client, format_args!("{}: {event}", self.node));
    }

    async fn answer(&mut self, patience: Duration) -> Result<Vec<String>, Failure> {
        let (until, mut row) = (Instant::now() + patience, Vec::new());
        loop {
            let (tag, mut body) = timeout_at(until, self.receive()).await.map_err(|_| Failure::Silence)??;
            match tag {
                b'D' => row = (0..body.get_u16()).map(|_| take_text(&mut body)).collect(),
                b'W' | b'Z' => return Ok(row),
                _ => {}
            }
        }
    }

    async fn send(&mut self, tag: &[u8], body: &[u8]) -> Result<(), Failure> {
        let length = (body.len() as u32 + 4).to_be_bytes();
        let message = [tag, &length[..], body].concat();
        self.socket.write_all(&message).await.map_err(|_| Failure::Silence)
    }

    async fn receive(&mut self) -> Result<(u8, Bytes), Failure> {
        loop {
            if let Some([tag, length @ ..]) = self.input.first_chunk::<5>().copied() {
                let end = 1 + u32::from_be_bytes(length) as usize;
                if self.input.len() >= end {
                    let body = self.input.split_to(end).freeze().slice(5..);
                    return if tag == b'E' { Err(self.failure(&body)) } else { Ok((tag, body)) };
                }
            }
            self.input.reserve(4 << 10);
            if !matches!(self.socket.read_buf(&mut self.input).await, Ok(1..)) {
                return Err(Failure::Silence);
            }
        }
    }

    fn failure(&self, fields: &[u8]) -> Failure {
        let fields = String::from_utf8_lossy(fields);
        let field =
            |kind: char| fields.split('\0').find_map(|field| field.strip_prefix(kind)).unwrap_or_default();
        let error = format!("{}: {}", field('C'), field('M'));
        self.note(&error);
        if is_explained(&error) { Failure::Code(field('C').to_owned()) } else { Failure::Wrong(error) }
    }
}

/// Takes a text that follows its length. NULL is empty.
pub fn take_text(data: &mut Bytes) -> String {
    let length = data.get_i32().max(0) as usize;
    String::from_utf8_lossy(&data.split_to(length)).into_owned()
}
