//! The format of descriptors on disk: `format version · kind · fields in order`. Integers are varints; texts and lists
//! begin with their length. The decoder rejects unknown versions and tags (XX001).

mod access;
mod auxiliary;
mod change_order;
mod collation;
mod constraints;
mod distribution;
mod extended_statistics;
mod publication;
mod reader;
mod regions;
mod restore;
mod routine;
mod sections;
mod table_sections;
mod triggers;
mod types;
mod unpublished;
mod writer;

use datum::Result;

use crate::corrupt;
use crate::descriptor::*;
use reader::Reader;
pub use unpublished::{decode_unpublished, encode_unpublished};
use writer::Writer;

const VERSION: u8 = 1;
/// It stands before the kind of a database that is a template. Since cluster version 7.
const TEMPLATE_MARK: u8 = 71;
/// It stands first in a database that has [`LoginRules`], and five bytes follow. Since cluster version 8.
const LOGINS_MARK: u8 = 88;

/// Encodes a descriptor.
pub fn encode(descriptor: &Descriptor) -> Result<Vec<u8>> {
    let mut w = Writer::new(VERSION);
    if let Descriptor::Database(database) = descriptor
        && database.logins != LoginRules::default()
    {
        w.byte(LOGINS_MARK);
        w.flag(database.logins.is_closed);
        database.logins.limit.unwrap_or(u32::MAX).to_be_bytes().into_iter().for_each(|byte| w.byte(byte));
    }
    if matches!(descriptor, Descriptor::Database(database) if database.is_template) {
        w.byte(TEMPLATE_MARK);
    }
    match descriptor {
        Descriptor::Database(d) if d.regions.is_some() => w.regional_database(d),
        Descriptor::Database(d) if d.large_objects != d.id.0 => w.restored_database(d),
        Descriptor::Reservation(d) => w.reservation(d),
        Descriptor::Publication(d) => w.publication(d),
        Descriptor::Auxiliary(d) => w.auxiliary(d),
        Descriptor::Database(d) => {
            w.byte(if d.collation.is_some() { collation::DATABASE_KIND } else { 1 });
            w.id(d.id);
            w.text(&d.name);
            w.text(&d.owner);
            d.collation.into_iter().for_each(|collation| w.collation(collation));
            w.change_order(d.change_order);
        }
        Descriptor::Collation(d) => w.collation_descriptor(d),
        Descriptor::Schema(d) => {
            w.byte(if d.temporary.is_some() { 8 } else { 2 });
            w.id(d.id);
            w.id(d.database);
            w.text(&d.name);
            w.text(&d.owner);
            if let Some(owner) = &d.temporary {
                w.uint(owner.node);
                w.uint(owner.process);
                w.uint(owner.since);
            }
        }
        Descriptor::Table(d) => {
            match d.on_commit {
                OnCommit::PreserveRows => w.byte(3),
                OnCommit::DeleteRows => w.byte(9),
                OnCommit::Drop => w.byte(10),
            }
            w.table(d)?;
        }
        Descriptor::Type(d) if d.kind != TypeKind::Enum => w.type_with_parts(d),
        Descriptor::Type(d) => {
            w.byte(11);
            w.id(d.id);
            w.id(d.array_id);
            w.id(d.database);
            w.id(d.schema);
            w.text(&d.name);
            w.text(&d.owner);
            w.list(&d.labels, |w, label| {
                w.id(label.oid);
                w.text(&label.name);
                w.int(label.rank);
                w.float(f64::from(label.sort_order));
            });
        }
        Descriptor::Sequence(d) => {
            // The first release wrote only the first kind.
            if d.counter == d.id {
                w.byte(4);
            } else {
                w.byte(28);
                w.id(d.counter);
            }
            w.id(d.id);
            w.id(d.database);
            w.id(d.schema);
            w.text(&d.name);
            w.text(&d.owner);
            w.uint(u64::from(d.ty.oid()));
            for value in [d.start, d.increment, d.min, d.max, d.cache] {
                w.int(value);
            }
            w.flag(d.cycle);
            w.option(d.owned_by.as_ref(), |w, (table, column)| {
                w.id(*table);
                w.uint(u64::from(*column));
            });
            // Further bytes exist since cluster version 8.
            if d.is_ordered {
                w.flag(true);
            }
        }
        Descriptor::Routine(d) => {
            w.byte(16);
            w.routine(d);
        }
        Descriptor::Role(d) => {
            // The first release wrote only the first kind.
            let is_plain = d.password.is_none() && d.admin_of.is_empty() && d.memberships.is_empty();
            w.byte(if is_plain { 5 } else { 13 });
            w.role(d);
            if !is_plain {
                w.list(&d.admin_of, |w, id| w.id(*id));
                w.memberships(&d.memberships);
            }
        }
        Descriptor::Extension(d) => {
            w.byte(26);
            w.id(d.id);
            w.id(d.database);
            w.id(d.schema);
            w.text(&d.name);
            w.text(&d.owner);
        }
        Descriptor::Comment(id, text) => {
            w.byte(6);
            w.id(*id);
            w.text(text);
        }
        Descriptor::Settings(d) => {
            w.byte(7);
            w.id(d.id);
            w.option(d.database.as_ref(), |w, id| w.id(*id));
            w.option(d.role.as_ref(), |w, id| w.id(*id));
            w.pairs(&d.values);
        }
        Descriptor::Zone(of, config) => {
            w.byte(12);
            w.id(*of);
            w.pairs(&config.settings());
        }
        Descriptor::Access(of, access) => {
            w.byte(14);
            w.id(*of);
            w.access(access);
        }
        Descriptor::DefaultPrivileges(d) => {
            w.byte(15);
            w.default_privileges(d);
        }
    }
    Ok(w.done())
}

