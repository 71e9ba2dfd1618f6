//! The entries and codebooks of vector indexes (VX1 to VX3).

use std::sync::Arc;
use std::time::Duration;

use catalog::{CatalogView, Descriptor, TableDescriptor, VectorCells};
use exec::index_check::{PartSums, check_indexes, indexed_tables, parts_of_check, sum_part};
use exec::planted::{Bug, plant};
use jobs::Kinds;
use txn::{ScanOptions, TxnOptions};

use crate::support::{Client, World};

const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY, v vector(3), n int)";
const INDEX: &str = "CREATE INDEX by_v ON t USING hnsw (v vector_l2_ops)";

fn insert(first: u32, last: u32) -> String {
    format!(
        "INSERT INTO t SELECT i, ARRAY[i % 7, i % 11, i % 13 - 6], 0 FROM generate_series({first}, {last}) i"
    )
}

async fn start(statements: &[&str]) -> (World, Client) {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE EXTENSION vector").await;
    for statement in statements {
        client.rows(statement).await;
    }
    (world, client)
}

fn descriptor(world: &World, name: &str) -> TableDescriptor {
    let catalog = exec::testing::catalog(&world.node, "root");
    let found = catalog.search_path().iter().find_map(|schema| catalog.table(schema.id, name));
    (*found.unwrap()).clone()
}

/// Those of the last index of a table.
fn cells(world: &World, table: &str) -> Option<VectorCells> {
    descriptor(world, table).indexes.last().unwrap().cells().cloned()
}

fn is_trained(world: &World, table: &str) -> bool {
    cells(world, table).unwrap().is_trained()
}

/// The number of entries in the last index of a table.
async fn entries(world: &World, table: &str) -> usize {
    let table = descriptor(world, table);
    let mut txn = world.node.coordinator.begin(TxnOptions::default()).unwrap();
    let mut count = 0;
    for span in table.index_spans(table.indexes.last().unwrap().id).to_vec() {
        count += txn.scan_all(span, ScanOptions::default()).await.unwrap().len();
    }
    count
}

/// Whether all indexes have the entries that their rows give. Both ways to check that must agree.
async fn is_intact(world: &World) -> bool {
    let mut problems = 0;
    for table in indexed_tables(&world.node).await.unwrap() {
        let check = check_indexes(&world.node, table.id, 0).await.unwrap();
        let mut sums = PartSums::default();
        for (_, part) in parts_of_check(&world.node, table.id, 0).await.unwrap().1 {
            sums.join(&sum_part(&world.node, &part).await.unwrap());
        }
        assert_eq!(sums.is_balanced(), check.count == 0);
        problems += check.count;
    }
    problems == 0
}

#[tokio::test]
async fn each_write_keeps_one_entry_for_each_row() {
    let (world, mut client) = start(&[
        TABLE,
        "CREATE INDEX ON t USING ivfflat (v vector_ip_ops) WITH (lists = 5) WHERE n = 0",
        "CREATE INDEX ON t USING hnsw ((v::halfvec(3)) halfvec_cosine_ops)",
        "CREATE INDEX ON t USING hnsw ((binary_quantize(v)::bit(3)) bit_hamming_ops)",
        INDEX,
    ])
    .await;
    assert!(descriptor(&world, "t").indexes[1..].iter().all(|index| index.cells().is_some()));
    client.copy("COPY t FROM STDIN", b"-1\t[0,0,0]\t0\n-2\t\\N\t0\n-3\t[3e4,-1e-3,1]\t1\n").await;
    for (statement, rows) in [
        (insert(1, 20).as_str(), 23),
        ("UPDATE t SET n = n + 1 WHERE id = 1", 23),
        ("UPDATE t SET v = '[9,9,9]' WHERE id = 2", 23),
        ("UPDATE t SET v = CASE WHEN v IS NULL THEN '[1,2,3]'::vector END WHERE id IN (-2, 3)", 23),
        ("UPDATE t SET id = id + 100 WHERE id > 15", 23),
        (
            "INSERT INTO t VALUES (4, '[4,4,4]', 0), (30, NULL, 0) ON CONFLICT (id) DO UPDATE SET v = excluded.v",
            24,
        ),
        ("BEGIN; DELETE FROM t; ROLLBACK", 24),
        ("DELETE FROM t WHERE id = 5", 23),
        ("DELETE FROM t WHERE id < 3", 18),
        ("ALTER TABLE t ADD COLUMN r float8 DEFAULT random()", 18),
        ("TRUNCATE t", 0),
    ] {
        client.rows(statement).await;
        assert_eq!((entries(&world, "t").await, is_intact(&world).await), (rows, true), "{statement}");
    }
    client.rows(&insert(1, 1)).await;
    let _planted = plant(Bug::UpdateKeepsOldCell);
    client.rows("UPDATE t SET v = '[5,-5,5]'").await;
    assert!(!is_intact(&world).await);
}

