//! Golden sessions: each `testdata/*.sql` is executed line by line, as psql does, and the output must equal the `.out`
//! file beside it. The expected output comes from PostgreSQL 15 (`psql -X -A -a -v VERBOSITY=verbose`, without the
//! LOCATION lines), unless the file says at its top that it tests a feature that PostgreSQL does not have.
//! `-- time passes: 10 s` advances the clocks.
//!
//! Sessions of several clients are in `testdata/conflicts`. Lines that begin with a client's name are its statements; the
//! other lines are the output. Client `c` does not wait for the table locks of the others. Client `u` claims no
//! keys, so only validation protects them.
//!
//! `cargo xtask golden exec` rewrites the files whose output does not come from PostgreSQL. For the others it writes the
//! output beside each file as `.new`, for comparison.

mod support;

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use support::World;

/// The ranges of a test cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ranges {
    /// One range contains everything.
    One,
    /// Tables are split further after each statement.
    Many,
}

async fn transcript(sql: &str, ranges: Ranges) -> String {
    // One run has neither programs nor cached plans. The other one has both, and uses templates wherever it can.
    let pins = match ranges {
        Ranges::One => "sql.program_rows=0,cache.statements=0",
        Ranges::Many => "cache.template_after_texts=1",
    };
    base::thresholds::Draw { seed: None, pins: pins.to_owned() }.apply().unwrap();
    // PostgreSQL has recorded the answers with its privileges checked.
    let world = World::with(|config| config.secure = true).await;
    let mut client = world.client().await;
    let mut out = String::new();
    let mut statement = String::new();
    let mut lines = sql.lines();
    while let Some(line) = lines.next() {
        out.push_str(line);
        out.push('\n');
        if let Some(time) = line.strip_prefix("-- time passes: ") {
            let seconds = time.strip_suffix(" s").and_then(|seconds| seconds.parse().ok());
            world.advance(Duration::from_secs(seconds.expect("the line has a number of seconds")));
        }
        if statement.is_empty() && (line.starts_with("--") || line.trim().is_empty()) {
            continue;
        }
        statement.push_str(line);
        statement.push('\n');
        if line.trim_end().ends_with(';') {
            if statement.to_ascii_lowercase().contains("from stdin") {
                let data: String = lines
                    .by_ref()
                    .take_while(|line| *line != "\\.")
                    .map(|line| format!("{line}\n"))
                    .collect();
                out.push_str(&client.copy(&statement, data.as_bytes()).await);
            } else {
                out.push_str(&client.run(&statement).await);
            }
            statement.clear();
            if ranges == Ranges::Many {
                world.split_everywhere(7, 80).await;
            }
        }
    }
    out
}

/// psql shows at most 60 characters of a line with an error, and at least 10 after the position if there are so many.
fn with_short_positions(output: &str) -> String {
    let (mut out, mut lines) = (String::new(), output.split_inclusive('\n').peekable());
    while let Some(line) = lines.next() {
        let long = line
            .split_once(": ")
            .filter(|(head, text)| head.starts_with("LINE ") && text.chars().count() > 61);
        let Some(((head, text), caret)) =
            long.and_then(|long| Some((long, lines.next_if(|l| l.trim() == "^")?)))
        else {
            out.push_str(line);
            continue;
        };
        let text: Vec<char> = text.trim_end_matches('\n').chars().collect();
        let at = caret.len() - head.len() - 4;
        let end = (at + 10).max(60).min(text.len());
        let dots = |is_cut| if is_cut { "..." } else { "" };
        let head = format!("{head}: {}", dots(end > 60));
        let shown: String = text[end - 60..end].iter().collect();
        let indent = " ".repeat(head.len() + at - (end - 60));
        out.push_str(&format!("{head}{shown}{}\n{indent}^\n", dots(end < text.len())));
    }
    out
}

