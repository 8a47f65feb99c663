//! Refuses variables with which a program would use other leases or credentials than intended. The
//! `tenure` command applies the same checks.
//!
//! An access file is complete, so no variable may contradict it. A flag may, and `tenure run` must
//! pass its flags on as variables. It lists those in [`OVERRIDES`].

use api::rules::Quoted;
use input::access::{AccessFile, MALFORMED_ENDPOINT};
use input::variables;

use super::{
    ACCESS_FILE, CA, CERT, CREDENTIAL, ENDPOINTS, EnvError, Environment, NAMESPACE, TOKEN, TOKEN_FILE,
    invalid,
};
use crate::{BEARER_START, Endpoint};

/// Lines of the form `NAME=VALUE`: the variables that may contradict an access file, and
/// `TENURE_ACCESS_FILE` for that file. A line counts only while its variable has that value.
pub const OVERRIDES: &str = "TENURE_OVERRIDES";
/// Every JWT begins with this, the Base64 of `{"`.
const JWT_START: &str = "eyJ";

/// Checks this process's variables. `is_overridden` says whether a flag makes a variable irrelevant.
///
/// # Errors
/// A variable is misspelt, has a value that is meant for another one, or contradicts the file.
pub fn check_variables(file: Option<&AccessFile>, is_overridden: fn(&str) -> bool) -> Result<(), EnvError> {
    check_names()?;
    Environment::PROCESS.check(file, is_overridden)
}

/// The error omits the value, which may be a secret.
pub(super) fn check_names() -> Result<(), EnvError> {
    let mut names = std::env::vars_os().map(|(name, _)| name.to_string_lossy().into_owned());
    let Some(name) = names.find(|name| variables::is_misspelt_namespace(name)) else { return Ok(()) };
    let reason = format!(
        "the variable {} is unknown, and may be a misspelling of this one. Nothing was done; rename it, or unset it",
        Quoted(&name)
    );
    Err(invalid(NAMESPACE, reason))
}

impl Environment<'_> {
    pub(super) fn check(
        &self,
        file: Option<&AccessFile>,
        is_overridden: fn(&str) -> bool,
    ) -> Result<(), EnvError> {
        // Scripts pass this variable to the resources that they fence.
        if self.text(TOKEN).is_some_and(|text| text.contains(BEARER_START) || text.contains(JWT_START)) {
            let reason = "it holds a bearer token, but is only for the fencing token. Nothing was done; \
                          rename the variable to TENURE_CREDENTIAL";
            return Err(invalid(TOKEN, reason));
        }
        if !is_overridden(NAMESPACE) {
            self.namespace_beside(file)?;
        }
        let Some(file) = file else { return Ok(()) };
        let applies = |variable| {
            (self.0)(variable).is_some_and(|value| !value.is_empty())
                && !is_overridden(variable)
                && !self.is_from_flag(variable)
        };
        if applies(ENDPOINTS) && !self.has_only_endpoints_of(file)? {
            return Err(contradiction(ENDPOINTS, "lists other endpoints"));
        }
        if applies(CA) && file.ca.is_some() {
            return Err(contradiction(CA, "has its own CA"));
        }
        match [CREDENTIAL, TOKEN_FILE, CERT].into_iter().find(|variable| applies(variable)) {
            Some(variable) => Err(contradiction(variable, "has its own credential")),
            None => Ok(()),
        }
    }

    /// The namespace of the variable, or else that of the file.
    pub(super) fn namespace_beside(&self, file: Option<&AccessFile>) -> Result<Option<String>, EnvError> {
        let in_file = file.and_then(|file| file.namespace.as_ref());
        let Some(name) = self.name(NAMESPACE, api::rules::Namespace::parse)? else {
            return Ok(in_file.cloned());
        };
        variables::check_namespace(&name).map_err(|fault| invalid(NAMESPACE, fault))?;
        if let Some(in_file) = in_file
            && *in_file != name
            && !self.is_from_flag(NAMESPACE)
        {
            let fact = format!("has the namespace {}, and not {}", Quoted(in_file), Quoted(&name));
            return Err(contradiction(NAMESPACE, &fact));
        }
        Ok(Some(name))
    }

    fn has_only_endpoints_of(&self, file: &AccessFile) -> Result<bool, EnvError> {
        let listed = Endpoint::parse_list(&file.endpoints.join(","))
            .map_err(|_| invalid(ACCESS_FILE, MALFORMED_ENDPOINT))?;
        let named = Endpoint::parse_list(&self.text(ENDPOINTS).unwrap_or_default());
        Ok(named.map_err(|error| invalid(ENDPOINTS, error))?.iter().all(|endpoint| listed.contains(endpoint)))
    }

    /// Whether `tenure run` has set this value beside this access file.
    fn is_from_flag(&self, variable: &str) -> bool {
        let value = |name: &str| (self.0)(name).unwrap_or_default().to_string_lossy().into_owned();
        let overrides = value(OVERRIDES);
        let is_listed = |name| overrides.lines().any(|line| line == format!("{name}={}", value(name)));
        is_listed(ACCESS_FILE) && is_listed(variable)
    }
}

fn contradiction(variable: &'static str, fact: &str) -> EnvError {
    let reason = format!(
        "it contradicts the file in {ACCESS_FILE}, which {fact}. Nothing was done; unset one of the variables"
    );
    invalid(variable, reason)
}
