//! Authenticates clients. A member stores no sessions, so the token of a login carries all its state.
//!
//! The password is a token of Tenure. The user name `keyspace=NAME` states the keyspace, and other
//! user names are ignored. A token without a namespace must state it, because a client in a default
//! keyspace would not exclude its peers. The login returns:
//!
//! ```text
//! PASSWORD                  if the credential leads to the keyspace by itself
//! keyspace.HEX.PASSWORD     otherwise. HEX is the keyspace's name
//! ```
//!
//! A client can edit the name, so the name is authorized on each call.

use axum::http::request::Parts;
use data_encoding::HEXLOWER;

use crate::call::Port;
use crate::error::Error;
use crate::service::{AccessError, Caller, Service};
use crate::transport::format::Format;
use crate::transport::metadata;
use crate::wire::{AuthenticateRequest, AuthenticateResponse};

const PREFIX: &str = "keyspace.";

pub(crate) async fn log_in<S: Service>(
    port: &Port<S>,
    parts: &Parts,
    request: AuthenticateRequest,
) -> Result<AuthenticateResponse, Error> {
    if !port.service.authenticates() {
        return Err(Error::AuthenticationOff);
    }
    let mut token = request.password.trim().to_owned();
    let caller = match port.service.authenticate(parts, Some(&token)).await {
        Err(AccessError::Missing | AccessError::Invalid) => return Err(Error::WrongPassword),
        result => result?,
    };
    let must_state = caller.must_state_keyspace();
    match stated_keyspace(&request.name) {
        Some(keyspace) => {
            port.service.select_keyspace(caller, keyspace)?;
            if must_state {
                token = format!("{PREFIX}{}.{token}", HEXLOWER.encode(keyspace.as_bytes()));
            }
        }
        None if must_state => return Err(Error::NoKeyspace),
        None => {}
    }
    Ok(AuthenticateResponse { header: port.header(0), token })
}

/// The client of any other call.
pub(crate) async fn caller<S: Service>(
    port: &Port<S>,
    parts: &Parts,
    format: Format,
) -> Result<S::Caller, Error> {
    let token = metadata::token(&parts.headers);
    if let Some((keyspace, password)) = token.and_then(split) {
        let caller = port.service.authenticate(parts, Some(password)).await?;
        return Ok(port.service.select_keyspace(caller, &keyspace)?);
    }
    let caller = port.service.authenticate(parts, token).await?;
    if caller.must_state_keyspace() {
        // Only etcd's own text makes a gRPC client log in again, which succeeds or explains why not.
        return Err(if matches!(format, Format::Grpc) { Error::InvalidToken } else { Error::NoKeyspace });
    }
    Ok(caller)
}

/// Tolerates letter case, spaces, and the quotes that a file of variables can leave in a value. Such
/// a user name would otherwise be ignored without notice.
fn stated_keyspace(user: &str) -> Option<&str> {
    let unquoted = |text| str::trim(text).trim_matches(['"', '\'']);
    let (key, name) = user.split_once('=')?;
    unquoted(key).eq_ignore_ascii_case("keyspace").then(|| unquoted(name))
}

/// The keyspace and the password of a token in the second form.
fn split(token: &str) -> Option<(String, &str)> {
    let (hex, password) = token.strip_prefix(PREFIX)?.split_once('.')?;
    Some((String::from_utf8(HEXLOWER.decode(hex.as_bytes()).ok()?).ok()?, password))
}
