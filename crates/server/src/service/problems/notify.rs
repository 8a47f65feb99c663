//! Calls the webhook and the heartbeat's URL. The leader chooses a member that has the URL, so the
//! setting works on any member, and each message is usually sent once.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::{Duration, Instant};

use auth::https;
use axum::http::{Method, Request, header};
use lease::{ProblemChange, ProblemId, ProblemRecord, Problems, Token};
use member::config::SecretUrl;
use serde::{Deserialize, Serialize};

use crate::problems::message::{Message, OUTPUTS_MAX};
use crate::service::calendars::lock;
use crate::service::peer_query::Target;
use crate::service::{Service, parse};

/// The least time between two messages. Changes in between share the next.
const MESSAGE_PAUSE: Duration = Duration::from_secs(30);
/// Slack accepts one message a second.
const MESSAGE_PAUSE_MIN: Duration = Duration::from_secs(1);
/// With the leader's rounds, this gives a call in each minute.
const HEARTBEAT_PAUSE: Duration = Duration::from_secs(50);

type News = Vec<(ProblemId, ProblemRecord)>;

/// A URL that one member has.
#[derive(Serialize, Deserialize)]
pub(in crate::service) struct Route {
    pub(in crate::service) member: u64,
    target: Target,
    /// A member that does not serve can store no receipt.
    serves: bool,
    /// The time since its last call, if that has failed.
    failed_ago: Option<Duration>,
}

/// The members that should call the target, the best first. If all fail, they take turns. A heartbeat
/// may be repeated, so each member that has failed tries that again.
pub(in crate::service) fn callers_of(routes: &[Route], target: Target) -> Vec<u64> {
    let mut routes: Vec<_> = routes.iter().filter(|it| it.target == target).collect();
    routes.sort_by_key(|it| (!it.serves, it.failed_ago.map(Reverse), it.member));
    let retries = routes.iter().skip(1).filter(|it| target == Target::Heartbeat && it.failed_ago.is_some());
    routes.first().into_iter().chain(retries).map(|it| it.member).collect()
}

fn news_of(problems: &Problems) -> News {
    let news = problems.records().iter().filter(|(_, record)| record.is_news());
    news.map(|(id, record)| (id.clone(), record.clone())).collect()
}

fn receipts(news: &News) -> Vec<(ProblemId, ProblemChange)> {
    news.iter().map(|(id, record)| (id.clone(), ProblemChange::Notified(record.phase))).collect()
}

impl Service {
    pub(in crate::service) fn url_of(&self, target: Target) -> Option<SecretUrl> {
        let settings = self.problems.settings.borrow();
        match target {
            Target::Webhook => settings.url.clone(),
            Target::Heartbeat => settings.heartbeat_url.clone(),
        }
    }

    /// Makes [`Service::keep_calling`] call the URL, unless it has done so lately.
    pub(crate) fn request_call(&self, target: Target) {
        self.problems.destination(target).is_due.notify_waiters();
    }

    /// The URLs that this member has.
    pub(in crate::service) fn routes(&self) -> Vec<Route> {
        let targets =
            [Target::Webhook, Target::Heartbeat].into_iter().filter(|it| self.url_of(*it).is_some());
        let route = |target| {
            let failed_ago =
                lock(&self.problems.destination(target).error).as_ref().map(|(at, _)| at.elapsed());
            Route { member: self.welcome.member, target, serves: self.status().serving, failed_ago }
        };
        targets.map(route).collect()
    }

    /// Why this member's last call of a URL has failed. For the webhook, that no longer matters once
    /// another member has delivered the news.
    pub(in crate::service) fn call_error(&self) -> Option<String> {
        let has_news = || self.known_problems().records().values().any(ProblemRecord::is_news);
        let mut routes = self.routes().into_iter().filter(|it| it.target != Target::Webhook || has_news());
        routes.find_map(|it| Some(lock(&self.problems.destination(it.target).error).clone()?.1))
    }

    /// Runs until the member stops.
    pub(crate) async fn keep_calling(self: Arc<Self>, target: Target) {
        loop {
            self.problems.destination(target).is_due.notified().await;
            let Some(url) = self.url_of(target) else { continue };
            let pause = match target {
                Target::Webhook if self.deliver(&url).await => {
                    self.problems.limited(MESSAGE_PAUSE).max(MESSAGE_PAUSE_MIN)
                }
                Target::Webhook => continue,
                Target::Heartbeat => {
                    self.call(target, &url, None).await;
                    HEARTBEAT_PAUSE
                }
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// Sends one message with all news. Returns false if there are none.
    async fn deliver(&self, url: &SecretUrl) -> bool {
        let unstored = news_of(&lock(&self.problems.unstored));
        // Without a leader, no receipt could be stored, and the same news would be sent again and again.
        let stored = self.table_problems().filter(|_| self.status().serving);
        let stored = stored.map(|problems| news_of(&problems)).unwrap_or_default();
        if unstored.is_empty() && stored.is_empty() {
            return false;
        }
        let mut message = Message::new(self.welcome.cluster.clone(), &[&unstored[..], &stored].concat());
        let jobs =
            message.changes.iter_mut().filter(|it| it.event == "started" && it.problem.subject == "job");
        for change in jobs.take(OUTPUTS_MAX) {
            let (namespace, name) = (change.problem.namespace.as_deref(), change.problem.name.as_deref());
            if let Ok(job) = parse::key(namespace.unwrap_or_default(), name.unwrap_or_default()) {
                let state = self.job_state(&job, None);
                // An output from before a success says nothing about this problem.
                let unresolved = state.job.recent().iter().take_while(|it| !it.has_succeeded());
                let tokens: Vec<_> = unresolved.map(|it| it.token).collect();
                let shared = self.find_output(&job).await.filter(|(output, is_shared)| {
                    *is_shared && tokens.contains(&Token::from_u64(output.token))
                });
                change.output = shared.map(|(output, _)| output.text);
            }
        }
        if self.call(Target::Webhook, url, Some(message.body())).await {
            lock(&self.problems.unstored).apply(&receipts(&unstored));
            // After a failure, these are sent again.
            drop(self.change_problems(&receipts(&stored)).await);
        }
        true
    }

    /// Returns whether the call has succeeded. No error has the URL's path, which is its secret.
    async fn call(&self, target: Target, url: &SecretUrl, body: Option<String>) -> bool {
        let head = match body {
            Some(_) => {
                Request::builder().method(Method::POST).header(header::CONTENT_TYPE, "application/json")
            }
            None => Request::builder(),
        };
        let failure = match https::send(url.expose(), head, body.unwrap_or_default()).await {
            Ok(status) if status.is_success() => None,
            Ok(status) => Some(format!("HTTP {status}")),
            Err(error) => Some(error.to_string()),
        };
        let setting = if target == Target::Webhook { "notify.url" } else { "notify.heartbeat_url" };
        let error = failure.map(|why| format!("the call of {setting} at {url} has failed: {why}"));
        let latest = error.clone().map(|error| (Instant::now(), error));
        let previous = std::mem::replace(&mut *lock(&self.problems.destination(target).error), latest);
        if let Some(error) = error.as_ref().filter(|_| previous.map(|(_, error)| error) != error) {
            tracing::warn!("{error}; it will be repeated");
        }
        error.is_none()
    }
}
