//! `kafka`: the producer of changefeeds, against brokers in memory that answer with the input.
//!
//! ```text
//!   first part    a byte of options, and a line for each message: a key of one byte, then the value
//!   other parts   the answers, in the order of the requests
//! ```
//! A broker puts the right length and number before an answer, unless it begins with `!`. It reads each batch of
//! records, so a call that succeeds can be compared with what has arrived.

use std::collections::{BTreeSet, VecDeque};
use std::io::{self, Read as _};
use std::sync::{Arc, Mutex};

use base::Timestamp;
use base::env::os::OsClock;
use base::env::{Blocking, Env, Listener, Net, Stream};
use bytes::Buf as _;
use changefeeds::{
    Batch, ClientOptions, Endpoint, Host, Mechanism, Message, Protocol, Remote, Sasl, Sinks as _,
};
use datum::Result;
use futures::future::BoxFuture;
use sink_clients::SinkClients;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};

use super::check::judge;
use super::input::parts;
use super::runtime::runtime;

const TOPIC: &str = "t";
const PRODUCE: i16 = 0;
const SASL_AUTHENTICATE: i16 = 36;
/// In an answer it stands for the random nonce that ends the first message of SCRAM.
const NONCE: &[u8] = &[b'@'; 24];
const REPEATS: usize = 3;

/// A key and a value.
type Record = (Option<Vec<u8>>, Option<Vec<u8>>);

/// All addresses lead here.
struct Brokers(Arc<Mutex<Script>>);

struct Script {
    answers: VecDeque<Vec<u8>>,
    /// The bodies of the requests Produce.
    produced: Vec<Vec<u8>>,
}

/// Runs one input. An error says that the producer has given up.
pub fn run(data: &[u8]) -> Result<()> {
    let parts = parts(data);
    let [options, lines @ ..] = parts[0] else { return Ok(()) };
    let messages: Vec<Message> = lines.split(|byte| *byte == b'\n').map(message_of).collect();
    let answers = parts[1..].iter().map(|answer| answer.to_vec()).collect();
    let script = Arc::new(Mutex::new(Script { answers, produced: Vec::new() }));
    let env =
        Env::new(Arc::new(OsClock::new()), 7, Blocking::Inline).with_net(Arc::new(Brokers(script.clone())));
    let result = runtime().block_on(produce(env, *options, &messages));

    let script = script.lock().expect("no broker panics");
    let arrived: BTreeSet<Record> = script.produced.iter().flat_map(|request| records_of(request)).collect();
    let has_all = messages.into_iter().all(|message| arrived.contains(&(Some(message.key), message.value)));
    assert!(has_all || result.is_err(), "a message has not arrived");
    result.inspect_err(judge)
}

fn message_of(line: &[u8]) -> Message {
    let (key, value) = line.split_at(line.len().min(1));
    let value = (!value.is_empty()).then(|| value.to_vec());
    Message { topic: TOPIC.into(), schema_version: 1, key: key.to_vec(), value }
}

/// Sends the messages and a resolved timestamp. As a job does, it repeats a batch that has failed.
async fn produce(env: Env, options: u8, messages: &[Message]) -> Result<()> {
    let mechanisms =
        [None, Some(Mechanism::Plain), Some(Mechanism::ScramSha256), Some(Mechanism::ScramSha512)];
    let login = |mechanism| Sasl { mechanism, user: "user".to_owned(), password: "pencil".to_owned() };
    let remote = Remote {
        endpoint: Endpoint {
            protocol: Protocol::Kafka { sasl: mechanisms[usize::from(options & 3)].map(login) },
            hosts: vec![Host { name: "broker".to_owned(), port: 9092 }],
            tls: None,
        },
        options: ClientOptions {
            waits_for_replicas: options & 4 != 0,
            compresses: options & 8 != 0,
            ..ClientOptions::default()
        },
        topics: vec![TOPIC.to_owned()],
        dialer: outbound::Dialer::direct(env.clone()),
    };
    let mut sink = SinkClients::new(env).open(remote).await?;
    let batch = Batch { messages, since: Timestamp::ZERO, attempt: 1, offset: 0 };
    let mut sent = sink.send(batch).await;
    for _ in 0..REPEATS {
        if sent.as_ref().inspect_err(|error| judge(error)).is_err() && sink.can_resume() {
            sent = sink.send(batch).await;
        }
    }
    sent?;
    sink.resolve(Timestamp::ZERO, b"resolved").await
}

