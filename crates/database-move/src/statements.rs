//! Prepares the statements of the source's pg_stat_statements in the trial database. None of them runs.

use anyhow::Result;

use crate::probe::{Answer, Probe, Verdict};
use crate::report::{Problems, counted, say, shown, warn};
use crate::server::{Refusal, identifier, literal};
use crate::stand_ins::{verb, words};

/// As many as pg_stat_statements keeps by default. Those with the most calls come first.
const STATEMENTS_MAX: usize = 5000;
const STATEMENT_CHARS_MAX: usize = 20_000;
/// Such a statement has probably run for the last time.
const DEFINITIONS: [&str; 7] = ["CREATE", "ALTER", "DROP", "GRANT", "REVOKE", "COMMENT", "SECURITY"];

const SCHEMA: &str =
    "SELECT extnamespace::regnamespace FROM pg_extension WHERE extname = 'pg_stat_statements'";
/// The search path that the role of the statement `s` has in this database.
const PATH_OF_ROLE: &str = "SELECT substr(c, 13) FROM pg_db_role_setting, unnest(setconfig) c \
    WHERE setrole = s.userid AND setdatabase IN (0, s.dbid) AND starts_with(c, 'search_path=') \
    ORDER BY setdatabase DESC LIMIT 1";

/// `search_path` is that of the source's database.
pub(crate) async fn check(probe: &mut Probe<'_>, search_path: &str, problems: &mut Problems) -> Result<()> {
    let Some((rows, all)) = read(probe).await? else { return Ok(()) };
    say(&format!("preparing {} of pg_stat_statements", counted(rows.len(), "statement")));
    let mut unprepared = 0;
    for [id, calls, role, own_path, statement] in &rows {
        let path = if own_path.is_empty() { search_path } else { own_path.as_str() };
        probe.use_search_path(&path.replace("\"$user\"", &identifier(role))).await?;
        let error = match outcome(probe, statement).await? {
            Outcome::Works => continue,
            Outcome::Unknown => {
                unprepared += 1;
                continue;
            }
            Outcome::Fails(error) => error,
        };
        let text =
            format!("Holdfast cannot prepare {} (queryid {id}, calls {calls}): {error}", shown(statement));
        // Those who read PostgreSQL's own tables are mostly its tools, such as pg_dump and monitors.
        let is_of_tool = words(statement).any(|word| word.starts_with("pg_"));
        if is_of_tool || DEFINITIONS.contains(&verb(statement).as_str()) {
            warn(&text);
        } else {
            problems.add_refusal(&text);
        }
    }
    if unprepared > 0 {
        let statements = counted(unprepared, "statement");
        warn(&format!(
            "neither server can prepare {statements} of pg_stat_statements, for example for lack of a temporary table"
        ));
    }
    if all > rows.len() {
        warn(&format!(
            "left out {} of pg_stat_statements: the check takes the {STATEMENTS_MAX} most frequent ones of up to \
             {STATEMENT_CHARS_MAX} characters, if the user of --source may read them",
            counted(all - rows.len(), "statement")
        ));
    }
    Ok(())
}

/// The statements to prepare, and the number of all statements that clients have sent to the database.
async fn read(probe: &Probe<'_>) -> Result<Option<(Vec<[String; 5]>, usize)>> {
    let source = &probe.source;
    let unchecked = "the statements of the application were not checked";
    let schema = source.value(SCHEMA).await?;
    if schema.is_empty() {
        warn(&format!("{unchecked}: the source's database lacks the extension pg_stat_statements"));
        return Ok(None);
    }
    // Older versions of the extension lack the column `toplevel`.
    let from = format!(
        "FROM {schema}.pg_stat_statements s WHERE s.dbid = (SELECT oid FROM pg_database WHERE datname = current_database()) \
         AND to_jsonb(s) ->> 'toplevel' IS DISTINCT FROM 'false'"
    );
    let query = format!(
        "SELECT s.queryid, s.calls, pg_get_userbyid(s.userid), ({PATH_OF_ROLE}), s.query {from} \
         AND s.queryid IS NOT NULL AND length(s.query) <= {STATEMENT_CHARS_MAX} ORDER BY s.calls DESC, 1 LIMIT {STATEMENTS_MAX}"
    );
    // The count comes first, because the application may add statements meanwhile.
    let read = async {
        let all = source.value(&format!("SELECT count(*) {from}")).await?.parse::<usize>()?;
        anyhow::Ok((source.rows::<5>(&query).await?, all))
    };
    match read.await {
        Ok(read) => Ok(Some(read)),
        Err(error) => {
            warn(&format!("{unchecked}: {}", Refusal::of(&error).ok_or(error)?));
            Ok(None)
        }
    }
}

enum Outcome {
    Works,
    /// The source can prepare it, and Holdfast cannot.
    Fails(Refusal),
    Unknown,
}

async fn outcome(probe: &Probe<'_>, statement: &str) -> Result<Outcome> {
    if let Some(error) = unknown_setting(probe, statement).await? {
        return Ok(Outcome::Fails(error));
    }
    // Most statements end here, and cost the source nothing.
    let Some(first_error) = probe.prepare_in_trial(statement).await? else { return Ok(Outcome::Works) };
    let answer = probe.prepare_in_source(statement, &[]).await?;
    let Answer::Prepared(text) = &answer else { return Ok(Outcome::Unknown) };
    let Some(error) = probe.prepare_in_trial(text).await? else { return Ok(Outcome::Works) };
    // A statement without parameters is complete, so an error of its stand-ins says nothing.
    let error = if statement.contains("$1") { error } else { first_error };
    Ok(match probe.judge(&error, statement, &answer).await? {
        Verdict::Breaks => Outcome::Fails(error),
        // Such as the CREATE of a table that exists by now.
        _ if DEFINITIONS.contains(&verb(statement).as_str()) => Outcome::Works,
        Verdict::BrokenBefore | Verdict::Doubtful => Outcome::Unknown,
    })
}

/// The error of a SET, RESET or SHOW whose setting only the source has. Neither server looks it up when it prepares.
async fn unknown_setting(probe: &Probe<'_>, statement: &str) -> Result<Option<Refusal>> {
    let is_scope = |word: &&str| ["session", "local"].iter().any(|scope| word.eq_ignore_ascii_case(scope));
    let name = match verb(statement).as_str() {
        "SET" | "RESET" | "SHOW" => words(statement).skip(1).find(|word| !is_scope(word)),
        _ => None,
    };
    let Some(name) = name else { return Ok(None) };
    let query = format!("SELECT pg_catalog.current_setting({})", literal(name.trim_matches('"')));
    let Err(error) = probe.in_trial(probe.trial.run(&query)).await? else { return Ok(None) };
    Ok((probe.source_has_object(&error).await? == Some(true)).then_some(error))
}
