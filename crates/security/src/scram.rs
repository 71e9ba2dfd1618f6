//! SCRAM-SHA-256 with channel binding (RFC 5802, 7677): the server's side, and PostgreSQL's format of stored passwords.
//!
//! ```text
//!   client: n,,n=,r=NONCE                      Exchange::begin
//!   server: r=NONCE+OWN,s=SALT,i=ITERATIONS
//!   client: c=BINDING,r=NONCE+OWN,p=PROOF      Exchange::finish
//!   server: v=SIGNATURE
//! ```

use std::fmt;
use std::num::NonZeroU32;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::rand::{SecureRandom as _, SystemRandom};
use ring::{digest, hmac, pbkdf2};
use subtle::ConstantTimeEq as _;

/// The mechanism without channel binding.
pub const PLAIN: &str = "SCRAM-SHA-256";
/// The mechanism with channel binding.
pub const PLUS: &str = "SCRAM-SHA-256-PLUS";
/// As in PostgreSQL.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).expect("not zero");

type Key = [u8; 32];

fn sign(key: &[u8], text: &[u8]) -> Key {
    let mut out = Key::default();
    out.copy_from_slice(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text).as_ref());
    out
}

fn hash(bytes: &[u8]) -> Key {
    let mut out = Key::default();
    out.copy_from_slice(digest::digest(&digest::SHA256, bytes).as_ref());
    out
}

/// What is stored in place of a password.
#[derive(Clone)]
pub struct Verifier {
    iterations: NonZeroU32,
    salt: Vec<u8>,
    stored_key: Key,
    server_key: Key,
}

impl Verifier {
    /// The verifier of a password.
    pub fn new(password: &[u8], salt: [u8; 16]) -> Verifier {
        Verifier::derive(password, salt.to_vec(), ITERATIONS)
    }

    fn derive(password: &[u8], salt: Vec<u8>, iterations: NonZeroU32) -> Verifier {
        // As in PostgreSQL, a password that cannot be normalised is used as it is.
        let normal = std::str::from_utf8(password).ok().and_then(crate::saslprep::normalize);
        Verifier::of_normalized(normal.as_ref().map_or(password, |text| text.as_bytes()), salt, iterations)
    }

    fn of_normalized(password: &[u8], salt: Vec<u8>, iterations: NonZeroU32) -> Verifier {
        let mut salted = Key::default();
        pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, iterations, &salt, password, &mut salted);
        let (stored_key, server_key) = (hash(&sign(&salted, b"Client Key")), sign(&salted, b"Server Key"));
        Verifier { iterations, salt, stored_key, server_key }
    }

    /// A verifier that no password fits, for a user without one. Its salt is always the same for this secret and
    /// user, so a client cannot tell it from a real one.
    pub fn mock(secret: &[u8], user: &str) -> Verifier {
        let salt = sign(secret, user.as_bytes())[..16].to_vec();
        Verifier { iterations: ITERATIONS, salt, stored_key: Key::default(), server_key: Key::default() }
    }

    /// Reads `SCRAM-SHA-256$ITERATIONS:SALT$STORED_KEY:SERVER_KEY`; `None` for any other text.
    pub fn parse(text: &str) -> Option<Verifier> {
        let (settings, keys) = text.strip_prefix(PLAIN)?.strip_prefix('$')?.split_once('$')?;
        let ((iterations, salt), (stored, server)) = (settings.split_once(':')?, keys.split_once(':')?);
        let key = |text: &str| Key::try_from(STANDARD.decode(text).ok()?).ok();
        Some(Verifier {
            iterations: iterations.parse().ok()?,
            salt: STANDARD.decode(salt).ok()?,
            stored_key: key(stored)?,
            server_key: key(server)?,
        })
    }

    /// Whether this is the password. It takes milliseconds, or longer if the verifier asks for that.
    pub fn matches(&self, password: &[u8]) -> bool {
        // More iterations would occupy a thread for seconds.
        if self.iterations.get() > 2_000_000 {
            return false;
        }
        let is_same = |other: Verifier| bool::from(other.stored_key.ct_eq(&self.stored_key));
        // Version 0.2.0 stored passwords in the normal form of RFC 4013, which differs for a few.
        let is_as_released = || {
            let normal = std::str::from_utf8(password).ok().and_then(|text| stringprep::saslprep(text).ok());
            let normal = normal.as_ref().map_or(password, |text| text.as_bytes());
            is_same(Verifier::of_normalized(normal, self.salt.clone(), self.iterations))
        };
        is_same(Verifier::derive(password, self.salt.clone(), self.iterations))
            || !password.is_ascii() && is_as_released()
    }
}

