//! Juju's names and tags. A tag combines an entity's kind and name in one word.
//!
//! ```text
//!  name          tag
//!  mysql         application-mysql
//!  mysql/0       unit-mysql-0          the slash becomes a dash
//!  0/lxd/1       machine-0-lxd-1
//!  admin@local   user-admin@local
//!  UUID          model-UUID, controller-UUID
//!  0             controller-0          a controller agent on Kubernetes
//! ```

use lease::Quoted;

use super::errors::Error;
use crate::is_model_uuid;

/// A parsed tag.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
pub(super) enum Tag {
    /// An application, by its name.
    #[display("application-{_0}")]
    Application(String),
    /// A unit, by its name.
    #[display("unit-{}", _0.replace('/', "-"))]
    Unit(String),
    /// A machine, by its id.
    #[display("machine-{}", _0.replace('/', "-"))]
    Machine(String),
    /// A user, by name.
    #[display("user-{_0}")]
    User(String),
    /// A model, by its UUID.
    #[display("model-{_0}")]
    Model(String),
    /// A controller, by its UUID.
    #[display("controller-{_0}")]
    Controller(String),
    /// An agent of a controller that has no machines, by its number.
    #[display("controller-{_0}")]
    ControllerAgent(String),
}

impl Tag {
    /// Returns `None` if the tag is invalid.
    pub(super) fn parse(text: &str) -> Option<Tag> {
        let (kind, id) = text.split_once('-')?;
        match kind {
            "application" if is_application(id) => Some(Tag::Application(id.to_owned())),
            "unit" => {
                let (application, number) = id.rsplit_once('-')?;
                let name = format!("{application}/{number}");
                is_unit(&name).then_some(Tag::Unit(name))
            }
            "machine" if !id.contains('/') => {
                let id = id.replace('-', "/");
                is_machine(&id).then_some(Tag::Machine(id))
            }
            "user" if is_user(id) => Some(Tag::User(id.to_owned())),
            "model" if is_model_uuid(id) => Some(Tag::Model(id.to_owned())),
            "controller" if is_model_uuid(id) => Some(Tag::Controller(id.to_owned())),
            "controller" if is_number(id) => Some(Tag::ControllerAgent(id.to_owned())),
            _ => None,
        }
    }

    /// Whether this kind of agent can hold a singular lease.
    pub(super) fn is_controller_agent(&self) -> bool {
        matches!(self, Tag::Machine(_) | Tag::ControllerAgent(_))
    }
}

/// Juju's error for an invalid tag. It names the kind if the prefix is known.
pub(super) fn invalid(text: &str) -> Error {
    const KINDS: [&str; 6] = ["application", "unit", "machine", "user", "model", "controller"];
    let kind = text.split_once('-').and_then(|(kind, _)| KINDS.into_iter().find(|known| *known == kind));
    let kind = kind.map_or(String::new(), |kind| format!("{kind} "));
    Error::plain(format!("{} is not a valid {kind}tag", Quoted(text)))
}

/// Whether this is a valid application name. Each dash-separated part must contain a letter, which
/// keeps unit tags unambiguous.
pub(super) fn is_application(name: &str) -> bool {
    let is_small = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let is_part =
        |part: &str| part.bytes().all(is_small) && part.bytes().any(|byte| byte.is_ascii_lowercase());
    name.starts_with(|first: char| first.is_ascii_lowercase()) && name.split('-').all(is_part)
}

/// Whether it is a unit's name.
pub(super) fn is_unit(name: &str) -> bool {
    name.split_once('/').is_some_and(|(application, number)| is_application(application) && is_number(number))
}

/// The application of a unit.
pub(super) fn application_of(unit: &str) -> &str {
    unit.split_once('/').map_or(unit, |(application, _)| application)
}

/// A machine id is a number, followed by a kind and a number for each nested container.
fn is_machine(id: &str) -> bool {
    let mut parts = id.split('/');
    let is_kind = |kind: &str| !kind.is_empty() && kind.bytes().all(|byte| byte.is_ascii_lowercase());
    parts.next().is_some_and(is_number)
        && std::iter::from_fn(|| {
            parts.next().map(|kind| is_kind(kind) && parts.next().is_some_and(is_number))
        })
        .all(|is_container| is_container)
}

fn is_user(name: &str) -> bool {
    let is_word = |word: &str| {
        let is_inner = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'+' | b'-');
        let is_end = |end: Option<&u8>| end.is_some_and(u8::is_ascii_alphanumeric);
        word.bytes().all(is_inner) && is_end(word.as_bytes().first()) && is_end(word.as_bytes().last())
    };
    name.splitn(2, '@').all(is_word)
}

/// Whether the text is a decimal number without leading zeros.
fn is_number(text: &str) -> bool {
    matches!(text.as_bytes(), [b'0'] | [b'1'..=b'9', ..]) && text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    const UUID: &str = "7ce2e5a5-4a8e-4c5e-8d7c-3a9e7f0b1c2d";

    #[test]
    fn tags_round_trip() {
        let tags = [
            ("application-mysql", Tag::Application("mysql".into())),
            ("application-ubuntu-lite", Tag::Application("ubuntu-lite".into())),
            ("unit-ubuntu-lite-0", Tag::Unit("ubuntu-lite/0".into())),
            ("unit-a01-10", Tag::Unit("a01/10".into())),
            ("machine-0", Tag::Machine("0".into())),
            ("machine-12-lxd-3-kvm-0", Tag::Machine("12/lxd/3/kvm/0".into())),
            ("controller-0", Tag::ControllerAgent("0".into())),
            ("user-admin", Tag::User("admin".into())),
            ("user-bob.o-neil@external", Tag::User("bob.o-neil@external".into())),
        ];
        for (text, tag) in tags {
            assert_eq!(Tag::parse(text), Some(tag.clone()), "{text}");
            assert_eq!(tag.to_string(), text);
        }
        for (kind, tag) in [("model", Tag::Model(UUID.into())), ("controller", Tag::Controller(UUID.into()))]
        {
            assert_eq!(Tag::parse(&format!("{kind}-{UUID}")), Some(tag));
        }
    }

    #[test]
    fn invalid_tags_are_rejected() {
        let wrong = [
            "",
            "mysql",
            "unit-",
            "unit-mysql",
            "unit-mysql-",
            "unit-mysql-01",
            "unit-mysql/0",
            "unit-mysql-0-0",
            "unit-Mysql-0",
            "unit-0mysql-0",
            "application-",
            "application-mysql-0",
            "application-a--b",
            "application-a/0",
            "application-é",
            "machine-",
            "machine-x",
            "machine-00",
            "machine-0-lxd",
            "machine-0-LXD-1",
            "machine-0-1",
            "machine-0/lxd/1",
            "user-",
            "user-a b",
            "user--a",
            "user-a@",
            "user-a@b@c",
            "model-x",
            "controller-",
            "controller-00",
            "volume-0",
        ];
        for text in wrong {
            assert_eq!(Tag::parse(text), None, "{text}");
        }
        let large = format!("model-{}", UUID.to_uppercase());
        assert_eq!(Tag::parse(&large), None, "UUIDs must be in lower case");
    }
}
