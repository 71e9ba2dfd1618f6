//! Functions that need the session or the catalog: current_user, nextval, pg_backend_pid, to_regclass … Expressions
//! call them through [`datum::expr::Session`].

use std::time::Duration;

use base::version::Version;
use catalog::access::Privileges;
use catalog::names::{quote, regclass, regclass_name, split_identifiers};
use catalog::{CatalogView, DescriptorId, FIRST_USER_ID, system};
use datum::error::sqlstate;
use datum::{Datum, Error, FormatSettings, Result, Type};
use proto::SessionSignal;

use crate::advisory::Call;
use crate::state::StatementSession;
use crate::waits::Waits;

fn oid(datum: &Datum) -> DescriptorId {
    DescriptorId(datum.as_i64().and_then(|i| u32::try_from(i).ok()).unwrap_or(0))
}

fn text(args: &[Datum], i: usize) -> &str {
    args.get(i).and_then(Datum::as_str).unwrap_or_default()
}

impl datum::expr::Session for StatementSession {
    fn transaction_timestamp(&self) -> i64 {
        self.transaction_ts
    }

    fn statement_timestamp(&self) -> i64 {
        self.statement_ts
    }

    fn clock_timestamp(&self) -> i64 {
        self.recorded.clock(|| self.node.now())
    }

    fn random(&self) -> f64 {
        self.recorded.random(|| self.node.env.rng().next_f64())
    }

    fn random_uuid(&self) -> [u8; 16] {
        self.recorded.uuid(|| {
            let mut bytes = self.node.env.rng().next_u128().to_be_bytes();
            bytes[6] = bytes[6] & 0x0f | 0x40;
            bytes[8] = bytes[8] & 0x3f | 0x80;
            bytes
        })
    }

    fn setting(&self, name: &str) -> Option<String> {
        self.shared.change_settings(|settings| settings.get(name))
    }

    fn set_setting(&self, name: &str, value: &str, local: bool) -> Result<String> {
        self.set(name, Some(value), local)?;
        Ok(self.setting(name).unwrap_or_default())
    }

    fn call(&self, name: &str, args: &[Datum]) -> Result<Datum> {
        call(self, name, args)
    }

    fn call_routine(&self, args: &[Datum], types: &[Type]) -> Result<std::sync::Arc<[Datum]>> {
        self.routine(args, types)
    }

    fn format_settings(&self) -> &FormatSettings {
        &self.format
    }
}