impl fmt::Display for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [salt, stored, server] =
            [&self.salt[..], &self.stored_key, &self.server_key].map(|b| STANDARD.encode(b));
        write!(f, "{PLAIN}${}:{salt}${stored}:{server}", self.iterations)
    }
}

/// A message that breaks the protocol. A wrong password is not an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    /// It cannot be read.
    #[error("malformed SCRAM message")]
    Malformed,
    /// The client has chosen what the server did not offer.
    #[error("client selected an invalid SASL authentication mechanism")]
    Mechanism,
    /// The client believes that the server has no channel binding: the list of mechanisms was changed on its way.
    #[error("SCRAM channel binding negotiation error")]
    Downgrade,
    /// The client has seen another certificate: a proxy is in between.
    #[error("SCRAM channel binding check failed")]
    Binding,
    /// The system has no random numbers.
    #[error("could not generate random nonce")]
    Entropy,
}

/// An authentication between the first and the second message of the client.
pub struct Exchange {
    verifier: Verifier,
    /// The attribute `c` that the client must send.
    binding: String,
    nonce: String,
    /// The first messages of both sides.
    transcript: String,
}

impl Exchange {
    /// Reads the client's first message, and returns the answer. `end_point`: the data for channel binding, if the
    /// server has offered it.
    ///
    /// # Errors
    /// See [`Violation`].
    pub fn begin(
        verifier: Verifier,
        mechanism: &str,
        end_point: Option<&[u8]>,
        message: &[u8],
    ) -> Result<(Exchange, String), Violation> {
        let mut own = [0; 18];
        SystemRandom::new().fill(&mut own).map_err(|_| Violation::Entropy)?;
        Exchange::with_nonce(verifier, mechanism, end_point, message, &STANDARD.encode(own))
    }

    fn with_nonce(
        verifier: Verifier,
        mechanism: &str,
        end_point: Option<&[u8]>,
        message: &[u8],
        own: &str,
    ) -> Result<(Exchange, String), Violation> {
        let text = std::str::from_utf8(message).map_err(|_| Violation::Malformed)?;
        // An identity to act as would stand between the two commas. PostgreSQL does not support it.
        let (flag, bare) = text.split_once(",,").ok_or(Violation::Malformed)?;
        let bound = match (mechanism, flag, end_point) {
            (PLUS, "p=tls-server-end-point", Some(end_point)) => end_point,
            (PLAIN, "n", _) | (PLAIN, "y", None) => &[],
            (PLAIN, "y", Some(_)) => return Err(Violation::Downgrade),
            (PLAIN, ..) | (PLUS, _, Some(_)) => return Err(Violation::Malformed),
            _ => return Err(Violation::Mechanism),
        };
        // The user is that of the startup packet.
        let mut attributes = bare.split(',');
        let user = attributes.next().and_then(|user| user.strip_prefix("n="));
        let theirs = user.and(attributes.next()).and_then(|nonce| nonce.strip_prefix("r="));
        let theirs = theirs.filter(|nonce| !nonce.is_empty() && nonce.bytes().all(|b| b.is_ascii_graphic()));
        let nonce = format!("{}{own}", theirs.ok_or(Violation::Malformed)?);
        let answer = format!("r={nonce},s={},i={}", STANDARD.encode(&verifier.salt), verifier.iterations);
        let binding = STANDARD.encode([flag.as_bytes(), b",,", bound].concat());
        Ok((Exchange { verifier, binding, nonce, transcript: format!("{bare},{answer}") }, answer))
    }

