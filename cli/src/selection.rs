//! The flags that select names for `list`, `count`, `queue` and `jobs`, and the hint if they select
//! none.

use std::time::Duration;

use api::wire::{CallerIdentity, NamespacesInUse};
use clap::Args;
use command::connect::NamespaceArgs;
use command::exit::{Failure, quoted};
use command::output::say;
use command::parse;
use command::usage::is_given;

/// The flags `--prefix` and `--all-namespaces`.
#[derive(Debug, Args)]
pub(crate) struct Selection {
    /// Only names with this prefix.
    #[arg(long, value_parser = parse::any_text())]
    pub(crate) prefix: Option<String>,
    /// Include all namespaces.
    #[arg(long)]
    all_namespaces: bool,
}

impl Selection {
    /// The namespace to read, or `None` for all.
    ///
    /// # Errors
    /// `--all-namespaces` was given together with `--namespace`. TENURE_NAMESPACE is only a
    /// default, so it does not conflict.
    pub(crate) fn namespace(&self, cluster: &NamespaceArgs) -> Result<Option<String>, Failure> {
        if self.all_namespaces && is_given("--namespace") {
            return Err(Failure::usage("--all-namespaces cannot be used with --namespace; give one of them"));
        }
        Ok((!self.all_namespaces).then(|| cluster.namespace.clone()))
    }

    /// Puts NAMESPACE before the titles, if all namespaces are selected.
    pub(crate) fn titles<'a>(&self, titles: &[&'a str]) -> Vec<&'a str> {
        self.all_namespaces.then_some("NAMESPACE").into_iter().chain(titles.iter().copied()).collect()
    }

    /// Puts the namespace before the cells, if all namespaces are selected.
    pub(crate) fn row(&self, namespace: &str, cells: Vec<String>) -> Vec<String> {
        self.all_namespaces.then(|| namespace.to_owned()).into_iter().chain(cells).collect()
    }
}

/// The hint must not delay the command much.
const TIMEOUT: Duration = Duration::from_secs(1);
const SHOWN_MAX: usize = 8;

/// Names the namespace on stderr, and the others in use that the caller may see.
pub(crate) async fn explain_nothing_found(what: &str, cluster: &NamespaceArgs) {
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

#[cfg(test)]
mod tests {
    use super::Selection;

    #[test]
    fn all_namespaces_adds_a_first_column() {
        let all = Selection { prefix: None, all_namespaces: true };
        assert_eq!(all.titles(&["NAME"]), ["NAMESPACE", "NAME"]);
        assert_eq!(all.row("default", vec!["db".into()]), ["default", "db"]);
    }
}
