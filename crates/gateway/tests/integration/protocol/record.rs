//! Records the answers of a PostgreSQL server in a script.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use super::script::{Answers, Paragraph};

/// The script with the answers of the server at this address.
pub fn record(script: &str, addr: &str) -> String {
    let mut out = String::new();
    let mut stream = None;
    for paragraph in Paragraph::of(script) {
        if paragraph.connects() || stream.is_none() {
            let connection = TcpStream::connect(addr).expect("the server listens");
            connection.set_read_timeout(Some(Duration::from_secs(2))).expect("a read timeout can be set");
            stream = Some(connection);
        }
        let connection = stream.as_mut().expect("connected");
        connection.write_all(&paragraph.bytes()).expect("the server reads");
        let mut answers = Answers::default();
        let mut chunk = [0; 4096];
        while !answers.ready {
            match connection.read(&mut chunk) {
                Ok(n @ 1..) => answers.push(&chunk[..n]),
                Ok(_) => {
                    answers.text.push_str("    (closed)\n");
                    break;
                }
                Err(_) => panic!("no answer to {:?}", paragraph.lines),
            }
        }
        out.push_str(&format!("{}\n{}\n", paragraph.lines.join("\n"), answers.text));
    }
    out.truncate(out.trim_end().len());
    out + "\n"
}
