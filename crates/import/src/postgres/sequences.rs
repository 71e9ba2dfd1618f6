//! [`Sequences`]: decides whether an import can go on after a failed `setval`.

use std::collections::BTreeSet;

use super::split::{Token, tokens};
use crate::source::Kind;

/// What the statements so far have said about sequences.
#[derive(Default)]
pub struct Sequences {
    /// The names of those that the script defines, without their schemas.
    defined: BTreeSet<String>,
    has_extension: bool,
}

impl Sequences {
    /// Notes `CREATE EXTENSION`, `CREATE SEQUENCE`, and the `SEQUENCE NAME` of an identity column.
    pub fn note(&mut self, sql: &str) {
        if !tokens(sql).next().is_some_and(|first| first.is_one_of(&["CREATE", "ALTER"])) {
            return;
        }
        let tokens: Vec<Token<'_>> = tokens(sql).collect();
        self.has_extension |= tokens.get(1).is_some_and(|noun| noun.is("EXTENSION"));
        if let Some(at) = tokens.iter().position(|token| token.is("SEQUENCE")) {
            // The longest way to a name is `IF NOT EXISTS schema . name`. A word too many only makes a setval needed.
            self.defined.extend(tokens[at + 1..].iter().take(6).map(Token::name));
        }
    }

    /// Without its position, a sequence would give the keys of the imported rows again. But pg_dump also sets the
    /// sequences of extensions, which are missing if Holdfast does not have the extension.
    pub fn kind_of_setval(&self, sql: &str) -> Kind {
        let literal = tokens(sql).find_map(|token| token.text.strip_prefix('\'')?.strip_suffix('\''));
        let name = literal.and_then(|name| tokens(name).last());
        let is_foreign = name.is_some_and(|name| !self.defined.contains(&name.name()));
        if self.has_extension && is_foreign { Kind::Optional } else { Kind::Needed }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_position_of_an_extension_may_fail() {
        let mut sequences = Sequences::default();
        let is_needed = |sequences: &Sequences, name: &str| {
            sequences.kind_of_setval(&format!("SELECT pg_catalog.setval('{name}', 1, false)")) == Kind::Needed
        };
        assert!(is_needed(&sequences, "topology.topology_id_seq"));
        sequences.note("CREATE EXTENSION IF NOT EXISTS postgis_topology WITH SCHEMA topology");
        sequences.note("CREATE SEQUENCE public.\"Bill_id_seq\" START WITH 1");
        sequences
            .note("ALTER TABLE t ALTER id ADD GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME other.old_seq)");
        assert!(!is_needed(&sequences, "topology.topology_id_seq"));
        assert!(is_needed(&sequences, "public.\"Bill_id_seq\""));
        assert!(is_needed(&sequences, "other.old_seq"));
    }
}
