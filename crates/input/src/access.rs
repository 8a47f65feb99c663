//! The access file: everything that a client needs to reach its cluster, as one JSON object.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use lease::Namespace;
use serde_json::{Value, json};

use crate::duration::GoDuration;
use crate::{file, pem, text, variables};

/// The variable that names the file.
pub const VARIABLE: &str = "TENURE_ACCESS_FILE";

/// The fault of a file with an endpoint that the client cannot parse.
pub const MALFORMED_ENDPOINT: &str =
    "`endpoints` has a malformed entry: write HOST:PORT, or https://HOST:PORT for TLS";

/// How often [`wait_for`] looks for the file.
const POLL_EVERY: Duration = Duration::from_millis(50);

/// The path and the content of the first file that this process has read. Leases in two
/// namespaces do not exclude each other, so a replaced file must not move a running program.
static FIRST: OnceLock<(PathBuf, AccessFile)> = OnceLock::new();

/// The content of an access file. There is no `Debug`, because the token is a secret.
#[derive(Clone, PartialEq, Eq)]
pub struct AccessFile {
    /// At least one endpoint. The client checks their syntax.
    pub endpoints: Vec<String>,
    /// The cluster's CAs, as PEM.
    pub ca: Option<String>,
    /// The default namespace.
    pub namespace: Option<String>,
    /// The bearer token. The client checks its syntax.
    pub token: String,
}

impl AccessFile {
    /// Parses a file's content, and ignores unknown fields.
    ///
    /// # Errors
    /// The fault, without any of the content.
    pub fn parse(bytes: &[u8]) -> Result<AccessFile, String> {
        let text = text::read(bytes).map_err(|error| error.to_string())?;
        let wrong =
            |fault: &str| format!("{fault}; create the file with `tenure token create --access-file`");
        let object: Value =
            serde_json::from_str(text).map_err(|_| wrong("its JSON is cut off or malformed"))?;
        let field = |name: &str| match &object[name] {
            Value::Null => Ok(None),
            Value::String(text) => Ok(Some(text.clone())),
            _ => Err(wrong(&format!("`{name}` is not a string"))),
        };
        let endpoints: Vec<String> = serde_json::from_value(object["endpoints"].clone()).unwrap_or_default();
        if endpoints.is_empty() {
            return Err(wrong("`endpoints` is not a list of addresses"));
        }
        let namespace = field("namespace")?;
        let is_valid = |name| Namespace::parse(name).is_ok() && variables::check_namespace(name).is_ok();
        if !namespace.as_deref().is_none_or(is_valid) {
            return Err(wrong("`namespace` is not a valid namespace"));
        }
        let ca = field("ca")?;
        if let Some(Err(fault)) = ca.as_ref().map(|ca| pem::certificates(ca.as_bytes())) {
            return Err(format!("`ca` is invalid: {fault}"));
        }
        let token = field("token")?.ok_or_else(|| wrong("`token` is missing"))?;
        Ok(AccessFile { endpoints, ca, namespace, token })
    }

    /// Reads a client's file.
    ///
    /// # Errors
    /// The file is unreadable or invalid, other users have access, or its namespace has changed.
    pub fn read(path: &Path) -> Result<AccessFile, String> {
        // A pipe has no second content.
        if let Some(first) = first_content(path)
            && path.exists()
            && !path.is_file()
        {
            return Ok(first.clone());
        }
        let access = AccessFile::parse(&file::read_credential(path)?)?;
        file::check_secret(path)?;
        FIRST.get_or_init(|| (path.to_owned(), access.clone()));
        if first_content(path).is_some_and(|first| first.namespace != access.namespace) {
            return Err("its namespace has changed, which needs a restart".to_owned());
        }
        Ok(access)
    }

    /// The content for a file.
    pub fn to_json(&self) -> String {
        let AccessFile { endpoints, ca, namespace, token } = self;
        format!("{:#}\n", json!({"endpoints": endpoints, "ca": ca, "namespace": namespace, "token": token}))
    }
}

/// The absolute form of the path in [`VARIABLE`]. A later change of the working directory does not
/// change it.
pub fn locate(path: &Path) -> PathBuf {
    static LOCATED: OnceLock<(PathBuf, PathBuf)> = OnceLock::new();
    let absolute = || std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let (given, located) = LOCATED.get_or_init(|| (path.to_owned(), absolute()));
    if given == path { located.clone() } else { absolute() }
}

/// Whether the file does not exist. Any other fault is left to [`AccessFile::read`].
pub fn is_missing(path: &Path) -> bool {
    matches!(path.try_exists(), Ok(false))
}

/// Blocks for up to `limit` while the file is missing, because a sidecar may be about to write it.
/// `notify` gets a message for the user before the wait.
pub fn wait_for(path: &Path, limit: Duration, notify: impl FnOnce(&str)) {
    if !is_missing(path) {
        return;
    }
    notify(&format!(
        "the file in {VARIABLE} does not exist; waiting up to {} for it",
        GoDuration::from(limit)
    ));
    let began = Instant::now();
    while is_missing(path) && began.elapsed() < limit {
        std::thread::sleep(POLL_EVERY);
    }
}

/// Reads the PEM text of a CA file, or the CAs in this process's access file.
///
/// # Errors
/// The file is unreadable, or is an invalid access file.
pub fn read_ca(path: &Path) -> Result<Vec<u8>, String> {
    if first_content(path).is_some() {
        return Ok(AccessFile::read(path)?.ca.ok_or("`ca` is missing")?.into_bytes());
    }
    file::read_credential(path)
}

/// What this process first read from the file at this absolute path.
pub fn first_content(path: &Path) -> Option<&'static AccessFile> {
    FIRST.get().filter(|(first, _)| first == path).map(|(_, access)| access)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn whole_file_is_read_back_and_a_cut_one_is_refused(
            endpoints in proptest::collection::vec(".*", 1..4),
            namespace in proptest::option::of(r"[a-zé\\]{1,20}"),
            cut: proptest::sample::Index,
        ) {
            let access = AccessFile { endpoints, ca: None, namespace, token: "hunter2".to_owned() };
            let text = access.to_json();
            let from_windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
            prop_assert!(AccessFile::parse(from_windows.as_bytes()) == Ok(access));
            let fault = AccessFile::parse(&text.as_bytes()[..cut.index(text.len() - 1)]).err();
            prop_assert!(fault.is_some_and(|fault| !fault.contains("hunter")));
        }
    }

    #[test]
    fn wrong_field_is_named() {
        for field in ["endpoints", "ca", "namespace", "token"] {
            let mut object = json!({"endpoints": ["a"], "token": "t", "unknown": 1});
            object[field] = json!([7]);
            assert!(
                AccessFile::parse(object.to_string().as_bytes())
                    .err()
                    .unwrap()
                    .starts_with(&format!("`{field}`"))
            );
        }
    }
}
