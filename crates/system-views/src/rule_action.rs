//! `pg_rewrite.ev_action`: the part of PostgreSQL's query tree from which tools learn the origins of a view's columns.
//!
//! PostgREST and Supabase cut this text apart to find the foreign keys of a view. It has only the target list.

use catalog::TableDescriptor;

use super::definitions::Reader;
use super::rows::shown_columns;

/// The tree of a view or materialized view.
pub(super) fn of_view<'a>(reader: &Reader<'a>, view: &'a TableDescriptor) -> String {
    let bound = reader.view_text(view);
    let origins = bound.as_ref().map_or(&[][..], |text| text.origins());
    let entries = shown_columns(view).enumerate().map(|(at, column)| {
        let (table, origin) = origins.get(at).copied().flatten().map_or((0, 0), |(table, id)| (table.0, id));
        format!(
            "{{TARGETENTRY :expr <> :resno {} :resname {} :ressortgroupref 0 :resorigtbl {table} \
             :resorigcol {origin} :resjunk false}}",
            column.id,
            token(&column.name)
        )
    });
    let entries = entries.collect::<Vec<_>>().join(" ");
    let list = if entries.is_empty() { "<>".to_owned() } else { format!("({entries})") };
    format!("({{QUERY :commandType 1 :targetList {list} :override 0}})")
}

/// A name with a backslash before each character that would end it, or make it look like another token.
fn token(name: &str) -> String {
    let mut out = String::with_capacity(name.len());
    for (at, c) in name.char_indices() {
        if " \n\t(){}\\".contains(c) || (at == 0 && matches!(c, '<' | '"' | '0'..='9')) {
            out.push('\\');
        }
        out.push(c);
    }
    out
}