#[tokio::test]
async fn a_build_trains_on_the_indexed_vectors_and_a_new_table_forgets_them() {
    let (world, mut client) = start(&[TABLE, INDEX, &insert(1, 2500)]).await;
    assert!(!is_trained(&world, "t"));
    client.rows("UPDATE t SET v = NULL WHERE id <= 100; REINDEX TABLE t").await;
    let trained = cells(&world, "t").unwrap();
    assert!((7..=11).contains(&trained.codebook.cells()), "{trained:?}");
    assert!((2300..2480).contains(&trained.trained_rows), "{trained:?}");
    assert_eq!(entries(&world, "t").await, 2500);

    client.rows("UPDATE t SET v = '[6,0,-6]' WHERE id % 50 = 0; DELETE FROM t WHERE id > 300").await;
    assert!(is_intact(&world).await);
    client.rows("ALTER TABLE t ALTER n TYPE int8; CREATE TABLE alike (LIKE t INCLUDING INDEXES)").await;
    assert!(is_intact(&world).await && !is_trained(&world, "alike"));
    let stored = catalog::encoding::encode(&Descriptor::Table(Arc::new(descriptor(&world, "t")))).unwrap();
    let Descriptor::Table(read) = catalog::encoding::decode(&stored).unwrap() else {
        panic!("it is a table")
    };
    assert_eq!(read.indexes[1].cells(), Some(&trained));
    assert!(catalog::encoding::decode(&stored[..stored.len() / 2]).is_err());

    client.rows("BEGIN; TRUNCATE t; ROLLBACK").await;
    assert!(is_trained(&world, "t"));
    client.rows("TRUNCATE t").await;
    assert!(!is_trained(&world, "t"));
}

#[tokio::test]
async fn a_new_type_of_the_column_gives_the_index_its_dimensions() {
    let (world, mut client) = start(&[TABLE, INDEX, &insert(1, 5)]).await;
    client.rows("ALTER TABLE t ALTER v TYPE vector(2) USING subvector(v, 1, 2)").await;
    assert_eq!((cells(&world, "t").unwrap().codebook.dimensions(), entries(&world, "t").await), (2, 5));
    assert!(is_intact(&world).await);
    assert!(client.run("ALTER TABLE t ALTER v TYPE vector").await.contains("stores nothing"));
    assert_eq!((cells(&world, "t"), entries(&world, "t").await), (None, 0));
}

#[tokio::test]
async fn some_indexes_store_nothing_and_say_why() {
    let (world, mut client) = start(&[TABLE, &insert(1, 5)]).await;
    for (key, why) in [
        ("(v vector_l2_ops) WITH (exact = on)", "\"exact\""),
        ("(v vector_l1_ops)", "vector_l1_ops"),
        ("((v::sparsevec(3)) sparsevec_l2_ops)", "sparsevec_l2_ops"),
        ("((v::halfvec) halfvec_l2_ops)", "dimensions"),
    ] {
        for statement in [format!("CREATE INDEX by_v ON t USING hnsw {key}").as_str(), "REINDEX INDEX by_v"] {
            let said = client.run(statement).await;
            assert!(said.contains("stores nothing") && said.contains(why), "{said}");
            assert_eq!((cells(&world, "t"), entries(&world, "t").await), (None, 0));
        }
        client.rows("DROP INDEX by_v").await;
    }
    assert_eq!(client.code(&format!("{INDEX} WITH (exact = 2)")).await, "22023");
    client.rows(INDEX).await;
    for change in ["SET (exact = true)", "RESET (exact)"] {
        assert_eq!(client.code(&format!("ALTER INDEX by_v {change}")).await, "0A000");
    }
}

