//! Whole files: what is created, and which rows are loaded.

use std::io::Write as _;

use clap::Parser as _;

use crate::csv::{ExistingTable, Source};
use crate::input::Input;
use crate::progress::Progress;
use crate::report::Plan;
use crate::source::{BadRow, CopyTarget, Output, Row, Source as _, Statement};

#[derive(clap::Parser)]
struct Cli {
    #[command(flatten)]
    options: crate::Options,
}

/// Keeps what a source gives, as text.
#[derive(Default)]
struct RecordingOutput {
    columns: String,
    header: String,
    rows: Vec<String>,
    bad: Vec<String>,
}

impl Output for RecordingOutput {
    fn statement(&mut self, _: Statement) -> anyhow::Result<()> {
        Ok(())
    }

    fn copy(&mut self, target: &CopyTarget) -> anyhow::Result<()> {
        self.columns = target.columns.join(" ");
        self.header = String::from_utf8(target.header.clone())?;
        Ok(())
    }

    fn row(&mut self, row: &Row<'_>) -> anyhow::Result<()> {
        let values = std::str::from_utf8(row.values.as_bytes())?;
        self.rows.push(values.replace('\t', "|"));
        Ok(())
    }

    fn bad_row(&mut self, bad: BadRow<'_>) -> anyhow::Result<()> {
        let raw = std::str::from_utf8(bad.raw)?;
        self.bad.push(format!("{} {}: {} <{raw}>", bad.line, bad.column.unwrap_or("-"), bad.why));
        Ok(())
    }
}

fn import(
    file: &[u8],
    arguments: &[&str],
    existing: Option<ExistingTable>,
) -> anyhow::Result<(Plan, RecordingOutput)> {
    let mut temporary = tempfile::NamedTempFile::new()?;
    temporary.write_all(file)?;
    let arguments = ["import", "x.csv", "--table", "t"].iter().chain(arguments);
    let options = Cli::try_parse_from(arguments)?.options;
    let mut source = Source::new(Input::open(temporary.path())?, &options, existing)?;
    let (progress, mut kept) = (Progress::new(""), RecordingOutput::default());
    let plan = source.plan(&progress)?;
    source.emit(&progress, &mut kept)?;
    Ok((plan, kept))
}

/// The columns with their types, and the rows.
fn load(file: impl AsRef<[u8]>, arguments: &[&str]) -> String {
    match import(file.as_ref(), arguments, None) {
        Ok((plan, kept)) => {
            let columns = plan.schema.tables[0].columns.iter();
            let columns: Vec<String> =
                columns.map(|column| format!("{} {}", column.name, column.ty)).collect();
            assert_eq!(plan.tables[0].1, (kept.rows.len() + kept.bad.len()) as u64);
            format!("{}\n{}", columns.join(", "), kept.rows.join("\n"))
        }
        Err(error) => format!("{error:#}"),
    }
}

const CLEAN: &str = "id,name,amount,day,paid\n1,Müller,1234.5,2026-12-31,true\n2,\"Meier, Hans\",-0.5,2026-01-13,false\n\
                     3,,,,\n";
const LOADED: &str = "id integer, name text, amount numeric, day date, paid boolean\n1|Müller|1234.5|2026-12-31|t\n\
                      2|Meier, Hans|-0.5|2026-01-13|f\n3|\\N|\\N|\\N|\\N";

#[test]
fn reads_the_same_rows_from_all_forms() {
    assert_eq!(load(CLEAN, &[]), LOADED);
    let german = "id;name;amount;day;paid\n1;Müller;1.234,5;31.12.2026;true\n2;Meier, Hans;-0,5;13.01.2026;FALSE\n3;;;;\n";
    let forms = [
        CLEAN.replace('\n', "\r\n"),
        CLEAN.replace('\n', "\r"),
        CLEAN.trim_end().to_owned(),
        CLEAN.replace(",\"Meier, Hans\",", ",\"Meier, Hans\" ,").replace("\n2", "\n\n,,,,\n2"),
        CLEAN.replace(',', ", ").replace("Meier, ", "Meier,"),
        format!("sep=,\n{CLEAN}"),
        format!("Bookings,,,,\n,,,,\n{CLEAN}"),
        format!("\u{feff}{CLEAN}"),
        CLEAN.replace(",paid", ",paid,").replace("true", "true,").replace("false", "false,"),
        german.to_owned(),
        german.replace(';', "\t"),
        german
            .replace("1.234,5", "1 234,5")
            .replace("31.12.2026", "31/12/2026")
            .replace("13.01.2026", "13/1/2026"),
    ];
    for form in forms {
        assert_eq!(load(&form, &[]), LOADED, "{form}");
    }
    let quoted: Vec<String> = german
        .lines()
        .map(|line| line.split(';').map(|value| format!("\"{value}\"")).collect::<Vec<_>>().join(";"))
        .collect();
    assert_eq!(load(quoted.join("\n"), &[]), LOADED);
}

