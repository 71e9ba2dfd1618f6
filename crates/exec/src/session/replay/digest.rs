//! [`Digest`]: a 128-bit hash of everything that was sent to a client, in order.
//!
//! The key of the hash is random for each start of a node, so that no client can construct two results with the same
//! digest.

use std::hash::Hasher;

use datum::{ColumnType, Datum, Error, FormatSettings, Type};
use exec_state::basics::api::{Completion, Field, Severity};
use exec_state::node::DigestKey;
use siphasher::sip128::{Hasher128, SipHasher13};

/// The hash of all messages so far. Each message is one unit, and so is each row.
#[derive(Clone)]
pub(crate) struct Digest {
    hasher: SipHasher13,
    units: u64,
    scratch: Vec<u8>,
}

impl Digest {
    pub fn new(key: DigestKey) -> Digest {
        let hasher = SipHasher13::new_with_keys(key.0 as u64, (key.0 >> 64) as u64);
        Digest { hasher, units: 0, scratch: Vec::new() }
    }

    pub fn units(&self) -> u64 {
        self.units
    }

    pub fn value(&self) -> u128 {
        self.hasher.finish128().as_u128()
    }

    /// Begins a message of this kind. Its parts follow, each with its length.
    fn begin(&mut self, kind: u8) {
        self.units += 1;
        self.hasher.write_u8(kind);
    }

    fn bytes(&mut self, bytes: &[u8]) {
        self.hasher.write_u64(bytes.len() as u64);
        self.hasher.write(bytes);
    }

    pub fn fields(&mut self, fields: &[Field]) {
        self.begin(b'T');
        self.hasher.write_u64(fields.len() as u64);
        for field in fields {
            self.bytes(field.name.as_bytes());
            self.hasher.write_u32(field.table_oid);
            self.hasher.write_u16(field.column_id);
            self.hasher.write_u32(field.ty.ty.oid());
            self.hasher.write_i32(field.ty.typmod);
        }
    }

    /// A row of a result. The text of a user's type depends on the catalog, which may be another one in a replay.
    pub fn typed_row(&mut self, row: &[Datum], types: &[ColumnType], settings: &FormatSettings) {
        for (value, ty) in row.iter().zip(types) {
            if (catalog::is_users(ty.ty) || ty.ty.innermost() == Type::Record)
                && !value.is_null()
                && datum::value_limit::check_quoting(value).is_ok()
            {
                self.bytes(datum::text::to_string(value, ty.ty, settings).as_bytes());
            }
        }
        self.row(row);
    }

    pub fn row(&mut self, row: &[Datum]) {
        self.begin(b'D');
        let mut scratch = std::mem::take(&mut self.scratch);
        scratch.clear();
        for datum in row {
            datum::codec::put_datum(&mut scratch, datum);
        }
        self.bytes(&scratch);
        self.scratch = scratch;
    }

    pub fn notice(&mut self, severity: Severity, notice: &Error) {
        self.begin(b'N');
        self.bytes(format!("{severity:?} {:?}", notice.fields()).as_bytes());
    }

    pub fn copy_begins(&mut self, kind: u8, binary: bool, columns: usize) {
        self.begin(kind);
        self.hasher.write_u8(u8::from(binary));
        self.hasher.write_u64(columns as u64);
    }

    pub fn copied(&mut self, data: &[u8]) {
        self.begin(b'd');
        self.bytes(data);
    }

    pub fn copy_done(&mut self) {
        self.begin(b'c');
    }

    /// Adds the result of the statement.
    pub fn end(&mut self, result: &Result<Completion, Error>) {
        match result {
            Ok(Completion::Done(tag)) => {
                self.begin(b'C');
                self.bytes(tag.as_bytes());
            }
            Ok(Completion::Suspended) => self.begin(b's'),
            Ok(Completion::Empty) => self.begin(b'I'),
            Ok(Completion::CopyIn) => self.begin(b'W'),
            Err(error) => {
                self.begin(b'E');
                self.bytes(format!("{:?}", error.fields()).as_bytes());
            }
        }
    }
}
