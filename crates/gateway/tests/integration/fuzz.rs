//! Replays the inputs that fuzzing has found for this crate: see `docs/contributing/tests.md`.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

use crate::{login, wire};

#[path = "../../../../tests/fuzz/src/replay.rs"]
mod replay;

#[test]
fn messages_of_clients() {
    replay::replay("wire", wire::run);
}

/// The seeds of logins, each with a part of the server's answer.
const LOGINS: &[(&str, &str)] = &[
    ("scram", "password authentication failed for user \"ann\""),
    ("scram_unknown", "password authentication failed for user \"nobody\""),
    ("scram_binding", "SCRAM channel binding check failed"),
    ("password", "password authentication failed for user \"bob\""),
    ("query", "expected password response"),
    ("certificate", "connection requires a valid client certificate"),
    ("rejected", "pg_hba.conf rejects connection"),
    ("injected", "received unencrypted data after SSL request"),
    ("no_rule", "no pg_hba.conf entry"),
    ("certificate_of_other", "certificate authentication failed for user \"fay\""),
    ("certificate_accepted", "role \"carol\" does not exist"),
    ("certificate_or_password", "password authentication failed for user \"dave\""),
    ("scram_asked", "password authentication failed for user \"ann\""),
    ("oauth_discovery", "https://a.invalid/.well-known/openid-configuration"),
    ("oauth", "OAuth bearer authentication failed for user \"olga\""),
    ("oauth_binding", "malformed OAUTHBEARER message"),
    ("jwt", "JWT authentication failed for user \"jim\""),
    ("jwt_without_keys", "cannot get the keys of the token's issuer"),
    ("gss_and_version", "_pq_.unknown"),
    ("direct_tls", "\x16\x03\x03"),
];

fn seed(name: &str) -> Vec<u8> {
    let path = format!("{}/../../tests/fuzz/seeds/wire/login_{name}", env!("CARGO_MANIFEST_DIR"));
    std::fs::read(path).expect("a seed")
}

#[test]
fn the_seeds_of_logins_reach_each_refusal() {
    for (name, expected) in LOGINS {
        let seed = seed(name);
        let said = String::from_utf8_lossy(&login::run(seed[0], &seed[1..])).into_owned();
        assert!(said.contains(expected), "{name}: {said:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    /// `login::run` asserts that.
    #[test]
    fn no_input_of_a_stranger_opens_a_session(
        (name, _) in select(LOGINS),
        other_mode in prop::option::weighted(0.2, 3..=8u8),
        changes in prop::collection::vec((any::<Index>(), 0..4usize, prop::collection::vec(any::<u8>(), 0..4)), 1..3),
    ) {
        let mut input = seed(name);
        let mode = input.remove(0);
        for (at, removed, inserted) in changes {
            let at = at.index(input.len() + 1);
            input.splice(at..(at + removed).min(input.len()), inserted);
        }
        login::run(other_mode.unwrap_or(mode), &input);
    }
}
