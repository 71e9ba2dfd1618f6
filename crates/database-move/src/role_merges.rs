//! MV8: a move gives no role more rights than it had.
//!
//! A role of the source becomes the target's role of the same name, which keeps its attributes and memberships. For
//! example, `root` may be an ordinary role in the source, and is the superuser in the target. Its members could then
//! SET ROLE to a superuser, and its functions, views and triggers would run as one.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;

use crate::report::{Problems, warn};
use crate::server::{Server, identifier};

const SUPERUSER: &str = "SUPERUSER";
/// The attributes that give rights, with their columns in `pg_roles`.
const ATTRIBUTES: [(&str, &str); 5] = [
    (SUPERUSER, "rolsuper"),
    ("BYPASSRLS", "rolbypassrls"),
    ("CREATEROLE", "rolcreaterole"),
    ("CREATEDB", "rolcreatedb"),
    ("REPLICATION", "rolreplication"),
];
const MEMBERSHIPS: &str = "SELECT m.rolname, g.rolname FROM pg_auth_members a \
    JOIN pg_roles m ON m.oid = a.member JOIN pg_roles g ON g.oid = a.roleid";
/// The owners of the database and of its objects.
const OWNERS: &str = "SELECT r.rolname FROM pg_roles r, pg_database d WHERE d.datname = current_database() \
    AND (r.oid = d.datdba OR r.oid IN (SELECT refobjid FROM pg_shdepend WHERE dbid = d.oid AND deptype = 'o'))";

/// Adds a problem for each role through which somebody would gain rights, unless it is one of the `accepted`.
pub(crate) async fn check(
    source: &Server,
    target: &Server,
    accepted: &[String],
    problems: &mut Problems,
) -> Result<()> {
    let (old, new) = (Roles::of(source).await?, Roles::of(target).await?);
    let owners = source.column(OWNERS).await?;
    // Predefined roles differ only between versions.
    for name in old.0.keys().filter(|name| new.0.contains_key(*name) && !name.starts_with("pg_")) {
        let (had, gets) = (old.rights(name), new.rights(name));
        let gained: Vec<&str> = gets.difference(&had).map(String::as_str).collect();
        if gained.is_empty() || had.contains(SUPERUSER) {
            continue;
        }
        let mut winners: Vec<String> = old
            .members(name)
            .filter(|member| {
                !old.rights(member).contains(SUPERUSER) && !new.groups(member).contains(name.as_str())
            })
            .map(|member| format!("its member {}", identifier(member)))
            .collect();
        if owners.contains(name) && gets.contains(SUPERUSER) {
            winners.push("the functions, views and triggers that it owns".to_owned());
        }
        if winners.is_empty() {
            continue;
        }
        let text = format!(
            "role {} has more rights in the target than in the source ({}), which pass to {}",
            identifier(name),
            gained.join(", "),
            winners.join(", ")
        );
        if accepted.contains(name) {
            warn(&text);
        } else {
            problems.add(&format!("{text}: rename it on one side, or accept that with --merge-role"));
        }
    }
    Ok(())
}

/// The roles of a server, by name.
struct Roles(BTreeMap<String, Role>);

#[derive(Default)]
struct Role {
    attributes: Vec<&'static str>,
    member_of: Vec<String>,
}

impl Roles {
    async fn of(server: &Server) -> Result<Roles> {
        let mut roles = BTreeMap::<String, Role>::new();
        let columns = ATTRIBUTES.map(|(_, column)| column).join(", ");
        let query = format!("SELECT rolname, {columns} FROM pg_roles");
        for [name, flags @ ..] in server.rows::<{ ATTRIBUTES.len() + 1 }>(&query).await? {
            let held = ATTRIBUTES.iter().zip(flags).filter(|(_, flag)| flag == "t");
            roles.entry(name).or_default().attributes = held.map(|((word, _), _)| *word).collect();
        }
        for [member, group] in server.rows::<2>(MEMBERSHIPS).await? {
            roles.entry(member).or_default().member_of.push(group);
        }
        Ok(Roles(roles))
    }

    /// The direct members of a role.
    fn members<'a>(&'a self, group: &'a String) -> impl Iterator<Item = &'a String> {
        self.0.iter().filter(move |(_, role)| role.member_of.contains(group)).map(|(name, _)| name)
    }

    /// A role, and all roles that it is a member of, also indirectly.
    fn groups<'a>(&'a self, name: &'a str) -> BTreeSet<&'a str> {
        let (mut found, mut next) = (BTreeSet::new(), vec![name]);
        while let Some(name) = next.pop() {
            if let Some(role) = self.0.get(name).filter(|_| found.insert(name)) {
                next.extend(role.member_of.iter().map(String::as_str));
            }
        }
        found
    }

    /// The attributes and the memberships that a role can reach, as messages name them.
    fn rights(&self, name: &str) -> BTreeSet<String> {
        let groups = self.groups(name);
        let attributes =
            groups.iter().filter_map(|group| self.0.get(*group)).flat_map(|role| &role.attributes);
        let memberships = groups.iter().map(|group| format!("membership in {}", identifier(group)));
        attributes.map(|word| (*word).to_owned()).chain(memberships).collect()
    }
}
