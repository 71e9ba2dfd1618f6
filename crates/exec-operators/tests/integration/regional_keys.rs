//! The stored keys of markers.

use base::Key;
use catalog::{DescriptorId, Marker};
use exec_operators::dml::regional_keys::{random_marker, serial_marker};

#[test]
fn markers_keep_their_bytes() {
    let key = catalog::RegionPlace::Rows(3).in_database(DescriptorId(7)).prefix(9, Some(1));
    let prefix: &[u8] = b"\x04\x00\x00\x00\x07\x80\x00\x00\x20\x00\x03\x00\x00\x00\x09\x00\x00\x00\x00";
    let cases: [(Option<Key>, &[u8]); 4] = [
        (serial_marker(&key, 1, 5 * 1024), b"s\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x05"),
        (random_marker(&key, &[7; 16]), b"r\x91\xc9\x4a\xd5\x9f\x84\xe4\x3f"),
        (Marker::Moved.beside(&key, b"x"), b"mx"),
        (Marker::Gate.beside(&key, b"x"), b"gx"),
    ];
    for (marker, rest) in cases {
        assert_eq!(marker.unwrap().as_bytes(), [prefix, rest].concat().as_slice());
    }
}
