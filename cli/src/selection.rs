//! The flags that select names for `list`, `count`, `queue` and `jobs`.

use clap::Args;

use crate::connect::NamespaceArgs;
use crate::exit::Failure;
use crate::parse;
use crate::usage::is_given;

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
