//! The options of CREATE and ALTER for functions and procedures.

use std::mem::discriminant;

use catalog::{Language, RoutineDescriptor, RoutineKind};
use datum::error::sqlstate;
use datum::{Error, Result};
use sql_eval::expr::Session;

use super::routine::invalid_definition;
use crate::parse::ast::{Pos, RoutineOption};

pub(super) fn language_named(name: &str) -> Result<Language> {
    Language::named(name).filter(|language| *language != Language::C).ok_or_else(|| match name {
        "c" | "internal" => Error::unsupported(format!("LANGUAGE {name}")).hint("Use sql or plpgsql."),
        _ => Error::new(sqlstate::UNDEFINED_OBJECT, format!("language \"{name}\" does not exist")),
    })
}

/// Changes a routine as the options say.
pub(super) fn apply_options(
    routine: &mut RoutineDescriptor,
    options: &[(RoutineOption, Pos)],
    session: &dyn Session,
) -> Result<()> {
    use RoutineOption as O;
    let mut seen = Vec::new();
    for (option, pos) in options {
        if !matches!(option, O::Set(..) | O::SetFromCurrent(_) | O::ResetAll) {
            if seen.contains(&discriminant(option)) {
                let message = "conflicting or redundant options";
                return Err(Error::new(sqlstate::SYNTAX_ERROR, message).at(*pos as usize));
            }
            seen.push(discriminant(option));
            let is_for_both = matches!(option, O::Language(_) | O::Body(_) | O::Definer(_));
            if routine.kind == RoutineKind::Procedure && !is_for_both {
                return Err(invalid_definition("invalid attribute in procedure definition").at(*pos as usize));
            }
        }
        match option {
            O::Language(name) => routine.language = language_named(name)?,
            O::Body(_) => {}
            O::Volatility(volatility) => routine.volatility = *volatility,
            O::Strict(strict) => routine.strict = *strict,
            O::Definer(definer) => routine.security_definer = *definer,
            O::Leakproof(leakproof) => routine.leakproof = *leakproof,
            O::Parallel(mode) => {
                if !matches!(mode.as_str(), "safe" | "restricted" | "unsafe") {
                    let message = "parameter \"parallel\" must be SAFE, RESTRICTED, or UNSAFE";
                    return Err(Error::new(sqlstate::SYNTAX_ERROR, message));
                }
                routine.parallel = mode.bytes().next().unwrap_or(b'u');
            }
            O::Cost(cost) => routine.cost = positive(cost, "COST")?,
            O::Rows(rows) => {
                routine.rows = positive(rows, "ROWS")?;
                if !routine.set {
                    let message = "ROWS is not applicable when function does not return a set";
                    return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message));
                }
            }
            O::Set(name, None) => routine.settings.retain(|(known, _)| !known.eq_ignore_ascii_case(name)),
            O::Set(name, Some(values)) if name == "search_path" => {
                let quoted: Vec<String> = values.iter().map(|name| catalog::names::quote(name)).collect();
                set(routine, name, quoted.join(", "));
            }
            O::Set(name, Some(values)) => set(routine, name, values.join(", ")),
            O::SetFromCurrent(name) => {
                let unknown = format!("unrecognized configuration parameter \"{name}\"");
                let value =
                    session.setting(name).ok_or_else(|| Error::new(sqlstate::UNDEFINED_OBJECT, unknown))?;
                set(routine, name, value);
            }
            O::ResetAll => routine.settings.clear(),
            O::Unsupported(what) => return Err(Error::unsupported(what)),
        }
    }
    // After the language, whose absence explains a body of two strings.
    for (option, _) in options {
        match option {
            O::Body(parts) if parts.len() == 1 => routine.body = parts.concat(),
            O::Body(_) => {
                let message = format!("only one AS item needed for language \"{}\"", routine.language.name());
                return Err(invalid_definition(message));
            }
            _ => {}
        }
    }
    Ok(())
}

fn set(routine: &mut RoutineDescriptor, name: &str, value: String) {
    match routine.settings.iter_mut().find(|(known, _)| known.eq_ignore_ascii_case(name)) {
        Some((_, old)) => *old = value,
        None => routine.settings.push((name.to_owned(), value)),
    }
}

fn positive(text: &str, what: &str) -> Result<f32> {
    let number = text.parse().ok().filter(|number: &f32| *number > 0.0 && number.is_finite());
    number.ok_or_else(|| Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("{what} must be positive")))
}
