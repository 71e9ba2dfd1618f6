//! inet and cidr: IPv4 and IPv6 addresses with the length of their network part.
//!
//! ```text
//!   stored:  family (4 or 6) · network (4 or 16 bytes, host bits zero) · prefix length · address (4 or 16 bytes)
//! ```
//! These bytes sort as PostgreSQL sorts the values: by family, network, prefix length and address. Both types have the
//! same bytes, and the operators of inet serve both.

use std::fmt::Write;
use std::net::{Ipv4Addr, Ipv6Addr};

use super::{Builtin, Cast, Definition, Order, at_end, bad_binary, damaged, facts, take, too_short};
use crate::answer::Answer;
use crate::cast::CastContext::{Assignment, Implicit};
use crate::error::{Error, Result, invalid, sqlstate};
use crate::settings::FormatSettings;
use crate::text::invalid_syntax;
use crate::types::TypeFacts;
use crate::{ColumnType, Datum, Type, get};

const INET_TYPE: Type = Type::Builtin(Builtin::Inet);
const CIDR_TYPE: Type = Type::Builtin(Builtin::Cidr);

pub(super) static INET: Definition = Definition {
    order: Order::Bytes,
    operator_class: Some((10015, 1974, "inet_ops", "network_ops")),
    casts: &[
        Cast { from: INET_TYPE, to: CIDR_TYPE, context: Assignment, convert: |v, _, _| cidr_of(v) },
        Cast { from: INET_TYPE, to: Type::Text, context: Assignment, convert: to_text },
        Cast { from: INET_TYPE, to: Type::Varchar, context: Assignment, convert: to_text },
        Cast { from: INET_TYPE, to: Type::Bpchar, context: Assignment, convert: to_text },
    ],
    ..Definition::new(
        TypeFacts {
            preferred: true,
            storage: 'm',
            ..facts(Builtin::Inet, "inet", 869, 1041, 'I', ["inet_in", "inet_out", "inet_recv", "inet_send"])
        },
        |text, _| Ok(parse(text, false)?.bytes()),
        |bytes, _, out| write(bytes, false, out),
        |bytes| receive(bytes, false),
        |bytes, out| send(bytes, false, out),
    )
};

pub(super) static CIDR: Definition = Definition {
    order: Order::Bytes,
    casts: &[
        Cast { from: CIDR_TYPE, to: INET_TYPE, context: Implicit, convert: |v, _, _| net(v).answer() },
        Cast { from: CIDR_TYPE, to: Type::Text, context: Assignment, convert: to_text },
        Cast { from: CIDR_TYPE, to: Type::Varchar, context: Assignment, convert: to_text },
        Cast { from: CIDR_TYPE, to: Type::Bpchar, context: Assignment, convert: to_text },
    ],
    ..Definition::new(
        TypeFacts {
            storage: 'm',
            ..facts(Builtin::Cidr, "cidr", 650, 651, 'I', ["cidr_in", "cidr_out", "cidr_recv", "cidr_send"])
        },
        |text, _| Ok(parse(text, true)?.bytes()),
        |bytes, _, out| write(bytes, true, out),
        |bytes| receive(bytes, true),
        |bytes, out| send(bytes, true, out),
    )
};

/// An address with a prefix length.
#[derive(Clone, Copy)]
pub struct Network {
    /// 32 or 128.
    pub width: u8,
    pub prefix: u8,
    pub address: u128,
}

impl Answer for Network {
    fn answer(self) -> Result<Datum> {
        Ok(Builtin::Inet.value(self.bytes()))
    }
}

/// The value of an argument.
pub fn net(value: &Datum) -> Result<Network> {
    Network::read(get::packed(value)?)
}

fn cidr_of(value: &Datum) -> Result<Datum> {
    Ok(net(value)?.cidr())
}

/// The cast to text always shows the prefix length.
fn to_text(value: &Datum, _: ColumnType, _: &FormatSettings) -> Result<Datum> {
    Ok(Datum::text(net(value)?.with_length()))
}

impl Network {
    fn read(bytes: &[u8]) -> Result<Network> {
        let (width, rest) = match (bytes.first(), bytes.len()) {
            (Some(4), 10) => (32, &bytes[5..]),
            (Some(6), 34) => (128, &bytes[17..]),
            _ => return Err(damaged()),
        };
        match rest {
            [prefix, address @ ..] if *prefix <= width => {
                Ok(Network { width, prefix: *prefix, address: number(address) })
            }
            _ => Err(damaged()),
        }
    }

