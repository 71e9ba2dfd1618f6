//! What the statements about operators, casts, event triggers, statistics objects and the objects of text search share.

use std::sync::Arc;

use catalog::{Auxiliary, AuxiliaryDescriptor, AuxiliaryKind, DescriptorId, RoutineType, SESSION_SCHEMA};
use datum::error::sqlstate;
use datum::{Error, Result};

use super::full;
use crate::bind::Binder;
use crate::bind::from::without_position;
use crate::parse::ast::{AuxiliaryAction, AuxiliaryName, AuxiliaryStatement};
use crate::statement::{AuxiliaryChange, CommentObject, Drop, DropObject, Statement};

impl Binder<'_> {
    pub(crate) fn auxiliary_statement(&mut self, statement: &AuxiliaryStatement) -> Result<Statement> {
        match &statement.action {
            // An error in one of its expressions has a position.
            AuxiliaryAction::CreateStatistics(_) => self.auxiliary_action(statement),
            _ => self.auxiliary_action(statement).map_err(without_position),
        }
    }

    fn auxiliary_action(&mut self, statement: &AuxiliaryStatement) -> Result<Statement> {
        use AuxiliaryAction as A;
        let name = &statement.object;
        let mut notices = Vec::new();
        let definition = match &statement.action {
            A::Create(options) if name.kind == AuxiliaryKind::Operator => self.new_operator(name, options)?,
            A::Create(options) if name.kind == AuxiliaryKind::Dictionary => self.new_dictionary(options)?,
            A::Create(options) => self.new_configuration(options)?,
            A::CreateCast(method, context) => self.new_cast(name, method, *context, &mut notices)?,
            A::CreateEventTrigger { event, filters, function } => {
                self.new_event_trigger(event, filters, function)?
            }
            A::Comment(text) => {
                let object = CommentObject::Auxiliary(self.named_auxiliary(name)?.id);
                return Ok(Statement::Comment { object, text: text.clone() });
            }
            A::Drop { others, if_exists, cascade } => {
                let mut objects = Vec::new();
                for name in std::iter::once(name).chain(others) {
                    match self.named_auxiliary(name) {
                        Ok(found) => objects.push(DropObject::Auxiliary(found.id)),
                        Err(error) if *if_exists => notices.push(skipping(name, error)?),
                        Err(error) => return Err(error),
                    }
                }
                let drop = Drop {
                    objects,
                    if_exists: *if_exists,
                    skipped: notices,
                    cascade: *cascade,
                    concurrently: false,
                };
                return Ok(Statement::Drop(Box::new(drop)));
            }
            A::CreateStatistics(create) => return self.create_statistics(&name.name, create),
            A::SetStatistics { if_exists: true, .. } if self.named_auxiliary(name).is_err_and(is_missing) => {
                let notice = format!("statistics object \"{}\" does not exist, skipping", full(&name.name));
                return Ok(Statement::only_notices(vec![notice]));
            }
            A::Move(_) | A::Set(_) | A::Mapping(..) | A::Enable(_) | A::SetStatistics { .. } => {
                return self.alter_auxiliary(statement);
            }
        };
        let schema = match name.kind {
            AuxiliaryKind::Cast | AuxiliaryKind::EventTrigger => None,
            _ => Some(self.new_name(&name.name, false)?.schema),
        };
        if schema == Some(SESSION_SCHEMA) {
            return Err(Error::unsupported(format!("a temporary {}", name.kind.noun())));
        }
        let object = AuxiliaryDescriptor {
            id: DescriptorId(0),
            database: self.catalog.current_database(),
            schema,
            name: name.name.last().map_or_else(String::new, |last| last.text.to_string()),
            owner: String::new(),
            definition,
        };
        Ok(Statement::Auxiliary(Box::new(AuxiliaryChange { notices, ..AuxiliaryChange::of(object) })))
    }

    fn alter_auxiliary(&mut self, statement: &AuxiliaryStatement) -> Result<Statement> {
        use AuxiliaryAction as A;
        let object = Arc::unwrap_or_clone(self.named_auxiliary(&statement.object)?);
        let mut change = AuxiliaryChange::of(object);
        match (&statement.action, &mut change.object.definition) {
            (A::Move(action), _) => change.name_change = self.name_change(action)?,
            (A::Set(options), Auxiliary::Operator(operator)) => {
                options.iter().try_for_each(|option| self.set_operator_hint(&mut operator.hints, option))?;
            }
            (A::Set(options), Auxiliary::Dictionary(template, stored)) => {
                super::text_search::set_options(*template, stored, options)?;
            }
            (A::Mapping(kinds, how), Auxiliary::Configuration(mapping)) => {
                change.notices = self.change_mapping(mapping, kinds, how)?;
            }
            (A::Enable(mode), Auxiliary::EventTrigger(trigger)) => trigger.mode = *mode,
            (A::SetStatistics { target: target @ ..=-2, .. }, _) => {
                let message = format!("statistics target {target} is too low");
                return Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message));
            }
            (A::SetStatistics { target, .. }, Auxiliary::Statistics(statistics)) => {
                statistics.target = (*target >= 0).then(|| u32::try_from(*target).unwrap_or(u32::MAX));
            }
            _ => return Err(Error::internal("ALTER does not fit the kind of its object")),
        }
        Ok(Statement::Auxiliary(Box::new(change)))
    }

    pub(super) fn auxiliary_types(&mut self, name: &AuxiliaryName) -> Result<Vec<RoutineType>> {
        name.types.iter().map(|ty| self.declared_type(ty, &mut Vec::new())).collect()
    }

    /// The user's object with this name. 42883 if an operator is missing, and 42704 for other kinds.
    fn named_auxiliary(&mut self, name: &AuxiliaryName) -> Result<Arc<AuxiliaryDescriptor>> {
        let (kind, text) = (name.kind, full(&name.name));
        let types = self.auxiliary_types(name)?;
        let find = |schema: Option<DescriptorId>, name: &str| {
            self.catalog
                .auxiliaries(kind, Some(name))
                .into_iter()
                .find(|it| it.schema == schema && it.has_types(&types))
        };
        let found = match kind {
            AuxiliaryKind::Cast | AuxiliaryKind::EventTrigger => find(None, &text),
            _ => self.look_up(&name.name, |schema, name| find(Some(schema), name))?,
        };
        let is_search = matches!(kind, AuxiliaryKind::Configuration | AuxiliaryKind::Dictionary);
        found.ok_or_else(|| match (kind, types.as_slice()) {
            (AuxiliaryKind::Cast, [source, target]) => Error::new(
                sqlstate::UNDEFINED_OBJECT,
                format!("cast from type {source} to type {target} does not exist"),
            ),
            (_, [left, right]) => Error::new(
                sqlstate::UNDEFINED_FUNCTION,
                format!("operator does not exist: {left} {text} {right}"),
            ),
            (_, [right]) => {
                Error::new(sqlstate::UNDEFINED_FUNCTION, format!("operator does not exist: {text} {right}"))
            }
            _ if is_search && self.search_oid(kind, &name.name).is_ok() => {
                Error::unsupported(format!("changing the built-in {} \"{text}\"", kind.noun()))
                    .hint("Create one of your own, and change that.")
            }
            _ => Error::new(sqlstate::UNDEFINED_OBJECT, format!("{} \"{text}\" does not exist", kind.noun())),
        })
    }
}

fn is_missing(error: Error) -> bool {
    matches!(error.code(), sqlstate::UNDEFINED_OBJECT | sqlstate::INVALID_SCHEMA_NAME)
}

/// The notice of DROP IF EXISTS, if the error says that something is missing.
fn skipping(name: &AuxiliaryName, error: Error) -> Result<String> {
    match error.code() {
        sqlstate::UNDEFINED_FUNCTION => Ok(format!("operator {} does not exist, skipping", full(&name.name))),
        sqlstate::UNDEFINED_OBJECT | sqlstate::INVALID_SCHEMA_NAME => {
            Ok(format!("{}, skipping", error.fields().message))
        }
        _ => Err(error),
    }
}
