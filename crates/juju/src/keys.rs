//! Maps Juju's lease keys to Tenure's. Juju's API, reports and snapshots all use this mapping.
//!
//! ```text
//!   Juju's key: namespace, model, lease                       Tenure's: namespace, name
//!   application-leadership, 8e6e…, mysql        ◀──────▶      application-leadership:8e6e…, mysql
//!   singular-controller,    8e6e…, 8e6e…        ◀──────▶      singular-controller:8e6e…,    8e6e…
//! ```
//!
//! The model is part of the namespace, so each model has its own quotas, tokens, lists and history.
//! The lease is named after the application, because authorization gives a unit access to the lease
//! of that name. The longest namespace uses 59 of the 64 bytes allowed.

use lease::NAMESPACE_BYTES_MAX;

/// The instance of every Juju holder. Juju identifies a holder by name only.
pub const JUJU_INSTANCE: u64 = u64::from_be_bytes(*b"\0\0\0\0juju");

/// Separates Juju's namespace from the model.
const BETWEEN: char = ':';
/// The length of a model's UUID.
const UUID_BYTES: usize = 36;

const _: () = assert!(
    JujuNamespace::ApplicationLeadership.as_str().len() + 1 + UUID_BYTES <= NAMESPACE_BYTES_MAX,
    "a model's leases must have a namespace"
);

/// One of Juju's lease namespaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum JujuNamespace {
    /// Which unit leads its application.
    ApplicationLeadership,
    /// Which controller's machine is responsible for a model, or for the controller itself.
    SingularController,
}

impl JujuNamespace {
    /// All namespaces.
    pub const ALL: [JujuNamespace; 2] =
        [JujuNamespace::ApplicationLeadership, JujuNamespace::SingularController];

    /// Parses Juju's name for a namespace.
    pub fn parse(text: &str) -> Option<JujuNamespace> {
        JujuNamespace::ALL.into_iter().find(|namespace| namespace.as_str() == text)
    }

    /// Juju's name for the namespace.
    pub const fn as_str(self) -> &'static str {
        match self {
            JujuNamespace::ApplicationLeadership => "application-leadership",
            JujuNamespace::SingularController => "singular-controller",
        }
    }

    /// The Tenure namespace that holds these leases for `model`.
    pub fn of_model(self, model: &str) -> String {
        format!("{}{BETWEEN}{model}", self.as_str())
    }

    /// The inverse of [`JujuNamespace::of_model`]. Returns `None` for any other namespace.
    pub fn read(namespace: &str) -> Option<(JujuNamespace, &str)> {
        let (juju, model) = namespace.split_once(BETWEEN)?;
        JujuNamespace::parse(juju).filter(|_| is_model_uuid(model)).map(|juju| (juju, model))
    }
}

/// Whether `text` is a lower-case UUID, such as `8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11`.
pub fn is_model_uuid(text: &str) -> bool {
    let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    text.len() == UUID_BYTES
        && text.bytes().enumerate().all(|(at, byte)| match at {
            8 | 13 | 18 | 23 => byte == b'-',
            _ => is_digit(byte),
        })
}

/// Formats a 128-bit number as a UUID.
pub fn juju_uuid(number: u128) -> String {
    let digits = format!("{number:032x}");
    [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]).join("-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_written_as_a_uuid() {
        assert_eq!(juju_uuid(0x8e6e), "00000000-0000-0000-0000-000000008e6e");
        assert!(is_model_uuid(&juju_uuid(0)) && is_model_uuid(&juju_uuid(u128::MAX)));
    }

    const UUID: &str = "8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11";

    #[test]
    fn namespaces_round_trip() {
        for namespace in JujuNamespace::ALL {
            let ours = namespace.of_model(UUID);
            assert_eq!(JujuNamespace::read(&ours), Some((namespace, UUID)));
            assert!(lease::Namespace::parse(&ours).is_ok(), "{ours}");
        }
        assert_eq!(
            JujuNamespace::ApplicationLeadership.of_model(UUID),
            "application-leadership:8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11"
        );
    }

    #[test]
    fn other_namespaces_are_not_mapped() {
        let others = [
            "default".to_owned(),
            "application-leadership".to_owned(),
            "application-leadership:".to_owned(),
            format!("application-leadership:{}", UUID.to_uppercase()),
            format!("application-leadership:{UUID}0"),
            format!("leadership:{UUID}"),
            format!(":{UUID}"),
            format!("application-leadership:{}", UUID.replace('-', "0")),
        ];
        for other in others {
            assert_eq!(JujuNamespace::read(&other), None, "{other}");
        }
    }
}
