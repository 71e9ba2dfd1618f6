//! COPY … FROM a file below `--external-io-dir`.

use std::path::Path;

use base::version::Version;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::error::denied;
use exec_state::observation::copy_progress::CopyKind;
use external_storage::Folder;
use sql::statement::Copy;

use crate::session::Session;

/// The file is read in pieces of this size.
const PIECE_BYTES: u64 = 1 << 20;

impl Session {
    /// Inserts the lines of a file. Returns the number of rows. The user is a superuser.
    pub(crate) async fn copy_from_file(&mut self, copy: Box<Copy>, path: &str) -> Result<u64> {
        let (_, node) = self.parts()?;
        // Older nodes do not know this kind of progress.
        node.require_version(Version::RELEASE_0_6, "COPY from a file")?;
        let Some(root) = &node.config.external_io_dir else {
            let message = "COPY from a file needs --external-io-dir at this node";
            return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .detail("The keys, certificates, secrets, rules, configuration and audit log of the node must be outside of it.")
                .hint("Use STDIN, or psql's \\copy command."));
        };
        let name = name_below(root, path)?;
        let folder = Folder::new(node.env.clone(), root.clone());
        let failed = |error| unreadable(path, error);
        let mut piece = folder.read_piece(name, Some(0..PIECE_BYTES)).await.map_err(failed)?;
        let (version, mut offset) = (piece.version, 0);
        let mut copy = self.begin_copy(copy, CopyKind::FromFile, false)?;
        // The last piece is empty, so the version is also compared after all data.
        while !piece.bytes.is_empty() {
            offset += piece.bytes.len() as u64;
            copy = Box::pin(self.feed_copy(copy, Some(piece.bytes))).await?;
            piece = folder.read_piece(name, Some(offset..offset + PIECE_BYTES)).await.map_err(failed)?;
            if piece.version != version {
                let message = format!("file \"{path}\" has changed while it was read");
                return Err(Error::new(sqlstate::OBJECT_IN_USE, message));
            }
        }
        Ok(Box::pin(self.feed_copy(copy, None)).await?.rows)
    }
}

/// The name of a file in the directory. [`Folder`] refuses `..`, and links that lead out of it.
fn name_below<'p>(root: &Path, path: &'p str) -> Result<&'p str> {
    if Path::new(path).is_relative() {
        return Ok(path);
    }
    Path::new(path).strip_prefix(root).ok().and_then(Path::to_str).ok_or_else(|| {
        denied(format!("file \"{path}\" is not below --external-io-dir"))
            .hint(format!("COPY reads only the files below {}.", root.display()))
    })
}

fn unreadable(path: &str, error: external_storage::Error) -> Error {
    use external_storage::Error as Cause;
    let (code, why) = match error {
        Cause::NotFound(_) => (sqlstate::UNDEFINED_FILE, "No such file or directory".to_owned()),
        Cause::Denied(why) | Cause::Invalid(why) => (sqlstate::INSUFFICIENT_PRIVILEGE, why),
        Cause::Full(why) | Cause::Failed(why) | Cause::NodeDown(_, why) => (sqlstate::IO_ERROR, why),
    };
    Error::new(code, format!("could not open file \"{path}\" for reading: {why}"))
}
