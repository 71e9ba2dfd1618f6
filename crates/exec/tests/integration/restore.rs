//! What a restore makes of the catalog. The tests copy the keys themselves, in place of a job.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::{Key, NodeId, ProcessId, Span};
use bytes::Bytes;
use catalog::backup::{PartKind, Scope, TableName, snapshot_of};
use catalog::{Descriptor, keys};
use datum::Error;
use exec::restore_options::{Options, Request, TableRequest};
use proto::BoxFuture;
use restore::{Plan, Source};
use txn::{ScanOptions, Transaction, TxnOptions};

use crate::support::{Client, World};

const EVERYTHING: &str = include_str!("../../../../tests/backup/everything.sql");

/// The objects and rows of a database as text, without OIDs.
const DESCRIPTION: &[&str] = &[
    "SELECT oid::regclass::text, relkind, relowner::regrole, relacl, reloptions, relrowsecurity, \
     pg_get_expr(relpartbound, oid), obj_description(oid, 'pg_class'), pg_get_indexdef(oid) \
     FROM pg_class WHERE oid >= 16384 ORDER BY 1",
    "SELECT attrelid::regclass::text, attname, format_type(atttypid, atttypmod), attcollation::regcollation, attacl, \
     pg_get_expr(adbin, adrelid) FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) \
     WHERE attrelid >= 16384 AND attnum > 0 AND NOT attisdropped ORDER BY 1, 2",
    "SELECT conrelid::regclass::text, conname, pg_get_constraintdef(oid), obj_description(oid, 'pg_constraint') \
     FROM pg_constraint WHERE oid >= 16384 ORDER BY 1, 2",
    "SELECT pg_get_triggerdef(oid), obj_description(oid, 'pg_trigger') FROM pg_trigger WHERE NOT tgisinternal ORDER BY 1",
    "SELECT oid::regprocedure::text, proowner::regrole, proacl, prosecdef, prosrc, pg_get_function_arguments(oid) \
     FROM pg_proc WHERE oid >= 16384 ORDER BY 1",
    "SELECT * FROM pg_policies ORDER BY 1, 2, 3",
    "SELECT nspname, nspowner::regrole, nspacl, obj_description(oid, 'pg_namespace') FROM pg_namespace ORDER BY 1",
    "SELECT defaclrole::regrole, defaclacl FROM pg_default_acl",
    "SELECT extname FROM pg_extension ORDER BY 1",
    "SELECT tablename, attname, most_common_vals::text FROM pg_stats WHERE schemaname = 'shop' ORDER BY 1, 2",
    "SELECT oid, lomowner::regrole, lomacl, md5(lo_get(oid)) FROM pg_largeobject_metadata",
    "SELECT * FROM shop.customer ORDER BY name",
    "SELECT * FROM shop.orders ORDER BY id",
    "SELECT tableoid::regclass, * FROM shop.visit ORDER BY id",
    "SELECT * FROM place ORDER BY 1",
    "SELECT * FROM snapshot, emptied",
    "SELECT * FROM shop.spending ORDER BY 1",
    "SELECT * FROM shop.moods ORDER BY 1",
    "SELECT shop.best(mood), count(*) FROM shop.regulars()",
    "SHOW lock_timeout",
];

struct Backup {
    source: Source,
    rows: BTreeMap<Key, Bytes>,
}

async fn scan(world: &World, span: Span) -> Vec<(Key, Bytes)> {
    let read = world.node.coordinator.run(TxnOptions::default(), |txn| {
        let span = span.clone();
        Box::pin(async move { txn.scan_all(span, ScanOptions::default()).await })
    });
    read.await.unwrap()
}

async fn backup(world: &World, scope: Scope) -> Backup {
    let catalog = world.node.catalog_at(world.kv.clock().wait_now().await.unwrap()).await.unwrap();
    let contents = scope.contents(&catalog);
    assert!(contents.missing.is_empty());
    let stored = |id| (keys::descriptor(id), Bytes::from(scope.stored_descriptor(&catalog, id).unwrap()));
    let catalog = snapshot_of(contents.descriptors.iter().copied().map(stored)).unwrap();
    assert_eq!(scope.contents(&catalog).parts, contents.parts);
    let (mut system_keys, mut rows) = (BTreeMap::new(), BTreeMap::new());
    for part in contents.parts {
        let found = scan(world, part.span).await;
        if part.kind == PartKind::System { &mut system_keys } else { &mut rows }.extend(found);
    }
    Backup { source: Source { scope, catalog, system_keys }, rows }
}

