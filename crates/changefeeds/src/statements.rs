//! What sessions ask for: new feeds, and their list. Also opens the sinks of jobs.

use std::time::Duration;

use base::NodeId;
use catalog::{DescriptorId, Snapshot};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::services::backups::{Caller, Secret};
use exec_state::services::changefeeds::{Changefeeds, FeedAlteration, FeedRequest, FeedRows, FeedStatus};
use external_connections::{ConnectionUser, Dependent};
use jobs::{JobId, JobStatus, NewJob, decode, encode};
use proto::BoxFuture;

use crate::address::{Address, connection_of, remote_kind};
use crate::client::ClientFeed;
use crate::files::{FileSink, from_store};
use crate::options::{InitialScan, Options};
use crate::progress::Position;
use crate::sink::{Remote, Sink};
use crate::spec::{Details, SinkKind, Spec, Target};
use crate::tables::{check_keys, check_privileges};
use crate::watch::high_water;
use crate::{KIND, Service, invalid, now, to_sql};

/// Stands for a table in the topic of the markers of transactions.
pub(crate) const MARKERS: &str = "holdfast_transactions";

impl Changefeeds for Service {
    fn create(&self, caller: Caller, request: FeedRequest, sink: Secret) -> BoxFuture<'_, Result<JobId>> {
        Box::pin(async move {
            let (url, created_at) = (sink.0, self.node().coordinator.node());
            let address = self.address(&url, created_at).await?;
            let (spec, options) = self.specify(&request, Some(&address)).await?;
            let details = Details { spec, url, created_at, cluster: self.parts.cluster };
            self.open_sink(&details, &options, JobId(0)).await?;
            let job = NewJob {
                kind: KIND,
                description: caller.description,
                details: encode(&details),
                protected: Some(Position::first(&details.spec).protected()),
                is_routine: false,
            };
            let id = self.node().durable_jobs.submit(job, caller.role).await.map_err(to_sql)?;
            self.wait_for_clocks(&request, &details.spec).await;
            Ok(id)
        })
    }

    fn alter(&self, job: JobId, alteration: FeedAlteration) -> BoxFuture<'_, Result<String>> {
        Box::pin(self.alter_feed(job, alteration))
    }

    fn open(&self, request: FeedRequest) -> BoxFuture<'_, Result<Box<dyn FeedRows>>> {
        Box::pin(async move {
            let (spec, options) = self.specify(&request, None).await?;
            self.wait_for_clocks(&request, &spec).await;
            let feed: Box<dyn FeedRows> = Box::new(ClientFeed::start(self.node(), spec, options));
            Ok(feed)
        })
    }

    fn describe(&self, mut jobs: Vec<JobStatus>) -> BoxFuture<'_, Result<Vec<FeedStatus>>> {
        Box::pin(async move {
            jobs.retain(|job| job.kind == KIND);
            let ids: Vec<JobId> = jobs.iter().map(|job| job.id).collect();
            let details = self.details(&ids).await?;
            let described = jobs.into_iter().zip(details).map(|(job, details)| FeedStatus {
                high_water: high_water(&job),
                job,
                sink: details.as_ref().map(|it| external_storage::redact(&it.url)),
                tables: details
                    .as_ref()
                    .map(|it| it.spec.targets.iter().map(|table| table.full_name.clone()).collect()),
                topics: details.as_ref().map(|it| it.spec.topics()),
            });
            Ok(described.collect())
        })
    }
}

impl ConnectionUser for Service {
    fn kind_of(&self, url: &str) -> Option<Result<&'static str>> {
        remote_kind(url).map(|kind| Address::parse(url, self.node().coordinator.node()).map(|_| kind))
    }

    fn dependent<'a>(&'a self, connection: &'a str) -> BoxFuture<'a, jobs::Result<Option<Dependent>>> {
        Box::pin(async move {
            let all = self.node().durable_jobs.list().await?;
            let ids: Vec<JobId> = all.iter().filter(|job| job.kind == KIND).map(|job| job.id).collect();
            let details = self.details(&ids).await?;
            let uses =
                |details: &Details| connection_of(&details.url).is_some_and(|(name, ..)| name == connection);
            Ok(ids
                .into_iter()
                .zip(details)
                .find(|(_, details)| details.as_ref().is_some_and(uses))
                .map(|(id, _)| Dependent::Job(id)))
        })
    }
}

