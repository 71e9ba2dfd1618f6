//! CREATE EVENT TRIGGER.

use catalog::{Auxiliary, DatabaseEvent, DescriptorId, EventTriggerDefinition, RoutineType, TriggerMode};
use datum::error::sqlstate;
use datum::{Error, Result};

use super::full;
use crate::bind::Binder;
use crate::parse::ast::Name;
use crate::parse::event_tags::is_event_tag;

fn syntax_error(message: String) -> Error {
    Error::new(sqlstate::SYNTAX_ERROR, message)
}

impl Binder<'_> {
    pub(super) fn new_event_trigger(
        &self,
        event: &Name,
        filters: &[(Name, Vec<String>)],
        function: &[Name],
    ) -> Result<Auxiliary> {
        let event = DatabaseEvent::named(event)
            .ok_or_else(|| syntax_error(format!("unrecognized event name \"{}\"", event.text)))?;
        let mut tags: Vec<String> = Vec::new();
        for (variable, values) in filters {
            if variable.text != "tag" {
                return Err(syntax_error(format!("unrecognized filter variable \"{}\"", variable.text)));
            }
            if !tags.is_empty() {
                return Err(syntax_error("filter variable \"tag\" specified more than once".to_owned()));
            }
            tags = values.iter().map(|value| checked_tag(event, value)).collect::<Result<_>>()?;
        }
        let (oid, result) = self.function_taking(function, &[])?;
        if result != RoutineType::EventTrigger {
            let message = format!("function {} must return type event_trigger", full(function));
            return Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message));
        }
        Ok(Auxiliary::EventTrigger(EventTriggerDefinition {
            event,
            tags,
            function: DescriptorId(oid),
            mode: TriggerMode::Origin,
        }))
    }
}

/// A value of WHEN TAG IN, in upper case.
fn checked_tag(event: DatabaseEvent, written: &str) -> Result<String> {
    let tag = written.to_ascii_uppercase();
    let is_global =
        [" DATABASE", " ROLE", " TABLESPACE", " EVENT TRIGGER"].iter().any(|noun| tag.ends_with(noun));
    let rewrites = matches!(tag.as_str(), "ALTER TABLE" | "ALTER TYPE" | "ALTER MATERIALIZED VIEW");
    let message = if event == DatabaseEvent::Login {
        "tag filtering is not supported for login event triggers".to_owned()
    } else if is_global || (event == DatabaseEvent::TableRewrite && !rewrites) {
        format!("event triggers are not supported for {written}")
    } else if is_event_tag(&tag) {
        return Ok(tag);
    } else {
        return Err(syntax_error(format!(
            "filter value \"{written}\" not recognized for filter variable \"tag\""
        )));
    };
    Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message))
}
