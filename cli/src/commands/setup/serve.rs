//! `tenure serve`: passes flags to the server, which validates them and merges them with the
//! configuration file and the environment.

use std::io;
use std::path::PathBuf;

use clap::Args;
use clap::builder::TypedValueParser;
use command::exit::{Exit, Failure};
use command::output::write_out;
use command::parse;
use command::shell::quoted_path;
use database::Url;
use member::config::{Config, ConfigError, Flags, LISTEN_DEFAULT, Sidecar, print_set};
use member::error::ServeError;
use nix::sys::signal::{Signal, raise};

/// Run a member. Prints "listening on ADDRESS:PORT" on stdout once it accepts clients.
///
/// Flags override TENURE_… variables, which override the --config file.
#[derive(Debug, Args)]
pub(crate) struct Serve {
    /// Development mode: local clients only, no TLS, and data in ./tenure-data unless --data or
    /// --store is given. In a container, add --listen 0.0.0.0:7400 --insecure-plain-listener.
    #[arg(long)]
    dev: bool,
    /// The data folder. A missing one is created only with --first-start or --dev.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Keep the leases in PostgreSQL instead of a data folder: postgres://USER@HOST/DATABASE. All
    /// servers with the same URL form one cluster. A URL with a password belongs in
    /// TENURE_STORE_URL.
    #[arg(long, value_name = "URL")]
    store: Option<String>,
    /// With a store: be the sidecar of this application. It connects on loopback with --access-file,
    /// and has the role app. `tenure init --sidecar` creates the cluster.
    #[arg(long, value_name = "NAME", requires = "access_file",
          value_parser = parse::identity_name("give the application a name of 1 to 256 bytes"))]
    app: Option<String>,
    /// With --app: where to write the file for the application's TENURE_ACCESS_FILE. Only this user can
    /// read it. If its folder has the setgid bit, that folder's group can too.
    #[arg(long, value_name = "FILE", requires = "app")]
    access_file: Option<PathBuf>,
    /// With --app: the application's namespace [default: TENURE_NAMESPACE, or else default].
    #[arg(short, long, requires = "app", value_parser = parse::namespace())]
    namespace: Option<String>,
    /// With --app: a lease that the application owns, with the names under it. Repeat the flag for
    /// several [default: the application's name].
    #[arg(long = "lease", value_name = "NAME", requires = "app", value_parser = parse::name())]
    leases: Vec<String>,
    /// Without --store: maintain the table `leaseholders` in this PostgreSQL database.
    #[arg(long, value_name = "URL")]
    mirror_postgres: Option<String>,
    /// A TOML file with settings.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[arg(long, value_name = "ADDRESS:PORT", help = format!("Where clients connect; port 0 picks a free port [default: {LISTEN_DEFAULT}]"))]
    listen: Option<String>,
    /// Also serve etcd's v3 API at this address, such as 127.0.0.1:2379. Prints "etcd API on URL" on
    /// stderr.
    #[arg(long, value_name = "ADDRESS:PORT")]
    etcd_listen: Option<String>,
    /// Where the other members of the cluster connect [default: 127.0.0.1:7401 with --peer-voters;
    /// port 7401 of all interfaces with --app; otherwise a free port with --store]
    #[arg(long, value_name = "ADDRESS:PORT")]
    peer_listen: Option<String>,
    /// With --store: the address at which the other servers reach this one [default: detected]
    #[arg(long, value_name = "HOST:PORT")]
    peer_advertise: Option<String>,
    /// The initial voters of a new cluster and their peer addresses. Give every voter the same
    /// list, together with --cluster and --member.
    #[arg(long, value_name = "ID=HOST:PORT,…")]
    peer_voters: Option<String>,
    /// Wait until an operator adds this member to a cluster with `tenure members add`.
    #[arg(long)]
    peer_join: bool,
    /// Let the first member bootstrap a cluster in a data folder that `tenure init` did not create,
    /// or in an empty schema of --store. Later starts refuse this flag, so that a member that has lost
    /// its disk or its database cannot bootstrap the cluster again.
    #[arg(long)]
    first_start: bool,
    /// Act like --first-start until TIME, and have no effect afterwards, so that the flag can stay
    /// in a deployment. TIME is at most 7 days ahead: 2030-01-31T18:00:00Z, or a date for the end of
    /// that day in UTC.
    #[arg(long, value_name = "TIME", conflicts_with = "first_start", value_parser = parse::first_start_until())]
    first_start_until: Option<i64>,
    /// The cluster that the data folder or the store belongs to: 32 hexadecimal digits.
    #[arg(long, value_name = "ID")]
    cluster: Option<String>,
    /// The id of the member that the data folder belongs to: 1 or higher.
    #[arg(long, value_name = "ID")]
    member: Option<String>,
    /// The format of the log on stderr: text or json.
    #[arg(long, visible_alias = "log", value_name = "FORMAT")]
    log_format: Option<String>,
    /// The log level: error, warn, info, debug or trace.
    #[arg(long, value_name = "LEVEL")]
    log_level: Option<String>,
    /// Let clients connect from other machines without TLS or authentication.
    #[arg(long)]
    insecure_plain_listener: bool,
    /// Do not authenticate clients, even with TLS. Anyone who can reach the client port has full
    /// access.
    #[arg(long)]
    insecure_no_authentication: bool,
    /// Allow a data folder on a file system that is volatile or does not guarantee durable syncs.
    #[arg(long)]
    allow_volatile_data: bool,
    /// Let a single voter truncate a log tail that it cannot verify. This may lose acknowledged
    /// changes.
    #[arg(long)]
    accept_torn_tail: bool,
    /// Also serve Juju 2.5's WebSocket API for agents.
    #[arg(long)]
    juju: bool,
    /// Let any Juju agent claim for any holder, for load tests. Requires --dev.
    #[arg(long)]
    load_test_any_holder: bool,
    /// Print every setting with its description and effective value, in the format of --config, and
    /// exit. Secrets are omitted.
    #[arg(long)]
    print_config: bool,
    /// Stop gracefully when stdin closes, so that the node does not outlive its parent.
    #[arg(long, hide = true)]
    until_stdin_ends: bool,
}

