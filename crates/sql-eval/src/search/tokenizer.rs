//! The default parser of text search: splits a text into words, numbers, addresses, paths and tags.
//!
//! Each byte of the text belongs to one token, with two exceptions: a hyphenated word is followed by its parts, and a
//! URL by its host and its path. The time is linear in the length of the text.

use base::unicode;
use unicode_normalization::char::is_combining_mark;

/// The kind of a token. The numbers are PostgreSQL's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    AsciiWord = 1,
    Word,
    NumWord,
    Email,
    Url,
    Host,
    Scientific,
    Version,
    NumPart,
    Part,
    AsciiPart,
    Blank,
    Tag,
    Protocol,
    NumHyphenated,
    AsciiHyphenated,
    Hyphenated,
    UrlPath,
    File,
    Float,
    Int,
    Uint,
    Entity,
}

/// The kinds with their aliases and descriptions, as `ts_token_type` lists them.
pub(crate) const KINDS: [(Kind, &str, &str); 23] = [
    (Kind::AsciiWord, "asciiword", "Word, all ASCII"),
    (Kind::Word, "word", "Word, all letters"),
    (Kind::NumWord, "numword", "Word, letters and digits"),
    (Kind::Email, "email", "Email address"),
    (Kind::Url, "url", "URL"),
    (Kind::Host, "host", "Host"),
    (Kind::Scientific, "sfloat", "Scientific notation"),
    (Kind::Version, "version", "Version number"),
    (Kind::NumPart, "hword_numpart", "Hyphenated word part, letters and digits"),
    (Kind::Part, "hword_part", "Hyphenated word part, all letters"),
    (Kind::AsciiPart, "hword_asciipart", "Hyphenated word part, all ASCII"),
    (Kind::Blank, "blank", "Space symbols"),
    (Kind::Tag, "tag", "XML tag"),
    (Kind::Protocol, "protocol", "Protocol head"),
    (Kind::NumHyphenated, "numhword", "Hyphenated word, letters and digits"),
    (Kind::AsciiHyphenated, "asciihword", "Hyphenated word, all ASCII"),
    (Kind::Hyphenated, "hword", "Hyphenated word, all letters"),
    (Kind::UrlPath, "url_path", "URL path"),
    (Kind::File, "file", "File or path name"),
    (Kind::Float, "float", "Decimal notation"),
    (Kind::Int, "int", "Signed integer"),
    (Kind::Uint, "uint", "Unsigned integer"),
    (Kind::Entity, "entity", "XML entity"),
];

/// The tokens of a text.
pub(crate) fn tokens(text: &str) -> Tokens<'_> {
    Tokens {
        text,
        at: 0,
        inside: CompoundToken::Nothing,
        in_script: false,
        no_host_before: 0,
        no_file_before: 0,
        no_comment_end: false,
    }
}

/// See [`tokens`].
pub(crate) struct Tokens<'t> {
    text: &'t str,
    at: usize,
    inside: CompoundToken,
    /// The content of `<script>` and `<style>` is blank.
    in_script: bool,
    // These three remember failed searches. Repeating them for each token would take quadratic time.
    no_host_before: usize,
    no_file_before: usize,
    no_comment_end: bool,
}

/// The token whose parts come next.
#[derive(Clone, Copy)]
enum CompoundToken {
    Nothing,
    Hyphenated,
    Url { host_end: usize, end: usize },
}

/// What a word consists of. The later variants include the earlier ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Letters {
    Ascii,
    Any,
    WithDigits,
}

/// A kind, and the end of the token.
type TokenMatch = (Kind, usize);

/// Digits of other scripts count as letters, as in the C library.
pub(crate) fn is_letter(c: char) -> bool {
    unicode::is_alphabetic(c)
        || (!c.is_ascii() && unicode::is_numeric(c) && c > '\u{600}' && !is_number_sign(c))
}

/// Superscripts, fractions and numbers in circles.
fn is_number_sign(c: char) -> bool {
    matches!(c, '\u{2070}'..='\u{2bff}' | '\u{3190}'..='\u{33ff}')
}

/// Whether it is a letter or a digit.
pub(crate) fn is_alphanumeric(c: char) -> bool {
    c.is_ascii_digit() || is_letter(c)
}

fn is_in_url(c: char) -> bool {
    c.is_ascii_graphic() && !"\"<>\\^`{|}".contains(c)
}

