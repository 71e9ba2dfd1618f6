//! to_char, to_date, to_timestamp and to_number: conversion by a user-defined format.
//!
//! - `datetime.rs`: formats of dates, times and intervals; `read.rs`: reading text by them
//! - `number.rs`: formats of numbers, in both directions

mod datetime;
mod number;
mod read;

pub use datetime::{DateTimeFormat, interval_to_char, timestamp_to_char, timestamptz_to_char};
pub use number::{NumberFormat, float_to_char, int_to_char, numeric_to_char, real_to_char, to_number};
pub use read::standard::read_standard;
pub use read::{to_date, to_timestamp};

/// Calls `push` with each character of the quoted text at the start of a format. A backslash quotes the character after
/// it. Returns the length of the text, quotes included.
fn quoted(format: &str, mut push: impl FnMut(char)) -> usize {
    let mut chars = format.char_indices().skip(1);
    while let Some((at, c)) = chars.next() {
        match c {
            '"' => return at + 1,
            '\\' => {
                if let Some((_, c)) = chars.next() {
                    push(c);
                }
            }
            c => push(c),
        }
    }
    format.len()
}
