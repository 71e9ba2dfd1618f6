//! [`Pattern`]: the names that a listing shows, such as `public.order*`.

/// Regular expressions for the schema and the name. They reach the server as parameters.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Pattern {
    /// `None` without a dot.
    pub schema: Option<String>,
    /// `None` without a pattern.
    pub name: Option<String>,
    /// Whether it can match several names.
    pub has_wildcards: bool,
}

impl Pattern {
    /// Reads a pattern by psql's rules. Outside of double quotes, letters become lower case, `*` is any text, `?` is any
    /// character, `$` is itself, and other signs are those of regular expressions.
    pub fn parse(text: &str) -> Result<Pattern, &'static str> {
        let mut pattern = Pattern::default();
        if text.is_empty() {
            return Ok(pattern);
        }
        let (mut part, mut is_quoted) = (String::new(), false);
        let mut chars = text.chars().peekable();
        while let Some(c) = chars.next() {
            match c {
                '"' if is_quoted && chars.next_if_eq(&'"').is_some() => part.push('"'),
                '"' => is_quoted = !is_quoted,
                _ if c == '$' || (is_quoted && c.is_ascii_punctuation()) => part.extend(['\\', c]),
                _ if is_quoted => part.push(c),
                _ if c.is_whitespace() => return Err("a name with spaces needs double quotes"),
                '.' if pattern.schema.is_some() => return Err("the pattern has too many dots"),
                '.' => pattern.schema = Some(format!("^({})$", std::mem::take(&mut part))),
                _ => {
                    pattern.has_wildcards |= matches!(c, '*' | '?' | '|' | '[' | '(' | '+' | '{');
                    match c {
                        '*' => part.push_str(".*"),
                        '?' => part.push('.'),
                        _ => part.push(c.to_ascii_lowercase()),
                    }
                }
            }
        }
        if is_quoted {
            return Err("a double quote is not closed");
        }
        Ok(Pattern { name: Some(format!("^({part})$")), ..pattern })
    }

    /// `$1` and `$2`.
    pub fn parameters(&self) -> [Option<&str>; 2] {
        [self.name.as_deref(), self.schema.as_deref()]
    }
}
