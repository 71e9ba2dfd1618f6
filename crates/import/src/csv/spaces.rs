//! [`Gap`]: files whose values are separated by spaces, as programs for terminals and old scientific ones write them.
//!
//! [`Spaces`] reads such a file with one tab between two values, so that the rest of the import sees a usual file.

use std::io::{self, Read};

use anyhow::{Result, bail};

use crate::csv::number;

/// As many lines are looked at.
const LINES: usize = 200;
/// As many lines can be above the header.
const TITLES: usize = 20;

/// What separates two values: so many spaces, or a tab.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    spaces: usize,
    /// The first line has no name for the first column, as R writes it.
    has_row_names: bool,
}

/// A line without its separators.
struct Line {
    number: u64,
    values: Vec<String>,
}

impl Gap {
    /// Any number of spaces, as `--delimiter space` says.
    pub fn any(text: &[u8]) -> Gap {
        let gap = Gap { spaces: 1, has_row_names: false };
        let lines = gap.lines(text, true);
        let width = |at: usize| lines.get(at).map_or(0, |line: &Line| line.values.len());
        let has_row_names =
            width(0) > 0 && lines.iter().skip(1).all(|line| line.values.len() == width(0) + 1);
        Gap { has_row_names: has_row_names && lines.len() > 1, ..gap }
    }

    /// Finds out whether spaces separate the values of a file that has no other separator.
    ///
    /// # Errors
    /// If they seem to, but it is not clear where the columns are.
    pub fn find(text: &[u8], is_whole: bool) -> Result<Option<Gap>> {
        let single = Gap { spaces: 1, has_row_names: false };
        let lines = single.lines(text, is_whole);
        let (Some(first), Some(rows)) = (lines.first(), lines.get(1..).filter(|rows| !rows.is_empty()))
        else {
            return Ok(None);
        };
        let named = Gap::any(text);
        let is_quoted = |value: &String| value.starts_with('"');
        let has_quotes = first.values.iter().all(is_quoted);
        if named.has_row_names && has_quotes && rows.iter().all(|row| is_quoted(&row.values[0])) {
            return Ok(Some(named));
        }
        let width = first.values.len();
        // A scientific file can have a title.
        let is_numeric = (1..lines.len().min(TITLES + 2)).any(|begin| {
            let (header, rows) = (&lines[begin - 1], &lines[begin..]);
            let width = header.values.len();
            width > 1
                && (begin == 1 || rows.len() > 1)
                && rows.iter().all(|row| row.values.len() == width && row.values.iter().all(|value| is_number(value)))
                // `1 234 567` is one number.
                && !rows.iter().all(|row| is_number(&row.values.join(" ")))
        });
        if is_numeric || width > 1 && has_quotes && is_table(&lines) {
            return Ok(Some(single));
        }
        // Values with spaces, in columns that are wide enough.
        let double = Gap { spaces: 2, ..single };
        let aligned = double.lines(text, is_whole);
        if aligned[0].values.len() > 1 && is_table(&aligned) {
            return Ok(Some(double));
        }
        let has_numbers = |at: usize| rows.iter().all(|row| is_number(&row.values[at]));
        if width > 2 && is_table(&lines) && (0..width).any(has_numbers) {
            return Ok(Some(single));
        }
        let spread = aligned.iter().filter(|line| line.values.len() > 1 && !is_prose(&line.values)).count();
        if spread > 1 && spread * 3 >= aligned.len() * 2 || has_quotes && width > 1 {
            bail!(
                "line {}: spaces seem to separate the values, but it is not clear where each column begins. Replace the \
                 spaces between columns by tabs, or open the file in a spreadsheet with columns of fixed width, and save \
                 it as CSV. If no value contains spaces, add --delimiter space",
                first.number
            );
        }
        Ok(None)
    }

    /// The lines that are not empty. The last one is left out if it may be cut.
    fn lines(self, text: &[u8], is_whole: bool) -> Vec<Line> {
        let mut converted = Vec::new();
        let mut spaces = Spaces::new(text, self);
        let mut lines = Vec::new();
        for (number, line) in (1..).zip(text.split_inclusive(|byte| *byte == b'\n')) {
            if lines.len() == LINES || !is_whole && !line.ends_with(b"\n") {
                break;
            }
            converted.clear();
            spaces.convert(line, &mut converted);
            let line = String::from_utf8_lossy(&converted);
            let line = line.trim_end_matches(['\n', '\r']);
            if !line.is_empty() {
                let values = line.split('\t').map(str::to_owned).collect();
                lines.push(Line { number, values });
            }
        }
        lines
    }
}

/// Whether all lines have the same number of values.
fn is_table(lines: &[Line]) -> bool {
    lines.iter().all(|line| line.values.len() == lines[0].values.len())
}

fn is_number(value: &str) -> bool {
    let mut out = String::new();
    !value.ends_with(',') && b".,".iter().any(|decimal| number::parse(value, *decimal, &mut out).is_some())
}

/// Whether two spaces follow a sentence, not a value.
fn is_prose(parts: &[String]) -> bool {
    parts[..parts.len() - 1].iter().all(|part| part.ends_with(['.', '!', '?', ':']))
}

