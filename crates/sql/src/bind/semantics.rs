//! Binding in the legacy meaning ([`datum::semantics`]), and the marks of stored texts.

use catalog::{CatalogView, IndexDescriptor, IndexEntries, RoutineDescriptor, TableDescriptor};
use datum::semantics::Semantics;
use datum::{Result, Type};
use sql_eval::semantics::{corrections, legacy};
use sql_eval::{Expr, function, released};

use super::Binder;
use super::table::bind_table_expr;
use crate::parse::keywords::K;
use crate::parse::lexer::{self, Tok};

/// Gives an index the current meaning of its expressions, and the current kind of entries. They must be built anew then.
///
/// # Errors
/// Those of binding.
pub fn renew_index(
    index: &mut IndexDescriptor,
    table: &TableDescriptor,
    catalog: &dyn CatalogView,
    is_before_version_9: bool,
) -> Result<()> {
    index.method.collations.renew();
    if index.method.entries == IndexEntries::None && index.has_new_terms(table) {
        index.method.entries = IndexEntries::Inverted;
    }
    for text in index.texts_mut() {
        if needs_mark(&bind_table_expr(text, table, catalog)?.without_legacy(), text, is_before_version_9) {
            *text = Semantics::Current.mark(text);
        }
    }
    Ok(())
}

/// Whether the meaning of a text may depend on its mark. The body of a routine can change.
///
/// Nodes of version 0.5.0 lack the later corrections, and all nodes must compute the same entries. So these corrections
/// are no reason for a mark before cluster version 9.
pub(super) fn needs_mark(expr: &Expr, text: &str, is_before_version_9: bool) -> bool {
    let is_old = if is_before_version_9 {
        released::has_expression_of_0_5(expr)
    } else {
        released::has_expression(expr)
    };
    text.contains(" COLLATE ") || expr.calls_routine() || !is_old
}

impl Binder<'_> {
    /// Binds in this meaning.
    pub(crate) fn in_semantics<T>(&mut self, semantics: Semantics, bind: impl FnOnce(&mut Self) -> T) -> T {
        let before = std::mem::replace(&mut self.semantics, semantics);
        let bound = bind(self);
        self.semantics = before;
        bound
    }

    /// Gives a new call or cast the meaning in which the binder works.
    pub(crate) fn with_semantics(&self, node: Expr) -> Expr {
        if self.semantics == Semantics::Legacy {
            legacy::of_node(node)
        } else {
            self.with_keywords(self.with_address_type(node))
        }
    }

    /// The meaning in which a routine runs when the text calls it.
    pub(super) fn semantics_of(&self, routine: &RoutineDescriptor) -> Semantics {
        if self.semantics == Semantics::Legacy && may_differ(&routine.body) {
            Semantics::Legacy
        } else {
            Semantics::Current
        }
    }
}

/// Whether the body of a routine may have had another result in version 0.2.0. PL/pgSQL binds a statement only when it
/// runs, so this reads just the words.
fn may_differ(body: &str) -> bool {
    let Ok(tokens) = lexer::tokens(body) else { return true };
    tokens.iter().enumerate().any(|(at, token)| {
        let text = body.get(token.pos as usize..token.end as usize).unwrap_or_default();
        match token.tok {
            Tok::Op => {
                matches!(text, "~" | "~*" | "!~" | "!~*" | "@?")
                    || text == "@@" && body.contains("like_regex")
            }
            Tok::Word | Tok::Quoted => {
                let word = text.trim_matches('"').to_ascii_lowercase();
                let is_called = tokens.get(at + 1).is_some_and(|next| next.tok == Tok::Punct(b'('));
                matches!(word.as_str(), "collate" | "execute" | "nullif" | "similar" | "zone")
                    || Type::from_name(&word).is_some_and(corrections::has_corrected_input)
                    || is_called
                        && (corrections::is_corrected(&word) || token.kw == K::IDENT && !is_built_in(&word))
            }
            _ => false,
        }
    })
}

fn is_built_in(name: &str) -> bool {
    sql_eval::recent::overloads(name).any(|oid| !sql_eval::recent::is_function(oid))
        || !function::window_functions(name).is_empty()
        || Type::from_name(name).is_some()
}
