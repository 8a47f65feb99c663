//! Sends the request of an invited machine, only to servers with the invitation's CA.

use std::sync::Arc;
use std::time::{Duration, Instant};

use api::wire::{ErrorBody, Kind};
use auth::https::{self, AnyError, Connection};
use auth::tls::{Fingerprint, member_of};
use axum::http::{Request, header};
use input::message::clean;
use pki::ALGORITHMS;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{Error, RootCertStore};
use tokio::task::JoinSet;

use super::{InvitationText, JoinError, JoinRequest, JoinResponse, callback};

/// The delay before the next round, after every member was tried.
const PAUSE: Duration = Duration::from_millis(300);

/// Asks each member in turn, until one decides. After any error but [`JoinError::Unreached`], a use
/// of the invitation may be spent.
pub(super) async fn send(
    invitation: &InvitationText,
    request: &JoinRequest,
    callback: Option<&callback::Callback>,
    patience: Duration,
) -> Result<JoinResponse, JoinError> {
    let began = Instant::now();
    let mut was_sent = false;
    loop {
        let mut why = Vec::new();
        for address in &invitation.addresses {
            let mut answering = match callback {
                Some(callback) => callback.answer().await?,
                None => JoinSet::new(),
            };
            let result = ask(address, invitation.ca, request, callback.is_some(), &mut was_sent).await;
            answering.shutdown().await;
            match result {
                Ok(decision) => return decision.map_err(JoinError::Refused),
                Err(cause) => why.push(format!("{address}: {cause}")),
            }
        }
        if began.elapsed() >= patience {
            return Err(if was_sent { JoinError::Unknown { why } } else { JoinError::Unreached { why } });
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// The inner error is a refusal.
async fn ask(
    address: &str,
    ca: Fingerprint,
    request: &JoinRequest,
    wants_callback: bool,
    was_sent: &mut bool,
) -> Result<Result<JoinResponse, String>, AnyError> {
    let url = https::url(&format!("https://{address}/v1/join")).ok_or("the address is malformed")?;
    let connection = Connection::open(url, Arc::new(PinnedCa(ca))).await?;
    *was_sent = true;
    let mut head = Request::post("/").header(header::CONTENT_TYPE, "application/json");
    if wants_callback {
        head = head.header(callback::HEADER, "true");
    }
    let (status, body) = connection.send(head, serde_json::to_string(request)?).await?;
    // The parser's error could quote a key.
    let unexpected = |_| format!("an unexpected response with HTTP {status}");
    if status.is_success() {
        return Ok(Ok(serde_json::from_slice(&body).map_err(unexpected)?));
    }
    let ErrorBody { error } = serde_json::from_slice(&body).map_err(unexpected)?;
    let may_pass = matches!(error.code.kind(), Kind::Unavailable | Kind::Unknown)
        || error.code == api::wire::Code::Version;
    if may_pass { Err(clean(&error.message).into()) } else { Ok(Err(error.message)) }
}

/// Accepts a member's certificate from the CA with this fingerprint. Any member may get the secret,
/// so the host name does not matter.
#[derive(Debug)]
pub(in crate::setup) struct PinnedCa(pub(in crate::setup) Fingerprint);

impl ServerCertVerifier for PinnedCa {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let foreign = || {
            Error::General(
                "the server has another CA than the invitation, and did not get the secret".to_owned(),
            )
        };
        let mut roots = RootCertStore::empty();
        roots.add(chain.iter().find(|ca| Fingerprint::of(ca) == self.0).ok_or_else(foreign)?.clone())?;
        verify_server_cert_signed_by_trust_anchor(
            &ParsedCertificate::try_from(leaf)?,
            &roots,
            &[],
            now,
            ALGORITHMS.all,
        )?;
        member_of(Some(std::slice::from_ref(leaf))).map_err(Error::General)?;
        Ok(ServerCertVerified::assertion())
    }

    pki::verify_signatures!();
}
