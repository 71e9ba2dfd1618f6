//! How COPY FROM splits its data into rows and fields.

use exec::testing::copy_rows;
use sql::statement::{CopyFormat, CopyOptions};

fn options(format: CopyFormat) -> CopyOptions {
    let csv = format == CopyFormat::Csv;
    CopyOptions {
        format,
        delimiter: if csv { b',' } else { b'\t' },
        null: if csv { String::new() } else { "\\N".into() },
        header: false,
        header_match: false,
        quote: b'"',
        escape: b'"',
        force_quote: vec![],
        force_not_null: vec![],
        force_null: vec![],
        encoding: None,
        default: None,
        skipping: None,
        reads_past_end_marker: false,
    }
}

/// Reads the rows from data that is split into pieces, for each possible piece length.
fn rows(format: CopyFormat, columns: usize, data: &[u8]) -> Vec<Vec<Option<String>>> {
    let mut all: Option<Vec<Vec<Option<String>>>> = None;
    for piece in 1..=data.len().max(1) {
        let (read, ended) = copy_rows(options(format), &vec![String::new(); columns], data.chunks(piece));
        ended.expect("reads");
        let text = |field: &Option<Vec<u8>>| field.as_ref().map(|f| String::from_utf8_lossy(f).into_owned());
        let shown: Vec<Vec<Option<String>>> = read.iter().map(|row| row.iter().map(text).collect()).collect();
        if let Some(all) = &all {
            assert_eq!(*all, shown, "in pieces of {piece}");
        }
        all = Some(shown);
    }
    all.unwrap_or_default()
}

fn some(s: &str) -> Option<String> {
    Some(s.to_owned())
}

#[test]
fn text_is_split_as_in_postgres() {
    let data = b"1\ta\\tb\n2\t\\N\r\n3\t\\x41\\102\\\\N\n4\tx\\\ny\n\\.\nnot looked at\n";
    assert_eq!(
        rows(CopyFormat::Text, 2, data),
        vec![
            vec![some("1"), some("a\tb")],
            vec![some("2"), None],
            vec![some("3"), some("AB\\N")],
            vec![some("4"), some("x\ny")],
        ]
    );
}

#[test]
fn a_backslash_at_the_end_of_a_value_does_not_join_lines() {
    // The output of COPY TO for `a\` and `b`.
    assert_eq!(rows(CopyFormat::Text, 1, b"a\\\\\nb\n"), vec![vec![some("a\\")], vec![some("b")]],);
    assert_eq!(rows(CopyFormat::Text, 1, b"a\\\\\\\nb\n"), vec![vec![some("a\\\nb")]]);
}

#[test]
fn csv_is_split_as_in_postgres() {
    let data = b"1,\"a \"\"b\"\",\nc\"\n2,\n3,\"\"\n4,x\"y\"z";
    assert_eq!(
        rows(CopyFormat::Csv, 2, data),
        vec![
            vec![some("1"), some("a \"b\",\nc")],
            vec![some("2"), None],
            vec![some("3"), some("")],
            vec![some("4"), some("xyz")],
        ]
    );
}

#[test]
fn binary_data_is_split_by_its_lengths() {
    let mut data = b"PGCOPY\n\xff\r\n\0".to_vec();
    data.extend_from_slice(&[0; 8]);
    data.extend_from_slice(&[0, 2, 0, 0, 0, 1, b'x', 255, 255, 255, 255]);
    data.extend_from_slice(&[255, 255]);
    assert_eq!(rows(CopyFormat::Binary, 2, &data), vec![vec![some("x"), None]]);
    let (read, ended) =
        copy_rows(options(CopyFormat::Binary), &[String::new(), String::new()], [&data[..25]].into_iter());
    assert_eq!((read.len(), ended.map_err(|e| e.code())), (0, Err("22P04")));
}
