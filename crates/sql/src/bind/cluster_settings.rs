//! Resolves the name of a cluster setting.

use base::thresholds;
use base::unicode;
use datum::error::sqlstate;
use datum::{Error, Result};

use super::scope::edit_distance;

/// No setting has a longer name, so the search for a similar one ignores the rest.
const NAME_CHARS_MAX: usize = 100;

/// Returns 42704 unless a cluster setting has this name.
pub(super) fn check_name(name: &str) -> Result<()> {
    let known: Vec<&str> = thresholds::settable().iter().map(|entry| entry.name).collect();
    if known.contains(&name) {
        return Ok(());
    }
    let wanted: String = unicode::to_lowercase(&name.chars().take(NAME_CHARS_MAX).collect::<String>());
    let candidates = known.iter().map(|other| (edit_distance(&wanted, other), *other));
    let nearest =
        candidates.filter(|(distance, other)| *distance <= wanted.len() / 2 || other.contains(&wanted)).min();
    let hint = match nearest {
        _ if wanted.contains("gc.ttl") => {
            "ALTER RANGE default CONFIGURE ZONE USING gc.ttlseconds sets how long old versions are kept."
                .to_owned()
        }
        Some((_, other)) => format!("Perhaps you meant \"{other}\"."),
        None => "SHOW CLUSTER SETTINGS lists all of them.".to_owned(),
    };
    Err(Error::new(sqlstate::UNDEFINED_OBJECT, format!("unrecognized cluster setting \"{name}\"")).hint(hint))
}
