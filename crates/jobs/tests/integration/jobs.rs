//! The life of a job.

use std::time::Duration;

use jobs::{Action, Error, JobId, NewJob, State};
use tokio::time::sleep;

use crate::cluster::{Cluster, job_of};

const SECOND: Duration = Duration::from_secs(1);

fn code(error: txn::Error) -> &'static str {
    Error::from(error).into_sql().code()
}

#[tokio::test(start_paused = true)]
async fn each_piece_runs_once_at_its_node() {
    let cluster = Cluster::new(0);
    let id = cluster.gateway.submit(job_of(6), "u".into()).await.unwrap();
    // Heartbeats keep the claims.
    sleep(60 * SECOND).await;
    cluster.script.permits.add_permits(3);
    sleep(SECOND).await;
    let job = cluster.gateway.status(id).await.unwrap();
    assert_eq!((job.state, job.fraction, job.activity.as_deref()), (State::Running, 0.5, Some("writing")));
    cluster.script.permits.add_permits(3);
    let job = cluster.gateway.wait(id).await.unwrap();
    assert_eq!((job.state, &job.result[..]), (State::Succeeded, &[0, 1, 2, 3, 4, 5][..]));
    assert_eq!(cluster.writers().await, [1, 2, 3, 1, 2, 3]);
    assert_eq!(cluster.script.begun.lock().len(), 6);
}

#[tokio::test(start_paused = true)]
async fn other_nodes_take_over_the_job_and_the_pieces_of_a_dead_node() {
    let mut cluster = Cluster::new(0);
    let id = cluster.gateway.submit(job_of(3), "u".into()).await.unwrap();
    sleep(2 * SECOND).await;
    let dead = cluster.gateway.status(id).await.unwrap().node.unwrap();
    cluster.kill(dead);
    sleep(SECOND).await;
    cluster.script.permits.add_permits(3);
    let job = tokio::time::timeout(10 * SECOND, cluster.gateway.wait(id)).await.unwrap().unwrap();
    assert_eq!((job.state, &job.result[..]), (State::Succeeded, &[0, 1, 2][..]));
    let writers = cluster.writers().await;
    assert!(writers.len() == 3 && !writers.contains(&(dead.0 as u8)), "{writers:?}");
}

#[tokio::test(start_paused = true)]
async fn only_a_routine_job_is_taken_over_as_soon_as_its_node_is_gone() {
    for (is_routine, state) in [(true, State::Succeeded), (false, State::Running)] {
        let mut cluster = Cluster::new(0);
        let id = cluster.gateway.submit(NewJob { is_routine, ..job_of(3) }, "u".into()).await.unwrap();
        sleep(2 * SECOND).await;
        let dead = cluster.gateway.status(id).await.unwrap().node.unwrap();
        cluster.kill(dead);
        cluster.disconnect(dead);
        sleep(SECOND / 10).await;
        cluster.script.permits.add_permits(3);
        sleep(2 * SECOND).await;
        assert_eq!(cluster.gateway.status(id).await.unwrap().state, state);
    }
}

#[tokio::test(start_paused = true)]
async fn nodes_that_cannot_reach_each_other_take_a_routine_job_over_only_once() {
    let cluster = Cluster::new(0);
    let id = cluster.gateway.submit(NewJob { is_routine: true, ..job_of(1) }, "u".into()).await.unwrap();
    sleep(2 * SECOND).await;
    (1..=3).for_each(|node| cluster.disconnect(base::NodeId(node)));
    sleep(60 * SECOND).await;
    assert_eq!(cluster.script.begun.lock().len(), 2);
    cluster.script.permits.add_permits(1);
    assert_eq!(cluster.gateway.wait(id).await.unwrap().state, State::Succeeded);
}

#[tokio::test(start_paused = true)]
async fn a_routine_job_goes_on_soon_after_a_long_outage() {
    let cluster = Cluster::new(1_000);
    let outage = Error::Interrupted(datum::Error::new("57P03", "the node of the folder is down"));
    *cluster.script.errors.lock() = vec![outage; 1_000];
    let id = cluster.gateway.submit(NewJob { is_routine: true, ..job_of(1) }, "u".into()).await.unwrap();
    // With pauses of up to 8 s, the next attempt would begin after almost 24 s.
    sleep(17 * SECOND).await;
    cluster.script.errors.lock().clear();
    sleep(3 * SECOND).await;
    assert_eq!(cluster.gateway.status(id).await.unwrap().state, State::Succeeded);
}

