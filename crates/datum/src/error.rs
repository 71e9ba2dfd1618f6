//! [`Error`]: an SQL error as PostgreSQL reports it. It reaches the client unchanged.

use std::fmt;
use std::panic::Location;
use std::sync::Arc;

/// SQLSTATE codes in use. Five characters each, as PostgreSQL assigns them.
pub mod sqlstate {
    macro_rules! codes { ($($name:ident = $code:literal;)*) => {
        $(#[doc = $code] pub const $name: &str = $code;)*
        /// All of them.
        pub const ALL: &[&str] = &[$($code),*];
    } }
    codes! {
        SUCCESSFUL_COMPLETION = "00000"; WARNING = "01000"; PRIVILEGE_NOT_REVOKED = "01006"; PRIVILEGE_NOT_GRANTED = "01007";
        INVALID_GRANT_OPERATION = "0LP01";
        CONNECTION_FAILURE = "08006"; PROTOCOL_VIOLATION = "08P01";
        FEATURE_NOT_SUPPORTED = "0A000"; CARDINALITY_VIOLATION = "21000";
        STRING_DATA_RIGHT_TRUNCATION = "22001"; NUMERIC_VALUE_OUT_OF_RANGE = "22003";
        NULL_VALUE_NOT_ALLOWED = "22004"; INVALID_DATETIME_FORMAT = "22007";
        DATETIME_FIELD_OVERFLOW = "22008"; INVALID_TIME_ZONE = "22009"; SUBSTRING_ERROR = "22011";
        DIVISION_BY_ZERO = "22012"; INTERVAL_FIELD_OVERFLOW = "22015"; INVALID_ARGUMENT_FOR_LOG = "2201E";
        INVALID_ARGUMENT_FOR_POWER = "2201F"; INVALID_ARGUMENT_FOR_WIDTH_BUCKET = "2201G";
        SEQUENCE_GENERATOR_LIMIT_EXCEEDED = "2200H"; INVALID_ROW_COUNT_IN_LIMIT = "2201W"; INVALID_ROW_COUNT_IN_OFFSET = "2201X";
        INVALID_REGULAR_EXPRESSION = "2201B"; INVALID_ESCAPE_SEQUENCE = "22025"; INVALID_ESCAPE_CHARACTER = "22019";
        CHARACTER_NOT_IN_REPERTOIRE = "22021"; INVALID_PARAMETER_VALUE = "22023"; ARRAY_SUBSCRIPT_ERROR = "2202E";
        INVALID_TEXT_REPRESENTATION = "22P02"; INVALID_BINARY_REPRESENTATION = "22P03";
        BAD_COPY_FILE_FORMAT = "22P04"; UNTRANSLATABLE_CHARACTER = "22P05"; INVALID_JSON_TEXT = "22032";
        INVALID_XML_DOCUMENT = "2200M"; INVALID_XML_CONTENT = "2200N"; INVALID_XML_COMMENT = "2200S";
        INVALID_ARGUMENT_FOR_SQL_JSON_DATETIME = "22031"; INVALID_SQL_JSON_SUBSCRIPT = "22033";
        NON_NUMERIC_SQL_JSON_ITEM = "22036"; SINGLETON_SQL_JSON_ITEM_REQUIRED = "22038";
        SQL_JSON_ARRAY_NOT_FOUND = "22039"; SQL_JSON_MEMBER_NOT_FOUND = "2203A"; SQL_JSON_NUMBER_NOT_FOUND = "2203B";
        SQL_JSON_OBJECT_NOT_FOUND = "2203C";
        DUPLICATE_JSON_OBJECT_KEY = "22030"; MORE_THAN_ONE_SQL_JSON_ITEM = "22034"; NO_SQL_JSON_ITEM = "22035";
        SQL_JSON_SCALAR_REQUIRED = "2203F";
        DATA_EXCEPTION = "22000"; STRING_DATA_LENGTH_MISMATCH = "22026"; EXCLUSION_VIOLATION = "23P01";
        RESTRICT_VIOLATION = "23001"; NOT_NULL_VIOLATION = "23502"; FOREIGN_KEY_VIOLATION = "23503";
        UNIQUE_VIOLATION = "23505"; CHECK_VIOLATION = "23514"; INVALID_CURSOR_STATE = "24000";
        INVALID_TRANSACTION_STATE = "25000"; ACTIVE_SQL_TRANSACTION = "25001";
        READ_ONLY_SQL_TRANSACTION = "25006"; NO_ACTIVE_SQL_TRANSACTION = "25P01"; IN_FAILED_SQL_TRANSACTION = "25P02";
        IDLE_IN_TRANSACTION_SESSION_TIMEOUT = "25P03"; TRANSACTION_TIMEOUT = "25P04";
        INVALID_SQL_STATEMENT_NAME = "26000"; INVALID_AUTHORIZATION = "28000"; INVALID_PASSWORD = "28P01";
        DEPENDENT_OBJECTS_STILL_EXIST = "2BP01"; INVALID_CURSOR_NAME = "34000"; INVALID_SAVEPOINT = "3B001";
        ZERO_LENGTH_CHARACTER_STRING = "2200F"; EXTERNAL_ROUTINE_INVOCATION_EXCEPTION = "39000";
        INVALID_CATALOG_NAME = "3D000"; INVALID_SCHEMA_NAME = "3F000";
        SERIALIZATION_FAILURE = "40001"; STATEMENT_COMPLETION_UNKNOWN = "40003"; DEADLOCK_DETECTED = "40P01";
        SYNTAX_ERROR = "42601"; INSUFFICIENT_PRIVILEGE = "42501"; CANNOT_COERCE = "42846"; GROUPING_ERROR = "42803";
        WINDOWING_ERROR = "42P20"; INVALID_RECURSION = "42P19"; INVALID_FOREIGN_KEY = "42830"; INVALID_NAME = "42602";
        NAME_TOO_LONG = "42622"; RESERVED_NAME = "42939"; DATATYPE_MISMATCH = "42804"; INDETERMINATE_DATATYPE = "42P18";
        INDETERMINATE_COLLATION = "42P22"; INVALID_SCHEMA_DEFINITION = "42P15"; INSUFFICIENT_RESOURCES = "53000";
        INVALID_TABLESAMPLE_ARGUMENT = "2202H"; INVALID_TABLESAMPLE_REPEAT = "2202G";
        COLLATION_MISMATCH = "42P21"; WRONG_OBJECT_TYPE = "42809"; GENERATED_ALWAYS = "428C9"; UNDEFINED_COLUMN = "42703";
        UNDEFINED_FUNCTION = "42883"; UNDEFINED_TABLE = "42P01"; UNDEFINED_PARAMETER = "42P02"; UNDEFINED_OBJECT = "42704";
        DUPLICATE_COLUMN = "42701"; DUPLICATE_CURSOR = "42P03"; DUPLICATE_DATABASE = "42P04"; DUPLICATE_FUNCTION = "42723";
        DUPLICATE_PREPARED_STATEMENT = "42P05"; DUPLICATE_SCHEMA = "42P06"; DUPLICATE_TABLE = "42P07";
        DUPLICATE_ALIAS = "42712"; DUPLICATE_OBJECT = "42710"; AMBIGUOUS_COLUMN = "42702"; AMBIGUOUS_FUNCTION = "42725";
        AMBIGUOUS_PARAMETER = "42P08"; AMBIGUOUS_ALIAS = "42P09"; INVALID_COLUMN_REFERENCE = "42P10";
        INVALID_COLUMN_DEFINITION = "42611"; INVALID_TABLE_DEFINITION = "42P16"; INVALID_OBJECT_DEFINITION = "42P17";
        WITH_CHECK_OPTION_VIOLATION = "44000"; DISK_FULL = "53100"; OUT_OF_MEMORY = "53200"; TOO_MANY_CONNECTIONS = "53300";
        CONFIGURATION_LIMIT_EXCEEDED = "53400";
        PROGRAM_LIMIT_EXCEEDED = "54000"; STATEMENT_TOO_COMPLEX = "54001"; TOO_MANY_COLUMNS = "54011";
        TOO_MANY_ARGUMENTS = "54023"; OBJECT_NOT_IN_PREREQUISITE_STATE = "55000"; OBJECT_IN_USE = "55006";
        LOCK_NOT_AVAILABLE = "55P03"; CANT_CHANGE_RUNTIME_PARAM = "55P02";
        QUERY_CANCELED = "57014"; ADMIN_SHUTDOWN = "57P01"; CANNOT_CONNECT_NOW = "57P03"; IDLE_SESSION_TIMEOUT = "57P05";
        SYSTEM_ERROR = "58000"; IO_ERROR = "58030"; SNAPSHOT_TOO_OLD = "72000"; INTERNAL_ERROR = "XX000"; DATA_CORRUPTED = "XX001";
        UNDEFINED_FILE = "58P01";
        STACKED_DIAGNOSTICS_WITHOUT_HANDLER = "0Z002"; CASE_NOT_FOUND = "20000"; ERROR_IN_ASSIGNMENT = "22005";
        FUNCTION_WITHOUT_RETURN = "2F005"; INVALID_CURSOR_DEFINITION = "42P11"; RAISE_EXCEPTION = "P0001";
        NO_DATA_FOUND = "P0002"; TOO_MANY_ROWS = "P0003"; ASSERT_FAILURE = "P0004"; INVALID_FUNCTION_DEFINITION = "42P13";
        // Holdfast's own.
        IDEMPOTENCY_KEY_COMMITTED = "23H01"; IDEMPOTENCY_KEY_CLOSED = "55H01"; IDEMPOTENCY_KEY_TOO_OLD = "55H02";
    }

    /// A code that a routine has chosen. The process keeps it until it ends.
    ///
    /// # Errors
    /// 54000 if the process keeps too many.
    pub fn intern(code: &str) -> super::Result<&'static str> {
        use std::collections::BTreeSet;
        use std::sync::{Mutex, PoisonError};
        const CHOSEN_MAX: usize = 1 << 20;
        static CHOSEN: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
        let mut chosen = CHOSEN.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = ALL.iter().find(|known| **known == code).or_else(|| chosen.get(code)) {
            return Ok(known);
        }
        if chosen.len() >= CHOSEN_MAX {
            return Err(super::Error::new(PROGRAM_LIMIT_EXCEEDED, "too many different SQLSTATE codes"));
        }
        let kept: &'static str = Box::leak(code.into());
        chosen.insert(kept);
        Ok(kept)
    }
}

