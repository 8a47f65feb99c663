//! The form of `POST /leases/revoke`. Its messages are the same as Juju's.

use input::message::clean;

use crate::JujuNamespace;

/// The lease to revoke.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RevokeForm {
    /// Juju's namespace.
    pub namespace: JujuNamespace,
    /// The model's UUID, not yet validated.
    pub model: String,
    /// The lease's name.
    pub name: String,
}

impl RevokeForm {
    /// Parses the form's fields.
    ///
    /// # Errors
    /// Juju's message for a missing field or an unknown namespace.
    pub fn of(form: &[(String, String)]) -> Result<RevokeForm, String> {
        let first = |field: &str| {
            let found = form.iter().find(|(name, _)| name == field);
            found.map(|(_, value)| value.clone()).unwrap_or_default()
        };
        let (model, name, ns) = (first("model"), first("lease"), first("ns"));
        if model.is_empty() {
            return Err("missing model uuid".to_owned());
        }
        match JujuNamespace::parse(&ns) {
            Some(JujuNamespace::SingularController) => {
                let name = if name.is_empty() { model.clone() } else { name };
                Ok(RevokeForm { namespace: JujuNamespace::SingularController, name, model })
            }
            None if !ns.is_empty() => Err(format!("unknown namespace: \"{}\"", clean(&ns))),
            _ if name.is_empty() => Err("missing lease".to_owned()),
            _ => Ok(RevokeForm { namespace: JujuNamespace::ApplicationLeadership, model, name }),
        }
    }
}

impl std::fmt::Display for RevokeForm {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (model, name) = (clean(&self.model), clean(&self.name));
        match self.namespace {
            JujuNamespace::SingularController => write!(f, "singular lease for model \"{model}\""),
            JujuNamespace::ApplicationLeadership => {
                write!(f, "application lease for model \"{model}\" and app \"{name}\"")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::RevokeForm;

    const UUID: &str = "8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11";

    fn of(form: &[(&str, &str)]) -> Result<String, String> {
        let form: Vec<_> =
            form.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        RevokeForm::of(&form).map(|lease| lease.to_string())
    }

    #[test]
    fn form_is_parsed_with_jujus_messages() {
        let app = format!("application lease for model \"{UUID}\" and app \"mysql\"");
        let singular = format!("singular lease for model \"{UUID}\"");
        assert_eq!(of(&[("model", UUID), ("lease", "mysql")]), Ok(app.clone()));
        assert_eq!(of(&[("ns", "application-leadership"), ("lease", "mysql"), ("model", UUID)]), Ok(app));
        assert_eq!(of(&[("model", UUID), ("ns", "singular-controller")]), Ok(singular));
        let controller = RevokeForm::of(
            &[("model", UUID), ("ns", "singular-controller"), ("lease", "other")]
                .map(|(name, value)| (name.to_owned(), value.to_owned())),
        );
        assert_eq!(
            controller.map(|lease| lease.name),
            Ok("other".to_owned()),
            "an explicit lease overrides the default"
        );
        assert_eq!(of(&[("lease", "mysql")]), Err("missing model uuid".to_owned()));
        assert_eq!(of(&[("model", UUID)]), Err("missing lease".to_owned()));
        assert_eq!(
            of(&[("model", UUID), ("lease", "a"), ("ns", "odd\n")]),
            Err("unknown namespace: \"odd\\n\"".to_owned())
        );
    }
}