impl<'t> Iterator for Tokens<'t> {
    type Item = (Kind, &'t str);

    fn next(&mut self) -> Option<(Kind, &'t str)> {
        let (start, first) = (self.at, self.char(self.at)?);
        let (kind, end) = self.part().unwrap_or_else(|| self.whole(first));
        match kind {
            Kind::AsciiHyphenated | Kind::Hyphenated | Kind::NumHyphenated => {
                self.inside = CompoundToken::Hyphenated
            }
            Kind::Url => {}
            _ => self.at = end,
        }
        Some((kind, self.text.get(start..end)?))
    }
}

impl Tokens<'_> {
    fn rest(&self, at: usize) -> &str {
        self.text.get(at..).unwrap_or_default()
    }

    fn char(&self, at: usize) -> Option<char> {
        self.rest(at).chars().next()
    }

    fn is(&self, at: usize, test: impl Fn(char) -> bool) -> bool {
        self.char(at).is_some_and(test)
    }

    fn has(&self, at: usize, prefix: &str) -> bool {
        self.rest(at).starts_with(prefix)
    }

    /// The end of the characters that pass the test.
    fn end_of(&self, at: usize, test: impl Fn(char) -> bool) -> usize {
        datum::interrupt::checkpoint();
        self.rest(at).find(|c| !test(c)).map_or(self.text.len().max(at), |n| at + n)
    }

    /// The end of at least one digit.
    fn digits(&self, at: usize) -> Option<usize> {
        Some(self.end_of(at, |c| c.is_ascii_digit())).filter(|end| *end > at)
    }

    /// The end of digits that follow one of these characters.
    fn digits_after(&self, at: usize, signs: &str) -> Option<usize> {
        self.is(at, |c| signs.contains(c)).then(|| self.digits(at + 1))?
    }

    /// The next part of a hyphenated word or a URL.
    fn part(&mut self) -> Option<TokenMatch> {
        let at = self.at;
        let found = match self.inside {
            CompoundToken::Nothing => return None,
            CompoundToken::Url { host_end, .. } if at < host_end => Some((Kind::Host, host_end)),
            CompoundToken::Url { end, .. } => (at < end).then_some((Kind::UrlPath, end)),
            CompoundToken::Hyphenated if self.has(at, "-") => self
                .is(at + 1, |c| is_alphanumeric(c) || is_combining_mark(c))
                .then_some((Kind::Blank, at + 1)),
            CompoundToken::Hyphenated => self.word(at).map(|(letters, end)| match letters {
                Letters::Ascii => (Kind::AsciiPart, end),
                Letters::Any => (Kind::Part, end),
                Letters::WithDigits => (Kind::NumPart, end),
            }),
        };
        if found.is_none() {
            self.inside = CompoundToken::Nothing;
        }
        found
    }

    /// The token that begins with this character.
    fn whole(&mut self, first: char) -> TokenMatch {
        let at = self.at;
        let found = match first {
            '<' => self.tag(at).map(|end| (Kind::Tag, end)),
            _ if self.in_script => None,
            '-' | '+' => self.signed(at),
            '&' => self.entity(at).map(|end| (Kind::Entity, end)),
            '~' | '/' | '.' => self.path(at),
            c if is_alphanumeric(c) => self.alphanumeric(at),
            _ => None,
        };
        found.unwrap_or_else(|| {
            let is_blank = |c| c != '<' && (self.in_script || !(is_alphanumeric(c) || "-+&/".contains(c)));
            (Kind::Blank, self.end_of(at + first.len_utf8(), is_blank))
        })
    }

    /// Letters and digits, but not only digits.
    fn word(&self, at: usize) -> Option<(Letters, usize)> {
        if !self.is(at, is_alphanumeric) {
            return None;
        }
        let end = self.end_of(at, |c| is_alphanumeric(c) || (!c.is_ascii() && is_combining_mark(c)));
        let word = self.text.get(at..end)?;
        let letters = match word.bytes().filter(u8::is_ascii_digit).count() {
            0 if word.is_ascii() => Letters::Ascii,
            0 => Letters::Any,
            digits if digits < word.len() => Letters::WithDigits,
            _ => return None,
        };
        Some((letters, end))
    }

