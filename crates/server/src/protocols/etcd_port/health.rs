//! Tells streams and waiting calls to end while this member cannot serve them well. Their clients
//! then resume at another member.
//!
//! | the member | open streams | new streams |
//! |---|---|---|
//! | stops | end | end at once |
//! | has a worse [`Contact`] than a stream tolerates | end | end at once |
//! | is draining | end | end within 5 s |
//!
//! A draining member serves new streams for a while, so that a client with no other endpoint keeps
//! its lease.

use std::time::{Duration, Instant};

use etcd::Contact;
use replica::{Handle, Unavailable};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use crate::protocols::listener::listen::stopped;

/// How often a draining member ends its streams.
const DRAIN_EVERY: Duration = Duration::from_secs(5);
/// How long a stalled member must have been out of service for its contact to count as lost. etcd
/// waits for three election timeouts of 1 s.
const LOST_AFTER: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Notice {
    Running(Contact),
    /// Sent again for each round of a drain.
    Draining,
    Stopping,
}

/// The source of the notices.
pub(super) struct HealthNotices(watch::Receiver<Notice>);

impl HealthNotices {
    /// Starts the task that follows the member's health until `stop` is true.
    pub(super) fn start(runtime: &Runtime, handle: Handle, mut stop: watch::Receiver<bool>) -> HealthNotices {
        let (sender, receiver) = watch::channel(Notice::Running(Contact::Normal));
        runtime.spawn(async move {
            tokio::select! {
                () = follow(&handle, &sender) => {}
                () = stopped(&mut stop) => {}
            }
            sender.send_replace(Notice::Stopping);
        });
        HealthNotices(receiver)
    }

    pub(super) fn contact(&self) -> Contact {
        match *self.0.borrow() {
            Notice::Running(contact) => contact,
            Notice::Draining | Notice::Stopping => Contact::Normal,
        }
    }

    /// Completes when the member begins to stop.
    pub(super) fn stopping(&self) -> impl Future<Output = ()> + use<> {
        let mut notices = self.0.clone();
        async move { drop(notices.wait_for(|notice| *notice == Notice::Stopping).await) }
    }

    /// Completes when a stream that opens now must end.
    pub(super) fn next(&self, tolerated: Contact) -> impl Future<Output = Unavailable> + use<> {
        let mut notices = self.0.clone();
        if *notices.borrow_and_update() != Notice::Draining {
            notices.mark_changed();
        }
        async move {
            while notices.changed().await.is_ok() {
                match *notices.borrow_and_update() {
                    Notice::Running(contact) if contact <= tolerated => {}
                    Notice::Running(_) => return Unavailable::Behind,
                    Notice::Draining | Notice::Stopping => break,
                }
            }
            Unavailable::Stopping
        }
    }
}

async fn follow(handle: &Handle, sender: &watch::Sender<Notice>) {
    let (mut sent, mut sent_at) = (Notice::Running(Contact::Normal), Instant::now());
    let mut served_at = Instant::now();
    loop {
        os::upkeep::due().await;
        let status = handle.status();
        if status.serving {
            served_at = Instant::now();
        }
        let notice = match status.trouble {
            Some(Unavailable::Behind | Unavailable::Unanswered) => {
                let is_brief = served_at.elapsed() < LOST_AFTER;
                Notice::Running(if is_brief { Contact::Stalled } else { Contact::Lost })
            }
            _ if status.drains => Notice::Draining,
            _ => Notice::Running(Contact::Normal),
        };
        if notice != sent || (notice == Notice::Draining && sent_at.elapsed() >= DRAIN_EVERY) {
            sender.send_replace(notice);
            (sent, sent_at) = (notice, Instant::now());
        }
    }
}
