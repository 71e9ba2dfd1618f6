//! Finds the encoding of a file, and reads it as UTF-8.

use std::io::Read;

use anyhow::{Context as _, Result, bail};
use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1250, WINDOWS_1252};
use encoding_rs_io::DecodeReaderBytesBuilder;

use crate::csv::charset::{Charset, DosReader};
use crate::csv::column::shown;

const BUFFER_BYTES: usize = 256 << 10;

/// Reads text of this encoding as UTF-8, without a byte order mark. A byte order mark decides, whatever `charset` is.
pub fn decode(file: impl Read + Send + 'static, charset: Charset) -> Result<Box<dyn Read + Send>> {
    let encoding = match charset {
        Charset::Web(encoding) => encoding,
        Charset::Dos(_, table) => return Ok(Box::new(DosReader::new(file, table))),
    };
    let mut builder = DecodeReaderBytesBuilder::new();
    builder.bom_override(true).strip_bom(true).utf8_passthru(true);
    builder.encoding(Some(encoding).filter(|encoding| *encoding != UTF_8));
    Ok(Box::new(builder.build_with_buffer(file, vec![0; BUFFER_BYTES])?))
}

/// The encoding with this name.
///
/// # Errors
/// If there is none.
pub fn by_name(name: &str) -> Result<Charset> {
    Charset::by_name(name).with_context(|| {
        format!(
            "--encoding {name} is unknown. Known are utf-8, utf-16le, utf-16be, windows-1250 to windows-1258, \
             iso-8859-2 to iso-8859-16, cp437, cp850 and other code pages of DOS, macintosh, koi8-r, shift_jis, \
             euc-jp, euc-kr, gb18030 and big5. If the file has another one, convert it first, for example by \
             iconv -f {name} -t utf-8"
        )
    })
}

/// What the bytes say about the encoding of a file.
#[derive(Debug, Default)]
struct Evidence {
    /// The first line that has UTF-8 characters other than ASCII.
    valid_line: u64,
    /// The first line that is not UTF-8.
    invalid_line: u64,
    /// Text around the first bytes that are not UTF-8.
    sample: Vec<u8>,
}

/// Finds the encoding of a file from all of its bytes. Without a byte order mark, it is UTF-8 if all bytes are valid,
/// or Windows-1252 if the text looks like it.
///
/// # Errors
/// If the file cannot be read, or the encoding remains unclear.
pub fn detect(mut file: impl Read, head: &[u8]) -> Result<Charset> {
    if let Some((encoding, _)) = Encoding::for_bom(head) {
        return Ok(Charset::Web(encoding));
    }
    if let Some(encoding) = utf_16(head) {
        return Ok(Charset::Web(encoding));
    }
    let controls = head.iter().filter(|byte| matches!(**byte, 0..=8 | 14..=26 | 28..=31)).count();
    if controls > 4 && controls * 20 > head.len() {
        bail!("this is not a text file. Known formats are CSV, SQL scripts and SQLite database files");
    }
    let evidence = Evidence::of(&mut file)?;
    if evidence.invalid_line == 0 {
        return Ok(Charset::Web(UTF_8));
    }
    let (invalid, valid, guess) = (evidence.invalid_line, evidence.valid_line, evidence.guess());
    let name = guess.name();
    if valid > 0 {
        bail!(
            "line {valid} is UTF-8, but line {invalid} is not. Correct line {invalid}, or name the encoding by \
             --encoding, for example --encoding {name}"
        );
    }
    let western = Charset::Web(WINDOWS_1252);
    if name != western.name() {
        let (word, western) = (shown(&evidence.word(guess)), shown(&evidence.word(western)));
        bail!(
            "line {invalid} is not UTF-8, and its encoding seems to be {name}. If \"{word}\" is right, add --encoding \
             {name}. If \"{western}\" is right, add --encoding windows-1252. Otherwise name another one"
        );
    }
    Ok(western)
}

/// Checks that a file is UTF-8 as the user says.
///
/// # Errors
/// If it cannot be read, or a line is not valid.
pub fn check_utf_8(mut file: impl Read) -> Result<()> {
    match Evidence::of(&mut file)?.invalid_line {
        0 => Ok(()),
        line => bail!("line {line} is not valid UTF-8. Correct it, or name another --encoding"),
    }
}

