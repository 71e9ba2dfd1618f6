//! The last bytes of a database with replication slots. Since cluster version 7.

use datum::Result;

use super::reader::Reader;
use super::writer::Writer;
use crate::corrupt;
use crate::descriptor::ChangeOrder;

const PREPARING: u8 = 1;
const STATEMENTS: u8 = 2;

impl Writer {
    pub fn change_order(&mut self, order: ChangeOrder) {
        match order {
            ChangeOrder::Net => {}
            ChangeOrder::Preparing => self.byte(PREPARING),
            ChangeOrder::Statements(generation) => {
                self.byte(STATEMENTS);
                self.uint(generation);
            }
        }
    }
}

impl Reader<'_> {
    pub fn change_order(&mut self) -> Result<ChangeOrder> {
        if self.is_at_end() {
            return Ok(ChangeOrder::Net);
        }
        match self.byte()? {
            PREPARING => Ok(ChangeOrder::Preparing),
            STATEMENTS => self.uint().map(ChangeOrder::Statements),
            other => Err(corrupt(format!("database descriptor has unknown order of changes {other}"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::encoding::{decode, encode};
    use crate::{ChangeOrder, Descriptor};

    #[test]
    fn the_order_of_changes_keeps_its_bytes() {
        let cases: [(ChangeOrder, &[u8]); 3] = [
            (ChangeOrder::Net, b""),
            (ChangeOrder::Preparing, b"\x01"),
            (ChangeOrder::Statements(9), b"\x02\x09"),
        ];
        for (order, end) in cases {
            let bytes = [b"\x01\x01\x02\x01n\x01o".as_slice(), end].concat();
            let decoded = decode(&bytes).expect("decodes");
            assert!(matches!(&decoded, Descriptor::Database(it) if it.change_order == order));
            assert_eq!(encode(&decoded).expect("encodes"), bytes);
        }
    }
}
