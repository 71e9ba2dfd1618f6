//! The functions and operators of MAC addresses. The values are defined in [`datum::builtin::macaddr`].

use datum::builtin::macaddr::address;

use crate::functions::scalars;

scalars! {
    macaddr_not(a: packed) => address(a.iter().map(|byte| !byte));
    macaddr_and(a: packed, b: packed) => address(a.iter().zip(b).map(|(a, b)| a & b));
    macaddr_or(a: packed, b: packed) => address(a.iter().zip(b).map(|(a, b)| a | b));
    macaddr_trunc(a: packed) => address(a.iter().enumerate().map(|(i, byte)| if i < 3 { *byte } else { 0 }));
    macaddr_set7bit(a: packed) => address(a.iter().enumerate().map(|(i, byte)| if i == 0 { byte | 2 } else { *byte }));
}
