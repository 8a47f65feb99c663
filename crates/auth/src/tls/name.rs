//! The identity in a certificate: a URI among its subject alternative names.
//!
//! ```text
//! tenure://CLUSTER/member/1             CLUSTER is 32 hexadecimal digits
//! tenure://CLUSTER/operator/alice
//! tenure://CLUSTER/unit/prod/mysql/0    may act only as holder mysql/0 in namespace prod
//! tenure://CLUSTER/app-admin/prod/bob   limited to one namespace, like reader/prod/bob
//! tenure://CLUSTER/auditor/bob          all namespaces, like reader/bob
//! tenure://CLUSTER/ca/client            the CA for clients and the client port
//! tenure://CLUSTER/ca/peer              the CA for members
//! ```
//!
//! An address never serves as an identity, because it can change. A common name needs a binding.

use std::fmt;
use std::str::FromStr;

/// The prefix of every name.
const SCHEME: &str = "tenure://";
/// The maximum length of an operator's name, in bytes.
const OPERATOR_BYTES_MAX: usize = 64;

/// The identity of a certificate's owner.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
#[display("{SCHEME}{cluster:032x}/{role}")]
pub struct Name {
    /// The cluster's id.
    pub cluster: u128,
    /// The owner's role and name.
    pub role: Role,
}

/// The role and name of a certificate's owner in its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// A member, by its id.
    Member(u64),
    /// An operator, by name.
    Operator(String),
    /// A client with one of the restricted roles that tokens can also have.
    Client {
        /// The role.
        role: lease::Role,
        /// The namespace, or `None` for all.
        namespace: Option<String>,
        /// The client's name. For a unit, this is its holder.
        who: String,
    },
    /// The CA that issues to clients, and to the members' client ports.
    ClientCa,
    /// The CA that issues to members.
    PeerCa,
}

/// Why a URI is not a valid name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidName(&'static str);

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Role::Member(member) => write!(f, "member/{member}"),
            Role::Operator(operator) => write!(f, "operator/{operator}"),
            Role::Client { role, namespace: Some(namespace), who } => write!(f, "{role}/{namespace}/{who}"),
            Role::Client { role, namespace: None, who } => write!(f, "{role}/{who}"),
            Role::ClientCa => f.write_str("ca/client"),
            Role::PeerCa => f.write_str("ca/peer"),
        }
    }
}

impl FromStr for Name {
    type Err = InvalidName;

    fn from_str(text: &str) -> Result<Name, InvalidName> {
        let rest = text.strip_prefix(SCHEME).ok_or(InvalidName("it does not begin with tenure://"))?;
        let (cluster, role) = rest.split_once('/').ok_or(InvalidName("it names no role"))?;
        let is_id =
            cluster.len() == 32 && cluster.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        let cluster = u128::from_str_radix(cluster, 16)
            .ok()
            .filter(|_| is_id)
            .ok_or(InvalidName("its cluster is not 32 hexadecimal digits in lower case"))?;
        let (role, subject) =
            role.split_once('/').ok_or(InvalidName("its role is not followed by a name"))?;
        let role = match (role, subject) {
            ("member", _) => Role::Member(member(subject)?),
            ("operator", _) => Role::Operator(operator(subject)?),
            ("ca", "client") => Role::ClientCa,
            ("ca", "peer") => Role::PeerCa,
            (of, _) => match lease::Role::parse(of) {
                Some(role) => client(role, subject)?,
                None => {
                    return Err(InvalidName(
                        "its role is not member, operator, ca/client, ca/peer or a client role",
                    ));
                }
            },
        };
        Ok(Name { cluster, role })
    }
}

/// Parses a client's name. A namespace is required for apps, units and app-admins, optional for
/// readers, and not allowed for auditors and backups.
fn client(role: lease::Role, subject: &str) -> Result<Role, InvalidName> {
    let (namespace, who) = match (role, subject.split_once('/')) {
        (lease::Role::Auditor | lease::Role::Backup | lease::Role::Operator, _)
        | (lease::Role::Reader, None) => (None, subject),
        (_, Some((namespace, who))) => (Some(namespace), who),
        (_, None) => return Err(InvalidName("its role needs a namespace: ROLE/NAMESPACE/WHO")),
    };
    let who = match role {
        lease::Role::Unit => lease::Holder::parse(who).map(|_| who.to_owned()),
        _ => return Ok(Role::Client { role, namespace: scope(namespace)?, who: operator(who)? }),
    };
    let who = who.map_err(|_| {
        InvalidName("its unit is not a valid holder: 1 to 256 bytes, without invisible characters")
    })?;
    Ok(Role::Client { role, namespace: scope(namespace)?, who })
}

