//! [`Options`]: those of pgoutput.

use datum::error::sqlstate;
use datum::{Error, Result};

const VERSION_MAX: u32 = 4;

#[derive(Default)]
pub(super) struct Options {
    pub publications: Vec<String>,
    pub is_binary: bool,
    pub sends_messages: bool,
    /// `origin 'none'`
    pub is_only_local: bool,
}

impl Options {
    pub fn parse(given: &[(String, Option<String>)]) -> Result<Options> {
        let (mut options, mut version) = (Options::default(), 0);
        let (mut streaming, mut two_phase) = (false, false);
        let mut parallel = false;
        for (at, (name, value)) in given.iter().enumerate() {
            if given[..at].iter().any(|(earlier, _)| earlier == name) {
                return Err(Error::new(sqlstate::SYNTAX_ERROR, "conflicting or redundant options"));
            }
            let (name, value) = (name.as_str(), value.as_deref());
            match name {
                "proto_version" => version = protocol_version(value.unwrap_or_default())?,
                "publication_names" => {
                    options.publications = identifiers(value.unwrap_or_default()).ok_or_else(|| {
                        Error::new(sqlstate::INVALID_NAME, "invalid publication_names syntax")
                    })?;
                }
                "binary" => options.is_binary = flag(name, value)?,
                "messages" => options.sends_messages = flag(name, value)?,
                "origin" => options.is_only_local = is_origin_none(value.unwrap_or_default())?,
                "streaming" if value.is_some_and(|value| value.eq_ignore_ascii_case("parallel")) => {
                    parallel = true
                }
                "streaming" => streaming = flag(name, value)?,
                "two_phase" => two_phase = flag(name, value)?,
                _ => return Err(Error::internal(format!("unrecognized pgoutput option: {name}"))),
            }
        }
        if !(1..=VERSION_MAX).contains(&version) {
            let bound =
                if version == 0 { "1 or higher".to_owned() } else { format!("{VERSION_MAX} or lower") };
            let message = format!("client sent proto_version={version} but we only support protocol {bound}");
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        if options.publications.is_empty() {
            return Err(invalid("publication_names parameter missing"));
        }
        for (is_asked, feature, least) in [
            (streaming, "streaming", 2),
            (two_phase, "two-phase commit", 3),
            (parallel, "parallel streaming", 4),
        ] {
            if is_asked && version < least {
                return Err(invalid(format!(
                    "requested proto_version={version} does not support {feature}, need {least} or higher"
                )));
            }
        }
        if two_phase {
            let message = "two-phase commit requested, but not supported by output plugin";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        Ok(options)
    }
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
}

fn protocol_version(text: &str) -> Result<u32> {
    let number: i64 = text.trim_ascii_start().parse().map_err(|_| invalid("invalid proto_version"))?;
    u32::try_from(number).map_err(|_| invalid(format!("proto_version \"{text}\" out of range")))
}

fn is_origin_none(text: &str) -> Result<bool> {
    match text.to_ascii_lowercase().as_str() {
        "none" => Ok(true),
        "any" => Ok(false),
        _ => Err(invalid(format!("unrecognized origin value: \"{text}\""))),
    }
}

fn flag(name: &str, value: Option<&str>) -> Result<bool> {
    match value.map(str::to_ascii_lowercase).as_deref() {
        None | Some("true" | "on") => Ok(true),
        Some("false" | "off") => Ok(false),
        Some(_) => Err(Error::new(sqlstate::SYNTAX_ERROR, format!("{name} requires a Boolean value"))),
    }
}

/// The names in a list such as `a, "B c"`. Unlike a search path, one with a mistake is refused.
fn identifiers(list: &str) -> Option<Vec<String>> {
    let (mut names, mut rest) = (Vec::new(), list.trim_ascii_start());
    while !rest.is_empty() {
        if !names.is_empty() {
            rest = rest.strip_prefix(',')?.trim_ascii_start();
        }
        let mut parts = Vec::new();
        while let Some(quoted) = rest.strip_prefix('"') {
            let (part, after) = quoted.split_once('"')?;
            parts.push(part);
            rest = after;
        }
        let name = if parts.is_empty() {
            let end = rest.find(|c: char| c == ',' || c.is_ascii_whitespace()).unwrap_or(rest.len());
            let (word, after) = rest.split_at(end);
            rest = after;
            (!word.is_empty()).then(|| word.to_ascii_lowercase())?
        } else {
            parts.join("\"")
        };
        names.push(datum::text::truncate_name(&name).to_owned());
        rest = rest.trim_ascii_start();
    }
    Some(names)
}

#[cfg(test)]
mod tests {
    use super::identifiers;

    #[test]
    fn names_of_publications_are_identifiers() {
        assert_eq!(identifiers(r#" Shop , "A ""b"", c",Ä"#).unwrap(), ["shop", r#"A "b", c"#, "Ä"]);
        assert!(identifiers(" ").unwrap().is_empty());
        for bad in ["a b", "a,", ",a", "a,,b", "\"a", "\"a\"b"] {
            assert_eq!(identifiers(bad), None, "{bad}");
        }
    }
}
