//! uuid-ossp: the UUIDs of RFC 4122.

use datum::error::{Error, Result};
use datum::value::Datum;
use md5::Md5;
use sha1::{Digest, Sha1};

use super::secret_bytes;
use crate::expr::EvalContext;
use crate::functions::scalars;

/// The namespaces of the RFC differ only in their fourth byte.
const DNS: u128 = 0x6ba7_b810_9dad_11d1_80b4_00c0_4fd4_30c8;

scalars! {
    nil() => Datum::Uuid([0; 16]);
    ns_dns() => namespace(0);
    ns_url() => namespace(1);
    ns_oid() => namespace(2);
    ns_x500() => namespace(4);
    v1[ctx]() => of_time(ctx);
    v3(namespace: any, name: txt) => of_name::<Md5>(3, namespace, name);
    v4[ctx]() => secret_bytes(ctx).map(|bytes| with_version(4, bytes));
    v5(namespace: any, name: txt) => of_name::<Sha1>(5, namespace, name);
}

fn namespace(number: u128) -> Datum {
    Datum::Uuid((DNS + (number << 96)).to_be_bytes())
}

fn with_version(version: u8, mut bytes: [u8; 16]) -> Datum {
    bytes[6] = bytes[6] & 0x0f | version << 4;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    Datum::Uuid(bytes)
}

fn of_name<D: Digest>(version: u8, namespace: &Datum, name: &str) -> Result<Datum> {
    let Datum::Uuid(namespace) = namespace else { return Err(Error::internal("a namespace is not a uuid")) };
    let hash = D::new().chain_update(namespace).chain_update(name).finalize();
    Ok(with_version(version, std::array::from_fn(|i| hash[i])))
}

/// The clock sequence and the node are random, and the node is marked as a multicast address.
fn of_time(ctx: &EvalContext<'_>) -> Result<Datum> {
    /// From 1582-10-15, where the time of a UUID begins, to 2000-01-01.
    const EPOCH_MICROS: i64 = 13_165_977_600_000_000;
    let ticks = ctx.session.clock_timestamp().saturating_add(EPOCH_MICROS).saturating_mul(10).to_be_bytes();
    let mut bytes = secret_bytes(ctx)?;
    bytes[..8].copy_from_slice(&[4, 5, 6, 7, 2, 3, 0, 1].map(|i| ticks[i]));
    bytes[10] |= 0x03;
    Ok(with_version(1, bytes))
}