/// Decodes a descriptor.
pub fn decode(bytes: &[u8]) -> Result<Descriptor> {
    let [VERSION, LOGINS_MARK, closed @ (0 | 1), a, b, c, d, rest @ ..] = bytes else {
        return decode_without_logins(bytes);
    };
    let limit = Some(u32::from_be_bytes([*a, *b, *c, *d])).filter(|limit| *limit != u32::MAX);
    let logins = LoginRules { is_closed: *closed == 1, limit };
    match decode_without_logins(&[[VERSION].as_slice(), rest].concat())? {
        Descriptor::Database(it) => {
            Ok(Descriptor::Database(DatabaseDescriptor { logins, ..(*it).clone() }.into()))
        }
        _ => Err(corrupt("descriptor with rules for logins is no database")),
    }
}

fn decode_without_logins(bytes: &[u8]) -> Result<Descriptor> {
    let [VERSION, TEMPLATE_MARK, rest @ ..] = bytes else { return decode_unmarked(bytes) };
    match decode_unmarked(&[[VERSION].as_slice(), rest].concat())? {
        Descriptor::Database(it) => {
            Ok(Descriptor::Database(DatabaseDescriptor { is_template: true, ..(*it).clone() }.into()))
        }
        _ => Err(corrupt("descriptor of a template is no database")),
    }
}

