//! Finds the CA that a connection's certificate depends on, and reports when that CA is retired.
//!
//! Retiring its CA is the only remedy for a leaked certificate, so it must end open connections too.
//! The CA is determined once, after the handshake. A connection therefore keeps no certificate, and
//! a reload verifies none.

use std::sync::Arc;
use std::time::Duration;

use pki::first_expiry;
use rustls::RootCertStore;
use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime};
use rustls::server::WebPkiClientVerifier;
use tokio::sync::watch;

use super::{Fingerprint, provider};

/// The ids of the CAs that a port trusts now. All configurations of the port share it.
pub(super) type TrustedIds = watch::Sender<Vec<Fingerprint>>;

/// The CAs in one configuration of a port.
#[derive(Default)]
pub struct Authorities {
    anchors: Vec<TrustAnchor<'static>>,
    trusted: TrustedIds,
}

/// The CA of one connection.
pub struct Issuer {
    id: Fingerprint,
    trusted: watch::Receiver<Vec<Fingerprint>>,
}

impl Authorities {
    /// Makes `roots` the port's CAs, which retires all others. This must be the last step of a
    /// reload, because a failed reload changes nothing.
    pub(super) fn install(roots: Option<RootCertStore>, trusted: &TrustedIds) -> Authorities {
        let anchors = roots.map_or_else(Vec::new, |store| store.roots);
        let ids = anchors.chunks(1).chain([&anchors[..]]).map(id_of).collect();
        trusted.send_if_modified(|current| std::mem::replace(current, ids) != *current);
        Authorities { anchors, trusted: trusted.clone() }
    }

    /// The CA of a chain that a handshake has verified with these CAs. If that is unclear, the
    /// chain depends on the whole set, and any change of the set ends its connection.
    pub fn issuer_of(&self, chain: &[CertificateDer<'_>]) -> Issuer {
        let named: Vec<_> = self.anchors.iter().filter(|anchor| is_named_in(chain, anchor)).collect();
        // During a rotation, the old and the new CA have the same name. Only then is a signature
        // needed to tell them apart.
        let found = named.iter().copied().find(|anchor| named.len() == 1 || has_signed(anchor, chain));
        let id = id_of(found.map_or(&self.anchors[..], std::slice::from_ref));
        Issuer { id, trusted: self.trusted.subscribe() }
    }
}

impl Issuer {
    /// Completes once the port no longer trusts this CA. That may have happened during the
    /// handshake.
    pub async fn retired(mut self) {
        if self.trusted.wait_for(|ids| !ids.contains(&self.id)).await.is_err() {
            // The port's files are no longer reloaded.
            std::future::pending::<()>().await;
        }
    }
}

/// Identifies CAs by what verification uses, so that a CA stays if only its dates are renewed.
fn id_of(anchors: &[TrustAnchor<'_>]) -> Fingerprint {
    let parts = anchors.iter().flat_map(|anchor| {
        let constraints = anchor.name_constraints.as_deref().unwrap_or_default();
        [&anchor.subject[..], &anchor.subject_public_key_info[..], constraints]
    });
    Fingerprint::of(&parts.collect::<Vec<_>>().concat())
}

/// Whether the CA's name occurs in the chain. It must, if the chain leads to that CA.
fn is_named_in(chain: &[CertificateDer<'_>], anchor: &TrustAnchor<'_>) -> bool {
    let name = &anchor.subject[..];
    name.is_empty() || chain.iter().any(|der| der.windows(name.len()).any(|bytes| bytes == name))
}

pub(super) fn has_signed(anchor: &TrustAnchor<'static>, chain: &[CertificateDer<'_>]) -> bool {
    let Some((leaf, issuers)) = chain.split_first() else { return false };
    // A client with a token may present an expired certificate.
    let seconds = UnixTime::now().as_secs().min(first_expiry(std::slice::from_ref(leaf)));
    let at = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
    let roots = Arc::new(RootCertStore { roots: vec![anchor.clone()] });
    // This also fits a peer's listener, because a member has one certificate for both directions.
    let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider()).build();
    verifier.is_ok_and(|verifier| verifier.verify_client_cert(leaf, issuers, at).is_ok())
}
