//! `cargo xtask fuzz kafka`: see `fuzz::kafka`.
#![no_main]

use fuzz::findings;
use libfuzzer_sys::{Corpus, fuzz_target};

fuzz_target!(init: findings::prepare(), |data: &[u8]| -> Corpus { findings::watch(data, fuzz::kafka::run) });
