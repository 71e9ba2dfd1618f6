//! Built-in functions that run statements. They are written in PL/pgSQL, and are not stored.
//!
//! They run with the rights of their caller.

use std::sync::{Arc, LazyLock};

use datum::Type;

use crate::{DescriptorId, Language, Mode, Parameter, RoutineDescriptor, RoutineType, Snapshot, system};

const FIRST_OID: u32 = 12_960;

const CREATE_DISTRIBUTED_TABLE: &str = "
BEGIN
    IF table_name IS NULL OR distribution_column IS NULL OR distribution_type IS NULL OR colocate_with IS NULL THEN
        RAISE null_value_not_allowed USING MESSAGE = 'only the argument shard_count can be null';
    ELSIF distribution_type <> 'hash' THEN
        RAISE feature_not_supported USING MESSAGE = 'only the distribution type \"hash\" is supported';
    END IF;
    EXECUTE pg_catalog.format('ALTER TABLE %s SET (distribution_column = %L, colocate_with = %L%s)',
        table_name::text, distribution_column, colocate_with, ', shard_count = ' || shard_count::text);
END";

const UNDISTRIBUTE_TABLE: &str = "
BEGIN
    IF table_name IS NULL THEN
        RAISE null_value_not_allowed USING MESSAGE = 'the argument table_name cannot be null';
    END IF;
    EXECUTE pg_catalog.format('ALTER TABLE %s RESET (distribution_column)', table_name::text);
END";

/// In the order of their OIDs. The names of functions and parameters are those of Citus.
static ALL: LazyLock<[Arc<RoutineDescriptor>; 2]> = LazyLock::new(|| {
    let param = |name: &str, ty: Type, default: Option<&str>| Parameter {
        name: name.to_owned(),
        mode: Mode::In,
        ty: RoutineType::of(ty),
        default: default.map(str::to_owned),
    };
    let routine = |number: u32, name: &str, params: Vec<Parameter>, body: &str| {
        Arc::new(RoutineDescriptor {
            id: DescriptorId(FIRST_OID + number),
            schema: system::PG_CATALOG,
            owner: system::OWNER.to_owned(),
            params,
            ..RoutineDescriptor::new(name, Language::PlPgSql, body)
        })
    };
    let table = param("table_name", Type::RegClass, None);
    let distribution = vec![
        table.clone(),
        param("distribution_column", Type::Text, None),
        param("distribution_type", Type::Text, Some("'hash'::text")),
        param("colocate_with", Type::Text, Some("'default'::text")),
        param("shard_count", Type::Int4, Some("NULL::integer")),
    ];
    [
        routine(0, "create_distributed_table", distribution, CREATE_DISTRIBUTED_TABLE),
        routine(1, "undistribute_table", vec![table], UNDISTRIBUTE_TABLE),
    ]
});

/// The one with this name.
pub fn named(name: &str) -> Option<&'static Arc<RoutineDescriptor>> {
    ALL.iter().find(|routine| routine.name == name)
}

/// The one with this OID.
pub fn by_id(id: DescriptorId) -> Option<&'static Arc<RoutineDescriptor>> {
    ALL.get(id.0.checked_sub(FIRST_OID)? as usize)
}

impl Snapshot {
    /// Whether a query that depends on these objects may call a routine.
    pub fn may_call_routine(&self, depends_on: &[(DescriptorId, u64)]) -> bool {
        self.has_routines() || depends_on.iter().any(|(id, _)| by_id(*id).is_some())
    }
}
