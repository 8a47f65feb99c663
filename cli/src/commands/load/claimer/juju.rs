//! The endpoints and login for `--target juju`.
//!
//! The flags and defaults match Juju's own load tool: port 17070, with TLS. `--no-tls`, or an endpoint
//! without `https://`, disables TLS. Without `--ca`, no certificate is verified, so the login may
//! then have no secret, except a `--password` that stays on this machine.

use api::rules::Quoted;
use command::credentials::is_loopback;
use command::exit::Failure;
use juju::agent::{CLAIM_SECONDS, Login};
use juju::is_model_uuid;
use loadtest::workload;
use tenure_client::{Endpoint, TlsFiles};

use super::{Claimer, at_port, parse_hosts};

/// The API port of Juju controllers.
const PORT: u16 = 17_070;
const HOSTS_DEFAULT: &str = "localhost";

/// The endpoints, the CA to verify them with, and the login.
type JujuTarget = (Vec<Endpoint>, Option<workload::Trust>, Login);

pub(super) fn resolve(args: &Claimer) -> Result<JujuTarget, Failure> {
    check_claim_time(args)?;
    let endpoints = endpoints(args)?;
    let login = login(args, &endpoints)?;
    let is_tls = !args.embedded && endpoints.iter().any(Endpoint::is_tls);
    let ca = args.credentials.ca().filter(|_| is_tls);
    if !args.embedded && !login.password.is_empty() {
        endpoints.iter().try_for_each(|endpoint| check_recipient(args, endpoint))?;
    }
    if let Some(ca) = ca {
        // Load the file now, so that a bad file is one usage error instead of an error per holder.
        let files = TlsFiles { ca: ca.to_owned(), own: None };
        args.credentials.load_files(files)?;
    }
    let trust = ca.map(|ca| workload::Trust { ca: ca.to_owned(), own: None });
    Ok((endpoints, trust, login))
}

/// Fails if another party than the server at `endpoint` could receive the login's password.
fn check_recipient(args: &Claimer, endpoint: &Endpoint) -> Result<(), Failure> {
    let has_flag = !args.password.is_empty();
    let secret = if has_flag { "--password" } else { "the bearer token" };
    let fault = match (endpoint.is_tls(), is_loopback(endpoint)) {
        (true, _) if args.credentials.ca().is_some() => return Ok(()),
        // Juju's load tool always has a password, also for the self-signed `dev-cluster --juju`.
        (true, true) if has_flag => return Ok(()),
        (false, true) => return Ok(()),
        (true, _) => "a CA to verify it; give the server's CA with --ca or TENURE_CA",
        (false, false) => "TLS; use TLS, and give the server's CA with --ca or TENURE_CA",
    };
    Err(Failure::usage(format!("refusing to send {secret} to {endpoint} without {fault}")))
}

fn endpoints(args: &Claimer) -> Result<Vec<Endpoint>, Failure> {
    match (args.explicit_endpoints(), &args.hosts) {
        (Some(endpoints), _) => Ok(endpoints.to_vec()),
        (None, hosts) => {
            let scheme = if args.no_tls { "" } else { "https://" };
            let hosts = hosts.as_deref().unwrap_or(HOSTS_DEFAULT);
            parse_hosts(&at_port(hosts, scheme, args.port.unwrap_or(PORT)))
        }
    }
}

fn login(args: &Claimer, endpoints: &[Endpoint]) -> Result<Login, Failure> {
    if !is_model_uuid(&args.uuid) {
        return Err(Failure::usage(format!(
            "--uuid {} is not a model UUID. --target juju needs one to log in, such as \
             8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11",
            Quoted(&args.uuid)
        )));
    }
    let password = match args.password.as_str() {
        // Credentials in the environment are meant for other servers.
        "" if args.embedded => String::new(),
        "" => args.credentials.secret(endpoints)?.unwrap_or_default(),
        password => password.to_owned(),
    };
    Ok(Login { model: args.uuid.clone(), unit: args.unit.clone(), password })
}

/// Rejects a ttl outside Juju's limits, which would end the run at its first claim.
fn check_claim_time(args: &Claimer) -> Result<(), Failure> {
    let seconds = args.claimtime.div_f64(args.scale_time).as_secs_f64();
    let (least, most) = (*CLAIM_SECONDS.start(), *CLAIM_SECONDS.end());
    if (least as f64..=most as f64).contains(&seconds) {
        Ok(())
    } else {
        Err(Failure::usage(format!(
            "--claimtime is {seconds} s after scaling, but Juju takes claims of {least} s to {most} \
             s; change --claimtime or --scale-time"
        )))
    }
}
