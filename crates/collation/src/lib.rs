//! Compares text by the rules of a language.
