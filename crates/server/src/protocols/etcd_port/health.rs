//! Tells streams and waiting calls to end while this member cannot serve them well. Their clients
//! then resume at another member.
//!
//! | the member | open streams | new streams |
//! |---|---|---|
//! | is behind, or stops | end | end at once |
//! | is draining | end | end within 5 s |
//!
//! A draining member serves new streams for a while, so that a client with no other endpoint keeps
//! its lease.

use std::time::{Duration, Instant};

use replica::{Handle, Unavailable};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use crate::os::upkeep;
use crate::protocols::listener::listen::stopped;

/// How often a draining member ends its streams.
const DRAIN_EVERY: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Notice {
    Healthy,
    /// Sent again for each round of a drain.
    Draining,
    Unavailable(Unavailable),
}

/// The source of the notices.
pub(super) struct HealthNotices(watch::Receiver<Notice>);

impl HealthNotices {
    /// Starts the task that follows the member's health until `stop` is true.
    pub(super) fn start(runtime: &Runtime, handle: Handle, mut stop: watch::Receiver<bool>) -> HealthNotices {
        let (sender, receiver) = watch::channel(Notice::Healthy);
        runtime.spawn(async move {
            tokio::select! {
                () = follow(&handle, &sender) => {}
                () = stopped(&mut stop) => {}
            }
            sender.send_replace(Notice::Unavailable(Unavailable::Stopping));
        });
        HealthNotices(receiver)
    }

    /// Completes when a stream that opens now must end.
    pub(super) fn next(&self) -> impl Future<Output = Unavailable> + use<> {
        let mut notices = self.0.clone();
        let first = *notices.borrow_and_update();
        async move {
            if let Notice::Unavailable(why) = first {
                return why;
            }
            while notices.changed().await.is_ok() {
                match *notices.borrow_and_update() {
                    Notice::Healthy => {}
                    Notice::Draining => break,
                    Notice::Unavailable(why) => return why,
                }
            }
            Unavailable::Stopping
        }
    }
}

async fn follow(handle: &Handle, sender: &watch::Sender<Notice>) {
    let (mut sent, mut sent_at) = (Notice::Healthy, Instant::now());
    loop {
        upkeep::due().await;
        let status = handle.status();
        let notice = match status.trouble {
            Some(why @ (Unavailable::Behind | Unavailable::Unanswered)) => Notice::Unavailable(why),
            _ if status.drains => Notice::Draining,
            _ => Notice::Healthy,
        };
        if notice != sent || (notice == Notice::Draining && sent_at.elapsed() >= DRAIN_EVERY) {
            sender.send_replace(notice);
            (sent, sent_at) = (notice, Instant::now());
        }
    }
}
