//! [`Secrets`]: gives the value for the name of a secret, from a directory or from a program.
//!
//! SE1: callers store names, and ask again when they need a value. Values are kept only in memory, and no error has one.

mod source;

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use tokio::time::Instant;

use self::source::Reader;
pub use self::source::Source;

/// SE2: SQL can name only the secrets below this.
const SQL_PREFIX: &str = "sql/";
const NAME_BYTES_MAX: usize = 255;
/// The answers for so many names are kept.
const KEPT_MAX: usize = 64;
/// A failure is repeated from memory for at most this long.
const FAILURE_AGE_MAX: Duration = Duration::from_secs(1);

/// The secrets of a process. Clones share their answers. The default has no source.
#[derive(Clone, Default)]
pub struct Secrets {
    shared: Option<Arc<Shared>>,
    is_for_sql: bool,
}

/// Why there is no value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The name is malformed, or not allowed here. The text does not repeat it, because it may be a value by mistake.
    #[error("{0}")]
    Name(&'static str),
    /// A later attempt may succeed.
    #[error("cannot read secret \"{name}\": {why}")]
    Unavailable {
        /// The name of the secret.
        name: String,
        /// What the source has done.
        why: String,
    },
}

struct Shared {
    reader: Reader,
    kept: parking_lot::Mutex<VecDeque<(String, Slot)>>,
}

/// It is locked while the source is asked, so that concurrent callers share one answer.
type Slot = Arc<tokio::sync::Mutex<Option<Answer>>>;

struct Answer {
    at: Instant,
    value: Result<Vec<u8>, String>,
}

impl Secrets {
    /// The source is not asked yet.
    pub fn new(env: Env, source: Source) -> Secrets {
        let shared = Shared { reader: Reader::new(env, source), kept: parking_lot::Mutex::default() };
        Secrets { shared: Some(Arc::new(shared)), is_for_sql: false }
    }

    /// The same source, restricted to the names that SQL may use (SE2).
    pub fn for_sql(&self) -> Secrets {
        Secrets { shared: self.shared.clone(), is_for_sql: true }
    }

    /// Checks a name without asking for its value. A valid name cannot leave a directory, or pass for a flag.
    ///
    /// # Errors
    /// [`Error::Name`].
    pub fn check_name(&self, name: &str) -> Result<(), Error> {
        let is_part = |part: &str| {
            part.starts_with(|c: char| c.is_ascii_alphanumeric())
                && part.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
        };
        if name.len() > NAME_BYTES_MAX || !name.split('/').all(is_part) {
            return Err(Error::Name(
                "the name of a secret has at most 255 letters, digits and the signs - _ . /, and each of its parts \
                 begins with a letter or a digit",
            ));
        }
        if self.is_for_sql && !name.starts_with(SQL_PREFIX) {
            return Err(Error::Name("SQL can use only secrets whose names begin with \"sql/\""));
        }
        Ok(())
    }

    /// The value as the source has it. An answer that is younger than `age_max` is used again.
    ///
    /// # Errors
    /// If the name is invalid, or the source gives no value.
    pub async fn bytes(&self, name: &str, age_max: Duration) -> Result<Vec<u8>, Error> {
        self.check_name(name)?;
        let Some(shared) = &self.shared else {
            return Err(unavailable(name, "the process was started without --secrets"));
        };
        let asked = Instant::now();
        let slot = shared.slot(name);
        let mut last = slot.lock().await;
        let is_recent = |answer: &&Answer| {
            let age_max = if answer.value.is_ok() { age_max } else { age_max.min(FAILURE_AGE_MAX) };
            answer.at + age_max > asked
        };
        if let Some(answer) = last.as_ref().filter(is_recent) {
            return answer.value.clone().map_err(|why| unavailable(name, &why));
        }
        let value = shared.reader.read(name).await;
        *last = Some(Answer { at: Instant::now(), value: value.clone() });
        value.map_err(|why| unavailable(name, &why))
    }

    /// As [`Secrets::bytes`], without the line ends at its end.
    ///
    /// # Errors
    /// Also if the value is no text.
    pub async fn text(&self, name: &str, age_max: Duration) -> Result<String, Error> {
        let bytes = self.bytes(name, age_max).await?;
        match std::str::from_utf8(&bytes).map(|text| text.trim_end_matches(['\r', '\n'])) {
            Ok("") => Err(unavailable(name, "it is empty")),
            Ok(text) if !text.contains('\0') => Ok(text.to_owned()),
            _ => Err(unavailable(name, "it is not a text in UTF-8")),
        }
    }
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secrets(..)")
    }
}

impl Shared {
    fn slot(&self, name: &str) -> Slot {
        let mut kept = self.kept.lock();
        if let Some((_, slot)) = kept.iter().find(|(known, _)| known == name) {
            return slot.clone();
        }
        let slot = Slot::default();
        kept.push_front((name.to_owned(), slot.clone()));
        kept.truncate(KEPT_MAX);
        slot
    }
}

fn unavailable(name: &str, why: &str) -> Error {
    Error::Unavailable { name: name.to_owned(), why: why.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);

    #[test]
    fn se2_a_name_stays_in_its_directory() {
        let secrets = Secrets::default();
        for name in
            ["", "/a", "a/", "a//b", "sql/../key", "sql/.a", "-a", "a b", "a\nb", "é", &"a".repeat(256)]
        {
            assert!(matches!(secrets.check_name(name), Err(Error::Name(_))), "{name}");
        }
        assert_eq!(secrets.check_name("node/store.key"), Ok(()));
        assert_eq!(secrets.for_sql().check_name("sql/a-1/b_2"), Ok(()));
        for name in ["node/store.key", "sql", "sqlx/a", "SQL/a"] {
            assert!(secrets.for_sql().check_name(name).is_err(), "{name}");
        }
    }

    #[tokio::test]
    async fn a_value_is_read_again_when_it_is_too_old() {
        let dir = tempfile::tempdir().unwrap();
        let secrets = Secrets::new(base::env::os::env(), Source::Directory(dir.path().to_owned()));
        let write = |value: &[u8]| std::fs::write(dir.path().join("a"), value).unwrap();
        write(b" first \r\n");
        assert_eq!(secrets.text("a", HOUR).await.unwrap(), " first ");
        write(b"second");
        assert_eq!(secrets.text("a", HOUR).await.unwrap(), " first ");
        assert_eq!(secrets.text("a", Duration::ZERO).await.unwrap(), "second");
        let large = vec![b'x'; 70_000];
        for (value, why) in [(&b"\n"[..], "empty"), (&b"a\0"[..], "UTF-8"), (&large[..], "more than")] {
            write(value);
            let error = secrets.text("a", Duration::ZERO).await.unwrap_err().to_string();
            assert!(error.contains(why), "{error}");
        }
    }
}
