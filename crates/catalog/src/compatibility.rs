//! [`Compatibility`]: the version of PostgreSQL that a session sees.

/// A value of the setting `compatibility`. It selects the reported version, the system tables, and the isolation levels.
/// The accepted SQL and the stored data do not depend on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Compatibility {
    /// The catalog of PostgreSQL 15, with SERIALIZABLE for all transactions.
    #[default]
    Holdfast,
    /// The catalog and the isolation levels of PostgreSQL 18.
    Postgresql18,
}

/// Precedes the query of a view that was written for the system tables of PostgreSQL 18.
const MARK_18: &str = "/* postgresql-18 */ ";

impl Compatibility {
    /// The name of the setting.
    pub const SETTING: &str = "compatibility";
    /// Its values, in the order of the variants.
    pub const NAMES: [&str; 2] = ["holdfast", "postgresql-18"];

    /// The one with this name.
    pub fn named(name: &str) -> Option<Compatibility> {
        let all = [Compatibility::Holdfast, Compatibility::Postgresql18];
        all.into_iter().find(|it| it.name().eq_ignore_ascii_case(name.trim()))
    }

    /// Its value in the setting.
    pub fn name(self) -> &'static str {
        Compatibility::NAMES[self as usize]
    }

    /// Whether it is `postgresql-18`.
    pub fn is_18(self) -> bool {
        self == Compatibility::Postgresql18
    }

    /// The setting `server_version`.
    pub const fn server_version(self) -> &'static str {
        match self {
            Compatibility::Holdfast => "15.8",
            Compatibility::Postgresql18 => "18.6",
        }
    }

    /// The setting `server_version_num`.
    pub const fn server_version_num(self) -> &'static str {
        match self {
            Compatibility::Holdfast => "150008",
            Compatibility::Postgresql18 => "180006",
        }
    }

    /// The stored form of a view's query. It keeps its meaning for the sessions of both versions.
    pub fn mark(self, query: &str) -> String {
        if self.is_18() { format!("{MARK_18}{query}") } else { query.to_owned() }
    }

    /// The inverse of [`Compatibility::mark`], and of [`crate::Choices::mark`] after it.
    pub fn unmarked(query: &str) -> &str {
        let query = crate::Choices::unmarked(query);
        query.strip_prefix(MARK_18).unwrap_or(query)
    }

    /// Which system tables the stored query of a view reads.
    pub fn of_query(query: &str) -> Compatibility {
        let query = crate::Choices::unmarked(query);
        if query.starts_with(MARK_18) { Compatibility::Postgresql18 } else { Compatibility::Holdfast }
    }
}
