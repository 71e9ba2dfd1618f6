//! Arguments by name for built-in functions, and VARIADIC with any array.

use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql_eval::Expr;
use sql_eval::function::{self, ArgType};

use super::Binder;
use super::errors::no_function;
use super::routine_call::written_signature;
use crate::parse::ast::{Arg, FunctionCall, Pos};

/// The parameters of the built-in functions that have names for them, each with its default after `=`. A parameter
/// with an empty default can be left out if it is the last one.
const PARAMETERS: &[(&[&str], &[&str])] = &[
    (&["make_interval"], &["years=0", "months=0", "weeks=0", "days=0", "hours=0", "mins=0", "secs=0"]),
    (&["array_sort"], &["array", "descending", "nulls_first="]),
    (&["json_strip_nulls", "jsonb_strip_nulls"], &["target", "strip_in_arrays="]),
    (&["pg_input_error_info"], &["value", "type_name"]),
    (&["random"], &["min", "max"]),
    (&["random_normal"], &["mean=0", "stddev=1"]),
    (&["regexp_count"], &["string", "pattern", "start=1", "flags="]),
    (&["regexp_instr"], &["string", "pattern", "start=1", "N=1", "endoption=0", "flags=''", "subexpr="]),
    (
        &["regexp_like", "regexp_match", "regexp_matches", "regexp_split_to_array", "regexp_split_to_table"],
        &["string", "pattern", "flags="],
    ),
    (&["regexp_replace"], &["string", "pattern", "replacement", "flags="]),
    (&["regexp_replace"], &["string", "pattern", "replacement", "start"]),
    (&["regexp_replace"], &["string", "pattern", "replacement", "start", "N", "flags="]),
    (&["regexp_substr"], &["string", "pattern", "start=1", "N=1", "flags=''", "subexpr="]),
    (&["uuidv7"], &["shift"]),
    (&["make_date"], &["year", "month", "day"]),
    (&["make_time"], &["hour", "min", "sec"]),
    (&["make_timestamp"], &["year", "month", "mday", "hour", "min", "sec"]),
    (&["make_timestamptz"], &["year", "month", "mday", "hour", "min", "sec", "timezone="]),
    (&["parse_ident"], &["str", "strict=true"]),
    (&["jsonb_set"], &["jsonb_in", "path", "replacement", "create_if_missing=true"]),
    (&["jsonb_insert"], &["jsonb_in", "path", "replacement", "insert_after=false"]),
    (
        &["jsonb_set_lax"],
        &[
            "jsonb_in",
            "path",
            "replacement",
            "create_if_missing=true",
            "null_value_treatment='use_json_null'",
        ],
    ),
    (&["json_populate_record", "json_populate_recordset"], &["base", "from_json", "use_json_as_text="]),
    (
        &["json_object_field", "json_object_field_text", "jsonb_object_field", "jsonb_object_field_text"],
        &["from_json", "field_name"],
    ),
    (
        &["json_array_element", "json_array_element_text", "jsonb_array_element", "jsonb_array_element_text"],
        &["from_json", "element_index"],
    ),
    (&["json_each", "json_each_text", "jsonb_each", "jsonb_each_text"], &["from_json"]),
    (
        &[
            "json_array_elements",
            "json_array_elements_text",
            "jsonb_array_elements",
            "jsonb_array_elements_text",
        ],
        &["from_json"],
    ),
    (
        &[
            "jsonb_path_exists",
            "jsonb_path_match",
            "jsonb_path_query",
            "jsonb_path_query_array",
            "jsonb_path_query_first",
            "jsonb_path_exists_tz",
            "jsonb_path_match_tz",
            "jsonb_path_query_tz",
            "jsonb_path_query_array_tz",
            "jsonb_path_query_first_tz",
        ],
        &["target", "path", "vars='{}'", "silent=false"],
    ),
    (&["pg_copy_logical_replication_slot"], &["src_slot_name", "dst_slot_name", "temporary=", "plugin="]),
    (
        &["pg_create_logical_replication_slot"],
        &["slot_name", "plugin", "temporary=false", "twophase=false", "failover=false"],
    ),
    (
        &[
            "pg_logical_slot_get_binary_changes",
            "pg_logical_slot_get_changes",
            "pg_logical_slot_peek_binary_changes",
            "pg_logical_slot_peek_changes",
        ],
        &["slot_name", "upto_lsn", "upto_nchanges", "options="],
    ),
    (&["pg_replication_slot_advance"], &["slot_name", "upto_lsn"]),
    (&["pg_terminate_backend"], &["pid", "timeout="]),
    (&["pg_logical_emit_message"], &["transactional", "prefix", "message", "flush="]),
    (&["pg_stat_statements_reset"], &["userid=0", "dbid=0", "queryid=0"]),
];