    fn bytes(self) -> Vec<u8> {
        let mut out = self.without_host();
        self.put(self.address, &mut out);
        out
    }

    /// Its stored bytes up to the prefix length.
    pub fn without_host(self) -> Vec<u8> {
        let mut out = vec![if self.width == 32 { 4 } else { 6 }];
        self.put(self.address & !self.host_mask(), &mut out);
        out.push(self.prefix);
        out
    }

    /// The greatest value in its network.
    pub fn last_address(self) -> Network {
        Network { address: self.address | self.host_mask(), prefix: self.width, ..self }
    }

    /// The networks that contain or equal it, the largest first.
    pub fn prefixes(self) -> impl Iterator<Item = Network> {
        (0..=self.prefix).map(move |prefix| Network { prefix, ..self })
    }

    fn put(self, address: u128, out: &mut Vec<u8>) {
        out.extend_from_slice(&address.to_be_bytes()[16 - usize::from(self.width / 8)..]);
    }

    /// The address with all bits set.
    pub fn all(self) -> u128 {
        u128::MAX >> (128 - self.width)
    }

    pub fn host_mask(self) -> u128 {
        self.all().checked_shr(self.prefix.into()).unwrap_or(0)
    }

    /// Its network, as a value of cidr.
    pub fn cidr(self) -> Datum {
        Builtin::Cidr.value(Network { address: self.address & !self.host_mask(), ..self }.bytes())
    }

    /// Whether its network contains the other one, or equals it.
    pub fn contains(self, other: Network) -> bool {
        self.width == other.width
            && self.prefix <= other.prefix
            && (self.address ^ other.address) & !self.host_mask() == 0
    }

    pub fn with_prefix(self, length: i32) -> Result<Network> {
        match u8::try_from(length) {
            _ if length == -1 => Ok(Network { prefix: self.width, ..self }),
            Ok(prefix) if prefix <= self.width => Ok(Network { prefix, ..self }),
            _ => Err(invalid(format!("invalid mask length: {length}"))),
        }
    }

    pub fn plus(self, n: i128) -> Result<Network> {
        let address = self.address.checked_add_signed(n).filter(|sum| *sum <= self.all());
        Ok(Network { address: address.ok_or_else(out_of_range)?, ..self })
    }

    pub fn host(self) -> String {
        if self.width == 32 {
            return Ipv4Addr::from(self.address as u32).to_string();
        }
        // An address with only the last 32 bits set is shown as IPv4, unless it fits into the last group.
        if self.address >> 32 == 0 && self.address >> 16 != 0 {
            return format!("::{}", Ipv4Addr::from(self.address as u32));
        }
        Ipv6Addr::from(self.address).to_string()
    }

    pub fn with_length(self) -> String {
        format!("{}/{}", self.host(), self.prefix)
    }

    pub fn shown(self, cidr: bool) -> String {
        if cidr || self.prefix != self.width { self.with_length() } else { self.host() }
    }

    /// The network without the parts that lie after its prefix: `10.1/16`.
    pub fn abbreviated(self) -> String {
        let mut text = String::new();
        if self.width == 32 {
            let octets = (self.address as u32).to_be_bytes();
            let used = octets.iter().take(usize::from(self.prefix.div_ceil(8).max(1)));
            text = used.map(u8::to_string).collect::<Vec<_>>().join(".");
        } else if self.prefix == 0 {
            text.push_str("::");
        } else if self.prefix > 112 {
            text = self.host();
        } else {
            let groups = Ipv6Addr::from(self.address).segments();
            let groups = &groups[..usize::from(self.prefix.div_ceil(16).max(2))];
            let zeros_at = |at: usize| groups[at..].iter().take_while(|group| **group == 0).count();
            let start = (0..groups.len()).rev().max_by_key(|at| zeros_at(*at)).unwrap_or(0);
            let end = start + zeros_at(start);
            for (i, group) in groups.iter().enumerate() {
                if (start..end).contains(&i) {
                    text.push_str(if i == start { ":" } else { "" });
                    text.push_str(if i + 1 == groups.len() { ":" } else { "" });
                } else {
                    let _ = write!(text, "{}{group:x}", if i > 0 { ":" } else { "" });
                }
            }
        }
        format!("{text}/{}", self.prefix)
    }
}

fn number(bytes: &[u8]) -> u128 {
    bytes.iter().fold(0, |sum, byte| sum << 8 | u128::from(*byte))
}

