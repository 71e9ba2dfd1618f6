//! Creates, copies, advances and drops slots.

use std::sync::Arc;
use std::time::Duration;

use catalog::{DatabaseDescriptor, DescriptorId};
use change_streams::Lsn;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec::publisher::Caller;
use exec::settings::Settings;
use tokio::time::Instant;

use crate::hold::{Attempt, Ending, GRACE, Hold, LOOK_EVERY, undefined};
use crate::record::{ORDER, Slot, Totals};
use crate::{Service, plugins};

/// max_replication_slots. Sessions that create slots at the same moment can exceed it by their number.
const SLOTS_MAX: usize = 1000;
const CONFIGURATION_LIMIT_EXCEEDED: &str = "53400";
const TIMEOUT: &str = "idle_replication_slot_timeout";

/// Creates a slot that begins now. The first one of a database waits for the open writers.
pub(crate) async fn create(
    service: &Arc<Service>,
    caller: &Caller,
    name: &str,
    plugin: &str,
    is_temporary: bool,
) -> Result<Slot> {
    check_name(name)?;
    plugins::check_name(plugin)?;
    if caller.has_written {
        let message = "cannot create logical replication slot in transaction that has performed writes";
        return Err(Error::new(sqlstate::ACTIVE_SQL_TRANSACTION, message));
    }
    // A standby writes no notes on the order of changes, or on loads.
    if service.node.is_standby() {
        return Err(exec::read_only::refused_on_standby());
    }
    let database = caller.session.database;
    loop {
        let order = Box::pin(service.switch_order_on(&caller.session)).await?;
        let slot = Slot { is_temporary, ..begin(service, caller, name, plugin).await? };
        insert(service, caller, &slot).await?;
        // SO4: until the slot was stored, the drop of the last other one could switch the order off.
        if order == service.node.change_order(database).await? {
            return Ok(slot);
        }
        Box::pin(remove(service, caller, name, false)).await?;
    }
}

/// A slot that begins now. It is not stored yet, and needs no protection while it is young (J5).
async fn begin(service: &Service, caller: &Caller, name: &str, plugin: &str) -> Result<Slot> {
    let boundary = service.present_boundary().await?;
    Ok(Slot {
        name: name.to_owned(),
        database: caller.session.database.0,
        plugin: plugin.to_owned(),
        order: ORDER,
        system: service.system,
        created: boundary,
        confirmed: boundary,
        needed: boundary,
        timeout: caller.session.settings().timeout(TIMEOUT).unwrap_or_default(),
        ..Slot::default()
    })
}

/// A slot at the position of another. It is not stored yet.
pub(crate) async fn copy(
    service: &Service,
    caller: &Caller,
    source: &str,
    name: &str,
    plugin: Option<&str>,
) -> Result<Slot> {
    check_name(name)?;
    plugin.map_or(Ok(()), plugins::check_name)?;
    let (slots, _) = service.slots().await?;
    let source = slots.into_iter().find(|slot| slot.name == source).ok_or_else(|| undefined(source))?;
    source.check_usable(caller.session.database.0)?;
    Ok(Slot {
        name: name.to_owned(),
        plugin: plugin.unwrap_or(&source.plugin).to_owned(),
        timeout: chosen_timeout(caller).unwrap_or(source.timeout),
        totals: Totals::default(),
        totals_reset: None,
        ..source
    })
}

/// Stores a new slot.
pub(crate) async fn insert(service: &Arc<Service>, caller: &Caller, slot: &Slot) -> Result<()> {
    let (name, pid) = (&slot.name, caller.session.pid);
    if service.slots().await?.0.iter().filter(|other| other.name != *name).count() >= SLOTS_MAX {
        return Err(Error::new(CONFIGURATION_LIMIT_EXCEEDED, "all replication slots are in use")
            .hint("Drop one that is not needed."));
    }
    let hold = slot.is_temporary.then(|| Hold::new(service, name, pid));
    let id = hold.as_ref().map_or_else(|| service.node.env.rng().next_u64(), |hold| hold.epoch());
    let inserting = service.when_free(name, false, |found, at| {
        if let Some(other) = found.as_ref().filter(|other| other.id != id) {
            let error =
                Error::new(sqlstate::DUPLICATE_OBJECT, format!("replication slot \"{name}\" already exists"));
            // A temporary one may be about to go.
            let presence = service.presence(other, at.now);
            return if other.is_temporary { Ok(Attempt::Busy(presence, error)) } else { Err(error) };
        }
        let owner = hold.as_ref().map(|hold| hold.owner(at.now));
        found.get_or_insert_with(|| Slot { id, owner, advanced_at: at.now, ..slot.clone() });
        Ok(Attempt::Done(()))
    });
    inserting.await?;
    tracing::info!(
        slot = name,
        plugin = slot.plugin,
        user = caller.rights.user.role.name,
        "created a replication slot"
    );
    if let Some(hold) = hold {
        hold.note_taken();
        service.temporary.lock().insert((pid, name.clone()), hold);
    }
    Ok(())
}

