//! Protocol messages as text.
//!
//! ```text
//!   Parse s 'SELECT $1::int'                   messages of the client
//!   Bind p s formats=0 '7' results=1           values are text, NULL, or bytes: '\x00\x07'
//!   Execute p 2
//!   Sync
//!       ParseComplete                          answers of the server, indented
//!       ...
//! ```
//! The messages of a paragraph are sent together. The server must answer the last one with ReadyForQuery or
//! CopyInResponse, or by closing the connection.

/// One paragraph of a script.
pub struct Paragraph<'a> {
    /// Its comments and messages, without the answers.
    pub lines: Vec<&'a str>,
}

impl<'a> Paragraph<'a> {
    /// Splits a script into paragraphs.
    pub fn of(script: &'a str) -> Vec<Paragraph<'a>> {
        let mut out = vec![Paragraph { lines: Vec::new() }];
        for line in script.lines().filter(|line| !line.starts_with("    ")) {
            match out.last_mut() {
                Some(last) if !line.is_empty() => last.lines.push(line),
                _ => out.push(Paragraph { lines: Vec::new() }),
            }
        }
        out.retain(|paragraph| !paragraph.lines.is_empty());
        out
    }

    fn requests(&self) -> impl Iterator<Item = &'a str> {
        self.lines.iter().copied().filter(|line| !line.starts_with('#'))
    }

    /// Whether it opens a new connection.
    pub fn connects(&self) -> bool {
        self.requests().next().is_some_and(|line| line.starts_with("Connect "))
    }

    /// The encoded messages.
    pub fn bytes(&self) -> Vec<u8> {
        self.requests().flat_map(request).collect()
    }
}

/// Splits a line at spaces outside of quotes. `None` is the word NULL.
fn words(line: &str) -> Vec<Option<Vec<u8>>> {
    let mut out = Vec::new();
    let mut word: Option<Vec<u8>> = None;
    let (mut quoted, mut has_quotes) = (false, false);
    let mut bytes = line.bytes();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\'' => {
                quoted = !quoted;
                has_quotes = true;
                word.get_or_insert_default();
            }
            b'\\' if quoted => {
                assert_eq!(bytes.next(), Some(b'x'), "the only escape is \\xNN: {line}");
                let digits = [bytes.next().unwrap(), bytes.next().unwrap()];
                let digits = std::str::from_utf8(&digits).unwrap();
                word.get_or_insert_default().push(u8::from_str_radix(digits, 16).unwrap());
            }
            b' ' if !quoted => {
                out.extend(word.take().map(|word| (has_quotes || word != b"NULL").then_some(word)));
                has_quotes = false;
            }
            byte => word.get_or_insert_default().push(byte),
        }
    }
    out.extend(word.take().map(|word| (has_quotes || word != b"NULL").then_some(word)));
    out
}

fn number<T: std::str::FromStr>(word: &[u8]) -> T {
    std::str::from_utf8(word).ok().and_then(|word| word.parse().ok()).expect("a number")
}

fn formats(word: &[u8]) -> Vec<u8> {
    let codes: Vec<i16> = word.split(|b| *b == b',').filter(|c| !c.is_empty()).map(number).collect();
    let count = (codes.len() as u16).to_be_bytes();
    count.into_iter().chain(codes.into_iter().flat_map(i16::to_be_bytes)).collect()
}

fn request(line: &str) -> Vec<u8> {
    let words = words(line);
    let (kind, rest) = words.split_first().expect("a request");
    let kind = String::from_utf8(kind.clone().expect("a request")).expect("a request");
    let text = |i: usize| rest.get(i).cloned().flatten().unwrap_or_default();
    let string = |i: usize| [&text(i)[..], b"\0"].concat();
    let (letter, body) = match kind.as_str() {
        "Connect" => {
            let version = String::from_utf8(text(0)).expect("a version");
            let (major, minor) = version.split_once('.').expect("a version");
            let version = number::<u32>(major.as_bytes()) << 16 | number::<u32>(minor.as_bytes());
            let mut body = version.to_be_bytes().to_vec();
            for pair in rest[1..].iter().flatten() {
                let equals = pair.iter().position(|b| *b == b'=').expect("name=value");
                body.extend([&pair[..equals], b"\0", &pair[equals + 1..], b"\0"].concat());
            }
            body.push(0);
            return [&(body.len() as u32 + 4).to_be_bytes()[..], &body].concat();
        }
        "Query" => (b'Q', string(0)),
        "Parse" => {
            let types: Vec<u32> = rest.iter().skip(2).flatten().map(|word| number(word)).collect();
            let mut body = [string(0), string(1), (types.len() as u16).to_be_bytes().to_vec()].concat();
            body.extend(types.into_iter().flat_map(u32::to_be_bytes));
            (b'P', body)
        }
        "Bind" => {
            let (mut given, mut wanted, mut values) = (formats(b""), formats(b""), Vec::new());
            for word in rest.iter().skip(2) {
                match word {
                    Some(word) if word.starts_with(b"formats=") => given = formats(&word[8..]),
                    Some(word) if word.starts_with(b"results=") => wanted = formats(&word[8..]),
                    value => values.push(value),
                }
            }
            let mut body = [string(0), string(1), given].concat();
            body.extend((values.len() as u16).to_be_bytes());
            for value in values {
                match value {
                    Some(value) => {
                        body.extend((value.len() as u32).to_be_bytes());
                        body.extend(value);
                    }
                    None => body.extend((-1i32).to_be_bytes()),
                }
            }
            body.extend(wanted);
            (b'B', body)
        }
        "Describe" | "Close" => (if kind == "Close" { b'C' } else { b'D' }, [text(0), string(1)].concat()),
        "Execute" => {
            let rows: i32 = rest.get(1).map_or(0, |_| number(&text(1)));
            (b'E', [string(0), rows.to_be_bytes().to_vec()].concat())
        }
        "CopyData" => (b'd', text(0)),
        "CopyFail" => (b'f', string(0)),
        "CopyDone" => (b'c', Vec::new()),
        "Flush" => (b'H', Vec::new()),
        "Sync" => (b'S', Vec::new()),
        "Terminate" => (b'X', Vec::new()),
        // Any type and any body.
        "Raw" => (text(0)[0], text(1)),
        other => panic!("unknown message: {other}"),
    };
    [&[letter][..], &(body.len() as u32 + 4).to_be_bytes(), &body].concat()
}

