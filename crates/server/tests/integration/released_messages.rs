//! The calls between nodes and the admin calls of released versions: this version reads and writes the same bytes.

use std::collections::BTreeMap;
use std::time::Duration;

use base::trace::SpanRecord;
use base::version::Version;
use base::{GroupId, Timestamp};
use bytes::Bytes;
use exec::statement_stats::{MultiRangeCalls, StatementReport};
use golden::messages::{Recorded, has_variants};
use proto::wire::message::{decode, encode};
use proto::{KvError, RangeStatus, Response, SessionStatus};
use serde::Serialize;
use serde::de::DeserializeOwned;
use server::membership::join_service::{Answer, Question};
use server::peers::calls::{Call, Relayed, TxnState};

fn check<T: Serialize + DeserializeOwned>(recorded: &mut Recorded, kind: &str) -> Vec<T> {
    recorded.check(kind, decode::<T>, encode)
}

/// Each node of a cluster knows these calls, so they are sent to all.
fn check_calls(recorded: &mut Recorded) {
    for call in check::<Call>(recorded, "call") {
        assert_eq!(call.since(), Version::OLDEST);
    }
}

#[test]
fn calls_of_version_4_keep_their_bytes() {
    let recorded = &mut Recorded::read("testdata/calls-4.txt");
    check_calls(recorded);
    check::<Result<Response, KvError>>(recorded, "range-answer");
    check::<Option<Bytes>>(recorded, "raft-answer");
    check::<Relayed>(recorded, "relay-answer");
    check::<Option<TxnState>>(recorded, "is-live-answer");
    check::<Vec<RangeStatus>>(recorded, "statuses-answer");
    check::<bool>(recorded, "signal-answer");
    check::<Vec<SessionStatus>>(recorded, "sessions-answer");
    check::<Option<Timestamp>>(recorded, "give-back-answer");
    check::<Vec<GroupId>>(recorded, "without-answer");

    // These enums are parts of calls and answers that nodes of version 4 receive. A later variant is listed here once
    // its sender checks the cluster version.
    recorded.has_variants::<proto::Request>(&[
        "Merge",
        "UnlockNumbers",
        "Announce",
        "LockFree",
        "Export",
        "DeferredCommit",
        "Batch",
        "ExportShards",
        "Load",
        "PassLocks",
        "Leave",
        "Mark",
    ]);
    recorded.has_variants::<Response>(&[
        "Duplicate",
        "Frozen",
        "Merged",
        "CountedScan",
        "UpdatedExisting",
        "Announced",
        "Export",
        "Batch",
        "Mark",
    ]);
    recorded.has_variants::<KvError>(&["Waited"]);
    recorded.has_variants::<proto::Decision>(&[]);
    recorded.has_variants::<proto::LockStrength>(&[]);
    recorded.has_variants::<proto::LockWait>(&[]);
    recorded.has_variants::<proto::RangeMode>(&[]);
    recorded.has_variants::<proto::ScanRows>(&[]);
    recorded.has_variants::<proto::SessionSignal>(&[]);
    recorded.has_variants::<proto::Staged>(&[]);
    recorded.has_variants::<proto::TxnRecord>(&[]);
    recorded.has_variants::<Relayed>(&[]);
}

#[test]
fn calls_of_version_6_keep_their_bytes() {
    let recorded = &mut Recorded::read("testdata/calls-6.txt");
    check_calls(recorded);
    check::<Result<Response, KvError>>(recorded, "range-answer");
    check::<(Result<Response, KvError>, Vec<SpanRecord>)>(recorded, "traced-answer");
    check::<(Vec<Result<proto::BatchResponse, KvError>>, Vec<SpanRecord>)>(recorded, "batches-answer");
    check::<(proto::ForwardOutcome, Vec<SpanRecord>)>(recorded, "forwarded-answer");
    check::<Vec<(GroupId, proto::RangeLoad)>>(recorded, "loads-answer");
    check::<Vec<proto::RangeEvent>>(recorded, "range-log-answer");
    check::<placement_planner::Locality>(recorded, "locality-answer");
    check::<Vec<replica::Followers>>(recorded, "followers-answer");
    check::<lock_waits::Report>(recorded, "wait-report-answer");
    check::<table_locks::Answer>(recorded, "table-locks-answer");
    check::<server::peers::write_pressure::WritePressure>(recorded, "write-pressure-answer");
    check::<advisory_locks::Usage>(recorded, "advisory-answer");
    check::<Option<txn::KnownRuns>>(recorded, "clocks-answer");
    check::<Vec<exec::jobs::Job>>(recorded, "jobs-answer");
    check::<server::peers::inspection::Work>(recorded, "work-answer");
    check::<server::peers::inspection::NodeFacts>(recorded, "node-answer");
    check::<Result<server::repair::RangeReport, String>>(recorded, "check-answer");
    check::<Result<replica::Chunk, replica::CheckError>>(recorded, "checksum-answer");
    check::<exec::totals::NodeCounters>(recorded, "counters-answer");
    check::<exec::blocking::NodeLocks>(recorded, "locks-answer");
    check::<Vec<exec::IndexBuild>>(recorded, "builds-answer");
    check::<Result<external_storage::folder::Piece, external_storage::Error>>(recorded, "piece-answer");
    check::<Result<(Vec<external_storage::Entry>, bool), external_storage::Error>>(recorded, "list-answer");
    check::<Question>(recorded, "question");
    check::<Answer>(recorded, "answer");

    // As for version 4, a later variant is listed here once its sender checks the cluster version.
    recorded.has_variants::<proto::Request>(&["ExportShards", "Load", "PassLocks", "Leave", "Mark"]);
    recorded.has_variants::<Response>(&["Duplicate", "Mark"]);
    recorded.has_variants::<KvError>(&[]);
    recorded.has_variants::<table_locks::Message>(&[]);
    recorded.has_variants::<table_locks::Answer>(&[]);
}

