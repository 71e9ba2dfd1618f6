//! The layout of the keyspace (its first level is defined in [`layout`]).
//!
//! ```text
//!   02 a c <node>                  the challenge of a node that has advisory locks and does not answer
//!   02 a b                         only deleted: the fence for commits that are dated back (`txn::backdating`)
//!   02 a d                         the nodes that leave or have left the cluster
//!   02 a e <id>                    indexes that are being filled, for backups (`backup::Unpublished`)
//!   02 a f <id>                    the greatest value that a sequence in a database with regions has given as fresh
//!   02 a g                         the cluster settings
//!   02 a g p                       the pinned plans
//!   02 a h                         the secret that seals the handles of unknown commits
//!   02 a i                         the next free id
//!   02 a i c                       the last check of a standby
//!   02 a i l, 02 a i p, 02 a i s   what a standby is loading; the last promotion; the state of a standby
//!   02 a j …                       jobs and schedules (`jobs::keys`)
//!   02 a k <id>                    the private storage of a load that is not published yet
//!   02 a l <database> <lock>       an advisory lock: the processes that hold it
//!   02 a m                         the last node id that was assigned
//!   02 a o <node>                  which nodes may lack notifications of this one
//!   02 a p n …                     notes of transactions for change streams (`streams::notes`)
//!   02 a p s <name>                a replication slot
//!   02 a p u …                     subscriptions and their progress (`subscriber::records`)
//!   02 a r                         the next free range id
//!   02 a q <id>                    the state of a sequence
//!   02 a s <id>, 02 a t <id>       statistics of a table that were taken in the background, and their time
//!   02 a u <scope> <node> <id>     what a node has counted of a table, an index or a database
//!   02 a v <row or table>          only deleted: a row has got another primary key
//!   02 a w <node>                  no longer used: up to cluster version 5, the node's waits for advisory locks
//!   02 a x <name>                  an external connection
//!   02 a z                         never written: commits of very wide rows lock it to take turns (`txn::wide_rows`)
//!   02 a n <node>                  the last heartbeat of a gateway node with temporary schemas
//!   02 c Q                         the sequences that were last set or altered
//!   02 c a <node>                  the fence of a node's advisory locks, which the commits of their holders validate
//!   02 c b <table> …               the barriers of strong locks on a table
//!   02 c d <id>                    a descriptor (database, schema, table, sequence, role …)
//!   02 c v                         the version counter of the catalog
//!   02 c h                         the last version that has changed only temporary tables
//!   02 c l <version>               the descriptors that this version changed
//!   02 c m <id> <kind>             never has a value: DDL deletes it to fail READ COMMITTED users of the object
//!   02 c i <id>                    never written: CREATE INDEX locks it to take turns on a table
//!   02 c n <name>                  never written: DDL locks it when it gives an object this name
//!   02 c t <id>                    the statistics of a table
//!   02 c x                         the roll: the gateways that pg_current_snapshot() asks
//!   02 c g <number>                a span of dropped rows, to be cleared
//!   03 <storage> <index> …         rows of a table (its first index) and entries of its other indexes
//!   03 <storage> <part> <oid> …    the large objects of a database. No table has the same storage
//!   03 <storage> 4 …               in that storage too: its idempotency keys (`idempotency`)
//!   04 <place> <storage> <index> … rows and entries in a shard (`table_spans`)
//! ```
//! The keys under `02 a` change outside of the transactions that use them (ids, sequences). They lie below all keys
//! that transactions read, because a large read set joins neighbouring spans, which must not cover them. Ids have four
//! bytes, big endian; the catalog's version has eight.

use base::encoding::{put_u32, put_u64, take_u32, take_u64};
use base::{Key, NodeId, Span};

use crate::layout::{self, SYSTEM_PREFIX, TABLE_PREFIX};
use crate::{Descriptor, DescriptorId, IndexId, ObjectName, corrupt};

/// The number of bytes before the id in a system key.
const HEAD: usize = 3;

fn system(kind: u8, room: usize) -> Vec<u8> {
    let mut key = Vec::with_capacity(HEAD + room);
    key.extend_from_slice(&[SYSTEM_PREFIX, b'c', kind]);
    key
}

/// A key that changes outside of the transactions that use it.
fn apart(kind: u8) -> Vec<u8> {
    [base::key::BACKGROUND_PREFIX, &[kind]].concat()
}

