//! Explains an empty result. Its usual cause is the wrong namespace.

use std::time::Duration;

use api::wire::{CallerIdentity, NamespacesInUse};

use crate::connect::NamespaceArgs;
use crate::exit::quoted;
use crate::output::say;

/// The hint must not delay the command much.
const TIMEOUT: Duration = Duration::from_secs(1);
const SHOWN_MAX: usize = 8;

/// Names the namespace on stderr, and the others in use that the caller may see.
pub(crate) async fn explain(what: &str, cluster: &NamespaceArgs) {
    let names = tokio::time::timeout(TIMEOUT, visible(cluster)).await.ok().flatten().unwrap_or_default();
    let mut others: Vec<_> =
        names.iter().filter(|name| **name != cluster.namespace).map(|name| quoted(name)).collect();
    if others.len() > SHOWN_MAX {
        let rest = others.split_off(SHOWN_MAX).len();
        others.push(format!("and {rest} more"));
    }
    let hint = if others.is_empty() {
        String::new()
    } else {
        format!("; --namespace selects another: {}", others.join(", "))
    };
    say(format!("found no {what} in namespace {}{hint}", quoted(&cluster.namespace)));
}

async fn visible(cluster: &NamespaceArgs) -> Option<Vec<String>> {
    // A caller with one namespace may be denied the usage, and a denial is audited.
    let caller: CallerIdentity = serde_json::from_slice(&cluster.download("/v1/whoami").await.ok()?).ok()?;
    if let Some(only) = caller.namespace {
        return Some(vec![only]);
    }
    let usage: NamespacesInUse = serde_json::from_slice(&cluster.download("/v1/usage").await.ok()?).ok()?;
    Some(usage.namespaces.into_iter().map(|it| it.namespace).collect())
}
