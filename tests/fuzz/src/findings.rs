//! Lets a fuzzer go on after a panic, and saves one input for each kind of panic.
//!
//! `HOLDFAST_FUZZ_FOUND` names the folder for these inputs. Without it the first panic ends the process, as is usual
//! for libFuzzer.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{self, PanicHookInfo};
use std::path::PathBuf;
use std::sync::Mutex;

use libfuzzer_sys::Corpus;

const FOLDER_VARIABLE: &str = "HOLDFAST_FUZZ_FOUND";
/// A message may repeat the input, and then each one looks new.
const KINDS_PER_PLACE_MAX: usize = 25;
const SIGNAL_STACK_BYTES: usize = 256 << 10;

/// The place and the message of the current input's first panic. It may be in a task that nobody waits for.
static FIRST_PANIC: Mutex<Option<(String, String)>> = Mutex::new(None);
/// The kinds that were saved, by their place in the code.
static SAVED: Mutex<BTreeMap<String, BTreeSet<String>>> = Mutex::new(BTreeMap::new());

/// Must run before libFuzzer sets its signal handlers.
pub fn prepare() {
    add_signal_stack();
    if std::env::var_os(FOLDER_VARIABLE).is_some() {
        panic::set_hook(Box::new(note_panic));
    }
}

/// Runs one input. One that panics stays out of the corpus.
pub fn watch<T>(data: &[u8], run: fn(&[u8]) -> T) -> Corpus {
    let _ = panic::catch_unwind(|| run(data));
    let first = FIRST_PANIC.lock().expect("no holder panics").take();
    let Some((place, message)) = first else { return Corpus::Keep };
    let before_values = message.split(['"', '\'', '(', '{', '\n']).next().unwrap_or_default();
    let kind: String = before_values.chars().filter(char::is_ascii_alphabetic).take(60).collect();
    let name = format!("panic-{:08x}", crc32c::crc32c(format!("{place}{kind}").as_bytes()));
    let mut saved = SAVED.lock().expect("no holder panics");
    let kinds = saved.entry(place.clone()).or_default();
    if kinds.len() < KINDS_PER_PLACE_MAX && kinds.insert(kind) {
        eprintln!("FOUND {name} at {place}: {message:.1000}");
        let folder = PathBuf::from(std::env::var_os(FOLDER_VARIABLE).unwrap_or_default());
        std::fs::write(folder.join(name), data).expect("the folder of findings can be written");
    }
    Corpus::Reject
}

fn note_panic(info: &PanicHookInfo<'_>) {
    let place = info.location().map(|place| place.to_string()).unwrap_or_default();
    let message = info.payload_as_str().unwrap_or_default().to_owned();
    FIRST_PANIC.lock().expect("no holder panics").get_or_insert((place, message));
}

/// Without a second stack, a stack overflow ends the process before libFuzzer can save the input.
fn add_signal_stack() {
    let memory = vec![0_u8; SIGNAL_STACK_BYTES].leak();
    let stack = libc::stack_t { ss_sp: memory.as_mut_ptr().cast(), ss_flags: 0, ss_size: memory.len() };
    // SAFETY: the memory is never freed, and zeros are a valid action: the default one.
    unsafe {
        libc::sigaltstack(&stack, std::ptr::null_mut());
        // libFuzzer's handler takes this flag over.
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_flags = libc::SA_ONSTACK;
        libc::sigaction(libc::SIGSEGV, &action, std::ptr::null_mut());
    }
}
