//! The encoding of the values, types and row layouts that nodes send to each other.
//!
//! Unlike rows on disk, the encoding describes itself, because the receiver does not know the types: a value includes
//! its kind, and an enum type its definition. The crate `sql-eval` implements [`Wire`] for expressions and programs.
//!
//! Decoding never panics: any bytes give a value or an error.

mod composite;
mod row;
mod value;

use std::sync::Arc;

use base::encoding::{DecodeError, take, take_u8};
use bytes::Bytes;
use smol_str::SmolStr;

use crate::codec::{put_varint, take_varint, unzigzag, zigzag};

/// The result of decoding.
pub type Decoded<T> = std::result::Result<T, DecodeError>;

/// A value that can be sent.
pub trait Wire: Sized {
    /// Appends it.
    fn put(&self, out: &mut Vec<u8>);

    /// The inverse of [`Wire::put`].
    fn take(input: &mut &[u8]) -> Decoded<Self>;

    /// By itself.
    fn to_bytes(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.put(&mut out);
        out
    }

    /// The inverse of [`Wire::to_bytes`].
    fn from_bytes(mut bytes: &[u8]) -> Decoded<Self> {
        let value = Self::take(&mut bytes)?;
        if bytes.is_empty() {
            Ok(value)
        } else {
            Err(DecodeError("unexpected bytes at the end of a message"))
        }
    }
}

/// The capacity to reserve for so many items: at most as many as the remaining bytes can hold.
pub fn room(count: u64, input: &[u8]) -> usize {
    count.min(input.len() as u64) as usize
}

pub fn put_slice(out: &mut Vec<u8>, bytes: &[u8]) {
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

fn take_slice<'a>(input: &mut &'a [u8]) -> Decoded<&'a [u8]> {
    let len = usize::try_from(take_varint(input)?).map_err(|_| DecodeError("too long"))?;
    take(input, len)
}

pub fn take_str<'a>(input: &mut &'a [u8]) -> Decoded<&'a str> {
    std::str::from_utf8(take_slice(input)?).map_err(|_| DecodeError("text is not valid UTF-8"))
}

pub fn put_list<T: Wire>(items: &[T], out: &mut Vec<u8>) {
    put_varint(out, items.len() as u64);
    items.iter().for_each(|item| item.put(out));
}

macro_rules! unsigned {
    ($($ty:ty),*) => { $(
        impl Wire for $ty {
            fn put(&self, out: &mut Vec<u8>) {
                put_varint(out, *self as u64);
            }

            fn take(input: &mut &[u8]) -> Decoded<$ty> {
                <$ty>::try_from(take_varint(input)?).map_err(|_| DecodeError("number out of range"))
            }
        }
    )* };
}

unsigned!(u32, u64, usize);

impl Wire for i32 {
    fn put(&self, out: &mut Vec<u8>) {
        put_varint(out, zigzag(i64::from(*self)));
    }

    fn take(input: &mut &[u8]) -> Decoded<i32> {
        i32::try_from(unzigzag(take_varint(input)?)).map_err(|_| DecodeError("number out of range"))
    }
}

impl Wire for i64 {
    fn put(&self, out: &mut Vec<u8>) {
        put_varint(out, zigzag(*self));
    }

    fn take(input: &mut &[u8]) -> Decoded<i64> {
        Ok(unzigzag(take_varint(input)?))
    }
}

impl Wire for bool {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }

    fn take(input: &mut &[u8]) -> Decoded<bool> {
        match take_u8(input)? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(DecodeError("invalid boolean")),
        }
    }
}

impl Wire for String {
    fn put(&self, out: &mut Vec<u8>) {
        put_slice(out, self.as_bytes());
    }

    fn take(input: &mut &[u8]) -> Decoded<String> {
        take_str(input).map(str::to_owned)
    }
}

impl Wire for SmolStr {
    fn put(&self, out: &mut Vec<u8>) {
        put_slice(out, self.as_bytes());
    }

    fn take(input: &mut &[u8]) -> Decoded<SmolStr> {
        take_str(input).map(SmolStr::new)
    }
}

impl Wire for Bytes {
    fn put(&self, out: &mut Vec<u8>) {
        put_slice(out, self);
    }

    fn take(input: &mut &[u8]) -> Decoded<Bytes> {
        take_slice(input).map(Bytes::copy_from_slice)
    }
}

impl<T: Wire> Wire for Option<T> {
    fn put(&self, out: &mut Vec<u8>) {
        self.is_some().put(out);
        if let Some(value) = self {
            value.put(out);
        }
    }

    fn take(input: &mut &[u8]) -> Decoded<Option<T>> {
        bool::take(input)?.then(|| T::take(input)).transpose()
    }
}

impl<T: Wire> Wire for Vec<T> {
    fn put(&self, out: &mut Vec<u8>) {
        put_list(self, out);
    }

    fn take(input: &mut &[u8]) -> Decoded<Vec<T>> {
        let count = take_varint(input)?;
        let mut items = Vec::with_capacity(room(count, input));
        for _ in 0..count {
            items.push(T::take(input)?);
        }
        Ok(items)
    }
}

impl<T: Wire> Wire for Arc<T> {
    fn put(&self, out: &mut Vec<u8>) {
        T::put(self, out);
    }

    fn take(input: &mut &[u8]) -> Decoded<Arc<T>> {
        T::take(input).map(Arc::new)
    }
}

impl<T: Wire> Wire for Box<T> {
    fn put(&self, out: &mut Vec<u8>) {
        T::put(self, out);
    }

    fn take(input: &mut &[u8]) -> Decoded<Box<T>> {
        T::take(input).map(Box::new)
    }
}

impl<A: Wire, B: Wire> Wire for (A, B) {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
        self.1.put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<(A, B)> {
        Ok((A::take(input)?, B::take(input)?))
    }
}

impl<A: Wire, B: Wire, C: Wire> Wire for (A, B, C) {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
        self.1.put(out);
        self.2.put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<(A, B, C)> {
        Ok((A::take(input)?, B::take(input)?, C::take(input)?))
    }
}