/// Compares the output of a session with the recorded one, over one range and over many. The output does not depend on
/// the number of ranges.
fn session(file: &Path) {
    let sql = std::fs::read_to_string(file).unwrap();
    let recorded = file.with_extension("out");
    let mut expected = std::fs::read_to_string(&recorded).unwrap_or_default();
    for ranges in [Ranges::One, Ranges::Many] {
        let got = block_on(transcript(&sql, ranges));
        let got = if by_hand(&sql) { got } else { with_short_positions(&got) };
        if got == expected {
            continue;
        }
        if golden::update() && ranges == Ranges::One {
            if by_hand(&sql) {
                std::fs::write(&recorded, &got).unwrap();
                expected = got;
                continue;
            }
            std::fs::write(file.with_extension("new"), &got).unwrap();
        }
        let line = got.lines().zip(expected.lines()).position(|(a, b)| a != b);
        let line = line.unwrap_or(got.lines().count().min(expected.lines().count()));
        panic!(
            "{}, {ranges:?}: line {}\n  got      {}\n  expected {}{}",
            file.display(),
            line + 1,
            got.lines().nth(line).unwrap_or("(end)"),
            expected.lines().nth(line).unwrap_or("(end)"),
            if by_hand(&sql) { "" } else { "\n  PostgreSQL's answers are recorded by testdata/record.sh" }
        );
    }
}

/// Whether a file says that its output does not come from PostgreSQL. `testdata/record.sh` looks for the same words.
fn by_hand(sql: &str) -> bool {
    sql.lines().next().is_some_and(|line| line.contains("recorded-by-hand"))
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(future)
}

/// Compares or rewrites a session of several clients.
fn conflict(file: &Path) {
    let recorded = std::fs::read_to_string(file).unwrap();
    let told = block_on(tell(&recorded));
    if golden::update() {
        std::fs::write(file, told).unwrap();
    } else {
        assert_eq!(told, recorded, "{}", file.display());
    }
}

async fn tell(story: &str) -> String {
    let world = World::new().await;
    // Leaseholders have been serving for a while.
    world.advance(std::time::Duration::from_secs(1));
    let mut clients = std::collections::BTreeMap::new();
    let mut told = String::new();
    for line in story.lines() {
        let Some((name, sql)) =
            line.split_once(": ").filter(|(name, _)| ["setup", "a", "b", "c", "u"].contains(name))
        else {
            if line.starts_with('#') || line.is_empty() {
                told.push_str(line);
                told.push('\n');
            }
            continue;
        };
        if !clients.contains_key(name) {
            let client = match name {
                "c" => world.distant_client().await,
                "u" => world.unclaiming_client().await,
                _ => world.client().await,
            };
            clients.insert(name.to_owned(), client);
        }
        let client = clients.get_mut(name).unwrap();
        let before = runs(&world);
        let heard = client.run(sql).await;
        told.push_str(line);
        told.push('\n');
        if name != "setup" {
            told.push_str(&heard.lines().map(|line| format!("    {}\n", timeless(line))).collect::<String>());
        }
        if runs(&world) > before {
            told.push_str("    (run again)\n");
        }
    }
    told
}

/// Removes timestamps, which depend on how often a clock is read.
fn timeless(line: &str) -> String {
    let Some((before, after)) = line.split_once(" after 1") else { return line.to_owned() };
    let rest = after.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
    // The logical part follows a comma.
    let rest =
        rest.strip_prefix(',').map_or(rest, |rest| rest.trim_start_matches(|c: char| c.is_ascii_digit()));
    format!("{before} after TIMESTAMP{rest}")
}

/// The number of retries so far.
fn runs(world: &World) -> u64 {
    let metrics = world.node.metrics.render();
    let line = metrics.lines().find(|line| line.starts_with("holdfast_sql_retries_total")).unwrap();
    line.rsplit(' ').next().unwrap().parse().unwrap()
}

fn main() -> ExitCode {
    golden::run([
        golden::files("testdata", "sql", session),
        golden::files("testdata/conflicts", "txt", conflict),
    ])
}
