//! Estimates for system tables.

use sql_optimizer::optimize::schema_values;

#[test]
fn only_the_schema_has_few_values() {
    let class = catalog::system::tables().find(|table| table.name == "pg_class").expect("it exists");
    let few = class.columns.iter().filter(|column| schema_values(class.id, column.id).is_some());
    assert_eq!(few.map(|column| column.name.as_str()).collect::<Vec<_>>(), ["relnamespace"]);
}
