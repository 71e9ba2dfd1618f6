//! Files of a backup.
