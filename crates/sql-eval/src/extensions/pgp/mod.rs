//! pgcrypto: OpenPGP messages that are encrypted with a password (RFC 4880).
//!
//! ```text
//!   packet 3    cipher, how the password becomes a key, optionally a session key encrypted with that key
//!   packet 18   encrypted: random prefix, packet 11 (the data) or packet 8 (packet 11 compressed), SHA-1 of all that
//! ```
//! With `disable-mdc=1`, packet 9 takes the place of packet 18. It has no hash.

pub(super) mod armor;
mod cipher;
mod options;
mod packet;
mod password;

use std::borrow::Cow;
use std::io::Read;

use datum::error::{Error, Result};
use datum::get;
use datum::value::Datum;
use datum::value_limit::{too_large, value_bytes_max};
use flate2::Compression;
use flate2::bufread::{DeflateDecoder, DeflateEncoder, ZlibDecoder, ZlibEncoder};
use sha1::{Digest, Sha1};

use super::crypto::{Direction, bytes_of, failed, random_bytes};
use crate::expr::EvalContext;
use crate::functions::arity;
use cipher::Cipher;
use options::Options;
use password::KeyRecipe;

const PUBLIC_SESSION_KEY: u8 = 1;
const SESSION_KEY: u8 = 3;
const COMPRESSED: u8 = 8;
const ENCRYPTED: u8 = 9;
const MARKER: u8 = 10;
const LITERAL: u8 = 11;
const PROTECTED: u8 = 18;
/// The header of the packet with the hash, and the size of the hash.
const HASH_HEADER: [u8; 2] = [0xd3, 0x14];
const HASH_BYTES: usize = 20;
/// The numbers of the compression algorithms.
const ZIP: u8 = 1;
const ZLIB: u8 = 2;

/// All failures of decryption look the same, so that they tell nothing about the plain text.
fn corrupt() -> Error {
    failed("Wrong key or corrupt data")
}

/// The data, the password and the options.
fn arguments(args: &[Datum]) -> Result<(&Datum, &[u8], Options)> {
    let (data, password, options) = match args {
        [data, password] => (data, password, ""),
        [data, password, options] => (data, password, get::txt(options)?),
        _ => return Err(arity("a function of OpenPGP")),
    };
    Ok((data, bytes_of(password)?, Options::parse(options)?))
}

/// pgp_sym_encrypt and pgp_sym_encrypt_bytea.
pub(super) fn encrypt(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    let (data, password, options) = arguments(args)?;
    if password.is_empty() {
        return Err(options::illegal());
    }
    let cipher = options.cipher;
    let key_cipher = options.key_cipher.filter(|_| options.has_session_key).unwrap_or(cipher);
    let recipe = KeyRecipe::new(&options, ctx)?;
    let mut key = recipe.key(password, key_cipher.key_bytes());
    let mut body = vec![4, key_cipher as u8];
    recipe.put(&mut body);
    if options.has_session_key {
        let session_key = random_bytes(ctx, cipher.key_bytes() as i32)?;
        let mut wrapped = [&[cipher as u8], &session_key[..]].concat();
        key_cipher.feedback(&key, &[], &mut wrapped, Direction::Encrypt)?;
        body.extend(wrapped);
        key = session_key;
    }
    let mut message = Vec::new();
    packet::put(SESSION_KEY, &body, &mut message);

    // The prefix repeats its last two bytes.
    let mut plain = random_bytes(ctx, cipher.block_bytes() as i32)?;
    plain.extend_from_within(plain.len() - 2..);
    put_data(data, &options, &mut plain)?;
    if options.has_hash {
        plain.extend(HASH_HEADER);
        plain.extend(Sha1::digest(&plain));
        cipher.feedback(&key, &[], &mut plain, Direction::Encrypt)?;
        plain.insert(0, 1);
        packet::put(PROTECTED, &plain, &mut message);
    } else {
        cipher.restarted_feedback(&key, &mut plain, Direction::Encrypt)?;
        packet::put(ENCRYPTED, &plain, &mut message);
    }
    if message.len() > value_bytes_max() { Err(too_large()) } else { Ok(Datum::bytea(message)) }
}

fn put_data(data: &Datum, options: &Options, out: &mut Vec<u8>) -> Result<()> {
    let (format, bytes) = match data.as_str() {
        None => (b'b', Cow::Borrowed(get::bin(data)?)),
        Some(text) => {
            let format = if options.is_unicode { b'u' } else { b't' };
            let converted = options.converts_line_ends.then(|| text.replace('\n', "\r\n").into_bytes());
            (format, converted.map_or(Cow::Borrowed(text.as_bytes()), Cow::Owned))
        }
    };
    // No file name, and no time.
    let body = [&[format, 0, 0, 0, 0, 0], &*bytes].concat();
    if options.compression == 0 || options.level == 0 {
        packet::put(LITERAL, &body, out);
        return Ok(());
    }
    let (mut literal, mut compressed) = (Vec::new(), vec![options.compression]);
    packet::put(LITERAL, &body, &mut literal);
    let level = Compression::new(options.level);
    let done = match options.compression {
        ZIP => DeflateEncoder::new(&literal[..], level).read_to_end(&mut compressed),
        ZLIB => ZlibEncoder::new(&literal[..], level).read_to_end(&mut compressed),
        _ => return Err(unsupported_compression()),
    };
    done.map_err(|error| Error::internal(format!("cannot compress: {error}")))?;
    packet::put(COMPRESSED, &compressed, out);
    Ok(())
}

