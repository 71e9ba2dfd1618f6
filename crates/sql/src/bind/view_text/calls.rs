//! The calls in a stored query, and how they are written so that no other function of their name fits better.

use std::collections::BTreeSet;

use catalog::{Choices, DescriptorId, FIRST_USER_ID, RoutineType, user_type_id};
use datum::{ColumnType, Result, Type};
use smol_str::SmolStr;

use super::extents::index_at;
use super::{Edit, Mentions, source};
use crate::bind::Binder;
use crate::bind::definition::is_built_in;
use crate::parse::ast::{FunctionCall, NO_POS, Pos};
use crate::parse::keywords::K;
use crate::parse::lexer::{Tok, Token};

/// A call of a user's routine, or one of a built-in function without a schema.
#[derive(Debug)]
pub(crate) struct CallSite {
    pub name: SmolStr,
    /// `None` if it is built in.
    pub routine: Option<DescriptorId>,
    /// It calls a user's routine, and its name finds other functions too.
    pub has_rivals: bool,
    /// For each argument that is converted to the type of its parameter.
    casts: Vec<Option<ArgumentCast>>,
}

#[derive(Debug)]
pub(super) struct ArgumentCast {
    pub pos: Pos,
    to: ColumnType,
    shown: String,
}

impl ArgumentCast {
    /// What follows the argument, if a parenthesis precedes it.
    pub(super) fn text(&self, name: &dyn Fn(DescriptorId) -> Option<String>) -> String {
        let is_array = matches!(self.to.ty, Type::Array(_)) && self.to.domain().is_none();
        let users = user_type_id(self.to).and_then(name).map(|own| own + if is_array { "[]" } else { "" });
        format!(")::{}", users.as_ref().unwrap_or(&self.shown))
    }
}

/// The tokens of each argument of the call whose name is at this position, and the parenthesis after the last one.
fn arguments(tokens: &[Token], name: Pos) -> Option<(Vec<&[Token]>, &Token)> {
    let [_, open, rest @ ..] = &tokens[tokens.binary_search_by_key(&name, |token| token.pos).ok()?..] else {
        return None;
    };
    if open.tok != Tok::Punct(b'(') {
        return None;
    }
    let (mut args, mut start, mut depth) = (Vec::new(), Some(0), 0);
    for (at, token) in rest.iter().enumerate() {
        match token.tok {
            Tok::Punct(b'(' | b'[') => depth += 1,
            Tok::Punct(b')' | b']') if depth > 0 => depth -= 1,
            _ if depth > 0 => {}
            Tok::Punct(b')') => {
                args.extend(start.map(|start| &rest[start..at]));
                return Some((args, token));
            }
            Tok::Punct(b',') => {
                args.extend(start.as_mut().map(|it| &rest[std::mem::replace(it, at + 1)..at]))
            }
            _ if token.kw == K::ORDER => args.extend(start.take().map(|start| &rest[start..at])),
            _ => {}
        }
    }
    None
}

impl Mentions {
    /// The users' objects that the text has won against others of their name or types.
    pub(crate) fn choices(&self) -> Choices {
        let routines = self.calls.values().filter_map(|call| call.routine);
        let objects = routines.chain(self.unnamed.iter().chain(&self.chosen).copied()).collect();
        let doubts = self.readings.iter().flat_map(|reading| &reading.doubts).copied().collect();
        Choices { objects, doubts, keeps_domains: false }
    }

    /// Whether the text calls another function of the same name, or a user's routine has the name of a built-in one.
    pub(super) fn is_contested(&self, call: &CallSite) -> bool {
        call.routine.is_some() && is_built_in(&call.name)
            || self.calls.values().any(|other| other.name == call.name && other.routine != call.routine)
    }

    /// Writes some calls so that they fit exactly: `pg_catalog.upper(a)`, `f((a + 1)::bigint)`. The first edits must
    /// precede all others at their places, and the second ones follow them. Also returns the arguments that get a cast.
    pub(super) fn exact_calls(
        &self,
        text: &str,
        tokens: &[Token],
        is_wanted: &dyn Fn(&CallSite) -> bool,
        name: &dyn Fn(DescriptorId) -> Option<String>,
    ) -> ([Vec<Edit>; 2], BTreeSet<Pos>) {
        let (mut before, mut after, mut cast_at) = (Vec::new(), Vec::new(), BTreeSet::new());
        let insert = |pos: Pos, new: String| (pos as usize..pos as usize, new);
        for (pos, call) in self.calls.iter().filter(|(_, call)| is_wanted(call)) {
            let Some((args, _)) = arguments(tokens, *pos) else { continue };
            let is_named = self.recent_calls.contains(pos) || self.objects.iter().any(|it| it.2 == *pos);
            if call.routine.is_none() && !is_named {
                after.push(insert(*pos, "pg_catalog.".to_owned()));
            }
            for (arg, cast) in args.into_iter().zip(&call.casts) {
                let Some(cast) = cast else { continue };
                let is_word = |token: &Token| matches!(token.kw, K::VARIADIC | K::DISTINCT | K::ALL);
                let value = match &arg[usize::from(arg.first().is_some_and(is_word))..] {
                    [_, arrow, value @ ..] if matches!(source(text, arrow), "=>" | ":=") => value,
                    value => value,
                };
                let Some((first, last)) = value.first().zip(value.last()) else { continue };
                before.push(insert(first.pos, "(".to_owned()));
                after.push(insert(last.end, cast.text(name)));
                cast_at.insert(cast.pos);
            }
        }
        ([before, after], cast_at)
    }

