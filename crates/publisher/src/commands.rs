//! Runs the commands of a replication connection. Its login has checked the privilege.

use std::sync::Arc;
use std::time::Duration;

use change_streams::Lsn;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec::publisher::Caller;
use exec::snapshot_identifier;
use exec::{Session, TxnStatus};
use gateway::replication::{Answer, Replication};
use proto::BoxFuture;

use crate::command::{Command, SnapshotAction};
use crate::planted::{self, Bug};
use crate::record::Slot;
use crate::{Service, slots, stream};

impl Replication for Service {
    fn is_command(&self, text: &str) -> bool {
        Command::begins(text)
    }

    fn run<'a>(
        self: Arc<Self>,
        session: &'a mut Session,
        caller: Caller,
        text: &'a str,
    ) -> BoxFuture<'a, Result<Answer>> {
        Box::pin(async move {
            // As in PostgreSQL, an export ends with the next command.
            self.exports.lock().remove(&caller.session.pid);
            let command = Command::parse(text)?;
            tokio::select! {
                biased;
                answer = answer(&self, session, &caller, command) => answer,
                error = caller.session.cancel.stopped() => Err(error),
            }
        })
    }
}

async fn answer(
    service: &Arc<Service>,
    session: &mut Session,
    caller: &Caller,
    command: Command,
) -> Result<Answer> {
    let (tag, row) = match command {
        Command::IdentifySystem => {
            let position = service.present_boundary().await?;
            let row = vec![
                ("systemid", Type::Text, Datum::text(service.system.to_string())),
                ("timeline", Type::Int4, Datum::Int4(1)),
                ("xlogpos", Type::Text, Datum::text(position.to_string())),
                ("dbname", Type::Text, Datum::text(&caller.session.database_name)),
            ];
            ("IDENTIFY_SYSTEM", row)
        }
        Command::Create { slot, plugin, is_temporary, snapshot } => {
            check_block(snapshot, session.status())?;
            let slot = slots::create(service, caller, &slot, &plugin, is_temporary).await?;
            let exported = offer_snapshot(service, session, caller, &slot, snapshot).await?;
            let row = vec![
                ("slot_name", Type::Text, Datum::text(&slot.name)),
                ("consistent_point", Type::Text, Datum::text(slot.created.to_string())),
                ("snapshot_name", Type::Text, exported.map_or(Datum::Null, Datum::text)),
                ("output_plugin", Type::Text, Datum::text(&slot.plugin)),
            ];
            ("CREATE_REPLICATION_SLOT", row)
        }
        Command::Alter { slot } => {
            if !service.slots().await?.0.iter().any(|found| found.name == slot) {
                return Err(crate::hold::undefined(&slot));
            }
            ("ALTER_REPLICATION_SLOT", Vec::new())
        }
        Command::Drop { slot, waits } => {
            slots::remove(service, caller, &slot, waits).await?;
            ("DROP_REPLICATION_SLOT", Vec::new())
        }
        Command::Read { slot } => {
            if service.slots().await?.0.iter().any(|found| found.name == slot) {
                let message = "cannot use READ_REPLICATION_SLOT with a logical replication slot";
                return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
            }
            let columns =
                [("slot_type", Type::Text), ("restart_lsn", Type::Text), ("restart_tli", Type::Int8)];
            ("READ_REPLICATION_SLOT", columns.map(|(name, ty)| (name, ty, Datum::Null)).to_vec())
        }
        Command::Start { slot, from, options } => {
            check_start(from, service.horizon().await?)?;
            return stream::start(service, caller, &slot, from, &options).await.map(Answer::Stream);
        }
    };
    Ok(Answer::Done { tag, row })
}

/// Returns the name of a new slot's snapshot, if that is exported. A refusal leaves no slot behind.
async fn offer_snapshot(
    service: &Arc<Service>,
    session: &mut Session,
    caller: &Caller,
    slot: &Slot,
    action: SnapshotAction,
) -> Result<Option<String>> {
    let mut read_ts = slot.created.snapshot();
    if planted::on(Bug::SnapshotOffBoundary) {
        read_ts = read_ts.sub(Duration::from_millis(200));
    }
    if action == SnapshotAction::Use
        && let Err(error) = session.use_snapshot(read_ts).await
    {
        slots::remove(service, caller, &slot.name, false).await?;
        return Err(match error.code() {
            sqlstate::ACTIVE_SQL_TRANSACTION => misplaced("use", "must be called before any query"),
            _ => error,
        });
    }
    if action != SnapshotAction::Export {
        return Ok(None);
    }
    service.exports.lock().insert(caller.session.pid, slot.created);
    Ok(Some(snapshot_identifier(read_ts)))
}

fn check_block(action: SnapshotAction, status: TxnStatus) -> Result<()> {
    match (action, status == TxnStatus::Idle) {
        (SnapshotAction::Export, false) => {
            Err(misplaced("export", "must not be called inside a transaction"))
        }
        (SnapshotAction::Use, true) => Err(misplaced("use", "must be called inside a transaction")),
        _ => Ok(()),
    }
}

fn misplaced(action: &str, rule: &str) -> Error {
    Error::new(
        sqlstate::INVALID_TRANSACTION_STATE,
        format!("CREATE_REPLICATION_SLOT ... (SNAPSHOT '{action}') {rule}"),
    )
}

/// A stream from the future would leave out commits that have not happened yet.
fn check_start(from: Lsn, horizon: Lsn) -> Result<()> {
    if from <= horizon {
        return Ok(());
    }
    let message = format!(
        "requested starting point {from} is ahead of the present position of this cluster, {horizon}"
    );
    Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
        .hint("The position may belong to another server. 0/0 goes on at the position of the slot."))
}
