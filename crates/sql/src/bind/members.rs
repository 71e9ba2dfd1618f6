//! Finds the members of extensions: their functions, operators and types.
//!
//! The registry has the members of all extensions. A member is visible if the database has its extension, and if the
//! name or the search path has the extension's schema. Stored text names the extension instead of its schema
//! ([`datum::extensions::Extension::qualifier`]).

use std::sync::{Arc, LazyLock};

use catalog::ExtensionDescriptor;
use catalog::access::Privileges;
use datum::builtin::Builtin;
use datum::extensions::{self, Extension};
use datum::{Result, Type};
use sql_eval::Expr;
use sql_eval::function::{self, ArgType, Function, Operator};

use super::Binder;
use super::coerce::{Candidate, Choice, resolve_polymorphic, result_type};
use crate::parse::ast::{FunctionCall, Name, OpName, Pos};

impl Binder<'_> {
    /// The extension as the database has it, if a name with this schema finds its members.
    fn reached(&self, extension: &Extension, schema: Option<&str>) -> Option<Arc<ExtensionDescriptor>> {
        let found = self.catalog.extension(extension.name)?;
        // The names in stored text were checked when it was written.
        let is_stored = self.stored_text || self.path.is_some();
        let is_reached = match schema {
            None if is_stored => self.finds_extension(found.id),
            None => self.search_path().iter().any(|schema| schema.id == found.schema),
            Some(name) => match self.catalog.schema(name) {
                Some(schema) => schema.id == found.schema,
                None => {
                    is_stored
                        || extensions::with_qualifier(name).is_some_and(|named| named.name == extension.name)
                }
            },
        };
        is_reached.then_some(found)
    }

    /// Whether a name without a schema finds the function with this OID.
    pub(super) fn sees_function(&self, oid: u32) -> bool {
        extensions::of_member(oid).is_none_or(|extension| self.reached(extension, None).is_some())
    }

    /// Whether the function with this OID exists in the database.
    pub(super) fn has_function(&self, oid: u32) -> bool {
        extensions::of_member(oid).is_none_or(|extension| self.catalog.extension(extension.name).is_some())
    }

    /// The schema of the built-in function with this name and these parameters, if it is a member.
    pub(super) fn member_schema(&self, name: &str, args: &[ArgType]) -> Option<catalog::DescriptorId> {
        let scalars = function::functions(name).iter().map(|f| (f.oid, f.args));
        let mut all = scalars.chain(function::set_functions(name).iter().map(|f| (f.oid, f.args)));
        let (oid, _) = all.find(|(_, own)| *own == args)?;
        Some(self.catalog.extension(extensions::of_member(oid)?.name)?.schema)
    }

    /// Whether a name with this schema finds an operator.
    ///
    /// The operators of an extension's type need no schema in the search path. Otherwise `=` of citext would silently
    /// become that of text.
    pub(super) fn sees_operator(&self, operator: &Operator, schema: Option<&str>, operands: &[Type]) -> bool {
        let Some(extension) = extensions::of_member(operator.oid) else {
            return schema.is_none_or(|schema| schema == "pg_catalog");
        };
        let is_own =
            |ty: &Type| operator.function.args.contains(&ArgType::Exact(*ty)) && extension.has(ty.oid());
        // Stored text names the extension of an operator, unless it is older than intarray. So `a @> b` in a check keeps
        // its meaning when intarray is created.
        let means_built_in = schema.is_none()
            && extensions::INTARRAY.has(operator.oid)
            && (self.stored_text || self.own_definition().is_some_and(|it| it.prefers_trusted()));
        (schema.is_none() && operands.iter().any(is_own))
            || (!means_built_in && self.reached(extension, schema).is_some())
    }

    /// Records that the statement uses a member, if the OID is that of one. `name` is where the text names it: the
    /// positions of the first and the last part.
    pub(super) fn use_member(&mut self, oid: u32, name: Option<(Pos, Pos)>) {
        let found = extensions::of_member(oid).and_then(|extension| self.catalog.extension(extension.name));
        if let Some(found) = found {
            self.depend_on_type(found.id);
            self.note_member(found.id, oid, name);
        }
    }

    /// The same for an operator.
    pub(super) fn use_operator(&mut self, operator: &Operator, op: &OpName) {
        let Some(extension) = extensions::of_member(operator.oid) else { return };
        if let Some(found) = op.schema.as_ref().and_then(|_| self.catalog.extension(extension.name)) {
            self.note_home(found.id, op.pos);
        }
        // A dump has `OPERATOR(schema.=)` in place of `=`, with the precedence of `||`. That would change the meaning of
        // `a = b || c` and `a || b - c` on hstore or vectors. No operator returns citext.
        let is_comparison = operator.function.comparison.is_some();
        let needs_precedence = matches!(op.symbol.as_str(), "+" | "-" | "*")
            || (is_comparison && operator.right != ArgType::Exact(Type::Builtin(Builtin::Citext)));
        let written = self.source.get(op.pos as usize..).unwrap_or_default();
        let is_symbol = written.starts_with(op.symbol.as_str()) || written.starts_with("!=");
        if is_symbol && needs_precedence {
            self.note_member_operator(operator.oid, op.pos);
        }
        self.use_member(operator.oid, (is_symbol && !needs_precedence).then_some((op.pos, op.pos)));
    }

    /// Checks that a name finds a member, and records the use. A name with a schema needs USAGE on the schema.
    pub(super) fn use_named_member(&mut self, oid: u32, name: &[Name]) -> Result<bool> {
        let (schema, last) = self.split_name(name)?;
        let schema = schema.map(|schema| schema.text.as_str());
        let Some(found) = extensions::of_member(oid).and_then(|extension| self.reached(extension, schema))
        else {
            return Ok(false);
        };
        let (first, is_written_now) =
            (name.first().unwrap_or(last), self.path.is_none() && !self.stored_text);
        if let Some(rights) = self.catalog.rights().filter(|_| is_written_now && schema.is_some()) {
            rights.require(found.schema, Privileges::USAGE).map_err(|e| e.at(first.pos as usize))?;
        }
        let is_stored_name = schema.and_then(extensions::with_qualifier).is_some();
        self.use_member(oid, (!is_stored_name).then_some((first.pos, last.pos)));
        Ok(true)
    }

    /// The type of an extension with this name.
    pub(super) fn member_type(&mut self, name: &[Name]) -> Result<Option<Type>> {
        match name.last().and_then(|last| extensions::type_named(&last.text)) {
            Some(ty) if self.use_named_member(ty.oid(), name)? => Ok(Some(ty)),
            _ => Ok(None),
        }
    }

    /// Whether a name finds a set-returning function of an extension.
    pub(super) fn is_member_set_function(&mut self, name: &[Name]) -> Result<bool> {
        let all = name.last().map_or(&[][..], |last| function::set_functions(&last.text));
        match all.iter().find(|function| extensions::of_member(function.oid).is_some()) {
            Some(function) if name.len() > 1 || all.len() == 1 => self.use_named_member(function.oid, name),
            _ => Ok(false),
        }
    }

    /// Whether `schema.name` finds an aggregate of an extension, such as `public.avg` in the dump of a view.
    pub(super) fn is_member_aggregate(&self, name: &[Name]) -> bool {
        let [.., schema, name] = name else { return false };
        let mut owners = function::aggregates(&name.text).iter().filter_map(|f| extensions::of_member(f.oid));
        owners.any(|extension| self.reached(extension, Some(schema.text.as_str())).is_some())
    }

    /// Binds `schema.function(…)` if it calls a scalar function of an extension.
    pub(super) fn member_call(&mut self, call: &FunctionCall) -> Result<Option<Expr>> {
        let [.., schema, name] = call.name.as_slice() else { return Ok(None) };
        let is_member = |function: &&Function| {
            extensions::of_member(function.oid)
                .is_some_and(|e| self.reached(e, Some(schema.text.as_str())).is_some())
        };
        let all: Vec<&'static Function> = function::functions(&name.text).iter().filter(is_member).collect();
        if all.is_empty() || !call.is_plain() {
            return Ok(None);
        }
        let args = call.args.iter().map(|arg| self.expr(&arg.value)).collect::<Result<Vec<Expr>>>()?;
        let types: Vec<Type> = args.iter().map(Expr::ty).collect();
        let candidate =
            |(index, f): (usize, &&'static Function)| Candidate { args: f.args, variadic: f.variadic, index };
        let candidates: Vec<Candidate<'_>> = all.iter().enumerate().map(candidate).collect();
        let Choice::One(index) = self.choose(&candidates, &types, false) else { return Ok(None) };
        let function = called_by_name(all[index]);
        let Some(wanted) = resolve_polymorphic(function.args, &types) else { return Ok(None) };
        self.use_named_member(function.oid, &call.name)?;
        let mut coerced = Vec::with_capacity(args.len());
        for ((expr, arg), ty) in args.into_iter().zip(&call.args).zip(&wanted) {
            coerced.push(self.coerce(expr, arg.value.pos, *ty)?);
        }
        Ok(Some(Expr::Call {
            function,
            args: coerced,
            ty: result_type(function.ret, function.args, &wanted),
        }))
    }
}

/// The function for a call by its name. A distance of pgvector is a copy without its operator: as in PostgreSQL, only the
/// operator searches a vector index. A leaseholder finds the original, which computes the same.
/// `icount` and `idx` of intarray are such copies too, so that definitions show them as they were written.
pub(super) fn called_by_name(function: &'static Function) -> &'static Function {
    fn keeps_name(function: &Function) -> bool {
        (extensions::VECTOR.has(function.oid)
            && matches!(function.operator, Some("<->" | "<#>" | "<=>" | "<~>")))
            || (extensions::INTARRAY.has(function.oid) && function.operator == Some("#"))
    }
    static COPIES: LazyLock<Vec<Function>> = LazyLock::new(|| {
        let kept = function::all_functions().iter().filter(|function| keeps_name(function));
        kept.map(|function| Function { operator: None, ..function.clone() }).collect()
    });
    if !keeps_name(function) {
        return function;
    }
    COPIES.iter().find(|copy| copy.oid == function.oid).unwrap_or(function)
}