fn scope(namespace: Option<&str>) -> Result<Option<String>, InvalidName> {
    let parsed = namespace.map(|namespace| lease::Namespace::parse(namespace).map(|_| namespace.to_owned()));
    parsed
        .transpose()
        .map_err(|_| InvalidName("its namespace is invalid: 1 to 64 bytes, without invisible characters"))
}

fn member(text: &str) -> Result<u64, InvalidName> {
    let number = text.parse::<u64>().ok().filter(|number| *number > 0);
    // Each member has one spelling, so reject 01 and +1.
    number
        .filter(|number| number.to_string() == text)
        .ok_or(InvalidName("its member is not a whole number from 1"))
}

/// Validates an operator's name, which must need no escaping in a URI or a file name.
pub fn operator(text: &str) -> Result<String, InvalidName> {
    let fits = (1..=OPERATOR_BYTES_MAX).contains(&text.len());
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
    if fits && text.bytes().all(plain) && !text.starts_with(['.', '-']) {
        Ok(text.to_owned())
    } else {
        Err(InvalidName(
            "an operator's name has 1 to 64 letters, digits, '-', '_' or '.', and starts with a \
             letter, a digit or '_'",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLUSTER: &str = "000102030405060708090a0b0c0d0e0f";

    #[test]
    fn names_round_trip() {
        let client = |role, namespace: Option<&str>, who: &str| Role::Client {
            role,
            namespace: namespace.map(str::to_owned),
            who: who.to_owned(),
        };
        for role in [
            Role::Member(7),
            Role::Operator("alice.b-2".to_owned()),
            Role::ClientCa,
            Role::PeerCa,
            client(lease::Role::Unit, Some("prod"), "mysql/0"),
            client(lease::Role::AppAdmin, Some("prod"), "bob"),
            client(lease::Role::Reader, Some("prod"), "bob"),
            client(lease::Role::Reader, None, "bob"),
            client(lease::Role::Auditor, None, "eve"),
        ] {
            let name = Name { cluster: 0x0001_0203_0405_0607_0809_0a0b_0c0d_0e0f, role };
            assert_eq!(name.to_string(), format!("tenure://{CLUSTER}/{}", name.role));
            assert_eq!(name.to_string().parse(), Ok(name));
        }
    }

    #[test]
    fn invalid_name_reports_the_wrong_part() {
        let cases = [
            ("https://a/member/1", "begin with tenure://"),
            ("tenure://", "names no role"),
            ("tenure://abc/member/1", "32 hexadecimal digits"),
            (&format!("tenure://{}/member/1", CLUSTER.to_uppercase()), "lower case"),
            (&format!("tenure://{CLUSTER}/member"), "not followed by a name"),
            (&format!("tenure://{CLUSTER}/member/0"), "whole number from 1"),
            (&format!("tenure://{CLUSTER}/member/01"), "whole number from 1"),
            (&format!("tenure://{CLUSTER}/member/1/2"), "whole number from 1"),
            (&format!("tenure://{CLUSTER}/king/1"), "not member, operator"),
            (&format!("tenure://{CLUSTER}/unit/mysql"), "needs a namespace"),
            (&format!("tenure://{CLUSTER}/unit/prod/../x"), "not a valid holder"),
            (&format!("tenure://{CLUSTER}/auditor/prod/eve"), "1 to 64"),
            (&format!("tenure://{CLUSTER}/operator/"), "1 to 64"),
            (&format!("tenure://{CLUSTER}/operator/a/b"), "1 to 64"),
            (&format!("tenure://{CLUSTER}/operator/.."), "1 to 64"),
        ];
        for (text, why) in cases {
            let error = text.parse::<Name>().unwrap_err().to_string();
            assert!(error.contains(why), "{text}: {error}");
        }
    }
}
