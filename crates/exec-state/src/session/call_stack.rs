//! [`CallStack`]: where the PL/pgSQL routines of a session are, for the CONTEXT of errors and for GET DIAGNOSTICS.

use std::sync::Arc;

use datum::Error;
use parking_lot::Mutex;
use sql::Parsed;
use sql_plpgsql::Form;

use super::SessionShared;

/// The PL/pgSQL routines that a session is running, outermost first.
#[derive(Default)]
pub struct CallStack(Mutex<Vec<Caller>>);

/// A routine, as it was when it last ran something that can call another routine.
#[derive(Clone)]
struct Caller {
    signature: Arc<str>,
    place: Place,
    sql: Option<(Form, Parsed)>,
}

/// The innermost routines of a stack, as they were at one time.
pub(crate) struct Callers(Vec<Caller>);

/// What a routine is doing.
#[derive(Clone, Copy, Debug)]
pub enum Place {
    Outside,
    /// The line and the name of a statement.
    Statement(u32, &'static str),
    /// The line of a variable.
    Declaration(u32),
    /// It converts the value of RETURN.
    Result,
    /// It checks the row that a trigger function returns.
    Exit,
}

/// A routine on the stack. Dropping it takes the routine off.
pub struct StackEntry {
    shared: Arc<SessionShared>,
    signature: Arc<str>,
    depth: usize,
}

impl CallStack {
    /// Puts a routine on the stack of a session.
    pub fn enter(shared: &Arc<SessionShared>, signature: &Arc<str>) -> StackEntry {
        let mut callers = shared.routines.call_stack.0.lock();
        callers.push(Caller { signature: signature.clone(), place: Place::Outside, sql: None });
        StackEntry { shared: shared.clone(), signature: signature.clone(), depth: callers.len() - 1 }
    }

    /// The number of routines.
    pub fn depth(&self) -> usize {
        self.0.lock().len()
    }

    /// The routines that run inside of the first `depth` ones.
    pub(crate) fn callers_from(&self, depth: usize) -> Callers {
        Callers(self.0.lock().get(depth..).unwrap_or_default().to_vec())
    }
}

impl Callers {
    /// Adds the lines of CONTEXT that an error gets on its way out of these routines.
    pub fn unwind(&self, mut error: Error) -> Error {
        for caller in self.0.iter().rev() {
            if let Some((form, parsed)) = &caller.sql {
                error = error.within(sql_line(*form, parsed.source()));
            }
            error = error.within(routine_line(&caller.signature, caller.place));
        }
        error
    }
}

impl StackEntry {
    /// Tells the routines that this one is about to call where it is.
    pub fn publish(&self, place: Place, sql: Option<(Form, &Parsed)>) {
        if let Some(caller) = self.shared.routines.call_stack.0.lock().get_mut(self.depth) {
            (caller.place, caller.sql) = (place, sql.map(|(form, parsed)| (form, parsed.clone())));
        }
    }

    /// This routine's line of CONTEXT.
    pub fn line(&self, place: Place) -> String {
        routine_line(&self.signature, place)
    }

    /// Adds the lines of the routines that have called this one.
    pub fn with_callers(&self, mut context: String) -> String {
        for caller in self.shared.routines.call_stack.0.lock().iter().take(self.depth).rev() {
            let sql = caller.sql.as_ref().map(|(form, parsed)| sql_line(*form, parsed.text()));
            for line in sql.into_iter().chain([routine_line(&caller.signature, caller.place)]) {
                context.push('\n');
                context.push_str(&line);
            }
        }
        context
    }
}

impl Drop for StackEntry {
    fn drop(&mut self) {
        self.shared.routines.call_stack.0.lock().truncate(self.depth);
    }
}

fn routine_line(signature: &str, place: Place) -> String {
    let doing = match place {
        Place::Outside => String::new(),
        Place::Statement(line, name) => format!(" line {line} at {name}"),
        Place::Declaration(line) => {
            format!(" line {line} during statement block local variable initialization")
        }
        Place::Result => " while casting return value to function's return type".to_owned(),
        Place::Exit => " during function exit".to_owned(),
    };
    format!("PL/pgSQL function {signature}{doing}")
}

/// The line of CONTEXT for a statement or an expression. Every level of a recursion adds one, so a long text is cut.
pub fn sql_line(form: Form, text: &str) -> String {
    const CHARACTERS_MAX: usize = 10_000;
    let what = match form {
        Form::Statement => "SQL statement",
        Form::Expression => "SQL expression",
        Form::Assignment => "PL/pgSQL assignment",
    };
    let text = sql::without_secrets(text);
    match text.char_indices().nth(CHARACTERS_MAX) {
        Some((end, _)) => format!("{what} \"{}...\"", &text[..end]),
        None => format!("{what} \"{text}\""),
    }
}
