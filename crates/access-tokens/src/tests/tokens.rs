//! Which tokens are accepted (LG1, LG2).

use base::metrics::Registry;
use outbound::Dialer;
use ring::hmac;
use ring::signature::KeyPair as _;
use security::hba::Rules;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::{NOW, encode, env, jwk, key_pair, key_set};
use crate::{Issuers, Refusal, TOKEN_BYTES_MAX};

/// Checks a login of `ann` at a node whose rule has these keys in a file, and these further options.
async fn verify_with(keys: &[Value], options: &str, token: &str) -> Result<String, Refusal> {
    let file = NamedTempFile::new().unwrap();
    std::fs::write(file.path(), key_set(keys)).unwrap();
    let path = file.path().display();
    let line = format!(
        r#"hostssl all ann all jwt issuer=ours audience=db scope="sql read" keys="{path}" {options}"#
    );
    let rules = Rules::parse(&line).unwrap();
    let issuers = Issuers::new(Dialer::direct(env()), &Registry::default());
    issuers.follow(&rules);
    let rule = rules.token_rules().next().unwrap();
    issuers.verify(rule, token.as_bytes(), "ann").await
}

async fn verify(token: &str) -> Result<String, Refusal> {
    verify_with(&[jwk(1), jwk(2)], "", token).await
}

/// Valid claims with these changes. Null removes a claim.
fn claims(changes: &Value) -> Value {
    let mut claims =
        json!({ "iss": "ours", "aud": "db", "sub": "ann", "exp": NOW + 1, "scope": "read more sql" });
    let fields = claims.as_object_mut().unwrap();
    fields.extend(changes.as_object().unwrap().clone());
    fields.retain(|_, value| !value.is_null());
    claims
}

fn unsigned(header: &Value, changes: &Value) -> String {
    format!("{}.{}", encode(header.to_string()), encode(claims(changes).to_string()))
}

fn signed(key: u8, header: &Value, changes: &Value) -> String {
    let message = unsigned(header, changes);
    format!("{message}.{}", encode(key_pair(key).sign(message.as_bytes())))
}

fn token(changes: &Value) -> String {
    signed(1, &json!({ "alg": "EdDSA", "kid": "1" }), changes)
}

#[tokio::test]
async fn lg1_a_token_needs_each_claim() {
    for (changes, refusal) in [
        (json!({}), None),
        (json!({ "aud": ["other", "db"], "nbf": NOW + 30, "exp": NOW as f64 + 0.5 }), None),
        (json!({ "scope": null, "scp": ["sql", "read"] }), None),
        (json!({ "exp": NOW }), Some(Refusal::Expired)),
        (json!({ "exp": null }), Some(Refusal::Expired)),
        (json!({ "exp": "9999999999" }), Some(Refusal::Expired)),
        (json!({ "nbf": NOW + 31 }), Some(Refusal::NotYetValid)),
        (json!({ "nbf": "0" }), Some(Refusal::NotYetValid)),
        (json!({ "iss": "theirs" }), Some(Refusal::Issuer)),
        (json!({ "iss": null }), Some(Refusal::Issuer)),
        (json!({ "aud": "other" }), Some(Refusal::Audience)),
        (json!({ "aud": [] }), Some(Refusal::Audience)),
        (json!({ "aud": null }), Some(Refusal::Audience)),
        (json!({ "scope": "sql reader" }), Some(Refusal::Scope)),
        (json!({ "scope": null }), Some(Refusal::Scope)),
        (json!({ "sub": "Ann" }), Some(Refusal::Role)),
        (json!({ "padding": "x".repeat(TOKEN_BYTES_MAX / 2) }), None),
        (json!({ "padding": "x".repeat(TOKEN_BYTES_MAX) }), Some(Refusal::Malformed)),
    ] {
        assert_eq!(verify(&token(&changes)).await.err(), refusal, "{:.80}", changes.to_string());
    }
}

