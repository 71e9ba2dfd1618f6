//! Constants are hidden in statements that may contain a secret.

use sql_parser::{comments, redact};

#[test]
fn a_constant_is_not_a_comment() {
    assert_eq!(comments("/* a */SELECT '/* b */', $$-- c$$; -- d"), ["/* a */", " -- d"]);
}

#[test]
fn no_form_of_a_constant_keeps_a_secret() {
    for constant in ["'s3'", "E's\\063'", "$x$s3$x$", "U&'s3'", "'s'\n'3'", "/* s3 */ 's3' -- s3"] {
        let text = format!("ALTER ROLE a PassWord {constant}");
        assert_eq!(redact(&text), "ALTER ROLE a PassWord '<redacted>'", "{text}");
    }
    assert_eq!(
        redact("UPDATE u SET api_key='k', pin = 1234"),
        "UPDATE u SET api_key='<redacted>', pin = <redacted>"
    );
    assert_eq!(
        redact("BEGIN; SET app.api_key = s3; ALTER ROLE a SET app.secret TO \"s3\"; UPDATE u SET a = b"),
        "BEGIN; SET app.api_key = <redacted>; ALTER ROLE a SET app.secret TO <redacted>; UPDATE u SET a = b"
    );
    assert_eq!(redact("SELECT  'a' -- b"), "SELECT  'a' -- b");
}
