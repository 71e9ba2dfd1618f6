//! Prints `src/tables.rs` from the standard library of the compiler. Rust 1.95 has Unicode 17:
//!
//!     rustc +1.95.0 --edition 2024 -O -o target/tables crates/unicode/examples/tables.rs
//!     target/tables > crates/unicode/src/tables.rs
#![allow(clippy::disallowed_methods)] // These are the source of the tables.

fn main() {
    let (major, minor, _) = char::UNICODE_VERSION;
    println!(
        "//! Data of the Unicode Character Database {major}.{minor}, © Unicode, Inc., under the Unicode License v3."
    );
    println!("//! `examples/tables.rs` writes this file.");
    print_set("ALPHABETIC", char::is_alphabetic);
    print_set("NUMERIC", char::is_numeric);
    print_set("LOWERCASE", char::is_lowercase);
    print_set("UPPERCASE", char::is_uppercase);
    // The standard library shows these two properties only by its choice of a final sigma.
    let makes_final = |before: String| (before + "Σ").to_lowercase().ends_with('ς');
    print_set("CASE_IGNORABLE", |c| makes_final(format!("a{c}")) && !makes_final(format!("{c}")));
    print_set("CASED", |c| makes_final(format!("{c}")));
    print_mapping("LOWER", |c| c.to_lowercase().collect());
    print_mapping("UPPER", |c| c.to_uppercase().collect());
}

fn print_set(name: &str, contains: impl Fn(char) -> bool) {
    let is_member = |code: u32| char::from_u32(code).is_some_and(&contains);
    let edges = (1..=u32::from(char::MAX)).filter(|code| is_member(*code) != is_member(code - 1));
    print_table(name, "u32", edges.map(|edge| format!("{edge:#x}")));
}

fn print_mapping(name: &str, map: impl Fn(char) -> String) {
    let mut runs: Vec<(u32, u32, u32, i32)> = Vec::new();
    let mut expansions = Vec::new();
    for c in char::MIN..=char::MAX {
        let mapped = map(c);
        let code = u32::from(c);
        let offset = match mapped.chars().collect::<Vec<_>>()[..] {
            [single] if single == c => continue,
            [single] => single as i32 - c as i32,
            _ => {
                expansions.push(format!("({code:#x}, \"{}\")", mapped.escape_default()));
                continue;
            }
        };
        match runs.last_mut() {
            Some((first, last, step, same))
                if *same == offset && code - *last <= 2 && (first == last || code - *last == *step) =>
            {
                *step = code - *last;
                *last = code;
            }
            _ => runs.push((code, code, 1, offset)),
        }
    }
    let runs =
        runs.iter().map(|(first, last, step, offset)| format!("({first:#x}, {last:#x}, {step}, {offset})"));
    print_table(&format!("{name}_RUNS"), "super::Run", runs);
    print_table(&format!("{name}_EXPANSIONS"), "(u32, &str)", expansions.into_iter());
}

fn print_table(name: &str, ty: &str, items: impl Iterator<Item = String>) {
    println!("\n#[rustfmt::skip]\npub(crate) static {name}: &[{ty}] = &[");
    let mut line = String::new();
    for item in items {
        if line.len() + item.len() > 105 {
            println!("   {}", std::mem::take(&mut line));
        }
        line += &format!(" {item},");
    }
    println!("   {line}\n];");
}
