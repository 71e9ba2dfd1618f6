//! Keeps the meaning of a view's USING and NATURAL joins when a table in them gets a column, or a column another name.
//!
//! Such a join cannot name its columns with their tables. So the table is replaced by a subquery with the columns that the
//! view reads: `t JOIN u USING (id)` becomes `(SELECT id, x FROM t) AS t JOIN u USING (id)`.

use catalog::{CatalogView, ColumnId, DescriptorId};
use datum::Result;

use super::{ViewText, source, splice};
use crate::deparse::quote_identifier;
use crate::logical::ColId;
use crate::parse::keywords::K;
use crate::parse::lexer::{Token, tokens};

impl ViewText<'_> {
    /// Whether columns with these names could change which columns the view joins by name.
    ///
    /// # Errors
    /// Those of reading the text, which has been read before.
    pub fn may_join_by(&self, names: &[&str], catalog: &dyn CatalogView) -> Result<bool> {
        let tokens = tokens(self.text)?;
        let has_name = |(table, column): &(DescriptorId, ColumnId)| {
            let is_it = |id: ColumnId, name: &str| id == *column && names.contains(&name);
            match catalog.type_by_id(*table) {
                Some(ty) => ty.composite().is_some_and(|it| it.fields.iter().any(|f| is_it(f.id, &f.name))),
                None => catalog
                    .table_by_id(*table)
                    .is_some_and(|it| it.columns.iter().any(|c| is_it(c.id, &c.name))),
            }
        };
        let known = &self.mentions.known;
        if tokens.iter().any(|token| token.kw == K::NATURAL) {
            return Ok(known.values().any(has_name));
        }
        Ok(self.mentions.merged.iter().filter_map(|id| known.get(id)).any(has_name))
    }

    /// The text in which a table shows only the columns that are read, and functions keep the names of theirs. It stays
    /// as it is if it uses a whole row of the table or type, which must have the present columns.
    ///
    /// # Errors
    /// Those of reading the text, which has been read before.
    pub fn narrowed(&self, id: DescriptorId, catalog: &dyn CatalogView) -> Result<String> {
        let is_own = |first: &ColId| self.mentions.known.get(first).is_some_and(|(table, _)| *table == id);
        if self.mentions.rows.iter().any(|(first, _)| is_own(first)) {
            return Ok(self.text.to_owned());
        }
        let tokens = tokens(self.text)?;
        let mut edits = self.mentions.function_column_edits(&tokens);
        let Some(table) = catalog.table_by_id(id) else {
            return Ok(splice(self.text, 0..self.text.len(), edits));
        };
        let read = self.columns();
        let shown = table.columns.iter().filter(|column| read.contains(&(id, column.id)));
        let columns = shown.map(|column| quote_identifier(&column.name)).collect::<Vec<_>>().join(", ");
        let is =
            |token: Option<&Token>, text: &str| token.is_some_and(|token| source(self.text, token) == text);
        for (_, first, last, is_bare) in self.mentions.objects.iter().filter(|object| object.0 == table.id) {
            let before = &tokens[..tokens.partition_point(|token| token.pos < *first)];
            let [name, after @ ..] = &tokens[tokens.partition_point(|token| token.pos < *last)..] else {
                continue;
            };
            let only = before.last().filter(|token| token.kw == K::ONLY);
            let previous = before.iter().rev().nth(usize::from(only.is_some()));
            let is_alone = previous.is_some_and(|token| token.kw == K::FROM) && is(after.first(), ")");
            // An alias names columns by their positions.
            let renames = !is_bare && is(after.iter().filter(|token| token.kw != K::AS).nth(1), "(");
            if is_alone || renames || self.mentions.targets.contains(first) {
                continue;
            }
            let part = only.map_or(*first, |token| token.pos) as usize..name.end as usize;
            let alias = if *is_bare { format!(" AS {}", source(self.text, name)) } else { String::new() };
            let from = self.text.get(part.clone()).unwrap_or_default();
            edits.push((part, format!("(SELECT {columns} FROM {from}){alias}")));
        }
        Ok(splice(self.text, 0..self.text.len(), edits))
    }
}
