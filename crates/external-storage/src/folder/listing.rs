//! Lists the files of a [`Folder`] in pages. A page reads only the directories that it has files of.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::{Folder, if_present, is_temporary};
use crate::{Entry, Error, check_folder, check_name};

impl Folder {
    /// As [`crate::Store::list`], but only names above `after`, and about `bytes_max` bytes of them. The flag says whether
    /// more may follow.
    ///
    /// # Errors
    /// If the folder cannot be read.
    pub async fn list_page(
        &self,
        folder: &str,
        after: &str,
        bytes_max: usize,
    ) -> Result<(Vec<Entry>, bool), Error> {
        check_folder(folder)?;
        let mut page =
            Page { after: after.to_owned(), room: bytes_max, entries: Vec::new(), links: Vec::new() };
        self.run("list", folder, move |store, folder| {
            let prefix = if folder.is_empty() { String::new() } else { format!("{folder}/") };
            page.add_directory(store, &store.resolve(folder)?, &prefix)?;
            Ok((page.entries, page.room == 0))
        })
        .await
    }
}

struct Page {
    after: String,
    /// The bytes that are left for names.
    room: usize,
    entries: Vec<Entry>,
    /// The targets of the links on the way to the present directory.
    links: Vec<PathBuf>,
}

impl Page {
    fn add_directory(&mut self, store: &Folder, directory: &Path, prefix: &str) -> io::Result<()> {
        let Some(entries) = if_present(fs::read_dir(directory))? else { return Ok(()) };
        // The name of a directory ends with `/`, so that it sorts as the names below it do.
        let mut children = Vec::new();
        for entry in entries {
            let Some(entry) = if_present(entry)? else { break };
            let (Ok(file_name), Some(kind)) =
                (entry.file_name().into_string(), if_present(entry.file_type())?)
            else {
                continue;
            };
            if is_temporary(&file_name) && store.sweep(&entry) {
                store.prune(&entry.path());
            }
            // Only root may read `lost+found`, which the top of a volume has.
            if check_name(&file_name).is_err() || file_name == "lost+found" {
                continue;
            }
            let target = if kind.is_symlink() { Some(store.follow(&entry.path())?) } else { None };
            let is_directory = target.as_ref().map_or(kind.is_dir(), |target| target.is_dir());
            let name = format!("{prefix}{file_name}{}", if is_directory { "/" } else { "" });
            if name > self.after || is_directory && self.after.starts_with(&name) {
                children.push((name, entry.path(), target));
            }
        }
        children.sort_unstable();
        for (name, path, target) in children {
            if self.room == 0 {
                break;
            }
            if !name.ends_with('/') {
                if let Some(metadata) = if_present(fs::metadata(&path))?.filter(fs::Metadata::is_file) {
                    self.room = self.room.saturating_sub(name.len() + size_of::<u64>());
                    self.entries.push(Entry { name, bytes: metadata.len() });
                }
            } else if target.as_ref().is_none_or(|target| !self.links.contains(target)) {
                let depth = self.links.len();
                self.links.extend(target);
                self.add_directory(store, &path, &name)?;
                self.links.truncate(depth);
            }
        }
        Ok(())
    }
}
