//! macaddr and macaddr8. The stored bytes are the 6 or 8 bytes of the address.

use super::{Builtin, Cast, Definition, Order, at_end, damaged, facts, is_space, send_as_stored, take};
use crate::cast::CastContext::Implicit;
use crate::error::{Error, Result, sqlstate};
use crate::settings::FormatSettings;
use crate::text::invalid_syntax;
use crate::types::TypeFacts;
use crate::{Datum, Type, get};

const SHORT: Type = Type::Builtin(Builtin::Macaddr);
const LONG: Type = Type::Builtin(Builtin::Macaddr8);
const SHORT_FUNCTIONS: [&str; 4] = ["macaddr_in", "macaddr_out", "macaddr_recv", "macaddr_send"];
const LONG_FUNCTIONS: [&str; 4] = ["macaddr8_in", "macaddr8_out", "macaddr8_recv", "macaddr8_send"];

pub(super) static MACADDR: Definition = Definition {
    order: Order::Bytes,
    operator_class: Some((10024, 1984, "macaddr_ops", "macaddr_ops")),
    casts: &[
        Cast {
            from: SHORT,
            to: LONG,
            context: Implicit,
            convert: |value, _, _| Ok(Builtin::Macaddr8.value(widened(get::packed(value)?))),
        },
        Cast {
            from: LONG,
            to: SHORT,
            context: Implicit,
            convert: |value, _, _| narrowed(get::packed(value)?),
        },
    ],
    ..Definition::new(
        TypeFacts {
            len: 6,
            storage: 'p',
            ..facts(Builtin::Macaddr, "macaddr", 829, 1040, 'U', SHORT_FUNCTIONS)
        },
        parse_short,
        output,
        receive::<6>,
        send_as_stored,
    )
};

pub(super) static MACADDR8: Definition = Definition {
    order: Order::Bytes,
    operator_class: Some((10026, 3371, "macaddr8_ops", "macaddr8_ops")),
    ..Definition::new(
        TypeFacts {
            len: 8,
            storage: 'p',
            ..facts(Builtin::Macaddr8, "macaddr8", 774, 775, 'U', LONG_FUNCTIONS)
        },
        |text, _| parse_long(text).ok_or_else(|| invalid_syntax("macaddr8", text)),
        output,
        |bytes| if bytes.len() == 6 { Ok(widened(bytes)) } else { receive::<8>(bytes) },
        send_as_stored,
    )
};

pub fn address(bytes: impl Iterator<Item = u8>) -> Datum {
    let bytes: Vec<u8> = bytes.collect();
    if bytes.len() == 6 { Builtin::Macaddr } else { Builtin::Macaddr8 }.value(bytes)
}

/// EUI-48 as EUI-64: `ff:fe` in the middle.
fn widened(bytes: &[u8]) -> Vec<u8> {
    bytes.iter().take(3).chain(&[0xff, 0xfe]).chain(bytes.iter().skip(3)).copied().collect()
}

fn narrowed(bytes: &[u8]) -> Result<Datum> {
    match *bytes {
        [a, b, c, 0xff, 0xfe, d, e, f] => Ok(Builtin::Macaddr.value([a, b, c, d, e, f])),
        _ => Err(Error::new(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, "macaddr8 data out of range to convert to macaddr")
            .hint(
                "Only addresses that have FF and FE as values in the 4th and 5th bytes from the left, for example \
                 xx:xx:xx:ff:fe:xx:xx:xx, are eligible to be converted from macaddr8 to macaddr.",
            )),
    }
}

fn parse_short(text: &str, _: &FormatSettings) -> Result<Vec<u8>> {
    let trimmed = text.trim_matches(is_space);
    let separator = trimmed.chars().find(|c| matches!(c, ':' | '-' | '.')).unwrap_or(':');
    let groups: Vec<&str> = trimmed.split(separator).take(7).collect();
    if groups.iter().any(|group| group.is_empty() || !group.bytes().all(|b| b.is_ascii_hexdigit())) {
        return Err(invalid_syntax("macaddr", text));
    }
    let lengths: Vec<usize> = groups.iter().map(|group| group.len()).collect();
    let octets = match (lengths.as_slice(), separator) {
        ([_, _, _, _, _, _], ':' | '-') => groups,
        ([6, 6], ':' | '-') | ([4, 4, 4], '.' | '-') | ([12], _) => {
            groups.iter().flat_map(|group| (0..group.len()).step_by(2).map(|at| &group[at..at + 2])).collect()
        }
        _ => return Err(invalid_syntax("macaddr", text)),
    };
    octets.iter().map(|octet| u8::from_str_radix(octet, 16)).collect::<std::result::Result<_, _>>().map_err(
        |_| {
            let message = format!("invalid octet value in \"macaddr\" value: \"{text}\"");
            Error::new(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, message)
        },
    )
}

/// Pairs of digits. One kind of separator may follow each pair.
fn parse_long(text: &str) -> Option<Vec<u8>> {
    let mut chars = text.trim_matches(is_space).chars().peekable();
    let (mut bytes, mut separator) = (Vec::new(), None);
    while let Some(high) = chars.next() {
        bytes.push((high.to_digit(16)? << 4 | chars.next()?.to_digit(16)?) as u8);
        let next = chars.next_if(|c| matches!(c, ':' | '-' | '.'));
        if bytes.len() > 8 || next.is_some_and(|c| *separator.get_or_insert(c) != c) {
            return None;
        }
    }
    match bytes.len() {
        6 => Some(widened(&bytes)),
        8 => Some(bytes),
        _ => None,
    }
}

fn output(bytes: &[u8], _: &FormatSettings, out: &mut Vec<u8>) -> Result<()> {
    if !matches!(bytes.len(), 6 | 8) {
        return Err(damaged());
    }
    let octets: Vec<String> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    out.extend_from_slice(octets.join(":").as_bytes());
    Ok(())
}

fn receive<const N: usize>(mut bytes: &[u8]) -> Result<Vec<u8>> {
    let address = take::<N>(&mut bytes)?;
    at_end(bytes).map(|()| address.to_vec())
}