#[test]
fn reads_encodings() {
    let utf_16 = |text: &str| -> Vec<u8> { text.encode_utf16().flat_map(u16::to_le_bytes).collect() };
    assert_eq!(load(utf_16(CLEAN), &[]), LOADED);
    assert_eq!(load(utf_16(&format!("\u{feff}{CLEAN}")), &[]), LOADED);
    let (windows_1252, _, _) = encoding_rs::WINDOWS_1252.encode(CLEAN);
    assert_eq!(load(&windows_1252, &[]), LOADED);
    assert_eq!(load(b"name\nM\x81ller", &["--encoding", "macintosh"]), "name text\nMÅller");
    assert_eq!(load(b"name\nM\x81ller\x1a", &["--encoding", "cp850"]), "name text\nMüller");
    assert_eq!(load("\u{feff}name\nMüller", &["--encoding", "cp850"]), "name text\nMüller");
    assert_eq!(
        load(b"name\nM\xfcller", &["--encoding", "utf-8"]),
        "line 2 is not valid UTF-8. Correct it, or name another --encoding"
    );
}

#[test]
fn stops_if_a_value_has_two_meanings() {
    let file = "day;amount\n03/04/2026;1.234\n";
    let error = load(file, &[]);
    assert!(error.starts_with("column day: in \"03/04/2026\" (line 2)"), "{error}");
    assert!(error.contains("\ncolumn amount: \"1.234\" (line 2)"), "{error}");
    assert_eq!(
        load(file, &["--date-order", "dmy", "--decimal", "comma"]),
        "day date, amount integer\n2026-04-03|1234"
    );
    assert_eq!(
        load(file, &["--date-order", "mdy", "--decimal", "point"]),
        "day date, amount numeric\n2026-03-04|1.234"
    );
}

#[test]
fn reads_unclear_columns_like_the_others() {
    assert_eq!(load("a,b\n1.234,2.5\n", &[]), "a numeric, b numeric\n1.234|2.5");
    assert_eq!(load("a,b\n\"1,234\",2.5\n", &[]), "a integer, b numeric\n1234|2.5");
    assert_eq!(load("a,b\n03/04/2026,13/04/2026\n", &[]), "a date, b date\n2026-04-03|2026-04-13");
    assert_eq!(load("a,b\n03/04/2026,04/13/2026\n", &[]), "a date, b date\n2026-03-04|2026-04-13");
    // The second column can have dates, or the columns contradict each other.
    for file in ["a;b\n1.234;24.12\n", "a,b,c\n1.234,2.5,\"2,5\"\n", "a,b\n1.234,2026-12-31\n"] {
        let error = load(file, &[]);
        assert!(error.starts_with("column a: \"1.234\" (line 2)"), "{error}");
    }
}

#[test]
fn follows_the_options() {
    assert_eq!(
        load("a,b\nja,n/a\nNein,5\n", &["--booleans", "ja,nein", "--null", "n/a"]),
        "a boolean, b integer\nt|\\N\nf|5"
    );
    assert_eq!(load("1,x\n2,y\n", &["--no-header"]), "column_1 integer, column_2 text\n1|x\n2|y");
    assert_eq!(load("1,\n2,\n", &["--no-header"]), "column_1 integer\n1\n2");
    assert_eq!(load("a:b\n1:2\n", &["--delimiter", ":"]), "a integer, b integer\n1|2");
    assert_eq!(load("a,b\n1\n", &["--short-rows"]), "a integer, b text\n1|\\N");
    assert_eq!(load("a,B b,c\n1,2,3\n", &["--skip-column", "b b"]), "a integer, c integer\n1|3");
    assert_eq!(load("a\n1\n", &["--skip-column", "x"]), "--skip-column x: the file has no such column");
    assert_eq!(load("1,2\n3,4\n", &["--header-line", "1"]), "_1 integer, _2 integer\n3|4");
}

