//! Sends the grants of replica leases, in one call to each node: those for the catalog and the global tables to other
//! regions, and those for the indexes that are mostly read to near followers.
//! docs/internals/replica-leases.md has the protocol.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use base::{GroupId, NodeId, Span};
use catalog::{Descriptor, Snapshot, keys};
use proto::replica_leases::{LeaseGrants, NearAnswer, NearGrants};
use replica::Store;
use tokio::time::{Instant, sleep, timeout};

use super::Peers;
use super::call_service::Handlers;
use super::calls::Call;

/// How often this node looks which ranges with global keys it leads.
const LIST_EVERY: Duration = Duration::from_millis(200);
/// How often it asks them whether their leases can be renewed. Each delay here is missing at the end of a lease.
const RENEW_EVERY: Duration = Duration::from_millis(25);
/// Writes that begin or end within this time share a call.
const PAUSE_MIN: Duration = Duration::from_millis(2);
/// A later answer is of no use, because the lease has ended.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// The reads that the holders of a node serve within this time share a reading of their leaseholder's clock.
const CLOCKS_PAUSE: Duration = Duration::from_millis(10);

/// Runs the near leases, as long as the node does. It sleeps while no follower reads.
pub async fn run_near(env: Env, store: Store, peers: Peers) {
    futures::future::join(grant_near(&env, &store, &peers), read_clocks(&env, &store, &peers)).await;
}

/// Reads the clocks that the answers of the leaseholders would have shown. Without an early reading, a transaction that is
/// replayed at its snapshot cannot ignore a later commit (`range::observed_ts`), and fails. No statement waits for this.
async fn read_clocks(env: &Env, store: &Store, peers: &Peers) {
    loop {
        for node in store.next_spared_leaders().await {
            env.spawn("leaseholder-clock", read_clock(peers.clone(), node));
        }
        sleep(CLOCKS_PAUSE).await;
    }
}

/// The connection keeps the reading.
async fn read_clock(peers: Peers, node: NodeId) {
    let call = Call::exchange_clocks();
    let _known_runs = timeout(ANSWER_WITHIN, peers.call(node, &call)).await;
}

async fn grant_near(env: &Env, store: &Store, peers: &Peers) {
    let schedule = store.grant_schedule();
    loop {
        let due = schedule.next_near().await;
        for (node, grants) in store.grant_near_leases(&due) {
            if !due.renewing.is_empty() {
                store.hurry_commit_notices(node, grants.iter().map(|(group, _)| *group));
            }
            env.spawn("near-leases", send_near(store.clone(), peers.clone(), node, grants));
        }
        // Writes that are announced meanwhile share the next call.
        tokio::task::yield_now().await;
    }
}

/// Answers [`Call::NearLeases`].
pub(super) fn answer_near(node: &Handlers, grants: NearGrants) -> Vec<(GroupId, NearAnswer)> {
    let answers = node.store().accept_near_leases(grants);
    // After a pause, the next statement would otherwise wait for the catalog's leaseholder.
    if node.store().holds_any_lease()
        && let Ok(sql) = node.sql()
    {
        sql.catalog.version.keep_leased();
    }
    answers
}

/// Sends the far grants, as long as the node runs. It ends at once if the node has no region.
pub async fn run(env: Env, store: Store, peers: Peers, sql: Arc<exec::Node>) {
    if env.topology().region().is_none() {
        return;
    }
    while !env.topology().has_far_nodes() {
        sleep(LIST_EVERY).await;
    }
    let (schedule, mut spans, mut version) = (store.grant_schedule(), BTreeSet::new(), None);
    loop {
        let catalog = sql.catalog.latest();
        if version.replace(catalog.shared_version) != Some(catalog.shared_version) {
            spans = global_spans(&catalog);
        }
        let (led, listed_at) = (led_ranges(&store, &spans), Instant::now());
        if led.is_empty() {
            sleep(LIST_EVERY).await;
        }
        while listed_at.elapsed() < LIST_EVERY {
            for (node, grants) in collect_grants(&store, &led) {
                store.hurry_commit_notices(node, grants.iter().map(|(group, _)| *group));
                env.spawn("replica-leases", send(store.clone(), peers.clone(), node, grants));
            }
            sleep(PAUSE_MIN).await;
            let _is_idle = timeout(RENEW_EVERY, schedule.far_due.notified()).await;
        }
    }
}

/// The catalog, and one span for the global tables of each database that has some.
fn global_spans(catalog: &Snapshot) -> BTreeSet<Span> {
    let mut spans = BTreeSet::from([keys::whole_catalog()]);
    for (_, descriptor) in catalog.descriptors() {
        if let Descriptor::Table(table) = descriptor
            && table.is_global()
        {
            spans.extend(datum::regions::global_span(table.row_spans().start().as_bytes()));
        }
    }
    spans
}

/// The ranges that this node leads in these spans, each with the spans that it overlaps.
fn led_ranges(store: &Store, spans: &BTreeSet<Span>) -> BTreeMap<GroupId, Vec<Span>> {
    let mut led: BTreeMap<GroupId, Vec<Span>> = BTreeMap::new();
    for span in spans {
        // An engine that cannot be read stops the node.
        for range in store.descriptors_in(span).unwrap_or_default() {
            if store.is_leading(range.id) {
                led.entry(range.id).or_default().push(span.clone());
            }
        }
    }
    led
}

fn collect_grants(store: &Store, led: &BTreeMap<GroupId, Vec<Span>>) -> BTreeMap<NodeId, LeaseGrants> {
    let mut by_node: BTreeMap<NodeId, LeaseGrants> = BTreeMap::new();
    for (range, spans) in led {
        for (node, grant) in store.grant_replica_leases(*range, spans) {
            by_node.entry(node).or_default().push((*range, grant));
        }
    }
    by_node
}

/// The call is never relayed: the two nodes must check each other's clocks (T12). The next one replaces a lost one.
async fn send(store: Store, peers: Peers, to: NodeId, grants: LeaseGrants) {
    let call = Call::replica_leases(grants);
    let answers = timeout(ANSWER_WITHIN, peers.call(to, &call)).await;
    if let Ok(Ok(answers)) = answers {
        store.note_lease_answers(to, &answers);
    }
}

/// [`send`] for near grants.
async fn send_near(store: Store, peers: Peers, to: NodeId, grants: NearGrants) {
    let call = Call::near_leases(grants);
    let answers = timeout(ANSWER_WITHIN, peers.call(to, &call)).await;
    if let Ok(Ok(answers)) = answers {
        store.note_near_answers(to, &answers);
    }
}
