//! Validates lease names, holders and durations for all facades. Juju calls this the *secretary*.
//!
//! | namespace | lease | holder | duration |
//! |---|---|---|---|
//! | `application-leadership` | application name | unit name | above 0 |
//! | `singular-controller` | controller or model UUID | machine or controller agent tag | above 0 |

use std::time::Duration;

use lease::Quoted;

use super::errors::Error;
use super::tags::{Tag, is_application, is_unit};
use crate::JujuNamespace;

/// One of Juju's namespaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LeaseKind {
    /// Which unit leads its application.
    Leadership,
    /// Which controller agent is responsible for a model or for the controller.
    Singular,
}

/// The valid lease names in [`LeaseKind::Singular`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Uuids<'a> {
    pub(super) controller: &'a str,
    pub(super) model: &'a str,
}

struct Rule {
    is_lease: fn(&str, Uuids<'_>) -> bool,
    no_lease: &'static str,
    is_holder: fn(&str) -> bool,
    no_holder: &'static str,
}

const LEADERSHIP: Rule = Rule {
    is_lease: |lease, _| is_application(lease),
    no_lease: "not an application name",
    is_holder: is_unit,
    no_holder: "not a unit name",
};

const SINGULAR: Rule = Rule {
    is_lease: |lease, uuids| lease == uuids.controller || lease == uuids.model,
    no_lease: "expected controller or model UUID",
    is_holder: |holder| Tag::parse(holder).is_some_and(|tag| tag.is_controller_agent()),
    no_holder: "expected machine tag",
};

impl LeaseKind {
    fn rule(self) -> &'static Rule {
        match self {
            LeaseKind::Leadership => &LEADERSHIP,
            LeaseKind::Singular => &SINGULAR,
        }
    }

    /// The Tenure namespace that holds these leases for a model.
    pub(super) fn of_model(self, uuid: &str) -> String {
        let juju = match self {
            LeaseKind::Leadership => JujuNamespace::ApplicationLeadership,
            LeaseKind::Singular => JujuNamespace::SingularController,
        };
        juju.of_model(uuid)
    }

    /// Validates a claim.
    pub(super) fn check_claim(
        self,
        uuids: Uuids<'_>,
        lease: &str,
        holder: &str,
        ttl: Duration,
    ) -> Result<(), Error> {
        let rule = self.rule();
        let no = |what: String, why| Err(Error::plain(format!("cannot claim lease {what}: {why}")));
        match () {
            () if !(rule.is_lease)(lease, uuids) => no(format!("{lease:?}"), rule.no_lease),
            () if !(rule.is_holder)(holder) => no(format!("for holder {holder:?}"), rule.no_holder),
            () if ttl.is_zero() => no("for 0s".to_owned(), "non-positive"),
            () => Ok(()),
        }
    }

    /// Validates a pin. Juju has no such check, because its machines do not name the leases.
    pub(super) fn check_pin(self, uuids: Uuids<'_>, lease: &str) -> Result<(), Error> {
        let rule = self.rule();
        if (rule.is_lease)(lease, uuids) {
            Ok(())
        } else {
            Err(Error::plain(format!("cannot pin lease {}: {}", Quoted(lease), rule.no_lease)))
        }
    }

    /// Validates a wait.
    pub(super) fn check_wait(self, uuids: Uuids<'_>, lease: &str) -> Result<(), Error> {
        let rule = self.rule();
        if (rule.is_lease)(lease, uuids) {
            Ok(())
        } else {
            Err(Error::plain(format!("cannot wait for lease {lease:?} expiry: {}", rule.no_lease)))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UUIDS: Uuids<'_> = Uuids {
        controller: "c0000000-0000-4000-8000-000000000000",
        model: "a0000000-0000-4000-8000-000000000000",
    };

    #[test]
    fn each_rule_has_jujus_message() {
        let (long, none) = (Duration::from_secs(60), Duration::ZERO);
        let claims = [
            (LeaseKind::Leadership, "mysql", "mysql/0", long, None),
            (
                LeaseKind::Leadership,
                "mysql/0",
                "mysql/0",
                long,
                Some("lease \"mysql/0\": not an application name"),
            ),
            (
                LeaseKind::Leadership,
                "mysql",
                "mysql",
                long,
                Some("lease for holder \"mysql\": not a unit name"),
            ),
            (LeaseKind::Leadership, "mysql", "mysql/0", none, Some("lease for 0s: non-positive")),
            (LeaseKind::Singular, UUIDS.controller, "machine-0", long, None),
            (LeaseKind::Singular, UUIDS.model, "machine-0-lxd-1", long, None),
            (LeaseKind::Singular, UUIDS.model, "controller-0", long, None),
            (
                LeaseKind::Singular,
                "mysql",
                "machine-0",
                long,
                Some("lease \"mysql\": expected controller or model UUID"),
            ),
            (
                LeaseKind::Singular,
                UUIDS.model,
                "0",
                long,
                Some("lease for holder \"0\": expected machine tag"),
            ),
            (
                LeaseKind::Singular,
                UUIDS.model,
                "unit-mysql-0",
                long,
                Some("lease for holder \"unit-mysql-0\": expected machine tag"),
            ),
            (LeaseKind::Singular, UUIDS.model, "machine-0", none, Some("lease for 0s: non-positive")),
        ];
        for (kind, lease, holder, ttl, expected) in claims {
            let refused = kind.check_claim(UUIDS, lease, holder, ttl).err();
            assert_eq!(refused, expected.map(|why| Error::plain(format!("cannot claim {why}"))));
        }
        let refused = LeaseKind::Leadership.check_wait(UUIDS, "x/0").unwrap_err();
        assert_eq!(refused, Error::plain("cannot wait for lease \"x/0\" expiry: not an application name"));
        assert_eq!(LeaseKind::Singular.check_wait(UUIDS, UUIDS.model), Ok(()));
        let refused = LeaseKind::Leadership.check_pin(UUIDS, "a b").unwrap_err();
        assert_eq!(refused, Error::plain("cannot pin lease \"a b\": not an application name"));
        assert_eq!(LeaseKind::Leadership.check_pin(UUIDS, "mysql"), Ok(()));
    }

    #[test]
    fn model_namespaces_fit_the_length_limit() {
        let names = [LeaseKind::Leadership, LeaseKind::Singular].map(|kind| kind.of_model(UUIDS.model));
        assert_eq!(names[0], format!("application-leadership:{}", UUIDS.model));
        assert!(names.iter().all(|name| name.len() <= lease::NAMESPACE_BYTES_MAX));
    }
}
