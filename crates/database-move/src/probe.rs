//! [`Probe`]: prepares a statement in the source and in the trial database, and so tells whose fault an error is.
//!
//! A statement of a user travels only in the message Parse, which takes one statement and runs none. The session in
//! the source is read-only, and waits for no lock longer than a moment.

use anyhow::Result;

use crate::server::{Refusal, Server, literal};
use crate::stand_ins::{Draft, Variable, verb};

/// The most texts that one statement sends to the source.
const DRAFTS_MAX: usize = 200;
/// PostgreSQL looks up the names of these statements when it prepares them. Of others it checks only the syntax.
const ANALYSED: [&str; 11] = [
    "SELECT", "WITH", "INSERT", "UPDATE", "DELETE", "MERGE", "VALUES", "TABLE", "CALL", "EXPLAIN", "DECLARE",
];
/// The classes of errors that depend on constants or variables, which the source does not see.
const OF_CONSTANTS: [&str; 5] = ["22", "42702", "42725", "42P08", "42P18"];
/// Parts of the messages of rules that PostgreSQL has too, but checks only when a routine runs.
const SHARED_RULES: [&str; 5] =
    ["in a non-volatile function", "COPY to/from client", "SAVEPOINT in a", "COMMIT in a", "ROLLBACK in a"];
/// The errors with which the source declines to answer: no privilege, a lock, a timeout.
const DECLINED: [&str; 3] = ["42501", "55P03", "57014"];

/// What an error of Holdfast means for the move.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The statement works in the source.
    Breaks,
    /// It fails there too.
    BrokenBefore,
    /// The source cannot tell without running it.
    Doubtful,
}

/// What the source has said to a statement with stand-ins.
pub(crate) enum Answer {
    /// It has prepared this text.
    Prepared(String),
    Refused(Refusal),
    Declined,
}

pub(crate) struct Probe<'a> {
    pub source: Server,
    /// It is in the transaction of the trial, after the savepoint `attempt`.
    pub trial: &'a Server,
    search_path: String,
}