/// Reads UTF-8 text with one tab in place of each gap.
pub struct Spaces<R> {
    input: R,
    gap: Gap,
    /// Whether the next byte begins a line, after spaces.
    begins_line: bool,
    /// Spaces that have not been written.
    spaces: usize,
    has_hash: bool,
    is_quoted: bool,
    last: u8,
    text: Vec<u8>,
    at: usize,
}

impl<R: Read> Spaces<R> {
    pub fn new(input: R, gap: Gap) -> Spaces<R> {
        Spaces {
            input,
            gap,
            begins_line: true,
            spaces: 0,
            has_hash: false,
            is_quoted: false,
            last: b'\n',
            text: Vec::new(),
            at: 0,
        }
    }

    fn convert(&mut self, text: &[u8], out: &mut Vec<u8>) {
        for byte in text.iter().copied() {
            if self.is_quoted {
                self.is_quoted = byte != b'"';
                out.push(byte);
                self.last = byte;
                continue;
            }
            match byte {
                b' ' => self.spaces += 1,
                b'\t' => self.spaces += self.gap.spaces,
                b'\n' | b'\r' => {
                    (self.begins_line, self.spaces, self.has_hash) = (true, 0, false);
                    out.push(byte);
                    self.last = byte;
                }
                // `# x y z` is a header.
                b'#' | b'%' if self.begins_line && !self.has_hash => (self.has_hash, self.spaces) = (true, 0),
                _ => {
                    let begins_value = self.begins_line || self.spaces >= self.gap.spaces;
                    if self.begins_line {
                        if std::mem::take(&mut self.gap.has_row_names) {
                            out.push(b'\t');
                        }
                        if self.has_hash && self.spaces == 0 {
                            out.push(b'#');
                        }
                    } else if begins_value {
                        out.push(b'\t');
                    } else {
                        out.extend(std::iter::repeat_n(b' ', self.spaces));
                    }
                    (self.begins_line, self.spaces) = (false, 0);
                    self.is_quoted = byte == b'"' && (begins_value || self.last == b'"');
                    out.push(byte);
                    self.last = byte;
                }
            }
        }
    }
}

impl<R: Read> Read for Spaces<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.at == self.text.len() {
            let mut bytes = [0; 16 << 10];
            let count = self.input.read(&mut bytes)?;
            if count == 0 {
                return Ok(0);
            }
            let mut text = std::mem::take(&mut self.text);
            text.clear();
            self.convert(&bytes[..count], &mut text);
            (self.text, self.at) = (text, 0);
        }
        let count = (&self.text[self.at..]).read(out)?;
        self.at += count;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> String {
        match Gap::find(text.as_bytes(), true) {
            Ok(None) => "no".to_owned(),
            Ok(Some(gap)) => {
                let mut out = String::new();
                Spaces::new(text.as_bytes(), gap).read_to_string(&mut out).unwrap();
                out.replace('\t', "|")
            }
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn reads_clear_columns() {
        for (text, expected) in [
            ("a b c\n1 2.5 3\n  4 5 6\n", "a|b|c\n1|2.5|3\n4|5|6\n"),
            ("# time temp\n  0.1   -3.5\r\n 10.1  -13.5\r\n", "time|temp\n0.1|-3.5\r\n10.1|-13.5\r\n"),
            (
                "Name        City      Age\nAnn Smith   New York  30\nBob  Oslo  7",
                "Name|City|Age\nAnn Smith|New York|30\nBob|Oslo|7",
            ),
            ("Station 7, Oslo\nx y z\n0.1 2 3\n0.2 4 5\n", "Station|7,|Oslo\nx|y|z\n0.1|2|3\n0.2|4|5\n"),
            ("PID TTY TIME CMD\n 12 pts/0 00:00:01 bash\n", "PID|TTY|TIME|CMD\n12|pts/0|00:00:01|bash\n"),
            ("\"a b\" \"c\"\n\"x \"\"y\" \"1  2\"\n", "\"a b\"|\"c\"\n\"x \"\"y\"|\"1  2\"\n"),
            // R: write.table(x)
            (
                "\"mpg\" \"cyl\"\n\"Mazda RX4\" 21 6\n\"Fiat\" 32.4 4\n",
                "|\"mpg\"|\"cyl\"\n\"Mazda RX4\"|21|6\n\"Fiat\"|32.4|4\n",
            ),
        ] {
            assert_eq!(read(text), expected);
        }
    }

    #[test]
    fn leaves_texts_alone() {
        for text in [
            "amount\n1 234 567\n",
            "first name\n1 234\n5 678\n",
            "a b c\nd e f\n",
            "street name\nMain 12\nOak 5\n",
            "phone\n030 123 456\n",
            "text\nOne sentence.  And another.\nMore.  Even more.\n",
            "name\nx\ny\n",
            "a\n",
        ] {
            assert_eq!(read(text), "no", "{text}");
        }
    }

    #[test]
    fn asks_if_columns_are_not_clear() {
        let df = "Filesystem      Size  Used Avail Use% Mounted on\n/dev/sda1        20G   12G  8.0G  60% /\n\
                  tmpfs           1.9G     0  1.9G   0% /dev/shm\n";
        let error = read(df);
        assert!(error.starts_with("line 1: spaces seem to separate the values, but"), "{error}");
    }
}
