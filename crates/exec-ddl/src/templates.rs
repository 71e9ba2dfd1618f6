//! The TEMPLATE of CREATE DATABASE.

use std::sync::Arc;

use base::version::Version;
use base::{Span, Timestamp};
use catalog::access::Privileges;
use catalog::backup::{PartKind, Scope};
use catalog::{AUDIT_LOG, DatabaseDescriptor, DescriptorId, LoginRules, Snapshot, system};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Severity;
use exec_state::basics::error::from_kv;
use exec_state::services::restore_options::CopyRequest;
use proto::{BoxFuture, ScanRows};
use restore::DatabaseCopy;
use sql::Statement;
use sql::statement::RegionChange;
use txn::ScanOptions;

use super::Ddl;
use super::database_options::with_options;

base::threshold! {
    /// Whether a job copies a template that is large or has other sessions.
    BY_JOB: bool = true, Switch "copy.by_job", pinned false..=true;
    /// The size from which a job copies a template without sessions.
    JOB_BYTES_MIN: u64 = 64 << 20, Bytes "copy.job_bytes", pinned 0..=64 << 20;
}

/// A test runner closes its session just before it copies a small template. That session may be listed for so many looks.
const CLOSING_LOOKS: u32 = 3;

impl Ddl<'_> {
    /// The named template, or else template1. `None` if it has nothing to copy.
    pub(super) async fn filled_template(
        &mut self,
        name: Option<&str>,
    ) -> Result<Option<Arc<DatabaseDescriptor>>> {
        let template = match (self.catalog().database(name.unwrap_or("template1")), name) {
            (Some(template), _) => template.clone(),
            (None, None) => return Ok(None),
            (None, Some(name)) => {
                return Err(no_template(name));
            }
        };
        let is_filled = self.has_objects(template.id)
            || self.is_guarded(template.id)
            || self.has_large_objects(template.id).await?;
        Ok(is_filled.then_some(template))
    }

    /// Checks CREATE DATABASE. Returns its copy and the estimated size, if a job should make it.
    pub fn copy_for_job<'a>(
        &'a mut self,
        statement: &'a Statement,
        as_of: Option<Timestamp>,
    ) -> BoxFuture<'a, Result<Option<(CopyRequest, u64)>>> {
        Box::pin(async move {
            let Statement::CreateDatabase { name, options } = statement else { return Ok(None) };
            self.authorize(statement)?;
            let (owner, Some(named)) = self.check_new_database(name, options)? else { return Ok(None) };
            let has_regions =
                options.iter().any(|(name, value)| RegionChange::of_option(name, value).is_some());
            let (template, bytes) = if let Some(at) = as_of {
                self.node.require_version(Version::RELEASE_0_6, "CREATE DATABASE with AS OF SYSTEM TIME")?;
                if has_regions {
                    return Err(Error::unsupported("AS OF SYSTEM TIME together with regions")
                        .hint("Add them afterwards, with ALTER DATABASE."));
                }
                // Only a superuser gets here, and it has no limits.
                let then = self.node.catalog_at(at).await?;
                (then.database(named).cloned().ok_or_else(|| no_template(named))?, 0)
            } else {
                let has_jobs =
                    self.node.version.is_active(Version::RELEASE_0_6) && self.node.backups().is_ok();
                if !BY_JOB.get() || !has_jobs || has_regions {
                    return Ok(None);
                }
                let Some(template) = self.filled_template(Some(named)).await? else { return Ok(None) };
                // DC3
                if self.require_template_owner(&template).is_err() {
                    return Ok(None);
                }
                let bytes = self.stored_bytes(&template).await?;
                if bytes < JOB_BYTES_MIN.get()
                    && self.remaining_sessions(template.id, false, CLOSING_LOOKS).await? == 0
                {
                    return Ok(None);
                }
                (template, bytes)
            };
            Ok(Some((self.copy_request(&template, name, &owner, options)?, bytes)))
        })
    }

    /// Checks the rights again after a wait, because the job reads a later state of the template (DC3). Returns its size.
    pub fn check_waiting_copy<'a>(
        &'a mut self,
        statement: &'a Statement,
        request: &'a CopyRequest,
    ) -> BoxFuture<'a, Result<u64>> {
        Box::pin(async move {
            self.authorize(statement)?;
            let template = self.catalog().database_by_id(DescriptorId(request.template)).cloned();
            let template = template
                .ok_or_else(|| Error::new(sqlstate::INVALID_CATALOG_NAME, "the template was dropped"))?;
            self.require_template_owner(&template)?;
            self.stored_bytes(&template).await
        })
    }

    fn require_template_owner(&self, template: &DatabaseDescriptor) -> Result<()> {
        let rights = self.rights();
        if rights.user.unrestricted { Ok(()) } else { rights.require_owner(template.id) }
    }

    /// An estimate for the rows, index entries and large objects of a database.
    async fn stored_bytes(&self, database: &DatabaseDescriptor) -> Result<u64> {
        let spans = stored_spans(self.catalog(), database);
        let sizes = self.node.ranges.sizes(&spans).await.map_err(|error| from_kv(&error))?;
        Ok(sizes.bytes.iter().sum())
    }

    fn copy_request(
        &self,
        template: &DatabaseDescriptor,
        name: &str,
        owner: &str,
        options: &[(String, String)],
    ) -> Result<CopyRequest> {
        let collation = self.database_collation(options, template.collation);
        if collation.map(|it| it.rules().definition()) != template.collation.map(|it| it.rules().definition())
        {
            let message = "new locale is incompatible with the locale of the template database";
            return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
                .hint("Use the same locale as in the template database, or use template0 as template."));
        }
        let plain =
            DatabaseDescriptor { is_template: false, logins: LoginRules::default(), ..template.clone() };
        let DatabaseDescriptor { is_template, logins, .. } = with_options(plain, options)?;
        Ok(CopyRequest {
            template: template.id.0,
            name: name.to_owned(),
            owner: self.role(owner)?.id.0,
            is_template,
            is_closed: logins.is_closed,
            connection_limit: logins.limit,
        })
    }

    /// Creates a database with the objects and rows of a template, in the statement's transaction.
    pub(super) async fn copy_database(
        &mut self,
        template: &DatabaseDescriptor,
        name: &str,
        owner: &str,
        options: &[(String, String)],
    ) -> Result<()> {
        let request = self.copy_request(template, name, owner, options)?;
        let copy = DatabaseCopy::begin(self.node, self.tx.catalog.clone(), request).await?;
        // The transaction keeps the copy consistent in any case, but writers would make it start over.
        self.refuse_other_sessions(template, "source database", false).await?;
        self.copy_rows(&copy).await?;
        for warning in copy.publish(self.node, &mut self.tx).await? {
            self.shared.notice(Severity::Warning, warning);
        }
        Ok(())
    }

    /// Copies rows, large values, index entries and large objects as they are stored, except for the OIDs of copied objects.
    async fn copy_rows(&mut self, copy: &DatabaseCopy) -> Result<()> {
        let rewriter = copy.plan.rewriter(&copy.source)?;
        let moves = &copy.plan.moves;
        let spans: Vec<Span> = moves.iter().map(|moved| moved.from.clone()).collect();
        let mut cx = self.cx();
        let mut scan = cx.tx.scan_spans(spans, ScanOptions::default());
        let mut copied = Vec::new();
        while let Some(page) = scan.next_page(&mut cx.tx).await? {
            let ScanRows::Raw(rows) = page else {
                return Err(Error::internal("a scan without a program has returned computed rows"));
            };
            for (key, value) in rows {
                let at = moves.partition_point(|moved| moved.from.end <= key);
                let moved = rewriter.rewrite(at, key.as_bytes(), value)?;
                copy.oids.copy(&mut cx.tx, &key, moved, &mut copied).await?;
                for (key, value) in copied.drain(..) {
                    cx.tx.put(key, value)?;
                }
            }
            cx.yield_point().await?;
        }
        Ok(())
    }

    /// Before a role is dropped. The role postgres owns the templates of a new cluster, but is not required: root gets them.
    pub(super) fn give_up_templates(&mut self, role: DescriptorId) -> Result<()> {
        for id in [system::TEMPLATE0, system::TEMPLATE1] {
            if role == system::POSTGRES_ROLE
                && self.owner_of(id) == Some(role)
                && let Some(template) = self.with_owner(id, system::OWNER)
            {
                self.put(id, template)?;
            }
        }
        Ok(())
    }

    /// DC6: whether a template is closed to some roles or audited. Then its copy is too, even if it is empty.
    fn is_guarded(&self, database: DescriptorId) -> bool {
        if [system::TEMPLATE0, system::TEMPLATE1].contains(&database) {
            return false;
        }
        let catalog = self.catalog();
        let _search = catalog.search(database);
        let audits = |descriptor: &catalog::Descriptor| {
            matches!(descriptor, catalog::Descriptor::Settings(settings) if settings.database == Some(database)
                && settings.values.iter().any(|(name, _)| name.eq_ignore_ascii_case(AUDIT_LOG)))
        };
        let acl = catalog.access(database).and_then(|access| access.acl.as_ref());
        acl.is_some_and(|acl| !acl.of(&[]).0.has(Privileges::CONNECT))
            || catalog.descriptors().any(|(_, descriptor)| audits(descriptor))
    }

    /// Whether a database differs from a new one by more than temporary objects.
    fn has_objects(&self, database: DescriptorId) -> bool {
        let catalog = self.catalog();
        let Some(public) = catalog.schema(database, "public").map(|schema| schema.id) else { return true };
        let _search = catalog.search(database);
        let is_added = |id: DescriptorId, descriptor: &catalog::Descriptor| {
            descriptor.database() == Some(database)
                && id != public
                && !matches!(descriptor, catalog::Descriptor::Settings(_))
                && !catalog.is_temporary(descriptor)
        };
        catalog.access(public).is_some()
            || catalog.access(database).is_some_and(|access| !access.built_ins.is_empty())
            || catalog.descriptors().any(|(id, descriptor)| is_added(id, descriptor))
    }
}

fn no_template(name: &str) -> Error {
    Error::new(sqlstate::INVALID_CATALOG_NAME, format!("template database \"{name}\" does not exist"))
}

/// The spans of the rows, index entries and large objects of a database.
fn stored_spans(catalog: &Snapshot, database: &DatabaseDescriptor) -> Vec<Span> {
    let _search = catalog.search(database.id);
    let parts = Scope::Databases(vec![database.name.clone()]).contents(catalog).parts;
    parts.into_iter().filter(|part| part.kind != PartKind::System).map(|part| part.span).collect()
}
