//! The data directory: locks it, and checks that it belongs to this node.
//!
//! ```text
//!   DIR/LOCK       locked while a process uses the directory
//!   DIR/IDENTITY   format version, cluster id, node id: written at the end of the first start
//!   DIR/DAMAGED    a file of the data engine is damaged
//!   DIR/LOCALITY   the last locality that Kubernetes gave
//!   DIR/RELEASED   the node of a pod has left the cluster: the next start begins with an empty directory
//!   DIR/engine     the engine's files, and the history
//!   DIR/tmp        emptied at each start. A first start refuses files in it
//! ```
//!
//! The engine stores the same identity with the data. A start compares the two ([`DataDir::reconcile`]): it restores a
//! lost or damaged `IDENTITY`, and refuses to start if the two differ. It deletes the engine's files only after
//! [`DataDir::release`].
#![allow(clippy::disallowed_methods)] // Only the binary uses the real file system.

use std::fs::{DirBuilder, File, OpenOptions, Permissions, TryLockError};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, bail};
use base::NodeId;
use base::version::Version;

const TITLE: &str = "holdfast data directory, format ";
const FORMAT: &str = "holdfast data directory, format 1";
/// Follows [`FORMAT`] in its line once the cluster has left the first version.
const VERSION: &str = ", cluster version ";
/// See [`DataDir::release`].
const RELEASED: &str = "RELEASED";

/// A locked data directory.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    recorded: IdentityFile,
    /// The cluster version in `IDENTITY`.
    version: Version,
    _lock: File,
}

/// The state of the file `IDENTITY`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum IdentityFile {
    /// It does not exist.
    Missing,
    /// Its content is not what a node writes.
    Damaged,
    /// It contains this identity.
    Known(Identity),
}

/// The node that the data belong to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster.
    pub cluster: u128,
    /// The node.
    pub node: NodeId,
}

