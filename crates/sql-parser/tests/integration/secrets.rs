//! Passwords and keys are hidden in statements and in their errors.

use sql_parser::{parse, redact, without_secrets};

#[test]
fn only_the_secrets_of_a_statement_are_hidden() {
    for (text, shown) in [
        (
            "BACKUP INTO 's3://b/p?AWS_SECERT=hush' /* hush */ WITH detached, encryption_passphrase=E'hush';",
            "BACKUP INTO 's3://b/p?<redacted>' WITH detached, encryption_passphrase='<redacted>'",
        ),
        ("SELECT 1; SHOW BACKUPS IN 'gs://a:hush@b'", "SELECT <redacted>; SHOW BACKUPS IN '<redacted>'"),
        ("SHOW BACKUPS IN ('s3://b' || '?k=hush')", "SHOW BACKUPS IN ('<redacted>' || '<redacted>')"),
        ("RESTORE FROM 'x://b?k=hush' IN $1", "RESTORE FROM 'x://b?<redacted>' IN $1"),
        ("DO $$ BEGIN BACKUP INTO 's3://b?k=hush'; END $$", "DO '<redacted>'"),
        (
            "CREATE CHANGEFEED FOR t INTO 'kafka://b?sasl_password=hush' WITH resolved = '1s', webhok = 'hush'",
            "CREATE CHANGEFEED FOR t INTO 'kafka://b?<redacted>' WITH resolved = '1s', webhok = '<redacted>'",
        ),
        ("BACKUP 'x://b?k=hush'", "BACKUP <redacted>"),
        ("RESTORE LATEST IN 'x://b?k=hush'", "RESTORE LATEST IN <redacted>"),
        (
            "CREATE /* */ SUBSCRIPTION s CONNECTION 'postgres://u:hush@h' PUBLICATION p",
            "CREATE SUBSCRIPTION s CONNECTION '<redacted>' PUBLICATION p",
        ),
        ("ALTER USER a PASSWORD 'hush'", "ALTER USER a PASSWORD '<redacted>'"),
        ("CREATE ROLE a PASSWORD 'hush", "CREATE ROLE a PASSWORD <redacted>"),
        ("BACKUP INTO $1 WITH passphrase = hush", "BACKUP INTO $1 WITH passphrase <redacted>"),
    ] {
        assert_eq!(without_secrets(text), shown);
    }
    for text in [
        "BACKUP  INTO 'nodelocal://1/a' AS OF SYSTEM TIME '-1s'; -- now",
        "RESTORE FROM LATEST IN $1::text",
        "SELECT backup FROM restore WHERE password = 'a' AND url = 's3://b/p'",
        "ALTER SUBSCRIPTION s SKIP (lsn = '0/1')",
        "SELECT * FROM subscription WHERE kind = 'connection'",
        "ALTER ROLE a PASSWORD NULL",
        "backup := 1",
    ] {
        assert_eq!(without_secrets(text), text);
    }
}

#[test]
fn neither_a_cut_nor_a_missing_character_shows_a_secret() {
    for whole in [
        "SELECT 'é'; BACKUP TABLE t INTO 's3://b/p?AWS_SECRET_ACCESS_KEY=hush' WITH encryption_passphrase = 'hush'",
        "CREATE CHANGEFEED FOR t INTO 'webhook-https://h/p?token=hush' WITH webhook_auth_header = 'hush'",
        "CREATE EXTERNAL CONNECTION c AS 's3://key:hush@b/p'",
        "DO $$ BEGIN EXECUTE 'SHOW BACKUP LATEST IN ''s3://b?AWS_SESSION_TOKEN=hush'''; END $$",
    ] {
        for (at, c) in whole.char_indices() {
            let (before, after) = (&whole[..at], &whole[at + c.len_utf8()..]);
            for text in [before.to_owned(), format!("{before}{after}")] {
                let error = parse(&text).err().map(|error| format!("{error:?}")).unwrap_or_default();
                for shown in [without_secrets(&text).into_owned(), redact(&text), error] {
                    assert!(!shown.contains("hush"), "{text} shows {shown}");
                }
            }
        }
    }
}
