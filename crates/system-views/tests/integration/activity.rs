//! The addresses of clients in `pg_stat_activity`.

use system_views::split_peer;

#[test]
fn peers_are_split() {
    assert_eq!(split_peer("127.0.0.1:5000"), (Some("127.0.0.1"), 5000));
    assert_eq!(split_peer("[::1]:5000"), (Some("::1"), 5000));
    assert_eq!(split_peer("local"), (None, -1));
}