pub fn out_of_range() -> Error {
    Error::new(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, "result is out of range")
}

fn write(bytes: &[u8], cidr: bool, out: &mut Vec<u8>) -> Result<()> {
    out.extend_from_slice(Network::read(bytes)?.shown(cidr).as_bytes());
    Ok(())
}

fn parse(text: &str, cidr: bool) -> Result<Network> {
    let found = if text.contains(':') { parse_v6(text) } else { parse_v4(text, cidr) };
    let found = found.ok_or_else(|| invalid_syntax(if cidr { "cidr" } else { "inet" }, text))?;
    if cidr && found.address & found.host_mask() != 0 {
        let message = format!("invalid cidr value: \"{text}\"");
        return Err(Error::new(sqlstate::INVALID_TEXT_REPRESENTATION, message)
            .detail("Value has bits set to right of mask."));
    }
    Ok(found)
}

fn decimal(digits: &str) -> Option<u8> {
    if digits.bytes().all(|b| b.is_ascii_digit()) { digits.parse().ok() } else { None }
}

/// The text before the slash, and the prefix length if there is one.
fn split_prefix(text: &str, width: u8) -> Option<(&str, Option<u8>)> {
    match text.split_once('/') {
        Some((address, length)) => Some((address, Some(decimal(length).filter(|n| *n <= width)?))),
        None => Some((text, None)),
    }
}

fn parse_v6(text: &str) -> Option<Network> {
    let (address, prefix) = split_prefix(text, 128)?;
    let address: Ipv6Addr = address.parse().ok()?;
    Some(Network { width: 128, prefix: prefix.unwrap_or(128), address: address.into() })
}

/// Octets at the end may be left out. Without a prefix length, a cidr has that of its address class.
fn parse_v4(text: &str, cidr: bool) -> Option<Network> {
    let (address, prefix) = split_prefix(text, 32)?;
    let octets: Vec<u8> = match address.strip_prefix("0x").or(address.strip_prefix("0X")) {
        Some(hex) if cidr && !hex.is_empty() => {
            let digit = |b: Option<&u8>| b.map_or(Some(0), |b| char::from(*b).to_digit(16));
            let octet = |pair: &[u8]| Some((digit(pair.first())? << 4 | digit(pair.get(1))?) as u8);
            hex.as_bytes().chunks(2).take(5).map(octet).collect::<Option<_>>()?
        }
        _ => address.split('.').take(5).map(decimal).collect::<Option<_>>()?,
    };
    if octets.len() > 4 {
        return None;
    }
    let given = 8 * octets.len() as u8;
    let prefix = match (prefix, cidr) {
        (Some(prefix), true) => prefix,
        (Some(prefix), false) if prefix / 8 * 8 <= given => prefix,
        (None, false) if given == 32 => 32,
        (_, false) => return None,
        (None, true) => match octets.first()? {
            240.. => 32,
            224 if given == 8 => 4,
            224.. => given,
            192.. => given.max(24),
            128.. => given.max(16),
            _ => given,
        },
    };
    Some(Network { width: 32, prefix, address: number(&octets) << (32 - given) })
}

fn receive(mut bytes: &[u8], cidr: bool) -> Result<Vec<u8>> {
    let name = if cidr { "cidr" } else { "inet" };
    let bad = |what: &str| bad_binary(format!("invalid {what} in external \"{name}\" value"));
    let [family, prefix, _, length] = take(&mut bytes)?;
    let width = match family {
        2 => 32,
        3 => 128,
        _ => return Err(bad("address family")),
    };
    if prefix > width {
        return Err(bad("bits"));
    }
    if length != width / 8 {
        return Err(bad("length"));
    }
    let (address, rest) = bytes.split_at_checked(length.into()).ok_or_else(too_short)?;
    at_end(rest)?;
    let found = Network { width, prefix, address: number(address) };
    if cidr && found.address & found.host_mask() != 0 {
        return Err(
            bad_binary("invalid external \"cidr\" value").detail("Value has bits set to right of mask.")
        );
    }
    Ok(found.bytes())
}

fn send(bytes: &[u8], cidr: bool, out: &mut Vec<u8>) -> Result<()> {
    let found = Network::read(bytes)?;
    out.extend_from_slice(&[
        if found.width == 32 { 2 } else { 3 },
        found.prefix,
        cidr.into(),
        found.width / 8,
    ]);
    found.put(found.address, out);
    Ok(())
}
