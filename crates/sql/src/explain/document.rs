//! The structured formats of EXPLAIN: one tree of named values, written as JSON, YAML or XML in PostgreSQL's layout.

use std::fmt::Write as _;

use crate::stack::with_stack;

/// Named values in their order.
pub(super) type Fields = Vec<(String, Item)>;

/// The value of a field.
pub(super) enum Item {
    Text(String),
    /// A number or a truth value, which has no quotes.
    Plain(String),
    Texts(Vec<String>),
    Group(Fields),
    /// Several groups, and the name that each has in XML.
    Groups(&'static str, Vec<Fields>),
}

pub(super) fn json(query: &Fields) -> String {
    let mut out = String::from("[\n  ");
    json_group(query, 1, &mut out);
    out + "\n]"
}

pub(super) fn yaml(query: &Fields) -> String {
    let mut out = String::new();
    yaml_group(query, 1, true, &mut out);
    out.trim_start_matches('\n').to_owned()
}

pub(super) fn xml(query: &Fields) -> String {
    let mut out = String::from("<explain xmlns=\"http://www.postgresql.org/2009/explain\">");
    xml_group("Query", query, 1, &mut out);
    out + "\n</explain>"
}

/// Begins a line at this depth.
fn line(depth: usize, text: &str, out: &mut String) {
    out.extend(["\n", "  ".repeat(depth).as_str(), text]);
}

fn json_group(fields: &Fields, depth: usize, out: &mut String) {
    out.push('{');
    for (at, (name, item)) in fields.iter().enumerate() {
        out.push_str(if at > 0 { "," } else { "" });
        line(depth + 1, &format!("{}: ", quote(name)), out);
        match item {
            Item::Text(text) => out.push_str(&quote(text)),
            Item::Plain(text) => out.push_str(text),
            Item::Texts(all) => {
                let _ =
                    write!(out, "[{}]", all.iter().map(|text| quote(text)).collect::<Vec<_>>().join(", "));
            }
            Item::Group(group) => json_group(group, depth + 1, out),
            Item::Groups(_, groups) => {
                out.push('[');
                for (at, group) in groups.iter().enumerate() {
                    out.push_str(if at > 0 { "," } else { "" });
                    line(depth + 2, "", out);
                    with_stack(|| json_group(group, depth + 2, out));
                }
                line(depth + 1, "]", out);
            }
        }
    }
    line(depth, "}", out);
}

/// The first field of a group in a list has a dash in place of its last indentation.
fn yaml_group(fields: &Fields, depth: usize, is_listed: bool, out: &mut String) {
    for (at, (name, item)) in fields.iter().enumerate() {
        line(depth - 1, &format!("{} {name}: ", if is_listed && at == 0 { '-' } else { ' ' }), out);
        match item {
            Item::Text(text) => out.push_str(&quote(text)),
            Item::Plain(text) => out.push_str(text),
            Item::Texts(all) => {
                all.iter().for_each(|text| line(depth + 1, &format!("- {}", quote(text)), out))
            }
            Item::Group(group) => yaml_group(group, depth + 1, false, out),
            Item::Groups(_, groups) => {
                with_stack(|| groups.iter().for_each(|group| yaml_group(group, depth + 2, true, out)))
            }
        }
    }
}

fn xml_group(tag: &str, fields: &Fields, depth: usize, out: &mut String) {
    line(depth, &format!("<{tag}>"), out);
    for (name, item) in fields {
        let tag = name.replace(|c: char| !c.is_ascii_alphanumeric() && !"_.".contains(c), "-");
        match item {
            Item::Text(text) | Item::Plain(text) => line(depth + 1, &element(&tag, text), out),
            Item::Group(group) => xml_group(&tag, group, depth + 1, out),
            Item::Texts(all) => {
                line(depth + 1, &format!("<{tag}>"), out);
                all.iter().for_each(|text| line(depth + 2, &element("Item", text), out));
                line(depth + 1, &format!("</{tag}>"), out);
            }
            Item::Groups(each, groups) => {
                line(depth + 1, &format!("<{tag}>"), out);
                with_stack(|| groups.iter().for_each(|group| xml_group(each, group, depth + 2, out)));
                line(depth + 1, &format!("</{tag}>"), out);
            }
        }
    }
    line(depth, &format!("</{tag}>"), out);
}

fn element(tag: &str, text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('\r', "&#x0d;");
    format!("<{tag}>{text}</{tag}>")
}

/// A string of JSON or YAML.
fn quote(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            c if c < ' ' => {
                let _ = write!(out, "\\u{:04x}", c as u32);
            }
            c => out.push(c),
        }
    }
    out.push('"');
    out
}
