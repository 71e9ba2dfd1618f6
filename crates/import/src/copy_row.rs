//! [`CopyRow`]: one row in the text format of COPY.

use std::borrow::Cow;

/// A time without the digits after its microseconds. The server would round them: 23:59:59.9999999 to the next day.
pub fn in_microseconds(time: &str) -> Cow<'_, str> {
    let Some((whole, fraction)) = time.rsplit_once('.').filter(|(whole, _)| whole.contains(':')) else {
        return Cow::Borrowed(time);
    };
    match fraction.bytes().take_while(u8::is_ascii_digit).count() {
        0..=6 => Cow::Borrowed(time),
        digits => Cow::Owned(format!("{whole}.{}{}", &fraction[..6], &fraction[digits..])),
    }
}

/// One row in the text format of COPY. The values are those that PostgreSQL's input functions read.
#[derive(Debug, Default)]
pub struct CopyRow {
    text: Vec<u8>,
    columns: usize,
    /// Whether a value can be another one when the import is continued: that of `NOW()`, for example.
    pub is_computed: bool,
}

impl CopyRow {
    /// Removes all values.
    pub fn clear(&mut self) {
        self.text.clear();
        self.columns = 0;
        self.is_computed = false;
    }

    /// Adds NULL.
    pub fn null(&mut self) {
        self.separate();
        self.text.extend_from_slice(b"\\N");
    }

    /// Adds a value.
    pub fn text(&mut self, value: &str) {
        self.separate();
        let mut rest = value.as_bytes();
        while let Some(at) = rest.iter().position(|byte| matches!(byte, b'\\' | b'\t' | b'\n' | b'\r')) {
            self.text.extend_from_slice(&rest[..at]);
            let escape = match rest[at] {
                b'\\' => b"\\\\",
                b'\t' => b"\\t",
                b'\n' => b"\\n",
                _ => b"\\r",
            };
            self.text.extend_from_slice(escape);
            rest = &rest[at + 1..];
        }
        self.text.extend_from_slice(rest);
    }

    /// Adds a value that consists of two parts. The second one has no character that COPY needs to escape.
    pub fn joined(&mut self, value: &str, end: &str) {
        self.text(value);
        self.text.extend_from_slice(end.as_bytes());
    }

    /// Adds a value of type `bytea`.
    pub fn bytes(&mut self, value: &[u8]) {
        const DIGITS: &[u8; 16] = b"0123456789abcdef";
        self.separate();
        self.text.extend_from_slice(b"\\\\x");
        self.text.reserve(value.len() * 2);
        for byte in value {
            self.text.push(DIGITS[usize::from(byte >> 4)]);
            self.text.push(DIGITS[usize::from(byte & 15)]);
        }
    }

    /// Takes a whole row that already has this format, without the line break.
    pub fn line(&mut self, line: &[u8]) {
        self.clear();
        self.text.extend_from_slice(line);
    }

    /// The row without the line break.
    pub fn as_bytes(&self) -> &[u8] {
        &self.text
    }

    fn separate(&mut self) {
        if self.columns > 0 {
            self.text.push(b'\t');
        }
        self.columns += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_what_copy_would_read_otherwise() {
        let mut row = CopyRow::default();
        row.null();
        row.text("a\tb\\N\r\n");
        row.text("");
        row.bytes(&[0, 0xab, 0xff]);
        assert_eq!(row.as_bytes(), b"\\N\ta\\tb\\\\N\\r\\n\t\t\\\\x00abff");
    }
}
