//! The file in `TENURE_ACCESS_FILE`, which supplies the defaults of the connection flags.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use input::access::{AccessFile, MALFORMED_ENDPOINT, VARIABLE};
use tenure_client::Endpoint;

use crate::exit::Failure;
use crate::usage::is_given;

/// The file as it was at the start.
pub(crate) struct Access {
    /// Absolute, because a child command may change its directory.
    pub(crate) path: PathBuf,
    pub(crate) file: AccessFile,
    /// They follow the file. Empty if a flag or a variable overrides them.
    pub(crate) endpoints: Vec<Endpoint>,
    /// The same in the syntax of `--endpoints`.
    list: String,
}

static ACCESS: LazyLock<Result<Option<Access>, String>> = LazyLock::new(|| {
    let Some(path) = std::env::var_os(VARIABLE).filter(|path| !path.is_empty()) else { return Ok(None) };
    let namespace = std::env::var("TENURE_NAMESPACE").ok();
    let (path, file) = AccessFile::open(Path::new(&path), namespace.as_deref())?;
    let list = file.endpoints.join(",");
    if is_given("--endpoints") || std::env::var_os("TENURE_ENDPOINTS").is_some() {
        return Ok(Some(Access { path, file, endpoints: Vec::new(), list: api::ADDRESS_DEFAULT.to_owned() }));
    }
    let endpoints = Endpoint::of_access_file(&path, &list).map_err(|_| MALFORMED_ENDPOINT)?;
    Ok(Some(Access { path, file, endpoints, list }))
});

/// Fails if the file is unusable. Every connection must call this, because the defaults below
/// ignore such a file, so that help and offline commands still work.
pub(crate) fn check() -> Result<(), Failure> {
    ACCESS.as_ref().map(drop).map_err(|fault| Failure::usage(format!("{VARIABLE}: {fault}")))
}

pub(crate) fn get() -> Option<&'static Access> {
    ACCESS.as_ref().ok()?.as_ref()
}

/// The default of `--endpoints`.
pub(crate) fn endpoints() -> &'static str {
    get().map_or(api::ADDRESS_DEFAULT, |access| &access.list)
}

/// The default of `--namespace`.
pub(crate) fn namespace() -> &'static str {
    get().and_then(|access| access.file.namespace.as_deref()).unwrap_or(api::NAMESPACE_DEFAULT)
}
