//! [`Fields`]: the query of a URL, or the body of a form.

use std::fmt;

use axum::http::Uri;

/// Further fields are ignored. The console has at most seven.
const FIELDS_MAX: usize = 8;

/// Names and values. `Display` encodes them again.
#[derive(Default)]
pub struct Fields(Vec<(String, String)>);

impl Fields {
    /// Reads `application/x-www-form-urlencoded`. What is not valid stays as it is, or becomes U+FFFD.
    pub fn parse(encoded: &[u8]) -> Fields {
        let field = |field: &[u8]| {
            let at = field.iter().position(|byte| *byte == b'=')?;
            Some((decode(&field[..at]), decode(&field[at + 1..])))
        };
        Fields(encoded.split(|byte| *byte == b'&').filter_map(field).take(FIELDS_MAX).collect())
    }

    /// Reads the query of a URL.
    pub fn of_url(url: &Uri) -> Fields {
        Fields::parse(url.query().unwrap_or_default().as_bytes())
    }

    /// Only the fields that choose a time. Links to other pages carry them.
    pub fn time(&self) -> Fields {
        Fields::default().with("until", self.get("until")).with("span", self.get("span"))
    }

    /// The URL of a path with these fields.
    pub fn link(&self, path: &str) -> String {
        if self.is_empty() { path.to_owned() } else { format!("{path}?{self}") }
    }

    /// Whether there are no fields.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The value of a field; empty if there is none.
    pub fn get(&self, name: &str) -> &str {
        self.0.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
    }

    /// The same fields with another value for one. Empty ones are left out.
    pub fn with(&self, name: &str, value: &str) -> Fields {
        let others = self.0.iter().filter(|(known, _)| known != name).cloned();
        Fields(
            others
                .chain([(name.to_owned(), value.to_owned())])
                .filter(|(_, value)| !value.is_empty())
                .collect(),
        )
    }
}

fn decode(encoded: &[u8]) -> String {
    let with_spaces: Vec<u8> = encoded.iter().map(|&byte| if byte == b'+' { b' ' } else { byte }).collect();
    base::percent::decode_lossy(&with_spaces)
}

impl fmt::Display for Fields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let encode = |text: &str| -> String {
            let byte = |b: u8| {
                if b.is_ascii_alphanumeric() || b == b'-' {
                    char::from(b).to_string()
                } else {
                    format!("%{b:02X}")
                }
            };
            text.bytes().map(byte).collect()
        };
        let fields: Vec<String> =
            self.0.iter().map(|(name, value)| format!("{}={}", encode(name), encode(value))).collect();
        f.write_str(&fields.join("&"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_decoded_and_encoded() {
        let fields = Fields::parse(b"q=a+%26%3d%C3%A9=&bad=%zz%ff%4&alone&page=2");
        assert_eq!(
            [fields.get("q"), fields.get("bad"), fields.get("alone")],
            ["a &=é=", "%zz\u{fffd}%4", ""]
        );
        assert_eq!(fields.with("bad", "").with("page", "3").to_string(), "q=a%20%26%3D%C3%A9%3D&page=3");
    }
}
