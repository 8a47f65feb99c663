//! Combines a URL, the environment and their files into the driver's configuration.

use std::path::PathBuf;
use std::time::Duration;

use nix::unistd::{Uid, User};
use tokio_postgres::Config;
use tokio_postgres::config::{ChannelBinding, SslMode, SslNegotiation};

use super::files::File;
use super::tls::Tls;
use crate::error::{Error, ErrorKind};
use crate::parameters::{Environment, Host, Parameters};

/// Everything that a connection attempt needs.
pub(super) struct Settings {
    pub(super) hosts: Vec<Target>,
    /// The time limit for one host, including DNS, TLS and authentication.
    pub(super) timeout: Duration,
    /// Why the password file was of no use. Reported only if authentication fails.
    pub(super) passfile_error: Option<Error>,
}

/// One host, and how to connect to it.
pub(super) struct Target {
    pub(super) host: Host,
    /// The configuration for an unencrypted connection.
    pub(super) config: Config,
    /// `None` for a Unix socket, and for `sslmode=disable`.
    pub(super) tls: Option<Tls>,
}

impl Settings {
    /// Reads files, and may block.
    pub(super) fn load(parameters: Parameters, environment: &Environment) -> Result<Settings, Error> {
        let invalid = |error| Error::new(ErrorKind::Configuration, error);
        // A variable that was set for another program must not turn verification off.
        let url_has_sslmode = parameters.get("sslmode").is_some();
        let parameters = parameters.with_defaults(environment).map_err(invalid)?;
        let account = || User::from_uid(Uid::effective()).ok().flatten();
        let home = environment("HOME").map(PathBuf::from).or_else(|| Some(account()?.dir));
        let user = parameters.get("user").map(str::to_owned).or_else(|| Some(account()?.name));
        let user = user.ok_or_else(|| Error::new(ErrorKind::Configuration, "the URL names no user"))?;
        let database = parameters.get("dbname").unwrap_or(&user);
        let passfile = File::find("passfile", &parameters, home.as_ref().map(|home| home.join(".pgpass")));

        let (mut hosts, mut passfile_error) = (Vec::new(), None);
        for host in parameters.hosts().map_err(invalid)? {
            let mut config = common_config(&parameters);
            config
                .user(&user)
                .dbname(database)
                .host(host.socket_folder().unwrap_or(&host.name))
                .port(host.port);
            if let Some(password) = parameters.get("password") {
                config.password(password);
            } else if let Some(file) = &passfile {
                match read_password(file, &host, database, &user) {
                    Ok(password) => _ = config.password(password),
                    Err(error) => passfile_error = Some(error),
                }
            }
            // PostgreSQL has no TLS on Unix sockets, and libpq ignores `sslmode` there.
            let tls = if host.socket_folder().is_some() {
                None
            } else if url_has_sslmode || host.is_local() {
                Tls::load(&parameters, home.as_deref(), environment)?
            } else {
                Tls::verified(&parameters, home.as_deref(), environment)?
            };
            hosts.push(Target { host, config, tls });
        }
        let uses_socket = hosts.iter().any(|target| target.host.socket_folder().is_some());
        if uses_socket && parameters.get("requirepeer").is_some() {
            let cause =
                "requirepeer or PGREQUIREPEER is set, and Tenure cannot check who serves a Unix socket";
            return Err(Error::new(ErrorKind::Configuration, cause)
                .with_remedy("unset it, and use a socket folder that only PostgreSQL can write"));
        }
        let timeout = Duration::from_secs(positive(&parameters, "connect_timeout", 5).into());
        Ok(Settings { hosts, timeout, passfile_error })
    }
}

fn read_password(file: &File, host: &Host, database: &str, user: &str) -> Result<String, Error> {
    let bytes = file.read_secret()?;
    let text = input::text::read(&bytes).map_err(|error| file.invalid(error))?;
    password_in_file(text, host, database, user).ok_or_else(|| {
        file.invalid(format!("no line matches database {database} and user {user} at {host}"))
            .with_remedy("add a line host:port:database:user:password, in which * matches any value")
    })
}

/// Zero selects the default too. libpq would then wait for minutes, or forever.
fn positive(parameters: &Parameters, name: &str, default: u32) -> u32 {
    parameters.number(name).filter(|number| *number > 0).unwrap_or(default)
}

fn common_config(parameters: &Parameters) -> Config {
    let mut config = Config::new();
    config
        .ssl_mode(SslMode::Disable)
        .application_name(parameters.get("application_name").unwrap_or("tenure"))
        .tcp_user_timeout(Duration::from_millis(positive(parameters, "tcp_user_timeout", 10_000).into()))
        .keepalives(parameters.number("keepalives") != Some(0))
        .keepalives_idle(Duration::from_secs(positive(parameters, "keepalives_idle", 5).into()))
        .keepalives_interval(Duration::from_secs(positive(parameters, "keepalives_interval", 1).into()))
        .keepalives_retries(positive(parameters, "keepalives_count", 5))
        .channel_binding(match parameters.get("channel_binding") {
            Some("disable") => ChannelBinding::Disable,
            Some("require") => ChannelBinding::Require,
            _ => ChannelBinding::Prefer,
        });
    if parameters.get("sslnegotiation") == Some("direct") {
        config.ssl_negotiation(SslNegotiation::Direct);
    }
    if let Some(options) = parameters.get("options") {
        config.options(options);
    }
    config
}

// libpq's password file. Each line is `host:port:database:user:password`, and the first match
// counts. `*` matches anything, and a backslash escapes the next character.

/// The password for a connection, if a line matches.
pub(super) fn password_in_file(text: &str, host: &Host, database: &str, user: &str) -> Option<String> {
    let default = Host { name: String::new(), address: None, port: host.port };
    let name = if host.socket_folder() == default.socket_folder() { "localhost" } else { &host.name };
    let port = host.port.to_string();
    text.lines().filter(|line| !line.starts_with('#')).find_map(|line| {
        let password = [name, &port, database, user].into_iter().try_fold(line, skip_match)?;
        Some(split_field(password).0)
    })
}

/// The rest of the line, if its first field matches `wanted`.
fn skip_match<'a>(line: &'a str, wanted: &str) -> Option<&'a str> {
    let (field, rest) = split_field(line);
    rest.filter(|_| line.starts_with("*:") || field == wanted)
}

/// The unescaped first field, and the text after its colon.
fn split_field(line: &str) -> (String, Option<&str>) {
    let mut field = String::new();
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        match character {
            ':' => return (field, Some(characters.as_str())),
            '\\' => field.push(characters.next().unwrap_or('\\')),
            other => field.push(other),
        }
    }
    (field, None)
}
