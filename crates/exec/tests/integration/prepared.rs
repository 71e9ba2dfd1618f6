//! Prepared statements whose tables are changed by another session: they behave as in PostgreSQL, and never store a
//! row that the new schema does not allow.

use bytes::Bytes;
use exec::{Completion, Format};

use crate::support::{Client, World};

/// Groups of statements and changes. The file explains its format.
const CHANGES: &str = include_str!("../../testdata/prepared/changes.txt");
/// The answers of PostgreSQL 15.
const ANSWERS: &str = include_str!("../../testdata/prepared/changes.out");

#[derive(Clone, Default)]
struct Group<'t> {
    setup: Vec<&'t str>,
    keep: Vec<Vec<&'t str>>,
    show: Vec<&'t str>,
    changes: Vec<&'t str>,
}

fn groups() -> Vec<Group<'static>> {
    let mut groups: Vec<Group> = Vec::new();
    for line in CHANGES.lines() {
        let (what, rest) = line.split_once(' ').unwrap_or((line, ""));
        if what == "group" {
            groups.push(Group::default());
        }
        let Some(group) = groups.last_mut() else { continue };
        match what {
            "setup" => group.setup.push(rest),
            "keep" => group.keep.push(rest.split(" | ").collect()),
            "show" => group.show.push(rest),
            "change" => group.changes.push(rest),
            _ => {}
        }
    }
    assert!(groups.iter().all(|group| !group.changes.is_empty() && !group.keep.is_empty()));
    groups
}

/// The recorded answers to one change: for each prepared statement its output, and the content of the tables after it.
fn recorded(change: &str) -> Vec<Vec<&'static str>> {
    let head = format!("change {change}");
    let mut lines = ANSWERS.lines().skip_while(|line| *line != head).skip(1).peekable();
    let mut answers: Vec<Vec<&str>> = Vec::new();
    while let Some(line) = lines.next_if(|line| line.starts_with(' ')) {
        match line.strip_prefix("    ") {
            Some(said) => answers.last_mut().expect("a statement comes first").push(said),
            None => answers.push(Vec::new()),
        }
    }
    assert!(!answers.is_empty(), "{change} is not recorded");
    answers
}

/// An error without its message: `ERROR 42703`.
fn cut(line: &str) -> &str {
    line.find("ERROR ").and_then(|at| line.get(..at + 11)).unwrap_or(line)
}

impl Client {
    fn shown(&mut self, done: Result<Completion, datum::Error>) -> String {
        let rows = std::mem::take(&mut self.sink.kept);
        self.sink.out.clear();
        let row = |row: &Vec<Option<String>>| {
            row.iter().map(|cell| cell.clone().unwrap_or_default()).collect::<Vec<_>>().join("|")
        };
        match done {
            Ok(Completion::Done(tag)) => rows.iter().map(row).chain([tag]).collect::<Vec<_>>().join(", "),
            Ok(other) => format!("{other:?}"),
            Err(error) => format!("ERROR {} {}", error.code(), error.fields().message),
        }
    }

    /// Runs Bind and Execute of a prepared statement, and Sync.
    pub async fn execute(&mut self, name: &str, params: &[&str]) -> String {
        let params: Vec<_> = params.iter().map(|p| Some(Bytes::copy_from_slice(p.as_bytes()))).collect();
        self.sink.kept.clear();
        let mut done =
            self.session.bind("", name, &params, &[], &[Format::Text]).await.map(|()| Completion::Empty);
        if done.is_ok() {
            done = self.session.execute("", 0, true, &mut self.sink).await;
        }
        if let Err(error) = self.session.sync(&mut self.sink).await {
            done = Err(error);
        }
        self.shown(done)
    }

    async fn prepare(&mut self, group: &Group<'_>) {
        for (number, kept) in group.keep.iter().enumerate() {
            let made = self.session.parse(&format!("s{number}"), kept[0], &[]).await;
            made.unwrap_or_else(|error| panic!("{}: {error}", kept[0]));
        }
        self.session.sync(&mut self.sink).await.unwrap();
    }

    /// The content of the tables.
    async fn tables(&mut self, group: &Group<'_>) -> String {
        let mut all = Vec::new();
        for sql in &group.show {
            self.sink.kept.clear();
            let said = self.session.simple(sql, &mut self.sink).await;
            let rows = self.sink.kept.len();
            all.push(self.shown(said.map(|_| Completion::Done(format!("SELECT {rows}")))));
        }
        all.join(", ")
    }
}

