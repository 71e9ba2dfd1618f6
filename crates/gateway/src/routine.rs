//! The field `R` of errors and notices: the routine of the server that has reported them.
//!
//! Drivers and applications compare it with names of PostgreSQL's C functions, because it is not translated as messages
//! are. asyncpg, JDBC, Rails and postgres.js prepare a statement again after an error from `RevalidateCachedQuery`. The
//! name is chosen here, at the edge, so it does not depend on the node that has made the error.

use datum::Error;
use datum::error::sqlstate::*;

/// The code of an error, the beginning of its message, and PostgreSQL's routine. The first that fits counts.
const ROUTINES: &[(&str, &str, &str)] = &[
    (FEATURE_NOT_SUPPORTED, "cached plan must not change result type", "RevalidateCachedQuery"),
    (INVALID_SQL_STATEMENT_NAME, "prepared statement", "FetchPreparedStatement"),
    (DUPLICATE_PREPARED_STATEMENT, "", "StorePreparedStatement"),
    (DATATYPE_MISMATCH, "column \"", "transformAssignedExpr"),
    (UNIQUE_VIOLATION, "duplicate key value", "_bt_check_unique"),
    (FOREIGN_KEY_VIOLATION, "", "ri_ReportViolation"),
    (EXCLUSION_VIOLATION, "", "check_exclusion_or_unique_constraint"),
    (NOT_NULL_VIOLATION, "null value in column", "ExecConstraints"),
    (CHECK_VIOLATION, "new row for relation", "ExecConstraints"),
    (CHECK_VIOLATION, "no partition of relation", "ExecFindPartition"),
    (INVALID_TEXT_REPRESENTATION, "invalid input syntax for type uuid", "string_to_uuid"),
    (INVALID_TEXT_REPRESENTATION, "invalid input syntax for type integer", "pg_strtoint32"),
    (INVALID_TEXT_REPRESENTATION, "invalid input value for enum", "enum_in"),
    (INVALID_DATETIME_FORMAT, "invalid input syntax", "DateTimeParseError"),
    (DATETIME_FIELD_OVERFLOW, "date/time field value out of range", "DateTimeParseError"),
    (SYNTAX_ERROR, "syntax error at", "scanner_yyerror"),
    (UNDEFINED_TABLE, "relation \"", "parserOpenTable"),
    (UNDEFINED_COLUMN, "column ", "errorMissingColumn"),
    (UNDEFINED_FUNCTION, "operator does not exist", "op_error"),
    (UNDEFINED_FUNCTION, "function ", "ParseFuncOrColumn"),
    (INSUFFICIENT_PRIVILEGE, "permission denied for", "aclcheck_error"),
    (INVALID_PASSWORD, "", "auth_failed"),
    (INVALID_CATALOG_NAME, "database \"", "InitPostgres"),
    (DEADLOCK_DETECTED, "", "DeadLockReport"),
    (QUERY_CANCELED, "canceling statement", "ProcessInterrupts"),
    (ADMIN_SHUTDOWN, "", "ProcessInterrupts"),
];

/// PostgreSQL's name where programs look for one. Otherwise the module of Holdfast that has made the error.
pub fn of(error: &Error) -> Option<&'static str> {
    let fields = error.fields();
    if fields.is_raised {
        return Some("exec_stmt_raise");
    }
    let known =
        ROUTINES.iter().find(|(code, start, _)| *code == fields.code && fields.message.starts_with(start));
    let module =
        || fields.origin.0?.file().trim_end_matches(".rs").trim_end_matches("/mod").rsplit('/').next();
    known.map(|(.., routine)| *routine).or_else(module)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_outdated_statement_asks_drivers_to_prepare_it_again() {
        let mut outdated = Error::new(FEATURE_NOT_SUPPORTED, "cached plan must not change result type");
        assert_eq!(of(&outdated), Some("RevalidateCachedQuery"));
        assert_eq!(of(&Error::unsupported("this")), Some("routine"));
        outdated.fields_mut().is_raised = true;
        assert_eq!(of(&outdated), Some("exec_stmt_raise"));
    }
}
