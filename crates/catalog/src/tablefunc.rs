//! The members of the extension tablefunc that are descriptors: three composite types, and the functions that run
//! queries. So views, privileges and backups treat them as they treat the objects of users.
//!
//! CREATE EXTENSION makes them in the extension's schema. They are its members because of that schema and their names,
//! and `exec_ddl` lets only the statements on the extension change these.

use std::sync::Arc;

use datum::Type::{self, Int4, Text};
use datum::composite::Field;
use datum::extensions::TABLEFUNC;
use datum::volatility::Volatility;

use crate::{
    CompositeDescriptor, Descriptor, DescriptorId, Language, Mode, Parameter, RoutineDescriptor, RoutineType,
    Snapshot, TypeDescriptor, system,
};

/// The body of the functions that fill the columns of a row from the left.
pub const CROSSTAB: &str = "crosstab";
/// The body of `crosstab` with a query for its categories.
pub const CROSSTAB_BY_CATEGORY: &str = "crosstab_hash";
/// The body of `connectby`.
pub const CONNECTBY: &str = "connectby_text";
/// The body of `connectby` with an order of siblings.
pub const CONNECTBY_IN_ORDER: &str = "connectby_text_serial";

/// The types, each with its number of categories.
pub const TYPES: [(&str, u32); 3] =
    [("tablefunc_crosstab_2", 2), ("tablefunc_crosstab_3", 3), ("tablefunc_crosstab_4", 4)];

/// A function of tablefunc.
pub struct TableFunction {
    name: &'static str,
    params: &'static [Type],
    body: &'static str,
    /// The name of the type of its rows; `None` for `record`.
    pub row_type: Option<&'static str>,
}

/// All of them.
#[rustfmt::skip]
pub const FUNCTIONS: [TableFunction; 10] = [
    function("crosstab", &[Text], CROSSTAB, None),
    function("crosstab", &[Text, Int4], CROSSTAB, None),
    function("crosstab", &[Text, Text], CROSSTAB_BY_CATEGORY, None),
    function("crosstab2", &[Text], CROSSTAB, Some(TYPES[0].0)),
    function("crosstab3", &[Text], CROSSTAB, Some(TYPES[1].0)),
    function("crosstab4", &[Text], CROSSTAB, Some(TYPES[2].0)),
    function("connectby", &[Text, Text, Text, Text, Int4], CONNECTBY, None),
    function("connectby", &[Text, Text, Text, Text, Int4, Text], CONNECTBY, None),
    function("connectby", &[Text, Text, Text, Text, Text, Int4], CONNECTBY_IN_ORDER, None),
    function("connectby", &[Text, Text, Text, Text, Text, Int4, Text], CONNECTBY_IN_ORDER, None),
];

const fn function(
    name: &'static str,
    params: &'static [Type],
    body: &'static str,
    row_type: Option<&'static str>,
) -> TableFunction {
    TableFunction { name, params, body, row_type }
}

impl TableFunction {
    /// Its descriptor, without an id and a place. It returns `record`.
    pub fn descriptor(&self) -> RoutineDescriptor {
        let param = |ty: &Type| Parameter {
            name: String::new(),
            mode: Mode::In,
            ty: RoutineType::of(*ty),
            default: None,
        };
        RoutineDescriptor {
            owner: system::OWNER.to_owned(),
            params: self.params.iter().map(param).collect(),
            returns: RoutineType::of(Type::Record),
            set: true,
            volatility: Volatility::Stable,
            strict: true,
            cost: 1.0,
            rows: 1000.0,
            ..RoutineDescriptor::new(self.name, Language::C, self.body)
        }
    }
}

/// The parts of the type with so many categories. `relation` is its OID in pg_class.
pub fn row_type(categories: u32, relation: DescriptorId) -> CompositeDescriptor {
    let field = |number: u32| {
        let name = if number == 0 { "row_name".to_owned() } else { format!("category_{number}") };
        Field { id: number + 1, name: name.into(), ty: Text.into() }
    };
    let fields = (0..=categories).map(field).collect();
    CompositeDescriptor { relation, fields, next_field_id: categories + 2, comments: Vec::new() }
}

/// The members of an extension that are descriptors.
#[derive(Default)]
pub struct StoredMembers {
    /// Its functions.
    pub routines: Vec<Arc<RoutineDescriptor>>,
    /// Its types.
    pub types: Vec<Arc<TypeDescriptor>>,
}

impl Snapshot {
    /// Those of the extension with this id. Only tablefunc has any.
    pub fn stored_members(&self, extension: DescriptorId) -> StoredMembers {
        let schema = match self.get(extension) {
            Some(Descriptor::Extension(found)) if found.name == TABLEFUNC.name => found.schema,
            _ => return StoredMembers::default(),
        };
        let mut names = FUNCTIONS.map(|function| function.name).to_vec();
        names.dedup();
        let routines = names.into_iter().flat_map(|name| self.routines_named(schema, name));
        StoredMembers {
            routines: routines.filter(|routine| routine.language == Language::C).collect(),
            types: TYPES.iter().filter_map(|(name, _)| self.user_type(schema, name).cloned()).collect(),
        }
    }

    /// Whether an object of this database is a member of tablefunc.
    pub fn is_stored_member(&self, database: DescriptorId, object: &Descriptor) -> bool {
        let place = match object {
            Descriptor::Routine(it) if it.language == Language::C => (it.database, it.schema),
            Descriptor::Type(it) if TYPES.iter().any(|(name, _)| *name == it.name) => {
                (it.database, it.schema)
            }
            _ => return false,
        };
        self.extension(database, TABLEFUNC.name).is_some_and(|found| (found.database, found.schema) == place)
    }
}
