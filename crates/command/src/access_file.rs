//! The file in `TENURE_ACCESS_FILE`, which supplies the defaults of the connection flags. A flag may
//! override it, but a variable may not.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{LazyLock, OnceLock};
use std::time::{Duration, Instant};

use clap::{ArgMatches, CommandFactory};
use input::access::{self, AccessFile, MALFORMED_ENDPOINT, VARIABLE};
use tenure_client::Endpoint;

use crate::exit::Failure;
use crate::output::say;
use crate::usage::is_given;

/// The file as it was at the start.
pub struct Access {
    /// Absolute, because a child command may change its directory.
    pub(crate) path: PathBuf,
    /// Its content.
    pub file: AccessFile,
    /// They follow the file. Empty if a flag or a variable names the endpoints.
    pub endpoints: Vec<Endpoint>,
    /// The same in the syntax of `--endpoints`.
    list: String,
}

static ACCESS: LazyLock<Result<Option<Access>, String>> = LazyLock::new(|| {
    let Some(path) = path() else { return Ok(None) };
    let file = AccessFile::read(&path)?;
    let list = file.endpoints.join(",");
    if is_given("--endpoints") || std::env::var_os("TENURE_ENDPOINTS").is_some() {
        return Ok(Some(Access { path, file, endpoints: Vec::new(), list: api::ADDRESS_DEFAULT.to_owned() }));
    }
    let endpoints = Endpoint::of_access_file(&path, &list).map_err(|_| MALFORMED_ENDPOINT)?;
    Ok(Some(Access { path, file, endpoints, list }))
});

/// Keeps [`ACCESS`] unread while [`wait`] parses the command line.
static IS_AWAITED: AtomicBool = AtomicBool::new(false);

/// When the wait for a file that was missing at the start runs out.
static WAIT_END: OnceLock<Instant> = OnceLock::new();

fn path() -> Option<PathBuf> {
    std::env::var_os(VARIABLE).filter(|path| !path.is_empty()).map(|path| access::locate(Path::new(&path)))
}

/// If the file is missing and the command needs it, waits for up to the command's `--patience`. This
/// must precede the parse of the command line, whose defaults come from the file.
pub fn wait<T: CommandFactory>(args: &[OsString]) {
    let Some(path) = path().filter(|path| access::is_missing(path)) else { return };
    IS_AWAITED.store(true, Ordering::Relaxed);
    if let Some(patience) = T::command().try_get_matches_from(args).ok().as_ref().and_then(patience_of) {
        WAIT_END.get_or_init(|| Instant::now() + patience);
        access::wait_for(&path, patience, |notice| say(notice));
    }
    IS_AWAITED.store(false, Ordering::Relaxed);
}

/// The `--patience` of a command that connects with the file's credentials.
fn patience_of(matches: &ArgMatches) -> Option<Duration> {
    let has = |id: &str| matches.ids().any(|known| known == id);
    let is_offline = has("add_names") || matches!(matches.try_get_one::<bool>("check"), Ok(Some(true)));
    let own = || matches.try_get_one::<Duration>("patience").ok()?.copied();
    let inner = matches.subcommand().and_then(|(_, inner)| patience_of(inner));
    inner.or_else(|| own().filter(|_| has("endpoints") && !is_offline))
}

/// Whether the server may still be starting: a sidecar writes the file before it listens.
pub fn is_new() -> bool {
    WAIT_END.get().is_some_and(|end| Instant::now() < *end)
}

/// Fails if the file is unusable, or a variable is mistaken. Every connection must call this,
/// because the defaults below ignore those faults, so that help and offline commands still work.
pub fn check() -> Result<(), Failure> {
    let access = ACCESS.as_ref().map_err(|fault| Failure::usage(format!("{VARIABLE}: {fault}")))?;
    tenure_client::check_variables(access.as_ref().map(|access| &access.file), is_overridden)
        .map_err(|error| Failure::usage(error.to_string()))
}

/// Whether a flag makes this variable irrelevant.
fn is_overridden(variable: &str) -> bool {
    match variable {
        "TENURE_ENDPOINTS" => is_given("--endpoints"),
        "TENURE_NAMESPACE" => is_given("--namespace"),
        "TENURE_CA" => is_given("--ca"),
        // A bearer token overrides the identity in a certificate.
        "TENURE_CERT" => is_given("--cert") || is_given("--token-file"),
        "TENURE_CREDENTIAL" | "TENURE_TOKEN_FILE" => is_given("--token-file"),
        _ => false,
    }
}

/// The access file, if one is named and usable.
pub fn get() -> Option<&'static Access> {
    if IS_AWAITED.load(Ordering::Relaxed) {
        return None;
    }
    ACCESS.as_ref().ok()?.as_ref()
}

/// The default of `--endpoints`.
pub fn endpoints() -> &'static str {
    get().map_or(api::ADDRESS_DEFAULT, |access| &access.list)
}

/// The default of `--namespace`.
pub fn namespace() -> &'static str {
    get().and_then(|access| access.file.namespace.as_deref()).unwrap_or(api::NAMESPACE_DEFAULT)
}
