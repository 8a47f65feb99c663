//! The settings `notify`: where the list of problems is sent.

use std::fmt;
use std::time::Duration;

use axum::http::Uri;

use super::raw::RawSettings;
use super::value::{self, RawValue};

/// The table `notify`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NotifySettings {
    /// The webhook.
    pub url: Option<SecretUrl>,
    /// The URL of an outside monitor, which is called while the cluster serves.
    pub heartbeat_url: Option<SecretUrl>,
    /// The longest delay of a problem.
    pub delay_max: Option<Duration>,
}

/// A URL whose path is a secret. It is shown as its host and port.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretUrl(Uri);

impl NotifySettings {
    pub(super) fn parse(raws: &RawSettings) -> NotifySettings {
        NotifySettings {
            url: raws.get("notify.url", url),
            heartbeat_url: raws.get("notify.heartbeat_url", url),
            delay_max: raws.get("notify.delay_max", value::duration),
        }
    }
}

fn url(raw: &RawValue) -> Result<SecretUrl, String> {
    // A secret from a file often ends with a newline.
    let url = raw.words().and_then(|text| text.trim().parse::<Uri>().ok()).filter(|url| {
        matches!(url.scheme_str(), Some("http" | "https"))
            && url.authority().is_some_and(|host| !host.as_str().contains('@'))
    });
    url.map(SecretUrl)
        .ok_or_else(|| "a URL that starts with https:// or http://, without a user name".to_owned())
}

impl SecretUrl {
    /// The whole URL, for a request. Do not log it.
    pub fn expose(&self) -> Uri {
        self.0.clone()
    }
}

impl fmt::Display for SecretUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.authority().map_or("", |host| host.as_str()))
    }
}

impl fmt::Debug for SecretUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