#[test]
fn calls_of_version_7_keep_their_bytes() {
    let recorded = &mut Recorded::read("testdata/calls-7.txt");
    check_calls(recorded);
    check::<Result<Response, KvError>>(recorded, "range-answer");
    check::<Vec<Option<(Result<Response, KvError>, Vec<SpanRecord>)>>>(recorded, "bundle-answer");
    check::<Option<server::peers::range_lookup::LookupAnswer>>(recorded, "lookup-answer");
    check::<replica::NodeHeartbeatReply>(recorded, "heartbeat-answer");
    check::<server::placement::survey::Report>(recorded, "changes-answer");
    check::<Vec<replica::KeySample>>(recorded, "samples-answer");
    check::<server::placement::overview::RangeCosts>(recorded, "costs-answer");
    check::<Option<proto::RosterPage>>(recorded, "roll-answer");
    check::<Vec<(GroupId, proto::replica_leases::LeaseAnswer)>>(recorded, "leases-answer");
    check::<Result<server::placement::settle::Step, String>>(recorded, "settle-answer");
    check::<BTreeMap<String, Duration>>(recorded, "distances-answer");
    check::<Option<exec::index_check::PartSums>>(recorded, "sums-answer");
    check::<(StatementReport, Vec<MultiRangeCalls>)>(recorded, "statements-answer");
    check::<Vec<exec::CopyStatus>>(recorded, "copies-answer");
    check::<exec::running_ids::IdReport>(recorded, "ids-answer");
    check::<Option<exec::id_registry::IdStatus>>(recorded, "id-status-answer");
    check::<Question>(recorded, "question");
    check::<Answer>(recorded, "answer");

    // The enums that are new in this version. A later variant is listed here once its sender checks the cluster version.
    recorded.has_variants::<proto::ExistingKeys>(&[]);
    recorded.has_variants::<server::peers::range_lookup::Lookup>(&[]);
    recorded.has_variants::<server::placement::settle::Step>(&["Leave"]);
    recorded.has_variants::<exec::id_registry::IdStatus>(&[]);
}

#[test]
fn calls_of_version_8_keep_their_bytes() {
    let recorded = &mut Recorded::read("testdata/calls-8.txt");
    check_calls(recorded);
    check::<Result<server::placement::settle::Step, String>>(recorded, "settle-answer");
    check::<Vec<Vec<base::Key>>>(recorded, "footprints-answer");
    check::<(Bytes, Duration)>(recorded, "limited-answer");
    check::<Vec<exec::LimitUsage>>(recorded, "limits-answer");
    check::<exec::sequence::Reply>(recorded, "sequence-answer");
    check::<history::Excerpt>(recorded, "history-answer");
    check::<exec::plan_pins::OutlineAnswer>(recorded, "outline-answer");

    // The enums that are new in this version. A later variant is listed here once its sender checks the cluster version.
    recorded.has_variants::<exec::sequence::Request>(&[]);
    recorded.has_variants::<exec::sequence::Reply>(&[]);
    recorded.has_variants::<history::Record>(&[]);
    recorded.has_variants::<exec::plan_pins::OutlineAnswer>(&[]);
}

/// A call that no release knows is listed here once its declaration has `since`, or is retired.
#[test]
fn each_call_without_a_version_is_released() {
    let read = |version| std::fs::read_to_string(format!("testdata/calls-{version}.txt")).unwrap();
    let text = [4, 6, 7, 8].map(read).concat();
    has_variants::<Call>(
        &text,
        &[
            "Counted",
            "NearLeases",
            "ReportClosed",
            "RetiredDescriptors",
            "RetiredNotify",
            "RetiredPlacement",
            "RetiredWaits",
            "Vacuum",
        ],
    );
    has_variants::<server::peers::inspection::Inspection>(&text, &["RetiredStatements"]);
    has_variants::<server::peers::measurement::Measurement>(
        &text,
        &["LeaseHolders", "RetiredCounters", "RetiredWriters"],
    );
}

#[test]
fn admin_calls_keep_their_bytes() {
    let recorded = &mut Recorded::read("testdata/admin.txt");
    check::<(Version, Question)>(recorded, "question");
    check::<(Version, Answer)>(recorded, "answer");
}
