//! `tenure whoami`: shows the identity that a member derives from the credential.

use api::wire::CallerIdentity;
use clap::Args;
use command::connect::{AdminArgs, runtime};
use command::exit::{Exit, Failure};
use command::output::{cell, print};

const TITLES: &[&str] = &["PRINCIPAL", "ROLE", "NAMESPACE", "LEASES", "AUTHENTICATION"];

/// Show the name and the role of your credential.
///
/// Columns: PRINCIPAL; ROLE; NAMESPACE and LEASES (to which the role is restricted, or -);
/// AUTHENTICATION (token, jwt, certificate or disabled). Piped output is tab-separated, without a header.
#[derive(Debug, Args)]
pub(crate) struct Whoami {
    #[command(flatten)]
    admin: AdminArgs,
}

pub(crate) fn whoami(args: &Whoami) -> Result<Exit, Failure> {
    let body = runtime()?.block_on(args.admin.cluster.download("/v1/whoami"))?;
    let caller: CallerIdentity = serde_json::from_slice(&body).map_err(|error| {
        Failure::unavailable(format!("the response is not an identity ({error}); check --endpoints"))
    })?;
    let leases = caller.leases.as_ref().map(|leases| leases.join(",")).or_else(|| caller.lease.clone());
    let row = vec![
        caller.principal.clone(),
        caller.role.clone(),
        cell(caller.namespace.as_ref()),
        cell(leases),
        caller.authentication.clone(),
    ];
    print(args.admin.json.format(), TITLES, &[row], &caller)?;
    Ok(Exit::Done)
}
