//! Stores the [`catalog::Choices`] of views, policies and standard bodies from before cluster version 8.
//!
//! Each node looks for them when it starts, and after it has committed one: a restore or the copy
//! of a template can bring them. The choices are those that each reader makes until then, so no result changes.

use std::sync::Arc;
use std::time::Duration;

use catalog::{Choices, Descriptor, DescriptorId, SessionCatalog, Snapshot};
use datum::{FormatSettings, Result};
use proto::BoxFuture;
use sql::{BindContext, StoredDefinition};
use sql_eval::expr::NoSession;

use crate::node::Node;
use crate::node::stored_catalog::VERSION_WAIT_MAX;
use crate::transaction::own_catalog::Dependence;
use crate::transaction::{ReadsAt, Tx};

/// The pause after a failure.
const PAUSE: Duration = Duration::from_secs(1);
/// The descriptors of one transaction. Other DDL cannot commit while it binds them.
const BATCH: usize = 32;

impl Node {
    /// Stores the choices of older definitions, in an endless loop. The owner of the node runs it as a task.
    pub fn store_choices_in_background(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            loop {
                match store_all(&self).await {
                    Ok(()) => self.older_definitions.notified().await,
                    Err(error) => {
                        tracing::debug!(%error, "cannot store the choices of older definitions; will try again");
                        tokio::time::sleep(PAUSE).await;
                    }
                }
            }
        })
    }
}

/// Whether a descriptor has a definition without choices. Temporary ones end with their sessions.
pub(crate) fn lacks_choices(catalog: &Snapshot, descriptor: &Descriptor) -> bool {
    let lacks = match descriptor {
        Descriptor::Table(view) => view.query().is_some() && StoredDefinition::View(view).lacks_choices(),
        Descriptor::Routine(it) => it.has_standard_body && StoredDefinition::Body(it).lacks_choices(),
        Descriptor::Access(of, access) => access.policies.iter().any(|policy| {
            let mut texts = policy.using.iter().chain(&policy.check);
            catalog.table_by_id(*of).is_some_and(|table| {
                texts.any(|text| StoredDefinition::Policy(text, policy.id, table).lacks_choices())
            })
        }),
        _ => false,
    };
    lacks && !catalog.is_temporary(descriptor)
}

async fn store_all(node: &Arc<Node>) -> Result<()> {
    let catalog = node.newest_catalog().await?;
    if catalog.is_standby() {
        return Ok(());
    }
    let older: Vec<DescriptorId> =
        catalog.descriptors().filter(|(_, it)| lacks_choices(&catalog, it)).map(|(id, _)| id).collect();
    for batch in older.chunks(BATCH) {
        let memory = node.memory.child("older definitions", node.config.session_bytes_max);
        let mut tx = Tx::begin(&node.catalog, &memory, None, ReadsAt::Now).await?;
        // No routine may be dropped or renamed between the choice and the commit.
        tx.lock_catalog(VERSION_WAIT_MAX).await?;
        for id in batch {
            match with_choices(&tx.catalog, *id) {
                Some(Descriptor::Table(view)) => drop(tx.put_table(Arc::unwrap_or_clone(view))?),
                Some(descriptor) => tx.put_descriptor(*id, descriptor)?,
                None => {}
            }
        }
        tx.note_impact(0, &|_| Dependence::Whole);
        let count = tx.changed().count();
        tx.commit(node).await?;
        if count > 0 {
            tracing::info!(
                count,
                "stored the choices of older definitions; see holdfast_definitions_to_review"
            );
        }
    }
    Ok(())
}

/// The descriptor with the choices of its definitions. One that cannot be bound stays as it is.
fn with_choices(snapshot: &Arc<Snapshot>, id: DescriptorId) -> Option<Descriptor> {
    let settings = FormatSettings::default();
    let context = BindContext { params: &[], settings: &settings, session: &NoSession, user: "" };
    let text_of = |definition: StoredDefinition<'_>, database| {
        let catalog = SessionCatalog::new(snapshot.clone(), database, "", "public", None);
        definition.lacks_choices().then(|| definition.with_choices(&catalog, &context).ok())?
    };
    match snapshot.get(id)? {
        Descriptor::Table(old) => {
            let mut view = (**old).clone();
            *view.query_mut()?.0 = text_of(StoredDefinition::View(old), old.database)?;
            Some(Descriptor::Table(Arc::new(view)))
        }
        Descriptor::Routine(old) if old.has_standard_body => {
            let mut routine = (**old).clone();
            routine.body = text_of(StoredDefinition::Body(&*snapshot.present_routine(id)?), old.database)?;
            routine
                .depends_on
                .extend(Choices::of_text(&routine.body)?.objects.into_iter().filter(|it| *it != id));
            routine.depends_on.sort_unstable();
            routine.depends_on.dedup();
            Some(Descriptor::Routine(Arc::new(routine)))
        }
        Descriptor::Access(of, old) => {
            let (table, mut access) = (snapshot.table_by_id(*of)?, (**old).clone());
            for policy in &mut access.policies {
                for text in policy.using.iter_mut().chain(&mut policy.check) {
                    if let Some(new) =
                        text_of(StoredDefinition::Policy(text, policy.id, table), table.database)
                    {
                        *text = new;
                    }
                }
            }
            (access != **old).then(|| Descriptor::Access(*of, Arc::new(access)))
        }
        _ => None,
    }
}
