//! [`Layout`]: the separator and the header, from the first rows of a file.

use std::io::Read as _;

use anyhow::{Result, bail};

use crate::csv::number;
use crate::csv::records::{Format, Records};
use crate::csv::spaces::{Gap, Spaces};

/// As many rows are read to find the layout.
const ROWS: usize = 200;
/// The separators that are tried. If two fit equally well, the first one is taken: commas also occur in texts and numbers.
const DELIMITERS: [u8; 4] = *b"\t;|,";

/// How the rows of a file are separated, and where they begin.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// How values are separated and quoted.
    pub format: Format,
    /// The names in the header, without spaces around them. Empty if there is no header.
    pub names: Vec<String>,
    /// The header as it is in the file.
    pub header: String,
    /// The line where the header begins; 0 if there is none.
    pub header_line: u64,
    /// The number of records up to the header. The rows follow.
    pub skipped: usize,
    /// The number of values in each row.
    pub width: usize,
    /// The lines above the header, with their text.
    pub titles: Vec<(u64, String)>,
    /// If spaces separate the values. The separator is then a tab, as [`Spaces`] writes it.
    pub gap: Option<Gap>,
    /// The line of the first note below the rows.
    pub end: Option<u64>,
}

/// What the user says about the layout.
#[derive(Clone, Copy, Debug, Default)]
pub struct LayoutOptions {
    /// The separator.
    pub delimiter: Option<u8>,
    /// Whether backslashes escape quotes.
    pub has_backslashes: bool,
    /// Whether there is no header.
    pub no_header: bool,
    /// The line of the header.
    pub header_line: Option<u64>,
}

/// A record at the beginning of the file.
struct Head {
    line: u64,
    raw: String,
    values: Vec<String>,
    is_broken: bool,
}

impl Head {
    fn is_empty(&self) -> bool {
        !self.is_broken && self.values.iter().all(String::is_empty)
    }

    /// Its values, without separators.
    fn text(&self) -> String {
        self.values.iter().filter(|value| !value.is_empty()).cloned().collect::<Vec<_>>().join(" ")
    }

    /// The number of values that are not empty.
    fn filled(&self) -> usize {
        self.values.iter().filter(|value| !value.is_empty()).count()
    }

    /// The number of values up to the last one that is not empty.
    fn width(&self) -> usize {
        self.values.iter().rposition(|value| !value.is_empty()).map_or(0, |last| last + 1)
    }
}

/// Finds the layout from the beginning of a file, as UTF-8. If it is not the whole file, the last record is ignored.
///
/// # Errors
/// If there is no row, or the header is not where the user says.
pub fn find(text: &[u8], is_whole: bool, given: LayoutOptions) -> Result<Layout> {
    let excel = excel_delimiter(text);
    let delimiter = match given.delimiter.or(excel) {
        Some(b' ') => return separated_by_spaces(text, is_whole, given, Gap::any(text)),
        Some(delimiter) => delimiter,
        None => {
            let (share, delimiter) = best_delimiter(text, is_whole, given.has_backslashes)?;
            let gap = if share < ALL { Gap::find(text, is_whole) } else { Ok(None) };
            match gap {
                Ok(Some(gap)) => return separated_by_spaces(text, is_whole, given, gap),
                Err(error) if share == 0 => return Err(error),
                _ => delimiter,
            }
        }
    };
    let format = Format { delimiter, has_backslashes: given.has_backslashes };
    let records = read(text, is_whole, format)?;
    // The line `sep=;` is a record too.
    let first = usize::from(excel.is_some());
    let mut layout = Layout { format, skipped: first, ..Layout::default() };
    let Some(rows) = records.get(first..).filter(|rows| !rows.iter().all(Head::is_empty)) else {
        bail!("the file has no rows")
    };
    if given.no_header {
        layout.width = rows.iter().map(|row| row.values.len()).max().unwrap_or_default();
        return Ok(layout);
    }
    let at = match given.header_line {
        Some(line) => rows.iter().position(|row| row.line == line && !row.is_empty()),
        None => rows.iter().position(|row| !row.is_empty()).map(|begin| begin + titles(&rows[begin..])),
    };
    let Some((at, header)) = at.and_then(|at| Some((at, rows.get(at)?))) else {
        bail!("--header-line: no row with names begins at this line")
    };
    if header.is_broken {
        bail!(
            "line {}: the header cannot be read, because a quote is not closed or not doubled",
            header.line
        );
    }
    layout.names = header.values.clone();
    layout.width = header.values.len();
    layout.header_line = header.line;
    layout.header.clone_from(&header.raw);
    layout.skipped = first + at + 1;
    let above = rows[..at].iter().filter(|row| !row.is_empty());
    layout.titles = above.map(|row| (row.line, row.text())).collect();
    Ok(layout)
}

