//! Chooses the namespace of a request.

/// The namespace that the `tenure` command uses in this environment. See [`Namespace::from_env`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Namespace(pub(crate) String);

impl Namespace {
    /// The name, for calls that take a namespace as an argument.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// The namespace of a new request. It is empty, and so invalid, if the environment has a mistake.
pub(crate) fn of_new_request() -> String {
    Namespace::current().map(|namespace| namespace.0).unwrap_or_default()
}
