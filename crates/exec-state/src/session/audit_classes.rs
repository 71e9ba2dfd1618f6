//! The classes of events in the audit log, as the setting `audit_log` names them.

use std::ops::BitOr;

/// A class of events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    Login,
    Ddl,
    Role,
    Write,
    Read,
}

/// The names of the classes, in their order.
const NAMES: [&str; 5] = ["login", "ddl", "role", "write", "read"];

impl Class {
    pub(crate) fn name(self) -> &'static str {
        NAMES[self as usize]
    }
}

/// A set of classes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Classes(u8);

impl Classes {
    pub const HINT: &str = "Give a list of: login, ddl, role, write, read, all, none.";

    /// The classes in a list with commas.
    pub fn parse(list: &str) -> Option<Classes> {
        list.to_ascii_lowercase().split(',').map(str::trim).try_fold(Classes(0), |all, name| match name {
            "" | "none" => Some(all),
            "all" => Some(Classes(u8::MAX)),
            name => NAMES.iter().position(|known| *known == name).map(|bit| Classes(all.0 | 1 << bit)),
        })
    }

    pub fn has(self, class: Class) -> bool {
        self.0 & 1 << class as u8 != 0
    }

    pub fn with(self, class: Class) -> Classes {
        Classes(self.0 | 1 << class as u8)
    }

    pub(crate) fn without(self, class: Class) -> Classes {
        Classes(self.0 & !(1 << class as u8))
    }
}

impl BitOr for Classes {
    type Output = Classes;

    fn bitor(self, other: Classes) -> Classes {
        Classes(self.0 | other.0)
    }
}