fn decode_unmarked(bytes: &[u8]) -> Result<Descriptor> {
    let mut r = Reader::new(bytes);
    match r.byte()? {
        VERSION => {}
        other => return Err(corrupt(format!("descriptor has unknown format version {other}"))),
    }
    let descriptor = match r.byte()? {
        kind @ (1 | collation::DATABASE_KIND) => {
            let (id, name, owner) = (r.id()?, r.text()?, r.text()?);
            let collation = (kind != 1).then(|| r.collation()).transpose()?;
            Descriptor::Database(
                DatabaseDescriptor {
                    id,
                    name,
                    owner,
                    collation,
                    large_objects: id.0,
                    change_order: r.change_order()?,
                    regions: None,
                    is_template: false,
                    logins: LoginRules::default(),
                }
                .into(),
            )
        }
        regions::REGIONAL_DATABASE_KIND => Descriptor::Database(r.regional_database()?.into()),
        restore::DATABASE_KIND => Descriptor::Database(r.restored_database()?.into()),
        kind @ (restore::RESERVATION_KIND | restore::SHARDED_RESERVATION_KIND) => {
            Descriptor::Reservation(r.reservation(kind)?.into())
        }
        auxiliary::AUXILIARY_KIND => Descriptor::Auxiliary(r.auxiliary()?.into()),
        publication::PUBLICATION_KIND => Descriptor::Publication(r.publication()?.into()),
        collation::COLLATION_KIND => Descriptor::Collation(r.collation_descriptor()?.into()),
        kind @ (2 | 8) => Descriptor::Schema(
            SchemaDescriptor {
                id: r.id()?,
                database: r.id()?,
                name: r.text()?,
                owner: r.text()?,
                temporary: match kind {
                    8 => Some(TemporaryOwner { node: r.uint()?, process: r.uint()?, since: r.uint()? }),
                    _ => None,
                },
            }
            .into(),
        ),
        26 => Descriptor::Extension(
            ExtensionDescriptor {
                id: r.id()?,
                database: r.id()?,
                schema: r.id()?,
                name: r.text()?,
                owner: r.text()?,
            }
            .into(),
        ),
        3 => Descriptor::Table(r.table(OnCommit::PreserveRows)?.into()),
        9 => Descriptor::Table(r.table(OnCommit::DeleteRows)?.into()),
        10 => Descriptor::Table(r.table(OnCommit::Drop)?.into()),
        kind @ (types::COMPOSITE_KIND | types::DOMAIN_KIND | types::RANGE_KIND) => {
            Descriptor::Type(r.type_with_parts(kind)?.into())
        }
        11 => Descriptor::Type(
            TypeDescriptor {
                kind: TypeKind::Enum,
                id: r.id()?,
                array_id: r.id()?,
                database: r.id()?,
                schema: r.id()?,
                name: r.text()?,
                owner: r.text()?,
                labels: r.list(|r| {
                    Ok(LabelDescriptor {
                        oid: r.id()?,
                        name: r.text()?,
                        rank: r.int()?,
                        sort_order: r.float()? as f32,
                    })
                })?,
            }
            .into(),
        ),
        4 => Descriptor::Sequence(r.sequence()?.into()),
        28 => Descriptor::Sequence(SequenceDescriptor { counter: r.id()?, ..r.sequence()? }.into()),
        16 => Descriptor::Routine(r.routine()?.into()),
        // The first release stored any text as a password, and never checked it. It does not count.
        5 => Descriptor::Role(RoleDescriptor { password: None, ..r.role()? }.into()),
        13 => {
            let role = r.role()?;
            Descriptor::Role(
                RoleDescriptor { admin_of: r.list(|r| r.id())?, memberships: r.memberships()?, ..role }
                    .into(),
            )
        }
        14 => Descriptor::Access(r.id()?, r.access()?.into()),
        15 => Descriptor::DefaultPrivileges(r.default_privileges()?.into()),
        6 => Descriptor::Comment(r.id()?, r.text()?),
        7 => Descriptor::Settings(
            SettingsDescriptor {
                id: r.id()?,
                database: r.option(|r| r.id())?,
                role: r.option(|r| r.id())?,
                values: r.pairs()?,
            }
            .into(),
        ),
        12 => Descriptor::Zone(r.id()?, r.zone_config()?.into()),
        other => return Err(corrupt(format!("descriptor has unknown kind {other}"))),
    };
    r.end("descriptor")?;
    Ok(descriptor)
}

/// Encodes a table's statistics.
pub fn encode_statistics(statistics: &TableStatistics) -> Result<Vec<u8>> {
    let mut w = Writer::new(VERSION);
    w.counts(statistics);
    // The first release has neither a time nor distributions.
    if statistics.taken > 0 || !statistics.distributions.is_empty() || !statistics.extended.is_empty() {
        w.uint(statistics.taken);
    }
    for distribution in &statistics.distributions {
        w.distribution(distribution)?;
    }
    for extended in &statistics.extended {
        w.extended_statistics(extended)?;
    }
    Ok(w.done())
}

/// The inverse of [`encode_statistics`].
pub fn decode_statistics(bytes: &[u8]) -> Result<TableStatistics> {
    let mut r = Reader::new(bytes);
    match r.byte()? {
        VERSION => {}
        other => return Err(corrupt(format!("statistics have unknown format version {other}"))),
    }
    let mut statistics = r.counts()?;
    statistics.taken = if r.is_at_end() { 0 } else { r.uint()? };
    while !r.is_at_end() {
        if r.eat(extended_statistics::EXTENDED_MARK) {
            statistics.extended.push(r.extended_statistics()?.into());
        } else {
            statistics.distributions.push(r.distribution()?);
        }
    }
    Ok(statistics)
}

