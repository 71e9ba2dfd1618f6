//! [`LimitKind`]: the names of the limits, and their values.

use datum::error::sqlstate;
use datum::{Error, Result};
use serde::{Deserialize, Serialize};

/// What a limit bounds. Nodes send it, so new ones go to the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LimitKind {
    /// Percent of the cores of each node.
    CpuShare,
    /// Bytes per second, through each node.
    WriteRate,
    /// Bytes at each node.
    Memory,
    /// Bytes at each node.
    TempDisk,
    /// Bytes in the cluster.
    Storage,
}

impl LimitKind {
    const ALL: [LimitKind; 5] = [
        LimitKind::CpuShare,
        LimitKind::WriteRate,
        LimitKind::Memory,
        LimitKind::TempDisk,
        LimitKind::Storage,
    ];

    /// The name is not case-sensitive.
    pub fn named(name: &str) -> Option<LimitKind> {
        LimitKind::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(name))
    }

    /// Its name in ALTER ROLE and ALTER DATABASE.
    pub fn name(self) -> &'static str {
        match self {
            LimitKind::CpuShare => "cpu_share_limit",
            LimitKind::WriteRate => "write_rate_limit",
            LimitKind::Memory => "memory_limit",
            LimitKind::TempDisk => "temp_disk_limit",
            LimitKind::Storage => "storage_limit",
        }
    }

    /// Reads a value. Returns 22023 if it is none.
    pub fn parse(self, text: &str) -> Result<u64> {
        let (value, hint) = match self {
            LimitKind::CpuShare => (
                text.trim().parse::<u64>().ok().filter(|percent| *percent <= 100),
                "Give a percentage from 1 to 100. RESET removes the limit.",
            ),
            _ => (
                byte_size::flag::<u64>(text.trim()).ok().filter(|bytes| i64::try_from(*bytes).is_ok()),
                "Give a size above 0, such as '64MB'. RESET removes the limit.",
            ),
        };
        value.filter(|value| *value > 0).ok_or_else(|| {
            let message = format!("invalid value for parameter \"{}\": \"{text}\"", self.name());
            Error::new(sqlstate::INVALID_PARAMETER_VALUE, message).hint(hint)
        })
    }

    /// The error 55P02, for a limit that is given to anything but a role or a database.
    pub fn misplaced(self) -> Error {
        let message = format!("parameter \"{}\" can be set only for a role or a database", self.name());
        Error::new(sqlstate::CANT_CHANGE_RUNTIME_PARAM, message)
            .hint("A superuser sets it with ALTER ROLE or ALTER DATABASE. The view holdfast_limits shows it.")
    }
}
