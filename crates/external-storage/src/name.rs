//! The names of files and folders. A valid name cannot leave its store.

use crate::Error;

/// S3 allows 1024 bytes for a name, and most file systems 255 for each part.
const NAME_BYTES_MAX: usize = 1024;
const PART_BYTES_MAX: usize = 255;

/// Checks the name of a file.
///
/// # Errors
/// [`Error::Invalid`] with the cause.
pub fn check_name(name: &str) -> Result<(), Error> {
    match flaw(name) {
        None => Ok(()),
        Some(flaw) => Err(Error::Invalid(format!("the path {:?} {flaw}", crate::redact(name)))),
    }
}

/// Checks the name of a folder, which may be empty.
///
/// # Errors
/// [`Error::Invalid`] with the cause.
pub fn check_folder(folder: &str) -> Result<(), Error> {
    if folder.is_empty() { Ok(()) } else { check_name(folder) }
}

/// A name below a folder. Either may be empty.
pub fn join(folder: &str, name: &str) -> String {
    if folder.is_empty() || name.is_empty() { format!("{folder}{name}") } else { format!("{folder}/{name}") }
}

fn flaw(name: &str) -> Option<&'static str> {
    let has_part = |test: fn(&str) -> bool| name.split('/').any(test);
    let flaws = [
        (name.starts_with('/'), "must not be absolute"),
        (has_part(|part| part == ".."), "must not leave its folder with \"..\""),
        (name.contains('\\'), "must not have a backslash"),
        (name.contains(char::is_control), "must not have a control character"),
        (has_part(|part| part.is_empty() || part == "."), "must not have a part that is empty or \".\""),
        (name.len() > NAME_BYTES_MAX || has_part(|part| part.len() > PART_BYTES_MAX), "is too long"),
        (has_part(crate::folder::is_temporary), "is the name of a temporary file"),
    ];
    flaws.into_iter().find_map(|(applies, flaw)| applies.then_some(flaw))
}
