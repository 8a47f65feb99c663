//! Gives a running session the new endpoints in its access file.

use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use futures_util::future::BoxFuture;

use super::Task;
use crate::Endpoint;
use crate::endpoint_file::{RECENT, file_of};
use crate::followed_file::FollowedFile;

/// How often a session looks at the file.
const INTERVAL: Duration = Duration::from_secs(2);

pub(super) struct EndpointWatch {
    /// The endpoints in the session's options.
    first: Vec<Endpoint>,
    file: Arc<FollowedFile>,
    /// Resolves after the next read.
    next: BoxFuture<'static, ()>,
}

impl EndpointWatch {
    pub(super) fn of(endpoints: Vec<Endpoint>) -> Option<Box<EndpointWatch>> {
        let file = file_of(&endpoints)?.clone();
        Some(Box::new(EndpointWatch { first: endpoints, next: read_after(file.clone(), INTERVAL), file }))
    }

    /// Reads the file now. If the last old member is gone, a short ttl cannot wait for the interval.
    pub(super) fn hurry(&mut self, cx: &Context<'_>) {
        self.next = read_after(self.file.clone(), Duration::ZERO);
        cx.waker().wake_by_ref();
    }
}

fn read_after(file: Arc<FollowedFile>, pause: Duration) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
        file.reload(RECENT.max(pause / 2), INTERVAL).await;
    })
}

impl Task {
    pub(super) fn watch_endpoints(&mut self, cx: &mut Context<'_>) {
        while let Some(watch) = &mut self.endpoint_watch
            && watch.next.as_mut().poll(cx).is_ready()
        {
            watch.next = read_after(watch.file.clone(), INTERVAL);
            let endpoints = Endpoint::latest(&watch.first);
            self.set_endpoints(endpoints, cx);
        }
    }

    fn set_endpoints(&mut self, mut endpoints: Vec<Endpoint>, cx: &mut Context<'_>) {
        // The new list may be wrong, so a working connection stays until another one replaces it.
        if let Some(current) = self.transports.iter().find(|it| Some(it.id) == self.machine.link())
            && !endpoints.contains(&current.endpoint)
        {
            endpoints.push(current.endpoint.clone());
        }
        if endpoints == self.endpoints {
            return;
        }
        let names = endpoints.iter().map(ToString::to_string).collect();
        self.endpoints = endpoints;
        self.now = self.clock.now();
        let mut effects = Vec::new();
        self.machine.set_endpoints(self.now, names, &mut effects);
        for effect in effects {
            self.carry_out(effect, cx);
        }
    }
}