/// The separator in the first line `sep=;`, which Excel reads.
fn excel_delimiter(text: &[u8]) -> Option<u8> {
    let rest = text.strip_prefix(b"\"").unwrap_or(text);
    match rest.get(..4).filter(|start| start.eq_ignore_ascii_case(b"sep=")).and(rest.get(4..))? {
        [delimiter, b'\r' | b'\n', ..] | [delimiter, b'"', b'\r' | b'\n', ..] => Some(*delimiter),
        _ => None,
    }
}

fn read(text: &[u8], is_whole: bool, format: Format) -> Result<Vec<Head>> {
    let mut records = Records::new(text, format, usize::MAX);
    let mut out = Vec::new();
    while out.len() < ROWS
        && let Some(record) = records.next()?
    {
        let mut values: Vec<String> = record.values().map(|value| value.text.trim().to_owned()).collect();
        if record.is_rule() {
            values.clear();
        }
        let (line, raw) = (record.line, record.raw.to_owned());
        out.push(Head { line, raw, values, is_broken: record.fault.is_some() });
    }
    if !is_whole && out.len() > 1 && out.len() < ROWS {
        out.pop();
    }
    Ok(out)
}

/// Finds the layout of a file whose values are separated by spaces.
fn separated_by_spaces(text: &[u8], is_whole: bool, given: LayoutOptions, gap: Gap) -> Result<Layout> {
    let mut tabs = Vec::new();
    Spaces::new(text, gap).read_to_end(&mut tabs)?;
    let layout = find(&tabs, is_whole, LayoutOptions { delimiter: Some(b'\t'), ..given })?;
    Ok(Layout { gap: Some(gap), ..layout })
}

/// The share of all rows.
const ALL: usize = 20;

/// The separator that gives most rows the same number of values, and their share of all.
fn best_delimiter(text: &[u8], is_whole: bool, has_backslashes: bool) -> Result<(usize, u8)> {
    let mut best = (0, b',');
    for delimiter in DELIMITERS {
        let records = read(text, is_whole, Format { delimiter, has_backslashes })?;
        let widths: Vec<usize> =
            records.iter().filter(|row| !row.is_empty()).map(|row| row.values.len()).collect();
        let (usual, count) = usual_width(&widths);
        if usual < 2 {
            continue;
        }
        // Differences of some rows do not matter.
        let share = count * ALL / widths.len().max(1);
        if share > best.0 {
            best = (share, delimiter);
        }
    }
    Ok(best)
}

/// The most frequent number, and how often it occurs. Of several, the greatest.
fn most_frequent(numbers: &[usize]) -> (usize, usize) {
    let count = |number: &usize| numbers.iter().filter(|other| *other == number).count();
    numbers
        .iter()
        .map(|number| (*number, count(number)))
        .max_by_key(|(number, count)| (*count, *number))
        .unwrap_or_default()
}

/// The usual number of values in a row, and how often it occurs. In a short file, most lines can be titles.
fn usual_width(widths: &[usize]) -> (usize, usize) {
    let usual = most_frequent(widths);
    let titles = widths.iter().take_while(|width| **width < 2).count();
    match &widths[titles..] {
        [width, _, ..] if usual.0 < 2 && widths[titles..].iter().all(|other| other == width) => {
            (*width, widths.len() - titles)
        }
        _ => usual,
    }
}

