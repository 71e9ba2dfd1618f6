//! Rows in temporary files, which sorts, hash tables, windows and cursors write when they exceed work_mem.
//!
//! Each value is written with its kind, so that a reader needs no types.

use std::sync::Arc;

use datum::wire::Wire;
use datum::{Batch, Datum, Error, Interval, Numeric, Result, Type};

pub(crate) use exec_state::session::spill_file::{SpillFile, corrupt};

/// The tag of a value that is written as it is sent to other nodes, with the definitions of its types.
const WITH_TYPES: u8 = 21;

/// The number of bytes to read from a temporary file at once. An operator holds several dozen such blocks.
pub(crate) fn block_bytes(work_mem: u64) -> usize {
    (work_mem / 64).clamp(2 << 10, 256 << 10) as usize
}

/// Appends a row, with its length.
pub fn put_row(row: &[Datum], out: &mut Vec<u8>) -> Result<()> {
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    row.iter().try_for_each(|datum| put(datum, out))?;
    let length = u32::try_from(out.len() - start - 4).map_err(|_| {
        Error::new(datum::error::sqlstate::PROGRAM_LIMIT_EXCEEDED, "a row is too large for a temporary file")
    })?;
    out[start..start + 4].copy_from_slice(&length.to_le_bytes());
    Ok(())
}

/// Decodes rows from [`put_row`] that have this width.
pub(crate) fn take_rows(mut bytes: &[u8], width: usize) -> Result<Batch> {
    let mut rows = Batch::new(width);
    while !bytes.is_empty() {
        let row = take_row(take_bytes(&mut bytes)?)?;
        if row.len() != width {
            return Err(corrupt());
        }
        rows.push(row);
    }
    Ok(rows)
}

/// Decodes a row from [`put_row`], without the length.
pub fn take_row(mut bytes: &[u8]) -> Result<Vec<Datum>> {
    let mut row = Vec::new();
    while !bytes.is_empty() {
        row.push(take(&mut bytes)?);
    }
    Ok(row)
}

/// Decodes a row and encodes it again, for tests.
pub fn recode(row: &[u8]) -> Result<Vec<u8>> {
    let mut out = Vec::new();
    put_row(&take_row(row)?, &mut out)?;
    Ok(out.get(4..).unwrap_or_default().to_vec())
}

fn put_bytes(tag: u8, bytes: &[u8], out: &mut Vec<u8>) {
    out.push(tag);
    out.extend_from_slice(&(bytes.len() as u32).to_le_bytes());
    out.extend_from_slice(bytes);
}

/// Appends a value.
fn put(datum: &Datum, out: &mut Vec<u8>) -> Result<()> {
    let fixed = |tag: u8, bytes: &[u8], out: &mut Vec<u8>| {
        out.push(tag);
        out.extend_from_slice(bytes);
    };
    match datum {
        Datum::Null => out.push(0),
        Datum::Bool(b) => fixed(1, &[u8::from(*b)], out),
        Datum::Int2(i) => fixed(2, &i.to_le_bytes(), out),
        Datum::Int4(i) => fixed(3, &i.to_le_bytes(), out),
        Datum::Int8(i) => fixed(4, &i.to_le_bytes(), out),
        Datum::Float4(f) => fixed(5, &f.to_le_bytes(), out),
        Datum::Float8(f) => fixed(6, &f.to_le_bytes(), out),
        Datum::Numeric(Numeric::Small { mantissa, scale }) => {
            fixed(22, &mantissa.to_le_bytes(), out);
            out.extend_from_slice(&scale.to_le_bytes());
        }
        Datum::Numeric(_) => {
            let mut bytes = Vec::new();
            datum::binary::to_binary(datum, Type::Numeric, &mut bytes)?;
            put_bytes(7, &bytes, out);
        }
        Datum::Text(s) => put_bytes(8, s.as_bytes(), out),
        Datum::Bytea(b) => put_bytes(9, b, out),
        Datum::Packed(ty, bytes) => {
            put_bytes(40, bytes, out);
            out.extend_from_slice(&Type::Builtin(*ty).oid().to_le_bytes());
        }
        Datum::Date(d) => fixed(10, &d.to_le_bytes(), out),
        Datum::Time(t) => fixed(11, &t.to_le_bytes(), out),
        Datum::TimeTz(t, zone) => {
            fixed(12, &t.to_le_bytes(), out);
            out.extend_from_slice(&zone.to_le_bytes());
        }
        Datum::Timestamp(t) => fixed(13, &t.to_le_bytes(), out),
        Datum::TimestampTz(t) => fixed(14, &t.to_le_bytes(), out),
        Datum::Interval(i) => {
            fixed(15, &i.months.to_le_bytes(), out);
            out.extend_from_slice(&i.days.to_le_bytes());
            out.extend_from_slice(&i.micros.to_le_bytes());
        }
        Datum::Uuid(u) => fixed(16, u, out),
        Datum::Apart(reference) => fixed(41, &reference.to_bytes(), out),
        Datum::Json(s) => put_bytes(17, s.as_bytes(), out),
        Datum::Jsonb(_) => {
            let mut bytes = Vec::new();
            datum::binary::to_binary(datum, Type::Jsonb, &mut bytes)?;
            put_bytes(18, &bytes, out);
        }
        Datum::Oid(o) => fixed(19, &o.to_le_bytes(), out),
        Datum::Array(array) if !array.inner.is_empty() || catalog::is_users(array.element) => {
            put_bytes(WITH_TYPES, &datum.to_bytes(), out);
        }
        Datum::Array(array) => {
            fixed(20, &array.element.oid().to_le_bytes(), out);
            out.extend_from_slice(&array.lower.to_le_bytes());
            out.extend_from_slice(&(array.items.len() as u32).to_le_bytes());
            array.items.iter().try_for_each(|item| put(item, out))?;
        }
        Datum::Record(_) => put_bytes(WITH_TYPES, &datum.to_bytes(), out),
    }
    Ok(())
}