impl Net for Brokers {
    fn listen<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }

    fn connect<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        let (ours, theirs) = tokio::io::duplex(1 << 16);
        tokio::spawn(serve(theirs, self.0.clone()));
        let stream: Stream = Box::new(ours);
        Box::pin(async move { Ok(stream) })
    }
}

/// Closes the connection when no answer is left.
async fn serve(mut stream: DuplexStream, script: Arc<Mutex<Script>>) -> io::Result<()> {
    loop {
        let length = stream.read_u32().await?;
        let mut request = vec![0; length as usize];
        stream.read_exact(&mut request).await?;
        let answer = script.lock().expect("no broker panics").answer(&request);
        let Some(answer) = answer else { return Ok(()) };
        stream.write_all(&answer).await?;
    }
}

impl Script {
    fn answer(&mut self, mut request: &[u8]) -> Option<Vec<u8>> {
        let (api, _version, number) = (request.get_i16(), request.get_i16(), request.get_u32());
        let _client = take_string(&mut request);
        if api == PRODUCE {
            self.produced.push(request.to_vec());
        }
        let mut body = self.answers.pop_front()?;
        if body.starts_with(b"!") {
            // Answers to later requests must not arrive before those are read.
            return Some(body.into_iter().skip(1).take(12).collect());
        }
        if api == SASL_AUTHENTICATE
            && let Some(nonce) = request.rchunks_exact(NONCE.len()).next()
            && let Some(at) = body.windows(NONCE.len()).position(|window| window == NONCE)
        {
            body[at..at + NONCE.len()].copy_from_slice(nonce);
        }
        Some([body.len() as u32 + 4, number].into_iter().flat_map(u32::to_be_bytes).chain(body).collect())
    }
}

/// Panics unless the request is well-formed.
fn records_of(mut request: &[u8]) -> Vec<Record> {
    // The transaction, the wanted acknowledgements and the timeout.
    request.advance(8);
    assert_eq!((request.get_i32(), take_string(&mut request)), (1, TOPIC.as_bytes()));
    let mut records = Vec::new();
    for _ in 0..request.get_i32() {
        let (_partition, length) = (request.get_i32(), request.get_u32());
        read_batch(take(&mut request, length as usize), &mut records);
    }
    assert!(request.is_empty());
    records
}

fn read_batch(mut batch: &[u8], records: &mut Vec<Record>) {
    let (_offset, length) = (batch.get_i64(), batch.get_u32());
    assert_eq!(length as usize, batch.len());
    let (_epoch, format, checksum) = (batch.get_i32(), batch.get_u8(), batch.get_u32());
    assert_eq!((format, checksum), (2, crc32c::crc32c(batch)));
    let (compression, last) = (batch.get_i16(), batch.get_i32());
    // Two times, the producer and its sequence.
    batch.advance(30);
    assert_eq!(batch.get_i32(), last + 1);
    assert!(last >= 0, "a batch is empty");
    let mut expanded = Vec::new();
    let mut rest = batch;
    if compression == 1 {
        flate2::read::GzDecoder::new(batch).read_to_end(&mut expanded).expect("it is gzip");
        rest = &expanded;
    }
    for place in 0..=i64::from(last) {
        let record = take_bytes(&mut rest).expect("a record is not null");
        // After its attributes and its time.
        let mut fields = &record[2..];
        assert_eq!(take_varint(&mut fields), place);
        records.push((take_bytes(&mut fields), take_bytes(&mut fields)));
        assert_eq!(fields, [0_u8], "no headers follow");
    }
    assert!(rest.is_empty());
}

fn take<'a>(input: &mut &'a [u8], length: usize) -> &'a [u8] {
    input.split_off(..length).expect("a request is complete")
}

fn take_string<'a>(input: &mut &'a [u8]) -> &'a [u8] {
    let length = input.get_u16();
    take(input, usize::from(length))
}

fn take_bytes(input: &mut &[u8]) -> Option<Vec<u8>> {
    let length = usize::try_from(take_varint(input)).ok()?;
    Some(take(input, length).to_vec())
}

fn take_varint(input: &mut &[u8]) -> i64 {
    let length = 1 + input.iter().take_while(|byte| **byte >= 0x80).count();
    let zigzag =
        take(input, length).iter().rev().fold(0_i64, |sum, byte| (sum << 7) | i64::from(*byte & 0x7f));
    (zigzag >> 1) ^ -(zigzag & 1)
}
