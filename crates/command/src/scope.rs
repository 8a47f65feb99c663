//! Keeps a command that can reach several namespaces within the one that its user has selected.

use clap::Args;
use tenure_client::normalized;

use crate::exit::{Failure, quoted};
use crate::{access_file, parse};

/// The flags `--namespace` and `--all-namespaces`.
#[derive(Debug, Args)]
pub struct Scope {
    /// Refuse to act outside this namespace [default: TENURE_NAMESPACE, or the access file's
    /// namespace, or no limit].
    #[arg(short, long, value_parser = parse::namespace())]
    pub namespace: Option<String>,
    /// Act in any namespace, although TENURE_NAMESPACE or the access file selects one.
    #[arg(long, conflicts_with = "namespace")]
    pub all_namespaces: bool,
}

/// A namespace that the user has selected.
pub struct Limit {
    /// Its name.
    pub namespace: String,
    /// The flag or variable that names it.
    pub(crate) setting: &'static str,
}

impl Scope {
    /// `None` if the command may act in all namespaces.
    pub fn limit(&self) -> Option<Limit> {
        match &self.namespace {
            Some(namespace) => Some(Limit { namespace: namespace.clone(), setting: "--namespace" }),
            None if self.all_namespaces => None,
            None => Limit::of_environment(),
        }
    }
}

impl Limit {
    /// The namespace in `TENURE_NAMESPACE`, or else in the access file.
    pub fn of_environment() -> Option<Limit> {
        if let Some(value) = std::env::var_os("TENURE_NAMESPACE") {
            let namespace = value.to_string_lossy().into_owned();
            return Some(Limit { namespace, setting: "TENURE_NAMESPACE" });
        }
        let namespace = access_file::get()?.file.namespace.clone()?;
        Some(Limit { namespace, setting: input::access::VARIABLE })
    }

    /// Fails if `subject` belongs to another namespace, or to all (`None`).
    pub fn check(&self, subject: &str, namespace: Option<&str>, remedy: &str) -> Result<(), Failure> {
        let reach = match namespace {
            Some(namespace) if normalized(namespace) == normalized(&self.namespace) => return Ok(()),
            Some(namespace) => format!("the namespace {}", quoted(namespace)),
            None => "all namespaces".to_owned(),
        };
        Err(Failure::usage(format!(
            "{subject} is for {reach}, but {} selects {}. Nothing was done; {remedy}",
            self.setting,
            quoted(&self.namespace)
        )))
    }
}