async fn begin(group: &Group<'_>) -> World {
    let world = World::new().await;
    let mut client = world.client().await;
    for sql in &group.setup {
        client.rows(sql).await;
    }
    world
}

/// Runs each prepared statement after each change. With a second gateway, the change is made there.
async fn differences(gateways: u64) -> String {
    let mut differences = String::new();
    for group in groups() {
        for change in &group.changes {
            if gateways > 1 && change.starts_with("ALTER SEQUENCE") {
                // Each gateway has its own block of values.
                continue;
            }
            let world = begin(&group).await;
            let mut keeper = world.client().await;
            let mut changer = match gateways {
                1 => world.client().await,
                _ => world.client_of(&world.gateway(2, 1).await).await,
            };
            keeper.prepare(&group).await;
            changer.rows(change).await;
            let mut before = String::new();
            for (number, (kept, recorded)) in group.keep.iter().zip(recorded(change)).enumerate() {
                let mut said = vec![keeper.execute(&format!("s{number}"), &kept[1..]).await];
                let now = format!("now {}", changer.tables(&group).await);
                if now != before {
                    said.push(now.clone());
                }
                before = now;
                if !said.iter().map(|line| cut(line)).eq(recorded.iter().map(|line| cut(line))) {
                    let (said, recorded) = (said.join("\n    "), recorded.join("\n    "));
                    differences.push_str(&format!(
                        "{change}\n  {}\n    {said}\n  PostgreSQL:\n    {recorded}\n",
                        kept.join(" | ")
                    ));
                }
            }
        }
    }
    differences
}

#[tokio::test]
async fn prepared_statements_behave_as_in_postgres_after_a_change() {
    let differences = differences(1).await;
    assert!(differences.is_empty(), "{differences}");
}

#[tokio::test(start_paused = true)]
async fn changes_at_another_gateway_are_seen_too() {
    let differences = differences(2).await;
    assert!(differences.is_empty(), "{differences}");
}

/// The first group: its rows contain no sequence values, so that a retry gives the same rows.
fn plain() -> Group<'static> {
    groups().swap_remove(0)
}

/// Runs statements in a transaction that has begun, and retries them after a conflict. Returns the last output.
async fn finish(client: &mut Client, names: &[(String, Vec<&str>)]) -> String {
    let mut begun = true;
    loop {
        if !begun {
            client.rows("BEGIN").await;
        }
        let mut ended = String::new();
        for (name, params) in names {
            ended = client.execute(name, params).await;
            if ended.starts_with("ERROR") {
                break;
            }
        }
        let committed = client.run("COMMIT").await;
        if committed.contains("40001") {
            ended = committed;
        }
        if !ended.contains("40001") {
            return ended;
        }
        begun = false;
    }
}

/// Runs each prepared statement in a transaction that has begun, and read something, before the change.
#[tokio::test]
async fn transactions_that_began_before_the_change_leave_the_same_rows() {
    let group = plain();
    let mut differences = String::new();
    for change in &group.changes {
        let world = begin(&group).await;
        let mut changer = world.client().await;
        let mut keepers = Vec::new();
        for _ in &group.keep {
            let mut keeper = world.client().await;
            keeper.prepare(&group).await;
            keeper.rows("BEGIN; SELECT count(*) FROM p").await;
            keepers.push(keeper);
        }
        changer.rows(change).await;
        let mut before = String::new();
        for (number, (kept, mut keeper)) in group.keep.iter().zip(keepers).enumerate() {
            if kept[0].starts_with("DELETE") {
                // It looks for a row that was inserted after its transaction began.
                continue;
            }
            let said = finish(&mut keeper, &[(format!("s{number}"), kept[1..].to_vec())]).await;
            let now = changer.tables(&group).await;
            let recorded = recorded(change)[number].get(1).map(|line| line.replacen("now ", "", 1));
            let expected = recorded.unwrap_or_else(|| before.clone());
            if now != expected && !expected.is_empty() {
                let kept = kept.join(" | ");
                differences.push_str(&format!("{change}\n  {kept}\n    {said}\n    {now}\n    {expected}\n"));
            }
            before = now;
        }
    }
    assert!(differences.is_empty(), "{differences}");
}