/// Calls the function of this name.
fn call(session: &StatementSession, name: &str, args: &[Datum]) -> Result<Datum> {
    let (shared, rights) = (&session.shared, &session.rights);
    Ok(match (name, args) {
        ("current_user" | "user" | "current_role", _) => Datum::text(&session.user),
        (datum::domains::SESSION_FUNCTION, [value, Datum::Oid(domain), Datum::Bool(explicit)]) => {
            crate::domains::value(session, *domain, value, *explicit)?
        }
        ("session_user", _) => Datum::text(shared.session_user()),
        ("current_database" | "current_catalog", _) => Datum::text(&shared.database_name),
        ("current_schema", _) => match session.catalog.current_schema() {
            Some(schema) => Datum::text(&schema.name),
            None => Datum::Null,
        },
        ("current_schemas", [implicit]) => {
            let implicit = implicit.as_bool() == Some(true);
            let schemas = session.catalog.path.iter();
            let named =
                split_identifiers(&shared.change_settings(|s| s.get("search_path")).unwrap_or_default());
            let shown = schemas
                .filter(|s| match &s.temporary {
                    Some(_) => implicit || named.iter().any(|n| n == "pg_temp" || *n == s.name),
                    None => implicit || s.id != system::PG_CATALOG || named.contains(&s.name),
                })
                .map(|s| Datum::text(&s.name));
            Datum::array(Type::Name, shown.collect())
        }
        ("nextval", [id]) => {
            rights.require(oid(id), Privileges::USAGE | Privileges::UPDATE)?;
            Datum::Int8(session.nextval(oid(id))?)
        }
        (sql::CURRENT_OF, [name, table, column]) => {
            session.current_of(name.as_str().unwrap_or_default(), oid(table), oid(column).0)?
        }
        (sql::IDENTITY_NEXTVAL, [id]) => Datum::Int8(session.nextval(oid(id))?),
        ("setval", [id, value]) => {
            Datum::Int8(session.setval(oid(id), value.as_i64().unwrap_or_default(), true)?)
        }
        ("setval", [id, value, called]) => Datum::Int8(session.setval(
            oid(id),
            value.as_i64().unwrap_or_default(),
            called.as_bool() != Some(false),
        )?),
        ("currval", [id]) => {
            let id = oid(id);
            rights.require(id, Privileges::USAGE | Privileges::SELECT)?;
            let value = shared.currval.lock().get(&id).copied();
            Datum::Int8(value.ok_or_else(|| {
                let name = session.catalog.snapshot.sequence_by_id(id).map(|s| s.name.clone());
                Error::new(
                    sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                    format!(
                        "currval of sequence \"{}\" is not yet defined in this session",
                        name.unwrap_or_default()
                    ),
                )
            })?)
        }
        ("lastval", _) => {
            let last = *shared.lastval.lock();
            last.map_or(Ok(()), |id| rights.require(id, Privileges::USAGE | Privileges::SELECT))?;
            let value = last.and_then(|id| shared.currval.lock().get(&id).copied());
            Datum::Int8(value.ok_or_else(|| {
                Error::new(
                    sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                    "lastval is not yet defined in this session",
                )
            })?)
        }
        ("pg_get_sequence_data", [id]) => {
            rights.require(oid(id), Privileges::SELECT)?;
            let state = session.sequence_state(oid(id))?;
            let fields = vec![Datum::Int8(state.last), Datum::Bool(state.called)];
            Datum::record(fields, vec![Type::Int8, Type::Bool])
        }
        ("pg_sequence_last_value", [id]) if session.catalog.snapshot.sequence_by_id(oid(id)).is_some() => {
            rights.require(oid(id), Privileges::USAGE | Privileges::SELECT)?;
            let state = session.sequence_state(oid(id))?;
            if state.called { Datum::Int8(state.last) } else { Datum::Null }
        }
        ("pg_get_serial_sequence", [table, column]) => serial_sequence(session, table, column)?,
        ("unique_rowid", _) => Datum::Int8(session.recorded.rowid(|| session.node.next_rowid())),
        (name, args) if Call::is_named(name) => session.advisory(name, args)?,
        ("pg_blocking_pids", [pid]) => {
            let pid = pid.as_i64().and_then(|pid| i32::try_from(pid).ok()).unwrap_or(0);
            let pids = Waits::new(&session.node).blockers(pid);
            Datum::array(Type::Int4, pids.into_iter().map(Datum::Int4).collect())
        }
        (sql::RESET_STATEMENTS, args) => session.reset_statements(args)?,
        (sql::MAY_RESET_STATEMENTS, _) => {
            session.node.require_version(Version::PLACEMENT, sql::RESET_STATEMENTS).map(|()| Datum::Null)?
        }
        (datum::extensions::SECRET_BYTES, _) => {
            // The generator of `Env` has a seed of only 64 bits, so secrets come from the operating system.
            let new = security::token::secret_bytes();
            let new = new.ok_or_else(|| Error::internal("could not generate random values"))?;
            Datum::Uuid(session.recorded.uuid(|| new))
        }
        ("pg_backend_pid", _) => Datum::Int4(session.pid),
        ("pg_cancel_backend", [pid]) => session.signal(pid, SessionSignal::Cancel)?,
        ("pg_terminate_backend", [pid, ..]) => session.signal(pid, SessionSignal::Terminate)?,
        ("pg_postmaster_start_time", _) => Datum::TimestampTz(session.node.started),
        ("pg_conf_load_time", _) => Datum::TimestampTz(session.node.started),
        ("pg_is_in_recovery", _) => Datum::Bool(false),
        ("txid_current" | "pg_current_xact_id", _) => Datum::Int8(session.transaction_ts),
        ("cluster_logical_timestamp", _) => session.logical_timestamp()?,
        ("pg_export_snapshot", _) => session.export_snapshot()?,
        ("follower_read_timestamp", _) => session.follower_read_timestamp(),
        ("pg_sleep", [Datum::Float8(seconds)]) => {
            // As in PostgreSQL: NaN does not sleep, and very long times are cut to a limit.
            let seconds = if seconds.is_nan() { 0.0 } else { seconds.clamp(0.0, 1e9) };
            session.sleep(Duration::from_secs_f64(seconds))?
        }
        ("pg_sleep_for", [Datum::Interval(interval)]) => {
            let days = i128::from(interval.months) * 30 + i128::from(interval.days);
            let micros = days * 86_400_000_000 + i128::from(interval.micros);
            session.sleep(Duration::from_micros(micros.clamp(0, 1_000_000_000_000_000) as u64))?
        }
        ("pg_sleep_until", [Datum::TimestampTz(at)]) => {
            // Relative to the start of the statement, so that a row that is evaluated again sleeps for the same time.
            let micros = at.saturating_sub(session.statement_ts).clamp(0, 1_000_000_000_000_000);
            session.sleep(Duration::from_micros(micros as u64))?
        }
        ("pg_notify", _) => {
            session.notify(text(args, 0), text(args, 1));
            Datum::Null
        }
        ("to_regclass", [name]) => match relation(session, name.as_str().unwrap_or_default())? {
            Some(id) => Datum::Oid(id.0),
            None => Datum::Null,
        },
        ("regclassin" | "regclass_in", [name]) => {
            let name = name.as_str().unwrap_or_default();
            match relation(session, name)? {
                Some(id) => Datum::Oid(id.0),
                None => {
                    return Err(Error::new(
                        sqlstate::UNDEFINED_TABLE,
                        format!("relation \"{name}\" does not exist"),
                    ));
                }
            }
        }
        ("regclassout" | "regclass_out", [id]) => Datum::text(regclass_name(&session.catalog, oid(id))),
        ("regnamespacein" | "regnamespace_in" | "to_regnamespace", [arg]) => {
            let text = arg.as_str().unwrap_or_default();
            let names = split_identifiers(text);
            match names.first().and_then(|name| session.catalog.schema(name)) {
                Some(schema) => Datum::Oid(schema.id.0),
                None if name == "to_regnamespace" => Datum::Null,
                None if !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit()) => {
                    Datum::Oid(text.parse().unwrap_or(0))
                }
                None => {
                    return Err(Error::new(
                        sqlstate::INVALID_SCHEMA_NAME,
                        format!("schema \"{text}\" does not exist"),
                    ));
                }
            }
        }
        ("regnamespaceout" | "regnamespace_out", [id]) => {
            Datum::text(match session.catalog.snapshot.schema_by_id(oid(id)) {
                Some(schema) => schema.name.clone(),
                None if oid(id).0 == 0 => "-".to_owned(),
                None => oid(id).0.to_string(),
            })
        }
        _ => return crate::virtual_tables::call(session, name, args),
    })
}

