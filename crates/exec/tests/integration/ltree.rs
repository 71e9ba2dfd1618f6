//! The operators of ltree find the same rows with and without an index, and no pattern makes them slow.

use base::env::Rng;

use crate::support::World;

/// Makes random values from few labels, so that they often match. Some labels are prefixes of others, and one is longer
/// than a term of an index.
struct Values(Rng);

impl Values {
    fn pick(&self, choices: &[&str]) -> String {
        choices[self.0.below(choices.len() as u64) as usize].to_owned()
    }

    fn several(&self, fewest: u64, most: u64, separator: &str, one: impl Fn() -> String) -> String {
        let count = fewest + self.0.below(most - fewest + 1);
        (0..count).map(|_| one()).collect::<Vec<_>>().join(separator)
    }

    fn label(&self) -> String {
        self.pick(&["a", "a", "a", "b", "b", "A", "a-", "ab", "a_b", "é", "É", "a".repeat(210).as_str()])
    }

    fn path(&self) -> String {
        self.several(0, 4, ".", || self.label())
    }

    fn word(&self) -> String {
        self.label() + self.pick(&["", "", "", "", "*", "@", "%", "@*"]).as_str()
    }

    fn pattern(&self) -> String {
        let level = || {
            let words = match self.0.below(8) {
                0 | 1 => "*".to_owned(),
                2 => format!("!{}", self.word()),
                3 => format!("{}|{}", self.word(), self.word()),
                _ => self.word(),
            };
            words + self.pick(&["", "", "", "", "", "{,1}", "{1,}", "{2}"]).as_str()
        };
        self.several(1, 3, ".", level) + self.pick(&["", ".*"]).as_str()
    }

    fn search(&self, depth: u32) -> String {
        match self.0.below(if depth == 0 { 1 } else { 5 }) {
            0 | 1 => self.word(),
            2 => format!("!{}", self.search(depth - 1)),
            _ => {
                format!("({} {} {})", self.search(depth - 1), self.pick(&["&", "|"]), self.search(depth - 1))
            }
        }
    }

    /// A literal of the type.
    fn of(&self, ty: &str) -> String {
        match ty {
            "ltree" => self.path(),
            "lquery" => self.pattern(),
            "ltxtquery" => self.search(2),
            _ => format!(
                "{{{}}}",
                self.several(0, 3, ",", || format!("\"{}\"", self.of(ty.trim_end_matches("[]"))))
            ),
        }
    }
}

/// The table, the operator with the key on its left, the same with the key on its right, and the type of the operand.
const CASES: &[(&str, &str, &str, &str)] = &[
    ("by_btree", "<@", "@>", "ltree"),
    ("by_btree", "@>", "<@", "ltree"),
    ("by_btree", "~", "~", "lquery"),
    ("by_btree", "?", "?", "lquery[]"),
    ("by_btree", "<@", "@>", "ltree[]"),
    ("by_gist", "<@", "@>", "ltree"),
    ("by_gist", "@>", "<@", "ltree"),
    ("by_gist", "~", "~", "lquery"),
    ("by_gist", "?", "?", "lquery[]"),
    ("by_gist", "@", "@", "ltxtquery"),
    ("by_gist", "@>", "<@", "ltree[]"),
    ("by_gist", "<", ">", "ltree"),
    ("by_gist", "=", "=", "ltree"),
    ("of_arrays", "<@", "@>", "ltree"),
    ("of_arrays", "@>", "<@", "ltree"),
    ("of_arrays", "~", "~", "lquery"),
    ("of_arrays", "@", "@", "ltxtquery"),
];
/// The operands of each case.
const ROUNDS: usize = 12;

