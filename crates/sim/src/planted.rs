//! Planted bugs, by name. If one of them is active, some seed must fail.

/// Options for the bugs of the cache of columns.
#[cfg(debug_assertions)]
const STRIPES: &str = "--faults hand-over --workloads reports \
                       --pin cache.stripe_rows=6,cache.stripe_scan_rows=2,range.short_scan_keys=1";

/// The same for key scans.
#[cfg(debug_assertions)]
const KEY_SCANS: &str =
    "--faults hand-over --workloads key-scans --pin sql.key_scan_lookups_cost=0,sql.key_scan_cost=0";

/// Options for the bugs of vector indexes.
#[cfg(debug_assertions)]
const VECTORS: &str = "--faults hand-over --workloads vectors --latency 2";

/// Options for the bugs of reads at a node that is cut off.
#[cfg(debug_assertions)]
const CUT_OFF: &str = "--faults ambush --workloads cut-off-served --nodes 3 --latency 2 --max-offset 250";

/// The name of each bug, options that make the simulator find it soon, and a function that activates it.
#[cfg(debug_assertions)]
const BUGS: &[(&str, &str, fn())] = &[
    ("skip-validation", "--faults hand-over --workloads on-call,bank", || {
        range(range::planted::Bug::SkipValidation)
    }),
    (
        "ignore-uncertainty",
        "--faults lost-answers --fault-gap 400 --workloads register --max-offset 2500",
        || range(range::planted::Bug::IgnoreUncertainty),
    ),
    ("ignore-ts-cache", "--faults clock-jump --workloads append,bank", || {
        range(range::planted::Bug::IgnoreTsCache)
    }),
    ("skip-first-look", "--faults lost-answers --fault-gap 400 --workloads counter", || {
        range(range::planted::Bug::SkipFirstLook)
    }),
    ("split-forgets-reads", "--faults clock-jump --workloads set,register --many-splits", || {
        range(range::planted::Bug::SplitForgetsReads)
    }),
    (
        "group-serves-its-hull",
        "--raft-groups forced --faults hand-over --workloads bank,append --many-splits",
        || range(range::planted::Bug::GroupServesItsHull),
    ),
    (
        "leave-guards-first-span",
        "--raft-groups forced --faults slow-apply --workloads bank,append --many-splits",
        || range(range::planted::Bug::LeaveGuardsFirstSpan),
    ),
    (
        "snapshot-without-guests",
        "--raft-groups forced --faults isolation --workloads bank,append --many-splits --raft-log-bytes 1000",
        || replica::plant(replica::Bug::SnapshotWithoutGuests),
    ),
    ("leave-forgets-reads", "--raft-groups forced --faults clock-jump --workloads set,register", || {
        range(range::planted::Bug::SplitForgetsReads)
    }),
    (
        "join-forgets-reads",
        "--raft-groups forced --faults clock-jump --workloads set,register --many-splits",
        || range(range::planted::Bug::MergeForgetsReads),
    ),
    ("changed-keys-survive-join", "--raft-groups forced --faults slow-apply --workloads export", || {
        range(range::planted::Bug::ChangedKeysSurviveMerge)
    }),
    ("write-under-read-lease", "--workloads ddl", || range(range::planted::Bug::WriteUnderReadLease)),
    ("write-unannounced", "--faults region-cut --workloads register,region-tables --regions 1", || {
        range(range::planted::Bug::WriteUnannounced)
    }),
    (
        "write-below-replica-reads",
        "--faults region-cut --workloads register,region-tables --regions 1",
        || range(range::planted::Bug::WriteBelowReplicaReads),
    ),
    (
        "replica-reads-before-applied",
        "--faults slow-apply --workloads register,region-tables --regions 1",
        || range(range::planted::Bug::ReplicaReadsBeforeApplied),
    ),
    (
        "replica-lease-never-ends",
        "--faults region-cut --workloads register,region-tables --regions 1",
        || range(range::planted::Bug::ReplicaLeaseNeverEnds),
    ),
    (
        "transfer-keeps-replica-leases",
        "--faults hand-over --workloads register,region-tables --regions 1",
        || range(range::planted::Bug::TransferKeepsReplicaLeases),
    ),
    ("near-write-unannounced", "--replica-leases forced --workloads pages --faults clock-jump", || {
        range(range::planted::Bug::WriteUnannounced)
    }),
    ("near-write-below-reads", "--replica-leases forced --workloads pages --faults clock-jump", || {
        range(range::planted::Bug::WriteBelowReplicaReads)
    }),
    (
        "near-lease-never-ends",
        "--replica-leases forced --workloads pages --faults closed-link --fault-gap 1000",
        || range(range::planted::Bug::ReplicaLeaseNeverEnds),
    ),
    (
        "transfer-keeps-near-leases",
        "--replica-leases forced --workloads register,bank --faults hand-over --fault-gap 1000",
        || range(range::planted::Bug::TransferKeepsReplicaLeases),
    ),
    (
        "lease-ends-without-offset",
        "--replica-leases forced --workloads pages --faults isolation --fault-gap 1500 --fault-length 800 \
         --max-offset 2500 --latency 2 --nodes 3 --pin test.forced_marks=0,test.forced_replica_leases=2",
        || range(range::planted::Bug::LeaseEndsWithoutOffset),
    ),
    ("index-leaves-unannounced", "--replica-leases forced --workloads pages --faults clock-jump", || {
        range(range::planted::Bug::IndexLeavesUnannounced)
    }),
    ("unlisted-before-applied", "--replica-leases forced --workloads pages --faults slow-apply", || {
        range(range::planted::Bug::UnlistedBeforeApplied)
    }),
    (
        "applied-state-outlives-change",
        "--replica-leases forced --workloads pages --faults hand-over --many-splits",
        || range(range::planted::Bug::AppliedStateOutlivesChange),
    ),
    (
        "index-leased-over-writes",
        "--replica-leases forced --workloads register,bank --faults slow-disk --fault-gap 1000",
        || range(range::planted::Bug::IndexLeasedOverWrites),
    ),
    ("spans-count-before-applied", "--replica-leases forced --workloads pages --faults slow-apply", || {
        range(range::planted::Bug::SpansCountBeforeApplied)
    }),
    ("return-forgets-reads", "--replica-leases forced --workloads pages --faults restart", || {
        range(range::planted::Bug::ReturnForgetsReads)
    }),
    ("mark-is-no-read", "--pin test.forced_marks=1 --workloads pages --faults slow-disk", || {
        range(range::planted::Bug::MarkIsNoRead)
    }),
    ("read-before-mark-applied", "--pin test.forced_marks=1 --workloads pages --faults slow-apply", || {
        replica::plant(replica::Bug::ReadBeforeMarkApplied)
    }),
    ("miss-reads-one-region", "--faults clock-jump --workloads regions --regions 1", || {
        exec(exec::planted::Bug::MissReadsOneRegion)
    }),
    ("unique-only-at-home", "--faults clock-jump --workloads regions --regions 1", || {
        exec(exec::planted::Bug::UniqueOnlyAtHome)
    }),
    ("no-marker", "--faults clock-jump --workloads regions --regions 1", || {
        exec(exec::planted::Bug::NoMarker)
    }),
    ("random-key-unguarded", "--faults clock-jump --workloads regions --regions 1", || {
        exec(exec::planted::Bug::RandomKeyUnguarded)
    }),
    ("setval-stays-fresh", "--faults clock-jump --workloads regions --regions 1", || {
        exec(exec::planted::Bug::SetvalStaysFresh)
    }),
    ("dead-span-misses-in-flight", "--faults slow-disk --workloads queue", || {
        range(range::planted::Bug::DeadSpanMissesInFlight)
    }),
    ("sweep-loses-writes", "--faults hand-over --workloads counter,bank", || {
        storage(storage::planted::Bug::SweepLosesWrites)
    }),
    ("tombstone-leaves-alone", "--faults hand-over --workloads queue", || {
        storage(storage::planted::Bug::TombstoneLeavesAlone)
    }),
    ("scan-ignores-horizon", "--faults hand-over --workloads bank", || {
        storage(storage::planted::Bug::ScanIgnoresHorizon)
    }),
    ("point-read-skips-past", "--faults lost-answers --fault-gap 400 --workloads counter,bank", || {
        storage(storage::planted::Bug::PointReadSkipsPast)
    }),
    ("deletion-skips-past", "--faults isolation --workloads bank,queue --raft-log-bytes 1000", || {
        storage(storage::planted::Bug::DeletionSkipsPast)
    }),
    ("step-ignores-cancellation", "--faults isolation --workloads bank,queue --raft-log-bytes 1000", || {
        storage(storage::planted::Bug::StepIgnoresCancellation)
    }),
    ("stripe-is-not-settled", STRIPES, || storage(storage::planted::Bug::StripeIsNotSettled)),
    ("stripe-serves-older-read", STRIPES, || storage(storage::planted::Bug::StripeServesOlderRead)),
    ("write-keeps-stripe", STRIPES, || storage(storage::planted::Bug::WriteKeepsStripe)),
    ("stripe-exceeds-span", STRIPES, || range(range::planted::Bug::StripeExceedsSpan)),
    ("stripe-hides-error", STRIPES, || range(range::planted::Bug::StripeHidesError)),
    ("key-scan-not-read", KEY_SCANS, || txn(txn::planted::Bug::KeyScanNotRead)),
    ("key-scan-in-table-order", KEY_SCANS, || exec(exec::planted::Bug::KeyScanInTableOrder)),
    ("value-without-row", "--faults hand-over --workloads documents --pin sql.large_value_bytes=64", || {
        datum(datum::planted::Bug::ValueWithoutRow)
    }),
    (
        "new-key-keeps-reference",
        "--faults hand-over --workloads documents --pin sql.large_value_bytes=64",
        || datum(datum::planted::Bug::NewKeyKeepsReference),
    ),
    (
        "large-value-from-latest",
        "--faults hand-over --workloads documents --pin sql.large_value_bytes=64",
        || txn(txn::planted::Bug::LargeValueFromLatest),
    ),
    (
        "large-value-not-deleted",
        "--faults hand-over --workloads documents --pin sql.large_value_bytes=64",
        || datum(datum::planted::Bug::LargeValueNotDeleted),
    ),
    (
        "leaseholder-drops-reference",
        "--faults hand-over --workloads documents --pin sql.large_value_bytes=64",
        || datum(datum::planted::Bug::LeaseholderDropsReference),
    ),
    (
        "note-without-large-value",
        "--faults hand-over --workloads documents --pin sql.large_value_bytes=64",
        || exec(exec::planted::Bug::NoteWithoutLargeValue),
    ),
    ("ignore-gc-threshold", "--workloads bank", || range(range::planted::Bug::IgnoreGcThreshold)),
    ("export-skips-old-intents", "--faults slow-apply --workloads export,bulk", || {
        range(range::planted::Bug::ExportSkipsOldIntents)
    }),
    ("export-checks-gc-at-end", "--faults hand-over --workloads export", || {
        range(range::planted::Bug::ExportChecksGcAtEnd)
    }),
    ("changed-keys-survive-merge", "--faults slow-apply --workloads export --many-splits", || {
        range(range::planted::Bug::ChangedKeysSurviveMerge)
    }),
    ("load-below-reads", "--faults slow-apply --workloads blocks", || {
        range(range::planted::Bug::LoadBelowReads)
    }),
    ("load-forgets-earlier-send", "--faults lost-answers --fault-gap 400 --workloads blocks", || {
        range(range::planted::Bug::LoadForgetsEarlierSend)
    }),
    ("load-overwrites-successor", "--faults hand-over --workloads blocks", || {
        range(range::planted::Bug::LoadOverwritesSuccessor)
    }),
    ("load-hidden-from-exports", "--faults hand-over --workloads blocks", || {
        range(range::planted::Bug::LoadHiddenFromExports)
    }),
    ("load-overtakes-batch", "--faults power --workloads blocks", || {
        replica::plant(replica::Bug::LoadOvertakesBatch)
    }),
    ("applied-before-ingestion", "--faults power --workloads blocks", || {
        replica::plant(replica::Bug::AppliedBeforeIngestion)
    }),
    ("idle-range-forgets-mark", "--faults slow-apply --workloads export --many-splits", || {
        range(range::planted::Bug::IdleRangeForgetsMark)
    }),
    ("idle-with-intents", "--faults slow-apply --workloads export --many-splits", || {
        range(range::planted::Bug::IdleWithIntents)
    }),
    ("idle-without-quorum", "--faults isolation --workloads export --many-splits", || {
        txn(txn::planted::Bug::IdleWithoutQuorum)
    }),
    ("unpack-before-write", "--faults power --workloads bulk --pin range.packed_effect_bytes=64", || {
        replica::plant(replica::Bug::UnpackBeforeWrite)
    }),
    ("leaseholder-forgets-garbage", "--garbage --latency 2", || {
        range(range::planted::Bug::LeaseholderForgetsGarbage)
    }),
    ("gc-ignores-statements", "--garbage --latency 2", || server(server::planted::Bug::GcIgnoresStatements)),
    ("collector-aborts-open-commit", "--garbage --latency 2", || {
        txn(txn::planted::Bug::CollectorAbortsOpenCommit)
    }),
    ("last-write-stays", "--faults hand-over --workloads export", || {
        replica::plant(replica::Bug::LastWriteStays)
    }),
    ("job-ignores-claim", "--faults hand-over --workloads backup", || {
        jobs(jobs::planted::Bug::JobIgnoresClaim)
    }),
    ("resume-skips-piece", "--faults hand-over --workloads backup", || {
        jobs(jobs::planted::Bug::ResumeSkipsPiece)
    }),
    ("gc-ignores-protection", "--faults hand-over --workloads backup", || {
        jobs(jobs::planted::Bug::GcIgnoresProtection)
    }),
    ("clear-ignores-protection", "--faults hand-over --workloads backup", || {
        exec(exec::planted::Bug::ClearIgnoresProtection)
    }),
    ("new-span-from-after", "--faults hand-over --workloads backup", || {
        backup(backup::planted::Bug::NewSpanFromAfter)
    }),
    ("position-before-layer", "--workloads standby --changes switchover,switchover --latency 2", || {
        backup(backup::planted::Bug::PositionBeforeLayer)
    }),
    ("layer-after-gap", "--workloads standby --changes gap", || backup(backup::planted::Bug::LayerAfterGap)),
    ("writer-passes-demotion", "--workloads standby --changes switchover", || {
        exec(exec::planted::Bug::WriterPassesDemotion)
    }),
    ("layer-keeps-version", "--workloads standby --changes switchover,switchover", || {
        backup(backup::planted::Bug::LayerKeepsVersion)
    }),
    ("promote-without-fence", "--workloads standby --changes race", || {
        backup(backup::planted::Bug::PromoteWithoutFence)
    }),
    ("promote-before-last-layer", "--workloads standby --changes switchover", || {
        backup(backup::planted::Bug::PromoteBeforeLastLayer)
    }),
    ("failover-keeps-ids", "--workloads standby --changes failover,switchover", || {
        backup(backup::planted::Bug::FailoverKeepsIds)
    }),
    ("follow-with-lost-tail", "--workloads standby --changes takeover", || {
        backup(backup::planted::Bug::FollowWithLostTail)
    }),
    ("block-outlasts-role", "--workloads standby --changes switchover,switchover", || {
        exec(exec::planted::Bug::BlockOutlastsRole)
    }),
    ("first-span-only", "--faults hand-over --workloads backup,tenants", || {
        backup(backup::planted::Bug::FirstSpanOnly)
    }),
    ("copy-reads-present", "--faults hand-over --workloads copies", || {
        exec(exec::planted::Bug::CopyReadsPresent)
    }),
    ("copy-renumbers", "--faults hand-over --workloads copies", || exec(exec::planted::Bug::CopyRenumbers)),
    ("copy-outlasts-statement", "--faults hand-over --workloads copies", || {
        exec(exec::planted::Bug::CopyOutlastsStatement)
    }),
    ("manifest-before-files", "--faults hand-over --workloads backup", || {
        std::mem::forget(backup_files::planted::plant(backup_files::planted::Bug::ManifestBeforeFiles));
    }),
    ("ttl-without-recheck", "--faults hand-over --workloads ttl", || {
        std::mem::forget(row_ttl::planted::plant(row_ttl::planted::Bug::TtlWithoutRecheck));
    }),
    ("cron-runs-overlap", "--faults hand-over --workloads cron", || {
        std::mem::forget(scheduled_sql::planted::plant(scheduled_sql::planted::Bug::CronRunsOverlap));
    }),
    ("cron-run-outlasts-claim", "--faults hand-over --workloads cron", || {
        std::mem::forget(scheduled_sql::planted::plant(scheduled_sql::planted::Bug::CronRunOutlastsClaim));
    }),
    ("cron-misses-change", "--faults hand-over --workloads cron", || {
        exec(exec::planted::Bug::CronMissesChange)
    }),
    ("build-without-codebook", VECTORS, || exec(exec::planted::Bug::BuildWithoutCodebook)),
    ("update-keeps-old-cell", VECTORS, || exec(exec::planted::Bug::UpdateKeepsOldCell)),
    ("order-by-estimate", VECTORS, || exec(exec::planted::Bug::OrderByEstimate)),
    ("candidates-without-own-writes", VECTORS, || exec(exec::planted::Bug::CandidatesWithoutOwnWrites)),
    ("stop-at-first-budget", VECTORS, || exec(exec::planted::Bug::StopAtFirstBudget)),
    ("cells-not-in-read-set", VECTORS, || exec(exec::planted::Bug::CellsNotInReadSet)),
    // A new slot waits for twice `--max-offset`, so a large one would leave little of a run.
    ("resume-at-next-cell", "--faults hand-over --workloads stream --max-offset 250", || {
        change_streams(change_streams::planted::Bug::ResumeAtNextCell)
    }),
    ("number-by-window", "--faults hand-over --workloads stream --max-offset 250", || {
        change_streams(change_streams::planted::Bug::NumberByWindow)
    }),
    ("resolve-ahead", "--faults hand-over --workloads stream --max-offset 250", || {
        change_streams(change_streams::planted::Bug::ResolveAhead)
    }),
    ("catalog-of-window", "--faults hand-over --workloads stream --max-offset 250", || {
        change_streams(change_streams::planted::Bug::CatalogOfWindow)
    }),
    ("updates-in-key-order", "--faults hand-over --workloads stream --max-offset 250", || {
        exec(exec::planted::Bug::UpdatesInKeyOrder)
    }),
    ("slot-overtakes-writers", "--faults hand-over --workloads statement-order --max-offset 250", || {
        exec(exec::planted::Bug::SlotOvertakesWriters)
    }),
    (
        "note-without-overwritten-value",
        "--faults hand-over --workloads statement-order --max-offset 250",
        || exec(exec::planted::Bug::NoteWithoutOverwrittenValue),
    ),
    ("run-outlasts-rollback", "--faults hand-over --workloads statement-order --max-offset 250", || {
        exec(exec::planted::Bug::RunOutlastsRollback)
    }),
    ("step-without-catalog", "--faults hand-over --workloads statement-order --max-offset 250", || {
        exec(exec::planted::Bug::StepWithoutCatalog)
    }),
    ("counter-deferred-twice", "--faults hand-over --workloads statement-order --max-offset 250", || {
        exec(exec::planted::Bug::CounterDeferredTwice)
    }),
    (
        "no-fencing",
        "--faults isolation --fault-length 8000 --fault-gap 2000 --nodes 3 --workloads stream --max-offset 250",
        || publisher(publisher::planted::Bug::NoFencing),
    ),
    ("snapshot-off-boundary", "--faults hand-over --workloads stream --max-offset 250", || {
        publisher(publisher::planted::Bug::SnapshotOffBoundary)
    }),
    ("keepalive-ahead", "--faults hand-over --workloads stream --max-offset 250", || {
        publisher(publisher::planted::Bug::KeepaliveAhead)
    }),
    ("slot-without-protection", "--faults hand-over --workloads stream --max-offset 250", || {
        publisher(publisher::planted::Bug::SlotWithoutProtection)
    }),
    ("publications-inside-cell", "--faults hand-over --workloads stream --max-offset 250", || {
        publisher(publisher::planted::Bug::PublicationsInsideCell)
    }),
    ("position-after-rows", "--faults hand-over --workloads subscription --max-offset 250", || {
        subscriber(subscriber::planted::Bug::PositionAfterRows)
    }),
    ("apply-without-claim", "--faults hand-over --workloads subscription --max-offset 250", || {
        subscriber(subscriber::planted::Bug::ApplyWithoutClaim)
    }),
    ("ack-before-commit", "--faults hand-over --workloads subscription --max-offset 250", || {
        subscriber(subscriber::planted::Bug::AckBeforeCommit)
    }),
    ("apply-below-snapshot", "--faults hand-over --workloads subscription --max-offset 250", || {
        subscriber(subscriber::planted::Bug::ApplyBelowSnapshot)
    }),
    ("copy-keeps-rows", "--faults hand-over --workloads subscription --max-offset 250", || {
        subscriber(subscriber::planted::Bug::CopyKeepsRows)
    }),
    ("checkpoint-before-ack", "--faults hand-over --workloads changefeed", || {
        changefeeds(changefeeds::planted::Bug::CheckpointBeforeAck)
    }),
    ("alter-moves-high-water", "--faults hand-over --workloads changefeed", || {
        changefeeds(changefeeds::planted::Bug::AlterMovesHighWater)
    }),
    ("resume-with-next-call", "--faults hand-over --workloads changefeed", || {
        changefeeds(changefeeds::planted::Bug::ResumeWithNextCall)
    }),
    ("resume-skips-scan", "--faults hand-over --workloads changefeed", || {
        changefeeds(changefeeds::planted::Bug::ResumeSkipsScan)
    }),
    ("cursor-at-next-cell", "--faults hand-over --workloads changefeed", || {
        changefeeds(changefeeds::planted::Bug::CursorAtNextCell)
    }),
    ("resolved-before-rows", "--faults hand-over --workloads changefeed", || {
        changefeeds(changefeeds::planted::Bug::ResolvedBeforeRows)
    }),
    ("schema-change-without-scan", "--faults hand-over --workloads changefeed", || {
        changefeeds(changefeeds::planted::Bug::SchemaChangeWithoutScan)
    }),
    ("condemn-after-one-look", "--faults clock-jump --nodes 3 --latency 50 --workloads deadlocks", || {
        std::mem::forget(lock_waits::planted::plant(lock_waits::planted::Bug::CondemnAfterOneLook));
    }),
    (
        "vote-within-lease",
        "--faults turncoat --workloads register --nodes 3 --latency 2 --max-offset 100",
        || replica::plant(replica::Bug::VoteWithinLease),
    ),
    (
        "forget-low-water-mark",
        "--faults isolation --fault-length 1500 --fault-gap 1500 --nodes 3 --workloads set,register",
        || replica::plant(replica::Bug::ForgetLowWaterMark),
    ),
    (
        "serve-after-hand-over",
        "--faults hand-over --fault-length 200 --fault-gap 400 --workloads register --latency 50",
        || replica::plant(replica::Bug::ServeAfterTransfer),
    ),
    (
        "acknowledge-in-flight",
        "--faults isolation --fault-gap 1500 --nodes 3 --latency 50 --workloads set --pin raft.pipeline_round_trip=0",
        || replica::plant(replica::Bug::AcknowledgeInFlight),
    ),
    ("acknowledge-before-sync", "--faults power --workloads counter", || {
        replica::plant(replica::Bug::AcknowledgeBeforeSync)
    }),
    ("purge-beyond-durable", "--faults hand-over --workloads counter,append --raft-log-bytes 4000", || {
        replica::plant(replica::Bug::PurgeBeyondDurable)
    }),
    (
        "split-resets-log",
        "--faults power --fault-length 300 --fault-gap 4000 --workloads set --many-splits",
        || replica::plant(replica::Bug::SplitResetsLog),
    ),
    (
        "snapshot-keeps-old-rows",
        "--faults torn-snapshot --workloads append,bank --raft-log-bytes 1000",
        || replica::plant(replica::Bug::SnapshotKeepsOldRows),
    ),
    (
        "resume-without-ingesting",
        "--faults torn-snapshot --workloads append,bank --raft-log-bytes 1000",
        || replica::plant(replica::Bug::ResumeWithoutIngesting),
    ),
    ("snapshot-without-records", "--faults departure --nodes 4 --workloads append", || {
        replica::plant(replica::Bug::SnapshotWithoutRecords)
    }),
    (
        "apply-in-spite-of-gap",
        "--faults unruly --fault-length 1000 --fault-gap 1 --latency 10 --workloads counter",
        || replica::plant(replica::Bug::ApplyInSpiteOfGap),
    ),
    (
        "promise-in-old-term",
        "--faults isolation,pause --fault-length 2000 --workloads register --nodes 3 --max-offset 100",
        || replica::plant(replica::Bug::PromiseInOldTerm),
    ),
    (
        "vote-despite-promise",
        "--faults one-way --fault-length 2000 --workloads register --nodes 3 --max-offset 100",
        || replica::plant(replica::Bug::VoteDespitePromise),
    ),
    (
        "refusal-renews-lease",
        "--faults isolation,pause --fault-length 2000 --workloads register --nodes 3 --max-offset 100",
        || replica::plant(replica::Bug::RefusalRenewsLease),
    ),
    (
        "silence-renews-lease",
        "--faults isolation --fault-length 2000 --workloads register --nodes 3 --max-offset 100",
        || replica::plant(replica::Bug::SilenceRenewsLease),
    ),
    ("repair-leaves-region", "--faults kill --workloads region-residency --regions 2", || {
        placement_planner(placement_planner::planted::Bug::RepairLeavesRegion)
    }),
    ("quorum-in-one-region", "--faults region-kill --workloads region-survival --nodes 4", || {
        placement_planner(placement_planner::planted::Bug::QuorumInOneRegion)
    }),
    ("write-before-placed", "--faults kill --workloads region-residency --regions 1", || {
        exec(exec::planted::Bug::WriteBeforePlaced)
    }),
    ("learners-renew-lease", "--faults lone-learner --workloads register --nodes 4", || {
        replica::plant(replica::Bug::LearnersRenewLease)
    }),
    ("unknown-is-failed", "--faults lost-answers --fault-gap 400 --workloads append", || {
        txn(txn::planted::Bug::UnknownIsFailed)
    }),
    ("notify-once", "--faults isolation,one-way,pause --workloads notify", || {
        std::mem::forget(server::planted::plant(server::planted::Bug::NotifyOnce));
    }),
    ("notify-twice", "--faults lost-answers --fault-gap 400 --workloads notify", || {
        std::mem::forget(server::planted::plant(server::planted::Bug::NotifyTwice));
    }),
    ("bundle-shares-outcome", "--faults hand-over --workloads bank,append", || {
        server(server::planted::Bug::BundleSharesOutcome)
    }),
    ("forward-ignores-validation", "--faults hand-over --workloads on-call,append", || {
        server(server::planted::Bug::ForwardIgnoresValidation)
    }),
    ("serve-unreachable-caller", "--outage closed-port", || rpc(rpc::planted::Bug::ServeUnreachableCaller)),
    ("trust-mute-node", "--outage no-egress", || rpc(rpc::planted::Bug::TrustMuteNode)),
    ("full-stop-skips-silent-node", "--full-stop", || server(server::planted::Bug::FullStopSkipsSilentNode)),
    ("full-stop-in-one-step", "--full-stop", || server(server::planted::Bug::FullStopInOneStep)),
    ("hung-node-stays", "--outage hung-disk", || server(server::planted::Bug::HungNodeStays)),
    ("full-node-keeps-ranges", "--outage full-disk", || server(server::planted::Bug::FullNodeKeepsRanges)),
    ("sick-node-ignores-quorum", "--outage all-disks-full", || {
        server(server::planted::Bug::SickNodeIgnoresQuorum)
    }),
    ("slow-disk-is-sick", "--outage slow-disk", || server(server::planted::Bug::SlowDiskIsSick)),
    ("sick-node-stays-out", "--outage hung-disk", || server(server::planted::Bug::SickNodeStaysOut)),
    ("withdrawn-node-is-live", "--outage hung-disk", || rpc(rpc::planted::Bug::WithdrawnNodeIsLive)),
    ("slow-clock-sample-dropped", "--outage far-bad-clock --max-offset 250", || {
        rpc(rpc::planted::Bug::SlowClockSampleDropped)
    }),
    ("follow-clock-step", "--outage clock-step", || server(server::planted::Bug::FollowClockStep)),
    ("lease-survives-clock-step", "--faults frozen-machine --workloads register", || {
        server(server::planted::Bug::LeaseSurvivesClockStep)
    }),
    ("start-without-comparing-clocks", "--outage wrong-clock-at-boot", || {
        server(server::planted::Bug::StartWithoutComparingClocks)
    }),
    ("forget-missed-name", "--faults hand-over --workloads ddl-objects", || {
        catalog(catalog::planted::Bug::ForgetMissedName)
    }),
    ("load-skips-index", "--faults hand-over --workloads private-load --pin load.private_bytes=2048", || {
        exec(exec::planted::Bug::LoadSkipsIndex)
    }),
    ("load-hides-rows", "--faults hand-over --workloads private-load --pin load.private_bytes=2048", || {
        exec(exec::planted::Bug::LoadHidesRows)
    }),
    (
        "load-keeps-record",
        "--faults hand-over --workloads private-load --pin load.private_bytes=2048",
        || exec(exec::planted::Bug::LoadKeepsRecord),
    ),
    ("version-used-twice", "--faults hand-over --workloads temporary", || {
        exec(exec::planted::Bug::VersionUsedTwice)
    }),
    ("shared-change-keeps-leases", "--faults hand-over --workloads temporary", || {
        exec(exec::planted::Bug::SharedChangeKeepsLeases)
    }),
    ("forget-search", "--faults hand-over --workloads ddl-objects", || {
        catalog(catalog::planted::Bug::ForgetSearch)
    }),
    ("commit-below-promise", "--workloads bulk", || txn(txn::planted::Bug::CommitBelowPromise)),
    ("unsliced-prepare", "--workloads bulk", || txn(txn::planted::Bug::UnslicedPrepare)),
    ("permit-held-while-waiting", "--workloads bulk", || range(range::planted::Bug::PermitHeldWhileWaiting)),
    ("writer-ignores-barrier", "--faults ambush --workloads table-lock", || {
        exec(exec::planted::Bug::WriterIgnoresBarrier)
    }),
    ("commit-after-lift", "--faults ambush --workloads table-lock", || {
        exec(exec::planted::Bug::CommitAfterLift)
    }),
    ("holders-outlive-lease", "--faults exile --workloads advisory", || {
        advisory_locks(advisory_locks::planted::Bug::HoldersOutliveLease)
    }),
    ("revoke-within-lease", "--faults exile --workloads advisory", || {
        advisory_locks(advisory_locks::planted::Bug::RevokeWithinLease)
    }),
    ("lost-node-keeps-locks", "--outage power", || {
        advisory_locks(advisory_locks::planted::Bug::LostNodeKeepsLocks)
    }),
    ("replan-drops-table-lock", "--faults hand-over --workloads table-lock", || {
        exec(exec::planted::Bug::ReplanDropsTableLock)
    }),
    ("miss-removed-key", "--faults clock-jump --workloads online-ddl", || {
        exec(exec::planted::Bug::MissRemovedKey)
    }),
    ("insert-before-delete", "--faults clock-jump --workloads online-ddl", || {
        exec(exec::planted::Bug::InsertBeforeDelete)
    }),
    ("skip-last-round", "--faults clock-jump --workloads online-ddl", || {
        exec(exec::planted::Bug::SkipLastRound)
    }),
    ("return-without-locks", "--faults clock-jump --workloads online-ddl", || {
        exec(exec::planted::Bug::ReturnWithoutLocks)
    }),
    ("suspend-any-lock", "--faults clock-jump --workloads online-ddl", || {
        exec(exec::planted::Bug::SuspendAnyLock)
    }),
    ("save-before-flush", "--faults clock-jump --workloads online-ddl", || {
        exec(exec::planted::Bug::SaveBeforeFlush)
    }),
    ("reuse-index-id", "--faults clock-jump --workloads online-ddl", || {
        exec(exec::planted::Bug::ReuseIndexId)
    }),
    ("publish-without-barrier", "--faults ambush --workloads online-ddl", || {
        exec(exec::planted::Bug::PublishWithoutBarrier)
    }),
    // A second time, because a build relies on it too.
    ("writer-ignores-barrier", "--faults ambush --workloads online-ddl", || {
        exec(exec::planted::Bug::WriterIgnoresBarrier)
    }),
    // With this offset, clocks differ by far more than the time between two statements.
    ("wait-skips-node", "--faults clock-jump --workloads causality --max-offset 2500", || {
        txn(txn::planted::Bug::WaitSkipsNode)
    }),
    ("token-not-awaited", "--faults clock-jump --workloads causality", || {
        exec(exec::planted::Bug::TokenNotAwaited)
    }),
    ("follower-ignores-token", "--faults clock-jump --workloads causality", || {
        exec(exec::planted::Bug::FollowerIgnoresToken)
    }),
    ("token-moves-clock", "--faults clock-jump --workloads causality", || {
        txn(txn::planted::Bug::TokenMovesClock)
    }),
    ("memory-survives-refresh", "--faults hand-over --workloads batches", || {
        txn(txn::planted::Bug::MemorySurvivesRefresh)
    }),
    ("memory-not-read", "--faults hand-over --workloads batches", || txn(txn::planted::Bug::MemoryNotRead)),
    ("scan-skips-shard", "--workloads bank --pin test.forced_shard_count=4", || {
        exec(exec::planted::Bug::ScanSkipsShard)
    }),
    ("colocated-join-forgets-read", "--faults hand-over --workloads shard-reads", || {
        txn(txn::planted::Bug::ColocatedJoinForgetsRead)
    }),
    ("refused-is-absent", "--faults hand-over --workloads batches", || {
        txn(txn::planted::Bug::RefusedIsAbsent)
    }),
    (
        "claim-not-read",
        "--faults isolation --fault-length 1500 --fault-gap 1500 --nodes 3 --workloads claims",
        || txn(txn::planted::Bug::ClaimNotRead),
    ),
    ("once-without-claim", "--faults hand-over --workloads payments", || {
        exec(exec::planted::Bug::OnceWithoutClaim)
    }),
    ("outcome-without-closing", "--faults hand-over --workloads payments", || {
        exec(exec::planted::Bug::OutcomeWithoutClosing)
    }),
    ("status-from-newest-version", "--faults lost-answers --fault-gap 400 --workloads payments", || {
        txn(txn::planted::Bug::StatusFromNewestVersion)
    }),
    ("doomed-commits", "--workloads claims", || exec(exec::planted::Bug::DoomedCommits)),
    ("late-unlock-frees", "--faults slow-disk --workloads claims", || {
        range(range::planted::Bug::LateUnlockFrees)
    }),
    ("delta-skips-check", "--faults hand-over --workloads commutative", || {
        range(range::planted::Bug::DeltaSkipsCheck)
    }),
    ("delta-read-unlocked", "--faults hand-over --workloads commutative", || {
        txn(txn::planted::Bug::DeltaReadUnlocked)
    }),
    ("last-updater-wins", "--workloads levels", || txn(txn::planted::Bug::LastUpdaterWins)),
    ("ended-ids-forgotten", "--workloads outbox", || exec(exec::planted::Bug::EndedIdsForgotten)),
    (
        "commit-off-the-roll",
        "--faults isolation --fault-length 8000 --fault-gap 3000 --nodes 3 --latency 2 --workloads outbox",
        || exec(exec::planted::Bug::CommitOffTheRoll),
    ),
    (
        "serve-beyond-bound",
        "--faults ambush --workloads sequence-order --nodes 3 --latency 2 --max-offset 250",
        || exec(exec::planted::Bug::ServeBeyondBound),
    ),
    (
        "serve-without-lease",
        "--faults ambush --workloads sequence-order --nodes 3 --latency 2 --max-offset 250",
        || exec(exec::planted::Bug::ServeWithoutLease),
    ),
    ("setval-passes-server", "--faults hand-over --workloads sequence-order --latency 2", || {
        exec(exec::planted::Bug::SetvalPassesServer)
    }),
    ("gateway-keeps-spare", "--faults hand-over --workloads sequence-order --latency 2", || {
        exec(exec::planted::Bug::GatewayKeepsSpare)
    }),
    ("stale-at-catalog-time", CUT_OFF, || exec(exec::planted::Bug::StaleAtCatalogTime)),
    ("stale-beyond-limit", CUT_OFF, || exec(exec::planted::Bug::StaleBeyondLimit)),
    ("stale-ignores-token", CUT_OFF, || exec(exec::planted::Bug::StaleIgnoresToken)),
    ("stale-warns-once", CUT_OFF, || exec(exec::planted::Bug::StaleWarnsOnce)),
    ("stale-takes-lock", CUT_OFF, || exec(exec::planted::Bug::StaleTakesLock)),
    ("stale-with-quorum", CUT_OFF, || exec(exec::planted::Bug::StaleWithQuorum)),
    ("skip-recheck", "--workloads levels", || exec(exec::planted::Bug::SkipRecheck)),
    (
        "ignore-lost-lock",
        "--faults isolation --fault-length 1500 --fault-gap 1500 --nodes 3 --workloads levels",
        || range(range::planted::Bug::IgnoreLostLock),
    ),
    (
        "holds-unchecked",
        "--faults isolation --fault-length 1500 --fault-gap 1500 --nodes 3 --workloads row-mutex",
        || txn(txn::planted::Bug::HoldsUnchecked),
    ),
    ("date-below-fence", "--faults hand-over --workloads backdating --max-offset 250", || {
        txn(txn::planted::Bug::DateBelowFence)
    }),
    ("grant-below-mark", "--faults fast-leader --workloads on-call --max-offset 4000", || {
        replica::plant(replica::Bug::GrantBelowMark)
    }),
    ("recover-carelessly", "--faults ambush --workloads stranded --latency 10", || {
        txn(txn::planted::Bug::RecoverCarelessly)
    }),
    ("resolve-unrecorded", "--faults ambush --workloads stranded --latency 10", || {
        txn(txn::planted::Bug::ResolveUnrecorded)
    }),
    ("abort-unrecorded", "--faults ambush --workloads stranded --latency 10", || {
        txn(txn::planted::Bug::AbortUnrecorded)
    }),
];

