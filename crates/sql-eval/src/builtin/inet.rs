//! The functions and operators of inet and cidr. The values are defined in [`datum::builtin::inet`].

use datum::Datum;
use datum::builtin::inet::{Network, out_of_range};
use datum::error::{Result, invalid};

use crate::functions::scalars;

scalars! {
    network_sub(a: net, b: net) => a.prefix > b.prefix && b.contains(a);
    network_subeq(a: net, b: net) => b.contains(a);
    network_sup(a: net, b: net) => a.prefix < b.prefix && a.contains(b);
    network_supeq(a: net, b: net) => a.contains(b);
    network_overlap(a: net, b: net) => a.contains(b) || b.contains(a);
    network_host(a: net) => a.host();
    network_show(a: net) => a.with_length();
    inet_abbrev(a: net) => a.shown(false);
    cidr_abbrev(a: net) => a.abbreviated();
    network_masklen(a: net) => i32::from(a.prefix);
    network_family(a: net) => if a.width == 32 { 4i32 } else { 6 };
    network_broadcast(a: net) => Network { address: a.address | a.host_mask(), ..a };
    network_network(a: net) => a.cidr();
    inet_to_cidr(a: net) => a.cidr();
    network_netmask(a: net) => Network { address: a.all() & !a.host_mask(), prefix: a.width, ..a };
    network_hostmask(a: net) => Network { address: a.host_mask(), prefix: a.width, ..a };
    inet_set_masklen(a: net, length: i4) => a.with_prefix(length);
    cidr_set_masklen(a: net, length: i4) => a.with_prefix(length).map(Network::cidr);
    inet_same_family(a: net, b: net) => a.width == b.width;
    inet_merge(a: net, b: net) => merge(a, b);
    inetnot(a: net) => Network { address: a.all() & !a.address, ..a };
    inetand(a: net, b: net) => combine(a, b, "AND", a.address & b.address);
    inetor(a: net, b: net) => combine(a, b, "OR", a.address | b.address);
    inetpl(a: net, n: i8) => a.plus(n.into());
    int8pl_inet_int8_inet(n: i8, a: net) => a.plus(n.into());
    inetmi_int8(a: net, n: i8) => a.plus(-i128::from(n));
    inetmi(a: net, b: net) => difference(a, b);
}

fn merge(a: Network, b: Network) -> Result<Datum> {
    if a.width != b.width {
        return Err(invalid("cannot merge addresses from different families"));
    }
    let common = (a.address ^ b.address).leading_zeros() as u8 - (128 - a.width);
    Ok(Network { prefix: common.min(a.prefix).min(b.prefix), ..a }.cidr())
}

fn combine(a: Network, b: Network, operation: &str, address: u128) -> Result<Network> {
    if a.width != b.width {
        return Err(invalid(format!("cannot {operation} inet values of different sizes")));
    }
    Ok(Network { address, prefix: a.prefix.max(b.prefix), ..a })
}

fn difference(a: Network, b: Network) -> Result<i64> {
    if a.width != b.width {
        return Err(invalid("cannot subtract inet values of different sizes"));
    }
    i64::try_from(a.address.wrapping_sub(b.address) as i128).map_err(|_| out_of_range())
}
