//! What a token must say (LG1, LG2).

use std::time::Duration;

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use security::hba::TokenRule;
use serde_json::Value;

use crate::{Refusal, signatures};

/// How far the clock of an issuer may be ahead. A client uses a token right after its `nbf`.
const CLOCK_OFFSET_MAX: Duration = Duration::from_secs(30);
/// The limit of OpenID Connect. The subject goes into each audit record of the session.
const SUBJECT_BYTES_MAX: usize = 255;

/// The claims of a token with a right signature, issuer and audience.
pub(crate) fn decode(
    token: &[u8],
    key: &DecodingKey,
    algorithm: Algorithm,
    rule: &TokenRule,
) -> Result<Value, Refusal> {
    signatures::install();
    let mut validation = Validation::new(algorithm);
    validation.set_issuer(&[&rule.issuer]);
    validation.set_audience(&[&rule.audience]);
    validation.set_required_spec_claims(&["iss", "aud"]);
    // The library would read the system's clock. `subject` compares the times with the node's.
    validation.validate_exp = false;
    match jsonwebtoken::decode::<Value>(token, key, &validation) {
        Ok(decoded) => Ok(decoded.claims),
        Err(error) => Err(match error.kind() {
            ErrorKind::InvalidSignature => Refusal::Signature,
            ErrorKind::InvalidIssuer => Refusal::Issuer,
            ErrorKind::InvalidAudience => Refusal::Audience,
            ErrorKind::MissingRequiredClaim(name) if name == "iss" => Refusal::Issuer,
            ErrorKind::MissingRequiredClaim(_) => Refusal::Audience,
            _ => Refusal::Malformed,
        }),
    }
}

/// The subject of decoded claims, if they allow a login as `role`. `now` counts from the Unix epoch.
pub(crate) fn subject(
    claims: &Value,
    rule: &TokenRule,
    role: &str,
    now: Duration,
) -> Result<String, Refusal> {
    let require = |holds: bool, refusal: Refusal| if holds { Ok(()) } else { Err(refusal) };
    require(claims["exp"].as_f64().is_some_and(|expiry| expiry > now.as_secs_f64()), Refusal::Expired)?;
    let latest_start = (now + CLOCK_OFFSET_MAX).as_secs_f64();
    let has_begun = |start: &Value| start.as_f64().is_some_and(|start| start <= latest_start);
    require(claims.get("nbf").is_none_or(has_begun), Refusal::NotYetValid)?;

    let lists = texts(&claims["scope"]).chain(texts(&claims["scp"]));
    let granted: Vec<&str> = lists.flat_map(str::split_ascii_whitespace).collect();
    require(rule.token_scope.split_ascii_whitespace().all(|scope| granted.contains(&scope)), Refusal::Scope)?;

    let claim = |name: &str| if name.starts_with('/') { claims.pointer(name) } else { claims.get(name) };
    let named = claim(&rule.claim);
    require(named.is_some_and(|named| texts(named).any(|name| name == role)), Refusal::Role)?;
    if rule.claim == "email" || rule.claim.ends_with("/email") {
        // Many issuers let users type any address. Some write this claim as a string.
        let is_true = |value: &Value| value.as_bool() == Some(true) || value.as_str() == Some("true");
        let verified = claim(&format!("{}_verified", rule.claim));
        require(verified.is_some_and(is_true), Refusal::UnverifiedEmail)?;
    }

    let subject = claims["sub"].as_str().unwrap_or_default();
    let is_usable = (1..=SUBJECT_BYTES_MAX).contains(&subject.len()) && !subject.contains(char::is_control);
    require(is_usable, Refusal::Subject)?;
    Ok(subject.to_owned())
}

/// A string, or the strings of an array.
fn texts(value: &Value) -> impl Iterator<Item = &str> {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice).iter().filter_map(Value::as_str)
}
