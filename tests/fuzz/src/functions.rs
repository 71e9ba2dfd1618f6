//! `functions`: one call of a built-in function or operator, with arguments as odd as they come.
//!
//! ```text
//!   1620            number in pg_proc: the first function at or after it
//!   1e-16383        one argument per line, as text of the parameter's type
//!   #ab             a sample of that type, chosen by the sum of the bytes
//!   \N              NULL, as all that are missing
//! ```
//! Functions without a number of their own in pg_proc follow from 60000 on.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use base::unicode;
use datum::builtin::range::FAMILIES;
use datum::{Datum, Error, Result, Type, text};
use sql_eval::EvalContext;
use sql_eval::expr::TestSession;
use sql_eval::function::{self, ArgType, Function, SetFunction};

use super::check::{comes_back, judge, text_of};
use super::samples::sample;

#[derive(Clone, Copy)]
enum Callee {
    Scalar(&'static Function),
    Set(&'static SetFunction),
}

static BY_NUMBER: LazyLock<BTreeMap<u32, Callee>> = LazyLock::new(|| {
    let scalars = function::all_functions().iter().map(|f| (f.name, f.oid, Callee::Scalar(f)));
    let all = scalars.chain(function::all_set_functions().iter().map(|f| (f.name, f.oid, Callee::Set(f))));
    let mut by_number = BTreeMap::new();
    for (spare, (name, oid, callee)) in (60_000..).zip(all) {
        // Only the binder can make the arguments of SQL/JSON. The target `sql` reaches it.
        if !sql_eval::sql_json::is_internal(name) {
            by_number.insert(if oid == 0 || by_number.contains_key(&oid) { spare } else { oid }, callee);
        }
    }
    by_number
});

/// Runs one input.
pub fn run(data: &[u8]) {
    let Some(input) = text_of(data) else { return };
    let mut lines = input.split('\n');
    let Some(number) = lines.next().and_then(|line| line.parse::<u32>().ok()) else { return };
    let Some((_, callee)) = BY_NUMBER.range(number..).next() else { return };
    let lines: Vec<&str> = lines.collect();
    match call(*callee, &lines) {
        Ok(values) => values.iter().for_each(|(value, ty)| comes_back(value, *ty)),
        // What asks the session has none here.
        Err(error) if error.fields().message.ends_with("needs a session") => {}
        Err(error) => judge(&error),
    }
}

fn call(callee: Callee, lines: &[&str]) -> Result<Vec<(Datum, Type)>> {
    let (params, variadic) = match callee {
        Callee::Scalar(f) => (f.args, f.variadic),
        Callee::Set(f) => (f.args, f.variadic),
    };
    let count = if variadic { params.len().max(lines.len()) } else { params.len() };
    let polymorphic = lines
        .iter()
        .zip(params)
        .find(|(_, p)| matches!(p, ArgType::AnyElement | ArgType::AnyNonArray | ArgType::AnyArray));
    let family = FAMILIES[lines.len() % FAMILIES.len()];
    let element = match params.iter().any(|p| matches!(p, ArgType::AnyRange | ArgType::AnyMultirange)) {
        true => family.element,
        false => polymorphic.map_or(Type::Int4, |(line, _)| likely(line)),
    };
    let (mut args, mut types) = (Vec::new(), Vec::new());
    let session = TestSession::default();
    for i in 0..count {
        let line = lines.get(i).copied().unwrap_or("\\N");
        let ty = match params.get(i).or(params.last()) {
            Some(ArgType::Exact(ty)) => *ty,
            Some(ArgType::AnyElement | ArgType::AnyNonArray) => element,
            Some(ArgType::AnyArray) => element.array_of().unwrap_or(Type::Array(&Type::Text)),
            Some(ArgType::AnyRange) => family.range,
            Some(ArgType::AnyMultirange) => family.multirange,
            Some(ArgType::Any) | None => likely(line),
            // Enums live in a catalog; those of `sql` have them.
            Some(ArgType::AnyEnum) => return Err(Error::internal("an enum needs a session")),
        };
        args.push(match line {
            "\\N" => Datum::Null,
            line if line.starts_with('#') => {
                sample(ty, line.bytes().skip(1).map(usize::from).sum()).unwrap_or(Datum::Null)
            }
            line => text::from_text(line, ty.into(), &session.settings)?,
        });
        types.push(ty);
    }
    let context = EvalContext::of(&session);
    let resolved = |ret| {
        function::return_type(ret, params, &types).ok_or_else(|| Error::internal("a result without a type"))
    };
    match callee {
        Callee::Scalar(f) => Ok(vec![(f.call(&args, &types, &context)?, resolved(f.ret)?)]),
        Callee::Set(f) => {
            let types = f.columns.iter().map(|(_, ret)| resolved(*ret)).collect::<Result<Vec<_>>>()?;
            let mut rows = f.rows(&args, &context)?;
            let mut values = Vec::new();
            // A series may be endless.
            while values.len() < 100
                && let Some(row) = rows.next()?
            {
                values.extend(row.into_iter().zip(types.iter().copied()));
            }
            Ok(values)
        }
    }
}

/// The type that a polymorphic parameter is given for this argument.
fn likely(line: &str) -> Type {
    if line.contains(unicode::is_alphabetic) {
        Type::Text
    } else if line.contains('.') {
        Type::Numeric
    } else {
        Type::Int4
    }
}
