//! [`Remote`]: what a subscriber asks of its publisher, apart from the stream of changes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use catalog::streams::Lsn;
use catalog::{DescriptorId, Snapshot, TableDescriptor};
use datum::error::sqlstate;
use datum::{Datum, Error, FormatSettings, Result, Type};
use exec::Node;
use sql_eval::deparse::quote_string;

use crate::client::{self, Connection, Row, SILENCE_MAX, violation};
use crate::records::Subscription;

/// How long a command may be silent that waits for other sessions of the publisher, or scans a table.
const WAIT_MAX: Duration = Duration::from_secs(30 * 60);
/// The same between the rows of a copy without a filter. It has its locks, and passes over dead rows only.
const ROW_WAIT_MAX: Duration = Duration::from_secs(5 * 60);

/// Values must come in a form that loses nothing, and a copy may take long.
const SETTINGS: [(&str, &str); 8] = [
    ("search_path", ""),
    ("DateStyle", "ISO"),
    ("IntervalStyle", "postgres"),
    ("extra_float_digits", "3"),
    ("standard_conforming_strings", "on"),
    ("statement_timeout", "0"),
    ("lock_timeout", "0"),
    ("idle_in_transaction_session_timeout", "0"),
];

/// The name of a table or sequence. It is the same on both sides.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TableName {
    pub schema: String,
    pub name: String,
}

/// A connection to a publisher. It is of no use after an error.
pub(crate) struct Remote(pub Connection);

/// A name in SQL and in the commands of replication, whatever the keywords of the server are.
pub(crate) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// `"a", "b"`
pub(crate) fn quoted_list<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    names.into_iter().map(|name| quoted(name)).collect::<Vec<String>>().join(", ")
}

/// Puts what has failed before the message of an error.
pub(crate) fn could_not(what: &str, mut error: Error) -> Error {
    error.fields_mut().message = format!("could not {what}: {}", error.fields().message);
    error
}

fn literals(texts: &[String]) -> String {
    texts.iter().map(|text| quote_string(text)).collect::<Vec<String>>().join(", ")
}

fn text(row: &[Option<String>], at: usize) -> String {
    row.get(at).cloned().flatten().unwrap_or_default()
}

impl TableName {
    pub fn of(catalog: &Snapshot, table: &TableDescriptor) -> TableName {
        let schema = catalog.schema_by_id(table.schema).map(|schema| schema.name.clone()).unwrap_or_default();
        TableName { schema, name: table.name.clone() }
    }

    fn in_row(row: &[Option<String>], at: usize) -> TableName {
        TableName { schema: text(row, at), name: text(row, at + 1) }
    }

    pub fn quoted(&self) -> String {
        format!("{}.{}", quoted(&self.schema), quoted(&self.name))
    }

    /// The table of this name here, if there is one. 42809 if it is a view.
    pub fn find(&self, catalog: &Snapshot, database: DescriptorId) -> Result<Option<DescriptorId>> {
        let schema = catalog.schema(database, &self.schema).filter(|schema| schema.temporary.is_none());
        let Some(table) = schema.and_then(|schema| catalog.table(schema.id, &self.name)) else {
            return Ok(None);
        };
        if table.kind != catalog::RelationKind::Table || table.materialized.is_some() {
            let message = format!("cannot use relation \"{self}\" as logical replication target");
            return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message));
        }
        Ok(Some(table.id))
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.schema, self.name)
    }
}

impl Remote {
    /// Logs in, by default with the name of the subscription's owner.
    pub async fn connect(node: &Node, catalog: &Snapshot, subscription: &Subscription) -> Result<Remote> {
        let owner =
            catalog.role_by_id(DescriptorId(subscription.owner)).map_or("", |role| role.name.as_str());
        let set = |(name, value): &(&str, &str)| format!("pg_catalog.set_config('{name}', '{value}', false)");
        let settings = format!("SELECT {}", SETTINGS.iter().map(set).collect::<Vec<String>>().join(", "));
        let mut remote =
            Remote(client::connect(node, &subscription.connection, owner, &subscription.name).await?);
        remote.query(&settings, 0).await?;
        if remote.0.version >= 17 {
            remote.query("SET transaction_timeout = 0", 0).await?;
        }
        Ok(remote)
    }