impl DataDir {
    /// Locks the directory, and closes it to other users. Creates it if it does not exist. It may contain entries with
    /// the file names of `guests`: the audit file, and the directory for backups.
    ///
    /// # Errors
    /// If it cannot be created or written, is in use, or contains files of another program.
    pub fn open_beside(path: &Path, guests: &[PathBuf]) -> Result<DataDir> {
        let shown = path.display();
        std::fs::create_dir_all(path)
            .map_err(|e| anyhow!("cannot create data directory {shown}: {}", cause(&e)))?;
        let lock = OpenOptions::new()
            .create(true)
            .truncate(false)
            .write(true)
            .open(path.join("LOCK"))
            .map_err(|e| anyhow!("cannot write to data directory {shown}: {}", cause(&e)))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => bail!(
                "data directory {shown} is in use by another process: stop it, or choose another --data-dir"
            ),
            Err(TryLockError::Error(e)) => bail!("cannot lock data directory {shown}: {}", cause(&e)),
        }
        empty_if_released(path).with_context(|| format!("cannot empty data directory {shown}"))?;
        let (recorded, version) = match std::fs::read(path.join("IDENTITY")) {
            Ok(bytes) => {
                parse(&String::from_utf8_lossy(&bytes)).with_context(|| format!("data directory {shown}"))?
            }
            Err(e) if e.kind() == ErrorKind::NotFound => {
                check_no_foreign_files(path, guests)?;
                (IdentityFile::Missing, Version::INITIAL)
            }
            Err(e) => bail!("cannot read {shown}/IDENTITY: {}", cause(&e)),
        };
        let dir = DataDir { path: path.to_owned(), recorded, version, _lock: lock };
        if !dir.may_need_full_stop() {
            dir.make_private();
        }
        Ok(dir)
    }

    /// Keeps other users out. The root of a volume may belong to another user, as in a pod, so the folder with the
    /// data has its own protection. It and the temporary one are also created that way.
    pub fn make_private(&self) {
        let of_root = restrict_to_owner(&self.path);
        if let (Err(_), Err(error)) = (of_root, restrict_to_owner(&self.engine()))
            && error.kind() != ErrorKind::NotFound
        {
            let path = self.engine();
            tracing::warn!(path = %path.display(), %error, "cannot give the data the mode 0700: make the user of the node their owner");
        }
    }

    #[cfg(test)]
    pub fn open(path: &Path) -> Result<DataDir> {
        DataDir::open_beside(path, &[])
    }

    /// The node that the data belong to, if `IDENTITY` says so.
    pub fn identity(&self) -> Option<Identity> {
        match self.recorded {
            IdentityFile::Known(identity) => Some(identity),
            IdentityFile::Missing | IdentityFile::Damaged => None,
        }
    }

    /// Whether a node has completed its first start here, according to `IDENTITY`. Then the engine's files must exist.
    pub fn was_used(&self) -> bool {
        self.recorded != IdentityFile::Missing
    }

    /// Whether the engine may have a cluster version at which this binary does not run. Then nothing may be written
    /// until all members have the binary (FS1). `IDENTITY` can lag behind the engine.
    pub fn may_need_full_stop(&self) -> bool {
        self.version < Version::OLDEST && self.engine().exists()
    }

    /// Whether the directory contains no data.
    pub fn is_empty(&self) -> bool {
        !self.was_used() && !self.engine().exists()
    }

    /// Compares `IDENTITY` with the identity that the engine stores. Restores the file if it is lost or damaged.
    ///
    /// # Errors
    /// If the two differ, if the file is damaged and the engine has no identity either, or if the file cannot be
    /// written.
    pub fn reconcile(&mut self, engine: Option<Identity>) -> Result<()> {
        let shown = self.path.display();
        match (self.recorded, engine) {
            (IdentityFile::Known(file), Some(engine)) if file != engine => bail!(
                "data directory {shown}: IDENTITY names node {} of cluster {:032x}, but the data belong to node {} of cluster \
                 {:032x}: if the data are right, delete IDENTITY, and the next start will restore it",
                file.node.0,
                file.cluster,
                engine.node.0,
                engine.cluster
            ),
            (IdentityFile::Missing | IdentityFile::Damaged, Some(engine)) => {
                tracing::warn!(
                    path = %shown,
                    node = engine.node.0,
                    "IDENTITY is missing or damaged; restoring it from the engine's files"
                );
                self.identify(engine)
            }
            (IdentityFile::Damaged, None) => bail!(
                "data directory {shown}: IDENTITY is damaged, and the engine's files do not contain the identity of the node: \
                 restore IDENTITY from a backup"
            ),
            (IdentityFile::Known(_) | IdentityFile::Missing, _) => Ok(()),
        }
    }

    /// The directory of the engine's files.
    pub fn engine(&self) -> PathBuf {
        self.path.join("engine")
    }

    /// The folder of the history. It is in that of the engine, because older binaries delete it with the engine there.
    /// Beside it they would take it for the files of another program, once `IDENTITY` is gone.
    pub fn history(&self) -> PathBuf {
        self.engine().join("history")
    }

    /// Deletes the history. A failure is only logged.
    pub fn delete_history(&self) {
        match std::fs::remove_dir_all(self.history()) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                tracing::warn!(%error, "cannot delete the history")
            }
            _ => {}
        }
    }

    /// Empties and returns the directory for temporary files.
    ///
    /// # Errors
    /// If it cannot be emptied.
    pub fn empty_temporary(&self) -> Result<()> {
        let path = self.temporary();
        match std::fs::remove_dir_all(&path) {
            Err(e) if e.kind() != ErrorKind::NotFound => {
                bail!("cannot empty {}: {}", path.display(), cause(&e))
            }
            _ => {}
        }
        let created = DirBuilder::new().recursive(true).mode(0o700).create(&path);
        created.with_context(|| format!("cannot create {}", path.display()))
    }

    /// The directory for temporary files.
    pub fn temporary(&self) -> PathBuf {
        self.path.join("tmp")
    }

    /// Checks the free disk space before a first start.
    ///
    /// # Errors
    /// If fewer bytes are free than a node keeps in reserve.
    pub fn check_free_space(&self, reserve_bytes: u64) -> Result<()> {
        let free_bytes =
            base::volume::Volume::of(&self.path).map_or(u64::MAX, |volume| volume.available_bytes);
        if free_bytes < reserve_bytes {
            bail!(
                "the disk of data directory {} is almost full: {} MiB are free, and a node keeps {} MiB in reserve",
                self.path.display(),
                free_bytes >> 20,
                reserve_bytes >> 20
            );
        }
        Ok(())
    }

    /// Notes in `IDENTITY` that the directory needs a binary of this version. Older binaries then stop with a clear error,
    /// before they open the engine.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn set_version(&mut self, version: Version) -> Result<()> {
        let Some(identity) = self.identity().filter(|_| version != self.version) else { return Ok(()) };
        self.version = version;
        self.identify(identity)
    }

    /// The file that says that the data engine is damaged.
    pub fn damage_note(&self) -> PathBuf {
        self.path.join("DAMAGED")
    }

    /// The file with the last locality that Kubernetes gave.
    pub fn locality_note(&self) -> PathBuf {
        self.path.join("LOCALITY")
    }

    /// Lets the next start delete the data, and begin as a new node. Only for a node that has left its cluster, which
    /// has moved all of its replicas to other nodes.
    pub fn release(&self) {
        let write = || -> std::io::Result<()> {
            File::create(self.path.join(RELEASED))?.sync_all()?;
            File::open(&self.path)?.sync_all()
        };
        if let Err(error) = write() {
            tracing::error!(%error, "cannot mark the data directory as released: delete it before it is used again");
        }
    }

    /// Deletes `IDENTITY` durably, before the identity in the engine changes. [`DataDir::reconcile`] restores it.
    ///
    /// # Errors
    /// If it cannot be deleted.
    pub fn forget_identity(&mut self) -> Result<()> {
        let deleted = std::fs::remove_file(self.path.join("IDENTITY"))
            .and_then(|()| File::open(&self.path)?.sync_all());
        deleted.map_err(|e| anyhow!("cannot delete {}/IDENTITY: {}", self.path.display(), cause(&e)))?;
        self.recorded = IdentityFile::Missing;
        Ok(())
    }

    /// Writes `IDENTITY` durably.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn identify(&mut self, identity: Identity) -> Result<()> {
        let version = if self.version > Version::INITIAL {
            format!("{VERSION}{}", self.version)
        } else {
            String::new()
        };
        let text =
            format!("{FORMAT}{version}\ncluster {:032x}\nnode {}\n", identity.cluster, identity.node.0);
        let write = || -> std::io::Result<()> {
            let partial = self.path.join("IDENTITY.partial");
            let mut file = File::create(&partial)?;
            file.write_all(text.as_bytes())?;
            file.sync_all()?;
            std::fs::rename(&partial, self.path.join("IDENTITY"))?;
            File::open(&self.path)?.sync_all()
        };
        write().map_err(|e| anyhow!("cannot write {}/IDENTITY: {}", self.path.display(), cause(&e)))?;
        self.recorded = IdentityFile::Known(identity);
        Ok(())
    }
}