#[cfg(not(debug_assertions))]
const BUGS: &[(&str, &str, fn())] = &[];

/// Activates a bug of `range` until the program ends.
#[cfg(debug_assertions)]
fn range(bug: range::planted::Bug) {
    std::mem::forget(range::planted::plant(bug));
}

/// Activates a bug of `storage` until the program ends.
#[cfg(debug_assertions)]
fn storage(bug: storage::planted::Bug) {
    std::mem::forget(storage::planted::plant(bug));
}

/// Activates a bug of `backup` until the program ends.
#[cfg(debug_assertions)]
fn backup(bug: backup::planted::Bug) {
    std::mem::forget(backup::planted::plant(bug));
}

/// Activates a bug of `catalog` until the program ends.
#[cfg(debug_assertions)]
fn catalog(bug: catalog::planted::Bug) {
    std::mem::forget(catalog::planted::plant(bug));
}

/// Activates a bug of `datum` until the program ends.
#[cfg(debug_assertions)]
fn datum(bug: datum::planted::Bug) {
    std::mem::forget(datum::planted::plant(bug));
}

/// Activates a bug of `change_streams` until the program ends.
#[cfg(debug_assertions)]
fn change_streams(bug: change_streams::planted::Bug) {
    std::mem::forget(change_streams::planted::plant(bug));
}

