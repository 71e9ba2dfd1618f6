//! ALTER CLUSTER FOLLOW: at a new cluster, at the old primary after a switchover, or at a standby (SB8).

use std::time::Duration;

use backup_files::{ChainKey, Collection, Moment};
use base::{Span, Timestamp};
use bytes::Bytes;
use catalog::keys;
use datum::error::sqlstate;
use exec::backups::{self, Caller};
use jobs::{Action, Error, JobId, NewJob, Protection, Result, State};
use tokio::time::Instant;
use txn::{RetryPolicy, ScanOptions, Transaction};

use super::demotion::{CHANGEFEED, LOST_TAIL, changed_role};
use super::layers::first_layers;
use super::notes::{Fence, Primary, is_replaced};
use super::promotion::warning;
use super::record::{Demoted, Following, Standby};
use super::refused;
use crate::destination::Destination;
use crate::error::{OrJobError as _, failed};
use crate::planted::{self, Bug};
use crate::stored_key::StoredKey;
use crate::{STANDBY, Service};

/// How long the statement waits for the note of a primary that has just begun, and how often it looks.
const NOTE_WAIT: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// How long it waits for the changefeeds of an old primary. One that writes files has a checkpoint each 30 s.
const FEEDS_WAIT: Duration = Duration::from_secs(60);

const NEW_CLUSTER: &str = "Follow with a new cluster.";

/// A primary, as its collection shows it.
struct Source {
    note: Primary,
    key: Option<ChainKey>,
    owner: u64,
    chain: String,
}

impl Service {
    /// Returns warnings.
    pub(super) async fn follow(
        &self,
        caller: Caller,
        from: backups::Collection,
        delay: Duration,
    ) -> Result<Vec<datum::Error>> {
        let destination = self.destination(&from.url.0)?;
        let mut warnings = Vec::new();
        let (source, fence, own_key) = match self.read_standby().await? {
            Some(Standby::Following(following)) => {
                let collection = self.open_source(&from, &destination, &following.key).await?;
                let Some((_, key)) = Primary::read(&collection, following.owner).await? else {
                    let message = "this location does not have the backups that this standby follows";
                    return Err(refused(message, NEW_CLUSTER));
                };
                let key = key_to_store(&from, key, following.key.clone());
                return self.follow_anew(caller, destination, key, delay).await.map(|()| warnings);
            }
            Some(Standby::Demoted(_)) => {
                let (fence, key) = self.fence_without_loss().await?;
                self.refuse_slots().await?;
                let collection = self.open_source(&from, &destination, &key).await?;
                let source = await_source(&collection, fence.successor).await?;
                self.await_feeds(fence.position).await?;
                let cancelled = self.stop_jobs(true).await?;
                warnings.extend(
                    cancelled.iter().map(|job| warning(format!("changefeed {} was canceled", job.0))),
                );
                (source, Some(fence), key)
            }
            None => {
                if self.standby_schedule().await?.is_some() {
                    return Err(refused(
                        "this cluster is a primary, with a schedule for a standby",
                        NEW_CLUSTER,
                    ));
                }
                self.node().durable_jobs.transact(&(), |txn, ()| Box::pin(require_unused(txn))).await?;
                self.refuse_slots().await?;
                let collection = self.open_source(&from, &destination, &StoredKey::Unencrypted).await?;
                (await_source(&collection, None).await?, None, StoredKey::Unencrypted)
            }
        };
        let following = Following {
            destination,
            key: key_to_store(&from, source.key, own_key),
            cluster: source.note.cluster,
            owner: source.owner,
            chain: source.chain,
            schedule: source.note.schedule,
            position: fence.and(source.note.origin).map(|origin| origin.start),
            delay,
            job: JobId(0),
            goal: None,
            failure: None,
        };
        let beginning = || self.begin_following(&caller, &following, fence);
        self.node().coordinator.repeat(RetryPolicy::DEFAULT, beginning).await?;
        self.node().announce_role().await;
        Ok(warnings)
    }