fn nothing<'t, T>(_: &'t mut Transaction, _: &'t T) -> BoxFuture<'t, txn::Result<()>> {
    Box::pin(async { Ok(()) })
}

fn options(request: Request) -> Options {
    Options {
        request,
        database: "holdfast".into(),
        search_path: vec!["public".into(), "shop".into()],
        role: "root".into(),
        skip_missing_foreign_keys: false,
        skip_missing_sequences: false,
        skip_missing_views: false,
    }
}

/// `a, b AS c`
fn tables(list: &str) -> Options {
    let parts = |name: &str| name.split('.').map(str::to_owned).collect::<Vec<_>>();
    let table = |text: &str| match text.split_once(" AS ") {
        Some((name, new_name)) => TableRequest { name: parts(name), new_name: Some(parts(new_name)) },
        None => TableRequest { name: parts(text), new_name: None },
    };
    options(Request::Tables { tables: list.split(", ").map(table).collect(), into_database: None })
}

fn database(new_name: Option<&str>) -> Options {
    options(Request::Databases { names: vec!["holdfast".into()], new_name: new_name.map(str::to_owned) })
}

impl Backup {
    async fn fill(&self, world: &World, options: &Options) -> Result<Plan, Error> {
        let plan = restore::prepare(&world.node, &self.source, options, &nothing).await?;
        let rewriter = plan.rewriter(&self.source)?;
        let mut rows = Vec::new();
        for (at, moved) in plan.moves.iter().enumerate() {
            for (key, value) in self.rows.range(moved.from.start.clone()..moved.from.end.clone()) {
                let (key, value) = rewriter.rewrite(at, key.as_bytes(), value.clone())?;
                assert!(moved.to.contains(key.as_bytes()));
                rows.push((key, value));
            }
        }
        let write = world.node.coordinator.run(TxnOptions::default(), |txn| {
            let rows = rows.clone();
            Box::pin(async move { rows.into_iter().try_for_each(|(key, value)| txn.put(key, value)) })
        });
        write.await.unwrap();
        Ok(plan)
    }

    /// Returns the messages of the warnings, one in each line.
    async fn publish(&self, world: &World, options: &Options, plan: &Plan) -> Result<String, Error> {
        let warnings = restore::publish(&world.node, &self.source, options, plan, &nothing).await?;
        let warnings = exec::restored_keys::validate(&world.node, plan, warnings).await?;
        Ok(warnings.iter().map(|warning| format!("{}\n", warning.fields().message)).collect())
    }

    async fn restore(&self, world: &World, options: Options) -> String {
        let plan = self.fill(world, &options).await.unwrap_or_else(|error| panic!("{error:?}"));
        self.publish(world, &options, &plan).await.unwrap_or_else(|error| panic!("{error:?}"))
    }

    async fn refusal(&self, world: &World, options: Options) -> String {
        let error = restore::check(&world.node, &self.source, &options).await.expect_err("is refused");
        format!("{} {}", error.code(), error.fields().message)
    }
}

async fn everything() -> (World, Client, Backup) {
    let world = World::new().await;
    let mut client = world.client().await;
    for statement in sql::parse(EVERYTHING).unwrap() {
        client.rows(statement.text()).await;
    }
    let backup = backup(&world, Scope::Cluster).await;
    (world, client, backup)
}

async fn description(world: &World, database: &str) -> String {
    let (mut client, mut all) = (world.client_in(database).await, String::new());
    for query in DESCRIPTION {
        for row in client.rows(query).await {
            all += &format!("{row:?}\n");
        }
    }
    all
}

fn assert_same(restored: &str, original: &str) {
    let lines = |a: &str, b: &str| a.lines().filter(|line| !b.contains(line)).collect::<Vec<_>>().join("\n");
    assert!(
        restored == original,
        "new:\n{}\nlost:\n{}",
        lines(restored, original),
        lines(original, restored)
    );
}