/// Encodes an entry of the change log: the ids of the changed descriptors.
pub fn encode_change(ids: &[DescriptorId]) -> Vec<u8> {
    let mut w = Writer::new(VERSION);
    w.list(ids, |w, id| w.id(*id));
    w.done()
}

/// The inverse of [`encode_change`].
pub fn decode_change(bytes: &[u8]) -> Result<Vec<DescriptorId>> {
    let mut r = Reader::new(bytes);
    match r.byte()? {
        VERSION => {}
        other => return Err(corrupt(format!("catalog change has unknown format version {other}"))),
    }
    let ids = r.list(|r| r.id())?;
    r.end("catalog change")?;
    Ok(ids)
}

#[cfg(test)]
mod tests {
    use datum::{ColumnType, Datum};

    use super::*;
    use crate::testing::table;

    #[test]
    fn a_table_survives_encoding() {
        let before = table();
        let bytes = encode(&Descriptor::Table(before.clone().into())).expect("encodes");
        let Descriptor::Table(after) = decode(&bytes).expect("decodes") else { panic!("not a table") };
        assert_eq!(format!("{before:?}"), format!("{after:?}"));
    }

    #[test]
    fn types_and_columns_of_them_survive_encoding() {
        let mood = TypeDescriptor {
            kind: TypeKind::Enum,
            id: DescriptorId(20_000),
            array_id: DescriptorId(20_001),
            database: DescriptorId(6),
            schema: DescriptorId(2200),
            name: "mood".into(),
            owner: "root".into(),
            labels: vec![LabelDescriptor {
                oid: DescriptorId(20_002),
                name: "sad".into(),
                rank: -5,
                sort_order: 1.5,
            }],
        };
        let bytes = encode(&Descriptor::Type(mood.clone().into())).expect("encodes");
        let Descriptor::Type(after) = decode(&bytes).expect("decodes") else { panic!("not a type") };
        assert_eq!(*after, mood);
        let mut table = table();
        let mood = mood.ty("mood".into());
        table.columns[0].ty = ColumnType::plain(mood.array_of().expect("has arrays"));
        table.columns[0].missing = Datum::array(mood, vec![Datum::Int8(-5)]);
        let bytes = encode(&Descriptor::Table(table.clone().into())).expect("encodes");
        let Descriptor::Table(after) = decode(&bytes).expect("decodes") else { panic!("not a table") };
        assert_eq!(after.columns[0].ty, table.columns[0].ty);
        assert_eq!(after.columns[0].missing, table.columns[0].missing);
    }

    #[test]
    fn the_formats_of_collations_do_not_change() {
        let collation = CollationDescriptor {
            id: DescriptorId(1),
            database: DescriptorId(2),
            schema: DescriptorId(3),
            name: "n".into(),
            owner: "o".into(),
            definition: datum::collation::Definition::icu("sv"),
            version: Some("v".into()),
        };
        let database = DatabaseDescriptor {
            id: DescriptorId(2),
            name: "n".into(),
            owner: "o".into(),
            collation: Some(collation.collation().unwrap()),
            large_objects: 2,
            change_order: ChangeOrder::Net,
            regions: None,
            is_template: false,
            logins: LoginRules::default(),
        };
        for (descriptor, bytes) in [
            (Descriptor::Collation(collation.into()), &b"\x28\x01\x02\x03\x01n\x01o\x07id|||sv\x01\x01v"[..]),
            (Descriptor::Database(database.into()), &b"\x29\x02\x01n\x01o\x01\x07id|||sv"[..]),
        ] {
            let encoded = encode(&descriptor).unwrap();
            assert_eq!(&encoded[1..], bytes);
            assert_eq!(format!("{:?}", decode(&encoded).unwrap()), format!("{descriptor:?}"));
        }
        // Columns and indexes store these OIDs.
        for (name, oid) in
            [("default", 100), ("C", 950), ("POSIX", 951), ("und-x-icu", 12400), ("en_US", 13584)]
        {
            assert_eq!(CollationDescriptor::predefined_by_name(name).unwrap().id.0, oid);
        }
    }

    #[test]
    fn a_template_keeps_its_bytes() {
        let bytes = b"\x01\x47\x01\x02\x01n\x01o";
        let decoded = decode(bytes).unwrap();
        assert!(matches!(&decoded, Descriptor::Database(it) if it.is_template && it.name == "n"));
        assert_eq!(encode(&decoded).unwrap(), bytes);
    }