fn with_id(kind: u8, id: u32) -> Key {
    let mut key = system(kind, 4);
    put_u32(&mut key, id);
    Key::from(key)
}

fn take_id(key: &Key) -> Option<u32> {
    let mut rest = key.as_bytes().get(HEAD..)?;
    let id = take_u32(&mut rest).ok()?;
    rest.is_empty().then_some(id)
}

/// A descriptor.
pub fn descriptor(id: DescriptorId) -> Key {
    with_id(b'd', id.0)
}

/// All descriptors.
pub fn descriptors() -> Span {
    Span::prefix(Key::from(system(b'd', 0)))
}

/// The id in the key of a descriptor.
pub fn descriptor_id(key: &Key) -> Option<DescriptorId> {
    take_id(key).map(DescriptorId)
}

/// The key whose deletion marks a change of an object that matters to one kind of its users.
pub fn change_marker(id: DescriptorId, kind: u8) -> Key {
    let mut key = system(b'm', 5);
    put_u32(&mut key, id.0);
    key.push(kind);
    Key::from(key)
}

/// The marker whose deletion fails the writers of a database that have not noted the order of their changes.
pub fn change_order_marker(database: DescriptorId) -> Key {
    change_marker(database, b'o')
}

/// The id in a key of [`change_marker`]. `None` for any other key.
pub fn change_marker_id(key: &Key) -> Option<DescriptorId> {
    let mut rest = key.as_bytes().strip_prefix(system(b'm', 0).as_slice())?;
    take_u32(&mut rest).ok().map(DescriptorId)
}

/// The key at which the transactions that index a table take turns.
pub fn index_turn(table: DescriptorId) -> Key {
    with_id(b'i', table.0)
}

/// The key of the roll of gateways.
pub fn gateway_roll() -> Key {
    Key::from(system(b'x', 0))
}

/// The prefix of the barriers of all tables. It is followed by a table's id.
pub fn barriers() -> Key {
    Key::from(base::key::BARRIER_PREFIX)
}

/// All keys of the catalog. They lie in one range.
pub fn whole_catalog() -> Span {
    Span::new(Key::from(vec![SYSTEM_PREFIX, b'c']), first_row())
}

/// The last version of the catalog that has changed only temporary tables.
pub fn temporary_version() -> Key {
    Key::from(system(b'h', 0))
}

/// The catalog's version counter.
pub fn catalog_version() -> Key {
    Key::from(system(b'v', 0))
}

/// The change log entry of a catalog version.
pub fn change(version: u64) -> Key {
    let mut key = system(b'l', 8);
    put_u64(&mut key, version);
    Key::from(key)
}

/// The key that a transaction locks when it gives an object this name. `None` for what users do not name.
pub fn name_lock(name: &ObjectName, object: &Descriptor) -> Option<Key> {
    let (kind, parent, name) = match name {
        ObjectName::Database(name) => (b'd', 0, name),
        ObjectName::Role(name) => (b'u', 0, name),
        ObjectName::Schema(database, name) => (b's', database.0, name),
        ObjectName::Extension(database, name) => (b'e', database.0, name),
        ObjectName::Publication(database, name) => (b'p', database.0, name),
        ObjectName::Relation(schema, name) => (b'r', schema.0, name),
        ObjectName::Routine(schema, name) => (b'f', schema.0, name),
        ObjectName::Collation(schema, name) => (b'c', schema.0, name),
        ObjectName::Auxiliary(database, _, name) => (b'a', object.schema().unwrap_or(*database).0, name),
        _ => return None,
    };
    let mut key = system(b'n', 5 + name.len());
    key.push(kind);
    put_u32(&mut key, parent);
    key.extend_from_slice(name.as_bytes());
    if let Descriptor::Routine(routine) = object {
        // Overloads do not wait for each other.
        key.push(0);
        routine.inputs().for_each(|param| put_u32(&mut key, param.ty.oid()));
    }
    Some(Key::from(key))
}

/// The values of all cluster settings.
pub fn cluster_settings() -> Key {
    Key::from(apart(b'g'))
}

/// The pinned plans of all databases.
pub fn plan_pins() -> Key {
    Key::from([&apart(b'g'), b"p".as_slice()].concat())
}

/// The secret that seals the handles of unknown commits.
pub fn handle_secret() -> Key {
    Key::from(apart(b'h'))
}

/// The next free id.
pub fn next_id() -> Key {
    Key::from(apart(b'i'))
}

