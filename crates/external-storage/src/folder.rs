//! [`Folder`]: a store in a directory of this machine.
//!
//! A file is written under a temporary name, synced, and renamed. Then each directory above it is synced, also one that
//! existed: the `put` that has made it may not have synced it yet.
//!
//! Symbolic links are followed only while they stay below the root. This confines URLs. It does not stop a process of
//! this machine that swaps a directory for a link during a call.

mod listing;
mod pieces;

use std::fs::{self, DirBuilder, File, Metadata, OpenOptions};
use std::io::{self, ErrorKind, Write as _};
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use base::env::Env;
use bytes::Bytes;
use futures::future::BoxFuture;

pub use self::pieces::{FileVersion, Piece, Upload};
use crate::{Entry, Error, Store, check_folder, check_name, has_content, join};

const TEMPORARY_SUFFIX: &str = ".partial";
/// A temporary file that was not written for so long was left by a crash. If not, its `put` fails.
const ABANDONED_AFTER: Duration = Duration::from_secs(15 * 60);
/// How often a `put` makes its directories, if a `delete` removes them again at once.
const CREATE_ATTEMPTS: usize = 100;
/// No file is begun with less free space than this, or than a quarter of a small volume: twice the reserve of a node.
const LEFT_FREE_BYTES: u64 = 512 << 20;

/// A store in a directory, which is made when the first file is written.
#[derive(Clone)]
pub struct Folder {
    env: Env,
    /// No path leaves this directory.
    root: PathBuf,
    /// The folder of the store below the root; may be empty.
    path: String,
    is_durable: bool,
}

impl Folder {
    /// The store in this directory.
    pub fn new(env: Env, root: PathBuf) -> Folder {
        Folder { env, root, path: String::new(), is_durable: true }
    }

    /// A store that syncs nothing, for files that a crash makes useless.
    pub fn scratch(env: Env, root: PathBuf) -> Folder {
        Folder { is_durable: false, ..Folder::new(env, root) }
    }

    /// The store in a folder of this one.
    ///
    /// # Errors
    /// If the path is invalid.
    pub fn within(&self, path: &str) -> Result<Folder, Error> {
        check_folder(path)?;
        Ok(Folder { path: join(&self.path, path), ..self.clone() })
    }

    /// Runs blocking work on a file or folder, and says in its errors what was tried.
    async fn run<T: Send + 'static>(
        &self,
        verb: &str,
        name: &str,
        work: impl FnOnce(&Folder, &str) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Error> {
        let (folder, owned) = (self.clone(), name.to_owned());
        self.env.run_blocking(move || work(&folder, &owned)).await.map_err(|error| {
            let path = self.root.join(join(&self.path, name));
            let text = format!("cannot {verb} {}: {error}", path.display());
            match error.kind() {
                ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::FileTooLarge => {
                    Error::Full(text)
                }
                ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => Error::Denied(text),
                ErrorKind::InvalidInput
                | ErrorKind::InvalidFilename
                | ErrorKind::NotADirectory
                | ErrorKind::IsADirectory => Error::Invalid(text),
                _ => Error::Failed(text),
            }
        })
    }

    /// The path of a file or folder, which need not exist.
    fn resolve(&self, name: &str) -> io::Result<PathBuf> {
        let mut path = self.root.clone();
        for part in join(&self.path, name).split_terminator('/') {
            path.push(part);
            if if_present(fs::symlink_metadata(&path))?.is_some_and(|metadata| metadata.is_symlink()) {
                self.follow(&path)?;
            }
        }
        Ok(path)
    }

    /// The target of a link, if it is below the root.
    fn follow(&self, link: &Path) -> io::Result<PathBuf> {
        let root = fs::canonicalize(&self.root)?;
        fs::canonicalize(link).ok().filter(|target| target.starts_with(root)).ok_or_else(|| {
            let why =
                format!("the symbolic link {} does not lead into {}", link.display(), self.root.display());
            io::Error::new(ErrorKind::InvalidInput, why)
        })
    }

    /// Opens a temporary file, and makes the directories above it.
    fn open_temporary(&self, temporary: &Path) -> io::Result<File> {
        self.check_room()?;
        let open = || OpenOptions::new().write(true).create_new(true).mode(0o660).open(temporary);
        let mut opened = open();
        for _ in 0..CREATE_ATTEMPTS {
            // `AlreadyExists`: a directory was there, and is gone again.
            let is_missing = |kind| kind == ErrorKind::NotFound || kind == ErrorKind::AlreadyExists;
            if !opened.as_ref().is_err_and(|error| is_missing(error.kind())) {
                break;
            }
            opened = self.make_directories(temporary.parent().unwrap_or(&self.root)).and_then(|()| open());
        }
        opened
    }

    /// The volume may have the data of a node too, which stops taking writes when it is nearly full.
    fn check_room(&self) -> io::Result<()> {
        // Some network file systems do not tell.
        let Some(volume) = self.root.ancestors().find_map(|path| base::volume::Volume::of(path).ok()) else {
            return Ok(());
        };
        if volume.available_bytes < LEFT_FREE_BYTES.min(volume.total_bytes / 4) {
            let why = format!("only {} MiB are free on its volume", volume.available_bytes >> 20);
            return Err(io::Error::new(ErrorKind::StorageFull, why));
        }
        Ok(())
    }