    /// [`Mentions::exact_calls`] for the calls and operators that are unclear to a reader. `visible` counts the routines
    /// of a name that it finds.
    pub(super) fn unclear_edits(
        &self,
        text: &str,
        tokens: &[Token],
        visible: &dyn Fn(&str) -> usize,
        name: &dyn Fn(DescriptorId) -> Option<String>,
    ) -> Result<([Vec<Edit>; 2], BTreeSet<Pos>)> {
        let is_unclear = |call: &CallSite| match call.routine {
            Some(_) => call.has_rivals || visible(&call.name) > 1,
            None => visible(&call.name) > 0,
        };
        let ([mut before, after], mut cast_at) = self.exact_calls(text, tokens, &is_unclear, name);
        let mut inner = Vec::new();
        for (operand, cast) in self.unclear_operands(text, tokens)? {
            before.push((operand.start..operand.start, "(".to_owned()));
            inner.push((operand.end..operand.end, cast.text(name)));
            cast_at.insert(cast.pos);
        }
        Ok(([before, [inner, after].concat()], cast_at))
    }

    /// Where a routine gets another name: the columns and tables that are named after its calls keep theirs.
    pub(super) fn call_aliases(&self, text: &str, tokens: &[Token], routine: DescriptorId) -> Vec<Edit> {
        let edit = |pos: &Pos| {
            let name = tokens.get(index_at(tokens, *pos))?;
            if !self.naming_calls.contains(pos) {
                return self.alias_edit(text, tokens, name);
            }
            let end = arguments(tokens, *pos)?.1.end as usize;
            Some((end..end, format!(" AS {}", source(text, name))))
        };
        let calls = self.calls.iter().filter(|(_, call)| call.routine == Some(routine));
        calls.filter_map(|(pos, _)| edit(pos)).collect()
    }
}

impl Binder<'_> {
    /// A call that has been bound. It is built in unless [`Binder::note_routine_call`] has seen it.
    pub(crate) fn note_call(&mut self, call: &FunctionCall) {
        let [name] = call.name.as_slice() else { return };
        if self.noted().is_none_or(|mentions| mentions.calls.contains_key(&name.pos))
            || call.json.is_some()
            || !is_built_in(name)
        {
            return;
        }
        let site = CallSite { name: name.text.clone(), routine: None, has_rivals: false, casts: Vec::new() };
        if let Some(mentions) = self.noted().filter(|_| name.pos != NO_POS) {
            mentions.calls.insert(name.pos, site);
        }
    }

    /// A call of a routine, with the declared and the actual type of each argument.
    pub(crate) fn note_routine_call(
        &mut self,
        call: &FunctionCall,
        routine: DescriptorId,
        declared: &[RoutineType],
        actual: &[Type],
    ) {
        let Some(name) = call.name.last().filter(|_| self.is_noting() && routine.0 >= FIRST_USER_ID) else {
            return;
        };
        let args = call.args.iter().zip(declared).zip(actual);
        let casts = args.map(|((arg, to), from)| self.argument_cast(arg.value.pos, *from, *to)).collect();
        let has_rivals =
            is_built_in(name) || self.routines_in_path(&call.name).is_ok_and(|found| found.len() > 1);
        let site = CallSite { name: name.text.clone(), routine: Some(routine), has_rivals, casts };
        if let Some(mentions) = self.noted() {
            mentions.calls.insert(name.pos, site);
        }
    }

    pub(super) fn argument_cast(&self, pos: Pos, from: Type, to: RoutineType) -> Option<ArgumentCast> {
        let to = to.declared().filter(|to| to.ty != from && to.ty != Type::Record)?;
        let shown = match to.named_domain() {
            Some(_) => self.catalog.type_name(to),
            None => ColumnType::plain(to.ty).to_string(),
        };
        Some(ArgumentCast { pos, to, shown })
    }

    /// A call that gives its name to an item of FROM.
    pub(crate) fn note_naming_call(&mut self, call: &FunctionCall) {
        if let (Some(mentions), Some(name)) = (self.noted(), call.name.last()) {
            mentions.naming_calls.insert(name.pos);
        }
    }

    /// An object that the text must find again, although it is no routine that it calls.
    pub(crate) fn note_chosen(&mut self, id: DescriptorId) {
        if let Some(mentions) = self.noted() {
            mentions.chosen.push(id);
        }
    }
}
