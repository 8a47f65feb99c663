//! `tenure test-server`: the server that the clients' test kits start.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use clap::Args;
use command::exit::{Exit, Failure};
use command::output::say;
use member::config::Config;
use member::error::ServeError;

/// Run a temporary server for a program's tests, until stdin closes.
///
/// It prints "listening on 127.0.0.1:PORT" on stdout, and ignores the TENURE_… variables. Holders
/// extend every 100 ms, so they soon learn of a revoke. The data is deleted at the end.
#[derive(Debug, Args)]
pub(crate) struct TestServer {
    /// Serve at this address until SIGTERM or Ctrl-C, as in a container. The test kits
    /// use the server if TENURE_TEST_SERVER has its address.
    #[arg(long, value_name = "ADDRESS:PORT")]
    listen: Option<String>,
    /// Let --listen name an address that other machines can reach. Anyone who reaches it has full
    /// access.
    #[arg(long, requires = "listen")]
    insecure_plain_listener: bool,
}

pub(crate) fn test_server(args: &TestServer) -> Result<Exit, Failure> {
    if args.listen.is_none() && is_stdin_null() {
        say("not started, because there is no stdin; to serve without one, use --listen ADDRESS:PORT");
        return Ok(Exit::Done);
    }
    let folder = tempfile::Builder::new().prefix("tenure-test-").tempdir().map_err(|error| {
        Failure::usage(format!("cannot create a temporary folder: {error}; set TMPDIR to a writable folder"))
    })?;
    let config =
        Config::of_test_server(folder.path().join("data"), args.listen.clone()).map_err(ServeError::from)?;
    if !config.listen.ip().is_loopback() && !args.insecure_plain_listener {
        return Err(Failure::usage(format!(
            "not started, because other machines can reach {}, and a test server authenticates no \
             client. Listen on 127.0.0.1, or in a container, pass --insecure-plain-listener",
            config.listen
        )));
    }
    // A server that is still starting would create the deleted folder again.
    server::serve_with(config, &|| {
        if args.listen.is_none() {
            exit_when_stdin_ends(folder.path().to_owned());
        }
    })?;
    Ok(Exit::Done)
}

/// Whether stdin is /dev/null, as in a container.
fn is_stdin_null() -> bool {
    let device = |path: &str| std::fs::metadata(path).ok().map(|file| file.rdev());
    device("/dev/stdin").is_some_and(|stdin| stdin != 0 && device("/dev/null") == Some(stdin))
}

/// Does not use the graceful stop. After Ctrl-C, that would be the second stop, which exits without
/// deleting the data.
fn exit_when_stdin_ends(folder: PathBuf) {
    std::thread::spawn(move || {
        let _ = io::copy(&mut io::stdin().lock(), &mut io::sink());
        // The server may create a file meanwhile.
        let is_refilled = |error: io::Error| error.kind() == io::ErrorKind::DirectoryNotEmpty;
        while std::fs::remove_dir_all(&folder).is_err_and(is_refilled) {}
        std::process::exit(0);
    });
}
