//! The values of `--vs`. A *form* is a service and a way for holders to use it, such as
//! `etcd-leader-mux`.

use std::str::FromStr;

use serde::{Serialize, Serializer};

const SYNTAX: &str = "tenure[-leader][-mux][-bulk][@PROGRAM], \
                      etcd[-leader][-mux|-pipeline][-session][@PROGRAM], postgres or redis[-mux][@PROGRAM]";

/// The software behind a form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Software {
    Tenure,
    Etcd,
    Postgres,
    Redis,
}

/// What several holders have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sharing {
    Nothing,
    /// `-mux`: a connection.
    Connection,
    /// `-pipeline`: a connection to etcd, and its keep-alive stream.
    Stream,
}

/// A service, and a way to use it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Form {
    /// The key of its results.
    pub(super) name: &'static str,
    pub(super) software: Software,
    /// `-leader`: all holders connect to the leader.
    pub(super) is_at_leader: bool,
    pub(super) sharing: Sharing,
    /// `-bulk` or `-session`: one request extends many leases of a holder.
    pub(super) is_grouped: bool,
    /// `@PROGRAM`: the server to run instead of the one in `PATH`, or instead of `TENURE_BIN`.
    pub(super) program: Option<&'static str>,
}

impl Form {
    /// Tenure, with a connection for each holder, spread over the members.
    pub(super) const TENURE: Form = Form {
        name: "tenure",
        software: Software::Tenure,
        is_at_leader: false,
        sharing: Sharing::Nothing,
        is_grouped: false,
        program: None,
    };

    fn parse(name: &'static str) -> Option<Form> {
        if let "postgres" | "postgres-rows" = name {
            return Some(Form { name: "postgres-rows", software: Software::Postgres, ..Form::TENURE });
        }
        let (words, program) = name.split_once('@').map_or((name, None), |(words, path)| (words, Some(path)));
        let mut words = words.split('-').peekable();
        let (software, suffixes): (_, &[&str]) = match words.next()? {
            "tenure" => (Software::Tenure, &["leader", "mux", "bulk"]),
            "etcd" => (Software::Etcd, &["leader", "mux", "pipeline", "session"]),
            "redis" => (Software::Redis, &["mux"]),
            _ => return None,
        };
        let mut take = |suffix| suffixes.contains(&suffix) && words.next_if_eq(&suffix).is_some();
        let is_at_leader = take("leader");
        let sharing = if take("mux") {
            Sharing::Connection
        } else if take("pipeline") {
            Sharing::Stream
        } else {
            Sharing::Nothing
        };
        let is_grouped = take("bulk") || take("session");
        let form = Form { name, software, is_at_leader, sharing, is_grouped, program };
        (words.next().is_none() && program != Some("")).then_some(form)
    }

    /// Parses a comma-separated list.
    pub(super) fn parse_list(list: &'static str) -> Result<Vec<Form>, String> {
        let mut forms = Vec::new();
        for name in list.split(',').map(str::trim) {
            let form = Form::parse(name)
                .ok_or_else(|| format!("{name:?} is unknown: use `all` alone, or a list of {SYNTAX}"))?;
            if form == Form::TENURE || forms.contains(&form) {
                return Err(format!("{name} is already part of the comparison: remove it from the list"));
            }
            forms.push(form);
        }
        Ok(forms)
    }

    /// Whether the form has a suffix that has no effect on claims.
    pub(super) fn is_for_extends(self) -> bool {
        self.sharing == Sharing::Stream || (self.software == Software::Tenure && self.is_grouped)
    }

    /// Whether the form runs the servers of `TENURE_BIN`. Other forms are compared with such a one.
    pub(super) fn is_ours(self) -> bool {
        self.software == Software::Tenure && self.program.is_none()
    }

    /// The form of Tenure to compare this one with: the most similar among `forms` that uses no
    /// technique which this one lacks.
    pub(super) fn baseline(self, forms: &[Form]) -> Form {
        // In descending order of their effect on the results.
        let techniques = |form: &Form| [form.is_grouped, form.sharing != Sharing::Nothing, form.is_at_leader];
        let is_fair = |form: &Form| {
            let mut pairs = techniques(form).into_iter().zip(techniques(&self));
            form.is_ours() && pairs.all(|(ours, theirs)| theirs || !ours)
        };
        forms.iter().copied().filter(is_fair).max_by_key(techniques).unwrap_or(Form::TENURE)
    }
}

impl From<Form> for &'static str {
    fn from(form: Form) -> &'static str {
        form.name
    }
}

/// The value of `--vs`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Selection {
    /// The benchmark's standard list.
    All,
    List(&'static [Form]),
}

impl FromStr for Selection {
    type Err = String;

    fn from_str(text: &str) -> Result<Selection, String> {
        if text == "all" {
            return Ok(Selection::All);
        }
        // Result keys are static. A process parses this flag once, so the leak is bounded.
        Ok(Selection::List(Form::parse_list(text.to_owned().leak())?.leak()))
    }
}

impl Serialize for Selection {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Selection::List(forms) = self else { return serializer.serialize_str("all") };
        serializer.serialize_str(&forms.iter().map(|form| form.name).collect::<Vec<_>>().join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suffixes_and_program_are_parsed() {
        let form = Form::parse("etcd-leader-pipeline-session@/opt/etcd-3.6/etcd").unwrap();
        assert!(form.is_at_leader && form.is_grouped);
        assert_eq!((form.sharing, form.program), (Sharing::Stream, Some("/opt/etcd-3.6/etcd")));
    }

    #[test]
    fn invalid_lists_are_rejected() {
        let unknown = ["", "etcd,", "etcd@", "etcd-bulk", "etcd-mux-pipeline", "redis-leader", "postgres@x"];
        for list in unknown.into_iter().chain(["tenure", "postgres,postgres-rows"]) {
            assert!(Form::parse_list(list).is_err(), "{list}");
        }
    }

    #[test]
    fn baseline_has_no_advantage() {
        let forms =
            Form::parse_list("tenure-leader,tenure-leader-mux,tenure-bulk,tenure-mux@old,etcd-mux").unwrap();
        for (name, baseline) in [
            ("etcd-mux", "tenure"),
            ("etcd-leader", "tenure-leader"),
            ("etcd-leader-pipeline", "tenure-leader-mux"),
            ("etcd-leader-session", "tenure-bulk"),
            ("postgres", "tenure"),
            ("tenure-mux@old", "tenure"),
        ] {
            assert_eq!(Form::parse(name).unwrap().baseline(&forms).name, baseline, "{name}");
        }
    }
}
