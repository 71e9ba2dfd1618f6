//! Crashes at every call around loads. A block is durable before the entries in front of it are (IN4, IN5).

use base::{GroupId, Key, Span, Timestamp, TxnId};
use proto::{BlockBuilder, ClearSpanRequest, ExistingKeys, LoadRequest, Request, Response};

use super::{range_of, recording, split};
use crate::planted::{Bug, Bugs};
use crate::testing::{Disks, R1, Setup, commit, get_many, now};
use crate::{CheckId, Position, Store};

const BLOCKS: [[&str; 2]; 3] = [["a", "c"], ["b", "d"], ["x", "y"]];

async fn load(store: &Store, number: usize) {
    let mut builder = BlockBuilder::default();
    for key in BLOCKS[number] {
        builder.add(key.as_bytes(), b"v");
    }
    let request = LoadRequest {
        id: TxnId(u128::MAX - number as u128),
        block: builder.finish().unwrap(),
        existing: ExistingKeys::Refuse,
        checked_ts: now(),
        deadline: Timestamp::MAX,
    };
    let answer =
        store.send(range_of(store, BLOCKS[number][0]).unwrap(), Request::Load(Box::new(request))).await;
    assert!(matches!(answer, Ok(Response::Committed(_))), "{answer:?}");
}

/// The first crash after which a block is lost or there in part, or a replayed check has another checksum.
async fn first_wrong(bugs: Bugs) -> Option<String> {
    let disks = Disks::default();
    let (recorder, engines) = recording(&disks);
    let setup = Setup { real: true, bugs, ..Setup::default() };
    let store = Setup { engines: Some(engines), ..setup.clone() }.open(&disks).await;
    store.send(R1, commit(&["bb"])).await.unwrap();
    recorder.points.lock().clear();
    let span = Span::new(Key::from(&b"a"[..]), Key::from(&b"m"[..]));
    store.send(R1, Request::ClearSpan(ClearSpanRequest { span, read_below: Timestamp::ZERO })).await.unwrap();
    for number in 0..2 {
        load(&store, number).await;
        *recorder.acknowledged.lock() += 1;
    }
    store.begin_check(R1, CheckId::MAX).await.unwrap();
    let checksum = store.checksum(CheckId::MAX, Position::default(), false).await.unwrap();
    split(&store, "m", GroupId(2)).await;
    load(&store, 2).await;
    *recorder.acknowledged.lock() += 1;
    store.send(R1, commit(&["e"])).await.unwrap();
    store.shutdown().await;

    let points = std::mem::take(&mut *recorder.points.lock());
    assert!(points.iter().any(|point| point.what.starts_with("after ingest")));
    for point in &points {
        let store = setup.open(&point.disks).await;
        store.send(R1, commit(&["f"])).await.unwrap();
        let replayed = store.checksum(CheckId::MAX, Position::default(), false).await;
        let mut is_wrong = replayed.is_ok_and(|replayed| replayed != checksum);
        for (number, keys) in BLOCKS.iter().enumerate() {
            let answer = store.send(range_of(&store, keys[0]).unwrap(), get_many(keys)).await;
            let Ok(Response::Get(values)) = &answer else { panic!("crash {}: {answer:?}", point.what) };
            let there = values.iter().flatten().count();
            // An entry whose ingestion has begun is committed.
            let committed = point.acknowledged + u64::from(point.what.contains("ingest"));
            is_wrong |= there != keys.len() && (there > 0 || (number as u64) < committed);
        }
        store.shutdown().await;
        if is_wrong {
            return Some(point.what.clone());
        }
    }
    None
}

#[tokio::test(start_paused = true)]
async fn a_crash_at_any_call_around_a_load_leaves_whole_blocks() {
    assert_eq!(first_wrong(Bugs::default()).await, None);
}

#[tokio::test(start_paused = true)]
async fn planted_ingestions_out_of_order_are_found() {
    for bug in [Bug::LoadOvertakesBatch, Bug::AppliedBeforeIngestion, Bug::LoadOvertakesCheck] {
        assert!(first_wrong(Bugs::planted(bug)).await.is_some(), "{bug:?}");
    }
}
