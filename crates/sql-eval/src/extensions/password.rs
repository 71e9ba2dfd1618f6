//! pgcrypto's crypt and gen_salt: hashes of passwords with bcrypt (`$2a$`) or MD5-crypt (`$1$`).

use base64::Engine as _;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};
use datum::error::{Error, Result, invalid, sqlstate};
use md5::{Digest, Md5};

use super::secret_bytes;
use crate::expr::EvalContext;
use crate::functions::scalars;

/// A hash cannot be cancelled, and each step of the cost doubles its time.
const COST_MAX: u32 = 15;
/// MD5-crypt hashes the password some thousand times.
const MD5_PASSWORD_BYTES_MAX: usize = 1 << 16;

/// The last character of a salt has four bits that are not used.
const BCRYPT_BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::BCRYPT,
    GeneralPurposeConfig::new()
        .with_encode_padding(false)
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(base64::engine::DecodePaddingMode::RequireNone),
);
const MD5_DIGITS: &[u8; 64] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

scalars! {
    crypt(password: txt, salt: txt) => hash(password, salt);
    gen_salt[ctx](algorithm: txt) => new_salt(ctx, algorithm, 0);
    gen_salt_with[ctx](algorithm: txt, rounds: i4) => new_salt(ctx, algorithm, rounds);
}

fn no_des() -> Error {
    Error::unsupported("crypt with DES").hint("Use gen_salt('bf').")
}

fn new_salt(ctx: &EvalContext<'_>, algorithm: &str, rounds: i32) -> Result<String> {
    match (algorithm.to_ascii_lowercase().as_str(), rounds) {
        ("bf", 0 | 4..=31) => {
            let cost = if rounds == 0 { 6 } else { rounds };
            Ok(format!("$2a${cost:02}${}", BCRYPT_BASE64.encode(secret_bytes(ctx)?)))
        }
        ("bf", _) => Err(invalid("gen_salt: Incorrect number of rounds")),
        ("md5", _) => {
            let digits = secret_bytes(ctx)?.map(|byte| char::from(MD5_DIGITS[usize::from(byte & 63)]));
            Ok(format!("$1${}", String::from_iter(&digits[..8])))
        }
        ("des" | "xdes", _) => Err(no_des()),
        _ => Err(invalid("gen_salt: Unknown salt algorithm")),
    }
}

/// The salt may be a whole hash, which is how a password is checked.
fn hash(password: &str, salt: &str) -> Result<String> {
    if let Some(rest) = salt.strip_prefix("$2a$") {
        bcrypt_hash(password, rest)
    } else if let Some(rest) = salt.strip_prefix("$1$") {
        md5_hash(password.as_bytes(), rest)
    } else if salt.starts_with("$2") {
        Err(Error::unsupported("crypt with a variant of bcrypt other than $2a$"))
    } else if salt.len() < 2 {
        Err(invalid("invalid salt"))
    } else {
        Err(no_des())
    }
}

fn bcrypt_hash(password: &str, setting: &str) -> Result<String> {
    let parse = || {
        let (cost, rest) =
            setting.split_once('$').filter(|(cost, _)| cost.len() == 2 && !cost.starts_with('+'))?;
        let salt: [u8; 16] = BCRYPT_BASE64.decode(rest.get(..22)?).ok()?.try_into().ok()?;
        Some((cost.parse::<u32>().ok().filter(|cost| (4..=31).contains(cost))?, salt))
    };
    let (cost, salt) = parse().ok_or_else(|| invalid("invalid salt"))?;
    if cost > COST_MAX {
        let message = format!("the cost of bcrypt is limited to {COST_MAX}");
        return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
    }
    let key: Vec<u8> = password.bytes().chain([0]).take(72).collect();
    datum::interrupt::leave_worker();
    let hash = bcrypt::bcrypt(cost, salt, &key);
    Ok(format!("$2a${cost:02}${}{}", BCRYPT_BASE64.encode(salt), BCRYPT_BASE64.encode(&hash[..23])))
}

/// Poul-Henning Kamp's scheme on top of MD5.
fn md5_hash(password: &[u8], setting: &str) -> Result<String> {
    if password.len() > MD5_PASSWORD_BYTES_MAX {
        return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "password is too long"));
    }
    let salt = setting.split('$').next().unwrap_or_default();
    let salt = salt.get(..salt.len().min(8)).ok_or_else(|| invalid("invalid salt"))?;
    let md5 = |parts: &[&[u8]]| Md5::digest(parts.concat());
    let mut first = [password, b"$1$".as_slice(), salt.as_bytes()].concat();
    first.extend(md5(&[password, salt.as_bytes(), password]).iter().cycle().take(password.len()));
    let bits = std::iter::successors(Some(password.len()), |n| Some(n >> 1)).take_while(|n| *n > 0);
    first.extend(bits.map(|n| if n & 1 == 1 { 0 } else { password[0] }));
    let mut hash = md5(&[&first]);
    for round in 0..1000 {
        let (before, after) = if round % 2 == 1 { (password, &hash[..]) } else { (&hash[..], password) };
        let salt = if round % 3 == 0 { "" } else { salt };
        hash = md5(&[before, salt.as_bytes(), if round % 7 == 0 { &password[..0] } else { password }, after]);
    }
    let mut out = format!("$1${salt}$");
    for group in [&[0, 6, 12][..], &[1, 7, 13], &[2, 8, 14], &[3, 9, 15], &[4, 10, 5], &[11]] {
        let bits = group.iter().fold(0, |bits, at: &usize| bits << 8 | usize::from(hash[*at]));
        out.extend((0..=group.len()).map(|i| char::from(MD5_DIGITS[bits >> (6 * i) & 63])));
    }
    Ok(out)
}
