//! [`FolderCall`]: what a node asks of the `--external-io-dir` of another one. Each call may be repeated.

use std::convert::identity;
use std::ops::Range;

use base::version::Version;
use bytes::Bytes;
use external_storage::folder::{Piece, Upload};
use external_storage::{Entry, Error, Folder, Store as _};

use crate::peers::ask::calls;

base::threshold! {
    /// The largest part of a file, or of a list of files, in one message between nodes.
    pub(super) PIECE_BYTES: usize = 256 << 10, Bytes "backup.remote_piece_bytes", drawn (2 << 10)..=(16 << 10);
}

calls! {
    /// A call to one folder.
    pub enum FolderCall, sent as FolderCall = identity, answered with (store: &Folder);

    /// Writes a file that fits into one message.
    Put put(name: String, bytes: Bytes) -> Result<(), Error> => store.put(&name, bytes).await;
    /// Writes a piece at an offset.
    WritePiece write_piece(upload: Upload, offset: u64, bytes: Bytes) -> Result<(), Error>
        => store.write_piece(upload, offset, bytes).await;
    /// Checks the pieces, and makes them the file.
    FinishUpload finish_upload(upload: Upload) -> Result<(), Error> => store.finish_upload(upload).await;
    /// Removes the pieces.
    CancelUpload cancel_upload(upload: Upload) -> Result<(), Error> => store.cancel_upload(upload).await;
    /// The start of this part of a file.
    ReadPiece read_piece(name: String, part: Range<u64>) -> Result<Piece, Error>
        => {
            let end = part.end.min(part.start.saturating_add(PIECE_BYTES.get() as u64));
            store.read_piece(&name, Some(part.start..end)).await
        };
    /// The page of a list that follows the name `after`, and whether more may follow.
    List list { folder: String, after: String } -> Result<(Vec<Entry>, bool), Error>
        => store.list_page(&folder, &after, PIECE_BYTES.get()).await;
    /// Deletes a file.
    Delete delete(name: String) -> Result<(), Error> => store.delete(&name).await;
    /// Writes a small file, unless it exists.
    Create create(name: String, bytes: Bytes) -> Result<bool, Error> [since Version::RELEASE_0_6]
        => store.create(&name, bytes).await;
}

impl FolderCall {
    /// Whether the call or its answer may be large.
    pub(super) fn has_piece(&self) -> bool {
        !matches!(self, FolderCall::FinishUpload(_) | FolderCall::CancelUpload(_) | FolderCall::Delete(_))
    }
}