/// Drops a slot of any database.
pub(crate) async fn remove(service: &Arc<Service>, caller: &Caller, name: &str, waits: bool) -> Result<()> {
    let (hold, database) =
        service.acquire(caller, name, waits, |slot, _| Ok(DescriptorId(slot.database))).await?;
    hold.release(Ending::Drop).await?;
    service.temporary.lock().remove(&(caller.session.pid, name.to_owned()));
    tracing::info!(slot = name, user = caller.rights.user.role.name, "dropped a replication slot");
    Box::pin(service.switch_order_off(database)).await;
    Ok(())
}

/// pg_replication_slot_advance. Returns the new position.
pub(crate) async fn advance(service: &Arc<Service>, caller: &Caller, name: &str, target: Lsn) -> Result<Lsn> {
    if target == Lsn(0) {
        return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, "invalid target WAL LSN"));
    }
    let (position, timeout) = (service.at_most_present(target).await?, chosen_timeout(caller));
    let taking = service.acquire(caller, name, false, |slot, _| {
        slot.check_usable(caller.session.database.0)?;
        if target < slot.confirmed {
            let message =
                format!("cannot advance replication slot to {target}, minimum is {}", slot.confirmed);
            return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
        }
        slot.timeout = timeout.unwrap_or(slot.timeout);
        // The position comes from that peek (P5).
        if let Some(publications) = slot.peeked.take() {
            slot.choose(slot.needed, &publications);
        }
        Ok(position.max(slot.confirmed))
    });
    let (hold, position) = taking.await?;
    hold.release(Ending::Confirm(position)).await.map(|()| position)
}

/// pg_stat_reset_replication_slot. Without a name it is for all slots.
pub(crate) async fn reset_totals(service: &Service, name: Option<&str>) -> Result<()> {
    let (mut slots, _) = service.slots().await?;
    if let Some(name) = name {
        slots.retain(|slot| slot.name == name);
        if slots.is_empty() {
            return Err(Error::new(
                sqlstate::INVALID_PARAMETER_VALUE,
                undefined(name).fields().message.clone(),
            ));
        }
    }
    for Slot { name, .. } in slots {
        let resetting = service.update(&name, |found, at| {
            if let Some(slot) = found {
                (slot.totals, slot.totals_reset) = (Totals::default(), Some(exec::to_postgres(at.now.wall)));
            }
            Ok(())
        });
        resetting.await?;
    }
    Ok(())
}

/// 55006 if a slot of the database is active. The others end with the database.
pub(crate) async fn check_unused(service: &Service, database: &DatabaseDescriptor) -> Result<()> {
    let began = Instant::now();
    loop {
        let (mut slots, now) = (service.stored().await?, service.now().await?);
        slots.retain(|slot| slot.database == database.id.0 && service.active_pid(slot, now).is_some());
        let active = slots.len();
        let detail = match active {
            0 => return Ok(()),
            1 => "There is 1 active slot.".to_owned(),
            _ => format!("There are {active} active slots."),
        };
        if began.elapsed() >= GRACE {
            let message =
                format!("database \"{}\" is used by an active logical replication slot", database.name);
            return Err(Error::new(sqlstate::OBJECT_IN_USE, message).detail(detail));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// The session's timeout for slots, if somebody has set it. The default does not replace what a slot was given.
pub(crate) fn chosen_timeout(caller: &Caller) -> Option<Duration> {
    let timeout = caller.session.settings().timeout(TIMEOUT);
    timeout.filter(|_| timeout != Settings::default().timeout(TIMEOUT))
}

pub(crate) fn no_physical() -> Error {
    Error::unsupported("physical replication").hint("Use a logical replication slot.")
}

pub(crate) fn no_two_phase() -> Error {
    Error::unsupported("two-phase decoding").detail("There are no prepared transactions.")
}

fn check_name(name: &str) -> Result<()> {
    let invalid =
        |why: &str| Error::new(sqlstate::INVALID_NAME, format!("replication slot name \"{name}\" {why}"));
    if name.is_empty() {
        return Err(invalid("is too short"));
    }
    if !name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_')) {
        return Err(invalid("contains invalid character")
            .hint("Replication slot names may only contain lower case letters, numbers, and the underscore character."));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_settings_show_the_constants() {
        let settings = Settings::default();
        assert_eq!(settings.get("max_replication_slots"), Some(SLOTS_MAX.to_string()));
        assert_eq!(settings.timeout("change_stream_delay"), Some(change_streams::DELAY));
    }
}
