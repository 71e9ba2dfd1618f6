//! An issuer for the tests.

mod renewal;
mod tokens;

use std::sync::Arc;
use std::time::Duration;

use base::env::{Blocking, Env, PhysicalClock};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde_json::{Value, json};

/// The time of the node, in seconds.
const NOW: u64 = 1_000_000;

struct StoppedClock;

impl PhysicalClock for StoppedClock {
    fn wall(&self) -> u64 {
        NOW * 1_000_000_000
    }

    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }
}

fn env() -> Env {
    Env::new(Arc::new(StoppedClock), 1, Blocking::Inline)
}

fn encode(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

fn key_pair(number: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[number; 32]).unwrap()
}

/// The public key with this number, which is also its id.
fn jwk(number: u8) -> Value {
    let x = encode(key_pair(number).public_key());
    json!({ "kty": "OKP", "crv": "Ed25519", "kid": number.to_string(), "x": x })
}

fn key_set(keys: &[Value]) -> String {
    json!({ "keys": keys }).to_string()
}
