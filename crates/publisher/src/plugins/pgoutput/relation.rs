//! [`Relation`]: the messages that describe a table to a consumer.

use catalog::{
    ColumnDescriptor, DescriptorId, ReplicaIdentity, SessionCatalog, TableDescriptor, corrupt, system,
};
use datum::{ColumnType, Result};

use crate::plugins::Client;

/// A consumer knows the types below this OID by heart.
const FIRST_DESCRIBED_OID: u32 = 10_000;

/// A table is described again when this differs from what was sent last.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Relation {
    pub id: DescriptorId,
    /// That of the descriptor. Debezium reads defaults and NOT NULL from the catalog whenever it gets a Relation, so
    /// it needs one after their changes too, although the bytes are the same.
    version: u64,
    /// A Type for each column that needs one, and then the Relation.
    pub messages: Vec<Vec<u8>>,
}

impl Relation {
    /// Describes these columns of a table. With `as_full`, it is said to have REPLICA IDENTITY FULL.
    pub fn new(
        table: &TableDescriptor,
        columns: &[&ColumnDescriptor],
        as_full: bool,
        names: &SessionCatalog,
        client: &Client,
    ) -> Result<Relation> {
        let identity = if as_full { ReplicaIdentity::Full } else { table.replica_identity };
        let key = table.identity_columns();
        let (mut messages, mut data) = (Vec::new(), vec![b'R']);
        data.extend(table.id.0.to_be_bytes());
        put_string(schema_name(table.schema, names)?, client, &mut data)?;
        put_string(&table.name, client, &mut data)?;
        data.push(identity.letter());
        data.extend((columns.len() as u16).to_be_bytes());
        for column in columns {
            let oid = names.snapshot.type_oid(column.ty);
            data.push(u8::from(identity == ReplicaIdentity::Full || key.contains(&column.id)));
            put_string(&column.name, client, &mut data)?;
            data.extend(oid.to_be_bytes());
            data.extend(column.ty.shown_typmod().to_be_bytes());
            if oid >= FIRST_DESCRIBED_OID {
                messages.push(type_message(column.ty, names, client)?);
            }
        }
        messages.push(data);
        Ok(Relation { id: table.id, version: table.version, messages })
    }
}

/// A domain has its own OID, but the name of its base type.
fn type_message(ty: ColumnType, names: &SessionCatalog, client: &Client) -> Result<Vec<u8>> {
    let (schema, name) = system_views::type_schema_and_name(names, names.snapshot.base_type(ty));
    let mut data = vec![b'Y'];
    data.extend(names.snapshot.type_oid(ty).to_be_bytes());
    put_string(schema_name(schema, names)?, client, &mut data)?;
    put_string(&name, client, &mut data)?;
    Ok(data)
}

/// pg_catalog has the empty name.
fn schema_name(id: DescriptorId, names: &SessionCatalog) -> Result<&str> {
    if id == system::PG_CATALOG {
        return Ok("");
    }
    let schema = names.snapshot.schema_by_id(id);
    schema.map(|schema| schema.name.as_str()).ok_or_else(|| corrupt(format!("schema {} is missing", id.0)))
}

/// Appends a text in the client's encoding, and a zero.
pub(super) fn put_string(text: &str, client: &Client, data: &mut Vec<u8>) -> Result<()> {
    match client.encoding {
        Some(encoding) => data.extend_from_slice(&encoding.encode(text)?),
        None => data.extend_from_slice(text.as_bytes()),
    }
    data.push(0);
    Ok(())
}
