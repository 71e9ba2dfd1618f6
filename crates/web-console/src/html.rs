//! [`Html`]: markup that is safe to send. [`html!`] makes it, from a literal and from values that it escapes.

use std::fmt::Write as _;

/// `format!` for markup. Values are escaped, unless they are [`Html`]. Attributes must be in double quotes.
macro_rules! html {
    // `concat!` keeps `{name}` from capturing a variable, which would not be escaped.
    ($markup:literal $(, $value:expr)* $(,)?) => {
        $crate::html::Html::from_macro(format_args!(
            concat!($markup) $(, $crate::html::Content::markup(&$value))*
        ))
    };
}

/// Markup in which all values are escaped.
#[derive(Clone, Default)]
pub struct Html(String);

impl Html {
    pub(super) fn from_macro(markup: std::fmt::Arguments<'_>) -> Html {
        Html(markup.to_string())
    }

    /// What a library has made of figures, or of the manual. It must contain no text of a user.
    pub(super) fn rendered(markup: String) -> Html {
        Html(markup)
    }
}

impl FromIterator<Html> for Html {
    fn from_iter<I: IntoIterator<Item = Html>>(parts: I) -> Html {
        Html(parts.into_iter().map(|part| part.0).collect())
    }
}

/// A value that [`html!`] can insert.
pub trait Content {
    /// The value as markup.
    fn markup(&self) -> String;
}

impl Content for Html {
    fn markup(&self) -> String {
        self.0.clone()
    }
}

impl Content for &Html {
    fn markup(&self) -> String {
        self.0.clone()
    }
}

impl<T: std::fmt::Display> Content for T {
    fn markup(&self) -> String {
        let mut out = String::new();
        for c in self.to_string().chars() {
            match c {
                '&' | '<' | '>' | '"' | '\'' => _ = write!(out, "&#{};", u32::from(c)),
                // These would change the direction of the text around them.
                '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => out.push('\u{fffd}'),
                c => out.push(c),
            }
        }
        out
    }
}

/// How the cells of a column look.
#[derive(Clone, Copy)]
pub enum Column {
    /// A few words.
    Word(&'static str),
    /// A figure.
    Number(&'static str),
    /// Text that may be long. On a phone it has a line of its own.
    Long(&'static str),
}

impl Column {
    fn class_and_title(self) -> (&'static str, &'static str) {
        match self {
            Column::Word(title) => ("word", title),
            Column::Number(title) => ("number", title),
            Column::Long(title) => ("long", title),
        }
    }
}

/// A table, or the sentence `if_empty`. On a phone each row is a card, so each cell carries its title.
pub fn table<const N: usize>(
    columns: [Column; N],
    rows: impl Iterator<Item = [Html; N]>,
    if_empty: &str,
) -> Html {
    let columns = columns.map(Column::class_and_title);
    let row = |cells: [Html; N]| {
        let cell = |((class, title), cell): (&(&str, &str), Html)| {
            html!(r#"<td class="{}" data-title="{}">{}</td>"#, class, title, cell)
        };
        html!("<tr>{}</tr>", columns.iter().zip(cells).map(cell).collect::<Html>())
    };
    let rows: Html = rows.map(row).collect();
    if rows.0.is_empty() {
        return html!(r#"<p class="empty">{}</p>"#, if_empty);
    }
    let head: Html =
        columns.iter().map(|(class, title)| html!(r#"<th class="{}">{}</th>"#, class, title)).collect();
    html!(
        r#"<div class="table"><table><thead><tr>{}</tr></thead><tbody>{}</tbody></table></div>"#,
        head,
        rows
    )
}

/// Plain text.
pub fn text(value: impl std::fmt::Display) -> Html {
    html!("{}", value)
}

/// Plain text, or nothing.
pub fn optional(value: Option<impl std::fmt::Display>) -> Html {
    value.map(text).unwrap_or_default()
}

/// A second line in a cell, or nothing.
pub fn small(line: Option<impl std::fmt::Display>) -> Html {
    line.map(|line| html!("<small>{}</small>", line)).unwrap_or_default()
}

/// A statement or a key, cut to this many bytes.
pub fn code(value: &str, bytes_max: usize) -> Html {
    let (shown, rest) = value.split_at(value.floor_char_boundary(bytes_max));
    html!("<code>{}{}</code>", shown, if rest.is_empty() { "" } else { "…" })
}

/// How good a state is.
#[derive(Clone, Copy)]
pub enum Tone {
    /// As it should be.
    Good,
    /// Neither good nor bad.
    Plain,
    /// It needs attention.
    Warn,
    /// Something does not work.
    Bad,
}

impl Tone {
    /// Its class in the style sheet.
    pub fn class(self) -> &'static str {
        match self {
            Tone::Good => "good",
            Tone::Plain => "plain",
            Tone::Warn => "warn",
            Tone::Bad => "bad",
        }
    }

    /// A word with this colour.
    pub fn badge(self, word: impl std::fmt::Display) -> Html {
        html!(r#"<span class="badge {}">{}</span>"#, self.class(), word)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_escaped_once() {
        let inner = code("<b a='1'>&\"\u{202e}é", 15);
        assert_eq!(
            html!("<p>{}</p>", inner).0,
            "<p><code>&#60;b a=&#39;1&#39;&#62;&#38;&#34;\u{fffd}…</code></p>"
        );
    }
}