/// A transaction writes with the old plan, and commits after the change.
#[tokio::test]
async fn rows_written_before_a_change_satisfy_it_at_commit() {
    let group = plain();
    let mut wrong = String::new();
    for change in group.changes.iter().filter(|change| !change.contains("GENERATED")) {
        let world = begin(&group).await;
        let (mut keeper, mut changer) = (world.client().await, world.distant_client().await);
        keeper.prepare(&group).await;
        keeper.rows("BEGIN").await;
        let early = keeper.execute("s1", &["12", "8", "x"]).await;
        assert_eq!(early, "INSERT 0 1");
        let changed = changer.run(change).await;
        let late = finish(&mut keeper, &[("s0".to_owned(), vec!["11", "7"])]).await;
        // A new table with the same definition accepts all rows.
        let again = changer
            .run("BEGIN; CREATE TABLE again (LIKE t INCLUDING ALL); INSERT INTO again SELECT * FROM t; ROLLBACK")
            .await;
        let orphans = match change.contains("FOREIGN KEY") && !changed.contains("ERROR") {
            true => changer.one("SELECT count(*) FROM t WHERE v NOT IN (SELECT id FROM p)").await,
            false => "0".to_owned(),
        };
        let gone = again.contains("42P01") || again.contains("42809");
        if orphans != "0" || (again.contains("ERROR") && !gone) {
            wrong.push_str(&format!("{change}\n{changed}{late}\n{again}{orphans} orphans\n"));
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

/// A table is changed after COPY has begun and before its data arrives: COPY writes rows of the new table, or none.
#[tokio::test]
async fn copy_under_way_writes_rows_of_the_new_type() {
    for (change, allowed) in [
        ("ALTER TABLE t ALTER v TYPE text", &["1|7"][..]),
        ("ALTER TABLE t ALTER id TYPE bigint", &["1|7"]),
        ("ALTER TABLE t ADD CHECK (v > 10)", &[]),
        ("ALTER TABLE t DROP v", &[]),
        ("CREATE INDEX ON t (v)", &["1|7"]),
    ] {
        let world = World::new().await;
        let (mut copier, mut changer) = (world.client().await, world.distant_client().await);
        changer.rows("CREATE TABLE t (id int PRIMARY KEY, v int)").await;
        let (session, sink) = (&mut copier.session, &mut copier.sink);
        assert_eq!(session.simple("COPY t FROM STDIN", sink).await.unwrap(), Completion::CopyIn);
        changer.rows(change).await;
        session.copy_data(Bytes::from_static(b"1\t7\n")).await.unwrap();
        let copied = session.copy_done(sink).await;
        let shown = changer.run("SELECT * FROM t WHERE id > 0").await;
        match copied {
            Ok(_) => assert!(allowed.iter().any(|row| shown.contains(row)), "{change}: {shown}"),
            Err(_) => assert!(shown.ends_with("(0 rows)\n"), "{change}: {shown}"),
        }
    }
}

/// A portal that has returned rows continues at its snapshot. A portal that is only bound reads the new table.
#[tokio::test]
async fn open_portals_keep_their_columns() {
    let world = World::new().await;
    let (mut reader, mut changer) = (world.client().await, world.distant_client().await);
    changer.rows("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 10), (2, 20)").await;
    reader.rows("BEGIN").await;
    let (session, sink) = (&mut reader.session, &mut reader.sink);
    session.parse("q", "SELECT v FROM t ORDER BY id", &[]).await.unwrap();
    session.parse("u", "UPDATE t SET v = $1 WHERE id = 1", &[]).await.unwrap();
    session.bind("p", "q", &[], &[], &[]).await.unwrap();
    session.bind("late", "u", &[Some(Bytes::from_static(b"7"))], &[], &[]).await.unwrap();
    session.simple("DECLARE c CURSOR FOR SELECT v FROM t ORDER BY id", sink).await.unwrap();
    sink.kept.clear();
    assert_eq!(session.execute("p", 1, false, sink).await.unwrap(), Completion::Suspended);
    changer.rows("ALTER TABLE t ALTER v TYPE text USING v || '!'").await;
    session.execute("p", 0, false, sink).await.unwrap();
    session.simple("FETCH ALL FROM c", sink).await.unwrap();
    let kept: Vec<_> = std::mem::take(&mut sink.kept).into_iter().flatten().flatten().collect();
    assert_eq!(kept, ["10", "20", "10", "20"]);
    // The transaction has seen the table from before the change, and cannot write after it.
    let updated = session.execute("late", 0, false, sink).await.map(|_| ());
    let ended = reader.code("COMMIT").await;
    assert!(updated.is_err_and(|error| error.code() == "40001") || ended == "40001");
    assert_eq!(changer.run("SELECT v FROM t ORDER BY id").await, "v\n10!\n20!\n(2 rows)\n");
}

/// EXECUTE of a statement whose column types have changed.
#[tokio::test]
async fn execute_casts_its_arguments() {
    let world = World::new().await;
    let (mut keeper, mut changer) = (world.client().await, world.client().await);
    changer.rows("CREATE TABLE t (id int PRIMARY KEY, v int)").await;
    keeper.rows("PREPARE i AS INSERT INTO t VALUES ($1, $2); PREPARE q AS SELECT v FROM t").await;
    keeper.rows("EXECUTE i(1, 10)").await;
    changer.rows("ALTER TABLE t ALTER v TYPE text").await;
    keeper.rows("EXECUTE i(2, 20)").await;
    assert_eq!(keeper.code("EXECUTE i(3, 'x')").await, "22P02", "the parameter is still an integer");
    assert_eq!(keeper.code("EXECUTE q").await, "0A000");
    assert_eq!(changer.run("SELECT * FROM t").await, "id|v\n1|10\n2|20\n(2 rows)\n");
    keeper.rows("DEALLOCATE q; PREPARE q AS SELECT v FROM t").await;
    assert_eq!(keeper.run("EXECUTE q").await, "v\n10\n20\n(2 rows)\n");
}

/// The type of a parameter is dropped: its values are still accepted.
#[tokio::test]
async fn a_parameter_outlives_its_type() {
    let world = World::new().await;
    let (mut keeper, mut changer) = (world.client().await, world.client().await);
    changer
        .rows("CREATE TYPE mood AS ENUM ('sad', 'happy'); CREATE TABLE t (id int PRIMARY KEY, m mood)")
        .await;
    keeper.session.parse("i", "INSERT INTO t VALUES ($1, $2)", &[]).await.unwrap();
    keeper.session.sync(&mut keeper.sink).await.unwrap();
    assert_eq!(keeper.execute("i", &["1", "happy"]).await, "INSERT 0 1");
    changer.rows("ALTER TABLE t ALTER m TYPE text; DROP TYPE mood").await;
    assert_eq!(keeper.execute("i", &["2", "sad"]).await, "INSERT 0 1");
    assert!(keeper.execute("i", &["3", "new"]).await.starts_with("ERROR 22P02"));
    assert_eq!(changer.run("SELECT * FROM t").await, "id|m\n1|happy\n2|sad\n(2 rows)\n");
}

/// These queries run without operators, also in a block. Inside of a WITH query they run with them.
#[tokio::test]
async fn point_reads_answer_as_the_operators_do() {
    let world = World::new().await;
    let mut client = world.client().await;
    client
        .rows(
            "CREATE TABLE t (gone int, a bigint, b text, v int, o regclass, PRIMARY KEY (b, a));
             INSERT INTO t VALUES (0, 1, 'x', 10, 't'), (0, 2, 'x', NULL, NULL), (0, 3, 'x', 0, 't');
             ALTER TABLE t DROP gone, ADD later text DEFAULT 'new';
             CREATE TABLE h (k int, v int, PRIMARY KEY (k) USING HASH);
             INSERT INTO h VALUES (1, 5), (3, 7);
             CREATE TABLE u (id int PRIMARY KEY, code int UNIQUE, note text);
             INSERT INTO u VALUES (7, 1, 'a'), (8, 2, 'b'), (9, NULL, 'c')",
        )
        .await;
    let point_reads = || world.node.metrics.counter("sql_point_reads_total", &[], "").get();
    let queries = [
        (true, "SELECT * FROM t WHERE a = $1 AND b = 'x'"),
        (true, "SELECT a, later FROM t WHERE a = $1::smallint AND b = 'x' LIMIT 21"),
        (true, "SELECT a FROM t WHERE a = $1 AND b = 'x' AND v > 5"),
        (true, "SELECT a FROM t WHERE a = $1 AND b = 'x' AND 100 / v > 0"),
        (true, "SELECT a FROM t WHERE a = nullif($1::bigint, 1) AND b = 'x'"),
        (true, "SELECT v FROM h WHERE k = $1"),
        (true, "SELECT later, a FROM t WHERE a = $1 AND b = 'x'"),
        (false, "SELECT a FROM t WHERE a = $1 AND b = 'x' LIMIT 0"),
        (false, "SELECT a FROM t WHERE a = $1 AND b = 'x' OFFSET 1"),
        (true, "SELECT a FROM t WHERE a = $1 AND b = 'x' AND later <> current_user"),
        (true, "SELECT a FROM t WHERE a = $1 AND b = 'x' FOR UPDATE"),
        (true, "SELECT v + 1, upper(b) FROM t WHERE a = $1 AND b = 'x' LIMIT $1"),
        (true, "SELECT id FROM u WHERE code = $1"),
        (true, "SELECT * FROM u WHERE code = $1 AND note <> 'b'"),
        (false, "SELECT a FROM t WHERE a = $1 AND b = 'x' FOR UPDATE SKIP LOCKED"),
        (false, "SELECT a FROM t WHERE a >= $1 AND b = 'x'"),
    ];
    for (is_point_read, sql) in queries {
        let with_operators = &format!("WITH q AS MATERIALIZED ({sql}) TABLE q");
        for sql in [sql, with_operators] {
            client.session.parse(sql, sql, &[]).await.unwrap();
        }
        client.session.sync(&mut client.sink).await.unwrap();
        for key in ["1", "2", "3", "4"] {
            let before = point_reads();
            let alone = client.execute(sql, &[key]).await;
            client.rows("BEGIN").await;
            assert_eq!(alone, client.execute(sql, &[key]).await, "{sql} with {key}");
            client.rows("ROLLBACK").await;
            assert_eq!(alone, client.execute(with_operators, &[key]).await, "{sql} with {key}");
            // A query that fails is not counted.
            let counted = if is_point_read && !alone.starts_with("ERROR") { 2 } else { 0 };
            assert_eq!(point_reads() - before, counted, "{sql}");
        }
    }
    assert_eq!(client.execute(queries[0].1, &["1"]).await, "1|x|10|t|new, SELECT 1");
}

#[tokio::test]
async fn writes_by_key_need_no_operators_at_any_level() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("SET compatibility = 'postgresql-18'").await;
    client.rows("CREATE TABLE owner (id int PRIMARY KEY, name text UNIQUE, n int)").await;
    client.rows("CREATE TABLE pet (id int PRIMARY KEY, owner int REFERENCES owner ON DELETE CASCADE)").await;
    let point_writes = || world.node.metrics.counter("sql_point_writes_total", &[], "").get();
    for level in ["SERIALIZABLE", "REPEATABLE READ", "READ COMMITTED"] {
        client.rows("INSERT INTO owner VALUES (1, 'a', 0)").await;
        client.rows(&format!("BEGIN ISOLATION LEVEL {level}")).await;
        for (sql, result) in [
            ("INSERT INTO pet VALUES (5, 1), (6, 1) RETURNING id", "5"),
            ("UPDATE owner SET n = n + 1 WHERE name = 'a' RETURNING n", "1"),
            ("UPDATE owner SET n = n + 1 WHERE id = 1 AND n = 1 RETURNING n", "2"),
            ("UPDATE owner SET name = 'b' WHERE id = 1 RETURNING name", "b"),
            ("INSERT INTO owner VALUES (2, 'b') ON CONFLICT (name) DO UPDATE SET n = 9 RETURNING id", "1"),
            ("DELETE FROM owner WHERE name = 'b' RETURNING n", "9"),
        ] {
            let before = point_writes();
            assert_eq!(client.rows(sql).await[0][0].as_deref(), Some(result), "{level}: {sql}");
            assert_eq!(point_writes() - before, 1, "{level}: {sql}");
        }
        client.rows("COMMIT").await;
        assert_eq!(client.one("SELECT count(*) FROM pet").await, "0");
        assert_eq!(client.code("INSERT INTO pet VALUES (7, 1)").await, "23503");
    }
}

/// Each `await` copies its future. With futures of 14 KB, these copies took a fifth of the time of a read by key.
#[tokio::test]
async fn the_futures_of_a_prepared_statement_are_small() {
    let mut client = World::new().await.client().await;
    let Client { session, sink, .. } = &mut client;
    let bind = size_of_val(&session.bind("", "", &[], &[], &[]));
    let describe = size_of_val(&session.describe_portal(""));
    let execute = size_of_val(&session.execute("", 0, true, sink));
    let sync = size_of_val(&session.sync(sink));
    assert!(bind.max(describe).max(sync) < 1500 && execute < 4500, "{bind}, {describe}, {execute}, {sync}");
}
