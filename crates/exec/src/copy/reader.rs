//! Splits the data of a COPY into rows and fields.
//!
//! Data arrives in pieces of any length; an incomplete row waits for the next piece. A field borrows its bytes from
//! the buffer, unless it has escapes.

use std::borrow::Cow;

use datum::error::sqlstate;
use datum::{Error, Result};
use memchr::{memchr2, memchr3};
use sql::statement::{CopyFormat, CopyOptions};

/// The maximum size of a line, or of a row in binary format.
const ROW_BYTES_MAX: usize = 256 << 20;
const SIGNATURE: &[u8; 11] = b"PGCOPY\n\xff\r\n\0";

/// Splits data into rows.
pub(crate) struct Reader {
    options: CopyOptions,
    columns: usize,
    buffer: Vec<u8>,
    at: usize,
    /// How far the current line has been searched for its end, and whether that position is inside quotes.
    searched: (usize, bool),
    /// The end marker has been read: the rest is ignored.
    ended: bool,
    header: Header,
    /// The number of the current line, from 1.
    pub line: u64,
    /// The position of the line's content in the buffer, valid until the next push. Empty in binary format.
    content: (usize, usize),
    /// The fields of the current row.
    fields: Vec<Option<Place>>,
    /// The positions of those that stand for their defaults. They count as NULL.
    pub defaults: Vec<usize>,
    /// The bytes of fields that had escapes.
    unescaped: Vec<u8>,
}

/// The position of a field's bytes.
#[derive(Clone, Copy)]
enum Place {
    Buffer(usize, usize),
    Unescaped(usize, usize),
}

#[derive(PartialEq)]
enum Header {
    /// The header of the binary format, or the line of column names.
    Expected,
    Done,
}

fn is_default_marker(raw: &[u8], options: &CopyOptions) -> bool {
    options.default.as_ref().is_some_and(|marker| marker.as_bytes() == raw)
}

fn bad(message: impl Into<String>) -> Error {
    Error::new(sqlstate::BAD_COPY_FILE_FORMAT, message)
}

impl Reader {
    pub fn new(options: CopyOptions, columns: usize) -> Reader {
        let header = if options.header || options.format == CopyFormat::Binary {
            Header::Expected
        } else {
            Header::Done
        };
        Reader {
            options,
            columns,
            buffer: Vec::new(),
            at: 0,
            searched: (0, false),
            ended: false,
            header,
            line: 0,
            content: (0, 0),
            fields: Vec::with_capacity(columns),
            defaults: Vec::new(),
            unescaped: Vec::new(),
        }
    }

