//! The locales that have a collation in every database.
//!
//! The position of a locale gives the OID of its collation, which descriptors store. So the lists only grow at the end.

/// Language tags of ICU.
pub fn icu_locales() -> impl Iterator<Item = &'static str> {
    include_str!("icu_locales.txt").split_ascii_whitespace()
}

/// Names of the C library's locales, without an encoding.
pub fn libc_locales() -> impl Iterator<Item = &'static str> {
    include_str!("libc_locales.txt").split_ascii_whitespace()
}