#[tokio::test]
async fn an_index_finds_what_a_scan_finds() {
    let (world, values) = (World::new().await, Values(Rng::new(1)));
    let mut client = world.client().await;
    client.rows("CREATE EXTENSION ltree").await;
    for (table, ty, method) in
        [("by_btree", "ltree", "btree"), ("by_gist", "ltree", "gist"), ("of_arrays", "ltree[]", "gist")]
    {
        let rows: Vec<String> = (1..=120).map(|id| format!("({id}, '{}')", values.of(ty))).collect();
        for sql in [
            format!("CREATE TABLE {table} (id int PRIMARY KEY, path {ty})"),
            format!("CREATE INDEX ON {table} USING {method} (path)"),
            format!("INSERT INTO {table} VALUES (0, NULL), {}", rows.join(", ")),
            format!("UPDATE {table} SET path = '{}' WHERE id % 20 = 1", values.of(ty)),
        ] {
            client.rows(&sql).await;
        }
    }
    client.rows("SET enable_seqscan = off").await;
    let mut searches = 0;
    for (table, operator, commuted, ty) in CASES {
        let mut found = 0;
        for _ in 0..ROUNDS {
            let operand = format!("'{}'::{ty}", values.of(ty));
            let query = |condition: &str| format!("SELECT id FROM {table} WHERE {condition} ORDER BY id + 0");
            let expected = client.rows(&query(&format!("(path {operator} {operand})::int = 1"))).await;
            let known = query(&format!("path {operator} {operand}"));
            // The planner does not know the value of a subquery.
            for sql in [&known, &query(&format!("(SELECT {operand}) {commuted} path"))] {
                assert_eq!(client.rows(sql).await, expected, "{sql}");
            }
            found += expected.len();
            let sign = if *table == "by_btree" { "Index Cond" } else { "_path_idx" };
            searches += usize::from(client.run(&format!("EXPLAIN {known}")).await.contains(sign));
        }
        assert!(found > 0, "{table} {operator} {ty}");
    }
    // A B-tree does not help with a pattern that has no fixed prefix.
    assert!(searches > CASES.len() * ROUNDS * 3 / 4, "{searches}");
}

#[tokio::test]
async fn patterns_neither_backtrack_nor_recurse() {
    let world = World::new().await;
    let mut client = world.client().await;
    client.rows("CREATE EXTENSION ltree").await;
    for (condition, expected) in [
        ("(repeat('a.', 200) || 'a')::ltree ~ (repeat('*.a{,}.', 100) || 'b')::lquery", "f"),
        ("(repeat('a.', 200) || 'b')::ltree ~ (repeat('*.a{,}.', 100) || 'b')::lquery", "t"),
        ("(repeat('a.', 65534) || 'b')::ltree ~ (repeat('a.', 65534) || '*')::lquery", "t"),
        ("'a'::ltree @ (repeat('!(', 50000) || 'a' || repeat(')', 50000))::ltxtquery::text::ltxtquery", "t"),
    ] {
        assert_eq!(client.one(&format!("SELECT {condition}")).await, expected, "{condition}");
    }
    assert_eq!(client.code("SELECT (repeat('!', 300000) || 'a')::ltxtquery").await, "54001");
}

#[tokio::test]
async fn a_btree_finds_the_ancestors_of_a_long_path_with_few_keys() {
    let world = World::new().await;
    let mut client = world.client().await;
    // The rows from 1000 on lie between the ancestors.
    let tables = "CREATE EXTENSION ltree;
        CREATE TABLE plain (id int, path ltree PRIMARY KEY);
        INSERT INTO plain SELECT n, rtrim(repeat('b.', n), '.')::ltree FROM unnest('{0,1,63,64,65,500}'::int[]) n;
        INSERT INTO plain SELECT id + 1000, path || 'a'::ltree FROM plain;
        CREATE TABLE second (id int PRIMARY KEY, path ltree, tenant int DEFAULT 1);
        CREATE INDEX ON second (tenant, path DESC);
        INSERT INTO second TABLE plain";
    client.rows(tables).await;
    client.rows("SET enable_seqscan = off").await;
    for (labels, expected) in [(63, "0 1 63"), (64, "0 1 63 64"), (60_000, "0 1 63 64 65 500")] {
        let path = format!("'{}'::ltree", vec!["b"; labels].join("."));
        for from in ["plain WHERE", "second WHERE tenant IN (1, 2) AND"] {
            for operand in [&path, &format!("(SELECT {path})")] {
                let sql =
                    format!("SELECT string_agg(id::text, ' ' ORDER BY id) FROM {from} path @> {operand}");
                assert_eq!(client.one(&sql).await, expected, "{labels} {from}");
                // With a constant, the plan shows the keys.
                let plan = client.run(&format!("EXPLAIN {sql}")).await;
                assert!(plan.contains("path = ANY") && plan.len() < 1 << 20, "{labels} {from}");
            }
        }
    }
}
