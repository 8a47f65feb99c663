//! Runs a server as a whole process: logging, signals, reloads and the reaction to a panic.

use std::future::pending;
use std::io;

use member::config::Config;
use member::error::ServeError;
use member::store::replica_thread::EXIT_BROKEN;
use os::log::{self, SetLevel};
use os::system;
use os::systemd::Notifier;
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::run::Server;
use super::startup_message::{self as welcome, Greeting};

/// Serves until SIGTERM or SIGINT, then notifies all clients, closes the log and returns. The
/// process exits immediately on a second signal, or if the log cannot be closed.
///
/// The only output on stdout is `listening on ADDRESS:PORT`, once clients can connect.
///
/// # Errors
/// The server could not start, or cannot migrate its data beside another member.
pub fn serve(config: Config) -> Result<(), ServeError> {
    serve_with(config, &|| ())
}

/// Like [`serve`], and calls `on_listening` once clients can connect.
///
/// # Errors
/// The server could not start, or cannot migrate its data beside another member.
pub fn serve_with(config: Config, on_listening: &dyn Fn()) -> Result<(), ServeError> {
    let set_level = log::start(config.log_level, config.log_format);
    exit_on_replica_panic();
    system::disable_huge_pages();
    if !system::SUPPORTS_PRODUCTION && !config.dev {
        tracing::warn!("this system is for development only: run production members on Linux");
    }
    let (notifier, watchdog) = (Notifier::from_env(), Notifier::from_env());
    let server = Server::start(&config)?;
    let runtime = server.runtime();
    let signals = || Ok((StopSignals::new()?, signal(SignalKind::hangup())?));
    let no_signals = |error| ServeError::System { what: "listening for signals", error };
    let (mut stop, hangup) = runtime.block_on(async { signals() }).map_err(no_signals)?;
    if let Some(address) = server.etcd_address() {
        welcome::announce_etcd(&config, address);
    }
    welcome::announce(&config, server.address());
    notifier.send("READY=1");
    on_listening();
    let monitor = server.monitor();
    runtime.spawn(async move { watchdog.reset_watchdog(|| monitor.ping_driver()).await });
    runtime.spawn(Greeting::of(&config, server.address()).when_ready(server.service()));
    let result = runtime.block_on(until_stop(&mut stop, hangup, config, set_level, &server));
    notifier.send("STOPPING=1");
    runtime.spawn(async move {
        let name = stop.next().await;
        eprintln!("tenure: {name} again: exiting immediately");
        std::process::exit(EXIT_BROKEN);
    });
    server.stop();
    result
}

/// Exits on a panic in the replica or log thread. After an invariant is violated, continuing is
/// more dangerous than stopping.
fn exit_on_replica_panic() {
    let default_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        default_hook(panic);
        if matches!(std::thread::current().name(), Some("replica" | "log")) {
            eprintln!("tenure: an invariant is broken: exiting immediately; please report the lines above");
            std::process::exit(EXIT_BROKEN);
        }
    }));
}

/// The signals that stop the server.
struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl StopSignals {
    fn new() -> io::Result<StopSignals> {
        Ok(StopSignals {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    async fn next(&mut self) -> &'static str {
        tokio::select! {
            Some(()) = self.terminate.recv() => "SIGTERM",
            Some(()) = self.interrupt.recv() => "SIGINT",
            else => pending().await,
        }
    }
}

async fn until_stop(
    stop: &mut StopSignals,
    mut hangup: Signal,
    mut config: Config,
    set_level: SetLevel,
    server: &Server,
) -> Result<(), ServeError> {
    let service = server.service();
    loop {
        tokio::select! {
            Some(()) = hangup.recv() => {
                reload(&mut config, &set_level, server);
                server.reread_certificates();
                server.reopen_audit();
            }
            name = stop.next() => {
                tracing::info!(signal = name, "asked to stop");
                return Ok(());
            }
            error = service.migration.refusal() => return Err(error),
        }
    }
}

/// Reloads the configuration on SIGHUP. An invalid file is logged and changes nothing.
fn reload(config: &mut Config, set_level: &SetLevel, server: &Server) {
    match config.reload() {
        Ok(newer) => {
            if config.needs_restart(&newer) {
                tracing::warn!(
                    "SIGHUP: only log.level, notify, Juju's login limits and the contents of certificate \
                     files can be reloaded; restart the server to apply the other changes"
                );
            }
            set_level(newer.log_level);
            config.log_level = newer.log_level;
            server.throttle_juju(&newer.juju.throttle);
            config.juju.throttle = newer.juju.throttle;
            server.service().problems.settings.send_replace(newer.notify.clone());
            config.notify = newer.notify;
            tracing::info!(log.level = %newer.log_level, "SIGHUP: configuration reloaded");
        }
        Err(error) => tracing::error!(%error, "SIGHUP: invalid configuration; keeping the old one"),
    }
}