fn unsupported_compression() -> Error {
    failed("Unsupported compression algorithm")
}

/// pgp_sym_decrypt.
pub(super) fn decrypt_text(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    let (message, password, options) = arguments(args)?;
    let (format, bytes) = decrypt(get::bin(message)?, password)?;
    if !matches!(format, b't' | b'u') {
        return Err(failed("Not text data"));
    }
    let text = datum::binary::check_text(&bytes)?;
    Ok(if options.converts_line_ends { Datum::text(text.replace("\r\n", "\n")) } else { Datum::text(text) })
}

/// pgp_sym_decrypt_bytea.
pub(super) fn decrypt_bytes(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    let (message, password, _) = arguments(args)?;
    Ok(Datum::bytea(decrypt(get::bin(message)?, password)?.1))
}

/// The format of a message's data, and the data.
fn decrypt(mut message: &[u8], password: &[u8]) -> Result<(u8, Vec<u8>)> {
    if password.is_empty() {
        return Err(options::illegal());
    }
    let (mut key, mut plain) = (None, None);
    while !message.is_empty() {
        match (packet::take(&mut message)?, &key, &plain) {
            ((MARKER, _), ..) => {}
            ((PUBLIC_SESSION_KEY, _), ..) => return Err(Error::unsupported("OpenPGP with public keys")),
            ((SESSION_KEY, body), None, _) => key = Some(session_key(&body, password)?),
            ((tag @ (ENCRYPTED | PROTECTED), body), Some((cipher, key)), None) => {
                plain = Some(open(tag, body, *cipher, key)?);
            }
            _ => return Err(corrupt()),
        }
    }
    let (tag, body) = packet::only(&plain.ok_or_else(corrupt)?)?;
    let (tag, body) = if tag == COMPRESSED { packet::only(&decompress(&body)?)? } else { (tag, body) };
    let (LITERAL, [format, name_bytes, rest @ ..]) = (tag, &body[..]) else { return Err(corrupt()) };
    Ok((*format, rest.get(usize::from(*name_bytes) + 4..).ok_or_else(corrupt)?.to_vec()))
}

/// The cipher and the key of the data.
fn session_key(body: &[u8], password: &[u8]) -> Result<(Cipher, Vec<u8>)> {
    let [4, cipher, rest @ ..] = body else { return Err(corrupt()) };
    let (cipher, (recipe, wrapped)) = (Cipher::numbered(*cipher)?, KeyRecipe::take(rest)?);
    let key = recipe.key(password, cipher.key_bytes());
    let mut session_key = wrapped.to_vec();
    cipher.feedback(&key, &[], &mut session_key, Direction::Decrypt)?;
    let Some((number, session_key)) = session_key.split_first() else { return Ok((cipher, key)) };
    let cipher = Cipher::numbered(*number).ok().filter(|cipher| cipher.key_bytes() == session_key.len());
    Ok((cipher.ok_or_else(corrupt)?, session_key.to_vec()))
}

/// Decrypts and checks the body of an encrypted packet. Returns the packet in it.
fn open(tag: u8, mut body: Vec<u8>, cipher: Cipher, key: &[u8]) -> Result<Vec<u8>> {
    let (mut plain, mut is_intact) = (&mut body[..], true);
    if tag == PROTECTED {
        let [1, rest @ ..] = plain else { return Err(corrupt()) };
        cipher.feedback(key, &[], rest, Direction::Decrypt)?;
        let (hashed, hash) = rest.split_last_chunk_mut::<HASH_BYTES>().ok_or_else(corrupt)?;
        is_intact = Sha1::digest(&*hashed)[..] == hash[..];
        let (content, header) = hashed.split_last_chunk_mut::<2>().ok_or_else(corrupt)?;
        is_intact &= *header == HASH_HEADER;
        plain = content;
    } else {
        cipher.restarted_feedback(key, plain, Direction::Decrypt)?;
    }
    match plain.get(cipher.block_bytes() - 2..) {
        Some([a, b, c, d, packet @ ..]) if is_intact && (a, b) == (c, d) => Ok(packet.to_vec()),
        _ => Err(corrupt()),
    }
}

fn decompress(body: &[u8]) -> Result<Vec<u8>> {
    let (mut out, limit) = (Vec::new(), value_bytes_max() as u64 + 1);
    let read = match body {
        [0, data @ ..] => return Ok(data.to_vec()),
        [ZIP, data @ ..] => DeflateDecoder::new(data).take(limit).read_to_end(&mut out),
        [ZLIB, data @ ..] => ZlibDecoder::new(data).take(limit).read_to_end(&mut out),
        _ => return Err(unsupported_compression()),
    };
    if read.map_err(|_| corrupt())? > value_bytes_max() { Err(too_large()) } else { Ok(out) }
}
