//! Checksums, integers in other bases, and facts about Unicode.

use unicode_normalization::UNICODE_VERSION;
use unicode_normalization::char::is_public_assigned;

use crate::functions::scalars;

scalars! {
    bytea_reverse(bytes: bin) => bytes.iter().rev().copied().collect::<Vec<u8>>();
    crc32(bytes: bin) => i64::from(checksum(bytes));
    crc32_castagnoli(bytes: bin) => i64::from(crc32c::crc32c(bytes));
    to_bin32(n: i4) => format!("{n:b}");
    to_bin64(n: i8) => format!("{n:b}");
    to_oct32(n: i4) => format!("{n:o}");
    to_oct64(n: i8) => format!("{n:o}");
    unicode_assigned(text: txt) => text.chars().all(|c| is_public_assigned(c) || is_for_private_use(c));
    unicode_version() => format!("{}.{}", UNICODE_VERSION.0, UNICODE_VERSION.1);
}

fn checksum(bytes: &[u8]) -> u32 {
    let mut crc = flate2::Crc::new();
    crc.update(bytes);
    crc.sum()
}

fn is_for_private_use(c: char) -> bool {
    matches!(c, '\u{e000}'..='\u{f8ff}' | '\u{f0000}'..='\u{ffffd}' | '\u{100000}'..='\u{10fffd}')
}
