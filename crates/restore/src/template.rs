//! CREATE DATABASE … TEMPLATE: a restore whose source is a database of this cluster.
//!
//! The statement's transaction reads and writes all rows. So the copy needs no reservation, and a failure leaves nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use catalog::access::Access;
use catalog::backup::{Scope, snapshot_of};
use catalog::{DatabaseDescriptor, Descriptor, Snapshot, encoding, keys};
use datum::{Error, Result};
use exec_state::node::{Node, sequence};
use exec_state::transaction::Tx;
use proto::BoxFuture;

use super::draft::{Draft, stored_oids};
use super::selection::Selection;
use super::stored_oids::StoredOids;
use super::{Options, Plan, Request, Restore, Source, contents, idempotency_keys};

/// The copy of a database. Its caller moves the rows between [`DatabaseCopy::begin`] and [`DatabaseCopy::publish`].
pub struct DatabaseCopy {
    /// The template.
    pub source: Source,
    /// Where its rows go.
    pub plan: Plan,
    /// What changes in them.
    pub oids: StoredOids,
    options: Options,
    selection: Selection,
    live: Arc<Snapshot>,
    draft: Draft,
}

impl DatabaseCopy {
    /// Plans the copy of a template in this catalog. The objects in it keep their owners.
    pub fn begin<'a>(
        node: &'a Node,
        live: Arc<Snapshot>,
        template: &'a DatabaseDescriptor,
        name: &'a str,
        owner: &'a str,
    ) -> BoxFuture<'a, Result<DatabaseCopy>> {
        Box::pin(async move {
            let source = source_of(&live, template, owner)?;
            let options = Options {
                request: Request::Databases {
                    names: vec![template.name.clone()],
                    new_name: Some(name.to_owned()),
                },
                database: template.name.clone(),
                search_path: Vec::new(),
                role: owner.to_owned(),
                skip_missing_foreign_keys: false,
                skip_missing_sequences: false,
                skip_missing_views: false,
            };
            let selection = Selection::new(&source, &options)?;
            let restore = Restore { source: &source, options: &options, selection: &selection, live: &live };
            let of_plan = Plan::id_count(&restore);
            // A descriptor needs ids for its parts, for itself, and perhaps for the copy of a zone.
            let of_draft: u32 = source.catalog.descriptors().map(|(_, it)| it.ids().len() as u32 + 2).sum();
            let first = node.catalog.take_ids(of_plan + of_draft + 1).await?;
            let search = live.search(template.id);
            let plan = Plan::new(&restore, first, u32::MAX);
            let mut draft = Draft::new(&restore, &plan, first + of_plan)?;
            let oids = StoredOids::new(&draft);
            if oids.is_some() {
                let outdated = draft.tables().filter_map(|table| stored_oids(&draft.catalog, table.id));
                let outdated: Vec<String> =
                    outdated.map(|warning| warning.fields().message.clone()).collect();
                draft.warnings.retain(|warning| !outdated.contains(&warning.fields().message));
            }
            drop(search);
            Ok(DatabaseCopy { source, plan, oids: oids.unwrap_or_default(), options, selection, live, draft })
        })
    }

    /// Writes the descriptors, sequences and statistics. Returns the warnings for the client.
    pub fn publish<'a>(self, node: &'a Node, tx: &'a mut Tx) -> BoxFuture<'a, Result<Vec<Error>>> {
        Box::pin(async move {
            let DatabaseCopy { mut source, plan, options, selection, live, mut draft, .. } = self;
            // Sequences are read after the rows, so they are not behind them.
            for id in &selection.objects {
                if let Some(found) = source.catalog.sequence_by_id(*id).cloned() {
                    let state = node.sequences.state(&found).await?;
                    source.system_keys.insert(keys::sequence(found.counter), sequence::encode(state));
                }
            }
            idempotency_keys::settle(node, tx, &plan, &draft).await?;
            for (id, descriptor) in &draft.restored {
                if let Descriptor::Database(_) = descriptor {
                    // This claims its name.
                    tx.put_descriptor(*id, descriptor.clone())?;
                }
            }
            let warnings = std::mem::take(&mut draft.warnings);
            let restore = Restore { source: &source, options: &options, selection: &selection, live: &live };
            contents::write(node, tx, &restore, &plan, draft)?;
            Ok(warnings)
        })
    }
}

/// What a backup of the template would have. As in PostgreSQL, its own settings, privileges and comment are left out.
fn source_of(live: &Snapshot, template: &DatabaseDescriptor, owner: &str) -> Result<Source> {
    let _search = live.search(template.id);
    let scope = Scope::Databases(vec![template.name.clone()]);
    let mut stored = Vec::new();
    let mut system_keys = BTreeMap::new();
    for id in scope.contents(live).descriptors {
        let bytes = match live.get(id) {
            Some(Descriptor::Settings(_)) => continue,
            Some(Descriptor::Access(of, access)) if *of == template.id && !access.built_ins.is_empty() => {
                let access = Access { built_ins: access.built_ins.clone(), ..Access::default() };
                encoding::encode(&Descriptor::Access(*of, Arc::new(access)))?
            }
            Some(Descriptor::Access(of, _) | Descriptor::Comment(of, _)) if *of == template.id => continue,
            Some(Descriptor::Database(_)) => {
                let database = DatabaseDescriptor {
                    owner: owner.to_owned(),
                    is_template: false,
                    logins: catalog::LoginRules::default(),
                    ..template.clone()
                };
                encoding::encode(&Descriptor::Database(Arc::new(database)))?
            }
            _ => scope.stored_descriptor(live, id)?,
        };
        stored.push((keys::descriptor(id), Bytes::from(bytes)));
        if let Some(statistics) = live.statistics(id) {
            system_keys.insert(keys::statistics(id), Bytes::from(encoding::encode_statistics(&statistics)?));
        }
    }
    Ok(Source { scope, catalog: snapshot_of(stored)?, system_keys })
}
