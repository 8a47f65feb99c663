//! Startup output: a line for the parent program and, with `--dev`, hints for the user.

use std::io::Write;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::config::Config;
use crate::service::Service;
use crate::setup::init::shell_quoted;

/// How often `--dev` polls for readiness, and after how many polls it reports that it is not ready.
const POLL_EVERY: Duration = Duration::from_millis(50);
const POLLS_UNTIL_NOTICE: u32 = 40;

/// Prints the listen address to stdout. Programs parse this line, so its text must never change.
pub(crate) fn announce(config: &Config, address: SocketAddr) {
    let mut out = std::io::stdout().lock();
    // A closed stdout must not stop the server.
    drop(writeln!(out, "listening on {address}").and_then(|()| out.flush()));
    if !config.dev {
        return;
    }
    let data = config.store.as_ref().map_or_else(|| config.data.display().to_string(), ToString::to_string);
    eprintln!("tenure is listening on {address}, for this machine only; its data is in {data}");
    if let Some(spare) = config.spare_listen.iter().position(|spare| *spare == address) {
        let spares: String = config.spare_listen[..=spare].iter().map(|it| format!(",{it}")).collect();
        eprintln!(
            "The default address was in use. If the servers at these addresses all use this store, let \
             clients fail over between them:\n  export TENURE_ENDPOINTS={}{spares}",
            config.listen
        );
    }
}

/// Prints the URL of the etcd port to stderr. Programs parse this line too.
pub(crate) fn announce_etcd(config: &Config, address: SocketAddr) {
    let scheme = if config.tls.is_some() { "https" } else { "http" };
    // One write, so that no log line can split it. A closed stderr must not stop the server.
    drop(std::io::stderr().write_all(format!("etcd API on {scheme}://{address}\n").as_bytes()));
}

/// How `curl` reaches the client port.
pub(crate) struct Curl {
    /// The command, with the CA that it needs.
    command: String,
    /// The base URL, with `http://` or `https://`.
    url: String,
}

impl Curl {
    pub(crate) fn of(config: &Config, address: SocketAddr) -> Curl {
        let Some(tls) = &config.tls else {
            return Curl { command: "curl -s".to_owned(), url: format!("http://{address}") };
        };
        // In a folder from `tenure init`, the client CA also issued the port's certificate.
        let ca = tls.ca.as_ref().map_or("CA.crt".to_owned(), |ca| shell_quoted(&ca.display().to_string()));
        Curl { command: format!("curl -s --cacert {ca}"), url: format!("https://{address}") }
    }
}

/// Prints example commands once the member is ready. If it first has to wait for others or catch
/// up, prints a notice.
pub(crate) async fn introduce(Curl { command, url }: Curl, service: Arc<Service>) {
    for poll in 0_u32.. {
        let status = service.status();
        if status.serving || service.is_stopping() {
            break;
        }
        if poll == POLLS_UNTIL_NOTICE {
            eprintln!(
                "tenure is not ready yet; {url}/readyz shows why. A message will appear here when it is"
            );
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
    if !service.is_stopping() {
        eprintln!("tenure is ready. Try:");
        eprintln!(
            "  {command} -d '{{\"name\":\"db/primary\",\"holder\":\"me\"}}' -H content-type:application/json {url}/v1/claim"
        );
        eprintln!("  {command} {url}/v1/leases");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Flags;
    use crate::tls::TlsFiles;

    #[test]
    fn suggested_commands_fit_the_port() {
        let mut config = Config::load(&Flags { dev: true, ..Flags::default() }).unwrap();
        let address = config.listen;
        assert_eq!(Curl::of(&config, address).url, format!("http://{address}"));
        config.tls = Some(TlsFiles { cert: "c".into(), key: "k".into(), ca: Some("a b/ca.crt".into()) });
        let Curl { command, url } = Curl::of(&config, address);
        assert_eq!(
            (command, url),
            ("curl -s --cacert 'a b/ca.crt'".to_owned(), format!("https://{address}"))
        );
    }
}