    /// Reads the client's second message. Returns the last answer, or `None` if the password is wrong.
    ///
    /// # Errors
    /// See [`Violation`].
    pub fn finish(self, message: &[u8]) -> Result<Option<String>, Violation> {
        let text = std::str::from_utf8(message).map_err(|_| Violation::Malformed)?;
        let (signed, proof) = text.rsplit_once(",p=").ok_or(Violation::Malformed)?;
        let proof = STANDARD.decode(proof).ok().and_then(|bytes| Key::try_from(bytes).ok());
        let mut client_key = proof.ok_or(Violation::Malformed)?;
        let mut attributes = signed.split(',');
        if attributes.next().and_then(|c| c.strip_prefix("c=")).ok_or(Violation::Malformed)? != self.binding {
            return Err(Violation::Binding);
        }
        if attributes.next().and_then(|r| r.strip_prefix("r=")) != Some(&self.nonce) {
            return Err(Violation::Malformed);
        }
        let transcript = format!("{},{signed}", self.transcript);
        let signature = sign(&self.verifier.stored_key, transcript.as_bytes());
        client_key.iter_mut().zip(signature).for_each(|(byte, mask)| *byte ^= mask);
        let is_right: bool = hash(&client_key).ct_eq(&self.verifier.stored_key).into();
        Ok(is_right.then(|| {
            format!("v={}", STANDARD.encode(sign(&self.verifier.server_key, transcript.as_bytes())))
        }))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    // The example of RFC 7677.
    const FIRST: &str = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
    const OWN: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    const LAST: &str = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
        p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";

    fn verifier(password: &str) -> Verifier {
        let salt = STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").expect("base64");
        Verifier::derive(password.as_bytes(), salt, ITERATIONS)
    }

    fn exchange(verifier: Verifier, first: &[u8], last: &[u8]) -> Result<Option<String>, Violation> {
        Exchange::with_nonce(verifier, PLAIN, None, first, OWN)?.0.finish(last)
    }

    #[test]
    fn only_the_right_password_is_accepted() {
        let stored = Verifier::parse(&verifier("pencil").to_string()).expect("its own format");
        assert!(stored.matches(b"pencil") && !stored.matches(b"pen"));
        let run = |verifier| exchange(verifier, FIRST.as_bytes(), LAST.as_bytes());
        assert_eq!(run(stored), Ok(Some("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=".to_owned())));
        assert_eq!(run(verifier("pen")), Ok(None));
        assert_eq!(run(Verifier::mock(b"secret", "user")), Ok(None));
    }

    #[test]
    fn passwords_are_normalised() {
        assert!(verifier("\u{2168}").matches(b"IX"));
        let released = Verifier::of_normalized(b"A", vec![1], ITERATIONS);
        assert!(released.matches("\u{1f130}".as_bytes()) && !verifier("\u{1f130}").matches(b"A"));
    }

    #[test]
    fn a_proxy_cannot_remove_or_replace_the_channel_binding() {
        let begin = |mechanism, first: &str| {
            Exchange::with_nonce(verifier("pencil"), mechanism, Some(b"ours"), first.as_bytes(), OWN)
        };
        assert_eq!(begin(PLAIN, "y,,n=,r=a").err(), Some(Violation::Downgrade));
        assert_eq!(begin(PLUS, "n,,n=,r=a").err(), Some(Violation::Malformed));
        let finish = |seen: &str| {
            let binding = STANDARD.encode(format!("p=tls-server-end-point,,{seen}"));
            let last = format!("c={binding},r=a{OWN},p={}", STANDARD.encode(Key::default()));
            begin(PLUS, "p=tls-server-end-point,,n=,r=a")?.0.finish(last.as_bytes())
        };
        assert_eq!((finish("ours"), finish("theirs")), (Ok(None), Err(Violation::Binding)));
    }

    proptest! {
        #[test]
        fn no_changed_message_is_accepted(at in 0..FIRST.len() + LAST.len(), byte: u8) {
            static STORED: std::sync::LazyLock<Verifier> = std::sync::LazyLock::new(|| verifier("pencil"));
            let mut both = [FIRST, LAST].concat().into_bytes();
            prop_assume!(std::mem::replace(&mut both[at], byte) != byte);
            let (first, last) = both.split_at(FIRST.len());
            prop_assert!(!matches!(exchange(STORED.clone(), first, last), Ok(Some(_))));
        }
    }
}