    /// Adds data.
    pub fn push(&mut self, data: &[u8]) -> Result<()> {
        if self.ended {
            return Ok(());
        }
        if self.at > 0 && (self.at == self.buffer.len() || self.at > 1 << 16) {
            self.buffer.drain(..self.at);
            self.searched.0 = self.searched.0.saturating_sub(self.at);
            self.at = 0;
        }
        self.content = (0, 0);
        if self.buffer.len() - self.at + data.len() > ROW_BYTES_MAX {
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "a row of COPY is too large"));
        }
        self.buffer.extend_from_slice(data);
        Ok(())
    }

    /// The size of the data behind the current row.
    pub fn unread_bytes(&self) -> usize {
        self.buffer.len() - self.at
    }

    /// The fields of the row that [`Reader::next`] found, without escapes. `None`: NULL.
    pub fn fields(&self) -> impl ExactSizeIterator<Item = Option<&[u8]>> {
        self.fields.iter().map(|place| {
            place.map(|place| match place {
                Place::Buffer(start, end) => &self.buffer[start..end],
                Place::Unescaped(start, end) => &self.unescaped[start..end],
            })
        })
    }

    /// The bytes of the line, for messages.
    pub fn line_bytes(&self) -> &[u8] {
        &self.buffer[self.content.0..self.content.1]
    }

    /// The text of the line, for messages.
    pub fn text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(self.line_bytes())
    }

    /// Moves to the next row. Returns `false` if it is not complete yet. `last`: there is no more data. `names`: the
    /// column names, for HEADER MATCH.
    pub fn next(&mut self, last: bool, names: &[String]) -> Result<bool> {
        if self.options.format == CopyFormat::Binary {
            return self.next_binary(last);
        }
        loop {
            if self.ended {
                return Ok(false);
            }
            let (content_end, next) = match self.line_end(last) {
                Ok(Some(end)) => end,
                Ok(None) => return Ok(false),
                Err(error) => {
                    self.line += 1;
                    self.content = (self.at, self.buffer.len());
                    return Err(error);
                }
            };
            let may_be_data = self.options.reads_past_end_marker;
            let is_marker =
                self.buffer[self.at..content_end] == *b"\\." && (!may_be_data || next == self.buffer.len());
            if is_marker && may_be_data && !last {
                return Ok(false);
            }
            self.content = (self.at, content_end);
            self.at = next;
            self.searched = (next, false);
            self.line += 1;
            if is_marker {
                self.ended = true;
                return Ok(false);
            }
            self.fields.clear();
            self.defaults.clear();
            self.unescaped.clear();
            match self.options.format {
                CopyFormat::Csv => self.cut_csv()?,
                _ => self.cut_text(),
            }
            if self.header == Header::Expected {
                self.header = Header::Done;
                if self.options.header_match {
                    match_header(self.fields(), names)?;
                }
                continue;
            }
            return Ok(true);
        }
    }

    /// The end of the line's content, and the start of the next line.
    fn line_end(&mut self, last: bool) -> Result<Option<(usize, usize)>> {
        let csv = self.options.format == CopyFormat::Csv;
        let (quote, escape) = (self.options.quote, self.options.escape);
        let (mut i, mut quoted) = self.searched;
        let buffer = &self.buffer;
        loop {
            // Skip to the next byte with a special meaning.
            let rest = &buffer[i..];
            let found = match (csv, quoted) {
                (false, _) => memchr3(b'\n', b'\r', b'\\', rest),
                (true, false) => memchr3(b'\n', b'\r', quote, rest),
                (true, true) => memchr2(quote, escape, rest),
            };
            let Some(n) = found else {
                i = buffer.len();
                break;
            };
            i += n;
            let byte = buffer[i];
            if csv && quoted && byte == escape && escape != quote {
                if i + 1 >= buffer.len() {
                    break;
                }
                i += 2;
            } else if csv && byte == quote {
                quoted = !quoted;
                i += 1;
            } else if byte == b'\n' {
                return Ok(Some((i, i + 1)));
            } else if byte == b'\r' {
                match buffer.get(i + 1) {
                    Some(b'\n') => return Ok(Some((i, i + 2))),
                    Some(_) => return Ok(Some((i, i + 1))),
                    None if last => return Ok(Some((i, i + 1))),
                    None => break,
                }
            } else {
                // The byte after a backslash is data, even if it is a line end or another backslash.
                if i + 1 >= buffer.len() {
                    break;
                }
                i += 2;
            }
        }
        self.searched = (i, quoted);
        if last && self.at < buffer.len() {
            if quoted {
                return Err(bad("unterminated CSV quoted field"));
            }
            return Ok(Some((buffer.len(), buffer.len())));
        }
        Ok(None)
    }

    fn cut_text(&mut self) {
        let Reader { options, buffer, content, fields, defaults, unescaped, .. } = self;
        let (mut i, end) = *content;
        let line = &buffer[..end];
        let (delimiter, null) = (options.delimiter, options.null.as_bytes());
        loop {
            let start = i;
            i += memchr2(delimiter, b'\\', &line[i..]).unwrap_or(end - i);
            let place = if line.get(i) == Some(&b'\\') {
                let from = unescaped.len();
                unescaped.extend_from_slice(&line[start..i]);
                i = unescape(line, i, delimiter, unescaped);
                Place::Unescaped(from, unescaped.len())
            } else {
                Place::Buffer(start, i)
            };
            // NULL is recognized by the raw text, before escapes are replaced.
            let is_default = is_default_marker(&line[start..i], options);
            defaults.extend(is_default.then_some(fields.len()));
            fields.push((line[start..i] != *null && !is_default).then_some(place));
            if i >= end {
                return;
            }
            i += 1;
        }
    }

    fn cut_csv(&mut self) -> Result<()> {
        let Reader { options, buffer, content, fields, defaults, unescaped, .. } = self;
        let (mut i, end) = *content;
        let line = &buffer[..end];
        let (quote, escape, delimiter) = (options.quote, options.escape, options.delimiter);
        let null = options.null.as_bytes();
        loop {
            let start = i;
            i += memchr2(delimiter, quote, &line[i..]).unwrap_or(end - i);
            let quoted = line.get(i) == Some(&quote);
            let place = if quoted {
                let from = unescaped.len();
                unescaped.extend_from_slice(&line[start..i]);
                let mut inside = false;
                while i < end {
                    let byte = line[i];
                    if inside {
                        if byte == escape && line.get(i + 1).is_some_and(|b| *b == quote || *b == escape) {
                            unescaped.push(line[i + 1]);
                            i += 2;
                            continue;
                        }
                        if byte == quote {
                            inside = false;
                        } else {
                            unescaped.push(byte);
                        }
                    } else if byte == delimiter {
                        break;
                    } else if byte == quote {
                        inside = true;
                    } else {
                        unescaped.push(byte);
                    }
                    i += 1;
                }
                if inside {
                    return Err(bad("unterminated CSV quoted field"));
                }
                Place::Unescaped(from, unescaped.len())
            } else {
                Place::Buffer(start, i)
            };
            let value = match place {
                Place::Buffer(start, end) => &line[start..end],
                Place::Unescaped(start, end) => &unescaped[start..end],
            };
            let column = fields.len();
            let is_null = value == null
                && if quoted {
                    options.force_null.contains(&column)
                } else {
                    !options.force_not_null.contains(&column)
                };
            let is_default = is_default_marker(&line[start..i], options);
            defaults.extend(is_default.then_some(column));
            fields.push((!is_null && !is_default).then_some(place));
            if i >= end {
                return Ok(());
            }
            i += 1;
        }
    }

    fn next_binary(&mut self, last: bool) -> Result<bool> {
        if self.ended {
            return Ok(false);
        }
        let short = |last: bool| if last { Err(bad("unexpected EOF in COPY data")) } else { Ok(false) };
        if self.header == Header::Expected {
            let rest = &self.buffer[self.at..];
            if rest.len() < 19 {
                return short(last);
            }
            if rest[..11] != SIGNATURE[..] {
                return Err(bad("COPY file signature not recognized"));
            }
            let flags = u32::from_be_bytes([rest[11], rest[12], rest[13], rest[14]]);
            if flags & 0xffff_0000 != 0 {
                return Err(bad("unrecognized critical flags in COPY file header"));
            }
            let extension = u32::from_be_bytes([rest[15], rest[16], rest[17], rest[18]]) as usize;
            if rest.len() < 19 + extension {
                return short(last);
            }
            self.at += 19 + extension;
            self.header = Header::Done;
        }
        let mut rest = &self.buffer[self.at..];
        if rest.is_empty() && last {
            // PostgreSQL tolerates a missing trailer.
            self.ended = true;
            return Ok(false);
        }
        let Some((count, more)) = rest.split_first_chunk::<2>() else { return short(last) };
        rest = more;
        let count = i16::from_be_bytes(*count);
        if count == -1 {
            self.ended = true;
            return Ok(false);
        }
        if usize::try_from(count).ok() != Some(self.columns) {
            return Err(bad(format!("row field count is {count}, expected {}", self.columns)));
        }
        self.fields.clear();
        for _ in 0..self.columns {
            let Some((length, more)) = rest.split_first_chunk::<4>() else { return short(last) };
            rest = more;
            let length = i32::from_be_bytes(*length);
            if length == -1 {
                self.fields.push(None);
                continue;
            }
            let length = usize::try_from(length).map_err(|_| bad("invalid field size"))?;
            let start = self.buffer.len() - rest.len();
            let Some((_, more)) = rest.split_at_checked(length) else { return short(last) };
            self.fields.push(Some(Place::Buffer(start, start + length)));
            rest = more;
        }
        self.at = self.buffer.len() - rest.len();
        self.line += 1;
        Ok(true)
    }
}