/// Uses sequences, triggers, constraints, indexes and policies.
async fn work(client: &mut Client) {
    let id = client.one("INSERT INTO shop.customer (name) VALUES ('Örjan') RETURNING id").await;
    let order = format!("INSERT INTO shop.orders (customer, total) VALUES ({id}, 5) RETURNING id");
    let order = client.one(&order).await;
    let noted = format!("SELECT count(*) FROM shop.journal WHERE entry = 'orders:{order}'");
    assert_eq!(client.one(&noted).await, "1");
    client.rows("INSERT INTO shop.visit (day, mood, customer) VALUES ('2027-01-01', 'sad', 1)").await;
    assert_eq!(client.code("INSERT INTO shop.orders (customer, total) VALUES (-1, 5)").await, "23503");
    assert_eq!(client.code("INSERT INTO shop.orders (customer, total) VALUES (1, -5)").await, "23514");
    assert_eq!(
        client.code("INSERT INTO shop.customer (name, mail) VALUES ('a', 'ASA@example.com')").await,
        "23505"
    );
    assert_eq!(client.code("DELETE FROM shop.customer WHERE id = 2").await, "23503");
    assert_eq!(client.one("SELECT max(name) FROM shop.customer").await, "Örjan");
    assert_eq!(client.one("SET ROLE clerk; SELECT count(*) FROM shop.orders").await, "2");
    client.rows("RESET ROLE").await;
}

#[tokio::test(start_paused = true)]
async fn a_new_cluster_gets_everything_with_its_ids() {
    let (world, mut client, backup) = everything().await;
    let new = World::new().await;
    let mut session = new.client().await;
    assert_eq!(backup.restore(&new, options(Request::Cluster)).await, "");
    let other_node = new.beside(NodeId(2), ProcessId(1)).await;
    assert_same(&description(&other_node, "holdfast").await, &description(&world, "holdfast").await);
    for query in [
        "SELECT oid, relname FROM pg_class ORDER BY 1",
        "SELECT * FROM pg_authid ORDER BY 1",
        "SELECT * FROM pg_auth_members ORDER BY 1, 2",
        "SELECT * FROM pg_db_role_setting ORDER BY 1, 2",
        "SHOW ALL ZONE CONFIGURATIONS",
    ] {
        assert_eq!(session.rows(query).await, client.rows(query).await);
    }
    work(&mut session).await;
    let refusal = backup.refusal(&new, options(Request::Cluster)).await;
    assert_eq!(refusal, "55000 the cluster is not empty: it has role \"keeper\"");
}

#[tokio::test(start_paused = true)]
async fn a_cluster_is_restored_after_an_abandoned_restore_and_beside_another_one() {
    let (world, _, backup) = everything().await;
    let (new, cluster) = (World::new().await, options(Request::Cluster));
    let mut session = new.client().await;
    session.rows("ALTER ROLE root PASSWORD 'new'; ALTER ROLE root SET work_mem = '9MB'").await;
    let abandoned = backup.fill(&new, &cluster).await.unwrap();
    assert_eq!(new.node.zones(1).await.unwrap().zones().len(), 6, "the reserved storage has its zones");
    restore::abandon(&new.node, &abandoned, &nothing).await.unwrap();
    assert_eq!(backup.publish(&new, &cluster, &abandoned).await.unwrap_err().code(), "55000");

    let (first, second) =
        (backup.fill(&new, &cluster).await.unwrap(), backup.fill(&new, &cluster).await.unwrap());
    assert_eq!(session.code("SELECT FROM shop.orders").await, "42P01");
    assert_eq!(backup.publish(&new, &cluster, &second).await.unwrap(), "");
    assert_eq!(backup.publish(&new, &cluster, &first).await.unwrap_err().code(), "55000");
    for plan in [&first, &second] {
        restore::abandon(&new.node, plan, &nothing).await.unwrap();
    }
    new.advance(std::time::Duration::from_secs(200_000));
    exec::testing::collect_garbage(&new.node).await.unwrap();
    for moved in abandoned.moves.iter().chain(&first.moves) {
        assert!(scan(&new, moved.to.clone()).await.is_empty());
    }
    assert_same(&description(&new, "holdfast").await, &description(&world, "holdfast").await);
    assert_eq!(
        session.one("SELECT rolpassword IS NOT NULL FROM pg_authid WHERE rolname = 'root'").await,
        "t"
    );
    work(&mut session).await;
}

