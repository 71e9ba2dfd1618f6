//! Reads descriptors in the format that the parent module describes.

use datum::enums::EnumDefinition;
use datum::{Buckets, ColumnType, Datum, Result, Type};

use super::types::{COMPOSITE, COMPOSITE_ARRAY, RANGE, RANGE_ARRAY};
use super::writer::{ENUM, ENUM_ARRAY};
use crate::corrupt;
use crate::descriptor::*;
use crate::zone::ZoneConfig;

/// Reads what [`Writer`](super::writer::Writer) has written. Errors are XX001.
pub(super) struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    /// Reads these bytes from their beginning.
    pub fn new(bytes: &'a [u8]) -> Reader<'a> {
        Reader { rest: bytes }
    }

    /// Whether all bytes are read.
    pub fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    /// Fails if bytes are left.
    pub fn end(&self, what: &str) -> Result<()> {
        if self.rest.is_empty() { Ok(()) } else { Err(corrupt(format!("{what} has bytes left over"))) }
    }

    pub fn byte(&mut self) -> Result<u8> {
        let (first, rest) = self.rest.split_first().ok_or_else(|| corrupt("descriptor is too short"))?;
        self.rest = rest;
        Ok(*first)
    }

    /// Reads this byte, if it comes next.
    pub fn eat(&mut self, byte: u8) -> bool {
        let Some(rest) = self.rest.strip_prefix(&[byte]) else { return false };
        self.rest = rest;
        true
    }

    pub fn flag(&mut self) -> Result<bool> {
        match self.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            other => Err(corrupt(format!("descriptor has an invalid flag {other}"))),
        }
    }

    pub fn uint(&mut self) -> Result<u64> {
        let mut value = 0u64;
        for shift in (0..64).step_by(7) {
            let byte = self.byte()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(corrupt("descriptor has a number that is too long"))
    }

    pub fn small(&mut self) -> Result<u32> {
        u32::try_from(self.uint()?).map_err(|_| corrupt("descriptor has a number out of range"))
    }

    pub fn int(&mut self) -> Result<i64> {
        let value = self.uint()?;
        Ok((value >> 1) as i64 ^ -((value & 1) as i64))
    }

    pub fn float(&mut self) -> Result<f64> {
        let (bytes, rest) =
            self.rest.split_first_chunk::<8>().ok_or_else(|| corrupt("descriptor is too short"))?;
        self.rest = rest;
        Ok(f64::from_bits(u64::from_be_bytes(*bytes)))
    }

    pub fn id(&mut self) -> Result<DescriptorId> {
        self.small().map(DescriptorId)
    }

    pub fn bytes(&mut self) -> Result<&[u8]> {
        let len =
            usize::try_from(self.uint()?).map_err(|_| corrupt("descriptor has a length out of range"))?;
        let (bytes, rest) =
            self.rest.split_at_checked(len).ok_or_else(|| corrupt("descriptor is too short"))?;
        self.rest = rest;
        Ok(bytes)
    }

    pub fn text(&mut self) -> Result<String> {
        let bytes = self.bytes()?.to_vec();
        String::from_utf8(bytes).map_err(|_| corrupt("descriptor has text that is not UTF-8"))
    }

    pub fn option<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<Option<T>> {
        if self.flag()? { read(self).map(Some) } else { Ok(None) }
    }

    pub fn list<T>(&mut self, mut read: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let len = self.uint()?;
        let mut items = Vec::new();
        for _ in 0..len {
            items.push(read(self)?);
        }
        Ok(items)
    }

    pub fn pairs(&mut self) -> Result<Vec<(String, String)>> {
        self.list(|r| Ok((r.text()?, r.text()?)))
    }

    pub fn zone_config(&mut self) -> Result<ZoneConfig> {
        let mut config = ZoneConfig::default();
        for (name, value) in self.pairs()? {
            let set = config.set(&name, Some(&value));
            set.map_err(|_| corrupt(format!("descriptor has an invalid zone setting {name}")))?;
        }
        Ok(config)
    }

    /// An enum has only its OIDs here. The snapshot adds the rest when the descriptor is put into it.
    pub fn ty(&mut self) -> Result<Type> {
        let unknown = |oid: u32| corrupt(format!("descriptor has unknown type {oid}"));
        let oid = self.small()?;
        if matches!(oid, COMPOSITE | COMPOSITE_ARRAY) {
            return self.composite_type(oid);
        }
        if matches!(oid, RANGE | RANGE_ARRAY) {
            return self.range_type(oid);
        }
        if !matches!(u64::from(oid), ENUM | ENUM_ARRAY) {
            return Type::from_oid(oid).ok_or_else(|| unknown(oid));
        }
        let (id, array_id) = (self.small()?, self.small()?);
        if id < FIRST_USER_ID || array_id < FIRST_USER_ID {
            return Err(unknown(id));
        }
        let name = format!("type {id}");
        let bare = EnumDefinition {
            oid: id,
            array_oid: array_id,
            shown: name.clone(),
            name,
            labels: Default::default(),
        };
        let ty = bare.intern();
        if u64::from(oid) == ENUM { Ok(ty) } else { ty.array_of().ok_or_else(|| unknown(id)) }
    }

    pub fn column_type(&mut self) -> Result<ColumnType> {
        let collation = match self.rest {
            [super::collation::COLLATED, rest @ ..] => {
                self.rest = rest;
                Some(self.collation()?)
            }
            _ => None,
        };
        let ty = self.ty()?;
        let typmod =
            i32::try_from(self.int()?).map_err(|_| corrupt("descriptor has a modifier out of range"))?;
        Ok(ColumnType { ty, typmod, collation })
    }

    pub fn datum(&mut self, ty: Type) -> Result<Datum> {
        if !self.flag()? {
            return Ok(Datum::Null);
        }
        let mut bytes = self.bytes()?;
        if ty.innermost().composite().is_some() {
            // The snapshot decodes it, because it has the fields of the type.
            return Ok(Datum::bytea(bytes));
        }
        if !is_users(ty) {
            return datum::value_limit::exempt(|| datum::binary::from_binary(bytes, ty));
        }
        let datum = datum::codec::take_datum(&mut bytes, ty)?;
        if bytes.is_empty() { Ok(datum) } else { Err(corrupt("descriptor has a value with bytes left over")) }
    }

    pub fn table(&mut self, on_commit: OnCommit) -> Result<TableDescriptor> {
        let table = TableDescriptor {
            id: self.id()?,
            version: self.uint()?,
            database: self.id()?,
            schema: self.id()?,
            name: self.text()?,
            owner: self.text()?,
            kind: match self.byte()? {
                0 => RelationKind::Table,
                1 => RelationKind::Virtual,
                2 => RelationKind::View { query: self.text()?, search_path: self.list(|r| r.text())? },
                other => return Err(corrupt(format!("descriptor has unknown relation kind {other}"))),
            },
            columns: self.list(|r| r.column())?,
            next_column_id: self.small()?,
            indexes: self.list(|r| r.index())?,
            next_index_id: self.small()?,
            checks: self.list(|r| r.check())?,
            foreign_keys: self.list(|r| r.foreign_key())?,
            triggers: Default::default(),
            referenced_by: self.list(|r| r.id())?,
            storage_id: self.small()?,
            sharding: None,
            locality: None,
            inheritance: Default::default(),
            not_nulls: Vec::new(),
            materialized: None,
            comments: self.list(|r| Ok((r.small()?, r.text()?)))?,
            options: self.pairs()?,
            ttl: Default::default(),
            replica_identity: Default::default(),
            on_commit,
        };
        self.sections(table)
    }

    pub fn column(&mut self) -> Result<ColumnDescriptor> {
        let (id, name, ty) = (self.small()?, self.text()?, self.column_type()?);
        let nullable = self.flag()?;
        let default = self.option(|r| r.text())?;
        let generation = self.byte()?;
        Ok(ColumnDescriptor {
            id,
            name,
            ty,
            nullable,
            default,
            generated: match generation {
                0 => Generated::No,
                1 => Generated::Identity { always: self.flag()?, sequence: self.id()? },
                2 | 3 => Generated::Stored { expr: self.text()? },
                other => return Err(corrupt(format!("descriptor has unknown generation {other}"))),
            },
            missing: self.datum(ty.ty)?,
            hidden: self.flag()?,
            owned_sequence: self.option(|r| r.id())?,
            commutative: false,
            is_virtual: generation == 3,
        })
    }

    pub fn index(&mut self) -> Result<IndexDescriptor> {
        let mut index = IndexDescriptor {
            id: self.small()?,
            oid: self.id()?,
            name: self.text()?,
            unique: self.flag()?,
            rules: Default::default(),
            keys: self.list(|r| {
                Ok(IndexKey {
                    what: match r.byte()? {
                        0 => IndexKeyKind::Column(r.small()?),
                        1 => IndexKeyKind::Expression(r.text()?, r.column_type()?),
                        other => return Err(corrupt(format!("descriptor has unknown index key {other}"))),
                    },
                    desc: r.flag()?,
                    nulls_first: r.flag()?,
                })
            })?,
            include: self.list(|r| r.small())?,
            predicate: self.option(|r| r.text())?,
            primary: self.flag()?,
            constraint: self.flag()?,
            buckets: None,
            method: Default::default(),
            state: IndexState::Public,
        };
        let state = self.byte()?;
        index.state = match state % 3 {
            0 => IndexState::DeleteOnly,
            1 => IndexState::WriteOnly,
            _ => IndexState::Public,
        };
        match state {
            0..3 => {}
            3..6 => {
                let count = u16::try_from(self.uint()?).ok();
                index.buckets = count.filter(|count| (1..=Buckets::MAX).contains(count));
                if index.buckets.is_none() {
                    return Err(corrupt("descriptor has an invalid number of buckets"));
                }
            }
            other => return Err(corrupt(format!("descriptor has unknown index state {other}"))),
        }
        Ok(index)
    }

    pub fn action(&mut self) -> Result<ReferentialAction> {
        Ok(match self.byte()? {
            0 => ReferentialAction::NoAction,
            1 => ReferentialAction::Restrict,
            2 => ReferentialAction::Cascade,
            3 => ReferentialAction::SetNull,
            4 => ReferentialAction::SetDefault,
            other => return Err(corrupt(format!("descriptor has unknown action {other}"))),
        })
    }

    pub fn check(&mut self) -> Result<CheckDescriptor> {
        Ok(CheckDescriptor {
            oid: self.id()?,
            name: self.text()?,
            expr: self.text()?,
            not_valid: false,
            kind: CheckKind::Enforced,
        })
    }

    pub fn foreign_key(&mut self) -> Result<ForeignKeyDescriptor> {
        Ok(ForeignKeyDescriptor {
            oid: self.id()?,
            name: self.text()?,
            columns: self.list(|r| r.small())?,
            target: self.id()?,
            target_columns: self.list(|r| r.small())?,
            on_delete: self.action()?,
            on_update: self.action()?,
            match_full: self.flag()?,
            deferrable: self.flag()?,
            initially_deferred: self.flag()?,
            not_valid: false,
            delete_columns: Vec::new(),
            not_enforced: false,
            period: false,
        })
    }

    pub fn sequence(&mut self) -> Result<SequenceDescriptor> {
        let (id, database, schema) = (self.id()?, self.id()?, self.id()?);
        let (name, owner, ty) = (self.text()?, self.text()?, self.ty()?);
        let (start, increment, min, max, cache) =
            (self.int()?, self.int()?, self.int()?, self.int()?, self.int()?);
        Ok(SequenceDescriptor {
            id,
            database,
            schema,
            name,
            owner,
            ty,
            start,
            increment,
            min,
            max,
            cycle: self.flag()?,
            cache,
            owned_by: self.option(|r| Ok((r.id()?, r.small()?)))?,
            counter: id,
            is_ordered: !self.is_at_end() && self.flag()?,
        })
    }

    pub fn role(&mut self) -> Result<RoleDescriptor> {
        Ok(RoleDescriptor {
            id: self.id()?,
            name: self.text()?,
            superuser: self.flag()?,
            create_db: self.flag()?,
            create_role: self.flag()?,
            inherit: self.flag()?,
            login: self.flag()?,
            replication: self.flag()?,
            bypass_rls: self.flag()?,
            connection_limit: i32::try_from(self.int()?)
                .map_err(|_| corrupt("descriptor has a number out of range"))?,
            password: self.option(|r| r.text())?,
            valid_until: self.option(|r| r.text())?,
            member_of: self.list(|r| r.id())?,
            admin_of: Vec::new(),
            memberships: Vec::new(),
        })
    }
}