/// The result of anything that can fail with an SQL error.
pub type Result<T> = std::result::Result<T, Error>;

/// An SQL error: code, primary message (lower case, no full stop), and PostgreSQL's optional fields.
#[derive(Clone, Debug, PartialEq)]
pub struct Error(Box<Fields>);

/// The fields of an error.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Fields {
    /// SQLSTATE.
    pub code: &'static str,
    /// Primary message.
    pub message: String,
    /// DETAIL.
    pub detail: Option<String>,
    /// HINT.
    pub hint: Option<String>,
    /// Character position in the statement, from 1.
    pub position: Option<usize>,
    /// Object names, as PostgreSQL sends them with constraint violations.
    pub schema: Option<String>,
    /// Table.
    pub table: Option<String>,
    /// Column.
    pub column: Option<String>,
    /// Data type.
    pub data_type: Option<String>,
    /// Constraint.
    pub constraint: Option<String>,
    /// CONTEXT.
    pub context: Option<String>,
    /// LOCATION.
    pub origin: Origin,
    /// A statement inside of a routine, and the character position of the error in it.
    pub internal_query: Option<(String, usize)>,
    /// It comes from RAISE. Its code is the routine's choice, and says nothing about the transaction or the session.
    pub is_raised: bool,
    /// The error of a lower layer behind it. No client gets it.
    pub cause: Cause,
}