    fn alphanumeric(&mut self, at: usize) -> Option<TokenMatch> {
        if let Some(end) = self.digits(at).and_then(|end| self.exponent(end)) {
            return Some((Kind::Scientific, end));
        }
        if let Some(found) = self.address(at) {
            return Some(found);
        }
        let Some((mut letters, end)) = self.word(at) else { return self.unsigned(at) };
        if letters == Letters::Ascii && self.has(end, "://") {
            return Some((Kind::Protocol, end + 3));
        }
        if letters == Letters::WithDigits
            && let Some(end) = self.mail_host(end)
        {
            return Some((Kind::Email, end));
        }
        if letters != Letters::Any
            && let Some(found) = self.file_after(end)
        {
            return Some(found);
        }
        let mut last = end;
        while let Some((more, end)) = self.has(last, "-").then(|| self.word(last + 1)).flatten() {
            (letters, last) = (letters.max(more), end);
        }
        let kind = match (letters, last > end) {
            (Letters::Ascii, false) => Kind::AsciiWord,
            (Letters::Any, false) => Kind::Word,
            (Letters::WithDigits, false) => Kind::NumWord,
            (Letters::Ascii, true) => Kind::AsciiHyphenated,
            (Letters::Any, true) => Kind::Hyphenated,
            (Letters::WithDigits, true) => Kind::NumHyphenated,
        };
        Some((kind, last))
    }

    fn exponent(&self, at: usize) -> Option<usize> {
        self.is(at, |c| matches!(c, 'e' | 'E'))
            .then(|| self.digits(at + 1).or(self.digits_after(at + 1, "+-")))?
    }

    fn unsigned(&mut self, at: usize) -> Option<TokenMatch> {
        let end = self.digits(at)?;
        let Some(fraction) = self.digits_after(end, ".") else {
            let file = if self.has(end, "/") { self.file_after(end) } else { None };
            return file.or(Some((Kind::Uint, end)));
        };
        let version = std::iter::successors(Some(fraction), |end| self.digits_after(*end, ".")).last()?;
        Some(match self.exponent(fraction) {
            Some(end) => (Kind::Scientific, end),
            None if version > fraction => (Kind::Version, version),
            None => (Kind::Float, fraction),
        })
    }

    fn signed(&self, at: usize) -> Option<TokenMatch> {
        let end = self.digits(at + 1)?;
        let (kind, end) = match self.digits_after(end, ".") {
            // A version has no sign.
            Some(fraction) if self.digits_after(fraction, ".").is_some() => {
                return Some((Kind::Blank, at + 1));
            }
            Some(fraction) => (Kind::Float, fraction),
            None => (Kind::Int, end),
        };
        Some(self.exponent(end).map_or((kind, end), |end| (Kind::Scientific, end)))
    }

    /// Reads labels that `.`, `-` or `_` join. Returns their end, and the end of the longest host with its port. The
    /// last label of a host follows a dot, and consists of two or more letters.
    fn labels(&self, at: usize) -> (usize, Option<usize>) {
        let label = |at| self.end_of(at, |c| c.is_ascii_alphanumeric());
        let (mut end, mut host) = (label(at), None);
        while end > at
            && self.is(end, |c| ".-_".contains(c))
            && self.is(end + 1, |c| c.is_ascii_alphanumeric())
        {
            let next = label(end + 1);
            if self.has(end, ".")
                && next > end + 2
                && self.end_of(end + 1, |c| c.is_ascii_alphabetic()) == next
            {
                host = Some(next);
            }
            end = next;
        }
        (end, host.map(|end| self.digits_after(end, ":").unwrap_or(end)))
    }

    /// The end of `@host`.
    fn mail_host(&self, at: usize) -> Option<usize> {
        let is_number = || self.digits(at + 1).and_then(|end| self.exponent(end)).is_some();
        (self.has(at, "@") && !is_number()).then(|| self.labels(at + 1).1)?
    }

    /// An email address, a host or a URL.
    fn address(&mut self, at: usize) -> Option<TokenMatch> {
        if at < self.no_host_before {
            return None;
        }
        let (end, host) = self.labels(at);
        if let Some(end) = self.mail_host(end) {
            return Some((Kind::Email, end));
        }
        let Some(host_end) = host else {
            self.no_host_before = end;
            return None;
        };
        if !(self.has(host_end, "/") && self.is(host_end + 1, is_in_url)) {
            return Some((Kind::Host, host_end));
        }
        let end = self.end_of(host_end, is_in_url);
        self.inside = CompoundToken::Url { host_end, end };
        Some((Kind::Url, end))
    }

    /// A file name that continues a word.
    fn file_after(&mut self, at: usize) -> Option<TokenMatch> {
        match self.char(at)? {
            '/' => self.file(at + 1, InPath::Slash),
            '.' => self.file(at + 1, InPath::DotInName),
            _ => None,
        }
    }

    /// A path that begins with `/`, `~` or `.`.
    fn path(&mut self, at: usize) -> Option<TokenMatch> {
        let state = match self.char(at)? {
            '/' => InPath::Slash,
            '~' => InPath::Tilde,
            _ => InPath::FirstDot,
        };
        self.file(at + 1, state)
    }