/// The state of a standby. A primary lacks the key. It lies beside the counter of ids and near the sequences, whose
/// transactions read it (SB3).
pub fn standby() -> Key {
    Key::from([&apart(b'i'), b"s".as_slice()].concat())
}

/// The layers that a standby has begun to load as blocks.
pub fn standby_load() -> Key {
    Key::from([&apart(b'i'), b"l".as_slice()].concat())
}

/// The last comparison of a standby with the backups of its primary.
pub fn standby_check() -> Key {
    Key::from([&apart(b'i'), b"c".as_slice()].concat())
}

/// The last promotion of the cluster.
pub fn promotion() -> Key {
    Key::from([&apart(b'i'), b"p".as_slice()].concat())
}

/// The prefix of the keys of jobs and schedules.
pub fn jobs() -> Key {
    Key::from(apart(b'j'))
}

/// The record of indexes that are being filled. The id is one that only their job or load has.
pub fn unpublished(id: u32) -> Key {
    let mut key = apart(b'e');
    put_u32(&mut key, id);
    Key::from(key)
}

/// All of these records.
pub fn all_unpublished() -> Span {
    Span::prefix(Key::from(apart(b'e')))
}

/// The record of a private load.
pub fn private_load(id: DescriptorId) -> Key {
    let mut key = apart(b'k');
    put_u32(&mut key, id.0);
    Key::from(key)
}

/// The records of all private loads.
pub fn all_private_loads() -> Span {
    Span::prefix(Key::from(apart(b'k')))
}

/// The prefix of the notes for change streams.
pub fn stream_notes() -> Key {
    Key::from([&apart(b'p'), b"n".as_slice()].concat())
}

/// A replication slot. Without a name it is the prefix of all.
pub fn replication_slot(name: &str) -> Key {
    Key::from([&apart(b'p'), b"s".as_slice(), name.as_bytes()].concat())
}

/// The key that a transaction deletes when it moves the row with this key to another one.
pub fn moved_row(row: &Key) -> Key {
    crate::Marker::Moved
        .beside(row, row.as_bytes())
        .unwrap_or_else(|| Key::from([apart(b'v').as_slice(), row.as_bytes()].concat()))
}

/// The same for any number of rows in the table of this row.
pub fn moved_rows(row: &Key) -> Key {
    let mut key = apart(b'v');
    let storage = crate::KeyOwner::of(row.as_bytes()).map_or(0, |owner| owner.storage);
    key.extend_from_slice(&layout::table_prefix(storage));
    Key::from(key)
}

/// An external connection.
pub fn external_connection(name: &str) -> Key {
    Key::from([&apart(b'x'), name.as_bytes()].concat())
}

/// The prefix of the keys of subscriptions.
pub fn subscriptions() -> Key {
    Key::from([&apart(b'p'), b"u".as_slice()].concat())
}

/// The last node id that was assigned.
pub fn next_node() -> Key {
    Key::from(apart(b'm'))
}

/// The next free id of a range.
pub fn next_range() -> Key {
    Key::from(apart(b'r'))
}

/// The nodes that leave or have left the cluster.
pub fn departures() -> Key {
    Key::from(apart(b'd'))
}

/// The smallest key of a row. Smaller keys belong to the system.
pub fn first_row() -> Key {
    Key::from(vec![TABLE_PREFIX])
}

/// The keys of all rows, in and outside of shards.
pub fn all_rows() -> Span {
    Span::new(first_row(), Key::from(vec![layout::SHARD_PREFIX + 1]))
}

/// A sequence's state.
pub fn sequence(id: DescriptorId) -> Key {
    let mut key = apart(b'q');
    put_u32(&mut key, id.0);
    Key::from(key)
}

/// Which node serves the ordered sequences. It lies before their states, and no sequence has its id.
pub fn sequence_server() -> Key {
    sequence(DescriptorId(0))
}

/// The sequences that were last set or altered. The key lies in the range of the catalog, which each region can read, and
/// below all keys that transactions read there.
pub fn sequence_changes() -> Key {
    Key::from(system(b'Q', 0))
}

/// The greatest value that a sequence has given as fresh (MR11). It outlasts restarts of the sequence.
pub fn fresh_values(sequence: DescriptorId) -> Key {
    let mut key = apart(b'f');
    put_u32(&mut key, sequence.0);
    Key::from(key)
}

/// Which nodes may lack notifications of this node.
pub fn notification_backlog(node: NodeId) -> Key {
    let mut key = apart(b'o');
    put_u64(&mut key, node.0);
    Key::from(key)
}