#[tokio::test(start_paused = true)]
async fn nodes_whose_reads_are_always_slow_take_over_too() {
    let mut cluster = Cluster::far(0, 3 * SECOND);
    let id = cluster.gateway.submit(job_of(1), "u".into()).await.unwrap();
    let owner = async |cluster: &Cluster, other_than| loop {
        match cluster.gateway.status(id).await.unwrap().node {
            Some(node) if Some(node) != other_than => break node,
            _ => sleep(SECOND).await,
        }
    };
    let dead = tokio::time::timeout(120 * SECOND, owner(&cluster, None)).await.unwrap();
    cluster.kill(dead);
    tokio::time::timeout(300 * SECOND, owner(&cluster, Some(dead))).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_paused_job_writes_nothing_until_it_is_resumed() {
    let cluster = Cluster::new(0);
    let id = cluster.gateway.submit(job_of(3), "u".into()).await.unwrap();
    sleep(SECOND).await;
    cluster.gateway.control(id, Action::Pause).await.unwrap();
    cluster.script.permits.add_permits(100);
    sleep(60 * SECOND).await;
    assert_eq!(cluster.gateway.wait(id).await.unwrap().state, State::Paused);
    assert_eq!(cluster.writers().await, [0_u8; 0]);
    cluster.gateway.control(id, Action::Resume).await.unwrap();
    assert_eq!(cluster.gateway.wait(id).await.unwrap().state, State::Succeeded);
    assert_eq!(code(cluster.gateway.control(id, Action::Cancel).await.unwrap_err()), "55000");
    assert_eq!(code(cluster.gateway.control(JobId(99), Action::Pause).await.unwrap_err()), "42704");
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_job_is_reverted_and_protects_nothing() {
    let cluster = Cluster::new(0);
    let protected = Some(cluster.now());
    let id = cluster.gateway.submit(NewJob { protected, ..job_of(3) }, "u".into()).await.unwrap();
    sleep(SECOND).await;
    assert_eq!(cluster.gateway.protected(cluster.now()).await.unwrap(), protected);
    cluster.gateway.control(id, Action::Cancel).await.unwrap();
    cluster.script.permits.add_permits(100);
    assert_eq!(cluster.gateway.wait(id).await.unwrap().state, State::Canceled);
    assert_eq!(*cluster.script.reverted.lock(), [id]);
    assert_eq!(cluster.writers().await, [0_u8; 0]);
    assert_eq!(cluster.gateway.protected(cluster.now()).await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn the_protection_of_a_paused_job_ends_after_a_day() {
    let cluster = Cluster::new(0);
    let protected = Some(cluster.now());
    let id = cluster.gateway.submit(NewJob { protected, ..job_of(1) }, "u".into()).await.unwrap();
    cluster.gateway.control(id, Action::Pause).await.unwrap();
    sleep(86_000 * SECOND).await;
    assert_eq!(cluster.gateway.protected(cluster.now()).await.unwrap(), protected);
    sleep(1_000 * SECOND).await;
    assert_eq!(cluster.gateway.protected(cluster.now()).await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn the_kind_of_an_error_decides_how_often_a_piece_is_tried() {
    let cause = datum::Error::new("58030", "no").hint("Try later.");
    for (errors, attempts, state) in [
        (vec![Error::Interrupted(cause.clone()); 10], 11, State::Succeeded),
        (vec![Error::External(cause.clone()); 2], 3, State::Succeeded),
        (vec![Error::External(cause.clone()); 10], 3, State::Failed),
        (vec![Error::Failed(cause.clone()); 10], 1, State::Failed),
    ] {
        let cluster = Cluster::new(100);
        *cluster.script.errors.lock() = errors;
        let id = cluster.gateway.submit(job_of(1), "u".into()).await.unwrap();
        let job = cluster.gateway.wait(id).await.unwrap();
        assert_eq!((cluster.script.begun.lock().len(), job.state), (attempts, state));
        assert_eq!(job.error, (state == State::Failed).then(|| cause.clone()));
        assert_eq!(cluster.script.reverted.lock().len(), usize::from(state == State::Failed));
    }
}
