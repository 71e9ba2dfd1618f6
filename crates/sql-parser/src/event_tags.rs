//! The command tags for which event triggers fire. Objects of the whole cluster and event triggers themselves have none.

use catalog::AuxiliaryKind;

use crate::ast::{CommentOn, GrantOn, ObjectKind, Statement};
use crate::{Parsed, StatementKind};

/// What can follow CREATE, ALTER or DROP. Tools list tags of statements that Holdfast lacks, so these count too.
const NOUNS: &str = "ACCESS METHOD,AGGREGATE,CAST,COLLATION,CONSTRAINT,CONVERSION,DEFAULT PRIVILEGES,DOMAIN,\
    EXTENSION,FOREIGN DATA WRAPPER,FOREIGN TABLE,FUNCTION,INDEX,LANGUAGE,LARGE OBJECT,MATERIALIZED VIEW,OPERATOR,\
    OPERATOR CLASS,OPERATOR FAMILY,OWNED,POLICY,PROCEDURE,PUBLICATION,ROUTINE,RULE,SCHEMA,SEQUENCE,SERVER,\
    STATISTICS,SUBSCRIPTION,TABLE,TABLE AS,TEXT SEARCH CONFIGURATION,TEXT SEARCH DICTIONARY,TEXT SEARCH PARSER,\
    TEXT SEARCH TEMPLATE,TRANSFORM,TRIGGER,TYPE,USER MAPPING,VIEW";

const OTHERS: &str =
    "COMMENT,GRANT,IMPORT FOREIGN SCHEMA,REFRESH MATERIALIZED VIEW,REINDEX,REVOKE,SECURITY LABEL,SELECT INTO";

/// Whether an event trigger can name this tag.
pub fn is_event_tag(tag: &str) -> bool {
    match tag.split_once(' ') {
        Some(("CREATE" | "ALTER" | "DROP", noun)) => NOUNS.split(',').any(|known| known == noun),
        _ => OTHERS.split(',').any(|known| known == tag),
    }
}

impl Parsed {
    /// The tag that event triggers see, if they fire for this statement.
    pub fn event_tag(&self) -> Option<&'static str> {
        let tag = match self.kind() {
            kind @ (StatementKind::Ddl(_) | StatementKind::Utility(crate::Utility::Reindex)) => {
                kind.command_tag()
            }
            _ => return None,
        };
        match &*self.statement {
            Statement::Query(_) => Some("SELECT INTO"),
            Statement::CreateTableAs(_) => Some("CREATE TABLE AS"),
            Statement::CreateMaterializedView(_) => Some("CREATE MATERIALIZED VIEW"),
            Statement::Comment {
                on: CommentOn::Object(ObjectKind::Database | ObjectKind::Role, _), ..
            } => None,
            Statement::Grant(grant)
                if matches!(grant.on, GrantOn::Named(catalog::access::ObjectKind::Database, _)) =>
            {
                None
            }
            Statement::Auxiliary(it) if it.object.kind == AuxiliaryKind::EventTrigger => None,
            _ => is_event_tag(tag).then_some(tag),
        }
    }

    /// The statement with which a session fires the event triggers of its login.
    pub fn login_triggers() -> Parsed {
        const TEXT: &str = "LOGIN";
        Parsed::new(Statement::LoginTriggers, TEXT.into(), 0, TEXT.len(), 0)
    }
}