impl<'a> Probe<'a> {
    pub async fn open(source: &Server, trial: &'a Server) -> Result<Probe<'a>> {
        let source = Server::connect(&source.address).await?;
        let limits =
            "SET lock_timeout = '1s'; SET statement_timeout = '30s'; SET default_transaction_read_only = on";
        source.run(&format!("{limits}; SET row_security = on; SET check_function_bodies = on")).await?;
        // The settings of the database are not committed, so the session lacks them.
        trial
            .run("SET LOCAL compatibility = 'postgresql-18'; SET LOCAL row_security = on; SAVEPOINT attempt")
            .await?;
        Ok(Probe { source, trial, search_path: String::new() })
    }

    /// Sets the path of the next statements. The catalog comes first, so that no user can replace an operator in the
    /// queries of this program and its driver.
    pub async fn use_search_path(&mut self, path: &str) -> Result<()> {
        let set = format!(
            "SELECT pg_catalog.set_config('search_path', {}, true)",
            literal(&format!("pg_catalog, {path}"))
        );
        if set != self.search_path {
            self.trial.run(&format!("{set}; RELEASE attempt; SAVEPOINT attempt")).await?;
            self.search_path = set;
        }
        Ok(())
    }

    /// Why Holdfast cannot prepare a statement, if it cannot.
    pub async fn prepare_in_trial(&self, statement: &str) -> Result<Option<Refusal>> {
        self.in_trial(self.trial.prepare(statement)).await.map(|prepared| prepared.err())
    }

    /// Does something that Holdfast may refuse. The transaction goes on then.
    pub async fn in_trial<T>(&self, work: impl Future<Output = Result<T>>) -> Result<Result<T, Refusal>> {
        match work.await {
            Ok(done) => Ok(Ok(done)),
            Err(error) => {
                let Some(refusal) = Refusal::of(&error).filter(|refusal| !refusal.is_passing()) else {
                    return Err(error);
                };
                self.trial.run("ROLLBACK TO attempt").await?;
                Ok(Err(refusal))
            }
        }
    }

    /// Does something in the source with the search path, in a transaction of its own.
    pub async fn in_source<T>(&self, work: impl Future<Output = Result<T>>) -> Result<Result<T, Refusal>> {
        self.source.run(&format!("BEGIN; {}", self.search_path)).await?;
        let done = match work.await {
            Ok(done) => Ok(done),
            Err(error) => Err(Refusal::of(&error).ok_or(error)?),
        };
        self.source.run("ROLLBACK").await?;
        Ok(done)
    }

    pub async fn prepare_in_source(&self, statement: &str, variables: &[Variable]) -> Result<Answer> {
        let Some(mut draft) = Draft::of(statement, variables) else { return Ok(Answer::Declined) };
        for _ in 0..DRAFTS_MAX {
            let refusal = self.in_source(self.source.prepare(&draft.text)).await?.err();
            if refusal.as_ref().is_some_and(|refusal| DECLINED.contains(&refusal.code.as_str())) {
                break;
            }
            if !draft.mend(refusal.as_ref()) {
                return Ok(refusal.map_or(Answer::Prepared(draft.text), Answer::Refused));
            }
        }
        Ok(Answer::Declined)
    }

    /// Judges the error that Holdfast has for a statement, from the answer of the source.
    pub async fn judge(&self, error: &Refusal, statement: &str, answer: &Answer) -> Result<Verdict> {
        let has_object = self.source_has_object(error).await?;
        if has_object == Some(false) {
            return Ok(Verdict::BrokenBefore);
        }
        let is_shared_rule = SHARED_RULES.iter().any(|rule| error.message.contains(rule));
        let is_gap = has_object == Some(true) || error.code == "0A000" && !is_shared_rule;
        let breaks = match answer {
            Answer::Prepared(_) if ANALYSED.contains(&verb(statement).as_str()) => {
                !is_shared_rule && !OF_CONSTANTS.iter().any(|class| error.code.starts_with(class))
            }
            Answer::Prepared(_) => is_gap || error.code == "42601",
            // Holdfast has found the table, so it is a temporary or a transition table.
            Answer::Refused(refusal) if refusal.code == "42P01" && error.code != "42P01" => {
                is_gap || self.is_function_of_source(error).await?
            }
            Answer::Refused(_) => return Ok(Verdict::BrokenBefore),
            Answer::Declined => false,
        };
        Ok(if breaks { Verdict::Breaks } else { Verdict::Doubtful })
    }

    /// If an error names a missing table, type or setting: whether the source has it.
    pub async fn source_has_object(&self, error: &Refusal) -> Result<Option<bool>> {
        let [kind, name, _] = error.message.split('"').collect::<Vec<&str>>()[..] else { return Ok(None) };
        let quoted = literal(&format!("\"{}\"", name.replace('.', "\".\"")));
        let lookup = match (error.code.as_str(), kind) {
            ("42P01", "relation ") => format!("to_regclass({quoted})"),
            ("42704", "type ") => format!("to_regtype({quoted})"),
            ("42704", "unrecognized configuration parameter ") => {
                format!("current_setting({}, true)", literal(name))
            }
            _ => return Ok(None),
        };
        let condition = format!("pg_catalog.{lookup} IS NOT NULL");
        Ok(self.in_source(self.source.holds(&condition)).await?.ok())
    }

    /// Whether an error is about a function whose name only the source knows.
    async fn is_function_of_source(&self, error: &Refusal) -> Result<bool> {
        let call = error.message.strip_prefix("function ").and_then(|rest| rest.split_once('('));
        let Some(name) = call.and_then(|(name, _)| name.rsplit('.').next()) else { return Ok(false) };
        let exists = format!("true FROM pg_catalog.pg_proc WHERE proname = {}::name LIMIT 1", literal(name));
        Ok(self.source.holds(&exists).await? && !self.trial.holds(&exists).await?)
    }
}
