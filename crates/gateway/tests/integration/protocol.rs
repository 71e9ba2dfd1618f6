//! Runs the scripts in `testdata/protocol`: the messages that a client sends, and the expected answers. The answers
//! come from PostgreSQL 15. `RECORD_FROM=host:port` records them again (from a server that trusts the user `postgres`).

mod record;
mod script;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use base::env::Rng;
use gateway::{Config, Gateway};
use script::{Answers, Paragraph};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};

use crate::world;

/// Simulated time passes only while all tasks wait, so after this time there will be no further answer.
const SILENCE: Duration = Duration::from_secs(5);

async fn read_answers(connection: &mut DuplexStream) -> String {
    let mut answers = Answers::default();
    let mut chunk = [0; 4096];
    while !answers.ready {
        match tokio::time::timeout(SILENCE, connection.read(&mut chunk)).await {
            Ok(Ok(n @ 1..)) => answers.push(&chunk[..n]),
            Ok(_) => return answers.text + "    (closed)\n",
            Err(_) => return answers.text + "    (silence)\n",
        }
    }
    answers.text
}

/// Runs a script and returns it with the answers of the node.
async fn run(script: &str, node: Arc<exec::Node>) -> String {
    let gateway = Arc::new(Gateway::new(node, Config::default(), Rng::new(3)));
    let mut out = String::new();
    let mut connection = None;
    for paragraph in Paragraph::of(script) {
        if paragraph.connects() {
            let (client, server) = tokio::io::duplex(1 << 20);
            let gateway = gateway.clone();
            tokio::spawn(async move { gateway.serve(Box::new(server), "peer".into()).await });
            connection = Some(client);
        }
        let connection = connection.as_mut().expect("a script begins with Connect");
        connection.write_all(&paragraph.bytes()).await.expect("the server reads");
        out.push_str(&format!("{}\n{}\n", paragraph.lines.join("\n"), read_answers(connection).await));
    }
    out.truncate(out.trim_end().len());
    out + "\n"
}

#[test]
fn answers_are_as_recorded() {
    let mut files: Vec<_> =
        std::fs::read_dir("testdata/protocol").unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    assert!(!files.is_empty());
    let recorded_from = std::env::var("RECORD_FROM").ok();
    let differ: Vec<String> =
        files.iter().filter_map(|file| differs(file, recorded_from.as_deref())).collect();
    assert!(differ.is_empty(), "\n{}", differ.join("\n"));
}

#[test]
fn what_a_statement_tells_arrives_while_it_runs() {
    let script = "Connect 3.0 user=postgres database=postgres\n\nQuery 'SELECT 1; SELECT pg_sleep(60)'\n";
    let said = world::with_node(async |node| {
        let telling = async {
            // The runtime has `start_paused`, so this ends when the session can do no more.
            tokio::time::sleep(Duration::from_secs(2)).await;
            let notice = datum::Error::new(datum::error::sqlstate::SUCCESSFUL_COMPLETION, "waiting");
            node.sessions()[0].tell(notice);
        };
        tokio::join!(run(script, node.clone()), telling).0
    });
    // The answer to the first statement is not written early.
    assert!(said.ends_with("pg_sleep(60)'\n    NOTICE 00000: waiting\n    (silence)\n"), "{said}");
}

fn differs(file: &Path, record_from: Option<&str>) -> Option<String> {
    let mut recorded = std::fs::read_to_string(file).unwrap();
    if let Some(addr) = record_from {
        recorded = record::record(&recorded, addr);
        std::fs::write(file, &recorded).unwrap();
    }
    let actual = world::with_node(async |node| run(&recorded, node).await);
    let at = actual.lines().zip(recorded.lines()).position(|(a, b)| a != b)?;
    let around = |text: &str| {
        let lines = text.lines().skip(at.saturating_sub(6)).take(12);
        lines.map(|line| format!("  {line}\n")).collect::<String>()
    };
    let (name, line) = (file.display(), at + 1);
    Some(format!("{name}: line {line}: got\n{}instead of\n{}", around(&actual), around(&recorded)))
}
