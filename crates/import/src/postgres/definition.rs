//! [`Definition`]: the parts of a `CREATE TABLE` statement, and [`CompositeTypes`] for tables that are defined by a type.

use std::collections::BTreeMap;

use super::split::{Token, text_of, tokens};

/// `CREATE TABLE name … (item, item) tail`. An item is a column or a constraint.
pub struct Definition<'t, 'a> {
    /// All before the list, with the name.
    pub head: &'t [Token<'a>],
    pub name: &'t [Token<'a>],
    pub items: Vec<&'t [Token<'a>]>,
    pub tail: &'t [Token<'a>],
}

impl<'t, 'a> Definition<'t, 'a> {
    /// Also reads `CREATE TYPE` and `CREATE DOMAIN`. Without a list after the name or after `AS`, all is in the tail.
    pub fn read(tokens: &'t [Token<'a>]) -> Option<Definition<'t, 'a>> {
        let kind = tokens.iter().take(3).position(|token| token.is_one_of(&["TABLE", "TYPE", "DOMAIN"]))?;
        let has_condition = tokens.get(kind + 2).is_some_and(|token| token.is("NOT"));
        let begin = kind + if has_condition { 4 } else { 1 };
        let end = begin + name_len(tokens.get(begin..)?);
        let name = &tokens[begin..end];
        let (head, rest) =
            tokens.split_at(end + usize::from(tokens.get(end).is_some_and(|token| token.is("AS"))));
        let (items, tail) = list(rest);
        Some(Definition { head, name, items, tail })
    }

    /// Whether there is a list, which may be empty.
    pub fn has_list(&self, tokens: &[Token<'_>]) -> bool {
        self.head.len() + self.tail.len() < tokens.len()
    }
}

/// The number of tokens of the name at the beginning, with its schema.
pub fn name_len(tokens: &[Token<'_>]) -> usize {
    let dots = tokens.iter().skip(1).step_by(2).take_while(|token| token.is(".")).count();
    tokens.len().min(1 + 2 * dots)
}

/// The items in the parentheses at the beginning, and what follows.
pub fn list<'t, 'a>(tokens: &'t [Token<'a>]) -> (Vec<&'t [Token<'a>]>, &'t [Token<'a>]) {
    let Some(inner) = tokens.get(1..).filter(|_| tokens[0].is("(")) else { return (Vec::new(), tokens) };
    let end = outermost(inner).find(|at| inner[*at].is(")")).unwrap_or(inner.len());
    let mut items = Vec::new();
    let mut begin = 0;
    for comma in outermost(&inner[..end]).filter(|at| inner[*at].is(",")).chain([end]) {
        items.extend(Some(&inner[begin..comma]).filter(|item| !item.is_empty()));
        begin = comma + 1;
    }
    (items, inner.get(end + 1..).unwrap_or_default())
}

/// The places of the tokens that are not in parentheses, brackets or `CASE … END`.
pub fn outermost<'t>(tokens: &'t [Token<'_>]) -> impl Iterator<Item = usize> + 't {
    let mut depth = 0;
    (0..tokens.len()).filter(move |at| {
        let (token, is_outside) = (tokens[*at], depth == 0);
        if token.is_one_of(&["(", "[", "CASE"]) {
            depth += 1;
        } else if token.is_one_of(&[")", "]", "END"]) && !is_outside {
            depth -= 1;
        }
        is_outside
    })
}

/// The attributes of the composite types of a script: their names, and their definitions.
#[derive(Default)]
pub struct CompositeTypes(BTreeMap<String, Vec<(String, String)>>);

impl CompositeTypes {
    /// Takes a `CREATE TYPE` statement.
    pub fn add(&mut self, sql: &str) {
        let tokens: Vec<Token<'_>> = tokens(sql).collect();
        let Some(ty) = Definition::read(&tokens).filter(|ty| !ty.items.is_empty()) else { return };
        let attributes = ty.items.iter().map(|item| (item[0].name(), text_of(sql, item).to_owned()));
        self.0.insert(text_of(sql, ty.name).to_owned(), attributes.collect());
    }

    /// `CREATE TABLE name OF type` as a table with columns of its own, and a note. `None` for another statement.
    pub fn expand(&self, sql: &str) -> Option<(String, String)> {
        let tokens: Vec<Token<'_>> = tokens(sql).collect();
        let table = Definition::read(&tokens)?;
        let (_, rest) = table.tail.split_first().filter(|(first, _)| first.is("OF"))?;
        let (ty, rest) = rest.split_at(name_len(rest));
        let mut columns = self.0.get(text_of(sql, ty))?.clone();
        let (items, tail) = list(rest);
        for item in items {
            let options = if item.get(1).is_some_and(|token| token.is("WITH")) { 3 } else { 1 };
            match columns.iter_mut().find(|(name, _)| *name == item[0].name()) {
                Some((_, column)) => *column += &format!(" {}", text_of(sql, item.get(options..)?)),
                None => columns.push((String::new(), text_of(sql, item).to_owned())),
            }
        }
        let columns: Vec<String> = columns.into_iter().map(|(_, column)| column).collect();
        let expanded =
            format!("{} ({}) {}", text_of(sql, table.head), columns.join(", "), text_of(sql, tail));
        let (name, ty) = (text_of(sql, table.name), text_of(sql, ty));
        Some((
            expanded,
            format!("table {name}: it has the columns of the type {ty}, but does not depend on it"),
        ))
    }
}
