//! Binds a statement: its kind decides which part of the binder describes it.

use std::sync::Arc;

use catalog::OnCommit;
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql_eval::Expr;

use super::table::{bind_index, bind_table_expr};
use super::{Binder, Bound};
use crate::ExecuteArgs;
use crate::logical::{BindStored, BoundQuery, Rel};
use crate::parse::ast::{self, Name, Statement as Ast};
use crate::parse::{Parsed, leftmost};
use crate::plan::LockWaitPolicy;
use crate::statement::Statement;

impl Binder<'_> {
    pub(crate) fn bind_statement(&mut self, statement: &Ast, parsed: &Parsed) -> Result<Bound> {
        self.refuse_parsed_mistake(parsed)?;
        // Parameters are allowed in queries only. What the catalog stores cannot depend on them.
        let takes_params = matches!(
            statement,
            Ast::Query(_)
                | Ast::Insert(_)
                | Ast::Update(_)
                | Ast::Delete(_)
                | Ast::Merge(_)
                | Ast::Explain(_)
                | Ast::CreateTableAs(_)
                | Ast::Declare { .. }
                | Ast::Copy(_)
                | Ast::Prepare { .. }
                | Ast::Execute { .. }
                | Ast::Job(_)
        ) || matches!(statement, Ast::Routine(routine) if matches!(**routine, ast::RoutineStatement::Call(..)));
        if !takes_params || matches!(statement, Ast::Copy(_) | Ast::Prepare { .. }) {
            self.routine.variables = None;
        }
        if !takes_params && let Some(error) = parsed.first_param() {
            return Err(error);
        }
        let complete = match statement {
            Ast::Query(query) => {
                if let Some(into) = leftmost(&query.body).and_then(|s| s.into.as_deref()) {
                    self.allow_into = true;
                    let create = ast::CreateTableAs {
                        name: into.name.clone(),
                        columns: Vec::new(),
                        if_not_exists: false,
                        temporary: into.temporary,
                        on_commit: OnCommit::PreserveRows,
                        query: query.clone(),
                        with_data: true,
                        options: into.options.clone(),
                    };
                    return self.create_table_as(&create);
                }
                let rel = self.query(query)?;
                let rel = if parsed.is_cursor { self.with_cursor_keys(rel)? } else { rel };
                return self.finished(rel);
            }
            Ast::Insert(insert) => {
                let rel = self.insert(insert)?;
                return self.finished(rel);
            }
            Ast::Update(update) => {
                let rel = self.update(update)?;
                return self.finished(rel);
            }
            Ast::Delete(delete) => {
                let rel = self.delete(delete)?;
                return self.finished(rel);
            }
            Ast::Merge(merge) => {
                let rel = self.merge(merge)?;
                return self.finished(rel);
            }
            Ast::Explain(explain) => return self.explain(explain, parsed),
            Ast::Routine(routine) => self.routine_statement(routine),
            Ast::CreateTable(create) => self.create_table(create),
            Ast::CreateTableAs(create) => return self.create_table_as(create),
            Ast::CreateMaterializedView(create) => return self.create_materialized_view(create),
            Ast::Refresh { name, concurrently, with_data } => {
                return self.refresh(name, *concurrently, *with_data);
            }
            Ast::AlterTable { kind, name, if_exists, actions, only } => {
                self.alter_relation(*kind, name, *if_exists, actions, *only)
            }
            Ast::Drop { kind, names, if_exists, cascade, force, concurrently } => {
                self.drop_objects(*kind, names, *if_exists, *cascade, *force, *concurrently)
            }
            Ast::DropAbsent(drop) => self.drop_absent(drop),
            Ast::CreateIndex(create) => self.create_index(create),
            Ast::CreateSequence { name, if_not_exists, temporary, options } => {
                self.create_sequence(name, *if_not_exists, *temporary, options)
            }
            Ast::AlterSequence { name, if_exists, options } => self.alter_sequence(name, *if_exists, options),
            Ast::CreateView(create) => self.create_view(create),
            Ast::CreateType { name, labels } => Ok(Statement::CreateType {
                name: self.new_name(name, false)?,
                labels: labels.clone(),
                kind: catalog::TypeKind::Enum,
            }),
            Ast::DefineType { name, definition } => self.define_type(name, definition),
            Ast::AlterDomain { name, change } => self.alter_domain(name, change),
            Ast::AlterType { name, change } => self.alter_type(name, change),
            Ast::CreateSchema { name, if_not_exists, owner, elements } => {
                self.create_schema(name.as_ref(), *if_not_exists, owner.as_ref(), elements)
            }
            Ast::AlterSchema { name, change } => self.alter_schema(name, change),
            Ast::CreateDatabase { name, options } => {
                Ok(Statement::CreateDatabase { name: name.text.to_string(), options: options.clone() })
            }
            Ast::AlterDatabase { name, change } => {
                Ok(Statement::AlterDatabase { name: name.text.to_string(), change: change.clone() })
            }
            Ast::Truncate { tables, restart_identity, cascade } => Ok(Statement::Truncate {
                tables: tables
                    .iter()
                    .map(|(name, only)| self.truncated(name, *only))
                    .collect::<Result<_>>()?,
                restart_identity: *restart_identity,
                cascade: *cascade,
            }),
            Ast::Copy(copy) => return self.copy(copy),
            Ast::Begin { .. }
            | Ast::Commit { .. }
            | Ast::Rollback { .. }
            | Ast::Savepoint(_)
            | Ast::Release(_)
            | Ast::RollbackTo(_) => control(statement),
            Ast::SetTransaction { session, modes, .. } => {
                Ok(Statement::SetTransaction { session: *session, modes: modes.clone() })
            }
            Ast::SetConstraints { names, deferred } => Ok(Statement::SetConstraints {
                names: names
                    .as_ref()
                    .map(|all| all.iter().map(|n| n.iter().map(|p| p.text.to_string()).collect()).collect()),
                deferred: *deferred,
            }),
            Ast::Set { name, value, local } => {
                Ok(Statement::Set { name: name.clone(), value: value.clone(), local: *local })
            }
            Ast::Show(name) => Ok(Statement::Show(name.clone())),
            Ast::Reset(name) => Ok(Statement::Reset(name.clone())),
            Ast::Prepare { name, types, statement } => self.prepare(name, types, statement, parsed),
            Ast::Execute { name, args, into } => Ok(Statement::Execute {
                name: name.text.to_string(),
                args: ExecuteArgs {
                    args: Arc::new(args.clone()),
                    source: self.source.clone(),
                    into: into.clone(),
                },
            }),
            Ast::Deallocate(name) => Ok(Statement::Deallocate(text(name))),
            Ast::Declare { name, binary, scroll, hold, query } => {
                let rel = self.query(query)?;
                let mut rel = self.with_cursor_keys(rel)?;
                self.inline_functions(&mut rel);
                let (name, binary, scroll, hold) = (name.text.to_string(), *binary, *scroll, *hold);
                return Ok(Bound::query(self.finish(rel)?, move |plan| Statement::DeclareCursor {
                    name,
                    binary,
                    scroll,
                    hold,
                    query: Box::new(plan),
                }));
            }
            Ast::Fetch { name, direction, only_move } => Ok(Statement::Fetch {
                name: name.text.to_string(),
                direction: *direction,
                only_move: *only_move,
            }),
            Ast::Close(name) => Ok(Statement::CloseCursor(text(name))),
            Ast::Comment { on, text } => {
                Ok(Statement::Comment { object: self.comment_object(on)?, text: text.clone() })
            }
            Ast::CreateRole { name, options, .. } => Ok(self.create_role(name, options)),
            Ast::AlterRole { name, options } => {
                Ok(Statement::AlterRole { name: self.role_name(name), options: options.clone() })
            }
            Ast::RenameRole { name, new_name } => {
                Ok(Statement::RenameRole { name: self.role_name(name), new_name: new_name.text.to_string() })
            }
            Ast::AlterRoleSet { name, database, setting, value } => Ok(Statement::AlterRoleSet {
                database: text(database),
                name: name.as_ref().map(|n| self.role_name(n)),
                setting: setting.clone(),
                value: value.clone(),
            }),
            Ast::AlterLargeObject { oid, owner } => {
                Ok(Statement::AlterLargeObject { oid: *oid, owner: self.role_name(owner) })
            }
            Ast::Grant(grant) => self.grant(grant),
            Ast::CreateCollation { name, if_not_exists, options } => {
                self.create_collation(name, *if_not_exists, options)
            }
            Ast::AlterCollation { name, change } => self.alter_collation(name, change.as_ref()),
            Ast::Subscription(change) => Ok(Statement::Subscription(change.clone())),
            Ast::Auxiliary(statement) => self.auxiliary_statement(statement),
            Ast::LoginTriggers => Ok(Statement::LoginTriggers),
            Ast::Extension(change) => Ok(Statement::Extension(change.clone())),
            Ast::Policy(policy) => self.policy(policy),
            Ast::Publication(publication) => self.publication(publication),
            Ast::Trigger(trigger) => self.trigger(trigger),
            Ast::Owned { roles, new_owner, cascade } => Ok(Statement::Owned {
                roles: roles.iter().map(|role| self.role_name(role)).collect(),
                new_owner: new_owner.as_ref().map(|role| self.role_name(role)),
                cascade: *cascade,
            }),
            Ast::SplitAt { of, values } => {
                let of = self.ranges_of(of)?;
                Ok(Statement::SplitAt { values: self.split_values(&of, values)?, of })
            }
            Ast::Unsplit { of, values } => {
                let of = self.ranges_of(of)?;
                let values = values.as_ref().map(|values| self.split_values(&of, values)).transpose()?;
                Ok(Statement::Unsplit { of, values })
            }
            Ast::ConfigureZone { of, change } => {
                Ok(Statement::ConfigureZone { of: self.zone_of(of)?, change: change.clone() })
            }
            Ast::ShowRegions(shown) => Ok(Statement::ShowRegions(shown.clone())),
            Ast::ShowZone(of) => Ok(Statement::ShowZone(of.as_ref().map(|of| self.zone_of(of)).transpose()?)),
            Ast::ShowRanges { of, hot, details } => {
                let of = of.as_ref().map(|of| self.ranges_of(of)).transpose()?;
                Ok(Statement::ShowRanges { of, hot: *hot, details: *details })
            }
            Ast::ShowRangeLog => Ok(Statement::ShowRangeLog),
            Ast::Job(job) => self.job_statement(job),
            Ast::Analyze(names) => Ok(Statement::Analyze(self.maintained(names)?)),
            Ast::Vacuum { tables, analyze } => {
                Ok(Statement::Vacuum { tables: self.vacuumed(tables, *analyze)?, analyze: *analyze })
            }
            Ast::Reindex(reindex) => self.reindex(reindex).map(Statement::Reindex),
            Ast::Cluster(None) => Ok(Statement::Cluster(None)),
            Ast::Cluster(Some((table, index))) => {
                Ok(Statement::Cluster(Some(self.clustered(table, index.as_ref())?)))
            }
            Ast::Nothing(tag) => Ok(Statement::Nothing(tag)),
            Ast::Discard(what) => Ok(Statement::Discard(*what)),
            Ast::Lock { tables, mode, nowait } => Ok(Statement::LockTable {
                tables: self.locked_relations(tables)?,
                mode: *mode,
                wait: if *nowait { LockWaitPolicy::NoWait } else { LockWaitPolicy::Block },
            }),
            Ast::Listen(name) => Ok(Statement::Listen(name.text.to_string())),
            Ast::Notify(name, payload) => Ok(Statement::Notify {
                channel: name.text.to_string(),
                payload: payload.clone().unwrap_or_default(),
            }),
            Ast::Unlisten(name) => Ok(Statement::Unlisten(text(name))),
            Ast::Unsupported(what) => Err(Error::unsupported(*what)),
        };
        complete.map(Bound::Complete)
    }

    fn finished(&mut self, mut rel: Rel) -> Result<Bound> {
        self.inline_functions(&mut rel);
        Ok(Bound::query(self.finish(rel)?, |plan| Statement::Query(Box::new(plan))))
    }

    /// The types of all parameters. 42P18 if one has none.
    pub(super) fn param_types(&self) -> Result<Vec<Type>> {
        let mut params = Vec::with_capacity(self.params.len());
        for (i, ty) in self.params.iter().enumerate() {
            match ty {
                Some(ty) if *ty != Type::Unknown => params.push(*ty),
                _ => {
                    return Err(Error::new(
                        sqlstate::INDETERMINATE_DATATYPE,
                        format!("could not determine data type of parameter ${}", i + 1),
                    ));
                }
            }
        }
        Ok(params)
    }

    /// A bound tree with all that the optimiser needs. Every parameter must have a type now.
    pub(crate) fn finish(&mut self, mut rel: Rel) -> Result<BoundQuery> {
        self.settle_unknown(&mut rel)?;
        let params = self.param_types()?;
        // Sets the type of parameters that were used before their type was known.
        let late = |e: &Expr| {
            if !e.any(&|x| matches!(x, Expr::Param(_, Type::Unknown))) {
                return e.clone();
            }
            e.transform(&mut |x| match x {
                Expr::Param(i, Type::Unknown) => {
                    Expr::Param(i, params.get(i as usize).copied().unwrap_or(Type::Text))
                }
                other => other,
            })
        };
        if !params.is_empty() {
            rel.map_exprs(&mut |e| late(e));
            for cte in &mut self.ctes {
                cte.rel.map_exprs(&mut |e| late(e));
            }
        }
        self.note_functions(&rel);
        self.note_past_uses(&rel, 0);
        self.apply_collations(&mut rel)?;
        let special_indexes = self.special_indexes();
        Ok(BoundQuery {
            cols: std::mem::take(&mut self.cols),
            ctes: std::mem::take(&mut self.ctes),
            rel,
            params,
            depends: std::mem::take(&mut self.depends),
            special_indexes,
            writes: self.writes,
            bind_stored: BindStored { expr: bind_table_expr, index: bind_index },
            pin: None,
        })
    }
}

fn text(name: &Option<Name>) -> Option<String> {
    name.as_ref().map(|n| n.text.to_string())
}

/// Binds BEGIN, COMMIT, ROLLBACK or a statement about a savepoint. These need neither the catalog nor a session.
///
/// # Errors
/// 42P02 for a parameter, and XX000 for another kind of statement.
pub fn bind_control(parsed: &Parsed) -> Result<Statement> {
    parsed.refuse_params()?;
    control(&parsed.statement)
}

fn control(statement: &ast::Statement) -> Result<Statement> {
    Ok(match statement {
        ast::Statement::Begin { modes, .. } => Statement::Begin(modes.clone()),
        ast::Statement::Commit { chain } => Statement::Commit { chain: *chain },
        ast::Statement::Rollback { chain } => Statement::Rollback { chain: *chain },
        ast::Statement::Savepoint(name) => Statement::Savepoint(name.text.to_string()),
        ast::Statement::Release(name) => Statement::ReleaseSavepoint(name.text.to_string()),
        ast::Statement::RollbackTo(name) => Statement::RollbackToSavepoint(name.text.to_string()),
        _ => return Err(Error::internal("not a transaction control statement")),
    })
}