#[tokio::test(start_paused = true)]
async fn a_database_beside_its_original_shares_nothing_with_it() {
    let (world, mut client, _) = everything().await;
    let backup = backup(&world, Scope::Databases(vec!["holdfast".into()])).await;
    assert!(backup.source.catalog.roles().all(|role| role.password.is_none()));
    assert_eq!(backup.refusal(&world, database(None)).await, "42P04 database \"holdfast\" already exists");
    let original = description(&world, "holdfast").await;
    assert_eq!(backup.restore(&world, database(Some("copy"))).await, "");
    assert_same(&description(&world, "copy").await, &original);
    let mut copy = world.client_in("copy").await;
    work(&mut copy).await;
    copy.rows("SELECT lo_unlink(70000); DROP SCHEMA shop CASCADE").await;
    drop(copy);
    client.rows("DROP DATABASE copy").await;
    world.advance(std::time::Duration::from_secs(200_000));
    exec::testing::collect_garbage(&world.node).await.unwrap();
    assert_same(&description(&world, "holdfast").await, &original);
    work(&mut client).await;
}

#[tokio::test(start_paused = true)]
async fn missing_roles_give_nobody_more_rights() {
    let (_world, _, backup) = everything().await;
    let new = World::new().await;
    let mut session = new.client().await;
    session.rows("CREATE ROLE clerk; CREATE ROLE readers").await;
    let plan = backup.fill(&new, &database(None)).await.unwrap();
    session.rows("DROP ROLE readers").await;
    let warnings = backup.publish(&new, &database(None), &plan).await.unwrap();
    for expected in
        ["role \"keeper\" does not", "role \"readers\" does not", "restricts all roles", "large objects"]
    {
        assert!(warnings.contains(expected), "{warnings}");
    }
    assert_eq!(session.one("SELECT prosecdef FROM pg_proc WHERE proname = 'note'").await, "f");
    assert_eq!(
        session.one("SELECT reloptions FROM pg_class WHERE relname = 'spending'").await,
        "{security_invoker=true}"
    );
    assert_eq!(session.one("SELECT roles FROM pg_policies WHERE policyname = 'known'").await, "{public}");
    assert_eq!(session.one("SELECT lomacl FROM pg_largeobject_metadata").await, "{root=rw/root}");
}

#[tokio::test(start_paused = true)]
async fn dropped_tables_come_back() {
    let (world, mut client, backup) = everything().await;
    let original = description(&world, "holdfast").await;
    assert_eq!(backup.refusal(&world, tables("orders")).await, "42P07 relation \"orders\" already exists");
    client.rows("DROP TABLE shop.orders, shop.visit, place, snapshot CASCADE").await;
    let refusal = backup.refusal(&world, tables("snapshot")).await;
    assert_eq!(refusal, "42P01 table holdfast.public.place is needed, but does not exist");
    assert_eq!(
        backup.refusal(&world, tables("spending")).await,
        "42P01 relation \"shop.orders\" does not exist"
    );
    let skipping = Options { skip_missing_views: true, ..tables("visit, spending") };
    assert_eq!(backup.restore(&world, skipping).await, "view holdfast.shop.spending is not restored\n");
    assert_eq!(
        backup.restore(&world, tables("orders")).await,
        "views over the restored tables are not restored\n"
    );
    assert_eq!(backup.restore(&world, tables("spending, snapshot, place")).await, "");
    assert_same(&description(&world, "holdfast").await, &original);
    work(&mut client).await;
}

