//! The public keys of one issuer of JWTs ([RFC 7517](https://www.rfc-editor.org/rfc/rfc7517)).
//!
//! A task reads them each minute, and soon after a token with an unknown key. After a failure, the
//! last keys stay in use. Keys from a URL are saved, so that they also survive a restart.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use axum::http::request::Builder;
use axum::http::{Uri, header};
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{AlgorithmFamily, DecodingKey, DecodingKeyKind};
use os::files;
use rustls::client::WebPkiServerVerifier;
use tokio::sync::Notify;
use tokio::task::spawn_blocking;

use super::Mismatch;
use crate::https::{self, AnyError, Connection};
use crate::tls::Fingerprint;

const READ_EVERY: Duration = Duration::from_secs(60);
/// The least time between two reads, whatever clients send.
const PAUSE: Duration = Duration::from_secs(1);
/// The number of unknown key ids that are remembered.
const UNKNOWN_MAX: usize = 256;

/// Where an issuer's keys are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum KeySource {
    File(PathBuf),
    Url { url: Uri, ca: Option<PathBuf>, token_file: Option<PathBuf> },
}

#[derive(Debug)]
pub(super) struct Issuer {
    name: String,
    source: KeySource,
    /// The file that has the keys at a start.
    saved: PathBuf,
    state: Mutex<State>,
    unknown_key: Notify,
}

#[derive(Debug, Default)]
struct State {
    keys: Vec<Arc<Key>>,
    /// When the last successful read began.
    read_at: Option<Instant>,
    /// When each unknown key id was first seen, by its hash.
    unknown: BTreeMap<[u8; 32], Instant>,
    error: Option<String>,
}

#[derive(Debug)]
pub(super) struct Key {
    pub(super) jwk: Jwk,
    pub(super) public: DecodingKey,
}

impl KeySource {
    pub(super) fn check_files(&self) -> Result<(), String> {
        let checked = match self {
            KeySource::File(path) => read_text(path).and_then(|text| keys_in(&text)).map(drop),
            KeySource::Url { ca, token_file, .. } => prepare(ca.clone(), token_file.as_deref()).map(drop),
        };
        checked.map_err(|error| error.to_string())
    }

    async fn read(self) -> Result<String, AnyError> {
        match self {
            KeySource::File(path) => spawn_blocking(move || read_text(&path)).await?,
            KeySource::Url { url, ca, token_file } => {
                let (verifier, head) = spawn_blocking(move || prepare(ca, token_file.as_deref())).await??;
                let (status, body) = Connection::open(url, verifier).await?.send(head, String::new()).await?;
                if !status.is_success() {
                    return Err(format!("HTTP {status}").into());
                }
                Ok(input::text::read(&body)?.to_owned())
            }
        }
    }
}

impl Issuer {
    pub(super) fn new(name: &str, source: &KeySource, cache: &Path) -> Issuer {
        let saved = match source {
            KeySource::File(path) => path.clone(),
            KeySource::Url { url, .. } => {
                cache.join(format!("jwks-{}.json", Fingerprint::of(format!("{name} {url}").as_bytes())))
            }
        };
        // `follow` reports what is wrong.
        let keys = read_text(&saved).and_then(|text| keys_in(&text)).unwrap_or_default();
        let state = Mutex::new(State { keys, ..State::default() });
        Issuer { name: name.to_owned(), source: source.clone(), saved, state, unknown_key: Notify::new() }
    }

    /// The keys that may have signed a token with this `kid`. A new key is refused for good only
    /// after the issuer was asked, because clients do not retry such a refusal.
    pub(super) fn keys(&self, id: Option<&str>) -> Result<Vec<Arc<Key>>, Mismatch> {
        let mut state = self.state();
        let fits =
            |key: &&Arc<Key>| id.zip(key.jwk.common.key_id.as_deref()).is_none_or(|(id, own)| id == own);
        let keys: Vec<_> = state.keys.iter().filter(fits).cloned().collect();
        if !keys.is_empty() {
            return Ok(keys);
        }
        if state.unknown.len() >= UNKNOWN_MAX {
            state.unknown.clear();
        }
        let hash = Fingerprint::of(id.unwrap_or_default().as_bytes()).0;
        let first_seen = *state.unknown.entry(hash).or_insert_with(Instant::now);
        self.unknown_key.notify_one();
        if state.read_at > Some(first_seen) {
            return Err(Mismatch::Invalid("the JWT's issuer has no such key"));
        }
        Err(Mismatch::KeyPending)
    }

    pub(super) fn error(&self) -> Option<String> {
        self.state().error.clone()
    }

    pub(super) async fn follow(self: Arc<Issuer>) {
        loop {
            let error = self.refresh().await.err().map(|cause| {
                format!("the keys of {} were not updated ({cause}): check the issuer, and keys and keys_ca in auth.bindings", self.name)
            });
            if let Some(message) = error.as_ref().filter(|_| error != self.error()) {
                tracing::warn!("{message}");
            }
            self.state().error = error;
            tokio::time::sleep(PAUSE).await;
            drop(tokio::time::timeout(READ_EVERY - PAUSE, self.unknown_key.notified()).await);
        }
    }

