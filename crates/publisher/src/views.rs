//! The rows of pg_replication_slots, pg_stat_replication and pg_stat_replication_slots, in the order of their columns.

use std::net::SocketAddr;

use catalog::system;
use catalog::system_tables::statistics::PG_STAT_REPLICATION;
use change_streams::Lsn;
use datum::{Datum, Interval, Result};
use exec::publisher::{Caller, SlotView};

use crate::Service;
use crate::record::{Sender, Slot};
use crate::store::Moment;

pub(crate) async fn rows(service: &Service, caller: &Caller, view: SlotView) -> Result<Vec<Vec<Datum>>> {
    let (slots, at) = service.slots().await?;
    let row = |slot: &Slot| match view {
        SlotView::Slots => Some(of_slot(service, slot, &at)),
        SlotView::Senders => Some(of_sender(caller, service.active_pid(slot, at.now)?, slot.sender()?)),
        SlotView::Totals => Some(of_totals(slot)),
    };
    Ok(slots.iter().filter_map(row).collect())
}

fn of_slot(service: &Service, slot: &Slot, at: &Moment) -> Vec<Datum> {
    let status = service.status(slot, at);
    // As in PostgreSQL it lies below the confirmed position. Debezium compares it with its own.
    let restart = Lsn(slot.confirmed.0.saturating_sub(1)).cell();
    let wal_status = match slot.loss {
        Some(_) => "lost",
        None if slot.expires_at() <= at.now => "unreserved",
        None => "reserved",
    };
    vec![
        Datum::text(&slot.name),
        Datum::text(&slot.plugin),
        Datum::text("logical"),
        Datum::Oid(slot.database),
        Datum::text(&status.database),
        Datum::Bool(slot.is_temporary),
        Datum::Bool(status.session.is_some()),
        status.session.map_or(Datum::Null, |(_, pid)| Datum::Int4(pid)),
        // xmin, catalog_xmin
        Datum::Null,
        Datum::Null,
        if slot.loss.is_some() { Datum::Null } else { restart.to_datum() },
        slot.confirmed.to_datum(),
        Datum::text(wal_status),
        // safe_wal_size, two_phase
        Datum::Null,
        Datum::Bool(false),
    ]
}

fn of_sender(caller: &Caller, pid: i32, sender: &Sender) -> Vec<Datum> {
    let mut row = vec![
        Datum::Int4(pid),
        Datum::Oid(sender.role),
        Datum::text(&sender.user),
        Datum::text(&sender.application),
    ];
    if caller.rights.user.has_role(system::READ_ALL_STATS) {
        let peer = sender.peer.parse::<SocketAddr>().ok();
        row.extend([
            peer.map_or(Datum::Null, |peer| Datum::text(peer.ip().to_string())),
            // client_hostname
            Datum::Null,
            Datum::Int4(peer.map_or(-1, |peer| peer.port().into())),
            Datum::TimestampTz(sender.started),
            // backend_xmin
            Datum::Null,
            Datum::text(if sender.has_caught_up { "streaming" } else { "catchup" }),
            if sender.sent == Lsn(0) { Datum::Null } else { sender.sent.to_datum() },
        ]);
        let reported = sender.reported.map(|position| (position != 0).then_some(position));
        row.extend(
            reported.map(|position| position.map_or(Datum::Null, |position| Lsn(position).to_datum())),
        );
        // A position is a time, so its age at the client's report is the lag.
        row.extend(reported.map(|position| {
            let lag =
                |(position, replied): (u64, i64)| replied.saturating_sub(exec::to_postgres(position)).max(0);
            let interval = |micros| Datum::Interval(Interval { micros, ..Interval::default() });
            position.zip(sender.replied).map(lag).map_or(Datum::Null, interval)
        }));
        row.extend([
            Datum::Int4(0),
            Datum::text("async"),
            sender.replied.map_or(Datum::Null, Datum::TimestampTz),
        ]);
    }
    row.resize(PG_STAT_REPLICATION.columns.len(), Datum::Null);
    row
}

fn of_totals(slot: &Slot) -> Vec<Datum> {
    let mut row = vec![Datum::text(&slot.name)];
    // What was spilled, and what was streamed before its commit.
    row.resize(7, Datum::Int8(0));
    row.extend([slot.totals.transactions, slot.totals.bytes].map(|total| Datum::Int8(total.cast_signed())));
    row.push(slot.totals_reset.map_or(Datum::Null, Datum::TimestampTz));
    row
}
