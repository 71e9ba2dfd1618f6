//! `cargo xtask fuzz sql`: see `fuzz::sql`.
#![no_main]

use fuzz::findings;
use libfuzzer_sys::{Corpus, fuzz_target};

fuzz_target!(init: findings::prepare(), |data: &[u8]| -> Corpus { findings::watch(data, fuzz::sql::run) });