#[test]
fn reads_missing_values() {
    let file = "temp,day,place,data\nNA,2026-12-31,NA,{}\n1.5,n/a,Oslo,null\n#N/A,NULL,,{}\n";
    assert_eq!(
        load(file, &[]),
        "temp numeric, day date, place text, data text\n\\N|2026-12-31|NA|{}\n1.5|\\N|Oslo|null\n\\N|\\N|\\N|{}"
    );
    assert_eq!(load("a,b\n1,NA\n2,NA\n", &[]), "a integer, b text\n1|NA\n2|NA");
    let existing = ExistingTable::for_test(&[("a", "integer"), ("b", "text"), ("c", "jsonb")]);
    let (_, kept) = import(b"a,b,c\nNA,NA,null\n", &[], Some(existing)).unwrap();
    assert_eq!(kept.rows, ["\\N|NA|null"]);
}

#[test]
fn asks_if_the_header_is_missing() {
    assert!(
        load("1,x\n2,y\n", &[]).starts_with("line 1 looks like a row, not like names of columns: \"1\".")
    );
    assert_eq!(
        load("region,2025,2026\nNord,1,2\n", &[]),
        "region text, _2025 integer, _2026 integer\nNord|1|2"
    );
    assert_eq!(
        load("region,2024,2025,2026\nNord,1,:,2\n", &[]),
        "region text, _2024 integer, _2025 text, _2026 integer\nNord|1|:|2"
    );
}

#[test]
fn keeps_texts_as_they_are() {
    let file = "code,phone,text\n0123,+49 30 1,\"a\n\"\"b\"\"\"\n17,+49 40 2,\"\"\n";
    assert_eq!(load(file, &[]), "code text, phone text, text text\n0123|+49 30 1|a\\n\"b\"\n17|+49 40 2|");
}