/// Replaces the escapes of a text field, from position `i` on. Returns the end of the field.
fn unescape(line: &[u8], mut i: usize, delimiter: u8, out: &mut Vec<u8>) -> usize {
    while i < line.len() && line[i] != delimiter {
        if line[i] != b'\\' {
            out.push(line[i]);
            i += 1;
            continue;
        }
        i += 1;
        let Some(&byte) = line.get(i) else {
            out.push(b'\\');
            break;
        };
        i += 1;
        match byte {
            b'b' => out.push(0x08),
            b'f' => out.push(0x0c),
            b'n' => out.push(b'\n'),
            b'r' => out.push(b'\r'),
            b't' => out.push(b'\t'),
            b'v' => out.push(0x0b),
            b'0'..=b'7' => {
                let mut code = u32::from(byte - b'0');
                for _ in 0..2 {
                    match line.get(i) {
                        Some(digit @ b'0'..=b'7') => {
                            code = code * 8 + u32::from(digit - b'0');
                            i += 1;
                        }
                        _ => break,
                    }
                }
                out.push(code as u8);
            }
            b'x' => {
                let mut code = None;
                for _ in 0..2 {
                    let digit = line.get(i).and_then(|b| (*b as char).to_digit(16));
                    let Some(digit) = digit else { break };
                    code = Some(code.unwrap_or(0) * 16 + digit);
                    i += 1;
                }
                match code {
                    Some(code) => out.push(code as u8),
                    None => out.push(b'x'),
                }
            }
            other => out.push(other),
        }
    }
    i
}

fn match_header<'f>(fields: impl ExactSizeIterator<Item = Option<&'f [u8]>>, names: &[String]) -> Result<()> {
    if fields.len() != names.len() {
        return Err(bad(format!(
            "wrong number of fields in header line: got {}, expected {}",
            fields.len(),
            names.len()
        )));
    }
    for (i, (field, name)) in fields.zip(names).enumerate() {
        let got = field.map(|f| String::from_utf8_lossy(f).into_owned());
        if got.as_deref() != Some(name) {
            return Err(bad(format!(
                "column name mismatch in header line field {}: got \"{}\", expected \"{name}\"",
                i + 1,
                got.unwrap_or_default()
            )));
        }
    }
    Ok(())
}
