//! The DDL of the workload. Each change first removes what an earlier one of its kind may have left.

use base::env::Rng;

use super::table::{PAIRS, Table};

const INDEXES: [&str; 8] = [
    "(keeper)",
    "(u) INCLUDE (n)",
    "((n % 3), u DESC) WHERE n % 2 = 0",
    "(n) USING HASH",
    "USING hash (n)",
    "USING gin ((ARRAY[u, n]))",
    "USING gist (int8range(n, n + 1))",
    "USING brin (n)",
];
const COLUMNS: [&str; 3] =
    ["uuid NOT NULL DEFAULT gen_random_uuid()", "bigserial", "bigint GENERATED ALWAYS AS (k * 2) STORED"];

fn one_of<'a>(all: &[&'a str], rng: &Rng) -> &'a str {
    all[rng.below(all.len() as u64) as usize]
}

/// Makes the unique index anew.
pub fn unique_index(table: &Table) -> Vec<String> {
    let (name, key) = (table.name, table.unique_key());
    vec![format!("DROP INDEX IF EXISTS {name}_u"), format!("CREATE UNIQUE INDEX {name}_u ON {name} ({key})")]
}

fn other_index(name: &str, how: &str, rng: &Rng) -> Vec<String> {
    let create = format!("CREATE {how} {name}_other ON {name} {}", one_of(&INDEXES, rng));
    vec![format!("DROP INDEX IF EXISTS {name}_other"), create]
}

fn retype(name: &str, column: &str, rng: &Rng) -> String {
    // A conversion always rewrites the table. Only a plain cast is finished without its session (S12).
    let conversion = one_of(&[" + 0", " + 0", ""], rng);
    format!(
        "ALTER TABLE {name} ALTER COLUMN {column} TYPE {} USING {column}{conversion}",
        one_of(&["int", "bigint"], rng)
    )
}

/// Changes the type of the unique column or of the key, which a partitioned table does not allow.
pub fn change_of_type(table: &Table, rng: &Rng) -> String {
    retype(table.name, if table.is_partitioned || rng.below(3) == 0 { "u" } else { "k" }, rng)
}

fn constraint(table: &Table, rng: &Rng) -> String {
    let (name, key) = (table.name, table.unique_key());
    let rule = match rng.below(7) {
        0 => "CHECK (n >= 0)".to_owned(),
        1 => format!("UNIQUE ({key})"),
        2 => format!("UNIQUE ({key}) DEFERRABLE"),
        3 => format!("UNIQUE NULLS NOT DISTINCT ({key})"),
        4 if !table.is_partitioned => "EXCLUDE (u WITH =)".to_owned(),
        _ => "FOREIGN KEY (keeper) REFERENCES keepers ON DELETE CASCADE".to_owned(),
    };
    format!("ALTER TABLE {name} DROP CONSTRAINT IF EXISTS {name}_rule, ADD CONSTRAINT {name}_rule {rule}")
}

/// A random change that may be part of a block.
pub fn any(table: &Table, rng: &Rng) -> Vec<String> {
    let name = table.name;
    let drop_key = format!("ALTER TABLE {name} DROP CONSTRAINT IF EXISTS {name}_pkey");
    vec![match rng.below(18) {
        0 => return unique_index(table),
        1..4 => return other_index(name, "INDEX", rng),
        4..8 => constraint(table, rng),
        8 => format!("ALTER TABLE {name} ALTER COLUMN n DROP NOT NULL, ALTER COLUMN n SET NOT NULL"),
        9 | 10 => change_of_type(table, rng),
        11 => retype("keepers", "k", rng),
        12 | 13 => {
            format!(
                "ALTER TABLE {name} DROP COLUMN IF EXISTS extra, ADD COLUMN extra {}",
                one_of(&COLUMNS, rng)
            )
        }
        14 => drop_key,
        15 | 16 => format!("{drop_key}, ADD PRIMARY KEY (k)"),
        // One message is one transaction, so the partition is never missing.
        _ if table.is_partitioned => format!(
            "ALTER TABLE {name} DETACH PARTITION {name}_low; \
             ALTER TABLE {name} ATTACH PARTITION {name}_low FOR VALUES FROM (0) TO ({PAIRS})"
        ),
        _ => format!("REINDEX INDEX {name}_pkey"),
    }]
}

/// A random change whose statements are transactions of their own.
pub fn any_alone(table: &Table, rng: &Rng) -> Vec<String> {
    let name = table.name;
    match rng.below(10) {
        0 => vec![format!("REINDEX {} {name}", one_of(&["TABLE", "TABLE CONCURRENTLY"], rng))],
        1 if !table.is_partitioned => other_index(name, "INDEX CONCURRENTLY", rng),
        // From now on each job has a reservation.
        2 => vec![
            format!("ALTER TABLE {name} CONFIGURE ZONE USING num_replicas = 3"),
            change_of_type(table, rng),
        ],
        _ => any(table, rng),
    }
}

/// Leaves its number in a new column, in the name of an index on it, and in `migrations`.
pub fn migration(table: &Table, number: usize) -> [String; 4] {
    let name = table.name;
    [
        format!("ALTER TABLE {name} DROP COLUMN stamp"),
        format!("ALTER TABLE {name} ADD COLUMN stamp int NOT NULL DEFAULT {number} + (random() * 0)::int"),
        format!("CREATE INDEX {name}_stamp_{number} ON {name} (stamp)"),
        format!(
            "INSERT INTO migrations VALUES ('{name}', {number}) ON CONFLICT (name) DO UPDATE SET number = {number}"
        ),
    ]
}