/// UTF-16 without a byte order mark: in most languages, every second byte of the first lines is zero.
fn utf_16(head: &[u8]) -> Option<&'static Encoding> {
    let head = &head[..head.len().min(1000) & !1];
    let zeros = |from: usize| head.iter().skip(from).step_by(2).filter(|byte| **byte == 0).count();
    let (first, second, most) = (zeros(0), zeros(1), head.len() / 2 * 2 / 3);
    match () {
        () if head.len() < 4 => None,
        () if second > most && first == 0 => Some(UTF_16LE),
        () if first > most && second == 0 => Some(UTF_16BE),
        () => None,
    }
}

impl Evidence {
    fn of(file: &mut impl Read) -> Result<Evidence> {
        let (mut evidence, mut buffer) = (Evidence::default(), vec![0; BUFFER_BYTES]);
        // A character that is cut at the end of the buffer is moved to its beginning.
        let (mut kept, mut line) = (0, 1);
        loop {
            let count =
                file.read(&mut buffer[kept..]).with_context(|| format!("cannot read after line {line}"))?;
            let (mut at, end) = (0, kept + count);
            while at < end {
                let text = &buffer[at..end];
                let (valid, invalid) = match std::str::from_utf8(text) {
                    Ok(_) => (text.len(), Some(0)),
                    Err(error) => (error.valid_up_to(), error.error_len()),
                };
                if evidence.valid_line == 0
                    && let Some(first) = text[..valid].iter().position(|byte| !byte.is_ascii())
                {
                    evidence.valid_line = line + breaks(&text[..first]);
                }
                line += breaks(&text[..valid]);
                at += valid;
                let invalid = match invalid {
                    Some(invalid) => invalid,
                    None if count == 0 => end - at,
                    None => break,
                };
                if invalid > 0 && evidence.invalid_line == 0 {
                    evidence.invalid_line = line;
                }
                at += invalid;
            }
            if evidence.invalid_line > 0 && evidence.sample.len() < BUFFER_BYTES {
                evidence.sample.extend_from_slice(&buffer[..at]);
            }
            if count == 0 {
                return Ok(evidence);
            }
            buffer.copy_within(at..end, 0);
            kept = end - at;
        }
    }

    /// The most probable encoding of text that is not UTF-8.
    fn guess(&self) -> Charset {
        if let Some(charset) = Charset::dos(850).filter(|_| self.is_from_dos()) {
            return charset;
        }
        let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
        detector.feed(&self.sample, true);
        let guess = detector.guess(None, Utf8Detection::Deny);
        Charset::Web(if guess == WINDOWS_1252 && self.is_central_european() { WINDOWS_1250 } else { guess })
    }

    /// Whether Windows-1252 has a character where no western language has it, and Windows-1250 a letter: `amerykañski`,
    /// `ma³y`. The detector needs more text than some files have.
    fn is_central_european(&self) -> bool {
        self.sample.windows(3).any(|part| {
            let is_before_letter = part[2].is_ascii_alphabetic();
            let is_before_consonant = is_before_letter && !b"aeiouAEIOU".contains(&part[2]);
            match part[1] {
                // ń and ś
                0xf1 | 0x9c => is_before_consonant,
                // ě and ů
                0xec | 0xf9 => part[2].is_ascii_lowercase(),
                // ł, ą, ľ, ż and ş
                0xb3 | 0xb9 | 0xbe | 0xbf | 0xba => {
                    part[0].is_ascii_lowercase() && part[2].is_ascii_lowercase()
                }
                _ => false,
            }
        })
    }

    /// Whether there are letters of code page 850 between other letters, where Windows-1252 has signs that stand at the
    /// beginning or the end of words: `M\x81ller`, `K\x94ln`. Code page 437 has the same ones.
    fn is_from_dos(&self) -> bool {
        let is_letter = |byte: u8| byte.is_ascii_alphabetic();
        let in_words = |is_wanted: fn(u8) -> bool| {
            let parts = self.sample.windows(3);
            parts.filter(|part| is_letter(part[0]) && is_wanted(part[1]) && is_letter(part[2])).count()
        };
        // üéäçêëÄôöÿÖØ
        let dos = in_words(|byte| {
            matches!(byte, 0x81 | 0x82 | 0x84 | 0x87..=0x89 | 0x8d | 0x90 | 0x93 | 0x94 | 0x98 | 0x99 | 0x9d)
        });
        // 0xe1 is ß there. The others are lines and fractions.
        let western = in_words(|byte| byte >= 0xc0 && byte != 0xe1);
        dos > 0 && western == 0
    }

