//! Startup output: a line for the parent program, and a message once the member is ready.

use std::io::Write;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use member::config::Config;
use member::setup::init::shell_quoted;

use crate::service::Service;

/// How often readiness is polled, before and after the notice that the member is not ready.
const POLL_EVERY: Duration = Duration::from_millis(50);
const POLL_EVERY_LATER: Duration = Duration::from_millis(500);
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
    let is_local = config.etcd_listen.iter().chain([&address]).all(|it| it.ip().is_loopback());
    let audience = if is_local { "this machine only" } else { "anyone who can reach it" };
    eprintln!("tenure is listening on {address}, for {audience}; its data is in {data}");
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

/// What a server says once it is ready.
pub(crate) struct Greeting {
    /// The base URL of the client port, with `http://` or `https://`.
    url: String,
    /// With `--dev`: commands to try, for stderr. Other servers write only their log there.
    examples: Option<String>,
}

impl Greeting {
    pub(crate) fn of(config: &Config, mut address: SocketAddr) -> Greeting {
        // Browsers refuse the unspecified address.
        if config.dev && address.ip().is_unspecified() {
            address.set_ip([127, 0, 0, 1].into());
        }
        let url = format!("{}://{address}", if config.tls.is_some() { "https" } else { "http" });
        let examples = config.dev.then(|| examples(config, address, &url));
        Greeting { url, examples }
    }

    /// Greets once the member is ready. If it first has to wait for others or catch up, says so.
    pub(crate) async fn when_ready(self, service: Arc<Service>) {
        let Greeting { url, examples } = self;
        for poll in 0_u32.. {
            if service.is_stopping() {
                return;
            }
            if service.status().serving {
                break;
            }
            if poll == POLLS_UNTIL_NOTICE {
                let notice =
                    format!("not ready yet; {url}/readyz shows why. A message will appear here when it is");
                if examples.is_some() { eprintln!("tenure is {notice}") } else { tracing::info!("{notice}") }
            }
            tokio::time::sleep(if poll < POLLS_UNTIL_NOTICE { POLL_EVERY } else { POLL_EVERY_LATER }).await;
        }
        match examples {
            Some(examples) => eprintln!("tenure is ready. Its dashboard is at {url}\n{examples}"),
            None => tracing::info!(%url, "ready for clients"),
        }
    }
}

/// A claim with the command and with curl.
fn examples(config: &Config, address: SocketAddr, url: &str) -> String {
    let is_default = config.tls.is_none() && address == SocketAddr::from(([127, 0, 0, 1], api::PORT_DEFAULT));
    let mut tenure = if is_default { String::new() } else { format!(" --endpoints {url}") };
    let mut curl = String::new();
    if let Some(tls) = &config.tls {
        // In a folder from `tenure init`, the client CA also issued the port's certificate.
        let ca = tls.ca.as_ref().map_or("CA.crt".to_owned(), |ca| shell_quoted(&ca.display().to_string()));
        tenure += &format!(" --ca {ca}");
        curl = format!(" --cacert {ca}");
    }
    let body = r#"{"name":"try/second","holder":"me"}"#;
    format!(
        "Try, in another terminal:\n  tenure claim try/first --holder me{tenure}\n  \
         curl -s{curl} -d '{body}' -H content-type:application/json {url}/v1/claim"
    )
}

#[cfg(test)]
mod tests {
    use auth::tls::TlsFiles;
    use member::config::Flags;

    use super::*;

    #[test]
    fn suggested_commands_fit_the_port() {
        let mut config = Config::load(&Flags { dev: true, ..Flags::default() }).unwrap();
        let examples =
            |config: &Config, port| Greeting::of(config, ([127, 0, 0, 1], port).into()).examples.unwrap();
        assert!(examples(&config, 7400).contains("--holder me\n"));
        assert!(examples(&config, 9).contains("--holder me --endpoints http://127.0.0.1:9\n"));
        config.tls = Some(TlsFiles {
            binding_cas: Vec::new(),
            cert: "c".into(),
            key: "k".into(),
            ca: Some("a b/ca.crt".into()),
        });
        let text = examples(&config, 7400);
        assert!(text.contains("--endpoints https://127.0.0.1:7400 --ca 'a b/ca.crt'\n"), "{text}");
        assert!(text.contains("curl -s --cacert 'a b/ca.crt' -d"), "{text}");
    }
}