impl Service {
    /// Checks a statement. `address` is its sink.
    async fn specify(&self, request: &FeedRequest, address: Option<&Address>) -> Result<(Spec, Options)> {
        let (node, kind) = (self.node(), address.map_or(SinkKind::Client, Address::kind));
        let options = Options::parse(&request.options, kind)?;
        let usual = if request.cursor.is_some() { InitialScan::No } else { InitialScan::Yes };
        let (scan, now) = (options.initial_scan.unwrap_or(usual), now(node).await?);
        let (start, end) = match (scan, request.end_time) {
            (InitialScan::Only, Some(_)) => {
                return Err(invalid("end_time cannot be used with initial_scan = 'only'"));
            }
            (InitialScan::Only, None) => {
                // No change follows the scan, so it must have what nodes with faster clocks have committed.
                let start = request.cursor.unwrap_or(now.add(self.max_offset()));
                (start, Some(start))
            }
            (_, end) => (request.cursor.unwrap_or(now), end),
        };
        if end.is_some_and(|end| end < start) {
            return Err(invalid("end_time must not be before the start of the changefeed"));
        }
        let present = node.catalog_at(now).await?;
        let topic = |name: &str| address.map_or_else(|| name.to_owned(), |address| address.topic(name));
        let mut targets: Vec<Target> = Vec::new();
        for id in &request.tables {
            let (name, full_name) = names(&present, *id)?;
            if targets.iter().all(|target| target.id != id.0) {
                let topic = topic(if options.full_table_name { &full_name } else { &name });
                targets.push(Target { id: id.0, full_name, topic });
            }
        }
        let role = &request.rights.user.role;
        let spec = Spec {
            kind,
            database: request.database.0,
            targets,
            marker_topic: options.transaction_markers.then(|| topic(MARKERS)),
            role: (role.id.0, role.name.clone()),
            client: Some(request.rights.client),
            is_enforced: request.rights.enforced,
            catalog_version: present.version,
            start,
            scans_first: scan != InitialScan::No,
            end,
            options: request.options.clone(),
        };
        let first = node.catalog_at(start.min(now)).await?;
        if let Some(target) =
            spec.targets.iter().find(|target| first.table_by_id(DescriptorId(target.id)).is_none())
        {
            let message =
                format!("relation \"{}\" did not exist at the time of the cursor", target.full_name);
            return Err(Error::new(sqlstate::UNDEFINED_TABLE, message));
        }
        check_privileges(&spec, &present, &first)?;
        check_keys(&spec, &first)?;
        Ok((spec, options))
    }

    fn max_offset(&self) -> Duration {
        self.node().coordinator.clock().max_offset()
    }

    /// A feed that begins now without a scan would miss what a node with a slower clock commits after the statement.
    /// Any feed would miss a later commit that is dated back below its start (T1a).
    async fn wait_for_clocks(&self, request: &FeedRequest, spec: &Spec) {
        if request.cursor.is_none() && !spec.scans_first {
            tokio::time::sleep(self.max_offset()).await;
        }
        Box::pin(self.node().coordinator.fence_commits()).await;
    }

    /// A job that has ended has none.
    pub(crate) async fn details(&self, ids: &[JobId]) -> Result<Vec<Option<Details>>> {
        let stored = self.node().durable_jobs.details(ids).await.map_err(to_sql)?;
        stored.into_iter().map(|bytes| bytes.map(|bytes| decode(&bytes)).transpose()).collect()
    }

    /// What a URL means now.
    pub(crate) async fn address(&self, url: &str, here: NodeId) -> Result<Address> {
        let (url, here) = self.expand(url, here).await?;
        Address::parse(&url, here)
    }

    /// Replaces `external://` by the present URL of its connection, and adds its parameters to that.
    pub(crate) async fn expand(&self, url: &str, here: NodeId) -> Result<(String, NodeId)> {
        let Some((name, folder, query)) = connection_of(url) else { return Ok((url.to_owned(), here)) };
        if name.contains(['@', '=']) {
            return Err(invalid("external:// must be followed by the name of a connection"));
        }
        let (url, here) = self.parts.connections.url(name, folder).await.map_err(jobs::Error::into_sql)?;
        Ok((format!("{url}{}{query}", if url.contains('?') { '&' } else { '?' }), here))
    }

    pub(crate) async fn open_sink(
        &self,
        details: &Details,
        options: &Options,
        job: JobId,
    ) -> Result<Box<dyn Sink>> {
        let (node, kind) = (self.node(), details.spec.kind);
        let address = self.address(&details.url, details.created_at).await?;
        if address.kind() != kind {
            return Err(invalid(format!("the external connection no longer leads to {}", kind.name())));
        }
        for host in address.hosts()? {
            node.check_destination(&host.name, host.port)?;
        }
        let endpoint = match address {
            Address::Files { location, partitioning, .. } => {
                let store = self.parts.stores.open(&location).map_err(from_store)?;
                let is_bucket = !matches!(location, external_storage::Location::NodeLocal { .. });
                return Ok(Box::new(FileSink {
                    store,
                    partitioning,
                    node: node.coordinator.node(),
                    job,
                    is_bucket,
                }));
            }
            Address::Webhook(endpoint) | Address::Kafka { endpoint, .. } => endpoint,
        };
        let missing = || invalid(format!("this node has no client for {}", kind.name()));
        let sinks = self.parts.sinks.as_ref().ok_or_else(missing)?;
        let (options, topics) = (options.client.clone(), details.spec.topics());
        sinks.open(Remote { endpoint, options, topics, dialer: node.dialer() }).await
    }
}

/// The name of a table that can have a feed, and the same with its database and schema.
pub(crate) fn names(catalog: &Snapshot, id: DescriptorId) -> Result<(String, String)> {
    let dropped = || Error::new(sqlstate::UNDEFINED_TABLE, "a table of the changefeed was dropped");
    let table = catalog.table_by_id(id).ok_or_else(dropped)?;
    if !catalog.is_publishable(table) {
        let message = format!("cannot create a changefeed for \"{}\"", table.name);
        return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message).detail("It is not a permanent table."));
    }
    let database = catalog.database_by_id(table.database).ok_or_else(dropped)?;
    let schema = catalog.schema_by_id(table.schema).ok_or_else(dropped)?;
    Ok((table.name.clone(), format!("{}.{}.{}", database.name, schema.name, table.name)))
}
