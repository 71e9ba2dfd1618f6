//! LISTEN and UNLISTEN, which take effect when their transaction commits.
//!
//! The session gets the notifications of a channel from its LISTEN on, so that it misses none, not even those of the same
//! transaction. They are delivered only between transactions. So those that it must not get can be dropped at the end.

use crate::session::Session;

impl Session {
    pub(in crate::session) fn listen(&self, name: &str) {
        let shared = &self.shared;
        self.node.channels.listen(shared.channel(name), shared.pid, &shared.notifications.mailbox);
        shared.notifications.listening.lock().added.push(name.to_owned());
        self.change_channels(|channels| {
            if !channels.iter().any(|channel| channel == name) {
                channels.push(name.to_owned());
            }
        });
    }

    /// `None` means all channels.
    pub(in crate::session) fn unlisten(&self, name: Option<&str>) {
        self.change_channels(|channels| channels.retain(|channel| name.is_some_and(|name| channel != name)));
    }

    fn change_channels(&self, change: impl FnOnce(&mut Vec<String>)) {
        if let Some(frame) = &mut *self.shared.frame.lock() {
            change(
                frame
                    .channels
                    .get_or_insert_with(|| self.shared.notifications.listening.lock().committed.clone()),
            );
        }
    }

    /// At the end of a transaction: applies its changes, or takes them back.
    pub(in crate::session) fn end_listening(&self, committed: bool) {
        let shared = &self.shared;
        if shared.notifications.listening.if_used().is_none() {
            return;
        }
        let changed =
            shared.frame.lock().as_mut().and_then(|frame| frame.channels.take()).filter(|_| committed);
        let mut listening = shared.notifications.listening.lock();
        let mut before = std::mem::take(&mut listening.added);
        if let Some(channels) = changed {
            before.append(&mut std::mem::replace(&mut listening.committed, channels));
        }
        before.retain(|name| !listening.committed.contains(name));
        for name in &before {
            self.node.channels.unlisten(&shared.channel(name), shared.pid);
        }
        if !before.is_empty() {
            shared.notifications.mailbox.keep(&listening.committed);
        }
    }
}
