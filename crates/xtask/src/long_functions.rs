//! The rule of `tidy` that a function has fewer than 300 lines.
//!
//! The sources are formatted, so no parser is needed: rustfmt indents the last line of a function like its first one.

/// The most lines of a function, from `fn` to the closing brace.
const LINES_MAX: usize = 299;

/// A message for each function of this source file that is too long.
pub(crate) fn check(file: &str, text: &str) -> Vec<String> {
    let lines: Vec<&str> = text.lines().collect();
    let mut broken = Vec::new();
    for (at, line) in lines.iter().enumerate() {
        let Some(name) = function_name(line) else { continue };
        let indentation = &line[..line.len() - line.trim_start().len()];
        let length = lines[at..].iter().position(|line| ends_function(line, indentation)).unwrap_or(0) + 1;
        if length > LINES_MAX {
            broken.push(format!("{file}:{}: `{name}` has {length} lines, more than {LINES_MAX}", at + 1));
        }
    }
    broken
}

/// The name of the function that begins in this line.
fn function_name(line: &str) -> Option<&str> {
    let is_qualifier = |word: &str| {
        matches!(word, "pub" | "const" | "async" | "unsafe" | "extern" | "\"C\"")
            || word.starts_with("pub(")
            || word.starts_with("crate::")
    };
    let (before, after) = line.split_once("fn ")?;
    before.split_whitespace().all(is_qualifier).then(|| after.split(['(', '<']).next())?
}

/// Whether the line closes a body, or a declaration without one. Other lines with this indentation are parts of the
/// signature, or of a string that spans lines.
fn ends_function(line: &str, indentation: &str) -> bool {
    let Some(rest) = line.strip_prefix(indentation) else { return false };
    let is_signature = rest.starts_with(')') || (!rest.starts_with(' ') && function_name(rest).is_some());
    rest == "}" || (is_signature && rest.ends_with([';', '}']))
}

#[cfg(test)]
mod tests {
    use super::check;

    fn method(signature: &str, lines: usize) -> String {
        let body = "        if a { b }\n".repeat(lines - signature.lines().count() - 1);
        format!("impl A {{\n{signature}\n{body}    }}\n}}\n")
    }

    #[test]
    fn a_function_of_300_lines_is_too_long() {
        for signature in [
            "    fn long() {",
            "    pub(crate) async fn long<T>(\n        a: T,\n    ) -> T\n    where\n        T: Copy,\n    {",
            "    pub(in crate::a) const fn long() {\n        let sql = \"\n    SELECT 1;\n\";",
        ] {
            assert!(check("a.rs", &method(signature, 299)).is_empty());
            assert_eq!(
                check("a.rs", &method(signature, 300)),
                ["a.rs:2: `long` has 300 lines, more than 299"]
            );
        }
    }

    #[test]
    fn short_functions_do_not_count_the_lines_after_them() {
        for short in ["    fn a();", "    fn a() {}", "    fn a(\n        b: B,\n    );", "    // fn a() {"] {
            let text = format!("{short}\n{}", method("    fn other() {", 299));
            assert!(check("a.rs", &text).is_empty(), "{short}");
        }
    }
}
