//! The table of the built-in functions that need the session or the catalog: current_user, nextval, to_regclass …
//!
//! `datum` and the binder declare these functions, and expressions call them by name through
//! [`sql_eval::expr::Session`]. Those that need only the catalog have their code in `system_views`. The others are in the
//! files of this module, by topic. A test checks that the table and the declarations have the same names.

mod compatibility;
mod counters;
mod cron;
mod current_session;
mod definition;
mod event_triggers;
mod exactly_once;
mod large_objects;
mod messages;
mod sequences;
mod server;
mod session_state;
mod sizes;
mod type_names;
mod waiting;

use std::sync::LazyLock;

use base::map::HashMap;
use catalog::{FIRST_USER_ID, system};
use datum::semantics::Semantics;
use datum::{Datum, FormatSettings, Result, Type};
use system_views::{CatalogCall, CatalogFunction};

use self::definition::{Call, SessionFunction, unsupported};
use crate::session::settings::LAST_COMMIT;
use crate::transaction::statement::{CatalogQuery, StatementSession};

/// The lists of functions, one per file.
static FUNCTIONS: &[&[SessionFunction]] = &[
    compatibility::FUNCTIONS,
    counters::FUNCTIONS,
    cron::FUNCTIONS,
    current_session::FUNCTIONS,
    event_triggers::FUNCTIONS,
    exactly_once::FUNCTIONS,
    large_objects::FUNCTIONS,
    messages::FUNCTIONS,
    sequences::FUNCTIONS,
    server::FUNCTIONS,
    sizes::FUNCTIONS,
    session_state::FUNCTIONS,
    type_names::FUNCTIONS,
    waiting::FUNCTIONS,
];

/// The functions of a session that a dry run may call. Any other one ends it.
const WITHOUT_EFFECT: &[&str] = &[
    "current_database",
    "current_schema",
    "current_schemas",
    "current_user",
    "getpgusername",
    "pg_backend_pid",
    "session_user",
    sql::KEY_OF_ROW,
    sql_eval::domains::SESSION_FUNCTION,
];

