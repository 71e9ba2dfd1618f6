//! The messages of the SASL mechanism OAUTHBEARER (RFC 7628), without I/O.
//!
//! ```text
//!   with a token                                 without one, or with a wrong one
//!   client: n,,^Aauth=Bearer TOKEN^A^A           client: n,,^Aauth=^A^A
//!   server: AuthenticationOk                     server: the challenge, with the issuer and the scope
//!                                                client: ^A
//!                                                server: an error
//! ```
//! After an exchange without a token, libpq gets a token from the issuer and connects again.

use security::hba::{TokenRule, discovery_url};

/// The name of the mechanism.
pub const MECHANISM: &str = "OAUTHBEARER";
const SEPARATOR: char = '\x01';

/// The client's first message breaks the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("malformed OAUTHBEARER message")]
pub struct Malformed;

/// The token in the client's first message. `None` if the client only asks where to get one.
///
/// # Errors
/// Also if the client asks for channel binding or for another identity, which PostgreSQL's protocol does not have here.
pub fn token(message: &[u8]) -> Result<Option<&str>, Malformed> {
    let text = std::str::from_utf8(message).map_err(|_| Malformed)?;
    let pairs =
        text.strip_prefix(['n', 'y']).and_then(|rest| rest.strip_prefix(",,\x01")?.strip_suffix("\x01\x01"));
    let mut auth = None;
    for pair in pairs.ok_or(Malformed)?.split(SEPARATOR) {
        let (key, value) = pair.split_once('=').ok_or(Malformed)?;
        if key == "auth" && auth.replace(value).is_some() {
            return Err(Malformed);
        }
    }
    let auth = auth.ok_or(Malformed)?;
    match auth.split_once(' ') {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case("Bearer") => Ok(Some(token.trim_ascii_start())),
        None if auth.is_empty() => Ok(None),
        _ => Err(Malformed),
    }
}

/// What tells a client where to get a token.
pub fn challenge(rule: &TokenRule) -> String {
    let url = discovery_url(&rule.issuer);
    serde_json::json!({ "status": "invalid_token", "openid-configuration": url, "scope": rule.scope })
        .to_string()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_first_message_has_a_token_or_asks_for_the_issuer() {
        for (message, expected) in [
            ("n,,|auth=Bearer a.b.c||", Ok(Some("a.b.c"))),
            ("y,,|host=db|auth=bearer   a=|port=1||", Ok(Some("a="))),
            ("n,,|auth=||", Ok(None)),
            ("p=tls-server-end-point,,|auth=Bearer a||", Err(Malformed)),
            ("n,a=root,|auth=Bearer a||", Err(Malformed)),
            ("n,,|auth=Bearer a|auth=Bearer b||", Err(Malformed)),
            ("n,,|auth=Basic a||", Err(Malformed)),
            ("n,,|auth=Bearer a|", Err(Malformed)),
            ("n,,|auth=Bearer a|||", Err(Malformed)),
            ("n,,|host=db||", Err(Malformed)),
            ("", Err(Malformed)),
        ] {
            assert_eq!(token(message.replace('|', "\x01").as_bytes()), expected, "{message}");
        }
    }

    proptest! {
        #[test]
        fn a_token_has_no_separator(message in "(n,,\x01)?(auth=|Bearer |\x01|[ a=é]){0,12}") {
            let found = token(message.as_bytes()).ok().flatten().unwrap_or_default();
            prop_assert!(!found.contains(SEPARATOR));
        }
    }
}
