//! Schedules.

use std::time::Duration;

use bytes::Bytes;
use jobs::{Action, NewSchedule, Recurrence, ScheduleRef};
use tokio::time::sleep;

use crate::cluster::{Cluster, KIND};

fn new() -> NewSchedule {
    NewSchedule {
        name: Some("s".into()),
        kind: KIND,
        description: "test".into(),
        user: "u".into(),
        recurrence: Recurrence::parse("@every 10s").unwrap(),
        first_run: None,
        state: Bytes::new(),
    }
}

#[tokio::test(start_paused = true)]
async fn far_nodes_start_and_end_the_job_of_a_schedule_that_is_written_all_the_time() {
    let cluster = Cluster::far(1, Duration::from_millis(300));
    let daily = NewSchedule { recurrence: Recurrence::parse("@daily").unwrap(), ..new() };
    cluster.gateway.create_schedule(daily, &|_| Ok(false), &|_| Ok(())).await.unwrap();
    let (name, began) = (ScheduleRef::Name("s".into()), tokio::time::Instant::now());
    while cluster.gateway.read_schedules().await.unwrap()[0].state.is_empty() {
        assert!(began.elapsed() < Duration::from_secs(120), "no job has ended");
        // It rewrites the record, or fails at the lock of a far node.
        drop(cluster.gateway.control_schedule(&name, Action::Resume).await);
        sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_schedule_starts_one_job_each_time_and_keeps_the_last_records() {
    let cluster = Cluster::new(1_000);
    let gateway = &cluster.gateway;
    assert!(gateway.create_schedule(new(), &|_| Ok(false), &|_| Ok(())).await.unwrap().is_some());
    assert!(gateway.create_schedule(new(), &|_| Ok(false), &|_| Ok(())).await.unwrap().is_none());
    let runs = async || gateway.read_schedules().await.unwrap()[0].state.len();
    sleep(Duration::from_secs(145)).await;
    assert_eq!((runs().await, cluster.script.begun.lock().len()), (15, 15));
    assert_eq!(gateway.list().await.unwrap().len(), 10);

    let name = ScheduleRef::Name("s".into());
    gateway.control_schedule(&name, Action::Pause).await.unwrap();
    sleep(Duration::from_secs(100)).await;
    assert_eq!(runs().await, 15);
    gateway.control_schedule(&name, Action::Resume).await.unwrap();
    sleep(Duration::from_secs(5)).await;
    assert_eq!(runs().await, 16, "missed runs are not made up for");

    assert!(gateway.protected(cluster.now()).await.unwrap().is_some());
    gateway.control_schedule(&name, Action::Cancel).await.unwrap();
    assert_eq!(gateway.protected(cluster.now()).await.unwrap(), None);
    assert!(gateway.schedules().await.unwrap().is_empty());
}