    /// The first word that is not ASCII, in this encoding.
    fn word(&self, charset: Charset) -> String {
        let text = charset.decode(&self.sample);
        let mut words = text.split(|c: char| c.is_whitespace() || ",;|\"".contains(c));
        words.find(|word| !word.is_ascii()).unwrap_or_default().to_owned()
    }
}

fn breaks(text: &[u8]) -> u64 {
    memchr::memchr_iter(b'\n', text).count() as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(file: &[u8]) -> String {
        match detect(file, file) {
            Ok(charset) => charset.name(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn finds_encodings() {
        let cases: [(&[u8], &str); 7] = [
            (b"a,b\n1,2\n", "utf-8"),
            ("a\nMüller\n".as_bytes(), "utf-8"),
            (b"\xef\xbb\xbfa\n\xff", "utf-8"),
            (b"\xff\xfea\0", "utf-16le"),
            (b"a\0,\0b\0\n\0", "utf-16le"),
            (b"\0a\0,\0b\0\n", "utf-16be"),
            (b"a\nM\xfcller\n", "windows-1252"),
        ];
        for (file, expected) in cases {
            assert_eq!(find(file), expected, "{}", file.escape_ascii());
        }
    }

    #[test]
    fn names_the_line_if_the_encoding_is_unclear() {
        let error = find(b"a\nM\xc3\xbcller\nM\xfcller\n");
        assert!(error.starts_with("line 2 is UTF-8, but line 3 is not."), "{error}");
        assert!(find(b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\x01\0").starts_with("this is not a text file"));
        let error = find(b"a\nM\x81ller\n");
        assert!(error.starts_with("line 2 is not UTF-8, and its encoding seems to be"), "{error}");
        assert!(check_utf_8(&b"a\n\xff"[..]).unwrap_err().to_string().starts_with("line 2 "));
    }

    #[test]
    fn asks_for_other_alphabets() {
        let cases = [
            ("windows-1250", "Opis;Kwota\nŻółć i jabłka;12\nŁódź, książka;3\n", "Żółć"),
            ("windows-1250", "waluta;kurs\ndolar amerykański;4\n", "amerykański"),
            ("windows-1251", "Дата;Описание\n24.12.2026;Продукты питания\n", "Дата"),
            ("shift_jis", "日付,内容\n2026-12-24,りんごを買いました\n", "日付"),
        ];
        for (name, text, word) in cases {
            let (bytes, _, _) = Encoding::for_label(name.as_bytes()).unwrap().encode(text);
            let error = find(&bytes);
            assert!(error.contains(&format!("--encoding {name}")), "{error}");
            assert!(error.contains(word) || error.contains("Correct line"), "{error}");
        }
        let error = find(b"name\nM\x81ller\nGr\x94\xe1e\n");
        assert!(error.contains("If \"Müller\" is right, add --encoding cp850."), "{error}");
        // Short texts with symbols look like other languages. Then both readings are shown.
        let error = find(b"PM10 (\xb5g/m\xb3);x\n1;2\n");
        assert!(error.contains("If \"(µg/m³)\" is right, add --encoding windows-1252"), "{error}");
        for text in ["Größe;Straße\n1;Köln\n", "preis\n12 €\n", "prénom\nZoé\n", "año\n1\n", "navn\nSøren\n"]
        {
            let (bytes, _, _) = WINDOWS_1252.encode(text);
            assert_eq!(find(&bytes), "windows-1252", "{text}");
        }
    }

    #[test]
    fn joins_characters_that_are_cut() {
        struct Slow<'a>(&'a [u8]);
        impl Read for Slow<'_> {
            fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
                let Some((first, rest)) = self.0.split_first() else { return Ok(0) };
                (buffer[0], self.0) = (*first, rest);
                Ok(1)
            }
        }
        assert_eq!(detect(Slow("a€ü😀\n".as_bytes()), b"").unwrap().name(), "utf-8");
        assert_eq!(detect(Slow(b"a\xfc"), b"").unwrap().name(), "windows-1252");
    }
}