    /// The longest path that continues from this state.
    fn file(&mut self, from: usize, mut state: InPath) -> Option<TokenMatch> {
        /// A failed search is repeated up to this length, because it may succeed from a later start.
        const REPEATED_MAX: usize = 64;
        if from + REPEATED_MAX < self.no_file_before {
            return None;
        }
        let (mut at, mut end) = (from, None);
        loop {
            let c = self.char(at);
            let ends_dots = || c.is_none_or(|c| c == '/' || c.is_whitespace());
            if state == InPath::Name || (state == InPath::TwoDots && ends_dots()) {
                end = Some(at);
            }
            let Some(next) = c.and_then(|c| state.next(c)) else { break };
            (state, at) = (next, at + 1);
        }
        if end.is_none() {
            self.no_file_before = at;
        }
        end.map(|end| (Kind::File, end))
    }

    fn entity(&self, at: usize) -> Option<usize> {
        let end = if self.has(at, "&#x") || self.has(at, "&#X") {
            Some(self.end_of(at + 3, |c| c.is_ascii_hexdigit())).filter(|end| *end > at + 3)?
        } else if self.has(at, "&#") {
            self.digits(at + 2)?
        } else {
            self.xml_name(at + 1)?
        };
        self.has(end, ";").then_some(end + 1)
    }

    fn xml_name(&self, at: usize) -> Option<usize> {
        let begins = self.is(at, |c| c.is_ascii_alphabetic() || c == ':' || c == '_');
        begins.then(|| self.end_of(at, |c| is_alphanumeric(c) || ":_.-".contains(c)))
    }

    fn tag(&mut self, at: usize) -> Option<usize> {
        if self.has(at, "<!--") {
            let end = if self.no_comment_end { None } else { self.rest(at + 4).find("-->") };
            self.no_comment_end = end.is_none();
            return end.map(|n| at + 4 + n + 3);
        }
        if ["<!D", "<!d", "<?x"].iter().any(|start| self.has(at, start)) {
            return self.attributes(at + 3);
        }
        let closes = self.has(at, "</") && self.is(at + 2, |c| c.is_ascii_alphabetic());
        let start = at + 1 + usize::from(closes);
        let end = self.xml_name(start)?;
        if self.has(end, "/>") {
            return Some(end + 2);
        }
        if !self.is(end, |c| c == '>' || c.is_whitespace()) {
            return None;
        }
        let name = self.text.get(start..end)?;
        if name.eq_ignore_ascii_case("script") || name.eq_ignore_ascii_case("style") {
            self.in_script = !closes;
        }
        self.attributes(end)
    }

    /// The end of a tag, from the end of its name.
    fn attributes(&self, at: usize) -> Option<usize> {
        let (mut quote, mut escaped) = (None, false);
        for (n, c) in self.rest(at).char_indices() {
            match (quote, c) {
                _ if escaped => escaped = false,
                (Some(_), '\\') => escaped = true,
                (Some(open), _) => quote = Some(open).filter(|open| *open != c),
                (None, '>') => return Some(at + n + 1),
                (None, '\'' | '"') => quote = Some(c),
                _ if c.is_ascii_alphanumeric() || c.is_whitespace() || "=-_#/:.&?%~".contains(c) => {}
                _ => return None,
            }
        }
        None
    }
}

/// What was read last in a path.
#[derive(Clone, Copy, PartialEq, Eq)]
enum InPath {
    Name,
    Slash,
    Tilde,
    FirstDot,
    DotAfterSlash,
    DotInName,
    TwoDots,
}

impl InPath {
    fn next(self, c: char) -> Option<InPath> {
        use InPath::*;
        Some(match (self, c) {
            (FirstDot | DotAfterSlash, '.') => TwoDots,
            (Slash, '.') => DotAfterSlash,
            (Slash, '~') => Tilde,
            (Name, '.') => DotInName,
            (Name, '-') => Name,
            (Name | Tilde | FirstDot | DotAfterSlash | TwoDots, '/') => Slash,
            (FirstDot | TwoDots, _) => return None,
            _ if c.is_ascii_alphanumeric() || c == '_' => Name,
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With quadratic time, each of these would take minutes.
    #[test]
    fn failed_searches_are_not_repeated() {
        for piece in ["a_", "./", "<!--", "1-", "<a '"] {
            let text = piece.repeat(100_000);
            assert_eq!(tokens(&text).map(|(_, token)| token.len()).sum::<usize>(), text.len(), "{piece}");
        }
    }
}
