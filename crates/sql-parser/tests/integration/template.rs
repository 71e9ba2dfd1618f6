//! Statements that differ only in their constants have one template.

use sql_parser::Template;

#[test]
fn only_constants_that_are_mere_values_become_parameters() {
    for (text, values) in [
        ("SELECT 1, a = 2 FROM t WHERE a = 3 AND t.order >= 'it''s' ORDER BY 4 LIMIT 5", "3 it's"),
        ("SELECT a FROM t WHERE a IN (1, -2, 3 + 4) AND b LIKE 'x%' GROUP BY ROLLUP (a, a = 5)", "1 -2"),
        ("SELECT a FROM t WHERE a IN (SELECT b = 1 FROM u WHERE c = 2 GROUP BY b = 1) OR a = 3", "3"),
        ("SELECT a FROM t WHERE a = -2147483648 OR a = 0x10 OR a = 1e3 OR a = -1::text OR a = 1.5", "1.5"),
        ("SELECT a FROM t WHERE d = date '2020-01-01' OR u = 'x'::uuid OR s = 'y' COLLATE \"C\"", "x"),
        ("UPDATE t SET n = n + -5, m = m - 6, k = 7::numeric(8, 2) WHERE id = 9 RETURNING n = 1", "-5 6 9"),
        ("INSERT INTO t VALUES (1, f(2, 3), ARRAY[4, 5, 6]), ('a', NULL, 7) RETURNING (8)", "1 a 7"),
        ("INSERT INTO t VALUES (1) ON CONFLICT (a) WHERE b = 2 DO UPDATE SET c = 3 WHERE t.d = 4", "1 3 4"),
        ("DELETE FROM t WHERE a = 1 AND b = $1", ""),
        ("DELETE FROM t WHERE a = 1; SELECT 2", ""),
        ("CREATE INDEX ON t (a) WHERE a = 1", ""),
    ] {
        let template = Template::of(text);
        assert_eq!(template.as_ref().map(|it| it.values.join(" ")).unwrap_or_default(), values, "{text}");
        if let Some(template) = template {
            assert_eq!(sql_parser::parse(&template.text).unwrap()[0].params(), template.values.len());
        }
    }
}

#[test]
fn a_sibling_has_its_own_text_and_the_same_fingerprint() {
    let parse = |text: &str| sql_parser::parse(text).unwrap().remove(0);
    let (first, second) = (" DELETE FROM t WHERE a = 1; -- x", " DELETE FROM t WHERE a = -234; -- x");
    let sibling = parse(first).sibling(second, &parse(&Template::of(second).unwrap().text));
    assert_eq!((sibling.text(), sibling.fingerprint()), (parse(second).text(), parse(second).fingerprint()));
}