/// Removes the permissions of the group and of all others.
fn restrict_to_owner(path: &Path) -> std::io::Result<()> {
    let mode = std::fs::metadata(path)?.permissions().mode();
    if mode & 0o077 == 0 {
        Ok(())
    } else {
        std::fs::set_permissions(path, Permissions::from_mode(mode & 0o700))
    }
}

fn cause(e: &std::io::Error) -> String {
    match e.kind() {
        ErrorKind::StorageFull => "the disk is full".to_owned(),
        ErrorKind::ReadOnlyFilesystem => "the file system is read-only".to_owned(),
        ErrorKind::PermissionDenied => "permission denied".to_owned(),
        ErrorKind::NotADirectory | ErrorKind::AlreadyExists => "it is not a directory".to_owned(),
        _ => e.to_string(),
    }
}

/// Deletes the files of a node that has left its cluster. The mark goes last, so the next start finishes after a crash.
fn empty_if_released(path: &Path) -> std::io::Result<()> {
    // A file with content, or a folder, is not the mark of a node.
    match std::fs::metadata(path.join(RELEASED)) {
        Ok(mark) if mark.is_file() && mark.len() == 0 => {}
        Err(e) if e.kind() != ErrorKind::NotFound => return Err(e),
        _ => return Ok(()),
    }
    tracing::info!("the node of this data directory has left its cluster; starting as a new node");
    for name in ["engine", "tmp", "IDENTITY", "DAMAGED", RELEASED] {
        let entry = path.join(name);
        match if entry.is_dir() { std::fs::remove_dir_all(entry) } else { std::fs::remove_file(entry) } {
            Err(e) if e.kind() != ErrorKind::NotFound => return Err(e),
            _ => File::open(path)?.sync_all()?,
        }
    }
    Ok(())
}

/// Checks that a directory without `IDENTITY` contains only files that an interrupted first start may leave.
fn check_no_foreign_files(path: &Path, guests: &[PathBuf]) -> Result<()> {
    const OURS: &[&str] = &[
        "LOCK",
        "IDENTITY.partial",
        "engine",
        "DAMAGED",
        "LOCALITY",
        "lost+found",
        audit_chain::SPOOL_FOLDER,
    ];
    for entry in std::fs::read_dir(path).with_context(|| format!("cannot read {}", path.display()))? {
        let name = entry?.file_name();
        let is_guest = guests.iter().any(|guest| guest.file_name() == Some(&name));
        let is_foreign = match name == "tmp" {
            // A node writes temporary files only after it has created its engines.
            true => !has_engines(path) && holds_data(&path.join(&name)),
            false => !is_guest && !OURS.iter().any(|ours| name == *ours),
        };
        if is_foreign {
            bail!(
                "{} is not a data directory of Holdfast: it contains {}; choose an empty --data-dir",
                path.display(),
                name.to_string_lossy()
            );
        }
    }
    Ok(())
}

