//! Passes a command's cluster, namespace and credentials to a child, which cannot see its flags.

use command::access_file::{self, Access};
use command::connect::ClusterArgs;
use command::credentials::CREDENTIAL;
use input::access::VARIABLE as ACCESS_FILE;
use tenure_client::OVERRIDES;

/// A variable to set, or to remove if the value is `None`.
pub(crate) type Variable = (&'static str, Option<String>);

pub(crate) fn of(cluster: &ClusterArgs, namespace: &str) -> Vec<Variable> {
    let access = access_file::get();
    // Without the variable, the child follows the access file, or can use a file of its own.
    let follows_file = access.is_some_and(|access| !access.endpoints.is_empty());
    let mut variables = vec![
        ("TENURE_ENDPOINTS", (!follows_file).then(|| cluster.endpoints())),
        ("TENURE_NAMESPACE", Some(namespace.to_owned())),
    ];
    // Paths that are not UTF-8 are skipped; the child inherits those variables unchanged.
    let paths = cluster.credentials.environment();
    variables.extend(paths.filter_map(|(name, path)| Some((name, Some(path.to_str()?.to_owned())))));
    variables.push((OVERRIDES, access.and_then(|access| overrides(access, &variables))));
    // This comes last, so that the list of overrides has no secret.
    variables.push((CREDENTIAL, cluster.credentials.credential()));
    variables
}

/// Lists the variables that the child must accept beside the file, if there are any.
fn overrides(access: &Access, variables: &[Variable]) -> Option<String> {
    let set = variables.iter().filter_map(|(name, value)| Some((*name, value.as_ref()?)));
    let adds_to_file = |(name, value): (&str, &String)| match name {
        ACCESS_FILE => false,
        "TENURE_NAMESPACE" => access.file.namespace.as_ref().is_some_and(|own| own != value),
        _ => true,
    };
    let lines: Vec<_> = set.clone().map(|(name, value)| format!("{name}={value}")).collect();
    set.into_iter().any(adds_to_file).then(|| lines.join("\n"))
}