#[tokio::test]
async fn lg1_a_token_needs_a_signature_with_a_key_of_the_issuer() {
    let none = json!({});
    let symmetric = unsigned(&json!({ "alg": "HS256", "kid": "1" }), &none);
    let public_as_secret = hmac::Key::new(hmac::HMAC_SHA256, key_pair(1).public_key().as_ref());
    let tag = encode(hmac::sign(&public_as_secret, symmetric.as_bytes()));
    let header = json!({ "alg": "EdDSA", "kid": "1" });
    let of_bob = token(&json!({ "sub": "bob" }));
    let signature_for_bob = of_bob.rsplit('.').next().unwrap();
    for (token, refusal) in [
        (String::new(), Refusal::Malformed),
        (unsigned(&json!({ "alg": "none", "kid": "1" }), &none) + ".", Refusal::Malformed),
        (unsigned(&header, &none) + ".", Refusal::Signature),
        (format!("{symmetric}.{tag}"), Refusal::Symmetric),
        (format!("{}.{signature_for_bob}", unsigned(&header, &none)), Refusal::Signature),
        (signed(2, &header, &none), Refusal::Signature),
        (signed(3, &json!({ "alg": "EdDSA", "kid": "3", "jwk": jwk(3) }), &none), Refusal::UnknownKey),
        (signed(1, &json!({ "alg": "RS256", "kid": "1" }), &none), Refusal::UnknownKey),
        (signed(1, &json!({ "alg": "EdDSA" }), &none), Refusal::UnknownKey),
        (signed(1, &json!({ "alg": "EdDSA", "kid": "1", "crit": ["new"] }), &none), Refusal::Malformed),
    ] {
        assert_eq!(verify(&token).await, Err(refusal), "{token}");
    }
}

#[tokio::test]
async fn only_keys_for_signatures_count() {
    let without_id = signed(1, &json!({ "alg": "EdDSA" }), &json!({}));
    let keys = [json!(7), json!({ "kty": "new" }), json!({ "kty": "oct", "k": "AAAA" }), jwk(1)];
    assert_eq!(verify_with(&keys, "", &without_id).await, Ok("ann".to_owned()));
    for (field, value) in [("use", json!("enc")), ("key_ops", json!(["sign"])), ("alg", json!("ES256"))] {
        let mut key = jwk(1);
        key[field] = value;
        assert_eq!(verify_with(&[key], "", &without_id).await, Err(Refusal::UnknownKey), "{field}");
    }
}

#[tokio::test]
async fn lg2_the_claim_of_the_rule_names_the_role() {
    for (claim, changes, expected) in [
        ("name", json!({ "sub": "7", "name": "ann" }), Ok("7")),
        ("name", json!({}), Err(Refusal::Role)),
        ("name", json!({ "name": "bob ann" }), Err(Refusal::Role)),
        ("/realm/roles", json!({ "sub": "7", "realm": { "roles": ["bob", "ann"] } }), Ok("7")),
        ("email", json!({ "email": "ann", "email_verified": true }), Ok("ann")),
        ("email", json!({ "email": "ann", "email_verified": false }), Err(Refusal::UnverifiedEmail)),
        // These have logged in, although the issuer had not vouched for the address.
        ("email", json!({ "email": "ann" }), Err(Refusal::UnverifiedEmail)),
        ("/user/email", json!({ "user": { "email": "ann" } }), Err(Refusal::UnverifiedEmail)),
        ("https://a/email", json!({ "https://a/email": "ann" }), Err(Refusal::UnverifiedEmail)),
        ("/user/email", json!({ "user": { "email": "ann", "email_verified": "true" } }), Ok("ann")),
        ("name", json!({ "sub": null, "name": "ann" }), Err(Refusal::Subject)),
        ("name", json!({ "sub": "a\0b", "name": "ann" }), Err(Refusal::Subject)),
        ("name", json!({ "sub": "x".repeat(256), "name": "ann" }), Err(Refusal::Subject)),
    ] {
        let subject = verify_with(&[jwk(1)], &format!("claim={claim}"), &token(&changes)).await;
        assert_eq!(subject, expected.map(str::to_owned), "{changes}");
    }
}
