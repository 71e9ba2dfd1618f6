//! Fingerprints and normalized texts of statements.

use sql_parser::{Parsed, parse};

fn last(text: &str) -> Parsed {
    parse(text).unwrap().pop().unwrap()
}

#[test]
fn constants_become_parameters() {
    for (text, normal) in [
        ("SELECT 1; select  a /* s3 */ FROM t\nWHERE b = 'x' -- s3", "select a FROM t WHERE b = $1"),
        ("UPDATE t SET a = a + -5, b = b-1 WHERE c = $1", "UPDATE t SET a = a + $2, b = b-$3 WHERE c = $1"),
        ("INSERT INTO t VALUES (-1.5, NULL, true)", "INSERT INTO t VALUES ($1, $2, $3)"),
        ("SELECT -1, 2 WHERE a IS NOT NULL", "SELECT $1, $2 WHERE a IS NOT NULL"),
        ("SELECT a, 7 ORDER BY 1, f(a, 3), 2 LIMIT 5", "SELECT a, $1 ORDER BY 1, f(a, $2), 2 LIMIT $3"),
        ("SELECT a GROUP BY 1 UNION SELECT a, 2", "SELECT a GROUP BY 1 UNION SELECT a, $1"),
        ("SELECT date'2020-01-01'", "SELECT date $1"),
        ("RELEASE SAVEPOINT \"s1\"", "RELEASE SAVEPOINT $1"),
        ("DEALLOCATE p", "DEALLOCATE $1"),
        ("SET LOCAL search_path TO a, 'b'", "SET LOCAL search_path TO $1"),
        ("CALL p(1, 'x')", "CALL p($1, $2)"),
        ("SELECT a IN ($2, -1, NULL), $1, 5", "SELECT a IN ($1 /*, ... */), $2, $3"),
        ("SELECT ARRAY[1, 2], a IN (3), a IN (4, b)", "SELECT ARRAY[$1 /*, ... */], a IN ($2), a IN ($3, b)"),
        ("SELECT (a, b) IN (SELECT 'x', 'y')", "SELECT (a, b) IN (SELECT $1, $2)"),
    ] {
        assert_eq!(last(text).normalized(100), normal);
    }
    for password in ["'s3'", "E's\\063'", "$x$s3$x$", "U&'s3'", "'s'\n'3'"] {
        let parsed = last(&format!("ALTER ROLE a PASSWORD {password}"));
        assert_eq!(parsed.normalized(100), "ALTER ROLE a PASSWORD $1");
    }
    assert_eq!(last("SELECT ééééé").normalized(13), "SELECT é…");
}

#[test]
fn names_and_lists_that_drivers_vary_do_not_count() {
    let groups: [&[&str]; 13] = [
        &["SAVEPOINT a", "SAVEPOINT \"b\""],
        &["RELEASE a", "RELEASE SAVEPOINT b", "RELEASE savepoint"],
        &["ROLLBACK TO a", "ROLLBACK WORK TO SAVEPOINT b"],
        &["ROLLBACK"],
        &["DEALLOCATE a", "DEALLOCATE PREPARE b"],
        &["DEALLOCATE ALL"],
        &["SET a = 1", "SET SESSION a TO -2", "SET a = b, 'c'"],
        &["SET a = DEFAULT"],
        &["SET LOCAL a = 1"],
        &["SET b = 1"],
        &["SET ROLE a", "SET ROLE 'b'"],
        &["SELECT a IN (1, 2)", "SELECT a IN ($1::date, $2, date '2020-01-01')"],
        &["SELECT a IN (1)"],
    ];
    let mut seen = std::collections::BTreeSet::new();
    for group in groups {
        let first = last(group[0]).fingerprint();
        assert!(seen.insert(first) && group.iter().all(|it| last(it).fingerprint() == first), "{group:?}");
    }
}

#[test]
fn the_fingerprint_ignores_only_constants_case_and_spaces() {
    let of = |text| last(text).fingerprint();
    assert_eq!(of("SELECT a FROM t WHERE b = 1"), of("BEGIN; select A from T /**/ where b=-2.5;"));
    assert_eq!(of("SELECT 1"), of("SELECT $1"));
    let different = [
        "SELECT ab",
        "SELECT a b",
        "SELECT \"aB\"",
        "SELECT \"ab\"",
        "SELECT a ORDER BY 1",
        "SELECT a ORDER BY 2",
    ];
    assert_eq!(std::collections::BTreeSet::from(different.map(of)).len(), different.len());
}

/// The history and the pins of plans store it.
#[test]
fn the_fingerprint_does_not_change() {
    assert_eq!(last("SELECT a, 'é' FROM \"T\" WHERE b IN (1, 2)").fingerprint(), 0x8358_22f7_942e_e5b2);
}
