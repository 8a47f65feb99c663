//! `tenure test-server`: the server that the clients' test kits start.

use server::{Config, ServeError};

use super::serve::stop_when_stdin_ends;
use crate::exit::{Exit, Failure};

pub(crate) fn test_server() -> Result<Exit, Failure> {
    let folder = tempfile::Builder::new().prefix("tenure-test-").tempdir().map_err(|error| {
        Failure::usage(format!("cannot create a temporary folder: {error}; set TMPDIR to a writable folder"))
    })?;
    let config = Config::of_test_server(folder.path().join("data")).map_err(ServeError::from)?;
    stop_when_stdin_ends();
    server::serve(config)?;
    Ok(Exit::Done)
}
