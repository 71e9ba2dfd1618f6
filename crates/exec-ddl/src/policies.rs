//! CREATE, ALTER and DROP POLICY. Conditions are stored as text, which is rewritten when a name in it changes.

use std::collections::BTreeMap;

use catalog::access::{PUBLIC, Policy, Privileges};
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use sql::statement::{PolicyAction, PolicyChange};
use sql::{PolicyText, Renaming};

use super::Ddl;

/// The policies of tables with their new conditions, to be written after a name has changed.
#[derive(Default)]
pub(super) struct RenamedPolicies {
    object: Option<DescriptorId>,
    tables: Vec<(DescriptorId, Vec<Policy>)>,
    /// The columns that the names in each rewritten condition must still mean, by its table and text.
    meanings: BTreeMap<(DescriptorId, String), Vec<Option<(DescriptorId, ColumnId)>>>,
}

fn conditions(policy: &Policy) -> impl Iterator<Item = &String> {
    policy.using.iter().chain(&policy.check)
}

fn cannot_rename(policy: &Policy) -> Error {
    Error::unsupported(format!("renaming an object that policy \"{}\" refers to in this way", policy.name))
        .hint("Drop the policy, rename, and create it again.")
}

impl Ddl<'_> {
    /// CREATE POLICY, ALTER POLICY, DROP POLICY.
    pub(super) async fn policy(&mut self, change: &PolicyChange) -> Result<()> {
        let (table, mut access, name) = (self.table(change.table)?, self.access(change.table), &change.name);
        let error = |code, name: &str, what| {
            Error::new(code, format!("policy \"{name}\" for table \"{}\" {what}", table.name))
        };
        let old = access.policies.iter().position(|policy| policy.name == *name);
        let mut policy = match (&change.action, old) {
            (PolicyAction::Create { permissive, command }, _) => Policy {
                id: self.next_id().await?,
                name: name.clone(),
                permissive: *permissive,
                command: *command,
                roles: vec![PUBLIC],
                using: None,
                check: None,
            },
            (PolicyAction::Drop { if_exists: true }, None) => {
                let message =
                    format!("policy \"{name}\" for relation \"{}\" does not exist, skipping", table.name);
                self.notice(sqlstate::SUCCESSFUL_COMPLETION, message);
                return Ok(());
            }
            (_, None) => return Err(error(sqlstate::UNDEFINED_OBJECT, name, "does not exist")),
            (PolicyAction::Drop { .. }, Some(_)) => return self.remove_policy(table.id, name),
            (_, Some(at)) => access.policies.remove(at),
        };
        if let PolicyAction::Rename(name) = &change.action {
            policy.name = name.clone();
        }
        if !change.roles.is_empty() {
            policy.roles = change.roles.iter().map(|name| self.grantee(name)).collect::<Result<_>>()?;
            if policy.roles.contains(&PUBLIC) {
                policy.roles = vec![PUBLIC];
            }
        }
        policy.using = change.using.clone().or(policy.using);
        policy.check = change.check.clone().or(policy.check);
        match policy.command {
            Some(Privileges::SELECT | Privileges::DELETE) if policy.check.is_some() => {
                return Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    "WITH CHECK cannot be applied to SELECT or DELETE",
                ));
            }
            Some(Privileges::INSERT) if policy.using.is_some() => {
                return Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    "only WITH CHECK expression allowed for INSERT",
                ));
            }
            _ => {}
        }
        match access.policies.binary_search_by(|other| other.name.cmp(&policy.name)) {
            Ok(_) => return Err(error(sqlstate::DUPLICATE_OBJECT, &policy.name, "already exists")),
            Err(at) => access.policies.insert(at, policy),
        }
        self.put_access(table.id, access)
    }

    pub(super) fn remove_policy(&mut self, table: DescriptorId, name: &str) -> Result<()> {
        let mut access = self.access(table);
        access.policies.retain(|policy| policy.name != name);
        self.put_access(table, access)
    }

    /// Those of these tables that have policies. Call it during a search.
    pub(super) fn tables_with_policies<'a>(
        &'a self,
        among: &Subset<'a>,
    ) -> Vec<(&'a TableDescriptor, &'a [Policy])> {
        let with_policies = among.tables().filter_map(|table| {
            let access = self.catalog().access(table.id).filter(|access| !access.policies.is_empty())?;
            Some((&**table, access.policies.as_slice()))
        });
        with_policies.collect()
    }

    /// Binds a condition in the catalog as it is now, without privileges.
    pub(super) fn bind_condition<'t>(
        &self,
        text: &'t str,
        table: &TableDescriptor,
    ) -> Result<PolicyText<'t>> {
        let session = &self.state.session;
        let catalog =
            SessionCatalog { snapshot: self.tx.catalog.clone(), rights: None, ..session.catalog.clone() };
        PolicyText::new(text, table, &catalog, &session.bind_context(&[]))
    }

    /// The tables and names of the policies that name an object, or one of its columns. The oldest comes first.
    pub(super) fn policies_over(
        &self,
        id: DescriptorId,
        column: Option<ColumnId>,
    ) -> Vec<(DescriptorId, String)> {
        self.policies_where(id, |names| match column {
            Some(column) => names.columns().contains(&(id, column)),
            None => names.objects().contains(&id),
        })
    }

    /// Of the policies that may use an object, those with a condition that passes a test.
    pub(super) fn policies_where(
        &self,
        id: DescriptorId,
        test: impl Fn(&sql::ViewText<'_>) -> bool,
    ) -> Vec<(DescriptorId, String)> {
        let _search = self.catalog().search(id);
        let mut found = Vec::new();
        for (table, policies) in self.tables_with_policies(&self.users_of(id)) {
            let names =
                |text: &String| self.bind_condition(text, table).is_ok_and(|bound| test(&bound.names));
            found.extend(
                policies
                    .iter()
                    .filter(|policy| conditions(policy).any(names))
                    .map(|policy| (table.id, policy)),
            );
        }
        found.sort_by_key(|(_, policy)| policy.id);
        found.into_iter().map(|(table, policy)| (table, policy.name.clone())).collect()
    }

    /// The policies with the new name of an object. Call it before the name changes.
    pub(super) fn rename_in_policies(&self, change: Renaming<'_>) -> Result<RenamedPolicies> {
        let _search = self.search_for(change);
        let (mut out, mut meanings) = (Vec::new(), BTreeMap::new());
        let all = self.catalog().accesses().filter(|(_, access)| !access.policies.is_empty());
        let all = self.catalog().subset(self.database(), all.map(|(id, _)| id).collect());
        for (table, old) in self.tables_with_policies(&all) {
            let mut policies = old.to_vec();
            for (policy, old) in policies.iter_mut().zip(old) {
                for text in policy.using.iter_mut().chain(&mut policy.check) {
                    let bound = self.bind_condition(text, table).map_err(|_| cannot_rename(old))?;
                    let renamed = bound.renamed(&[change]).map_err(|_| cannot_rename(old))?;
                    let columns = bound.names.meanings();
                    drop(bound);
                    if renamed != *text {
                        meanings.insert((table.id, renamed.clone()), columns);
                        *text = renamed;
                    }
                }
            }
            out.push((table.id, policies));
        }
        Ok(RenamedPolicies { object: self.renamed_object(change), tables: out, meanings })
    }

    /// Writes the new conditions, after the name has changed. Returns 0A000 if one of them has lost its meaning.
    pub(super) fn put_policies(&mut self, renamed: RenamedPolicies) -> Result<()> {
        for (id, policies) in renamed.tables {
            // A policy that stays the same need not be noted.
            let search = renamed.object.map(|object| self.catalog().search(object));
            let is_same = self.access(id).policies == policies;
            let _search = search.filter(|_| is_same);
            let table = self.table(id)?;
            let is_kept = |text: &String| {
                let before = renamed.meanings.get(&(id, text.clone()));
                let bound = self.bind_condition(text, &table);
                bound.is_ok_and(|bound| before.is_none_or(|before| *before == bound.names.meanings()))
            };
            let is_broken = |policy: &&Policy| !conditions(policy).all(&is_kept);
            if let Some(policy) = policies.iter().find(is_broken) {
                return Err(cannot_rename(policy));
            }
            self.put_access(id, access::Access { policies, ..self.access(id) })?;
        }
        Ok(())
    }
}
