//! The runtime of one input.

/// It has one thread and no sockets. Its time stands still unless all tasks wait, so no input takes long by sleeping.
pub fn runtime() -> tokio::runtime::Runtime {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_time().start_paused(true).build().expect("a runtime of one thread needs nothing")
}
