//! The SQL functions on slots and positions, and their privileges. `sql::bind::replication` declares them.

use std::sync::Arc;

use change_streams::Lsn;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec::publisher::Caller;

use crate::record::Slot;
use crate::{Service, changes, slots};

/// Runs a function. The first value is its name.
pub(crate) async fn call(service: &Arc<Service>, caller: &Caller, call: &[Datum]) -> Result<Datum> {
    let [name, args @ ..] = call else { return Err(Error::internal("a call has no function")) };
    let name = name.as_str().unwrap_or_default();
    let text = |at: usize| args.get(at).and_then(Datum::as_str);
    let flag = |at: usize| args.get(at).and_then(Datum::as_bool).unwrap_or(false);
    let (first, second) = (text(0).unwrap_or_default(), text(1).unwrap_or_default());
    check_privilege(caller, name)?;
    match name {
        sql::CURRENT_LSN => match caller.read_ts {
            // A stream from here has all that the transaction does not see.
            Some(read_ts) => Ok(Lsn::below(read_ts.next()).to_datum()),
            None => Ok(service.present_boundary().await?.to_datum()),
        },
        "pg_switch_wal" => Ok(service.present_boundary().await?.to_datum()),
        "pg_create_logical_replication_slot" if flag(3) => Err(slots::no_two_phase()),
        "pg_create_logical_replication_slot" => {
            let slot = slots::create(service, caller, first, second, flag(2)).await?;
            Ok(one_row(&slot.name, slot.confirmed))
        }
        "pg_copy_logical_replication_slot" => {
            let slot = slots::copy(service, caller, first, second, text(3)).await?;
            let is_temporary = if args.len() > 2 { flag(2) } else { slot.is_temporary };
            let slot = Slot { is_temporary, ..slot };
            slots::insert(service, caller, &slot).await.map(|()| one_row(&slot.name, slot.confirmed))
        }
        "pg_create_physical_replication_slot" => Err(slots::no_physical()),
        "pg_drop_replication_slot" => slots::remove(service, caller, first, false).await.map(|()| void()),
        "pg_replication_slot_advance" => {
            let target = args.get(1).and_then(Lsn::from_datum).unwrap_or_default();
            Ok(one_row(first, slots::advance(service, caller, first, target).await?))
        }
        "pg_stat_reset_replication_slot" => slots::reset_totals(service, text(0)).await.map(|()| void()),
        _ => changes::call(service, caller, name, args).await,
    }
}

fn check_privilege(caller: &Caller, function: &str) -> Result<()> {
    let user = &caller.rights.user;
    let message = match function {
        _ if user.unrestricted || function == sql::CURRENT_LSN => return Ok(()),
        "pg_stat_reset_replication_slot" | "pg_switch_wal" => {
            format!("permission denied for function {function}")
        }
        _ if user.role.replication => return Ok(()),
        _ => "must be superuser or replication role to use replication slots".to_owned(),
    };
    Err(Error::new(sqlstate::INSUFFICIENT_PRIVILEGE, message))
}

fn one_row(slot: &str, position: Lsn) -> Datum {
    let row = Datum::record(vec![Datum::text(slot), position.to_datum()], vec![Type::Name, Lsn::TYPE]);
    Datum::array(Type::Record, vec![row])
}

fn void() -> Datum {
    Datum::text("")
}
