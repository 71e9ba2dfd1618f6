//! Writes descriptors in the format that the parent module describes.

use datum::{ColumnType, Datum, Result, Type};

use super::types::{COMPOSITE, COMPOSITE_ARRAY};
use crate::descriptor::*;

/// Markers in place of a type's OID: an enum, and an array of enums. The OIDs of the enum and of its array type
/// follow.
pub(super) const ENUM: u64 = 1;
pub(super) const ENUM_ARRAY: u64 = 2;

/// Writes the parts of a descriptor.
pub(super) struct Writer {
    out: Vec<u8>,
}

impl Writer {
    /// Begins a value of this format version.
    pub fn new(version: u8) -> Writer {
        Writer { out: vec![version] }
    }

    /// Returns the bytes.
    pub fn done(self) -> Vec<u8> {
        self.out
    }

    pub fn byte(&mut self, byte: u8) {
        self.out.push(byte);
    }

    pub fn flag(&mut self, flag: bool) {
        self.byte(u8::from(flag));
    }

    pub fn uint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.byte(value as u8 | 0x80);
            value >>= 7;
        }
        self.byte(value as u8);
    }

    pub fn int(&mut self, value: i64) {
        self.uint(((value << 1) ^ (value >> 63)) as u64);
    }

    pub fn float(&mut self, value: f64) {
        self.out.extend_from_slice(&value.to_bits().to_be_bytes());
    }

    pub fn id(&mut self, id: DescriptorId) {
        self.uint(u64::from(id.0));
    }

    pub fn bytes(&mut self, bytes: &[u8]) {
        self.uint(bytes.len() as u64);
        self.out.extend_from_slice(bytes);
    }

    pub fn text(&mut self, text: &str) {
        self.bytes(text.as_bytes());
    }

    pub fn option<T>(&mut self, value: Option<&T>, write: impl FnOnce(&mut Writer, &T)) {
        self.flag(value.is_some());
        if let Some(value) = value {
            write(self, value);
        }
    }

    pub fn list<T>(&mut self, items: &[T], mut write: impl FnMut(&mut Writer, &T)) {
        self.uint(items.len() as u64);
        items.iter().for_each(|item| write(self, item));
    }

    pub fn pairs(&mut self, pairs: &[(String, String)]) {
        self.list(pairs, |w, (k, v)| {
            w.text(k);
            w.text(v);
        });
    }

    pub fn column_type(&mut self, ty: ColumnType) {
        if let Some(collation) = ty.collation {
            self.byte(super::collation::COLLATED);
            self.collation(collation);
        }
        if let Some(composite) = ty.ty.innermost().composite() {
            self.uint(u64::from(if ty.ty.is_row() { COMPOSITE } else { COMPOSITE_ARRAY }));
            self.uint(u64::from(composite.definition().oid));
            self.uint(u64::from(composite.definition().array_oid));
            return self.int(i64::from(ty.typmod));
        }
        if let Type::Range(range) = ty.ty.innermost() {
            self.range_type(range.definition(), matches!(ty.ty, Type::Array(_)));
            return self.int(i64::from(ty.typmod));
        }
        let found = ty.ty.enum_type();
        self.uint(match ty.ty {
            Type::Enum(_) => ENUM,
            Type::Array(_) if found.is_some() => ENUM_ARRAY,
            other => u64::from(other.oid()),
        });
        if let Some(found) = found {
            self.uint(u64::from(found.definition().oid));
            self.uint(u64::from(found.definition().array_oid));
        }
        self.int(i64::from(ty.typmod));
    }

    pub fn datum(&mut self, datum: &Datum, ty: Type) -> Result<()> {
        self.flag(!datum.is_null());
        if !datum.is_null() {
            let mut bytes = Vec::new();
            if let (Datum::Bytea(undecoded), true) = (datum, is_users(ty)) {
                bytes.extend_from_slice(undecoded);
            } else if is_users(ty) {
                // Without the names of the enum's values, which may change.
                datum::codec::put_datum(&mut bytes, datum);
            } else {
                datum::binary::to_binary(datum, ty, &mut bytes)?;
            }
            self.bytes(&bytes);
        }
        Ok(())
    }

    pub fn table(&mut self, d: &TableDescriptor) -> Result<()> {
        self.id(d.id);
        self.uint(d.version);
        self.id(d.database);
        self.id(d.schema);
        self.text(&d.name);
        self.text(&d.owner);
        match &d.kind {
            RelationKind::Table => self.byte(0),
            RelationKind::Virtual => self.byte(1),
            RelationKind::View { query, search_path } => {
                self.byte(2);
                self.text(query);
                self.list(search_path, |w, s| w.text(s));
            }
        }
        self.uint(d.columns.len() as u64);
        for column in &d.columns {
            self.column(column)?;
        }
        self.uint(u64::from(d.next_column_id));
        self.list(&d.indexes, |w, index| w.index(index));
        self.uint(u64::from(d.next_index_id));
        self.list(&d.checks, |w, check| {
            w.id(check.oid);
            w.text(&check.name);
            w.text(&check.expr);
        });
        self.list(&d.foreign_keys, |w, key| w.foreign_key(key));
        self.list(&d.referenced_by, |w, id| w.id(*id));
        self.uint(u64::from(d.storage_id));
        self.list(&d.comments, |w, (id, text)| {
            w.uint(u64::from(*id));
            w.text(text);
        });
        self.pairs(&d.options);
        self.sections(d)
    }

    pub fn column(&mut self, c: &ColumnDescriptor) -> Result<()> {
        self.uint(u64::from(c.id));
        self.text(&c.name);
        self.column_type(c.ty);
        self.flag(c.nullable);
        self.option(c.default.as_ref(), |w, text| w.text(text));
        match &c.generated {
            Generated::No => self.byte(0),
            Generated::Identity { always, sequence } => {
                self.byte(1);
                self.flag(*always);
                self.id(*sequence);
            }
            Generated::Stored { expr } => {
                self.byte(if c.is_virtual { 3 } else { 2 });
                self.text(expr);
            }
        }
        self.datum(&c.missing, c.ty.ty)?;
        self.flag(c.hidden);
        self.option(c.owned_sequence.as_ref(), |w, id| w.id(*id));
        Ok(())
    }

    pub fn index(&mut self, i: &IndexDescriptor) {
        self.uint(u64::from(i.id));
        self.id(i.oid);
        self.text(&i.name);
        self.flag(i.unique);
        self.list(&i.keys, |w, key| {
            match &key.what {
                IndexKeyKind::Column(id) => {
                    w.byte(0);
                    w.uint(u64::from(*id));
                }
                IndexKeyKind::Expression(text, ty) => {
                    w.byte(1);
                    w.text(text);
                    w.column_type(*ty);
                }
            }
            w.flag(key.desc);
            w.flag(key.nulls_first);
        });
        self.list(&i.include, |w, id| w.uint(u64::from(*id)));
        self.option(i.predicate.as_ref(), |w, text| w.text(text));
        self.flag(i.primary);
        self.flag(i.constraint);
        let state = match i.state {
            IndexState::DeleteOnly => 0,
            IndexState::WriteOnly => 1,
            IndexState::Public => 2,
        };
        match i.buckets {
            None => self.byte(state),
            Some(count) => {
                self.byte(state + 3);
                self.uint(u64::from(count));
            }
        }
    }

    pub fn foreign_key(&mut self, f: &ForeignKeyDescriptor) {
        let action = |action| match action {
            ReferentialAction::NoAction => 0,
            ReferentialAction::Restrict => 1,
            ReferentialAction::Cascade => 2,
            ReferentialAction::SetNull => 3,
            ReferentialAction::SetDefault => 4,
        };
        self.id(f.oid);
        self.text(&f.name);
        self.list(&f.columns, |w, id| w.uint(u64::from(*id)));
        self.id(f.target);
        self.list(&f.target_columns, |w, id| w.uint(u64::from(*id)));
        self.byte(action(f.on_delete));
        self.byte(action(f.on_update));
        self.flag(f.match_full);
        self.flag(f.deferrable);
        self.flag(f.initially_deferred);
    }

    pub fn role(&mut self, r: &RoleDescriptor) {
        self.id(r.id);
        self.text(&r.name);
        for flag in [r.superuser, r.create_db, r.create_role, r.inherit, r.login, r.replication, r.bypass_rls]
        {
            self.flag(flag);
        }
        self.int(i64::from(r.connection_limit));
        self.option(r.password.as_ref(), |w, text| w.text(text));
        self.option(r.valid_until.as_ref(), |w, text| w.text(text));
        self.list(&r.member_of, |w, id| w.id(*id));
    }
}
