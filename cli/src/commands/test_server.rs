//! `tenure test-server`: the server that the clients' test kits start.

use std::io;
use std::path::PathBuf;

use server::{Config, ServeError};

use crate::exit::{Exit, Failure};

pub(crate) fn test_server() -> Result<Exit, Failure> {
    let folder = tempfile::Builder::new().prefix("tenure-test-").tempdir().map_err(|error| {
        Failure::usage(format!("cannot create a temporary folder: {error}; set TMPDIR to a writable folder"))
    })?;
    let config = Config::of_test_server(folder.path().join("data")).map_err(ServeError::from)?;
    exit_when_stdin_ends(folder.path().to_owned());
    server::serve(config)?;
    Ok(Exit::Done)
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
