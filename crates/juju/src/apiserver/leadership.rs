//! `LeadershipService` v2: units claim the leadership of their application, or wait until it is
//! free.
//!
//! | caller | may claim for | may wait for |
//! |---|---|---|
//! | a unit | itself, in its own application | its application |
//! | an application | any of its units | itself |
//!
//! Everything else gets `permission denied`. Unlike Juju, Tenure checks that the unit belongs to
//! the application. With `juju.load_test_any_holder`, any unit or application may claim for any
//! unit.

use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};

use super::errors::{Error, MethodResult, item, items};
use super::leases::{self, CallContext, ClaimError};
use super::secretary::LeaseKind;
use super::service::Service;
use super::tags::{Tag, application_of, is_application};

/// The valid durations of a claim.
const SECONDS: std::ops::RangeInclusive<f64> = 5.0..=300.0;

#[derive(Debug, Default, Deserialize)]
pub(super) struct Claims {
    #[serde(default)]
    params: Option<Vec<LeadershipClaim>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
struct LeadershipClaim {
    application_tag: String,
    unit_tag: String,
    /// In seconds.
    duration: f64,
}

/// Juju serializes an application tag as its bare name, without the prefix.
#[derive(Debug, Default, Deserialize)]
pub(super) struct ApplicationName {
    #[serde(default)]
    name: String,
}

/// Executes the claims in order. Each succeeds or fails independently.
pub(super) async fn claim<S: Service>(context: CallContext<S>, claims: Claims) -> MethodResult {
    let mut results = Vec::new();
    for claim in items(claims.params)? {
        results.push(item(claim_one(&context, &claim).await));
    }
    Ok(json!({"results": results}))
}

async fn claim_one<S: Service>(context: &CallContext<S>, claim: &LeadershipClaim) -> Result<(), Error> {
    let (connection, identity) = context;
    let (Some(Tag::Application(application)), Some(Tag::Unit(unit))) =
        (Tag::parse(&claim.application_tag), Tag::parse(&claim.unit_tag))
    else {
        return Err(Error::permission_denied());
    };
    if !SECONDS.contains(&claim.duration) {
        return Err(Error::plain("invalid duration"));
    }
    if !connection.settings.any_holder && !may_claim(&identity.tag, &application, &unit) {
        return Err(Error::permission_denied());
    }
    let ttl = Duration::from_secs_f64(claim.duration);
    leases::claim(connection, identity, LeaseKind::Leadership, &application, &unit, ttl).await.map_err(
        |why| match why {
            ClaimError::Denied => Error::new("leadership claim denied", "leadership claim denied"),
            ClaimError::Failed(error) => error,
        },
    )
}

fn may_claim(who: &Tag, application: &str, unit: &str) -> bool {
    let is_its_own = application_of(unit) == application;
    match who {
        Tag::Unit(own) => own == unit && is_its_own,
        Tag::Application(own) => own == application && is_its_own,
        _ => false,
    }
}

/// Responds when the application has no leader.
pub(super) async fn block_until_released<S: Service>(
    context: CallContext<S>,
    named: ApplicationName,
) -> MethodResult {
    let (connection, identity) = &context;
    let is_member = match &identity.tag {
        Tag::Unit(own) => application_of(own) == named.name,
        Tag::Application(own) => *own == named.name,
        _ => false,
    };
    let may = is_application(&named.name) && (is_member || connection.settings.any_holder);
    let waited = if may {
        leases::wait(connection, identity, LeaseKind::Leadership, &named.name).await
    } else {
        Err(Error::permission_denied())
    };
    Ok(waited.map_or_else(|error| json!({"error": error.item()}), |()| Value::Object(Default::default())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_claims_for_itself_and_an_application_for_its_units() {
        let (unit, application) = (Tag::Unit("mysql/0".into()), Tag::Application("mysql".into()));
        let cases = [
            (&unit, "mysql", "mysql/0", true),
            (&unit, "mysql", "mysql/1", false),
            (&unit, "wordpress", "mysql/0", false),
            (&unit, "wordpress", "wordpress/0", false),
            (&application, "mysql", "mysql/7", true),
            (&application, "mysql", "wordpress/0", false),
            (&application, "wordpress", "wordpress/0", false),
            (&Tag::Machine("0".into()), "mysql", "mysql/0", false),
            (&Tag::User("admin".into()), "mysql", "mysql/0", false),
        ];
        for (who, application, unit, may) in cases {
            assert_eq!(may_claim(who, application, unit), may, "{who} for {unit} of {application}");
        }
    }
}
