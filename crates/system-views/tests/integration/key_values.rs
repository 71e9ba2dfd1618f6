//! The names that a pattern in a query allows.

use system_views::KeyValues;

/// Those of some names that a pattern allows. `None` if it is no key.
fn allowed(add: fn(&mut KeyValues, &str) -> bool, pattern: &str) -> Option<String> {
    let mut values = KeyValues::default();
    let names = ["a", "ab", "abc", "a_c", "a.c", "b"];
    add(&mut values, pattern)
        .then(|| names.into_iter().filter(|name| values.has_name(name)).collect::<Vec<_>>().join(" "))
}

#[test]
fn like_allows_its_matches() {
    for (like, expected) in [
        ("ab", Some("ab")),
        ("a_c", Some("abc a_c a.c")),
        ("a\\_c", Some("a_c")),
        ("ab%", Some("ab abc")),
        ("", Some("")),
        ("%c", None),
        ("_b", None),
        ("a\\", None),
    ] {
        assert_eq!(allowed(KeyValues::add_like, like).as_deref(), expected, "{like}");
    }
}

#[test]
fn a_regular_expression_allows_its_matches() {
    for (regex, expected) in [
        ("^(ab)$", Some("ab")),
        ("^ab$", Some("ab")),
        ("^ab", Some("ab abc")),
        ("^(ab.*|b)$", Some("ab abc b")),
        ("^(a\\.c)$", Some("a.c")),
        ("^(a.c)$", Some("abc a_c a.c")),
        ("^abc?$", Some("ab abc")),
        ("^ab(?#x)*", Some("a ab abc a_c a.c")),
        ("^(a)|(b)$", None),
        ("^(ab)?$", None),
        ("^(?:ab)$", None),
        ("^ab|b", None),
        ("ab", None),
    ] {
        assert_eq!(allowed(KeyValues::add_regex, regex).as_deref(), expected, "{regex}");
    }
}