/// The relation with this name. A name with a schema needs USAGE on the schema.
fn relation(session: &StatementSession, name: &str) -> Result<Option<DescriptorId>> {
    let found = regclass(&session.catalog, name);
    if name.contains('.')
        && let Some(schema) = found.and_then(|id| session.rights.object(id)?.schema)
        && Some(schema) != session.catalog.temporary
    {
        session.rights.require(schema, Privileges::USAGE)?;
    }
    Ok(found)
}

fn serial_sequence(session: &StatementSession, table: &Datum, column: &Datum) -> Result<Datum> {
    let (name, column) = (table.as_str().unwrap_or_default(), column.as_str().unwrap_or_default());
    let found = relation(session, name)?.and_then(|id| session.catalog.table_by_id(id));
    let table = found.ok_or_else(|| {
        Error::new(sqlstate::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist"))
    })?;
    let column = table.columns.iter().find(|c| c.name == column).ok_or_else(|| {
        Error::new(
            sqlstate::UNDEFINED_COLUMN,
            format!("column \"{column}\" of relation \"{}\" does not exist", table.name),
        )
    })?;
    let sequence = session.catalog.snapshot.owned_sequences(&table, Some(column.id)).pop();
    let sequence = sequence.and_then(|id| session.catalog.snapshot.sequence_by_id(id));
    Ok(match sequence {
        Some(sequence) => {
            let schema = session.catalog.snapshot.schema_by_id(sequence.schema);
            let schema = schema.map(|s| quote(&s.name)).unwrap_or_default();
            Datum::text(format!("{schema}.{}", quote(&sequence.name)))
        }
        None => Datum::Null,
    })
}

const _: () = assert!(FIRST_USER_ID > system::INFORMATION_SCHEMA.0);