#[tokio::test]
async fn an_index_of_an_earlier_release_stays_exact_until_reindex_names_it() {
    let (world, _client) = start(&[TABLE, INDEX]).await;
    let mut table = descriptor(&world, "t");
    table.indexes[1].method.set_cells(None);
    let key = catalog::keys::descriptor(table.id);
    let bytes = catalog::encoding::encode(&Descriptor::Table(Arc::new(table))).unwrap();
    let mut txn = world.node.coordinator.begin(TxnOptions::default()).unwrap();
    txn.put(key, bytes.into()).unwrap();
    txn.commit().await.unwrap();

    // A new node reads all descriptors.
    let world = world.beside(base::NodeId(2), base::ProcessId(2)).await;
    let mut client = world.client().await;
    client.rows(&insert(1, 5)).await;
    for statement in ["REINDEX TABLE t", "REINDEX INDEX t_pkey", "ALTER TABLE t ALTER v TYPE vector(3)"] {
        client.rows(statement).await;
        assert_eq!((cells(&world, "t"), entries(&world, "t").await), (None, 0), "{statement}");
    }
    client.rows("REINDEX INDEX by_v").await;
    assert_eq!((entries(&world, "t").await, is_intact(&world).await), (5, true));
}

#[tokio::test]
async fn each_partition_has_its_own_codebook() {
    let (world, mut client) = start(&[
        &format!("{TABLE} PARTITION BY RANGE (id)"),
        "CREATE TABLE large PARTITION OF t FOR VALUES FROM (0) TO (2100)",
        "CREATE TABLE small PARTITION OF t FOR VALUES FROM (2100) TO (3000)",
        &insert(1, 2110),
        INDEX,
        "CREATE TABLE later PARTITION OF t DEFAULT",
        "UPDATE t SET id = id + 3000 WHERE id < 4",
    ])
    .await;
    for (table, has_centres, rows) in [("large", true, 2096), ("small", false, 11), ("later", false, 3)] {
        assert_eq!((is_trained(&world, table), entries(&world, table).await), (has_centres, rows), "{table}");
    }
    client.rows("ALTER TABLE t DETACH PARTITION large").await;
    client.rows("ALTER TABLE t ATTACH PARTITION large FOR VALUES FROM (0) TO (2100)").await;
    assert_eq!(descriptor(&world, "large").indexes.len(), 2, "the trained index fits that of the parent");
    assert!(is_intact(&world).await);
}

#[tokio::test]
async fn a_distributed_table_has_the_entries_outside_of_its_shards() {
    let create = format!("{TABLE} WITH (distribution_column = 'id')");
    let (world, _client) = start(&[&create, INDEX, &insert(1, 20), "DELETE FROM t WHERE id = 1"]).await;
    let table = descriptor(&world, "t");
    assert!(table.row_spans().group.is_some() && table.index_spans(table.indexes[1].id).group.is_none());
    assert_eq!((entries(&world, "t").await, is_intact(&world).await), (19, true));
}

#[tokio::test(start_paused = true)]
async fn a_job_fills_the_index_with_the_trained_codebook_beside_a_writer() {
    const TICK: Duration = Duration::from_millis(10);
    let (world, mut client) = start(&[TABLE, &insert(1, 2100)]).await;
    let kinds = Kinds { workers: vec![exec::build_jobs::worker(&world.node)], ..Kinds::default() };
    tokio::spawn(world.node.durable_jobs.clone().work(kinds));
    let mut writer = world.client().await;
    for (statement, bug) in [
        ("CREATE INDEX CONCURRENTLY by_v ON t USING hnsw (v vector_l2_ops)", None),
        ("REINDEX INDEX CONCURRENTLY by_v", Some(Bug::BuildWithoutCodebook)),
    ] {
        let planted = bug.map(plant);
        let write = async {
            for id in 1..=20 {
                writer.rows(&format!("UPDATE t SET v = v + '[3,3,3]' WHERE id = {id}")).await;
                tokio::time::sleep(TICK).await;
            }
        };
        let pass_time = async {
            for _ in 0..60_000 {
                tokio::time::sleep(TICK).await;
                world.advance(TICK);
            }
        };
        tokio::select! {
            _ = async { tokio::join!(client.rows(statement), write) } => {}
            () = pass_time => panic!("{statement} does not end"),
        }
        assert!(is_trained(&world, "t") && entries(&world, "t").await >= 2100);
        assert_eq!(is_intact(&world).await, planted.is_none(), "{statement}");
    }
}
