//! Planted bugs of backup files, which [`base::planted`] explains.

base::planted_bugs! {
    /// Against B7: a manifest names a file whose upload has not succeeded.
    ManifestBeforeFiles,
}
