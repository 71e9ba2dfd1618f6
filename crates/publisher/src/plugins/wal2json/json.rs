//! [`Json`]: writes objects with wal2json's white space.

/// A text that is being written. It may be taken in pieces.
pub(super) struct Json {
    pub bytes: Vec<u8>,
    /// Each member of an object has a line of its own. Arrays stay on one line.
    is_pretty: bool,
    depth: usize,
    /// The innermost object has no member yet.
    is_empty: bool,
}

impl Json {
    pub fn new(is_pretty: bool) -> Json {
        Json { bytes: Vec::new(), is_pretty, depth: 0, is_empty: true }
    }

    pub fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.bytes)
    }

    /// Appends what is JSON already.
    pub fn raw(&mut self, text: &str) {
        self.bytes.extend_from_slice(text.as_bytes());
    }

    pub fn string(&mut self, text: &str) {
        datum::json::write_string(text, &mut self.bytes);
    }

    pub fn open_object(&mut self) {
        self.open("{");
    }

    pub fn close_object(&mut self) {
        self.newline();
        self.close("}");
    }

    /// Begins an object, or an array whose items have lines of their own.
    pub fn open(&mut self, bracket: &str) {
        self.raw(bracket);
        self.depth += 1;
        self.is_empty = true;
    }

    /// Ends it, at the beginning of a line.
    pub fn close(&mut self, bracket: &str) {
        self.depth = self.depth.saturating_sub(1);
        self.indent();
        self.raw(bracket);
        self.is_empty = false;
    }

    /// Begins a member. Its name needs no escapes.
    pub fn key(&mut self, name: &str) -> &mut Json {
        if !std::mem::take(&mut self.is_empty) {
            self.raw(",");
        }
        self.newline();
        self.indent();
        self.raw("\"");
        self.raw(name);
        self.raw(if self.is_pretty { "\": " } else { "\":" });
        self
    }

    /// An array on one line.
    pub fn array<T>(&mut self, items: impl IntoIterator<Item = T>, mut write: impl FnMut(&mut Json, T)) {
        self.raw("[");
        for (at, item) in items.into_iter().enumerate() {
            if at > 0 {
                self.raw(if self.is_pretty { ", " } else { "," });
            }
            write(self, item);
        }
        self.raw("]");
    }

    pub fn newline(&mut self) {
        if self.is_pretty {
            self.raw("\n");
        }
    }

    pub fn indent(&mut self) {
        if self.is_pretty {
            self.bytes.resize(self.bytes.len() + self.depth, b'\t');
        }
    }
}

/// A text as JSON.
pub(super) fn quoted(text: &str) -> String {
    let mut bytes = Vec::new();
    datum::json::write_string(text, &mut bytes);
    String::from_utf8_lossy(&bytes).into_owned()
}
