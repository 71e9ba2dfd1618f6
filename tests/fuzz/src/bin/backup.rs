//! `cargo xtask fuzz backup`: see `fuzz::backup`.
#![no_main]

use fuzz::findings;
use libfuzzer_sys::{Corpus, fuzz_target};

fuzz_target!(init: findings::prepare(), |data: &[u8]| -> Corpus { findings::watch(data, fuzz::backup::run) });
