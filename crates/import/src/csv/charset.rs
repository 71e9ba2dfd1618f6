//! [`Charset`]: the encoding of a file: one of those that browsers know, or a code page of DOS.

use std::io::{self, Read};

use encoding_rs::{Encoding, UTF_8};
use oem_cp::code_table::DECODING_TABLE_CP_MAP;
use oem_cp::code_table_type::TableType;

/// The character encoding of a file.
#[derive(Clone, Copy)]
pub enum Charset {
    Web(&'static Encoding),
    /// The number of the code page, and its characters.
    Dos(u16, &'static TableType),
}

/// The end of a text file of DOS. The rest of its last block follows.
const END: u8 = 0x1a;

impl Charset {
    /// The one with this name: `windows-1252`, `cp850`, `ibm437`.
    pub fn by_name(name: &str) -> Option<Charset> {
        if let Some(encoding) = Encoding::for_label(name.as_bytes()) {
            return Some(Charset::Web(encoding));
        }
        let name = name.trim().to_ascii_lowercase();
        let number = ["cp", "ibm", "dos-", "oem"].iter().find_map(|prefix| name.strip_prefix(prefix));
        Charset::dos(number.unwrap_or(&name).parse().ok()?)
    }

    /// The code page of DOS with this number.
    pub fn dos(number: u16) -> Option<Charset> {
        Some(Charset::Dos(number, DECODING_TABLE_CP_MAP.get(&number)?))
    }

    pub fn is_utf_8(self) -> bool {
        matches!(self, Charset::Web(encoding) if encoding == UTF_8)
    }

    /// The name that `--encoding` takes.
    pub fn name(self) -> String {
        match self {
            Charset::Web(encoding) => encoding.name().to_ascii_lowercase(),
            Charset::Dos(number, _) => format!("cp{number}"),
        }
    }

    /// The text of these bytes.
    pub fn decode(self, bytes: &[u8]) -> String {
        match self {
            Charset::Web(encoding) => encoding.decode_without_bom_handling(bytes).0.into_owned(),
            Charset::Dos(_, table) => table.decode_string_lossy(bytes),
        }
    }
}

/// Reads text of a code page of DOS as UTF-8.
pub struct DosReader<R> {
    input: R,
    table: &'static TableType,
    text: Vec<u8>,
    at: usize,
    is_at_end: bool,
}

impl<R: Read> DosReader<R> {
    pub fn new(input: R, table: &'static TableType) -> DosReader<R> {
        DosReader { input, table, text: Vec::new(), at: 0, is_at_end: false }
    }
}

impl<R: Read> Read for DosReader<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.at == self.text.len() && !self.is_at_end {
            let mut bytes = [0; 16 << 10];
            let count = self.input.read(&mut bytes)?;
            let end = memchr::memchr(END, &bytes[..count]);
            self.is_at_end = count == 0 || end.is_some();
            self.text = self.table.decode_string_lossy(&bytes[..end.unwrap_or(count)]).into_bytes();
            self.at = 0;
        }
        let count = (&self.text[self.at..]).read(out)?;
        self.at += count;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_code_pages_of_dos() {
        for (name, bytes, expected) in [
            ("cp850", &b"M\x81ller \xb5\x1a\0\0"[..], "Müller Á"),
            ("IBM437", b"M\x81ller \xb5", "Müller ╡"),
            ("858", b"5 \xd5", "5 €"),
        ] {
            let Some(Charset::Dos(_, table)) = Charset::by_name(name) else { panic!("{name} is unknown") };
            let mut text = String::new();
            DosReader::new(bytes, table).read_to_string(&mut text).unwrap();
            assert_eq!(text, expected);
        }
        assert!(matches!(Charset::by_name("cp866"), Some(Charset::Web(_))));
        assert!(Charset::by_name("cp1").is_none() && Charset::by_name("x").is_none());
    }
}