#[tokio::test(start_paused = true)]
async fn a_foreign_key_that_the_rows_violate_stays_not_valid() {
    let (world, mut client, backup) = everything().await;
    client.rows("DROP TABLE shop.visit; DELETE FROM shop.customer WHERE id = 2").await;
    let warnings = backup.restore(&world, tables("visit")).await;
    assert_eq!(warnings, "foreign key \"visit_customer_fkey\" of table \"visit\" is restored as NOT VALID\n");
    let valid = "SELECT count(*) FROM pg_constraint WHERE conname = 'visit_customer_fkey' AND convalidated";
    assert_eq!(client.one(valid).await, "0");
    assert_eq!(
        client.code("ALTER TABLE ONLY shop.visit VALIDATE CONSTRAINT visit_customer_fkey").await,
        "42P16"
    );
    assert_eq!(client.code("DELETE FROM shop.customer WHERE id = 1").await, "23503");
    client.rows("DELETE FROM shop.visit WHERE customer = 2").await;
    client.rows("ALTER TABLE shop.visit VALIDATE CONSTRAINT visit_customer_fkey").await;
    assert_eq!(client.one(valid).await, "5");

    client.rows("DROP TABLE shop.happy_visit").await;
    let warnings = backup.restore(&world, tables("happy_visit")).await;
    assert!(warnings.contains("is restored apart from table holdfast.shop.visit_later"), "{warnings}");
    client
        .rows("ALTER TABLE shop.visit_later ATTACH PARTITION shop.happy_visit FOR VALUES IN ('happy')")
        .await;
    client.rows("DROP TABLE shop.customer CASCADE").await;
    let warnings = backup.restore(&world, tables("customer")).await;
    assert!(
        warnings.contains("\"orders_customer_fkey\" of table \"orders\" to table \"customer\""),
        "{warnings}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_copy_has_its_own_names_and_constrains_nothing() {
    let (world, mut client, _) = everything().await;
    client
        .rows(
            "CREATE TABLE t (id serial PRIMARY KEY, n bigint DEFAULT nextval('t_id_seq'::text::regclass), r regclass, o oid);
             INSERT INTO t DEFAULT VALUES;
             CREATE POLICY p ON t USING (t.id IN (SELECT t.id FROM t) AND t.id < currval('t_id_seq'))",
        )
        .await;
    let backup = backup(&world, Scope::Cluster).await;
    let warnings = backup.restore(&world, tables("orders AS before, visit AS public.v2, t AS shop.t2")).await;
    for expected in [
        "\"orders_customer_fkey\" of table \"before\" is not",
        "triggers of its original",
        "OIDs",
        "large objects",
    ] {
        assert!(warnings.contains(expected), "{warnings}");
    }
    let relations =
        "SELECT string_agg(oid::regclass::text, ' ' ORDER BY relname) FROM pg_class WHERE relname ~ ";
    assert_eq!(
        client.one(&format!("{relations} '^before'")).await,
        "shop.before shop.before_id_seq shop.before_pkey shop.before_ticket_key"
    );
    assert_eq!(client.one("SELECT tableoid::regclass FROM v2 WHERE id = 1").await, "visit_2025");
    let policy = client.one("SELECT qual FROM pg_policies WHERE tablename = 't2'").await;
    assert!(policy.contains("shop.t2") && policy.contains("shop.t_id_seq"), "{policy}");
    client.rows("DROP TABLE t; DROP TABLE shop.orders, shop.visit CASCADE; DELETE FROM shop.customer WHERE id = 2").await;
    client
        .rows("INSERT INTO shop.t2 DEFAULT VALUES; INSERT INTO shop.before (customer, total) VALUES (1, 1)")
        .await;
    assert_eq!(client.one("SELECT count(*) FROM shop.before").await, "4");
    assert_eq!(client.one("SET ROLE clerk; SELECT count(*) FROM shop.before").await, "1");
}

#[tokio::test(start_paused = true)]
async fn a_table_brings_what_it_needs_into_an_empty_cluster() {
    let (world, mut client, _) = everything().await;
    let name =
        |name: &str| TableName { database: "holdfast".into(), schema: "shop".into(), name: name.into() };
    let orders = backup(&world, Scope::Tables(vec![name("orders")])).await;
    let customers = backup(&world, Scope::Tables(vec![name("customer")])).await;
    let new = World::new().await;
    let mut session = new.client().await;
    let refusal = orders.refusal(&new, tables("customer")).await;
    assert_eq!(
        refusal,
        "55000 the backup has only the definition of table holdfast.shop.customer, and not its data"
    );
    let warnings = orders.restore(&new, Options { skip_missing_sequences: true, ..tables("orders") }).await;
    for expected in
        ["\"orders_customer_fkey\"", "may need table holdfast.shop.journal", "lets no row pass", "\"ticket\""]
    {
        assert!(warnings.contains(expected), "{warnings}");
    }
    customers.restore(&new, tables("customer")).await;
    for query in ["SELECT * FROM shop.orders ORDER BY id", "SELECT * FROM shop.customer ORDER BY name"] {
        assert_eq!(session.rows(query).await, client.rows(query).await);
    }
    session
        .rows("CREATE TABLE shop.journal (entry text); INSERT INTO shop.customer (name) VALUES ('new')")
        .await;
    session.rows("INSERT INTO shop.orders (customer) VALUES (7)").await;
    assert_eq!(session.one("SELECT count(*) FROM shop.journal").await, "1");

    session
        .rows("DROP TABLE shop.customer, shop.orders; ALTER TYPE shop.mood RENAME VALUE 'sad' TO 'blue'")
        .await;
    let refusal = customers.refusal(&new, tables("customer")).await;
    assert_eq!(refusal, "42804 type holdfast.shop.mood differs from the one in the backup");
    session.rows("ALTER DOMAIN shop.price ADD CHECK (VALUE < 15)").await;
    let refusal = orders.refusal(&new, tables("orders")).await;
    assert_eq!(refusal, "42804 type holdfast.shop.price differs from the one in the backup");
}

#[tokio::test(start_paused = true)]
async fn the_publication_checks_the_present_catalog() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (a int); INSERT INTO t VALUES (1)").await;
    let backup = backup(&world, Scope::Cluster).await;
    client.rows("DROP TABLE t").await;
    let options = tables("t");
    let plan = backup.fill(&world, &options).await.unwrap();
    client.rows("BEGIN; CREATE TABLE t (b text)").await;
    let commit = async {
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        client.rows("COMMIT").await
    };
    let (published, _) = tokio::join!(backup.publish(&world, &options, &plan), commit);
    assert_eq!(published.unwrap_err().code(), "42P07");
    client.rows("DROP TABLE t").await;
    assert_eq!(backup.publish(&world, &options, &plan).await.unwrap(), "");
    assert_eq!(client.one("SELECT a FROM t").await, "1");
}