/// The number of rows above the header. The first of `rows` is not empty.
///
/// Rows above a header have values in at most half of the columns, or an empty row separates them from it.
fn titles(rows: &[Head]) -> usize {
    let widths: Vec<usize> = rows.iter().map(Head::width).filter(|width| *width > 0).collect();
    let (usual, _) = usual_width(&widths);
    if usual < 2 {
        return 0;
    }
    let Some(full) = rows.iter().position(|row| row.width() >= usual) else { return 0 };
    let after_gap = rows[..full].iter().rposition(Head::is_empty).map_or(0, |gap| gap + 1);
    let is_title = |row: &Head| {
        // The first column may have no name.
        let has_unnamed_index = row.values.first().is_some_and(String::is_empty) && row.filled() + 1 == usual;
        row.is_empty() || row.filled() * 2 <= usual && !has_unnamed_index
    };
    let header = after_gap + rows[after_gap..].iter().position(|row| !is_title(row)).unwrap_or_default();
    // `Period;2026;` and `Currency:;EUR;` above the names of all columns.
    let is_number = |value: &String| {
        b".,".iter().any(|decimal| number::parse(value, *decimal, &mut String::new()).is_some())
    };
    let is_detail = |row: &Head| {
        row.filled() < usual && row.values.iter().any(|value| is_number(value) || value.ends_with(':'))
    };
    let details = rows[header..].iter().take_while(|row| row.is_empty() || is_detail(row)).count();
    let is_sure = header > 0 || details > 1 || rows[header].values.iter().any(|value| value.ends_with(':'));
    match rows.get(header + details..).filter(|_| is_sure) {
        Some([names, row, ..])
            if names.filled() == usual
                && !names.values.iter().any(is_number)
                && row.filled() > 1
                && row.values.iter().any(is_number) =>
        {
            header + details
        }
        _ => header,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn layout(text: &str) -> Layout {
        find(text.as_bytes(), true, LayoutOptions::default()).unwrap()
    }

    #[test]
    fn finds_separators() {
        let cases = [
            ("a,b\n1,2\n", b','),
            ("a;b\n1,5;2,5\n3,5;4,5\n", b';'),
            ("a\tb\nx, y\tz\n", b'\t'),
            ("a|b\n1|2\n", b'|'),
            ("name\nx\ny\n", b','),
            ("sep=,\na;b,c\n1;2,3\n", b','),
            ("Umsatz\n\nname;betrag\nx;1,5\ny;2,5\nz;3,5\n", b';'),
            ("id,text\n1,\"a;b\"\n2,\"c;d\"\n", b','),
        ];
        for (text, expected) in cases {
            assert_eq!(char::from(layout(text).format.delimiter), char::from(expected), "{text}");
        }
    }

    #[test]
    fn finds_headers() {
        let cases: [(&str, u64, &[&str]); 12] = [
            ("Report\nBy x\nOf today\na,b\n1,2\n", 4, &["a", "b"]),
            ("Report\nPeriod:;2026;;\nUnit;EUR;1000;\na;b;c;d\nx;1;2;3\n", 4, &["a", "b", "c", "d"]),
            ("region;2025;\nNord;Ost;x\nSüd;1;2\n", 1, &["region", "2025", ""]),
            ("id;name;\n1;Anna;x\n2;Bob;y\n", 1, &["id", "name", ""]),
            ("a,b\n1,2\n", 1, &["a", "b"]),
            ("\n\n a , b\n1,2\n", 3, &["a", "b"]),
            ("Umsatz;;\n;;\nname;von;bis\nx;1;2\n", 3, &["name", "von", "bis"]),
            ("Umsatz;2026;\n;;\nname;von;bis\nx;1;2\n", 3, &["name", "von", "bis"]),
            ("# Exported\n# by x\na,b,c\n1,2,3\n", 3, &["a", "b", "c"]),
            (",wert\n0,5\n1,6\n", 1, &["", "wert"]),
            ("a,b,bemerkung\n1,2,\n3,4,\n", 1, &["a", "b", "bemerkung"]),
            ("sep=;\na;b;\n1;2;\n", 2, &["a", "b", ""]),
        ];
        for (text, line, names) in cases {
            let found = layout(text);
            assert_eq!(found.header_line, line, "{text}");
            assert_eq!(found.names, names, "{text}");
        }
    }

    #[test]
    fn names_spaces_as_the_separator() {
        let error =
            |text: &str| find(text.as_bytes(), true, LayoutOptions::default()).err().map(|e| e.to_string());
        let files = "total 8\n-rw-r--r--  1 root  root     11 Dec 24 notes.txt\n-rw-r--r-- 10 root  root  12345 Dec  1 b c\n";
        assert!(error(files).unwrap().contains("spaces seem to separate the values"));
        for text in ["amount\n1 234 567\n", "first name\n1 234\n", "a b c\nd e f\n"] {
            assert_eq!(error(text), None, "{text}");
        }
    }

    #[test]
    fn follows_the_user() {
        let text = b"x,1\ny,2\n";
        let found = find(text, true, LayoutOptions { no_header: true, ..LayoutOptions::default() }).unwrap();
        assert_eq!((found.skipped, found.width, found.names.len()), (0, 2, 0));
        let found =
            find(text, true, LayoutOptions { header_line: Some(2), ..LayoutOptions::default() }).unwrap();
        assert_eq!((found.skipped, &found.names[0][..]), (2, "y"));
        assert!(
            find(text, true, LayoutOptions { header_line: Some(9), ..LayoutOptions::default() }).is_err()
        );
        assert!(find(b"\n\n", true, LayoutOptions::default()).is_err());
    }
}
