//! COPY.

use std::sync::Arc;

use catalog::TableDescriptor;
use sql_eval::Expr;

use crate::plan::Query;

/// COPY.
#[derive(Clone, Debug)]
pub struct Copy {
    /// The kind of copy.
    pub what: CopyWhat,
    /// The table that it names; `None` for a query.
    pub table: Option<catalog::DescriptorId>,
    /// Options.
    pub options: CopyOptions,
    /// The file of the node that COPY FROM reads in place of the client's data.
    pub file: Option<String>,
}

/// Direction and subject of COPY. The binder refuses programs, and COPY to a file (0A000).
#[derive(Clone, Debug)]
pub enum CopyWhat {
    /// COPY table TO STDOUT, COPY (query) TO STDOUT: rows of this.
    To(Query),
    /// COPY table FROM STDIN, or from a file.
    From {
        /// Into.
        table: Arc<TableDescriptor>,
        /// Positions in `table.columns` of the values in a line, in order.
        columns: Vec<usize>,
        /// Complete rows over the values of a line: one expression per table column.
        row: Vec<Expr>,
        /// CHECK conditions over the table's row.
        checks: Vec<(String, Expr)>,
        /// WHERE, over the table's row.
        filter: Option<Expr>,
    },
}

/// Format of COPY.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyFormat {
    /// text
    Text,
    /// csv
    Csv,
    /// binary
    Binary,
}

/// Options of COPY, with defaults filled in for the format.
#[derive(Clone, Debug, PartialEq)]
pub struct CopyOptions {
    /// FORMAT
    pub format: CopyFormat,
    /// DELIMITER
    pub delimiter: u8,
    /// NULL
    pub null: String,
    /// HEADER
    pub header: bool,
    /// HEADER MATCH (FROM)
    pub header_match: bool,
    /// QUOTE
    pub quote: u8,
    /// ESCAPE
    pub escape: u8,
    /// FORCE_QUOTE: positions in the copied columns; `None` inside `Some` is `*`.
    pub force_quote: Vec<usize>,
    /// FORCE_NOT_NULL: positions in the copied columns.
    pub force_not_null: Vec<usize>,
    /// FORCE_NULL: positions in the copied columns.
    pub force_null: Vec<usize>,
    /// ENCODING; the client's if there is none.
    pub encoding: Option<&'static datum::charset::Encoding>,
    /// DEFAULT: the text of a field that stands for the default of its column. The values of a line are then followed by
    /// one boolean for each, which says whether it had this text.
    pub default: Option<String>,
    /// A line `\.` is data unless it is the last one, which older versions of psql send after their data.
    pub reads_past_end_marker: bool,
    /// `ON_ERROR ignore`
    pub skipping: Option<CopySkipping>,
}

/// How COPY FROM skips lines with a value that does not fit its column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopySkipping {
    /// REJECT_LIMIT
    pub lines_max: u64,
    /// A notice names each line: `LOG_VERBOSITY verbose`.
    pub reports_lines: bool,
    /// A notice gives their number: not `LOG_VERBOSITY silent`.
    pub reports_count: bool,
}