#[tokio::test(start_paused = true)]
async fn many_tables_are_published_at_once() {
    let world = World::new().await;
    world.client().await.rows("CREATE TABLE t (a int PRIMARY KEY, b text UNIQUE)").await;
    let mut backup = backup(&world, Scope::Cluster).await;
    let catalog = &mut backup.source.catalog;
    let model = catalog.table(catalog::system::PUBLIC, "t").unwrap().clone();
    for id in (100_000..).step_by(3).take(10_000) {
        let mut table = (*model).clone();
        (table.id.0, table.storage_id, table.name) = (id, id, format!("t{id}"));
        for (index, oid) in table.indexes.iter_mut().zip(id + 1..) {
            (index.oid.0, index.name) = (oid, format!("i{oid}"));
        }
        catalog.put(table.id, Descriptor::Table(Arc::new(table)));
    }
    backup.restore(&world, database(Some("many"))).await;
    let other_node = world.beside(NodeId(2), ProcessId(1)).await;
    assert_eq!(other_node.client_in("many").await.one("SELECT count(*) FROM t129997").await, "0");
}

#[tokio::test(start_paused = true)]
async fn damaged_descriptors_cause_no_panic() {
    let (_world, _, backup) = everything().await;
    let new = World::new().await;
    let stored = |(id, it)| (keys::descriptor(id), catalog::encoding::encode(it).unwrap());
    let all: Vec<(Key, Vec<u8>)> = backup.source.catalog.descriptors().map(stored).collect();
    let (mut refused, rng) = (0, new.node.env.rng());
    for round in 0..300 {
        let (key, mut bytes) = all[rng.next_u64() as usize % all.len()].clone();
        let at = rng.next_u64() as usize % bytes.len();
        bytes[at] ^= 1 << (rng.next_u64() % 4);
        let Ok(descriptor) = catalog::encoding::decode(&bytes) else { continue };
        let mut source = backup.source.clone();
        source.catalog.put(keys::descriptor_id(&key).unwrap(), descriptor);
        let options =
            if round % 2 == 0 { options(Request::Cluster) } else { tables("customer AS c, orders, visit") };
        refused += u32::from(restore::check(&new.node, &source, &options).await.is_err());
    }
    assert!((10..200).contains(&refused), "{refused}");
}

/// V6.
#[tokio::test]
async fn rows_in_shards_are_not_published_in_another_database() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (id int PRIMARY KEY) WITH (distribution_column = 'id')").await;
    client.rows("INSERT INTO t SELECT generate_series(1, 20)").await;
    let saved = backup(&world, Scope::Cluster).await;
    client.rows("CREATE DATABASE other").await;
    let table = TableRequest { name: vec!["t".to_owned()], new_name: None };
    let into = options(Request::Tables { tables: vec![table], into_database: Some("other".to_owned()) });
    let plan = saved.fill(&world, &into).await.unwrap();
    client.rows("DROP DATABASE other").await;
    client.rows("CREATE DATABASE other").await;
    let error = saved.publish(&world, &into, &plan).await.unwrap_err();
    assert!(error.fields().message.contains("dropped or renamed during the restore"), "{error:?}");
    restore::abandon(&world.node, &plan, &nothing).await.unwrap();
    assert_eq!(exec::testing::leftovers(&world.node).await.unwrap(), [""; 0]);
}