    #[test]
    fn the_rules_for_logins_keep_their_bytes() {
        for (bytes, is_closed, limit, is_template) in [
            (&b"\x01\x58\x00\x00\x00\x01\x02\x01\x02\x01n\x01o"[..], false, Some(258), false),
            (&b"\x01\x58\x01\xff\xff\xff\xff\x47\x01\x02\x01n\x01o"[..], true, None, true),
        ] {
            let decoded = decode(bytes).unwrap();
            let Descriptor::Database(database) = &decoded else { panic!("not a database") };
            assert_eq!(
                (database.logins, database.is_template),
                (LoginRules { is_closed, limit }, is_template)
            );
            assert_eq!(encode(&decoded).unwrap(), bytes);
            assert!(decode(&bytes[..6]).is_err());
        }
    }

    #[test]
    fn a_temporary_schema_survives_encoding() {
        let schema = SchemaDescriptor {
            id: DescriptorId(20_000),
            database: DescriptorId(6),
            name: "pg_temp_20000".into(),
            owner: "root".into(),
            temporary: Some(TemporaryOwner { node: 3, process: u64::MAX, since: 1 << 60 }),
        };
        let bytes = encode(&Descriptor::Schema(schema.clone().into())).expect("encodes");
        let Descriptor::Schema(after) = decode(&bytes).expect("decodes") else { panic!("not a schema") };
        assert_eq!(*after, schema);
    }

    /// Existing clusters contain these bytes, so all later versions must read them.
    #[test]
    fn the_format_of_a_zone_does_not_change() {
        let bytes = b"\x01\x0c\x07\x02\x0cnum_replicas\x015\x0bconstraints\x06[+a=b]";
        let zone = decode(bytes).expect("decodes");
        let Descriptor::Zone(DescriptorId(7), config) = &zone else { panic!("{zone:?}") };
        assert_eq!(config.num_replicas, Some(5));
        assert_eq!(encode(&zone).expect("encodes"), bytes);
    }

    #[test]
    fn the_formats_of_restores_do_not_change() {
        let database = b"\x01\x2a\x06\x01n\x01o\0\x07";
        let reservation = b"\x01\x2b\x07\x01\x08\x01\x02\x01\x0cnum_replicas\x015";
        for (bytes, expected) in
            [(&database[..], "large_objects: 7"), (&reservation[..], "storage: 8, index: Some(2)")]
        {
            let decoded = decode(bytes).expect("decodes");
            assert!(format!("{decoded:?}").contains(expected), "{decoded:?}");
            assert_eq!(encode(&decoded).expect("encodes"), bytes);
        }
    }

    #[test]
    fn the_formats_of_roles_and_privileges_do_not_change() {
        let role = b"\x01\x0d\x07\x01a\0\0\0\x01\x01\0\0\x01\x01\x01p\0\x01\x09\x01\x09";
        let access =
            b"\x01\x0e\x07\x01\x01\x09\x0a\x03\x02\x01\x02\0\x01\0\x01\x08\x01p\x01\x01\x04\x01\0\x01\x01a\0";
        let defaults = b"\x01\x0f\x07\x06\x0a\x01\x08r\x01\0\x0a\x02\0";
        let member = [&role[..], &b"\x01\x09\x01\x00\x01"[..]].concat();
        for (bytes, expected) in [
            (&member[..], "Membership { group: DescriptorId(9), inherit: Some(false), set: true }"),
            (
                &role[..],
                r#"password: Some("p"), valid_until: None, member_of: [DescriptorId(9)], admin_of: [Desc"#,
            ),
            (
                access,
                "privileges: INSERT|SELECT, grantable: SELECT }])), columns: [(2, Acl([]))], row_security: true",
            ),
            (
                access,
                r#"permissive: true, command: Some(UPDATE), roles: [DescriptorId(0)], using: Some("a"), check: None"#,
            ),
            (
                defaults,
                "schema: Some(DescriptorId(8)), kind: Table, acl: Acl([AclItem { grantee: DescriptorId(0)",
            ),
        ] {
            let descriptor = decode(bytes).expect("decodes");
            assert!(format!("{descriptor:?}").contains(expected), "{descriptor:?}");
            assert_eq!(encode(&descriptor).expect("encodes"), bytes);
        }
    }

