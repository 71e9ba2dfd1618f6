//! What the catalog of either server says about its tables. All names are quoted for SQL.

use std::collections::BTreeSet;

use anyhow::Result;

use crate::server::Server;

/// The relations of users as `c`, with their schemas as `n`. Those of pg_cron are not among them, because the receiver
/// of a stream would run the jobs too. More conditions may follow.
pub(crate) const RELATIONS: &str = "pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
    WHERE left(n.nspname, 3) <> 'pg_' AND n.nspname <> 'information_schema' \
    AND (n.nspname <> 'cron' OR c.oid NOT IN (SELECT objid FROM pg_depend JOIN pg_extension e ON e.oid = refobjid \
    WHERE extname = 'pg_cron' AND deptype = 'e' AND classid = 'pg_class'::regclass))";
/// The database has pg_cron.
pub(crate) const HAS_CRON: &str = "true FROM pg_extension WHERE extname = 'pg_cron'";
/// The name of `c`.
pub(crate) const NAME: &str = "format('%I.%I', n.nspname, c.relname)";
/// A stream carries the rows of `c`.
pub(crate) const IS_STREAMED: &str = "c.relkind = 'r' AND c.relpersistence = 'p'";
/// The index `i` by which a stream names the rows of `c`. More conditions may follow.
pub(crate) const IDENTITY_INDEX: &str = "SELECT 1 FROM pg_index i WHERE i.indrelid = c.oid AND i.indimmediate \
    AND i.indisvalid AND (c.relreplident = 'd' AND i.indisprimary OR c.relreplident = 'i' AND i.indisreplident)";

/// A table or a partition that has rows of its own.
pub(crate) struct Table {
    pub name: String,
    pub is_unlogged: bool,
    /// Changes if the table is replaced, renamed or rewritten, or gets a column. No stream says what that does to its rows.
    pub storage: u32,
    columns: String,
    /// The columns that are not generated.
    written_columns: String,
}

/// Stands for the rows of a table, in any order.
#[derive(PartialEq, Eq)]
pub(crate) struct Checksum {
    pub rows: usize,
    sum: String,
}

impl Table {
    pub async fn all(server: &Server) -> Result<Vec<Table>> {
        let columns = "SELECT string_agg(quote_ident(a.attname), ', ' ORDER BY a.attnum) FROM pg_attribute a \
             WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped";
        let query = format!(
            "SELECT {NAME}, c.relpersistence, ({columns}), ({columns} AND a.attgenerated = ''), \
             concat_ws(' ', c.oid, c.relfilenode, c.relnatts) \
             FROM {RELATIONS} AND c.relkind = 'r' ORDER BY 1"
        );
        let rows = server.rows::<5>(&query).await?.into_iter();
        Ok(rows
            .map(|[name, persistence, columns, written_columns, storage]| Table {
                storage: crc32c::crc32c(format!("{name} {storage}").as_bytes()),
                name,
                is_unlogged: persistence == "u",
                columns,
                written_columns,
            })
            .collect())
    }

    /// The table as COPY names it.
    pub fn with_columns(&self) -> String {
        if self.written_columns.is_empty() {
            self.name.clone()
        } else {
            format!("{} ({})", self.name, self.written_columns)
        }
    }

    /// Reads the table in two servers at the same time. It waits for both, also if one fails.
    pub async fn checksums(&self, first: &Server, second: &Server) -> Result<(Checksum, Checksum)> {
        let (first, second) = tokio::join!(self.checksum(first), self.checksum(second));
        Ok((first?, second?))
    }

    async fn checksum(&self, server: &Server) -> Result<Checksum> {
        let hash = format!("md5(convert_to(ROW({})::text, 'UTF8'))", self.columns);
        let query = format!(
            "SELECT count(*), sum(('x' || left({hash}, 15))::bit(60)::bigint) FROM ONLY {}",
            self.name
        );
        let [rows, sum] = server.rows::<2>(&query).await?.pop().unwrap_or_default();
        Ok(Checksum { rows: rows.parse()?, sum })
    }
}

/// [`Table::storage`] of all tables.
pub(crate) async fn storages(server: &Server) -> Result<BTreeSet<u32>> {
    Ok(Table::all(server).await?.iter().map(|table| table.storage).collect())
}

/// The names of the relations `c` for which a condition holds.
pub(crate) async fn names(server: &Server, condition: &str) -> Result<Vec<String>> {
    server.column(&format!("SELECT {NAME} FROM {RELATIONS} AND {condition} ORDER BY 1")).await
}

/// The tables that would refuse UPDATE and DELETE while they are published.
pub(crate) async fn without_identity(server: &Server) -> Result<Vec<String>> {
    names(server, &format!("{IS_STREAMED} AND c.relreplident <> 'f' AND NOT EXISTS ({IDENTITY_INDEX})")).await
}