#[test]
fn names_faults_before_anything_is_loaded() {
    let cases = [
        ("a,b,c\n1,2,3\n4,5\n", "line 3: too few values: 2 for 3 columns. If the missing"),
        ("a,b\nu,2\n\nx\n", "line 4: too few values: 1 for 2 columns. If it is a note, delete"),
        ("a,b\n1,2\n\nSource: x\n3,4\n", "line 4: too few values: 1 for 2 columns. If it is a note, delete"),
        ("a\n", "the file has a header, but no rows."),
        ("a,b\n1,2,3\n", "line 2: too many values: 3 for 2 columns. Put values"),
        ("a,b\n1,\"x\" y\n", "line 2: text follows a closing quote."),
        ("a,b\n1,\"x\n2,y\n", "line 2: a quote is not closed."),
        ("a,b\n1,x\0\n", "line 2: the row has a NUL character"),
    ];
    for (file, expected) in cases {
        let error = load(file, &[]);
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn leaves_out_notes_below_the_rows() {
    let rows = "id,name,amount\n1,Anna,2.5\n2,Bob: b,3\n";
    let loaded = "id integer, name text, amount numeric\n1|Anna|2.5\n2|Bob: b|3";
    for notes in [
        "\nSource: the office,,\n",
        "Source: the office\n",
        ",,\nProvisional,,\n,,\n\"* see, page 5\",,\n",
        "\n,\"All amounts are in euros, without taxes.\",\n",
    ] {
        let file = format!("{rows}{notes}");
        assert_eq!(load(&file, &[]), loaded, "{file}");
        let (plan, _) = import(file.as_bytes(), &[], None).unwrap();
        assert!(
            plan.notes.iter().any(|note| note.to_string().contains("the text below the rows: ")),
            "{file}"
        );
    }
    // These are rows.
    for row in ["\n3,,\n", "\n,Carla,\n", "\nSource: x,,\n3,,\n"] {
        let (plan, _) = import(format!("{rows}{row}").as_bytes(), &[], None).unwrap();
        assert!(plan.tables[0].1 > 2 && plan.notes.is_empty(), "{row}");
    }
}

#[test]
fn reads_columns_that_spaces_separate() {
    let expected = "id integer, name text, amount numeric\n1|Anna|2.5\n20|Bob|13";
    assert_eq!(load("id  name  amount\n 1  Anna     2.5\n20  Bob     13\n", &[]), expected);
    assert_eq!(load("id name amount\n1 Anna 2.5\n20 Bob 13\n", &["--delimiter", "space"]), expected);
    let existing = ExistingTable::for_test(&[("id", "integer"), ("day", "date")]);
    let (_, kept) =
        import(b"id  day\n1  x\n\n 2  2026-12-31", &["--skip-bad-rows", "b"], Some(existing)).unwrap();
    assert_eq!((&kept.header[..], &kept.rows[0][..]), ("id\tday", "2|2026-12-31"));
    assert!(kept.bad[0].starts_with("2 day: \"x\"") && kept.bad[0].ends_with("<1\tx>"), "{}", kept.bad[0]);
}

#[test]
fn reads_tables_that_programs_have_drawn() {
    let expected = "id integer, name text\n1|Anna\n2|\\N";
    for file in [
        // psql
        " id | name \n----+------\n  1 | Anna\n  2 | \n(2 rows)\n\n",
        // mysql
        "+----+------+\n| id | name |\n+----+------+\n|  1 | Anna |\n|  2 |      |\n+----+------+\n2 rows in set (0.00 sec)\n",
        // Markdown
        "| id | name |\n|---:|------|\n| 1 | Anna |\n| 2 | |\n",
        // sqlcmd -s,
        "id,name\n--,----\n1,Anna\n2,\n\n(2 rows affected)\n",
    ] {
        assert_eq!(load(file, &[]), expected, "{file}");
    }
    assert_eq!(load("a\n---\nx\n", &[]), "a text\n---\nx");
}

#[test]
fn gives_bad_rows_as_they_are_in_the_file() {
    let file = "id;day\n1;31.12.2026\n2;\"x;\n\"\n3;4;5\n4;1.2.2026\n";
    let existing = ExistingTable::for_test(&[("id", "integer"), ("day", "date")]);
    let (_, kept) = import(file.as_bytes(), &["--skip-bad-rows", "bad.csv"], Some(existing)).unwrap();
    assert_eq!(kept.header, "id;day");
    assert_eq!(kept.rows, ["1|2026-12-31", "4|2026-02-01"]);
    assert_eq!(kept.bad[0], "3 day: \"x;\" is not a value of type date <2;\"x;\n\">");
    assert!(kept.bad[1].starts_with("5 -: too many values") && kept.bad[1].ends_with("<3;4;5>"));
}

#[test]
fn loads_into_the_columns_of_a_table() {
    let table = || {
        ExistingTable::for_test(&[
            ("id", "bigint"),
            ("Kunden_Nr", "character varying(5)"),
            ("generated_total", "numeric"),
            ("betrag", "numeric(10,2)"),
        ])
    };
    let load = |file: &str, arguments: &[&str]| match import(file.as_bytes(), arguments, Some(table())) {
        Ok((plan, kept)) => {
            assert!(plan.schema.tables.is_empty());
            format!("{}\n{}", kept.columns, kept.rows.join("\n"))
        }
        Err(error) => format!("{error:#}"),
    };
    assert_eq!(load("BETRAG;kunden-nr;\n1,50;0815;\n", &[]), "betrag Kunden_Nr\n1.50|0815");
    let table_2 = || Some(ExistingTable::for_test(&[("a", "text"), ("needed", "text")]));
    assert_eq!(import(b"\"a\",\"needed\"\n\"\",\"\"\n\"x\",\"\"\n", &[], table_2()).unwrap().1.rows, ["x|"]);
    assert_eq!(load("id,generated total\n1,9\n", &[]), "id\n1");
    assert_eq!(load("id,farbe\n1,rot\n", &["--skip-column", "farbe"]), "id\n1");
    assert_eq!(load("1,0815,2.5\n", &["--no-header"]), "id Kunden_Nr betrag\n1|0815|2.5");
    assert_eq!(load("1,0815,2.5,\n", &["--no-header"]), "id Kunden_Nr betrag\n1|0815|2.5");
    let error = load("1,0815,2.5,x\n", &["--no-header"]);
    assert_eq!(error, "line 1: the row has more values than the table has columns");
    assert!(
        load("1,0815\n", &["--no-header"]).starts_with("the rows have 2 values, but the table \"t\" has 3")
    );
    let cases = [
        (
            "id,betrag\n1,2 €\n2,3 $\n",
            "line 3, column betrag: \"3 $\" has another unit than the values before it",
        ),
        ("id,farbe\n1,rot\n", "the table \"t\" has no column \"farbe\". Its columns are: id, Kunden_Nr,"),
        ("id,ID\n1,2\n", "two columns of the file have the name \"id\""),
        ("id,betrag,\n1,2,3\n", "line 2: column 3 has the value \"3\", but no name in the header"),
        (
            "id\n1\nx\n",
            "line 3, column id: \"x\" is not a value of type bigint. Correct the file, or add --skip-bad-rows FILE. \
             Nothing has been loaded by this run",
        ),
        ("kunden_nr\n123456\n", "line 2, column kunden_nr: \"123456\" has more than 5 characters"),
        ("betrag\n1.234\n", "column betrag: \"1.234\" (line 2) is 1.234 with a decimal point"),
    ];
    for (file, expected) in cases {
        let error = load(file, &[]);
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn continues_with_the_table_that_it_has_created() {
    let file = "Preis (€),Preis,\n1 €,2.5,x\n";
    let (plan, first) = import(file.as_bytes(), &[], None).unwrap();
    let mut existing =
        ExistingTable::for_test(&[("preis", "integer"), ("preis_2", "numeric"), ("column_3", "text")]);
    existing.is_continued = true;
    let (again, second) = import(file.as_bytes(), &[], Some(existing)).unwrap();
    assert_eq!(plan.schema.before(), [Statement { line: 1, ..again.schema.before().remove(0) }]);
    assert_eq!(plan.schema.after()[0].sql, "COMMENT ON COLUMN \"t\".\"preis\" IS '€'");
    assert_eq!(plan.schema.after()[0].sql, again.schema.after()[0].sql);
    assert_eq!((first.columns, first.rows), (second.columns, second.rows));
}

#[test]
fn reads_any_text_without_a_panic() {
    let parts = [
        "1", "0", "-", "+", ".", ",", ";", "\t", " ", "\"", "\n", "\r\n", "e", "E+5", "€", "$", "%", "(",
        ")", "/", ":", "Z", "2026", "31", "12", "T", "PM", "May", "ü", "\u{a0}", "'", "{", "}", "[1]",
        "true", "nan", "a", "sep=", "\0",
    ];
    let mut state = 7_u64;
    let mut random = |below: usize| {
        state = state.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
        usize::try_from(state >> 33).unwrap() % below
    };
    let types =
        ["integer", "numeric", "date", "timestamp with time zone", "time without time zone", "text", "jsonb"];
    let mut loaded = 0;
    for round in 0..1000 {
        let text: String = (0..random(60)).map(|_| parts[random(parts.len())]).collect();
        let existing =
            || (round % 2 == 0).then(|| ExistingTable::for_test(&[("a", types[round / 2 % types.len()])]));
        let text = if round % 2 == 0 { format!("a\n{text}") } else { text };
        let delimiter = if round % 3 == 0 { "space" } else { ";" };
        let arguments = [
            "--skip-bad-rows",
            "bad.csv",
            "--delimiter",
            delimiter,
            "--date-order",
            "dmy",
            "--decimal",
            "comma",
        ];
        if let Ok((plan, kept)) = import(text.as_bytes(), &arguments, existing()) {
            assert_eq!(plan.tables[0].1, (kept.rows.len() + kept.bad.len()) as u64, "{text:?}");
            loaded += kept.rows.len();
        }
    }
    assert!(loaded > 300, "{loaded}");
}

#[test]
fn captions_and_legends_are_no_rows() {
    let rows = "day;EUR;CHF\n;euro;frank\n2026-01-02;4,25;4,5\n2026-01-05;4,26;4,6\n";
    let file = format!("{rows}\ncode;EUR;CHF\nunits;1;1\n");
    let loaded = "day date, eur numeric, chf numeric\n2026-01-02|4.25|4.5\n2026-01-05|4.26|4.6";
    assert_eq!(load(&file, &[]), loaded);
    let (plan, _) = import(file.as_bytes(), &[], None).unwrap();
    assert_eq!(plan.notes.iter().map(|note| note.line).collect::<Vec<_>>(), [2, 6, 7]);
    assert!(load(rows, &["--header-line", "1"]).contains("euro|frank"));
    assert_eq!(load("id,net\n,$\n1,2\n2,3\n", &[]), "id integer, net integer\n1|2\n2|3");
    // Rows can follow an empty line, too.
    assert_eq!(load("id,n\n1,2\n2,3\n\nx,y\n3,4\n", &[]), "id text, n text\n1|2\n2|3\nx|y\n3|4");
}

#[test]
fn the_last_moment_of_a_year_stays_in_it() {
    let loaded = load("xmin,at\n1,2025-12-31 23:59:59.9999999\n", &[]);
    assert_eq!(loaded, "xmin_ integer, at timestamp\n1|2025-12-31 23:59:59.999999");
}
