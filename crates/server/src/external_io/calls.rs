//! [`FolderCall`]: what a node asks of the `--external-io-dir` of another one. Each call may be repeated.

use std::ops::Range;

use bytes::Bytes;
use external_storage::folder::Upload;
use external_storage::{Error, Folder, Store as _};
use proto::wire::message::encode;
use serde::{Deserialize, Serialize};

base::threshold! {
    /// The largest part of a file, or of a list of files, in one message between nodes.
    pub(super) PIECE_BYTES: usize = 256 << 10, Bytes "backup.remote_piece_bytes", drawn (2 << 10)..=(16 << 10);
}

/// Each answer is a `Result` with an [`Error`], and with the type at the start of the comment.
#[derive(Serialize, Deserialize)]
pub enum FolderCall {
    /// `()`: writes a file that fits into one message.
    Put(String, Bytes),
    /// `()`: writes a piece at an offset.
    WritePiece(Upload, u64, Bytes),
    /// `()`: checks the pieces, and makes them the file.
    FinishUpload(Upload),
    /// `()`: removes the pieces.
    CancelUpload(Upload),
    /// `Piece`: the start of this part of a file.
    ReadPiece(String, Range<u64>),
    /// `(Vec<Entry>, bool)`: a page of a list, and whether more may follow.
    List {
        /// The folder.
        folder: String,
        /// The last name of the page before.
        after: String,
    },
    /// `()`: deletes a file.
    Delete(String),
}

impl FolderCall {
    /// Whether the call or its answer may be large.
    pub(super) fn has_piece(&self) -> bool {
        !matches!(self, FolderCall::FinishUpload(_) | FolderCall::CancelUpload(_) | FolderCall::Delete(_))
    }

    pub(super) async fn answer(self, store: Result<Folder, Error>) -> Vec<u8> {
        let store = match store {
            Ok(store) => store,
            // The encoding of an error does not depend on the other type.
            Err(error) => return encode(&Err::<(), _>(error)),
        };
        match self {
            FolderCall::Put(name, bytes) => encode(&store.put(&name, bytes).await),
            FolderCall::WritePiece(upload, offset, bytes) => {
                encode(&store.write_piece(upload, offset, bytes).await)
            }
            FolderCall::FinishUpload(upload) => encode(&store.finish_upload(upload).await),
            FolderCall::CancelUpload(upload) => encode(&store.cancel_upload(upload).await),
            FolderCall::ReadPiece(name, Range { start, end }) => {
                let end = end.min(start.saturating_add(PIECE_BYTES.get() as u64));
                encode(&store.read_piece(&name, Some(start..end)).await)
            }
            FolderCall::List { folder, after } => {
                encode(&store.list_page(&folder, &after, PIECE_BYTES.get()).await)
            }
            FolderCall::Delete(name) => encode(&store.delete(&name).await),
        }
    }
}