    fn make_directories(&self, directory: &Path) -> io::Result<()> {
        let new_roots = self.root.ancestors().take_while(|path| !path.exists()).count();
        DirBuilder::new().recursive(true).mode(0o770).create(directory)?;
        self.root.ancestors().skip(1).take(new_roots).try_for_each(|parent| self.sync_directory(parent))
    }

    /// Gives a complete temporary file its name.
    fn publish(&self, file: &File, temporary: &Path, path: &Path) -> io::Result<()> {
        if self.is_durable {
            file.sync_all()?;
        }
        fs::rename(temporary, path)?;
        self.sync_above(path)
    }

    /// Gives a complete temporary file a second name, unless a file has it. A rename would replace that one.
    fn link(&self, file: &File, temporary: &Path, path: &Path) -> io::Result<()> {
        if self.is_durable {
            file.sync_all()?;
        }
        match fs::hard_link(temporary, path) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
            // The call that has made it may not have synced it yet.
            _ => self.sync_above(path),
        }
    }

    fn sync_above(&self, path: &Path) -> io::Result<()> {
        let mut above = path.ancestors().skip(1).take_while(|directory| directory.starts_with(&self.root));
        above.try_for_each(|directory| self.sync_directory(directory))
    }

    fn sync_directory(&self, directory: &Path) -> io::Result<()> {
        if !self.is_durable {
            return Ok(());
        }
        // The parent of a relative path may be empty.
        let directory = if_present(File::open(Path::new(".").join(directory)))?;
        match directory.map_or(Ok(()), |directory| directory.sync_all()) {
            // Some network file systems cannot sync a directory: their server does so at each change.
            Err(error) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => Ok(()),
            synced => synced,
        }
    }

    /// Runs a step of a `put`. If it fails, the temporary file is removed.
    fn or_discard(&self, temporary: &Path, step: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        step().inspect_err(|_| self.discard(temporary))
    }

    fn discard(&self, temporary: &Path) {
        // If this fails, the file counts as abandoned later.
        drop(fs::remove_file(temporary));
        self.prune(temporary);
    }

    /// Removes the directories above a removed file that have become empty, except that of the store.
    fn prune(&self, removed: &Path) {
        let top = self.root.join(&self.path);
        for directory in removed.ancestors().skip(1).take_while(|path| path.starts_with(&top) && *path != top)
        {
            let Ok(entries) = fs::read_dir(directory) else { return };
            // The system refuses to remove a directory into which a `put` has just written.
            if !entries.flatten().all(|entry| self.sweep(&entry)) || fs::remove_dir(directory).is_err() {
                return;
            }
        }
    }

    /// Removes the entry if it is an abandoned temporary file, and says so.
    fn sweep(&self, entry: &fs::DirEntry) -> bool {
        let is_old = |metadata: Metadata| {
            let now = UNIX_EPOCH + Duration::from_nanos(self.env.clock().wall());
            metadata.modified().is_ok_and(|at| now.duration_since(at).is_ok_and(|age| age > ABANDONED_AFTER))
        };
        entry.file_name().to_str().is_some_and(is_temporary)
            && entry.metadata().is_ok_and(is_old)
            && fs::remove_file(entry.path()).is_ok()
    }
}

impl Store for Folder {
    fn put<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            check_name(name)?;
            let id = self.env.rng().next_u128();
            self.run("write", name, move |folder, name| {
                let path = folder.resolve(name)?;
                let temporary = temporary_path(&path, id);
                folder.or_discard(&temporary, || {
                    let mut file = folder.open_temporary(&temporary)?;
                    file.write_all(&bytes)?;
                    folder.publish(&file, &temporary, &path)
                })
            })
            .await
        })
    }

    fn create<'a>(&'a self, name: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<bool, Error>> {
        Box::pin(async move {
            check_name(name)?;
            let id = self.env.rng().next_u128();
            let content = bytes.clone();
            self.run("write", name, move |folder, name| {
                let path = folder.resolve(name)?;
                let temporary = temporary_path(&path, id);
                let linked = folder.open_temporary(&temporary).and_then(|mut file| {
                    file.write_all(&content)?;
                    folder.link(&file, &temporary, &path)
                });
                folder.discard(&temporary);
                linked
            })
            .await?;
            has_content(self, name, &bytes).await
        })
    }

    fn get<'a>(&'a self, name: &'a str, range: Option<Range<u64>>) -> BoxFuture<'a, Result<Bytes, Error>> {
        Box::pin(async move { Ok(self.read_piece(name, range).await?.bytes) })
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<Entry>, Error>> {
        Box::pin(async move { Ok(self.list_page(folder, "", usize::MAX).await?.0) })
    }

    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            check_name(name)?;
            self.run("delete", name, |folder, name| {
                let path = folder.resolve(name)?;
                if !path.is_dir() {
                    if_present(fs::remove_file(&path))?;
                    // Callers rely on the order of deletions, also after a crash.
                    folder.sync_directory(path.parent().unwrap_or(&folder.root))?;
                    folder.prune(&path);
                }
                Ok(())
            })
            .await
        })
    }
}

fn temporary_path(path: &Path, id: u128) -> PathBuf {
    path.with_file_name(format!(".{id:032x}{TEMPORARY_SUFFIX}"))
}

pub(crate) fn is_temporary(file_name: &str) -> bool {
    let id = file_name.strip_prefix('.').and_then(|rest| rest.strip_suffix(TEMPORARY_SUFFIX));
    id.is_some_and(|id| id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// `None` if the error says that there is nothing at the path.
fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        result => result.map(Some),
    }
}

#[cfg(test)]
mod tests;
