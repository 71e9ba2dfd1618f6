//! Reads a key from a file that an operator has made.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};

use super::{Secret, wipe};
use crate::Error;

/// No more is read: the path may name a device without an end.
const FILE_BYTES_MAX: usize = 1024;

impl Secret {
    /// The key in a file: 32 bytes as they are, in hex or in base64. A line end may follow.
    ///
    /// # Errors
    /// If the file cannot be read, or contains something else. The message shows nothing of the content.
    pub fn read(path: &Path) -> crate::Result<Secret> {
        let mut content = Vec::with_capacity(FILE_BYTES_MAX + 1);
        let read =
            File::open(path).and_then(|file| file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut content));
        let key = parse(&content);
        wipe(&mut content);
        let path = path.display();
        read.map_err(|error| Error(format!("cannot read {path}: {error}")))?;
        key.map_err(|why| no_key(&path.to_string(), &why))
    }

    /// The same for the value of a secret, which is overwritten. `origin` names it in the message.
    ///
    /// # Errors
    /// If it is no key.
    pub fn of_value(value: &mut [u8], origin: &str) -> crate::Result<Secret> {
        let key = parse(value);
        wipe(value);
        key.map_err(|why| no_key(origin, &why))
    }
}

fn no_key(origin: &str, why: &str) -> Error {
    Error(format!("{origin} {why}, but a key has 32 bytes: raw, in hex or in base64"))
}

fn parse(content: &[u8]) -> Result<Secret, String> {
    // A raw key may itself begin or end with bytes that look like white space.
    if let Some((key, b"" | b"\n" | b"\r\n")) = content.split_first_chunk().map(|(key, rest)| (*key, rest)) {
        return Ok(Secret(key));
    }
    if content.len() > FILE_BYTES_MAX {
        return Err(format!("has more than {FILE_BYTES_MAX} bytes"));
    }
    let text = content.trim_ascii();
    if text.is_empty() {
        return Err("is empty".to_owned());
    }
    if let Some(mut digits) = hex_digits(text) {
        let key = (digits.len() == 64)
            .then(|| Secret(std::array::from_fn(|n| (digits[2 * n] << 4) | digits[2 * n + 1])));
        wipe(&mut digits);
        return key.ok_or_else(|| format!("has {} hex digits instead of 64", digits.len()));
    }
    let text = text.strip_suffix(b"==").or_else(|| text.strip_suffix(b"=")).unwrap_or(text);
    let Ok(mut bytes) = STANDARD_NO_PAD.decode(text).or_else(|_| URL_SAFE_NO_PAD.decode(text)) else {
        return Err(format!("has {} bytes that are neither hex nor base64", content.len()));
    };
    let key = <[u8; 32]>::try_from(&bytes[..]).map(Secret);
    wipe(&mut bytes);
    key.map_err(|_| format!("has {} bytes in base64", bytes.len()))
}

/// The value of each digit, if the text has nothing else. `xxd -p` breaks its lines.
fn hex_digits(text: &[u8]) -> Option<Vec<u8>> {
    let digits = text.iter().filter(|byte| !byte.is_ascii_whitespace());
    digits.map(|byte| char::from(*byte).to_digit(16).map(|digit| digit as u8)).collect()
}

#[cfg(test)]
mod tests {
    use base64::engine::general_purpose::{STANDARD, URL_SAFE};

    use super::*;

    #[test]
    fn all_spellings_give_the_same_key() {
        for key in [[0xfb; 32], [b'\n'; 32], [b'\r'; 32], std::array::from_fn(|n| n as u8 + 1)] {
            let hex: String = key.iter().map(|byte| format!("{byte:02x}")).collect();
            let texts = [
                format!("{}\n{}", &hex[..60], &hex[60..]),
                hex.to_ascii_uppercase(),
                hex,
                STANDARD.encode(key),
                STANDARD_NO_PAD.encode(key),
                URL_SAFE.encode(key),
            ];
            for spelling in texts.iter().map(String::as_bytes).chain([&key[..]]) {
                for end in ["", "\n", "\r\n"] {
                    assert_eq!(parse(&[spelling, end.as_bytes()].concat()).unwrap().0, key);
                }
            }
        }
    }

    #[test]
    fn a_refusal_names_its_cause() {
        let why = |content: &[u8]| parse(content).unwrap_err();
        assert_eq!(why(b" \n"), "is empty");
        assert_eq!(why(&[b'a'; 62]), "has 62 hex digits instead of 64");
        assert_eq!(why(STANDARD.encode([0xfb; 16]).as_bytes()), "has 16 bytes in base64");
        assert_eq!(why(&[0xfb; 33]), "has 33 bytes that are neither hex nor base64");
        assert_eq!(why(&[0; 1025]), "has more than 1024 bytes");
    }
}