/// Activates a bug of `publisher` until the program ends.
#[cfg(debug_assertions)]
fn publisher(bug: publisher::planted::Bug) {
    std::mem::forget(publisher::planted::plant(bug));
}

/// Activates a bug of `subscriber` until the program ends.
#[cfg(debug_assertions)]
fn subscriber(bug: subscriber::planted::Bug) {
    std::mem::forget(subscriber::planted::plant(bug));
}

/// Activates a bug of `changefeeds` until the program ends.
#[cfg(debug_assertions)]
fn changefeeds(bug: changefeeds::planted::Bug) {
    std::mem::forget(changefeeds::planted::plant(bug));
}

/// Activates a bug of `advisory-locks` until the program ends.
#[cfg(debug_assertions)]
fn advisory_locks(bug: advisory_locks::planted::Bug) {
    std::mem::forget(advisory_locks::planted::plant(bug));
}

/// Activates a bug of `exec` until the program ends.
#[cfg(debug_assertions)]
fn exec(bug: exec::planted::Bug) {
    std::mem::forget(exec::planted::plant(bug));
}

/// Activates a bug of `jobs` until the program ends.
#[cfg(debug_assertions)]
fn jobs(bug: jobs::planted::Bug) {
    std::mem::forget(jobs::planted::plant(bug));
}