/// An entry of the table.
#[derive(Clone, Copy)]
enum Builtin {
    Session(&'static SessionFunction),
    Catalog(&'static CatalogFunction),
}

/// All functions, with their names.
fn entries() -> impl Iterator<Item = (&'static str, Builtin)> {
    let own = FUNCTIONS.iter().copied().flatten().map(|f| (f.name, Builtin::Session(f)));
    own.chain(system_views::FUNCTIONS.iter().copied().flatten().map(|f| (f.name, Builtin::Catalog(f))))
}

/// Calls the function of this name.
fn call(session: &StatementSession, name: &str, args: &[Datum]) -> Result<Datum> {
    static BY_NAME: LazyLock<HashMap<&str, Builtin>> = LazyLock::new(|| entries().collect());
    match BY_NAME.get(name) {
        Some(_) if large_objects::is_description(name, args) => session.large_object(name, args),
        Some(Builtin::Session(_)) if session.is_dry_run && !WITHOUT_EFFECT.contains(&name) => {
            Err(unsupported(name))
        }
        Some(Builtin::Session(function)) if function.is_once_in_row => {
            session.recorded.once_in_row(name, || (function.body)(&Call { session, name, args }))
        }
        Some(Builtin::Session(function)) => (function.body)(&Call { session, name, args }),
        Some(Builtin::Catalog(function)) => {
            session.note_catalog_query(|| CatalogQuery::Call(function, args.to_vec()));
            let StatementSession { catalog, rights, user, .. } = session;
            function.call(&CatalogCall { name, args, catalog, rights, user, session })
        }
        None => Err(unsupported(name)),
    }
}

impl sql_eval::expr::Session for StatementSession {
    fn transaction_timestamp(&self) -> i64 {
        self.transaction_ts
    }

    fn statement_timestamp(&self) -> i64 {
        self.statement_ts
    }

    fn clock_timestamp(&self) -> i64 {
        self.note_present();
        self.recorded.clock(|| self.node.now())
    }

    fn ascending_timestamp(&self) -> i64 {
        self.note_present();
        self.recorded.clock(|| {
            let mut last = self.shared.last_ascending_timestamp.lock();
            *last = self.node.now().max(*last + 1);
            *last
        })
    }

    fn random(&self) -> f64 {
        self.recorded.random(|| match &mut *self.shared.seeded.lock() {
            Some(seeded) if !self.is_dry_run => seeded.draw(),
            _ => self.node.env.rng().next_f64(),
        })
    }

    fn random_uuid(&self) -> [u8; 16] {
        self.recorded.uuid(|| {
            let mut bytes = self.node.env.secret_rng().next_u128().to_be_bytes();
            bytes[6] = bytes[6] & 0x0f | 0x40;
            bytes[8] = bytes[8] & 0x3f | 0x80;
            bytes
        })
    }

    fn setting(&self, name: &str) -> Option<String> {
        use crate::session::{isolation, read_only};
        let kept_apart = [read_only::SETTING, isolation::SETTING, LAST_COMMIT];
        if kept_apart.iter().any(|setting| name.eq_ignore_ascii_case(setting)) {
            self.note_read(|reads| reads.is_momentary = true);
            return self.shared.shown_settings().get(name);
        }
        self.note_read(|reads| {
            if reads.settings.iter().all(|(known, _)| known != name) {
                reads.settings.push((name.to_owned(), self.shared.change_settings(|it| it.get(name))));
            }
        });
        let read = || {
            Ok(self.shared.change_settings(|settings| settings.get(name)).map_or(Datum::Null, Datum::text))
        };
        self.recorded.once_in_row(name, read).ok()?.as_str().map(str::to_owned)
    }

    fn set_setting(&self, name: &str, value: Option<&str>, local: bool) -> Result<String> {
        if self.is_dry_run {
            return Err(unsupported("set_config"));
        }
        if name.eq_ignore_ascii_case("application_name") {
            // Other sessions see at once how far the routine has come.
            self.note_present();
        }
        self.recorded.once_in_row("set_config", || self.set(name, value, local).map(|_| Datum::Null))?;
        if ["role", "session_authorization"].iter().any(|own| name.eq_ignore_ascii_case(own)) {
            *self.later_user.lock() = Some(self.shared.identity().current().name.clone());
        }
        Ok(self.setting(name).unwrap_or_default())
    }

    fn call(&self, name: &str, args: &[Datum]) -> Result<Datum> {
        self.note_read(|reads| reads.has_called = true);
        call(self, name, args)
    }

    fn require_execute(&self, function: &sql_eval::function::Function) -> Result<()> {
        if sql::is_identity_nextval(function) {
            return Ok(());
        }
        self.rights.require_built_in(function.oid, function.name)
    }

    fn call_routine(&self, args: &[Datum], types: &[Type]) -> Result<std::sync::Arc<[Datum]>> {
        self.routine(args, types)
    }

    fn format_settings(&self) -> &FormatSettings {
        &self.format
    }

    fn planner_settings(&self) -> datum::PlannerSettings {
        let is_distributed = self.node.gateways.get().is_some_and(|gateways| gateways.has_others());
        let chosen = self.shared.change_settings(|settings| settings.cached().planner);
        datum::PlannerSettings { is_distributed, node_bytes: self.node.memory.bytes_max(), ..chosen }
    }

    fn semantics(&self) -> Semantics {
        self.semantics
    }

    fn note_momentary_value(&self) {
        self.note_read(|reads| reads.is_momentary = true);
    }
}

const _: () = assert!(FIRST_USER_ID > system::INFORMATION_SCHEMA.0);

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    /// The names that `datum` and the binder pass to a session.
    fn declared() -> BTreeSet<&'static str> {
        let counters = sql::COUNTER_FUNCTIONS.iter().map(|function| function.name);
        sql_eval::functions::session::names()
            .chain(sql::SESSION_FUNCTIONS.iter().copied())
            .chain(counters)
            .collect()
    }

    #[test]
    fn each_declared_function_has_one_entry() {
        for name in declared() {
            assert_eq!(super::entries().filter(|(entry, _)| *entry == name).count(), 1, "entries of {name}");
        }
    }

    #[test]
    fn each_entry_is_declared() {
        let declared = declared();
        for (name, _) in super::entries() {
            assert!(declared.contains(name), "{name} is not declared");
        }
    }
}
