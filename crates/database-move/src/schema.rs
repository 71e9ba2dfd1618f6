//! [`SchemaLoad`]: runs the statements of a dump in one transaction of the target (MV1), and reports each refused one.

use anyhow::Result;

use crate::dump::Dump;
use crate::report::{Problems, counted, say, shown, warn};
use crate::server::{Refusal, Server, literal, sqlstate};

/// No result of the application depends on these.
const DISPENSABLE: [&str; 3] = ["CREATE STATISTICS ", "ALTER STATISTICS ", "COMMENT ON "];
const STATEMENTS_FOR_EACH_REPORT: usize = 500;

/// The caller ends the transaction.
pub(crate) struct SchemaLoad<'a> {
    target: &'a Server,
    problems: &'a mut Problems,
    skips_refused: bool,
}

impl<'a> SchemaLoad<'a> {
    pub async fn begin(
        target: &'a Server,
        problems: &'a mut Problems,
        skips_refused: bool,
    ) -> Result<SchemaLoad<'a>> {
        target.run("BEGIN; SAVEPOINT attempt").await?;
        Ok(SchemaLoad { target, problems, skips_refused })
    }

    /// Creates all that comes before the rows, and tries the rest.
    pub async fn load(&mut self, roles: &[String], dump: &Dump) -> Result<()> {
        self.load_roles(roles).await?;
        self.run_all(&dump.schema).await?;
        self.run_all(&dump.database).await?;
        self.target.run("SAVEPOINT before_rows; SAVEPOINT attempt").await?;
        self.run_all(&dump.after_rows).await?;
        self.target.run("ROLLBACK TO before_rows; SAVEPOINT attempt").await
    }

    pub async fn run_all(&mut self, statements: &[String]) -> Result<()> {
        for (done, statement) in statements.iter().enumerate() {
            if done > 0 && done.is_multiple_of(STATEMENTS_FOR_EACH_REPORT) {
                say(&format!("ran {done} of {}", counted(statements.len(), "statement")));
            }
            if let Some(error) = self.attempt(statement).await? {
                self.report(statement, &error);
            }
        }
        Ok(())
    }

    /// Tries whether the nodes can log in to the source for replication.
    pub async fn try_stream(&mut self, connection: &str) -> Result<()> {
        // The warning that the publication does not exist is expected.
        let subscribe = format!(
            "SET LOCAL client_min_messages = error; CREATE SUBSCRIPTION holdfast_move_check CONNECTION {} \
             PUBLICATION holdfast_move_check WITH (enabled = false, create_slot = false, slot_name = NONE); \
             ROLLBACK TO attempt",
            literal(connection)
        );
        if let Some(error) = self.attempt(&subscribe).await? {
            self.problems.add(&format!(
                "Holdfast cannot subscribe to the source (see --stream-url): {}",
                error.root_cause()
            ));
        }
        Ok(())
    }

    /// Other databases may use a role that the target has already, so that keeps its password and its attributes.
    async fn load_roles(&mut self, statements: &[String]) -> Result<()> {
        let mut skipped: Vec<String> = Vec::new();
        for statement in statements {
            if skipped.iter().any(|start| statement.starts_with(start.as_str())) {
                continue;
            }
            let Some(error) = self.attempt(statement).await? else { continue };
            match statement.strip_prefix("CREATE ROLE ") {
                Some(role) if sqlstate(&error) == "42710" => {
                    say(&format!(
                        "role {role} exists in the target, and keeps its password, attributes and settings there"
                    ));
                    skipped.extend([format!("ALTER ROLE {role} "), format!("COMMENT ON ROLE {role} ")]);
                }
                _ if is_for_administrators(statement) => {
                    warn(&format!("left out {}: {}", shown(statement), error.root_cause()))
                }
                _ => self.report(statement, &error),
            }
        }
        Ok(())
    }

    /// Runs a statement. If the target refuses it, returns the reason, and the transaction goes on.
    async fn attempt(&self, statement: &str) -> Result<Option<anyhow::Error>> {
        let Err(error) = self.target.run(&format!("{statement}\n; RELEASE attempt; SAVEPOINT attempt")).await
        else {
            return Ok(None);
        };
        let is_passing = Refusal::of(&error).is_none_or(|refusal| refusal.is_passing());
        if is_passing && !error.root_cause().to_string().contains("the publisher") {
            return Err(error.context(format!("interrupted at {}; run the command again", shown(statement))));
        }
        self.target.run("ROLLBACK TO attempt").await?;
        Ok(Some(error))
    }

    fn report(&mut self, statement: &str, error: &anyhow::Error) {
        let text = format!("{}: {}", shown(statement), error.root_cause());
        // Such as those on the members of an extension that Holdfast lacks. A refused object has its own problem.
        let is_privilege_on_nothing = ["GRANT ", "REVOKE "].iter().any(|start| statement.starts_with(*start))
            && matches!(sqlstate(error), "42883" | "42P01");
        if self.skips_refused
            || is_privilege_on_nothing
            || DISPENSABLE.iter().any(|start| statement.starts_with(*start))
        {
            warn(&format!("left out {text}"));
        } else {
            self.problems.add(&format!("Holdfast refuses {text}"));
        }
    }
}

/// A membership in a predefined role, or the one that PostgreSQL 16 gives the creator of a role. Managed servers have both.
fn is_for_administrators(statement: &str) -> bool {
    statement.starts_with("GRANT pg_") || statement.contains(" WITH ADMIN OPTION, INHERIT FALSE, SET FALSE")
}