    async fn query(&mut self, text: &str, width: usize) -> Result<Vec<Row>> {
        self.0.query(text, width, SILENCE_MAX).await
    }

    /// Those of these publications that do not exist.
    pub async fn missing_publications(&mut self, names: &[String]) -> Result<Vec<String>> {
        let query =
            format!("SELECT pubname FROM pg_catalog.pg_publication WHERE pubname IN ({})", literals(names));
        let found: Vec<String> = self.query(&query, 1).await?.iter().map(|row| text(row, 0)).collect();
        Ok(names.iter().filter(|name| !found.contains(name)).cloned().collect())
    }

    /// The tables of publications.
    pub async fn tables(&mut self, publications: &[String]) -> Result<Vec<TableName>> {
        let query = format!(
            "SELECT DISTINCT schemaname, tablename FROM pg_catalog.pg_publication_tables WHERE pubname IN ({})",
            literals(publications)
        );
        let all: BTreeSet<TableName> =
            self.query(&query, 2).await?.iter().map(|row| TableName::in_row(row, 0)).collect();
        let mut parents: BTreeMap<TableName, TableName> = BTreeMap::new();
        if publications.len() > 1 {
            let query = "SELECT cn.nspname, c.relname, pn.nspname, p.relname FROM pg_catalog.pg_inherits i \
                 JOIN pg_catalog.pg_class c ON c.oid = i.inhrelid JOIN pg_catalog.pg_namespace cn ON cn.oid = c.relnamespace \
                 JOIN pg_catalog.pg_class p ON p.oid = i.inhparent JOIN pg_catalog.pg_namespace pn ON pn.oid = p.relnamespace \
                 WHERE p.relkind = 'p'";
            let rows = self.query(query, 4).await?;
            parents.extend(rows.iter().map(|row| (TableName::in_row(row, 0), TableName::in_row(row, 2))));
        }
        // One publication may have a partition, and another one its root. Then all its rows come as those of the root.
        const DEPTH_MAX: usize = 100;
        let is_covered = |table: &TableName| {
            let ancestors = std::iter::successors(parents.get(table), |above| parents.get(*above));
            ancestors.take(DEPTH_MAX).any(|above| all.contains(above))
        };
        Ok(all.iter().filter(|table| !is_covered(table)).cloned().collect())
    }

    /// Whether the publisher takes the option `origin`. Holdfast does, although it calls itself version 15.
    pub async fn filters_origins(&mut self) -> Result<bool> {
        let rows = self.query("SELECT pg_catalog.version()", 1).await?;
        Ok(self.0.version >= 16 || rows.iter().any(|row| text(row, 0).contains("(Holdfast ")))
    }

    /// Whether the publisher can mark a slot for its standbys. The slots of Holdfast outlive a failover without a mark.
    pub fn has_failover(&self) -> bool {
        self.0.version >= 17
    }

    pub async fn set_failover(&mut self, slot: &str, failover: bool) -> Result<()> {
        let command = format!("ALTER_REPLICATION_SLOT {} (FAILOVER {failover})", quoted(slot));
        let altered = self.query(&command, 0).await;
        altered.map(drop).map_err(|error| could_not(&format!("alter replication slot \"{slot}\""), error))
    }

