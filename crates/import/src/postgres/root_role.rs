//! [`RootRole`]: keeps an ordinary role `root` of a script from being merged into Holdfast's superuser.
//!
//! Only a script that has its roles shows this, such as one of `pg_dumpall`.

use anyhow::{Result, ensure};

use super::split::{Token, tokens};

/// What the statements so far have said about the role.
#[derive(Default)]
pub struct RootRole {
    is_ordinary: bool,
}

impl RootRole {
    /// Fails if the statement would give a member or an object to the superuser in place of an ordinary role.
    pub fn check(&mut self, sql: &str) -> Result<()> {
        if !tokens(sql).next().is_some_and(|first| first.is_one_of(&["CREATE", "ALTER", "GRANT"])) {
            return Ok(());
        }
        let tokens: Vec<Token<'_>> = tokens(sql).collect();
        let is_root = |token: &Token<'_>| token.name() == "root";
        let is_merge = match tokens.as_slice() {
            [grant, role, to, ..] if grant.is("GRANT") => is_root(role) && to.is("TO"),
            [verb, noun, role, options @ ..] if noun.is_one_of(&["ROLE", "USER"]) && is_root(role) => {
                let has = |word| options.iter().any(|option| option.is(word));
                if verb.is("CREATE") || has("SUPERUSER") || has("NOSUPERUSER") {
                    self.is_ordinary = !has("SUPERUSER");
                }
                false
            }
            [.., owner, to, role] => owner.is("OWNER") && to.is("TO") && is_root(role),
            _ => false,
        };
        ensure!(
            !(is_merge && self.is_ordinary),
            "root is an ordinary role in the script, but the superuser in Holdfast. Give it another name in the script"
        );
        Ok(())
    }
}
