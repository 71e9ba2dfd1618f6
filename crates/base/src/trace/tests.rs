use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::recording::SPANS_MAX;
use super::*;

const MS: Duration = Duration::from_millis(1);

async fn wait(kind: Kind, millis: u32) {
    let _span = span(kind);
    sleep(MS * millis).await;
}

async fn record(work: impl Future<Output = ()>) -> Recorded {
    let recording = Recording::begin(&[]);
    scope(Some(recording.context()), work).await;
    recording.finish()
}

/// Kind, parent, start and end in milliseconds.
fn tree(recorded: &Recorded) -> Vec<(Kind, Option<u32>, u64, u64)> {
    recorded.spans.iter().map(|s| (s.kind, s.parent, s.start / 1_000_000, s.end / 1_000_000)).collect()
}

#[tokio::test(start_paused = true)]
async fn each_moment_counts_once_for_its_first_part() {
    let request = async |lock, sync| {
        wait(Kind::LockWait, lock).await;
        within(Kind::Propose, async { futures::join!(wait(Kind::LogSync, sync), wait(Kind::Quorum, 10)) })
            .await;
        sleep(MS).await;
    };
    let mut recorded = record(async {
        futures::join!(within(Kind::Request, request(5, 4)), within(Kind::Request, request(7, 3)));
        sleep(MS * 2).await;
    })
    .await;
    let parts = [Part::LockWait, Part::Disk, Part::Replication, Part::Ranges];
    assert_eq!(parts.map(|part| recorded.breakdown.of(part)), [MS * 7, MS * 3, MS * 7, MS]);
    assert_eq!((recorded.breakdown.total(), recorded.took), (MS * 18, MS * 20));
}

#[tokio::test(start_paused = true)]
async fn only_tasks_that_inherit_are_recorded_and_only_until_the_end() {
    let recorded = record(async {
        tokio::spawn(wait(Kind::File, 1));
        tokio::spawn(inherit(within(Kind::Call, async {
            wait(Kind::Request, 1).await;
            sleep(MS * 100).await;
        })));
        sleep(MS * 2).await;
        let cancelled = async { drop(tokio::time::timeout(MS * 3, wait(Kind::LockWait, 50)).await) };
        within(Kind::Commit, cancelled).await;
    })
    .await;
    assert_eq!(tree(&recorded), [(Kind::Commit, None, 2, 5), (Kind::LockWait, Some(0), 2, 5)]);
    assert!(current().is_none());
}

#[tokio::test(start_paused = true)]
async fn spans_beyond_the_limit_still_count() {
    let mut recorded = record(async {
        for _ in 0..5000 {
            wait(Kind::LockWait, 1).await;
        }
    })
    .await;
    assert_eq!((recorded.spans.len(), recorded.dropped), (SPANS_MAX, 5000 - SPANS_MAX as u64));
    assert_eq!(recorded.breakdown.of(Part::LockWait), MS * 5000);
}

#[tokio::test(start_paused = true)]
async fn spans_of_another_node_lie_within_the_call_whatever_it_sends() {
    let there = |kind, parent, start, end| SpanRecord { kind, parent, start, end, request: None };
    let call = |spans| {
        within(Kind::Call, async {
            let sent = Instant::now();
            sleep(MS * 10).await;
            current().unwrap().adopt(sent, spans);
        })
    };
    let recorded = record(async {
        call(vec![there(Kind::Request, None, 0, 6_000_000), there(Kind::Apply, Some(0), 0, 1_000_000)]).await;
        call(vec![there(Kind::from(200), Some(7), u64::MAX, 3)]).await;
    })
    .await;
    let expected = [
        (Kind::Call, None, 0, 10),
        (Kind::Request, Some(0), 2, 8),
        (Kind::Apply, Some(1), 2, 3),
        (Kind::Call, None, 10, 20),
        (Kind::Unknown, Some(3), 20, 20),
    ];
    assert_eq!(tree(&recorded), expected);
}

#[test]
fn kinds_keep_their_numbers() {
    for number in 0..=u8::from(Kind::File) {
        assert_eq!(u8::from(Kind::from(number)), number);
    }
}

#[test]
fn a_traceparent_has_the_format_of_the_standard() {
    let text = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    let parent = TraceParent {
        trace_id: 0x0af7651916cd43dd8448eb211c80319c,
        span_id: 0xb7ad6b7169203331,
        sampled: true,
    };
    assert_eq!(TraceParent::parse(text), Some(parent));
    assert_eq!(TraceParent::find(&format!("a='ü',traceparent='{text}'")), Some(parent));
    assert_eq!(TraceParent::parse(&format!("01{}-more", &text[2..])), Some(parent));
    assert_eq!(
        TraceParent::parse(&text.replace("-01", "-02")),
        Some(TraceParent { sampled: false, ..parent })
    );
    for wrong in [
        String::new(),
        text.to_ascii_uppercase(),
        format!("{text}-more"),
        format!("ff{}", &text[2..]),
        text.replace("-0a", "-+a"),
        text.replace("b7ad6b7169203331", &"0".repeat(16)),
        text[..54].to_owned(),
    ] {
        assert_eq!(TraceParent::parse(&wrong), None, "{wrong}");
    }
}
