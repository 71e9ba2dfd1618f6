//! [`Dump`]: the definition of the source, from the real `pg_dump` and `pg_dumpall`.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use import::{Splitter, Statement};
use tokio::process::Command;

use crate::address::{Recipient, setting};
use crate::report::warn;
use crate::server::{Server, identifier, literal};
use crate::triggers;

/// The settings of PostgreSQL's server that change the results of an application. No dump has them.
const SERVER_SETTINGS: &str = "SELECT name, setting FROM pg_catalog.pg_settings WHERE setting <> boot_val \
    AND source IN ('configuration file', 'command line', 'environment variable', 'global') \
    AND name IN ('TimeZone', 'DateStyle', 'IntervalStyle', 'bytea_output', 'extra_float_digits', 'search_path', \
    'default_text_search_config', 'default_transaction_isolation')";

/// Statements for the target, by the time at which they run.
#[derive(Default)]
pub(crate) struct Dump {
    pub create_database: String,
    /// The owner, the settings and the privileges of the database.
    pub database: Vec<String>,
    pub schema: Vec<String>,
    /// Constraints that are NOT VALID, which would refuse old rows; the comments on all constraints; the modes of triggers.
    pub after_rows: Vec<String>,
}

impl Dump {
    /// `name` is that of the target database.
    pub async fn of(source: &Server, pg_bin: Option<&Path>, name: &str) -> Result<Dump> {
        let arguments =
            ["--schema-only", "--create", "--no-publications", "--no-subscriptions", "--no-tablespaces"];
        let statements = run(source, pg_bin, "pg_dump", &arguments).await?;
        let old = format!(" DATABASE {}", source.value("SELECT quote_ident(current_database())").await?);
        let new = format!(" DATABASE {}", identifier(name));
        let encoding = format!("ENCODING = '{}'", source.value("SHOW server_encoding").await?);
        let mut dump = Dump { database: server_settings(source, name).await?, ..Dump::default() };
        for statement in &statements {
            let (text, words) = (&statement.text, statement.words());
            let renamed = || -> Result<String> {
                // A newer pg_dump has more keywords to quote.
                let quoted = format!(" DATABASE {}", identifier(source.address.database()));
                let found = [&old, &quoted].into_iter().find(|form| text.contains(form.as_str()));
                Ok(text.replacen(found.context("pg_dump has named another database")?.as_str(), &new, 1))
            };
            let is_on_database = words.windows(2).any(|pair| matches!(pair, ["ON" | "IN", "DATABASE"]));
            match words[..] {
                ["CREATE", "DATABASE", ..] => {
                    dump.create_database = renamed()?.replace(&encoding, "ENCODING = 'UTF8'")
                }
                ["ALTER", "DATABASE", ..] | ["COMMENT", "ON", "DATABASE", ..] => {
                    dump.database.push(renamed()?)
                }
                ["GRANT" | "REVOKE", ..] | ["ALTER", "ROLE", ..] if is_on_database => {
                    dump.database.push(renamed()?)
                }
                ["ALTER", "TABLE" | "DOMAIN", .., "NOT", "VALID"] | ["COMMENT", "ON", "CONSTRAINT", ..] => {
                    dump.after_rows.push(text.clone())
                }
                ["ALTER", "TABLE", ..] if triggers::sets_mode(text, &words) => {
                    dump.after_rows.push(text.clone())
                }
                _ => dump.schema.push(text.clone()),
            }
        }
        ensure!(!dump.create_database.is_empty(), "the output of pg_dump lacks CREATE DATABASE");
        dump.database.push(format!("ALTER{new} SET compatibility = 'postgresql-18'"));
        Ok(dump)
    }

    /// Changes with the schema, but not with what the move itself does to it, nor with the order of the dump.
    pub fn checksum(&self) -> u32 {
        let is_identity =
            |text: &str| text.starts_with("ALTER TABLE ") && text.contains(" REPLICA IDENTITY ");
        let all = self.schema.iter().chain(&self.after_rows);
        let definitions = all.filter(|text| !text.starts_with("SET ") && !is_identity(text));
        definitions.fold(0u32, |sum, text| sum.wrapping_add(crc32c::crc32c(text.as_bytes())))
    }
}