/// The answers of the server so far.
#[derive(Default)]
pub struct Answers {
    bytes: Vec<u8>,
    at: usize,
    /// As text, one line per message.
    pub text: String,
    /// Whether the server waits for the client.
    pub ready: bool,
}

impl Answers {
    /// Adds bytes from the server.
    pub fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        while let Some(rest) = self.bytes.get(self.at..).filter(|rest| rest.len() >= 5) {
            let length = u32::from_be_bytes([rest[1], rest[2], rest[3], rest[4]]) as usize;
            let Some(body) = rest.get(5..1 + length) else { return };
            let (kind, body) = (rest[0], body.to_vec());
            self.at += 1 + length;
            self.ready = matches!(kind, b'Z' | b'G');
            if let Some(line) = show(kind, &body) {
                self.text.push_str(&format!("    {line}\n"));
            }
        }
    }
}

fn quoted(bytes: &[u8]) -> String {
    let shown = bytes.iter().map(|byte| match byte {
        b' '..=b'~' if *byte != b'\\' => char::from(*byte).to_string(),
        byte => format!("\\x{byte:02x}"),
    });
    shown.collect()
}

struct Body<'a>(&'a [u8]);

impl Body<'_> {
    fn take(&mut self, n: usize) -> Vec<u8> {
        let (now, rest) = self.0.split_at(n);
        self.0 = rest;
        now.to_vec()
    }

    fn int(&mut self, n: usize) -> i64 {
        let bytes = self.take(n);
        let first = if bytes[0] & 0x80 == 0 { 0 } else { -1 };
        bytes.iter().fold(first, |all, byte| all << 8 | i64::from(*byte))
    }

    fn string(&mut self) -> String {
        let end = self.0.iter().position(|b| *b == 0).expect("a string ends");
        let text = quoted(&self.take(end));
        self.take(1);
        text
    }
}

/// A message of the server as text; `None` for messages that differ at each start.
fn show(kind: u8, body: &[u8]) -> Option<String> {
    let mut body = Body(body);
    Some(match kind {
        b'R' | b'K' => return None,
        b'S' => {
            let (name, value) = (body.string(), body.string());
            if !["client_encoding", "application_name"].contains(&name.as_str()) {
                return None;
            }
            format!("ParameterStatus {name}={value}")
        }
        b'v' => {
            let version = body.int(4);
            let options: Vec<String> = (0..body.int(4)).map(|_| body.string()).collect();
            let (major, minor) = (version >> 16, version & 0xffff);
            format!("NegotiateProtocolVersion {major}.{minor} [{}]", options.join(" "))
        }
        b'1' => "ParseComplete".into(),
        b'2' => "BindComplete".into(),
        b'3' => "CloseComplete".into(),
        b'n' => "NoData".into(),
        b's' => "PortalSuspended".into(),
        b'I' => "EmptyQueryResponse".into(),
        b't' => {
            let types: Vec<String> = (0..body.int(2)).map(|_| body.int(4).to_string()).collect();
            format!("ParameterDescription {}", types.join(" "))
        }
        b'T' => {
            let columns = (0..body.int(2)).map(|_| {
                let name = body.string();
                body.take(6);
                let ty = body.int(4);
                body.take(6);
                format!(" {name}:{ty}:{}", body.int(2))
            });
            format!("RowDescription{}", columns.collect::<String>())
        }
        b'D' => {
            let values = (0..body.int(2)).map(|_| match body.int(4) {
                -1 => " NULL".to_owned(),
                length => format!(" '{}'", quoted(&body.take(length as usize))),
            });
            format!("DataRow{}", values.collect::<String>())
        }
        b'C' => format!("CommandComplete {}", body.string()),
        b'Z' => format!("ReadyForQuery {}", quoted(body.0)),
        b'A' => {
            body.take(4);
            let (channel, payload) = (body.string(), body.string());
            format!("NotificationResponse {channel} '{payload}'")
        }
        b'G' | b'H' => {
            let format = body.int(1);
            let name = if kind == b'G' { "CopyInResponse" } else { "CopyOutResponse" };
            format!("{name} {format} {}", body.int(2))
        }
        b'd' => format!("CopyData '{}'", quoted(body.0)),
        b'c' => "CopyDone".into(),
        b'E' | b'N' => {
            let mut fields = std::collections::BTreeMap::new();
            while body.0.len() > 1 {
                fields.insert(body.int(1) as u8, body.string());
            }
            let named = [(b'D', "detail"), (b'H', "hint")];
            let more = named.iter().filter_map(|(letter, name)| {
                let text = fields.get(letter)?;
                Some(format!("; {name}: {text}"))
            });
            let more: String = more.collect();
            format!("{} {}: {}{more}", fields[&b'S'], fields[&b'C'], fields[&b'M'])
        }
        other => format!("{} {}", char::from(other), quoted(body.0)),
    })
}