fn has_engines(path: &Path) -> bool {
    ["FORMAT", "log/CURRENT"].iter().any(|file| path.join("engine").join(file).exists())
}

/// Whether this is anything but a folder with empty folders, which a node may have left. An unreadable one counts too.
fn holds_data(folder: &Path) -> bool {
    let is_empty = |path: PathBuf| std::fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_none());
    !std::fs::read_dir(folder)
        .is_ok_and(|mut entries| entries.all(|it| it.is_ok_and(|it| is_empty(it.path()))))
}

fn parse(text: &str) -> Result<(IdentityFile, Version)> {
    const DAMAGED: (IdentityFile, Version) = (IdentityFile::Damaged, Version::INITIAL);
    let mut lines = text.lines();
    let version = match lines.next() {
        Some(FORMAT) => Version::INITIAL,
        Some(line) if line.strip_prefix(FORMAT).is_some_and(|rest| rest.starts_with(',')) => {
            match line.split_once(VERSION).and_then(|(_, number)| number.parse().ok()) {
                Some(number) => Version(number),
                None => return Ok(DAMAGED),
            }
        }
        Some(other) if other.starts_with(TITLE) => {
            bail!("IDENTITY was written by another version of Holdfast (`{other}`): start that version")
        }
        _ => return Ok(DAMAGED),
    };
    if version > Version::NEWEST {
        bail!(
            "the cluster has version {version}, and this binary knows versions up to {}: start a newer binary",
            Version::NEWEST
        );
    }
    let cluster =
        lines.next().and_then(|l| l.strip_prefix("cluster ")).and_then(|h| u128::from_str_radix(h, 16).ok());
    let node = lines.next().and_then(|l| l.strip_prefix("node ")).and_then(|n| n.parse().ok());
    Ok(match (cluster, node, lines.next()) {
        (Some(cluster), Some(node), None) => {
            (IdentityFile::Known(Identity { cluster, node: NodeId(node) }), version)
        }
        _ => DAMAGED,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_locked_and_keeps_its_identity() {
        let dir = tempfile::tempdir().unwrap();
        let identity = Identity { cluster: 7, node: NodeId(3) };
        {
            let mut first = DataDir::open(dir.path()).unwrap();
            assert_eq!(first.identity(), None);
            let second = DataDir::open(dir.path()).unwrap_err().to_string();
            assert!(second.contains("in use"), "{second}");
            first.identify(identity).unwrap();
        }
        assert_eq!(DataDir::open(dir.path()).unwrap().identity(), Some(identity));
    }

    #[test]
    fn a_released_directory_is_emptied_once() {
        let dir = tempfile::tempdir().unwrap();
        let used = |node| {
            let mut data_dir = DataDir::open(dir.path()).unwrap();
            assert!(data_dir.is_empty());
            std::fs::create_dir_all(data_dir.engine().join("log")).unwrap();
            data_dir.identify(Identity { cluster: 7, node: NodeId(node) }).unwrap();
            data_dir
        };
        let first = used(4);
        first.release();
        assert!(DataDir::open(dir.path()).is_err() && first.engine().exists(), "not while the node drains");
        drop(first);
        let audit_file = dir.path().join("audit.log");
        std::fs::write(&audit_file, "").unwrap();
        assert!(DataDir::open_beside(dir.path(), std::slice::from_ref(&audit_file)).unwrap().is_empty());
        std::fs::remove_file(audit_file).unwrap();
        drop(used(6));
        let kept = DataDir::open(dir.path()).unwrap();
        assert_eq!(kept.identity(), Some(Identity { cluster: 7, node: NodeId(6) }));
        assert!(kept.engine().exists());
    }

    #[test]
    fn a_first_start_needs_free_disk_space() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::open(dir.path()).unwrap();
        data_dir.check_free_space(0).unwrap();
        assert!(data_dir.check_free_space(u64::MAX).unwrap_err().to_string().contains("almost full"));
    }

    #[test]
    fn foreign_and_newer_directories_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("PG_VERSION"), "15\n").unwrap();
        let foreign = DataDir::open(dir.path()).unwrap_err().to_string();
        assert!(foreign.contains("PG_VERSION"), "{foreign}");
        let newer = tempfile::tempdir().unwrap();
        std::fs::write(newer.path().join("IDENTITY"), "holdfast data directory, format 2\n").unwrap();
        let newer = format!("{:#}", DataDir::open(newer.path()).unwrap_err());
        assert!(newer.contains("another version"), "{newer}");
        let file = dir.path().join("PG_VERSION");
        let not_a_dir = DataDir::open(&file).unwrap_err().to_string();
        assert!(not_a_dir.contains("not a directory"), "{not_a_dir}");
    }

    /// A first start has deleted these.
    #[test]
    fn a_users_files_with_the_names_of_a_node_are_refused_and_kept() {
        for files in [
            &["tmp"][..],
            &["tmp/notes"],
            &["tmp/backup/rows.csv"],
            &["tmp/notes", "engine/drawing"],
            &["RELEASED", "engine/drawing"],
        ] {
            let dir = tempfile::tempdir().unwrap();
            for file in files.iter().map(|file| dir.path().join(file)) {
                std::fs::create_dir_all(file.parent().unwrap()).unwrap();
                std::fs::write(file, "mine").unwrap();
            }
            let refused = DataDir::open(dir.path()).unwrap_err().to_string();
            assert!(refused.contains("is not a data directory"), "{refused}");
            assert!(files.iter().all(|file| dir.path().join(file).exists()), "{files:?}");
        }
    }

    #[test]
    fn what_a_node_leaves_in_tmp_is_accepted() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(dir.path().join("tmp/sql")).unwrap();
        let data_dir = DataDir::open(dir.path()).unwrap();
        std::fs::create_dir(data_dir.engine()).unwrap();
        for file in ["engine/FORMAT", "tmp/sql/1"] {
            std::fs::write(dir.path().join(file), "").unwrap();
        }
        drop(data_dir);
        DataDir::open(dir.path()).unwrap().release();
        assert!(DataDir::open(dir.path()).unwrap().is_empty());
    }

    #[test]
    fn a_directory_of_a_newer_cluster_version_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let identity = Identity { cluster: 7, node: NodeId(3) };
        let title =
            || std::fs::read_to_string(dir.path().join("IDENTITY")).unwrap().lines().next().map(String::from);
        let set = |version| DataDir::open(dir.path()).unwrap().set_version(version).unwrap();
        DataDir::open(dir.path()).unwrap().identify(identity).unwrap();
        set(Version::INITIAL);
        assert_eq!(
            title().unwrap(),
            "holdfast data directory, format 1",
            "the first release reads only this"
        );
        set(Version(5));
        assert_eq!(title().unwrap(), "holdfast data directory, format 1, cluster version 5");
        assert_eq!(DataDir::open(dir.path()).unwrap().identity(), Some(identity));
        set(Version(99));
        let refused = format!("{:#}", DataDir::open(dir.path()).unwrap_err());
        assert!(refused.contains("the cluster has version 99"), "{refused}");
        assert_eq!(parse("holdfast data directory, format 1, cluster ver").unwrap().0, IdentityFile::Damaged);
    }

    #[test]
    fn the_engine_restores_a_lost_or_damaged_identity() {
        let identity = Identity { cluster: 7, node: NodeId(3) };
        let text = {
            let dir = tempfile::tempdir().unwrap();
            DataDir::open(dir.path()).unwrap().identify(identity).unwrap();
            std::fs::read(dir.path().join("IDENTITY")).unwrap()
        };
        let cut = &text[..text.len() / 2];
        for damage in [None, Some(&b""[..]), Some(&[0; 90]), Some(&[0xff; 9]), Some(cut)] {
            let dir = tempfile::tempdir().unwrap();
            if let Some(bytes) = damage {
                std::fs::write(dir.path().join("IDENTITY"), bytes).unwrap();
                let unknown = DataDir::open(dir.path()).unwrap().reconcile(None).unwrap_err().to_string();
                assert!(unknown.contains("from a backup"), "{unknown}");
            }
            let mut data_dir = DataDir::open(dir.path()).unwrap();
            assert_eq!(data_dir.identity(), None);
            data_dir.reconcile(Some(identity)).unwrap();
            assert_eq!(data_dir.identity(), Some(identity));
            assert_eq!(std::fs::read(dir.path().join("IDENTITY")).unwrap(), text);

            let other = Identity { cluster: 8, node: NodeId(3) };
            let mixed = data_dir.reconcile(Some(other)).unwrap_err().to_string();
            assert!(mixed.contains("delete IDENTITY"), "{mixed}");
        }
    }
}