    /// `fence` is that behind which a former primary has lost nothing. Without it the cluster must be new.
    async fn begin_following(
        &self,
        caller: &Caller,
        following: &Following,
        fence: Option<Fence>,
    ) -> datum::Result<()> {
        let mut tx = self.begin_tx().await?;
        match Standby::read(tx.system_keys()).await? {
            None if fence.is_none() => {
                require_unused(tx.system_keys()).await?;
                tx.demote().await?;
            }
            Some(Standby::Demoted(demoted)) if fence.is_some() && demoted.fence == fence => {
                Protection::store(tx.system_keys(), LOST_TAIL, None)?;
            }
            _ => return Err(changed_role().into_sql()),
        }
        let job = self.restart_follower(tx.system_keys(), None, caller).await?;
        Following { job, ..following.clone() }.write(tx.system_keys())?;
        tx.effects.wakes_jobs = true;
        tx.commit(self.node()).await.map(drop)
    }

    /// At a standby: changes the place, the stored key and the delay, withdraws a promotion that waits, and starts a stopped job.
    async fn follow_anew(
        &self,
        caller: Caller,
        destination: Destination,
        key: StoredKey,
        delay: Duration,
    ) -> Result<()> {
        let jobs = &self.node().durable_jobs;
        let context = (self, caller, destination, key, delay);
        let changing = jobs.transact(&context, |txn, (service, caller, destination, key, delay)| {
            Box::pin(async move {
                let Some(Standby::Following(old)) = Standby::read(txn).await? else {
                    return Err(txn::Error::User(changed_role().into_sql()));
                };
                if old.goal.as_ref().is_some_and(|goal| goal.is_final) {
                    let hint = "ALTER CLUSTER PROMOTE finishes it.";
                    let error = refused("the promotion of this cluster cannot be withdrawn any more", hint);
                    return Err(txn::Error::User(error.into_sql()));
                }
                let job = service.restart_follower(txn, Some(old.job), caller).await?;
                Following {
                    destination: destination.clone(),
                    key: key.clone(),
                    delay: *delay,
                    job,
                    goal: None,
                    ..*old
                }
                .write(txn)
            })
        });
        let changed = changing.await;
        jobs.announce().await;
        Ok(changed?)
    }

    /// Makes the job begin a new attempt, which reads the record again. Returns its id: one that has ended is replaced.
    pub(super) async fn restart_follower(
        &self,
        txn: &mut Transaction,
        job: Option<JobId>,
        caller: &Caller,
    ) -> txn::Result<JobId> {
        let jobs = &self.node().durable_jobs;
        let description = caller.description.clone();
        if let Some(id) = job
            && let Some(status) = jobs.status_in(txn, id, false).await?
            && matches!(status.state, State::Running | State::Paused)
        {
            jobs.control_in(txn, id, Action::Resume, None).await?;
            jobs.restart_in(txn, id, description, caller.role.clone()).await?;
            return Ok(id);
        }
        let job =
            NewJob { kind: STANDBY, description, details: Bytes::new(), protected: None, is_routine: false };
        jobs.submit_in(txn, job, &caller.role).await
    }

    /// At a demoted cluster: the fence of the new primary, which has all its commits, and the key of their backups.
    async fn fence_without_loss(&self) -> Result<(Fence, StoredKey)> {
        if let Some((schedule, state)) = self.standby_schedule().await? {
            self.look_for_fence(&schedule, &state).await?;
        }
        let demoted: Demoted = self.finish_demotion().await?.ok_or_else(changed_role)?;
        let Some(fence) = demoted.fence else {
            let hint =
                "Promote the standby first. ALTER CLUSTER PROMOTE at this cluster undoes its demotion.";
            return Err(refused("no standby has taken over from this cluster", hint));
        };
        if demoted.has_lost_tail(&fence) && !planted::on(Bug::FollowWithLostTail) {
            let message =
                format!("the new primary lacks the commits of this cluster after {}", Moment(fence.position));
            return Err(refused(
                message,
                "A changefeed with that cursor shows them. Then follow with a new cluster.",
            ));
        }
        Ok((fence, demoted.key))
    }

