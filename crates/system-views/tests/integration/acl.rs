//! Items of access control lists are read from their text.

use system_views::{ParsedItem, parse_acl_item};

#[test]
fn quoted_names_may_contain_the_separators() {
    let (grantee, grantor) = ("a=\"b".to_owned(), "c/d".to_owned());
    let privileges = vec![("SELECT", true), ("UPDATE", false)];
    assert_eq!(parse_acl_item(r#""a=""b"=r*w/"c/d""#), Some(ParsedItem { grantee, grantor, privileges }));
}

#[test]
fn malformed_items_are_refused() {
    for text in ["", "a", "a=r", "a=r/", "a=*/b", "a=z/b", "\"a=r/b", "a=r/b c", "é=r/b"] {
        assert_eq!(parse_acl_item(text), None, "{text}");
    }
}