/// Activates a bug of `placement-planner` until the program ends.
#[cfg(debug_assertions)]
fn placement_planner(bug: placement_planner::planted::Bug) {
    std::mem::forget(placement_planner::planted::plant(bug));
}

/// Activates a bug of `rpc` until the program ends.
#[cfg(debug_assertions)]
fn rpc(bug: rpc::planted::Bug) {
    std::mem::forget(rpc::planted::plant(bug));
}

/// Activates a bug of `server` until the program ends.
#[cfg(debug_assertions)]
fn server(bug: server::planted::Bug) {
    std::mem::forget(server::planted::plant(bug));
}

/// Activates a bug of `txn` until the program ends.
#[cfg(debug_assertions)]
fn txn(bug: txn::planted::Bug) {
    std::mem::forget(txn::planted::plant(bug));
}

/// All planted bugs: the name, and options that make the simulator find it soon.
pub fn all() -> impl Iterator<Item = (&'static str, &'static str)> {
    BUGS.iter().map(|(name, options, _)| (*name, *options))
}

/// Activates the bug with this name.
///
/// # Errors
/// If it is unknown.
pub fn plant(name: &str) -> Result<(), String> {
    let (_, _, plant) = BUGS.iter().find(|(bug, ..)| *bug == name).ok_or_else(|| {
        format!(
            "unknown planted bug `{name}`; the bugs are: {}",
            all().map(|(name, _)| name).collect::<Vec<_>>().join(", ")
        )
    })?;
    plant();
    Ok(())
}
