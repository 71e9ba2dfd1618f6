//! The normal form of a path. Parsing it gives the same path.

use super::{LAST_LEVEL, Node, Path, Step, priority};
use crate::json::{Jsonb, write_string};
use crate::stack::with_stack;

/// The text of a path.
pub(super) fn print(path: &Path) -> Vec<u8> {
    let mut printer = Printer(Vec::new());
    printer.text(if path.strict { "strict " } else { "" });
    printer.operand(&path.root, u8::MAX);
    printer.0
}

const SIGN: u8 = 5;
const TIGHTEST: u8 = 6;

struct Printer(Vec<u8>);

impl Printer {
    fn text(&mut self, text: &str) {
        self.0.extend_from_slice(text.as_bytes());
    }

    fn string(&mut self, before: &str, text: &str) {
        self.text(before);
        write_string(text, &mut self.0);
    }

    fn between(&mut self, before: &str, node: &Node, after: &str) {
        self.text(before);
        with_stack(|| self.node(node));
        self.text(after);
    }

    /// An operator is put in parentheses unless it binds more strongly than the one around it.
    fn operand(&mut self, node: &Node, around: u8) {
        let parentheses = match node {
            Node::Binary(symbol, ..) => priority(symbol) <= around,
            Node::Sign(..) => SIGN <= around,
            Node::LikeRegex(..) => TIGHTEST <= around,
            _ => false,
        };
        if parentheses { self.between("(", node, ")") } else { self.between("", node, "") }
    }

    fn node(&mut self, node: &Node) {
        match node {
            Node::Literal(value) => value.write(&mut self.0),
            Node::Root => self.text("$"),
            Node::Current => self.text("@"),
            Node::Last => self.text("last"),
            Node::Variable(name) => self.string("$", name),
            Node::Steps(head, steps) => {
                if head.is_predicate() || matches!(**head, Node::Literal(Jsonb::Number(_))) {
                    self.between("(", head, ")");
                } else {
                    self.operand(head, TIGHTEST);
                }
                steps.iter().for_each(|step| self.step(step));
            }
            Node::Sign(sign, inner) => {
                self.text(sign);
                self.operand(inner, SIGN);
            }
            Node::Binary(symbol, left, right) => {
                self.operand(left, priority(symbol));
                self.text(&format!(" {symbol} "));
                self.operand(right, priority(symbol));
            }
            Node::Not(inner) => self.between("!(", inner, ")"),
            Node::IsUnknown(inner) => self.between("(", inner, ") is unknown"),
            Node::Exists(inner) => self.between("exists (", inner, ")"),
            Node::LikeRegex(inner, pattern, flags) => {
                self.operand(inner, TIGHTEST);
                self.string(" like_regex ", pattern);
                if !flags.is_empty() {
                    self.string(" flag ", flags);
                }
            }
        }
    }

    fn step(&mut self, step: &Step) {
        let level = |n: u32| if n == LAST_LEVEL { "last".to_owned() } else { n.to_string() };
        match step {
            Step::Key(key) => self.string(".", key),
            Step::AnyKey => self.text(".*"),
            Step::AnyElement => self.text("[*]"),
            Step::Elements(list) => {
                for (i, (from, to)) in list.iter().enumerate() {
                    self.between(if i == 0 { "[" } else { "," }, from, "");
                    to.iter().for_each(|to| self.between(" to ", to, ""));
                }
                self.text("]");
            }
            Step::Levels(0, LAST_LEVEL) => self.text(".**"),
            Step::Levels(first, last) if first == last => self.text(&format!(".**{{{}}}", level(*first))),
            Step::Levels(first, last) => self.text(&format!(".**{{{} to {}}}", level(*first), level(*last))),
            Step::Filter(condition) => self.between("?(", condition, ")"),
            Step::Convert(name, args) => {
                let args: Vec<String> = args.iter().map(i32::to_string).collect();
                self.text(&format!(".{name}({})", args.join(",")));
            }
            Step::Method(name, template) => {
                self.text(&format!(".{name}("));
                template.iter().for_each(|template| self.string("", template));
                self.text(")");
            }
        }
    }
}
