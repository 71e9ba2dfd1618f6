//! For tests: a table that uses all features.

use datum::{ColumnType, Datum, Type};

use crate::descriptor::*;

/// A table whose descriptor has a value in each field.
pub fn table() -> TableDescriptor {
    TableDescriptor {
        id: DescriptorId(16384),
        version: 1 << 60,
        database: DescriptorId(5),
        schema: DescriptorId(2200),
        name: "t".into(),
        owner: "root".into(),
        kind: RelationKind::Table,
        columns: vec![ColumnDescriptor {
            id: 1,
            name: "a".into(),
            ty: ColumnType::with_length(Type::Varchar, 20),
            nullable: false,
            default: Some("'x'".into()),
            generated: Generated::Identity { always: true, sequence: DescriptorId(7) },
            missing: Datum::text("é"),
            hidden: false,
            owned_sequence: Some(DescriptorId(7)),
            commutative: false,
        }],
        next_column_id: 2,
        indexes: vec![IndexDescriptor {
            id: 1,
            oid: DescriptorId(16385),
            name: "t_pkey".into(),
            unique: true,
            rules: Default::default(),
            keys: vec![IndexKey {
                what: IndexKeyKind::Expression("lower(a)".into(), ColumnType::plain(Type::Text)),
                desc: true,
                nulls_first: true,
            }],
            buckets: None,
            method: Default::default(),
            include: vec![1],
            predicate: Some("a > 'b'".into()),
            primary: true,
            constraint: true,
            state: IndexState::WriteOnly,
        }],
        next_index_id: 2,
        checks: vec![CheckDescriptor {
            oid: DescriptorId(9),
            name: "c".into(),
            expr: "a <> ''".into(),
            not_valid: false,
        }],
        foreign_keys: vec![ForeignKeyDescriptor {
            oid: DescriptorId(10),
            name: "f".into(),
            columns: vec![1],
            target: DescriptorId(16384),
            target_columns: vec![1],
            on_delete: ReferentialAction::Cascade,
            delete_columns: Vec::new(),
            not_valid: false,
            on_update: ReferentialAction::SetDefault,
            match_full: true,
            deferrable: true,
            initially_deferred: true,
        }],
        triggers: Default::default(),
        referenced_by: vec![DescriptorId(16384)],
        storage_id: 16386,
        sharding: None,
        locality: None,
        inheritance: Default::default(),
        materialized: None,
        comments: vec![(0, "hello".into())],
        options: vec![("fillfactor".into(), "100".into())],
        ttl: Default::default(),
        replica_identity: Default::default(),
        on_commit: OnCommit::DeleteRows,
    }
}