impl From<Fields> for Error {
    fn from(fields: Fields) -> Error {
        Error(Box::new(fields))
    }
}

/// The line of source code that made an error. It does not count when errors are compared.
#[derive(Clone, Copy, Debug, Default)]
pub struct Origin(pub Option<&'static Location<'static>>);

impl PartialEq for Origin {
    fn eq(&self, _: &Origin) -> bool {
        true
    }
}

/// See [`Error::caused_by`]. It does not count when errors are compared.
#[derive(Clone, Debug, Default)]
pub struct Cause(Option<Arc<dyn std::error::Error + Send + Sync>>);

impl PartialEq for Cause {
    fn eq(&self, _: &Cause) -> bool {
        true
    }
}

impl Error {
    /// Whether it says that a value does not fit its type or domain. `ON ERROR` and its relatives handle only these.
    pub fn is_invalid_value(&self) -> bool {
        let code = self.code();
        !self.0.is_raised
            && (code.starts_with("22")
                || matches!(
                    code,
                    sqlstate::NOT_NULL_VIOLATION | sqlstate::CHECK_VIOLATION | sqlstate::SYNTAX_ERROR
                ))
    }

    /// An error of this code and message.
    #[track_caller]
    pub fn new(code: &'static str, message: impl Into<String>) -> Error {
        let origin = Origin(Some(Location::caller()));
        Error(Box::new(Fields { code, message: message.into(), origin, ..Fields::default() }))
    }

