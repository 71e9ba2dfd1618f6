//! Encodings of scripts. The golden files in `testdata/mssql` have the rest.

use std::path::Path;

use super::Source;
use crate::input::Input;
use crate::start::Start;
use crate::testing::load;

/// Management Studio writes UTF-16 with a byte order mark, and Windows line breaks.
#[test]
fn utf_16() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/mssql/studio.sql");
    let text = std::fs::read_to_string(&path).unwrap();
    let temporary = tempfile::NamedTempFile::new().unwrap();
    let units: Vec<u8> =
        format!("\u{feff}{}", text.replace('\n', "\r\n")).encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(temporary.path(), units).unwrap();
    let found =
        load(&mut Source::new(Input::open(temporary.path()).unwrap(), Start::fixed()).unwrap()).unwrap();
    let expected = load(&mut Source::new(Input::open(&path).unwrap(), Start::fixed()).unwrap()).unwrap();
    assert_eq!(found.replace("\\r\\n", "\\n"), expected);
}