/// The statements that create all roles of the source's server.
pub(crate) async fn roles(source: &Server, pg_bin: Option<&Path>) -> Result<Vec<String>> {
    // pg_dumpall reads a name with `=`, or one that looks like a URL, as a connection string. So it gets a real one.
    let database = setting("dbname", source.address.database());
    let mut arguments = vec!["--roles-only", "--database", &database];
    if !source.holds("has_table_privilege('pg_authid', 'SELECT')").await? {
        warn("the user of --source may not read passwords: set those of the roles in the target yourself");
        arguments.push("--no-role-passwords");
    }
    let statements = run(source, pg_bin, "pg_dumpall", &arguments).await?;
    Ok(statements.into_iter().map(|statement| statement.text).collect())
}

/// Statements that give a database the [`SERVER_SETTINGS`].
async fn server_settings(source: &Server, database: &str) -> Result<Vec<String>> {
    let session = Server::connect_as_application(&source.address).await?;
    let mut statements = Vec::new();
    for [name, value] in session.rows::<2>(SERVER_SETTINGS).await? {
        // The path is a list of names, and not one text.
        let items: Vec<String> = match name.as_str() {
            "search_path" => value.split(',').map(|schema| literal(&unquoted(schema.trim()))).collect(),
            _ => vec![literal(&value)],
        };
        statements.push(format!(
            "ALTER DATABASE {} SET {name} TO {}",
            identifier(database),
            items.join(", ")
        ));
    }
    Ok(statements)
}

fn unquoted(name: &str) -> String {
    match name.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(inner) => inner.replace("\"\"", "\""),
        None => name.to_ascii_lowercase(),
    }
}

/// The SQL that a program prints, without the commands for psql.
async fn run(
    source: &Server,
    pg_bin: Option<&Path>,
    name: &str,
    arguments: &[&str],
) -> Result<Vec<Statement>> {
    let version = source.version;
    let packaged =
        [format!("/usr/lib/postgresql/{version}/bin/{name}"), format!("/usr/pgsql-{version}/bin/{name}")];
    let program = match pg_bin {
        Some(directory) => directory.join(name),
        None => packaged
            .into_iter()
            .map(PathBuf::from)
            .find(|path| path.exists())
            .unwrap_or_else(|| PathBuf::from(name)),
    };
    let advice = format!("Install {name} {version} or later, or name its directory with --pg-bin");
    let mut command = Command::new(&program);
    command.args(arguments).args([
        "--no-password",
        "--encoding=UTF8",
        "--lock-wait-timeout=60000",
        "--dbname",
    ]);
    command.arg(source.address.connection_string(Recipient::Program)?);
    command.envs(source.address.password().map(|password| ("PGPASSWORD", password)));
    if source.is_untracked {
        let options = std::env::var("PGOPTIONS").unwrap_or_default();
        command.env("PGOPTIONS", format!("{options} -c pg_stat_statements.track=none"));
    }
    let output =
        command.output().await.with_context(|| format!("cannot run {}. {advice}", program.display()))?;
    let complaint = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    if !output.status.success() {
        let advice = if complaint.contains("version") { advice.as_str() } else { "" };
        bail!("{name} has failed: {complaint}. {advice}");
    }
    complaint.lines().for_each(warn);
    let script = String::from_utf8(output.stdout).with_context(|| format!("{name} has not written UTF-8"))?;
    let (mut splitter, mut statements) = (Splitter::default(), Vec::<Statement>::new());
    for (at, line) in script.split_inclusive('\n').enumerate() {
        statements.extend(splitter.push(line, at + 1));
    }
    ensure!(splitter.is_empty(), "the output of {name} ends inside of a statement");
    statements.retain(|statement| !statement.text.starts_with('\\'));
    Ok(statements)
}