    async fn refresh(&self) -> Result<(), AnyError> {
        let began = Instant::now();
        let text = self.source.clone().read().await?;
        self.state().keys = keys_in(&text)?;
        self.state().read_at = Some(began);
        if matches!(self.source, KeySource::Url { .. }) {
            let path = self.saved.clone();
            spawn_blocking(move || save(&path, &text)).await??;
        }
        Ok(())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn save(path: &Path, text: &str) -> Result<(), String> {
    if read_text(path).is_ok_and(|saved| saved == text) {
        return Ok(());
    }
    let folder = files::above(path);
    files::make_folders(folder).and_then(|()| files::replace(path, text)).map_err(|error| {
        format!("they are in use, but {} cannot be written: {error}; set auth.keys_cache", folder.display())
    })
}

/// Reads the files for one request. Both may rotate.
fn prepare(
    ca: Option<PathBuf>,
    token_file: Option<&Path>,
) -> Result<(Arc<WebPkiServerVerifier>, Builder), AnyError> {
    let verifier = https::verifier(ca)?;
    let mut head = Builder::new();
    if let Some(path) = token_file {
        let invalid = |fault: String| format!("keys_token_file: {fault}");
        let bytes = input::file::read_credential(path).map_err(invalid)?;
        let token = input::text::read(&bytes).map_err(|error| invalid(error.to_string()))?;
        head = head.header(header::AUTHORIZATION, format!("Bearer {}", token.trim()));
    }
    Ok((verifier, head))
}

fn read_text(path: &Path) -> Result<String, AnyError> {
    let bytes = input::file::read(path).map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(input::text::read(&bytes).map_err(|error| format!("{}: {error}", path.display()))?.to_owned())
}

/// Skips the keys that are not public keys for signatures.
fn keys_in(text: &str) -> Result<Vec<Arc<Key>>, AnyError> {
    let set: serde_json::Value = serde_json::from_str(text).unwrap_or_default();
    let usable = |entry: &serde_json::Value| {
        let jwk: Jwk = serde_json::from_value(with_base64url(entry.clone())).ok()?;
        let public = DecodingKey::from_jwk(&jwk).ok().filter(|key| key.family() != AlgorithmFamily::Hmac)?;
        // A SPIFFE bundle marks its keys for JWTs with `jwt-svid`.
        let signs = matches!(entry["use"].as_str(), None | Some("sig" | "jwt-svid"));
        signs.then(|| Arc::new(Key { jwk, public: without_sign_byte(public) }))
    };
    let keys: Vec<_> = set["keys"].as_array().into_iter().flatten().filter_map(usable).collect();
    // An empty list withdraws all keys.
    if keys.is_empty() && set["keys"] != serde_json::json!([]) {
        return Err(
            "`keys` must lead to a JSON Web Key Set with a public key, such as the issuer's jwks_uri".into(),
        );
    }
    Ok(keys)
}

/// Some issuers keep the sign byte of an RSA modulus.
fn without_sign_byte(key: DecodingKey) -> DecodingKey {
    match key.kind() {
        DecodingKeyKind::RsaModulusExponent { n, e } if n.first() == Some(&0) => {
            DecodingKey::from_rsa_raw_components(&n[1..], e)
        }
        _ => key,
    }
}

/// Some issuers pad the numbers of a key, or use the standard alphabet of Base64.
fn with_base64url(mut key: serde_json::Value) -> serde_json::Value {
    for field in ["n", "e", "x", "y"] {
        if let Some(serde_json::Value::String(number)) = key.get_mut(field) {
            *number = number.trim_end_matches('=').replace('+', "-").replace('/', "_");
        }
    }
    key
}

#[cfg(test)]
mod tests {
    use rustls::pki_types::PrivateKeyDer;
    use rustls::{NamedGroup, ServerConfig};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    use super::*;

    #[tokio::test]
    async fn keys_are_read_from_an_issuer_with_only_p384() {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).unwrap();
        let cert =
            rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap().self_signed(&key).unwrap();
        let ca = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&ca, cert.pem()).unwrap();
        let mut provider = pki::provider_with_p384();
        provider.kx_groups.retain(|group| group.name() == NamedGroup::secp384r1);
        let config = ServerConfig::builder_with_provider(provider.into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![cert.der().clone()], PrivateKeyDer::Pkcs8(key.serialize_der().into()))
            .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}/keys", listener.local_addr().unwrap()).parse().unwrap();
        let serve = async {
            let tcp = listener.accept().await.unwrap().0;
            let mut stream = TlsAcceptor::from(Arc::new(config)).accept(tcp).await.unwrap();
            stream.read_u8().await.unwrap();
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 4\r\n\r\nkeys").await.unwrap();
            stream
        };
        let source = KeySource::Url { url, ca: Some(ca.path().to_owned()), token_file: None };
        assert_eq!(tokio::join!(source.read(), serve).0.unwrap(), "keys");
    }
}
