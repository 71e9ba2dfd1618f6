//! Names as text: lists of identifiers, and names of relations as in `regclass`.

use base::unicode;
pub use sql_eval::deparse::quote_name as quote;

use crate::{CatalogView, DescriptorId, Relation, SessionCatalog, system};

/// Splits a list of names like search_path. Unquoted names are converted to lower case.
pub fn split_identifiers(list: &str) -> Vec<String> {
    let mut out = Vec::new();
    let mut chars = list.chars().peekable();
    loop {
        while chars.next_if(|c| c.is_whitespace() || *c == ',').is_some() {}
        let Some(first) = chars.peek().copied() else { return out };
        let mut name = String::new();
        if first == '"' {
            chars.next();
            while let Some(c) = chars.next() {
                if c == '"' {
                    if chars.next_if_eq(&'"').is_none() {
                        break;
                    }
                    name.push('"');
                } else {
                    name.push(c);
                }
            }
        } else {
            while let Some(c) = chars.next_if(|c| *c != ',') {
                name.extend(unicode::lowercase_chars(c));
            }
            name.truncate(name.trim_end().len());
        }
        if !name.is_empty() {
            out.push(name);
        }
    }
}

/// A name without the spaces around it and around its dots.
pub fn without_spaces(name: &str) -> String {
    let mut out = String::with_capacity(name.len());
    let (mut is_quoted, mut follows_dot) = (false, false);
    for c in name.trim().chars() {
        if follows_dot && c.is_whitespace() {
            continue;
        }
        is_quoted ^= c == '"';
        follows_dot = c == '.' && !is_quoted;
        if follows_dot {
            out.truncate(out.trim_end().len());
        }
        out.push(c);
    }
    out
}

/// The parts of a possibly qualified name.
pub fn name_parts(name: &str) -> Vec<String> {
    let mut parts = Vec::new();
    let mut part = String::new();
    let name = without_spaces(name);
    let mut chars = name.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '"' => {
                while let Some(c) = chars.next() {
                    if c == '"' && chars.next_if_eq(&'"').is_none() {
                        break;
                    }
                    part.push(c);
                }
            }
            '.' => parts.push(std::mem::take(&mut part)),
            c => part.extend(unicode::lowercase_chars(c)),
        }
    }
    parts.push(part);
    parts
}

/// Resolves the name of a relation by the search path: a table, view, sequence, index or virtual table.
pub fn regclass(catalog: &SessionCatalog, name: &str) -> Option<DescriptorId> {
    if !name.is_empty() && name.bytes().all(|b| b.is_ascii_digit()) {
        return name.parse().ok().map(DescriptorId);
    }
    let snapshot = &catalog.snapshot;
    let find = |schema: DescriptorId, name: &str| match snapshot.relation(schema, name) {
        Some(Relation::Table(id) | Relation::Sequence(id)) => Some(id),
        Some(Relation::Index(table, index)) => {
            snapshot.table_by_id(table)?.index(index).map(|index| index.oid)
        }
        None => system::table(schema, name)
            .and_then(|table| system::in_version(table, catalog.compatibility))
            .map(|table| table.id)
            .or_else(|| Some(snapshot.user_type(schema, name)?.composite()?.relation)),
    };
    let parts = name_parts(name);
    match parts.as_slice() {
        [name] => catalog.path.iter().find_map(|schema| find(schema.id, name)),
        [schema, name] | [_, schema, name] => find(catalog.schema(schema)?.id, name),
        _ => None,
    }
}

/// A relation's name, with its schema unless the search path finds it.
pub fn regclass_name(catalog: &SessionCatalog, id: DescriptorId) -> String {
    let snapshot = &catalog.snapshot;
    let found = if let Some(table) = snapshot.table_by_id(id) {
        Some((table.schema, table.name.clone()))
    } else if let Some(sequence) = snapshot.sequence_by_id(id) {
        Some((sequence.schema, sequence.name.clone()))
    } else if let Some((table, index)) = snapshot.index_by_oid(id) {
        Some((table.schema, index.name.clone()))
    } else {
        snapshot.type_by_relation(catalog.database, id).map(|ty| (ty.schema, ty.name.clone()))
    };
    let Some((schema, name)) = found else {
        return if id.0 == 0 { "-".into() } else { id.0.to_string() };
    };
    let quoted = quote(&name);
    if regclass(catalog, &quoted) == Some(id) {
        return quoted;
    }
    match snapshot.schema_by_id(schema) {
        Some(schema) => format!("{}.{quoted}", quote(&schema.name)),
        None => quoted,
    }
}

#[cfg(test)]
mod tests {
    use super::split_identifiers;

    #[test]
    fn search_paths_are_split_as_lists_of_identifiers() {
        for (list, names) in [
            ("\"$user\", public", vec!["$user", "public"]),
            (" A ,b,\"C,\"\"d\" ", vec!["a", "b", "C,\"d"]),
            ("", vec![]),
            ("\"\"", vec![]),
        ] {
            assert_eq!(split_identifiers(list), names, "{list}");
        }
    }
}
