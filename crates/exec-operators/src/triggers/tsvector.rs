//! The built-in triggers tsvector_update_trigger and tsvector_update_trigger_column.

use catalog::{TableDescriptor, TriggerDescriptor, TriggerTiming};
use datum::builtin::Builtin;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use sql_eval::search::definitions;

/// The OID of the trigger whose second argument is a configuration.
pub(super) const BY_NAME: u32 = 3752;
/// The OID of the trigger whose second argument is a column with the configuration.
pub(super) const BY_COLUMN: u32 = 3753;

/// The new row with its tsvector. The arguments name that column, the configuration, and the columns with the text.
pub(super) fn updated(
    table: &TableDescriptor,
    trigger: &TriggerDescriptor,
    new: Option<&[Datum]>,
    session: &dyn sql_eval::expr::Session,
) -> Result<Vec<Datum>> {
    let misused = |how: &str| Error::internal(format!("tsvector_update_trigger: {how}"));
    let row = new.filter(|_| trigger.timing == TriggerTiming::Before);
    let mut row = row.ok_or_else(|| misused("must be fired for row, BEFORE INSERT or UPDATE"))?.to_vec();
    let (target, config, sources) = match trigger.args.as_slice() {
        [target, config, sources @ ..] if !sources.is_empty() => (target, config, sources),
        _ => return Err(misused("arguments must be tsvector_field, ts_config, text_field1, ...")),
    };
    let column = |name: &str, role: &str, type_name: &str, types: &[Type]| {
        let found =
            table.columns.iter().take(row.len()).position(|column| column.name == name && !column.hidden);
        let missing =
            || Error::new(sqlstate::UNDEFINED_COLUMN, format!("{role}column \"{name}\" does not exist"));
        let at = found.ok_or_else(missing)?;
        match types.contains(&table.columns[at].ty.ty) {
            true => Ok(at),
            false => Err(Error::new(
                sqlstate::DATATYPE_MISMATCH,
                format!("column \"{name}\" is not of {type_name} type"),
            )),
        }
    };
    let target = column(target, "tsvector ", "tsvector", &[Type::Builtin(Builtin::TsVector)])?;
    let config = if trigger.function.0 == BY_COLUMN {
        let Datum::Oid(oid) = row[column(config, "configuration ", "regconfig", &[Type::RegConfig])?] else {
            let message = format!("configuration column \"{config}\" must not be null");
            return Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, message));
        };
        oid
    } else if config.contains('.') {
        datum::get::oid(&sql_eval::functions::object_named(config, Type::RegConfig, session)?)?
    } else {
        let message = format!("text search configuration name \"{config}\" must be schema-qualified");
        return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message));
    };
    let mut texts = Vec::with_capacity(sources.len());
    for source in sources {
        texts.extend(
            row[column(source, "", "a character", &[Type::Text, Type::Varchar, Type::Bpchar])?].as_str(),
        );
    }
    let config = definitions::config(config, None, session)?;
    let vector = sql_eval::search::to_tsvector(&config, &texts.join(" "))?;
    row[target] = vector;
    Ok(row)
}
