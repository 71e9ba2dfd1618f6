//! `replication`: what the other end of logical replication sends. The first byte chooses the parser.
//!
//! ```text
//!   to a publisher    P, T, W   a command, for a slot of pgoutput, test_decoding or wal2json
//!                     f         feedback during a stream
//!   to a subscriber   m         messages of pgoutput
//!                     c         the number of columns, and a line of the first copy
//!                     q         the answer to a query
//!                     s         a connection string
//! ```

use datum::Result;
use publisher::testing::{Feedback, open_plugin, parse_command};
use subscriber::testing::{RowDecoder, Value, copied_row, password_and_servers, query, without_secrets};
use tokio::io::AsyncWriteExt as _;

use super::check::{judge, text_of};
use super::input::parts;
use super::runtime::runtime;

/// Runs one input. An error says that it was refused.
pub fn run(data: &[u8]) -> Result<()> {
    let Some((kind, rest)) = data.split_first() else { return Ok(()) };
    let result = match (*kind, text_of(rest)) {
        (b'P', Some(text)) => command(text, "pgoutput"),
        (b'T', Some(text)) => command(text, "test_decoding"),
        (b'W', Some(text)) => command(text, "wal2json"),
        (b'f', _) => feedback(rest),
        (b'm', _) => messages(rest),
        (b'c', _) => copy_line(rest),
        // The publisher chooses the codes of its errors.
        (b'q', _) => return runtime().block_on(answer(rest)),
        (b's', Some(text)) => connection_string(text),
        _ => Ok(()),
    };
    result.inspect_err(judge)
}

fn quoted(text: &str, quote: &str) -> String {
    format!("{quote}{}{quote}", text.replace(quote, &quote.repeat(2)))
}

/// A command and a list of publications mean the same when all their names are quoted.
fn command(text: &str, plugin: &str) -> Result<()> {
    let Some((slot, from, options)) = parse_command(text)? else { return Ok(()) };
    let mut list = Vec::new();
    for (name, value) in &options {
        let value = value.as_deref().map(|value| quoted(value, "'")).unwrap_or_default();
        list.push(format!("{} {value}", quoted(name, "\"")));
    }
    let list = if list.is_empty() { String::new() } else { format!("({})", list.join(", ")) };
    let printed = format!("START_REPLICATION SLOT {} LOGICAL {from} {list}", quoted(&slot, "\""));
    assert_eq!(parse_command(&printed), Ok(Some((slot, from, options.clone()))));

    let Some(publications) = open_plugin(plugin, &options)? else { return Ok(()) };
    let names: Vec<String> = publications.iter().map(|name| quoted(name, "\"")).collect();
    let options = vec![
        ("proto_version".to_owned(), Some("1".to_owned())),
        ("publication_names".to_owned(), Some(names.join(","))),
    ];
    assert_eq!(open_plugin(plugin, &options), Ok(Some(publications)));
    Ok(())
}

fn feedback(message: &[u8]) -> Result<()> {
    if let Some(feedback) = Feedback::parse(message)? {
        assert!(message[1..].starts_with(feedback.positions.map(u64::to_be_bytes).as_flattened()));
        assert_eq!(feedback.wants_reply, message[33] != 0);
    }
    Ok(())
}

/// Each row that is decoded gives the bytes of its message again.
fn messages(data: &[u8]) -> Result<()> {
    let mut decoder = RowDecoder::default();
    for message in parts(data) {
        // After the kind of the message, the table, and the kind of the row.
        let mut at = 6;
        for row in decoder.rows(message)? {
            let mut encoded = (row.len() as u16).to_be_bytes().to_vec();
            for value in &row {
                match value {
                    Value::Null => encoded.push(b'n'),
                    Value::Unchanged => encoded.push(b'u'),
                    Value::Text(bytes) | Value::Binary(bytes) => {
                        encoded.push(if matches!(value, Value::Text(_)) { b't' } else { b'b' });
                        encoded.extend((bytes.len() as u32).to_be_bytes());
                        encoded.extend_from_slice(bytes);
                    }
                }
            }
            assert!(message[at..].starts_with(&encoded), "a row is not that of its message");
            at += encoded.len() + 1;
        }
    }
    Ok(())
}

fn copy_line(data: &[u8]) -> Result<()> {
    let [width, line @ ..] = data else { return Ok(()) };
    let width = usize::from(*width % 8);
    let row = copied_row(line, width)?;
    assert_eq!(row.len(), width);
    let escaped = |byte: &u8| match *byte {
        b'\\' => b"\\\\".to_vec(),
        b'\t' => b"\\t".to_vec(),
        b'\n' => b"\\n".to_vec(),
        other => vec![other],
    };
    let field = |value: &Value| match value {
        Value::Text(bytes) => bytes.iter().flat_map(escaped).collect::<Vec<u8>>(),
        _ => b"\\N".to_vec(),
    };
    let mut printed = row.iter().map(field).collect::<Vec<_>>().join(&b'\t');
    printed.push(b'\n');
    assert_eq!(copied_row(&printed, width), Ok(row));
    Ok(())
}

/// The result does not depend on how its bytes arrive.
async fn answer(data: &[u8]) -> Result<()> {
    let whole = answer_in_pieces(data, 1 << 16).await;
    assert_eq!(answer_in_pieces(data, 7).await, whole);
    whole.map(drop)
}

async fn answer_in_pieces(data: &[u8], piece_bytes: usize) -> Result<Vec<Vec<Option<String>>>> {
    let (ours, mut theirs) = tokio::io::duplex(piece_bytes);
    let sending = async {
        // The subscriber may hang up at any time.
        let _ = theirs.write_all(data).await;
        let _ = theirs.shutdown().await;
    };
    tokio::join!(query(Box::new(ours)), sending).0
}

/// What views show has the same servers, and no password.
fn connection_string(text: &str) -> Result<()> {
    let shown = without_secrets(text);
    let (_, servers) = password_and_servers(text)?;
    assert_eq!(password_and_servers(&shown), Ok((None, servers)));
    Ok(())
}