/// Returns 42601 if a name is given twice, or an argument without a name follows one with a name.
pub(super) fn check_names(call: &FunctionCall) -> Result<()> {
    let mut names = Vec::new();
    for arg in &call.args {
        let (message, pos) = match &arg.name {
            Some(name) if names.contains(&&name.text) => {
                (format!("argument name \"{}\" used more than once", name.text), name.pos)
            }
            Some(name) => {
                names.push(&name.text);
                continue;
            }
            None if names.is_empty() => continue,
            None => ("positional argument cannot follow named argument".to_owned(), arg.value.pos),
        };
        return Err(Error::new(sqlstate::SYNTAX_ERROR, message).at(pos as usize));
    }
    Ok(())
}

fn positional(call: &FunctionCall) -> Option<Vec<Arg>> {
    let name = call.name.last()?;
    let named = PARAMETERS.iter().filter(|(functions, _)| functions.contains(&name.text.as_str()));
    named.map(|(_, params)| *params).find_map(|params| in_order(call, params))
}

/// The arguments of a call in the order of these parameters, if they fit.
fn in_order(call: &FunctionCall, params: &[&str]) -> Option<Vec<Arg>> {
    let (mut args, mut used) = (Vec::with_capacity(params.len()), 0);
    for (at, param) in params.iter().enumerate() {
        let (name, default) = param.split_once('=').map_or((*param, None), |(name, text)| (name, Some(text)));
        let by_name = || call.args.iter().find(|arg| arg.name.as_ref().is_some_and(|own| own.text == name));
        let value = match call.args.get(at).filter(|arg| arg.name.is_none()).or_else(by_name) {
            Some(arg) => {
                used += 1;
                arg.value.clone()
            }
            None if default == Some("") => continue,
            None => {
                let mut value = crate::parse::parse_expr(default?).ok()?;
                value.pos = crate::parse::ast::NO_POS;
                value
            }
        };
        args.push(Arg { name: None, value });
    }
    (used == call.args.len()).then_some(args)
}

impl Binder<'_> {
    /// The same call of a built-in function with all arguments by position. `None` if it has no argument by name.
    pub(super) fn without_names(&mut self, call: &FunctionCall, pos: Pos) -> Result<Option<FunctionCall>> {
        if call.args.iter().all(|arg| arg.name.is_none()) {
            return Ok(None);
        }
        check_names(call)?;
        if let Some(args) = positional(call) {
            return Ok(Some(FunctionCall { args, ..call.clone() }));
        }
        let types =
            call.args.iter().map(|arg| Ok(self.expr(&arg.value)?.ty())).collect::<Result<Vec<Type>>>()?;
        Err(no_function(&written_signature(call, &types)).at(pos as usize))
    }

    /// `f(…, VARIADIC array)` for a built-in function.
    pub(super) fn spread_call(&mut self, name: &str, args: Vec<(Expr, Pos)>, pos: Pos) -> Result<Expr> {
        let types: Vec<Type> = args.iter().map(|(arg, _)| arg.ty()).collect();
        let found = function::functions(name).iter().find(|f| f.variadic && f.args.len() == args.len());
        let found =
            found.ok_or_else(|| no_function(&super::call::signature(name, &types)).at(pos as usize))?;
        let mut out = Vec::with_capacity(args.len());
        for (at, ((arg, pos), param)) in args.into_iter().zip(found.args).enumerate() {
            let is_last = at + 1 == found.args.len();
            out.push(match param {
                ArgType::Exact(ty) if is_last => self.coerce(arg, pos, ty.array_of().unwrap_or(*ty))?,
                ArgType::Exact(ty) => self.coerce(arg, pos, *ty)?,
                _ if is_last && arg.ty().element().is_none() => {
                    let message = "VARIADIC argument must be an array";
                    return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message).at(pos as usize));
                }
                _ => self.resolve_unknown(arg)?,
            });
        }
        Ok(self.with_keywords(sql_eval::variadic::call(found, out)))
    }
}