    pub async fn create_slot(&mut self, slot: &str, failover: bool) -> Result<()> {
        let snapshot = match self.0.version {
            _ if failover && self.has_failover() => "(FAILOVER, SNAPSHOT 'nothing')",
            15.. => "(SNAPSHOT 'nothing')",
            _ => "NOEXPORT_SNAPSHOT",
        };
        let command = format!("CREATE_REPLICATION_SLOT {} LOGICAL pgoutput {snapshot}", quoted(slot));
        let created = self.0.query(&command, 0, WAIT_MAX).await;
        created.map(drop).map_err(|error| could_not(&format!("create replication slot \"{slot}\""), error))
    }

    /// It waits until nobody uses the slot.
    pub async fn drop_slot(&mut self, slot: &str) -> Result<()> {
        let command = format!("DROP_REPLICATION_SLOT {} WAIT", quoted(slot));
        let dropped = self.0.query(&command, 0, WAIT_MAX).await;
        dropped
            .map(drop)
            .map_err(|error| could_not(&format!("drop replication slot \"{slot}\" on publisher"), error))
    }

    /// Begins a transaction that sees exactly the commits below the position that it returns. For that it makes the slot
    /// `temporary`, which ends with the connection. `slot` is that of the stream, which must be older (U4).
    pub async fn begin_snapshot(&mut self, slot: &str, temporary: &str) -> Result<Lsn> {
        let query = format!(
            "SELECT 1 FROM pg_catalog.pg_replication_slots WHERE slot_name = {} AND confirmed_flush_lsn IS NOT NULL",
            quote_string(slot)
        );
        if self.query(&query, 1).await?.is_empty() {
            let message = format!("replication slot \"{slot}\" does not exist on the publisher");
            return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message));
        }
        self.query("BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ", 0).await?;
        let snapshot = if self.0.version >= 15 { "(SNAPSHOT 'use')" } else { "USE_SNAPSHOT" };
        let command =
            format!("CREATE_REPLICATION_SLOT {} TEMPORARY LOGICAL pgoutput {snapshot}", quoted(temporary));
        let rows = self.0.query(&command, 2, WAIT_MAX).await;
        let rows = rows.map_err(|error| could_not("create a replication slot for the first copy", error))?;
        self.query("SAVEPOINT without_locks", 0).await?;
        Lsn::parse(&rows.first().map(|row| text(row, 1)).unwrap_or_default())
    }

    /// Asks for the published rows of a table, which [`Remote::next_line`] then gives. Returns their columns, and
    /// how long to wait for each row.
    pub async fn begin_copy(
        &mut self,
        table: &TableName,
        publications: &[String],
    ) -> Result<(Vec<String>, Duration)> {
        let (schema, name) = (quote_string(&table.schema), quote_string(&table.name));
        // From version 18 on generated columns can be published, and the view below lists them only then.
        let stored_only = if (12..18).contains(&self.0.version) { " AND a.attgenerated = ''" } else { "" };
        let query = format!(
            "SELECT c.relkind, a.attname FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace \
             JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid WHERE n.nspname = {schema} AND c.relname = {name} \
             AND a.attnum > 0 AND NOT a.attisdropped{stored_only} ORDER BY a.attnum"
        );
        let described = self.query(&query, 2).await?;
        let only = if described.first().is_some_and(|row| text(row, 0) == "p") { "" } else { "ONLY " };
        let mut columns: Vec<String> = described.iter().map(|row| text(row, 1)).collect();

        let details = if self.0.version >= 15 { "attnames, rowfilter" } else { "NULL, NULL" };
        let query = format!(
            "SELECT {details} FROM pg_catalog.pg_publication_tables \
             WHERE schemaname = {schema} AND tablename = {name} AND pubname IN ({})",
            literals(publications)
        );
        let published = self.query(&query, 2).await?;
        let Some(first) = published.first() else {
            let message = format!("table \"{table}\" is in no publication of the subscription");
            let hint = "Run ALTER SUBSCRIPTION ... REFRESH PUBLICATION.";
            return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message).hint(hint));
        };
        if published.iter().any(|row| row[0] != first[0]) {
            let message =
                format!("cannot use different column lists for table \"{table}\" in different publications");
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        if let Some(list) = &first[0] {
            let list =
                datum::text::from_text(list, Type::Array(&Type::Text).into(), &FormatSettings::default())?;
            let listed: BTreeSet<&str> =
                list.as_array().iter().flat_map(|array| &array.items).filter_map(Datum::as_str).collect();
            columns.retain(|column| listed.contains(column.as_str()));
        }
        // A publication without a filter has all rows.
        let filters: Option<Vec<String>> =
            published.iter().map(|row| Some(format!("({})", row[1].as_ref()?))).collect();
        let filter = filters.map(|filters| format!(" WHERE {}", filters.join(" OR "))).unwrap_or_default();

        let copy = format!(
            "COPY (SELECT {} FROM {only}{}{filter}) TO STDOUT",
            quoted_list(&columns),
            table.quoted()
        );
        self.0.begin_query(&copy).await?;
        match self.0.receive_within(WAIT_MAX).await?.tag {
            b'H' => Ok((columns, if filter.is_empty() { ROW_WAIT_MAX } else { WAIT_MAX })),
            _ => Err(violation("an unexpected answer to COPY")),
        }
    }

    /// The next row in COPY's text format; `None` once the statement has succeeded.
    pub async fn next_line(&mut self, patience: Duration) -> Result<Option<Bytes>> {
        let message = self.0.receive_within(patience).await?;
        if message.tag == b'd' {
            return Ok(Some(message.body));
        }
        let end = [
            message.tag,
            self.0.receive_within(SILENCE_MAX).await?.tag,
            self.0.receive_within(SILENCE_MAX).await?.tag,
        ];
        if end == *b"cCZ" { Ok(None) } else { Err(violation("an unexpected end of COPY")) }
    }

    /// Whether a table that was just copied, or one of its partitions, has got another file since the snapshot.
    /// PostgreSQL then may show it as empty, and no change tells of its rows.
    ///
    /// This ends the copy of the table: its locks are released, and the snapshot stays.
    pub async fn was_rewritten(&mut self, table: &TableName) -> Result<bool> {
        // The catalog is read at the snapshot, but `regclass` and the function see the present.
        let query = format!(
            "WITH RECURSIVE tree (id) AS (SELECT {}::pg_catalog.regclass::pg_catalog.oid UNION \
             SELECT i.inhrelid FROM tree JOIN pg_catalog.pg_class p ON p.oid = tree.id AND p.relkind = 'p' \
             JOIN pg_catalog.pg_inherits i ON i.inhparent = p.oid) \
             SELECT 1 FROM tree LEFT JOIN pg_catalog.pg_class c ON c.oid = tree.id \
             WHERE c.oid IS NULL OR c.relkind = 'r' AND c.relfilenode IS DISTINCT FROM pg_catalog.pg_relation_filenode(c.oid) \
             LIMIT 1",
            quote_string(&table.quoted())
        );
        let was_rewritten = !self.query(&query, 1).await?.is_empty();
        self.query("ROLLBACK TO SAVEPOINT without_locks", 0).await?;
        Ok(was_rewritten)
    }

    pub async fn sequences(&mut self) -> Result<Vec<TableName>> {
        let query = "SELECT n.nspname, c.relname FROM pg_catalog.pg_class c \
             JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.relkind = 'S' ORDER BY 1, 2";
        Ok(self.query(query, 2).await?.iter().map(|row| TableName::in_row(row, 0)).collect())
    }

    /// `last_value` and `is_called`.
    pub async fn sequence_state(&mut self, sequence: &TableName) -> Result<(i64, bool)> {
        let query = format!("SELECT last_value, is_called FROM {}", sequence.quoted());
        let row = self.query(&query, 2).await?.pop().unwrap_or_default();
        let last = text(&row, 0).parse().map_err(|_| violation("an invalid value of a sequence"))?;
        Ok((last, text(&row, 1) == "t"))
    }
}
