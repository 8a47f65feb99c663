//! Verifies the signature and the dates of a JWT ([RFC 7519](https://www.rfc-editor.org/rfc/rfc7519)).

use std::collections::BTreeMap;
use std::sync::Arc;

use jsonwebtoken::dangerous::insecure_decode;
use jsonwebtoken::{AlgorithmFamily, TokenData, Validation};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use super::Mismatch::{self, Invalid};
use super::issuer::{Issuer, Key};

/// How many seconds the issuer's clock may be ahead.
const SKEW_MAX: u64 = 60;

/// Times are Unix seconds, and may have a fraction.
#[derive(Deserialize)]
pub(super) struct Claims {
    pub(super) iss: String,
    pub(super) sub: String,
    /// One audience, or a list.
    pub(super) aud: Value,
    exp: f64,
    nbf: Option<f64>,
    iat: Option<f64>,
}

impl Claims {
    pub(super) fn is_for(&self, audience: &str) -> bool {
        self.aud == audience || self.aud.as_array().is_some_and(|all| all.iter().any(|it| it == audience))
    }

    /// The last second of validity.
    pub(super) fn until(&self) -> u64 {
        (self.exp as u64).saturating_sub(1)
    }

    fn check_dates(&self, now: u64) -> Result<(), Mismatch> {
        if now > self.until() {
            return Err(Mismatch::Expired);
        }
        if [self.nbf, self.iat].into_iter().flatten().any(|start| start as u64 > now + SKEW_MAX) {
            return Err(Mismatch::Early);
        }
        Ok(())
    }

    pub(super) fn lifetime(&self, now: u64) -> u64 {
        (self.exp as u64).saturating_sub(self.iat.map_or(now, |issued| issued as u64))
    }
}

/// Returns the claims of a token that one of `issuers` has signed, and that is valid at `now`.
pub(super) fn verify(
    token: &str,
    issuers: &BTreeMap<String, Arc<Issuer>>,
    now: u64,
) -> Result<Claims, Mismatch> {
    // Until the signature is verified, the content can only select a key or refuse the token.
    let TokenData::<Claims> { header, claims } = insecure_decode(token).map_err(|_| {
        Invalid("the JWT is malformed, has an unknown algorithm, or lacks iss, sub, aud or exp")
    })?;
    let issuer =
        issuers.get(&claims.iss).ok_or_else(|| Mismatch::Issuer(input::message::clean(&claims.iss)))?;
    if header.alg.family() == AlgorithmFamily::Hmac {
        return Err(Invalid("the JWT's algorithm is not asymmetric"));
    }
    let dates = claims.check_dates(now);
    let keys = match issuer.keys(header.kid.as_deref()) {
        // No key could make this token valid, so its client must not wait for the issuer.
        Err(_) if dates.is_err() => {
            return Err(Invalid("the JWT has an unknown key, and has expired or is not valid yet"));
        }
        keys => keys?,
    };
    let mut validation = Validation::new(header.alg);
    // The expiry is checked above, without a leeway, and the audience by each binding.
    validation.validate_exp = false;
    validation.validate_aud = false;
    let has_signed = |key: &Arc<Key>| {
        key.jwk.common.key_algorithm.is_none_or(|only| only == header.alg.into())
            && jsonwebtoken::decode::<IgnoredAny>(token, &key.public, &validation).is_ok()
    };
    if !keys.iter().any(has_signed) {
        return Err(Invalid("the JWT's signature or algorithm does not fit its key"));
    }
    dates.map(|()| claims)
}
