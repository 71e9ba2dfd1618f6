//! Cursors that exceed work_mem, and the memory of closed cursors.

use crate::support::World;

/// Rows are read back from temporary files, in any order.
#[tokio::test]
async fn a_cursor_beyond_work_mem_moves_to_any_row() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE TABLE t (id int PRIMARY KEY, x text)").await;
    client.rows("INSERT INTO t SELECT g, repeat('x', 100) || g FROM generate_series(1, 5000) g").await;
    client.rows("SET work_mem = '64kB'").await;
    client.rows("BEGIN; DECLARE c SCROLL CURSOR WITH HOLD FOR SELECT id, x FROM t ORDER BY id").await;
    for (at, committed) in
        [("ABSOLUTE 3000", false), ("LAST", false), ("FIRST", true), ("ABSOLUTE 4321", true)]
    {
        if committed {
            client.run("COMMIT").await;
        }
        let row = client.rows(&format!("FETCH {at} FROM c")).await.remove(0);
        let id = row[0].clone().unwrap();
        assert_eq!(row[1].as_deref(), Some(format!("{}{id}", "x".repeat(100)).as_str()), "{at}");
        let wanted = match at {
            "LAST" => "5000",
            "FIRST" => "1",
            at => at.strip_prefix("ABSOLUTE ").unwrap(),
        };
        assert_eq!(id, wanted);
    }
    let ids: Vec<i32> = client
        .rows("FETCH BACKWARD ALL FROM c")
        .await
        .into_iter()
        .map(|row| row[0].as_deref().unwrap().parse().unwrap())
        .collect();
    assert_eq!(ids, (1..4321).rev().collect::<Vec<_>>());
    assert_eq!(client.rows("FETCH ALL FROM c").await.len(), 5000);
}

/// CLOSE and the end of the transaction release the memory.
#[tokio::test]
async fn closing_a_cursor_releases_its_memory() {
    let world = World::with(|config| config.session_bytes_max = 16 << 20).await;
    let mut client = world.client().await;
    client
        .rows("CREATE TABLE t AS SELECT g AS id, repeat('x', 1000) AS x FROM generate_series(1, 2000) g")
        .await;
    for end in ["CLOSE c; COMMIT", "ROLLBACK", "COMMIT; CLOSE c", "COMMIT; DISCARD ALL"] {
        for _ in 0..5 {
            client.rows("BEGIN; DECLARE c SCROLL CURSOR WITH HOLD FOR SELECT * FROM t").await;
            assert_eq!(client.rows("FETCH ALL FROM c").await.len(), 2000);
            for statement in end.split("; ") {
                client.rows(statement).await;
            }
        }
        assert_eq!(client.code("FETCH c").await, "34000", "{end}");
    }
}

/// These statements used to call their routines without the session's cursors.
#[tokio::test]
async fn a_routine_sees_the_cursors_of_its_session_under_each_statement() {
    let world = World::new().await;
    let mut client = world.client().await;
    client
        .rows(
            "CREATE FUNCTION step() RETURNS int LANGUAGE plpgsql AS
                 $$DECLARE c refcursor := 'c'; n int; BEGIN FETCH c INTO n; RETURN n; END$$;
             CREATE FUNCTION stepping() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM step(); RETURN NULL; END';
             CREATE TABLE t (id int, n int DEFAULT step());
             CREATE CONSTRAINT TRIGGER later AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION stepping()",
        )
        .await;
    client.rows("BEGIN; DECLARE c CURSOR FOR SELECT generate_series(1, 9)").await;
    client.rows("EXPLAIN ANALYZE SELECT step()").await;
    let answers = client.run("COPY (SELECT step()) TO STDOUT").await
        + &client.copy("COPY t (id) FROM STDIN", b"1\n").await
        + &client.run("SET CONSTRAINTS ALL IMMEDIATE").await;
    assert!(!answers.contains("ERROR"), "{answers}");
    assert_eq!(client.one("FETCH c").await, "5");
}
