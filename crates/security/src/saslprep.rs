//! SASLprep as PostgreSQL and libpq do it.
//!
//! RFC 4013 looks for prohibited characters after the normalisation, and PostgreSQL before it. The client normalises the
//! password too, so a server that follows the RFC would derive another key for some passwords.

use stringprep::tables;
use unicode_normalization::UnicodeNormalization as _;

/// The normalised password. `None` if it is to be used as it is.
pub(crate) fn normalize(password: &str) -> Option<String> {
    let spaced = password.chars().map(|c| if tables::non_ascii_space_character(c) { ' ' } else { c });
    let mapped: String = spaced.filter(|c| !tables::commonly_mapped_to_nothing(*c)).collect();
    let is_valid = !mapped.is_empty() && !mapped.contains(is_prohibited) && !mixes_directions(&mapped);
    is_valid.then(|| mapped.nfkc().collect())
}

fn is_prohibited(c: char) -> bool {
    tables::ascii_control_character(c)
        || tables::non_ascii_control_character(c)
        || tables::private_use(c)
        || tables::non_character_code_point(c)
        || tables::inappropriate_for_plain_text(c)
        || tables::inappropriate_for_canonical_representation(c)
        || tables::change_display_properties_or_deprecated(c)
        || tables::tagging_character(c)
        || tables::unassigned_code_point(c)
}

/// Text that is written from right to left must begin and end so, and have no letter of the other direction.
fn mixes_directions(text: &str) -> bool {
    let is_right_to_left = tables::bidi_r_or_al;
    text.contains(is_right_to_left)
        && (text.contains(tables::bidi_l)
            || !text.starts_with(is_right_to_left)
            || !text.ends_with(is_right_to_left))
}

#[cfg(test)]
mod tests {
    use super::normalize;

    #[test]
    fn characters_are_checked_before_they_are_normalised() {
        assert_eq!(normalize("\u{2168}\u{a0}a\u{ad}").as_deref(), Some("IX a"));
        // Prohibited and unassigned characters whose normal forms are allowed.
        assert_eq!(normalize("a\u{340}"), None);
        assert_eq!(normalize("\u{1f130}"), None);
        // Only the normal form has letters of both directions.
        assert_eq!(normalize("\u{5d0}\u{2122}\u{5d0}").as_deref(), Some("\u{5d0}TM\u{5d0}"));
        assert_eq!(normalize("\u{ad}"), None);
    }
}
