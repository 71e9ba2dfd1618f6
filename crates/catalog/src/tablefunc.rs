//! The members of the extension tablefunc that are descriptors: three composite types, and the functions that run
//! queries.

use datum::Type::{self, Int4, Text};
use datum::composite::Field;
use datum::extensions::TABLEFUNC;
use datum::volatility::Volatility;

use crate::extension_members::MemberNames;
use crate::{
    CompositeDescriptor, Descriptor, DescriptorId, Language, Mode, Parameter, RoutineDescriptor, RoutineType,
    system,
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

pub(crate) const MEMBERS: MemberNames = MemberNames {
    extension: TABLEFUNC.name,
    schema: None,
    relations: &[],
    routines: &["crosstab", "crosstab2", "crosstab3", "crosstab4", "connectby"],
    types: &[TYPES[0].0, TYPES[1].0, TYPES[2].0],
    is_member: |object, _| !matches!(object, Descriptor::Routine(it) if it.language != Language::C),
};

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
