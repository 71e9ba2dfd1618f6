//! CREATE, ALTER and DROP SUBSCRIPTION. The statements have only names and options, which the crate `subscriber` checks.

use std::fmt;

/// A statement about a subscription.
#[derive(Clone, Debug)]
pub struct SubscriptionChange {
    /// The subscription.
    pub name: String,
    /// What happens to it.
    pub action: SubscriptionAction,
    /// Its list in parentheses, as written.
    pub options: Vec<(String, String)>,
}

/// What a statement does to a subscription.
#[derive(Clone, Debug)]
pub enum SubscriptionAction {
    /// CREATE, with its publications.
    Create(ConnectionText, Vec<String>),
    /// CONNECTION
    Connection(ConnectionText),
    /// SET PUBLICATION
    SetPublications(Vec<String>),
    /// ADD PUBLICATION
    AddPublications(Vec<String>),
    /// DROP PUBLICATION
    DropPublications(Vec<String>),
    /// REFRESH PUBLICATION
    RefreshPublications,
    /// REFRESH SEQUENCES
    RefreshSequences,
    /// ENABLE
    Enable,
    /// DISABLE
    Disable,
    /// SET (…)
    Set,
    /// SKIP (…)
    Skip,
    /// OWNER TO
    Owner(String),
    /// RENAME TO
    Rename(String),
    /// DROP
    Drop {
        /// IF EXISTS
        if_exists: bool,
    },
}

/// A connection string. It may have a password, so `Debug` hides it.
#[derive(Clone)]
pub struct ConnectionText(pub String);

impl fmt::Debug for ConnectionText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("<redacted>")
    }
}

impl SubscriptionChange {
    /// Its command tag.
    pub fn tag(&self) -> &'static str {
        match self.action {
            SubscriptionAction::Create(..) => "CREATE SUBSCRIPTION",
            SubscriptionAction::Drop { .. } => "DROP SUBSCRIPTION",
            _ => "ALTER SUBSCRIPTION",
        }
    }

    /// Whether it has a connection string.
    pub fn has_secret(&self) -> bool {
        matches!(self.action, SubscriptionAction::Create(..) | SubscriptionAction::Connection(_))
    }
}