pub(crate) fn serve(args: &Serve) -> Result<Exit, Failure> {
    let flags = flags(args)?;
    if args.print_config {
        let text = print_set(&flags).map_err(|error| config_failure(error, &flags))?;
        write_out(text.as_bytes())?;
        return Ok(Exit::Done);
    }
    let config = load(&flags)?;
    if args.until_stdin_ends {
        stop_when_stdin_ends();
    }
    server::serve(config)?;
    Ok(Exit::Done)
}

fn sidecar(args: &Serve) -> Result<Option<Sidecar>, Failure> {
    let Some((app, access_file)) = args.app.clone().zip(args.access_file.clone()) else { return Ok(None) };
    let mut names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    if let Some(name) = names.find(|name| input::variables::is_misspelt_namespace(name)) {
        return Err(Failure::usage(format!(
            "{} is no variable of Tenure, and may be a misspelt TENURE_NAMESPACE: correct it, or unset it",
            command::exit::escaped(&name)
        )));
    }
    let namespace = match (&args.namespace, std::env::var_os("TENURE_NAMESPACE")) {
        (Some(flag), _) => flag.clone(),
        (None, Some(variable)) => {
            parse::namespace().parse_ref(&clap::Command::new("serve"), None, &variable).map_err(|_| {
                Failure::usage("TENURE_NAMESPACE is not a valid namespace: correct it, or unset it")
            })?
        }
        (None, None) => api::NAMESPACE_DEFAULT.to_owned(),
    };
    input::variables::check_namespace(&namespace)
        .map_err(|fault| Failure::usage(format!("the namespace {fault}")))?;
    Ok(Some(Sidecar { app, namespace, leases: args.leases.clone(), access_file }))
}

fn flags(args: &Serve) -> Result<Flags, Failure> {
    Ok(Flags {
        sidecar: sidecar(args)?,
        dev: args.dev,
        config: args.config.clone(),
        data: args.data.clone(),
        store: args.store.clone(),
        mirror_postgres: args.mirror_postgres.clone(),
        peer_advertise: args.peer_advertise.clone(),
        listen: args.listen.clone(),
        etcd_listen: args.etcd_listen.clone(),
        peer_listen: args.peer_listen.clone(),
        peer_voters: args.peer_voters.clone(),
        peer_join: args.peer_join,
        first_start: args.first_start,
        first_start_until: args.first_start_until,
        cluster: args.cluster.clone(),
        member: args.member.clone(),
        insecure_plain_listener: args.insecure_plain_listener,
        insecure_no_authentication: args.insecure_no_authentication,
        allow_volatile_data: args.allow_volatile_data,
        accept_torn_tail: args.accept_torn_tail,
        juju: args.juju,
        load_test_any_holder: args.load_test_any_holder,
        log_level: args.log_level.clone(),
        log_format: args.log_format.clone(),
    })
}

/// Loads the server's configuration. Errors include a remedy.
pub(crate) fn load(flags: &Flags) -> Result<Config, Failure> {
    Config::load(flags).map_err(|error| config_failure(error, flags))
}

/// Parses the value of `--store` for another command. An error does not repeat the value, which may
/// contain a password. Paths become absolute, because the URL may be written to a file elsewhere.
pub(crate) fn store_url(text: &str) -> Result<Url, Failure> {
    let url: Url = text.parse().map_err(|error| Failure::usage(format!("--store is invalid: {error}")))?;
    Ok(url.relative_to(&std::env::current_dir().unwrap_or_default()))
}

/// Converts a configuration error, and adds a remedy if one applies.
fn config_failure(error: ConfigError, flags: &Flags) -> Failure {
    let remedy = match (&error, &flags.config) {
        (ConfigError::File { path, .. }, _) if std::fs::read(path).is_err() => {
            "; give --config a file that can be read; `tenure serve --print-config` prints one to start from"
                .to_owned()
        }
        (ConfigError::Syntax { .. } | ConfigError::UnknownKey { .. }, Some(file)) => {
            let file = quoted_path(file);
            format!("; `tenure config check {file}` lists every mistake")
        }
        _ => String::new(),
    };
    let failure = Failure::from(ServeError::from(error));
    let message = format!("{}{remedy}", failure.message);
    failure.with_message(message)
}

fn stop_when_stdin_ends() {
    std::thread::spawn(|| {
        let _ = io::copy(&mut io::stdin().lock(), &mut io::sink());
        let _ = raise(Signal::SIGTERM);
    });
}
