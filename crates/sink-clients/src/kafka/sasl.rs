//! The login at a broker: PLAIN (RFC 4616), or SCRAM (RFC 5802) without channel binding.

use std::num::NonZeroU32;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use changefeeds::{Mechanism, Refusal, Sasl};
use datum::{Error, Result};
use ring::rand::{SecureRandom as _, SystemRandom};
use ring::{digest, hmac, pbkdf2};

use super::broker::{Api, Broker};
use super::codes::error_name;
use super::wire::{Fields, malformed, put_bytes, put_string};
use crate::dialer::failure;

/// Kafka's own bounds. Fewer would make the password easy to guess for a false server, and more would occupy a thread.
const ITERATIONS: std::ops::RangeInclusive<u32> = 4_096..=16_384;

pub(super) async fn log_in(broker: &mut Broker, login: &Sasl) -> Result<()> {
    let mut request = Vec::new();
    put_string(&mut request, login.mechanism.name());
    let answer = broker.call(Api::SaslHandshake, &request).await?;
    check(Fields(&answer).i16()?, broker)?;
    let algorithms = match login.mechanism {
        Mechanism::Plain => {
            return step(broker, format!("\0{}\0{}", login.user, login.password)).await.map(drop);
        }
        Mechanism::ScramSha256 => (pbkdf2::PBKDF2_HMAC_SHA256, hmac::HMAC_SHA256),
        Mechanism::ScramSha512 => (pbkdf2::PBKDF2_HMAC_SHA512, hmac::HMAC_SHA512),
    };
    let mut nonce = [0u8; 18];
    SystemRandom::new().fill(&mut nonce).map_err(|_| Error::internal("could not generate random nonce"))?;
    let nonce = STANDARD.encode(nonce);
    let first = format!("n={},r={nonce}", login.user.replace('=', "=3D").replace(',', "=2C"));
    let challenge = step(broker, format!("n,,{first}")).await?;
    let proven = prove(algorithms, &login.password, (first.as_str(), nonce.as_str()), &challenge);
    let (proof, signature) = proven.ok_or_else(malformed)?;
    let last = step(broker, proof).await?;
    if attribute(&last, "v=") != Some(signature.as_str()) {
        return Err(failure(format!("the broker {} does not know the password", broker.host)));
    }
    Ok(())
}

/// Sends a message of the mechanism, and returns the broker's.
async fn step(broker: &mut Broker, message: String) -> Result<String> {
    let mut request = Vec::new();
    put_bytes(&mut request, message.as_bytes());
    let answer = broker.call(Api::SaslAuthenticate, &request).await?;
    let mut fields = Fields(&answer);
    check(fields.i16()?, broker)?;
    // The text of an error.
    fields.string()?;
    String::from_utf8(fields.bytes()?.to_vec()).map_err(|_| malformed())
}

fn check(code: i16, broker: &Broker) -> Result<()> {
    if code == 0 {
        return Ok(());
    }
    let message = format!("the broker {} has refused the login: {}", broker.host, error_name(code));
    Err(Refusal::Access.error(message))
}

fn attribute<'a>(message: &'a str, start: &str) -> Option<&'a str> {
    message.split(',').find_map(|attribute| attribute.strip_prefix(start))
}

/// The client's last message, and the signature that the broker must answer with. `None` for a bad challenge.
fn prove(
    (derivation, signing): (pbkdf2::Algorithm, hmac::Algorithm),
    password: &str,
    (first, own_nonce): (&str, &str),
    challenge: &str,
) -> Option<(String, String)> {
    let nonce = attribute(challenge, "r=").filter(|nonce| nonce.starts_with(own_nonce))?;
    let salt = STANDARD.decode(attribute(challenge, "s=")?).ok()?;
    let iterations =
        attribute(challenge, "i=")?.parse::<u32>().ok().filter(|count| ITERATIONS.contains(count))?;
    let hashing = signing.digest_algorithm();
    let mut salted = vec![0u8; hashing.output_len()];
    pbkdf2::derive(derivation, NonZeroU32::new(iterations)?, &salt, password.as_bytes(), &mut salted);
    let sign =
        |key: &[u8], text: &str| hmac::sign(&hmac::Key::new(signing, key), text.as_bytes()).as_ref().to_vec();
    let unproven = format!("c=biws,r={nonce}");
    let transcript = format!("{first},{challenge},{unproven}");
    let client_key = sign(&salted, "Client Key");
    let mask = sign(digest::digest(hashing, &client_key).as_ref(), &transcript);
    let proof: Vec<u8> = client_key.iter().zip(mask).map(|(key, mask)| key ^ mask).collect();
    let signature = sign(&sign(&salted, "Server Key"), &transcript);
    Some((format!("{unproven},p={}", STANDARD.encode(proof)), STANDARD.encode(signature)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_proof_is_that_of_rfc_7677() {
        let nonce = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
        let first = ("n=user,r=rOprNGfwEbeRWgbNEkqO", "rOprNGfwEbeRWgbNEkqO");
        let challenge = format!("r={nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
        let algorithms = (pbkdf2::PBKDF2_HMAC_SHA256, hmac::HMAC_SHA256);
        let (proof, signature) = prove(algorithms, "pencil", first, &challenge).unwrap();
        assert_eq!(proof, format!("c=biws,r={nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="));
        assert_eq!(signature, "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
        assert_eq!(prove(algorithms, "pencil", first, "r=other,s=AAAA,i=4096"), None);
    }
}
