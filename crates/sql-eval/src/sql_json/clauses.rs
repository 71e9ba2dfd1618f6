//! The forms of SQL/JSON, and their clauses that have no operand. The parser makes them, and they travel in
//! expressions as one number, so the enums only grow at their ends.

/// A form and its clauses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clauses {
    pub form: Form,
    pub absent_on_null: bool,
    pub unique_keys: bool,
    pub omit_quotes: bool,
    pub wrapper: Wrapper,
    /// What `IS JSON` asks for.
    pub item: ItemType,
    pub on_empty: Behavior,
    pub on_error: Behavior,
}

/// A function or another construct of SQL/JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// `FORMAT JSON` behind an argument.
    Format,
    /// `JSON(…)`
    Parse,
    Scalar,
    Serialize,
    Object,
    Array,
    ObjectAgg,
    ArrayAgg,
    /// `IS JSON`
    Predicate,
    /// `JSON_EXISTS`. This form and the next two are also columns of `JSON_TABLE`.
    Exists,
    Value,
    Query,
    Table,
    /// `NESTED PATH`
    Nested,
    /// A column `FOR ORDINALITY`.
    Ordinality,
}

/// When `JSON_QUERY` puts its items into an array.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wrapper {
    Without,
    Conditional,
    Unconditional,
}

/// A kind of JSON value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ItemType {
    Any,
    Scalar,
    Array,
    Object,
}

/// The result `ON EMPTY` or `ON ERROR`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Behavior {
    Null,
    Error,
    Default,
    EmptyArray,
    EmptyObject,
    True,
    False,
    Unknown,
}

/// In the order of the enum, with the names of the functions.
const FORMS: [(Form, &str); 15] = [
    (Form::Format, ""),
    (Form::Parse, "json"),
    (Form::Scalar, "json_scalar"),
    (Form::Serialize, "json_serialize"),
    (Form::Object, "json_object"),
    (Form::Array, "json_array"),
    (Form::ObjectAgg, "json_objectagg"),
    (Form::ArrayAgg, "json_arrayagg"),
    (Form::Predicate, ""),
    (Form::Exists, "json_exists"),
    (Form::Value, "json_value"),
    (Form::Query, "json_query"),
    (Form::Table, "json_table"),
    (Form::Nested, ""),
    (Form::Ordinality, ""),
];

impl Form {
    /// The function with this name, in any case.
    pub fn named(name: &str) -> Option<Form> {
        FORMS.iter().find(|(_, own)| !own.is_empty() && own.eq_ignore_ascii_case(name)).map(|(form, _)| *form)
    }

    /// Its name in lower case. Empty if it is no function.
    pub fn name(self) -> &'static str {
        FORMS[self as usize].1
    }
}

impl Behavior {
    /// In the order of the enum, with their key words.
    pub const ALL: [(Behavior, &'static [&'static str]); 8] = [
        (Behavior::Null, &["NULL"]),
        (Behavior::Error, &["ERROR"]),
        (Behavior::Default, &["DEFAULT"]),
        (Behavior::EmptyArray, &["EMPTY", "ARRAY"]),
        (Behavior::EmptyObject, &["EMPTY", "OBJECT"]),
        (Behavior::True, &["TRUE"]),
        (Behavior::False, &["FALSE"]),
        (Behavior::Unknown, &["UNKNOWN"]),
    ];

    /// Its key words.
    pub fn words(self) -> String {
        Behavior::ALL[self as usize].1.join(" ")
    }
}

impl Clauses {
    /// A form that is written without clauses.
    pub fn of(form: Form) -> Clauses {
        let on_error = match form {
            Form::Exists => Behavior::False,
            Form::Table => Behavior::EmptyArray,
            _ => Behavior::Null,
        };
        Clauses {
            form,
            absent_on_null: matches!(form, Form::Array | Form::ArrayAgg),
            unique_keys: false,
            omit_quotes: false,
            wrapper: Wrapper::Without,
            item: ItemType::Any,
            on_empty: Behavior::Null,
            on_error,
        }
    }

    /// One byte for each field.
    pub(super) fn encode(self) -> i64 {
        i64::from_le_bytes([
            self.form as u8,
            self.absent_on_null.into(),
            self.unique_keys.into(),
            self.omit_quotes.into(),
            self.wrapper as u8,
            self.item as u8,
            self.on_empty as u8,
            self.on_error as u8,
        ])
    }

    pub(super) fn decode(number: i64) -> Option<Clauses> {
        let [form, absent, unique, omit, wrapper, item, on_empty, on_error] =
            number.to_le_bytes().map(usize::from);
        Some(Clauses {
            form: FORMS.get(form)?.0,
            absent_on_null: absent != 0,
            unique_keys: unique != 0,
            omit_quotes: omit != 0,
            wrapper: *[Wrapper::Without, Wrapper::Conditional, Wrapper::Unconditional].get(wrapper)?,
            item: *[ItemType::Any, ItemType::Scalar, ItemType::Array, ItemType::Object].get(item)?,
            on_empty: Behavior::ALL.get(on_empty)?.0,
            on_error: Behavior::ALL.get(on_error)?.0,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clauses_keep_their_bytes() {
        let query = Clauses {
            wrapper: Wrapper::Unconditional,
            on_error: Behavior::EmptyObject,
            ..Clauses::of(Form::Query)
        };
        assert_eq!(query.encode().to_le_bytes(), [11, 0, 0, 0, 2, 0, 0, 4]);
        for (form, _) in FORMS {
            for (on_empty, _) in Behavior::ALL {
                let clauses = Clauses { form, on_empty, ..query };
                assert_eq!(Clauses::decode(clauses.encode()), Some(clauses));
            }
        }
    }
}
