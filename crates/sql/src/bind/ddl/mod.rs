//! CREATE, ALTER and DROP: what they ask for, with types, expressions and referenced objects resolved.
//!
//! `names` finds objects, and says where new ones go. `column` and `constraint` serve CREATE TABLE and ALTER TABLE.
//! The other files are named after their statements or objects, as in `parse::ddl`.

mod alter_action;
mod alter_table;
mod auxiliary;
mod cast;
mod collation;
mod column;
mod comment;
mod constraint;
mod create_table;
mod domain;
mod drop;
mod equal_keys;
mod event_trigger;
mod exclusion;
mod grant;
mod index;
mod index_method;
mod inheritance;
mod maintenance;
mod materialized;
mod member_options;
mod names;
mod not_null;
mod operator;
mod partition;
mod policy;
mod publication;
mod range_type;
mod role;
mod routine;
pub(crate) mod routine_names;
mod routine_options;
mod schema;
mod sequence;
mod statistics;
mod temporal;
mod text_search;
mod trigger;
mod types;
mod vector_index;
mod view;

pub use constraint::comparable;
pub use exclusion::exclusion_operator;
pub use index::index_key_name;
pub use index_method::retype_index;
pub(crate) use names::full;
pub(crate) use routine::invalid_definition;

use datum::ColumnType;
use smol_str::SmolStr;

/// Names and types of a table's columns. ALTER TABLE updates them after each action, since later actions refer to
/// them.
pub(super) type Columns = Vec<(SmolStr, ColumnType)>;