/// An advisory lock of a database. `pair`: the value was given as two numbers.
pub fn advisory_lock(database: DescriptorId, pair: bool, value: i64) -> Key {
    let mut key = apart(b'l');
    put_u32(&mut key, database.0);
    key.push(u8::from(pair));
    put_u64(&mut key, value as u64);
    Key::from(key)
}

/// All advisory locks.
pub fn all_advisory_locks() -> Span {
    Span::prefix(Key::from(apart(b'l')))
}

/// The challenge of the lease under which a node holds its advisory locks.
pub fn advisory_challenge(node: NodeId) -> Key {
    let mut key = apart(b'c');
    put_u64(&mut key, node.0);
    Key::from(key)
}

/// How often that lease was revoked. It is written only together with [`catalog_version`].
pub fn advisory_fence(node: NodeId) -> Key {
    let mut key = system(b'a', 8);
    put_u64(&mut key, node.0);
    Key::from(key)
}

/// The last heartbeat of a gateway node.
pub fn gateway(node: u64) -> Key {
    let mut key = apart(b'n');
    put_u64(&mut key, node);
    Key::from(key)
}

/// A table's statistics.
pub fn statistics(id: DescriptorId) -> Key {
    with_id(b't', id.0)
}

/// All statistics.
pub fn all_statistics() -> Span {
    Span::prefix(Key::from(system(b't', 0)))
}

/// The time and the values of the statistics of a table that were taken in the background.
pub fn background_statistics(id: DescriptorId) -> [Key; 2] {
    b"ts".map(|kind| {
        let mut key = apart(kind);
        put_u32(&mut key, id.0);
        Key::from(key)
    })
}

/// The times of all statistics that were taken in the background.
pub fn background_statistics_times() -> Span {
    Span::prefix(Key::from(apart(b't')))
}

/// The id of the table in a key of statistics.
pub fn statistics_table(key: &Key) -> Option<DescriptorId> {
    take_id(key).map(DescriptorId)
}

/// What a node has counted of an object. The scope is the object's database; 0 for a database.
pub fn counters(scope: u32, node: NodeId, id: u32) -> Key {
    let mut key = apart(b'u');
    put_u32(&mut key, scope);
    put_u64(&mut key, node.0);
    put_u32(&mut key, id);
    Key::from(key)
}

/// The counters of all nodes: those of one scope, or all.
pub fn all_counters(scope: Option<u32>) -> Span {
    let mut key = apart(b'u');
    scope.into_iter().for_each(|scope| put_u32(&mut key, scope));
    Span::prefix(Key::from(key))
}

/// The inverse of [`counters`].
pub fn counters_owner(key: &Key) -> Option<(u32, NodeId, u32)> {
    let mut rest = key.as_bytes().get(HEAD..)?;
    Some((take_u32(&mut rest).ok()?, NodeId(take_u64(&mut rest).ok()?), take_u32(&mut rest).ok()?))
}

/// A record that a span of dropped rows has to be cleared.
pub fn garbage(number: u64) -> Key {
    let mut key = system(b'g', 8);
    put_u64(&mut key, number);
    Key::from(key)
}

/// All records of dropped rows.
pub fn all_garbage() -> Span {
    Span::prefix(Key::from(system(b'g', 0)))
}

/// One part of a storage that has no shards. For a table, use [`crate::TableDescriptor::index_spans`].
pub fn index_span(storage: u32, index: IndexId) -> Span {
    Span::prefix(Key::from(layout::index_prefix(storage, index)))
}

/// All keys of a storage that has no shards. For a table, use [`crate::TableDescriptor::spans`].
pub fn storage_span(storage: u32) -> Span {
    Span::prefix(Key::from(layout::table_prefix(storage)))
}

/// Encodes a counter, an id or the state of a sequence: `format version · eight bytes`.
pub fn encode_u64(value: u64) -> Vec<u8> {
    let mut out = vec![1];
    put_u64(&mut out, value);
    out
}

/// The inverse of [`encode_u64`].
pub fn decode_u64(bytes: &[u8]) -> datum::Result<u64> {
    let unknown = || corrupt("a counter of the catalog has an unknown format");
    let [1, rest @ ..] = bytes else { return Err(unknown()) };
    let mut rest = rest;
    let value = take_u64(&mut rest).map_err(|_| unknown())?;
    if rest.is_empty() { Ok(value) } else { Err(unknown()) }
}