    /// 0A000.
    #[track_caller]
    pub fn unsupported(what: impl fmt::Display) -> Error {
        Error::new(sqlstate::FEATURE_NOT_SUPPORTED, format!("{what} is not supported"))
    }

    /// XX000: a bug that does not require the node to stop.
    #[track_caller]
    pub fn internal(what: impl Into<String>) -> Error {
        Error::new(sqlstate::INTERNAL_ERROR, what)
    }

    /// SQLSTATE.
    pub fn code(&self) -> &'static str {
        self.0.code
    }

    /// All fields.
    pub fn fields(&self) -> &Fields {
        &self.0
    }

    /// All fields, mutable.
    pub fn fields_mut(&mut self) -> &mut Fields {
        &mut self.0
    }

    /// With the error of a lower layer, such as the conflict that a retry must wait for.
    pub fn caused_by(mut self, cause: impl std::error::Error + Send + Sync + 'static) -> Error {
        self.0.cause = Cause(Some(Arc::new(cause)));
        self
    }

    /// Without its cause, which has been dealt with.
    pub fn without_cause(mut self) -> Error {
        self.0.cause = Cause(None);
        self
    }

    /// Its cause, if that has this type.
    pub fn cause_as<T: std::error::Error + 'static>(&self) -> Option<&T> {
        self.0.cause.0.as_deref()?.downcast_ref()
    }

    /// With DETAIL.
    pub fn detail(mut self, detail: impl Into<String>) -> Error {
        self.0.detail = Some(detail.into());
        self
    }

    /// With HINT.
    pub fn hint(mut self, hint: impl Into<String>) -> Error {
        self.0.hint = Some(hint.into());
        self
    }

    /// With a position, unless it has one.
    pub fn at(mut self, position: usize) -> Error {
        self.0.position.get_or_insert(position);
        self
    }

    /// With one more line of CONTEXT.
    pub fn within(mut self, line: impl AsRef<str>) -> Error {
        let context = self.0.context.get_or_insert_default();
        if !context.is_empty() {
            context.push('\n');
        }
        context.push_str(line.as_ref());
        self
    }

    /// Its position, if it has one, is in this statement of a routine and not in the client's statement.
    pub fn in_query(mut self, text: &str) -> Error {
        if let Some(position) = self.0.position.take() {
            self.0.internal_query = Some((text.to_owned(), position));
        }
        self
    }

    /// With the table it concerns.
    pub fn table(mut self, schema: impl Into<String>, table: impl Into<String>) -> Error {
        self.0.schema = Some(schema.into());
        self.0.table = Some(table.into());
        self
    }

    /// With the column it concerns.
    pub fn column(mut self, column: impl Into<String>) -> Error {
        self.0.column = Some(column.into());
        self
    }

    /// With the constraint it concerns.
    pub fn constraint(mut self, constraint: impl Into<String>) -> Error {
        self.0.constraint = Some(constraint.into());
        self
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.0.code, self.0.message)
    }
}

impl std::error::Error for Error {}

/// 22003 for a type, with PostgreSQL's message: `integer out of range`.
#[cold]
pub fn out_of_range(ty: &str) -> Error {
    Error::new(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, format!("{ty} out of range"))
}

/// 22012
#[cold]
pub fn division_by_zero() -> Error {
    Error::new(sqlstate::DIVISION_BY_ZERO, "division by zero")
}

/// 22023
#[cold]
pub fn invalid(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
}
