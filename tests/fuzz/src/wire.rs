//! `wire`: what a client sends, through the gateway to a session.
//!
//! ```text
//!   00  the bytes of a whole connection, startup packet included
//!   01  messages to an open session, in one go:   ff fe  type  body    ff fe  type  body …
//!   02  the same, each after everything is quiet
//!   03 to 08  a gateway with TLS and passwords: see `login.rs`
//! ```
//! Lengths are put right. `K` stands for a cancel request that another connection sends in the middle.
//!
//! Wrong is: a panic, a connection that does not end, an answer that is no message, an error of class XX.

use std::cell::RefCell;
use std::time::Duration;

use base::env::Rng;
use gateway::{Config, Gateway};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};

use super::world::{self, bounded};

/// Time stands still while any task works (`start_paused`). So after this long all tasks wait for the client.
pub const QUIET: Duration = Duration::from_millis(10);
/// Small, so that answers wait for the client to read.
pub const PIPE_BYTES: usize = 1024;
const STARTUP: &[u8] = b"\0\0\0\x25\0\x03\0\0user\0root\0database\0holdfast\0\0";
const CANCEL_REQUEST: u32 = 80_877_102;

enum Step {
    Send(Vec<u8>),
    Cancel,
    Wait,
}

/// Runs one input.
pub fn run(data: &[u8]) {
    let Some((mode, rest)) = data.split_first() else { return };
    let steps = match mode {
        0 => vec![Step::Send(rest.to_vec())],
        1 => messages(rest, false),
        2 => messages(rest, true),
        3..=8 => return drop(super::login::run(*mode, rest)),
        _ => return,
    };
    let said = world::with_node(async |node| {
        let config = Config { statement_bytes_max: 2000, ..Config::default() };
        let gateway = Gateway::new(node.clone(), config, Rng::new(3));
        let (ours, theirs) = tokio::io::duplex(PIPE_BYTES);
        let server = bounded(|| gateway.terminate_all(), gateway.serve(Box::new(theirs), "peer".into()));
        let ((), said) = tokio::join!(server, talk(&gateway, ours, &steps));
        assert!(gateway.registry().is_empty() && node.sessions().is_empty(), "a session is left behind");
        said
    });
    check(&said, *mode == 0);
}

/// Splits an input at each `ff fe`.
pub fn pieces(mut rest: &[u8]) -> Vec<&[u8]> {
    let mut pieces = Vec::new();
    while !rest.is_empty() {
        let end = rest.windows(2).position(|two| two == b"\xff\xfe").unwrap_or(rest.len());
        pieces.push(&rest[..end]);
        rest = rest.get(end + 2..).unwrap_or_default();
    }
    pieces
}

fn messages(data: &[u8], one_by_one: bool) -> Vec<Step> {
    let mut steps = vec![Step::Send(STARTUP.to_vec())];
    for message in pieces(data) {
        let Some((kind, body)) = message.split_first() else { continue };
        if *kind == b'K' {
            steps.push(Step::Cancel);
            continue;
        }
        let mut body = body.to_vec();
        if *kind == b'Q' && body.last() != Some(&0) {
            body.push(0);
        }
        let mut bytes = vec![*kind];
        bytes.extend_from_slice(&(body.len() as u32 + 4).to_be_bytes());
        bytes.extend_from_slice(&body);
        match steps.last_mut() {
            Some(Step::Send(before)) if !one_by_one => before.extend_from_slice(&bytes),
            _ => steps.extend([Step::Wait, Step::Send(bytes)]),
        }
    }
    steps
}

/// Says everything, waits until all is quiet, hangs up, and gives what was answered.
async fn talk(gateway: &Gateway, stream: DuplexStream, steps: &[Step]) -> Vec<u8> {
    let (mut reader, mut writer) = tokio::io::split(stream);
    let said = RefCell::new(Vec::new());
    let write = async {
        for step in steps {
            match step {
                Step::Send(bytes) => {
                    if writer.write_all(bytes).await.is_err() {
                        break;
                    }
                }
                Step::Wait => tokio::time::sleep(QUIET).await,
                Step::Cancel => {
                    tokio::time::sleep(QUIET).await;
                    let key = key_of(&said.borrow());
                    if let Some(key) = key {
                        cancel(gateway, key).await;
                    }
                }
            }
        }
        tokio::time::sleep(QUIET).await;
        let _ = writer.shutdown().await;
    };
    let read = async {
        let mut chunk = [0; PIPE_BYTES];
        while let Ok(n @ 1..) = reader.read(&mut chunk).await {
            said.borrow_mut().extend_from_slice(&chunk[..n]);
        }
    };
    tokio::join!(write, read);
    said.into_inner()
}

async fn cancel(gateway: &Gateway, key: [u8; 8]) {
    let (mut ours, theirs) = tokio::io::duplex(PIPE_BYTES);
    let request = [&16u32.to_be_bytes()[..], &CANCEL_REQUEST.to_be_bytes(), &key].concat();
    ours.write_all(&request).await.expect("it fits into the pipe");
    gateway.serve(Box::new(theirs), "another".into()).await;
}

/// The first message of an answer: type, body, and what follows.
fn first(said: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (kind, rest) = said.split_first()?;
    let (length, _) = rest.split_first_chunk::<4>()?;
    let (message, rest) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
    Some((*kind, message.get(4..)?, rest))
}

/// What a cancel request needs, if the server has told it.
fn key_of(mut said: &[u8]) -> Option<[u8; 8]> {
    loop {
        let (kind, body, rest) = first(said)?;
        if kind == b'K' {
            return body.try_into().ok();
        }
        said = rest;
    }
}

/// Panics unless the server has said only messages of the protocol.
pub fn check(mut said: &[u8], raw: bool) {
    // Encryption is refused with a single byte.
    while raw && said.first() == Some(&b'N') {
        said = &said[1..];
    }
    while !said.is_empty() {
        let Some((kind, body, rest)) = first(said) else { panic!("no message: {said:?}") };
        assert!(b"RSKZTDCEINAtn12s3GHdcv".contains(&kind), "a message of type {kind}");
        match kind {
            b'Z' => assert!(matches!(body, b"I" | b"T" | b"E"), "a status of {body:?}"),
            b'E' | b'N' => {
                let fields: Vec<&[u8]> = body.split(|byte| *byte == 0).collect();
                let ours = fields.iter().any(|field| field.starts_with(b"CXX"));
                let exempt = fields.iter().any(|field| field.starts_with(b"Munsupported jsonb version"));
                assert!(!ours || exempt, "{}", String::from_utf8_lossy(body));
            }
            _ => {}
        }
        said = rest;
    }
}