fn take_n<const N: usize>(bytes: &mut &[u8]) -> Result<[u8; N]> {
    let (head, rest) = bytes.split_first_chunk::<N>().ok_or_else(corrupt)?;
    *bytes = rest;
    Ok(*head)
}

fn take_bytes<'b>(bytes: &mut &'b [u8]) -> Result<&'b [u8]> {
    let length = u32::from_le_bytes(take_n(bytes)?) as usize;
    let (head, rest) = bytes.split_at_checked(length).ok_or_else(corrupt)?;
    *bytes = rest;
    Ok(head)
}

fn take_text(bytes: &mut &[u8]) -> Result<smol_str::SmolStr> {
    std::str::from_utf8(take_bytes(bytes)?).map(smol_str::SmolStr::new).map_err(|_| corrupt())
}

fn take(bytes: &mut &[u8]) -> Result<Datum> {
    let [tag] = take_n(bytes)?;
    Ok(match tag {
        0 => Datum::Null,
        1 => Datum::Bool(take_n::<1>(bytes)? != [0]),
        2 => Datum::Int2(i16::from_le_bytes(take_n(bytes)?)),
        3 => Datum::Int4(i32::from_le_bytes(take_n(bytes)?)),
        4 => Datum::Int8(i64::from_le_bytes(take_n(bytes)?)),
        5 => Datum::Float4(f32::from_le_bytes(take_n(bytes)?)),
        6 => Datum::Float8(f64::from_le_bytes(take_n(bytes)?)),
        7 => datum::binary::from_binary(take_bytes(bytes)?, Type::Numeric)?,
        22 => {
            let (mantissa, scale) = (i64::from_le_bytes(take_n(bytes)?), u16::from_le_bytes(take_n(bytes)?));
            Datum::Numeric(Numeric::Small { mantissa, scale })
        }
        8 => Datum::Text(take_text(bytes)?),
        9 => Datum::Bytea(Arc::from(take_bytes(bytes)?)),
        40 => {
            let value = take_bytes(bytes)?;
            let ty = datum::builtin::Builtin::from_oid(u32::from_le_bytes(take_n(bytes)?));
            ty.ok_or_else(corrupt)?.value(value)
        }
        10 => Datum::Date(i32::from_le_bytes(take_n(bytes)?)),
        11 => Datum::Time(i64::from_le_bytes(take_n(bytes)?)),
        12 => Datum::TimeTz(i64::from_le_bytes(take_n(bytes)?), i32::from_le_bytes(take_n(bytes)?)),
        13 => Datum::Timestamp(i64::from_le_bytes(take_n(bytes)?)),
        14 => Datum::TimestampTz(i64::from_le_bytes(take_n(bytes)?)),
        15 => Datum::Interval(Interval {
            months: i32::from_le_bytes(take_n(bytes)?),
            days: i32::from_le_bytes(take_n(bytes)?),
            micros: i64::from_le_bytes(take_n(bytes)?),
        }),
        16 => Datum::Uuid(take_n(bytes)?),
        41 => Datum::Apart(datum::apart::Reference::from_bytes(take_n(bytes)?)),
        17 => Datum::Json(take_text(bytes)?.as_str().into()),
        18 => datum::binary::from_binary(take_bytes(bytes)?, Type::Jsonb)?,
        19 => Datum::Oid(u32::from_le_bytes(take_n(bytes)?)),
        WITH_TYPES => Datum::from_bytes(take_bytes(bytes)?).map_err(|_| corrupt())?,
        20 => {
            let element = Type::from_oid(u32::from_le_bytes(take_n(bytes)?)).ok_or_else(corrupt)?;
            let lower = i32::from_le_bytes(take_n(bytes)?);
            let count = u32::from_le_bytes(take_n(bytes)?);
            let items = (0..count).map(|_| take(bytes)).collect::<Result<Vec<Datum>>>()?;
            Datum::Array(Arc::new(datum::value::Array { element, lower, inner: Vec::new(), items }))
        }
        _ => return Err(corrupt()),
    })
}
