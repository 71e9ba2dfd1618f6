//! Triggers with ENABLE ALWAYS or ENABLE REPLICA. They would fire for the rows of a stream, which carries their effects
//! too. So the target gets these modes only at the finish, and the source lacks them while it follows the target.

use anyhow::Result;

use crate::report::say;
use crate::server::{Server, sqlstate};
use crate::tables::{NAME, RELATIONS};

/// Whether a statement of a dump sets the mode of a trigger.
pub(crate) fn sets_mode(text: &str, words: &[&str]) -> bool {
    let modes = ["ENABLE", "DISABLE", "ALWAYS", "REPLICA"];
    modes.into_iter().any(|mode| {
        words.windows(2).any(|pair| pair == [mode, "TRIGGER"]) && text.contains(&format!(" {mode} TRIGGER "))
    })
}

/// Keeps the triggers from firing for a stream. For ordinary sessions nothing changes.
pub(crate) async fn silence(source: &Server) -> Result<()> {
    change(source, &statements(source, "WHEN 'A' THEN 'ENABLE' ELSE 'DISABLE'").await?).await
}

/// Undoes [`silence`], with the modes that the target has.
pub(crate) async fn restore(source: &Server, target: &Server) -> Result<()> {
    change(source, &statements(target, "WHEN 'A' THEN 'ENABLE ALWAYS' ELSE 'ENABLE REPLICA'").await?).await
}

/// An ALTER TABLE for each such trigger. `cases` choose its new mode by the present one.
async fn statements(server: &Server, cases: &str) -> Result<Vec<String>> {
    let query = format!(
        "SELECT format('ALTER TABLE ONLY %s %s TRIGGER %I', {NAME}, CASE t.tgenabled::text {cases} END, t.tgname) \
         FROM pg_trigger t, {RELATIONS} AND c.relkind = 'r' AND t.tgrelid = c.oid AND NOT t.tgisinternal \
         AND t.tgenabled::text IN ('A', 'R') ORDER BY 1"
    );
    server.column(&query).await
}

async fn change(source: &Server, statements: &[String]) -> Result<()> {
    for statement in statements {
        match source.run(statement).await {
            Ok(()) => say(&format!("in the source: {statement}")),
            // Only the target has this trigger.
            Err(error) if matches!(sqlstate(&error), "3F000" | "42P01" | "42704") => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