    #[test]
    fn the_format_of_a_range_type_does_not_change() {
        let bytes = b"\x01\x1b\x64\x65\x06\x07\x01r\x01o\x17\0\x66\x67";
        let descriptor = decode(bytes).expect("decodes");
        let Descriptor::Type(ty) = &descriptor else { panic!("{descriptor:?}") };
        let (partner, partner_array) = (DescriptorId(102), DescriptorId(103));
        let range = RangeDescriptor {
            subtype: datum::Type::Int4,
            collation: None,
            is_multirange: false,
            partner,
            partner_array,
        };
        assert_eq!(ty.range(), Some(&range));
        assert_eq!(encode(&descriptor).expect("encodes"), bytes);
    }

    #[test]
    fn the_format_of_a_restarted_sequence_does_not_change() {
        let bytes = b"\x01\x1c\x65\x64\x06\x07\x01s\x01o\x17\x02\x02\x02\x02\x02\0\0";
        let descriptor = decode(bytes).expect("decodes");
        let Descriptor::Sequence(sequence) = &descriptor else { panic!("{descriptor:?}") };
        assert_eq!((sequence.id.0, sequence.counter.0), (100, 101));
        assert_eq!(encode(&descriptor).expect("encodes"), bytes);
    }

    #[test]
    fn the_format_of_an_ordered_sequence_does_not_change() {
        let bytes = b"\x01\x04\x64\x06\x07\x01s\x01o\x17\x02\x02\x02\x02\x02\0\0\x01";
        let descriptor = decode(bytes).expect("decodes");
        assert!(matches!(&descriptor, Descriptor::Sequence(sequence) if sequence.is_ordered));
        assert_eq!(encode(&descriptor).expect("encodes"), bytes);
    }

    #[test]
    fn columns_of_range_types_and_options_of_constraints_survive_encoding() {
        let id = |n: u32| DescriptorId(20_000 + n);
        let range = RangeDescriptor {
            subtype: datum::Type::Time,
            collation: None,
            is_multirange: true,
            partner: id(2),
            partner_array: id(3),
        };
        let ty = range.ty(unnamed(id(0), id(1)), None);
        let mut before = table();
        before.checks[0].not_valid = true;
        before.foreign_keys[0].not_valid = true;
        before.foreign_keys[0].delete_columns = before.foreign_keys[0].columns.clone();
        before.columns[0].ty = ty.array_of().expect("has arrays").into();
        before.columns[0].missing = Datum::Null;
        let before = Descriptor::Table(before.into());
        assert_eq!(
            format!("{:?}", decode(&encode(&before).expect("encodes")).expect("decodes")),
            format!("{before:?}")
        );
    }

    #[test]
    fn row_ttl_is_a_section_that_the_second_release_lacks() {
        let (plain, mut expiring) = (table(), table());
        expiring.ttl.set("ttl_expire_after", Some("1 day".to_owned()));
        let (ttl, expiring) = (expiring.ttl.clone(), Descriptor::Table(expiring.into()));
        let bytes = encode(&expiring).expect("encodes");
        let before = encode(&Descriptor::Table(plain.into())).expect("encodes");
        assert_eq!(bytes, [&before[..], &b"\x32\x01\x10ttl_expire_after\x051 day"[..]].concat());
        assert!(matches!(decode(&bytes).expect("decodes"), Descriptor::Table(table) if table.ttl == ttl));
    }

    #[test]
    fn a_role_of_the_first_release_has_no_password() {
        let role = decode(b"\x01\x05\x07\x01a\0\0\0\x01\x01\0\0\x01\x01\x01p\0\0").expect("decodes");
        assert!(matches!(role, Descriptor::Role(role) if role.login && role.password.is_none()));
    }

    #[test]
    fn damaged_bytes_are_refused() {
        let bytes = encode(&Descriptor::Table(table().into())).expect("encodes");
        for cut in 0..bytes.len() {
            assert_eq!(decode(&bytes[..cut]).map_err(|e| e.code()).err(), Some("XX001"), "cut at {cut}");
        }
        let mut newer = bytes.clone();
        newer[0] = 2;
        assert_eq!(decode(&newer).map_err(|e| e.code()).err(), Some("XX001"));
        let mut longer = bytes;
        longer.push(0);
        assert_eq!(decode(&longer).map_err(|e| e.code()).err(), Some("XX001"));
    }
}