    /// Waits until the sinks of all changefeeds have the commits up to this moment. No feed of the new primary can send
    /// them, because they have other timestamps there.
    async fn await_feeds(&self, end: Timestamp) -> Result<()> {
        let (node, began) = (self.node(), Instant::now());
        loop {
            let mut jobs = node.durable_jobs.list().await?;
            jobs.retain(|job| job.kind == CHANGEFEED && matches!(job.state, State::Running | State::Paused));
            if jobs.is_empty() {
                return Ok(());
            }
            let feeds = node.changefeeds()?.describe(jobs).await?;
            let Some(feed) = feeds.iter().find(|feed| feed.high_water < Some(end)) else { return Ok(()) };
            if feed.job.state == State::Paused || began.elapsed() > FEEDS_WAIT {
                let message = format!("changefeed {} has not sent the last commits", feed.job.id.0);
                return Err(refused(
                    message,
                    "Let it catch up, or use CANCEL JOB. Then run the statement again.",
                ));
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// A slot would miss the rows that a standby loads as blocks, and the order of all changes.
    async fn refuse_slots(&self) -> Result<()> {
        let slots = Span::prefix(keys::replication_slot(""));
        match self
            .node()
            .durable_jobs
            .transact(&slots, |txn, slots| Box::pin(has_keys(txn, slots.clone())))
            .await?
        {
            true => {
                Err(refused("a standby can have no replication slots", "Use pg_drop_replication_slot()."))
            }
            false => Ok(()),
        }
    }

    /// Without a passphrase, the key that the cluster has opens the collection.
    async fn open_source(
        &self,
        named: &backups::Collection,
        destination: &Destination,
        key: &StoredKey,
    ) -> Result<Collection> {
        match named.passphrase {
            Some(_) => Ok(self.open(named).await?.1),
            None => self.open_with_key(destination, key).await,
        }
    }
}

/// `found` has opened the collection. Without a passphrase in the statement, the cluster keeps what it has stored.
fn key_to_store(named: &backups::Collection, found: Option<ChainKey>, own: StoredKey) -> StoredKey {
    if named.passphrase.is_some() { StoredKey::new(found, named) } else { own }
}

/// The primary with this owner, or the one that has begun the newest chain.
async fn await_source(collection: &Collection, owner: Option<u64>) -> Result<Source> {
    let began = Instant::now();
    while began.elapsed() < NOTE_WAIT {
        let found = match owner {
            Some(owner) => Primary::read(collection, owner).await?.and_then(|(note, key)| {
                let chain = note.origin.as_ref()?.chain.clone();
                Some(Source { note, key, owner, chain })
            }),
            None => newest_source(collection).await?,
        };
        if let Some(source) = found {
            return Ok(source);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Err(not_yet(match owner {
        Some(_) => "The new primary writes them where PROMOTE INTO has said.",
        None => "The primary needs a schedule of backups WITH standby into this location.",
    }))
}

fn not_yet(hint: &str) -> Error {
    failed(sqlstate::CANNOT_CONNECT_NOW, "there are no backups for this standby at this location yet", hint)
}

async fn newest_source(collection: &Collection) -> Result<Option<Source>> {
    let listing = collection.list().await.or_job_error()?;
    let chains: Vec<_> = first_layers(listing.layers()).collect();
    for first in chains.into_iter().rev() {
        if let Some(owner) = first.owner()
            && let Some((note, key)) = Primary::read(collection, owner).await?
        {
            // The next primary may use this collection too, and has not written its note yet.
            let is_over = is_replaced(collection, owner).await?;
            return Ok((!is_over).then(|| Source { note, key, owner, chain: first.chain.clone() }));
        }
    }
    Ok(None)
}

/// SB8: the cluster has given out no id, and has no rows. Large objects and idempotency keys need no id.
async fn require_unused(txn: &mut Transaction) -> txn::Result<()> {
    if has_keys(txn, Span::point(keys::next_id())).await? || has_keys(txn, keys::all_rows()).await? {
        return Err(txn::Error::User(
            refused("this cluster has had objects of its own", NEW_CLUSTER).into_sql(),
        ));
    }
    Ok(())
}

async fn has_keys(txn: &mut Transaction, span: Span) -> txn::Result<bool> {
    Ok(!txn.scan_all(span, ScanOptions { row_limit: 1, ..ScanOptions::default() }).await?.is_empty())
}
