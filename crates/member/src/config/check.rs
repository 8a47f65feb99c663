//! `tenure config check`: reads a configuration file as a server would, but reports every mistake
//! instead of only the first.

use std::path::Path;

use auth::bindings::overlap_warnings;
use auth::tls::{self, TlsError};

use super::raw::{Mistake, RawSettings};
use super::{CLIENT_TLS, Config, ConfigError, Flags, PEER_TLS};

/// Returns every mistake in a configuration file and in the certificates and keys that it names, in
/// line order.
///
/// Flags and the environment are ignored, so a file that does not set the data folder gets
/// [`ConfigError::NoData`].
pub fn check_file(path: &Path) -> Vec<Mistake> {
    check_file_with_warnings(path).0
}

/// Like [`check_file`]. Also returns warnings about settings that are valid, but probably unintended.
pub fn check_file_with_warnings(path: &Path) -> (Vec<Mistake>, Vec<String>) {
    let mut raws = RawSettings::thorough();
    let flags = Flags { config: Some(path.to_owned()), ..Flags::default() };
    raws.add_all(&flags, &|_| None);
    let config = Config::checked(&raws, &flags);
    let mut warnings = overlap_warnings(&config.bindings);
    match config.check_exposure() {
        Ok(()) => {}
        // A flag or a variable can still permit the start.
        Err(ConfigError::NoAuthentication) => warnings.push(
            "the file sets no authentication, so a member starts only with --dev, an --insecure-… flag or \
             TENURE_AUTH_FIRST_TOKEN"
                .to_owned(),
        ),
        Err(error) => raws.mistake(None, error),
    }
    if let Some(files) = config.tls {
        note(&raws, CLIENT_TLS, tls::client_port(files).err());
    }
    if let Some(files) = config.peer_tls {
        note(&raws, PEER_TLS, tls::peer_port(files, config.cluster, config.member).err());
    }
    for (number, binding) in (1..).zip(&config.bindings) {
        if let Err(fault) = binding.check_files() {
            super::authentication::note(&raws, &format!("binding {number}: {fault}"));
        }
    }
    let mut mistakes = raws.into_mistakes();
    mistakes.sort_by_key(|mistake| mistake.at.as_ref().map_or(Some(usize::MAX), |origin| origin.line()));
    (mistakes, warnings)
}

/// Records an error in a port's TLS files, at the setting that names the file.
fn note(raws: &RawSettings, keys: [&'static str; 3], error: Option<TlsError>) {
    let Some(error) = error else { return };
    let key = keys.into_iter().find(|key| raws.get_path(key).as_deref() == Some(error.path()));
    let at = key.and_then(|key| raws.effective(key)).map(|(_, origin)| origin.clone());
    raws.mistake(at, ConfigError::Tls(error));
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn checked(text: &str) -> Vec<(Option<usize>, ConfigError)> {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("tenure.toml");
        fs::write(&file, text).unwrap();
        check_file(&file).into_iter().map(|it| (it.at.and_then(|at| at.line()), it.error)).collect()
    }

    #[test]
    fn check_reports_every_mistake() {
        let found = checked(
            "data = \"d\"\nlisten = 7400\nlog.level = loud\nquorum = 3\n[session]\nping_every = \"1m30s\"\n[tls]\n\
             cert = \"no.crt\"\n[stop]\nwithin = \"soon\"\n",
        );
        let kinds: Vec<_> = found
            .iter()
            .map(|(line, error)| {
                let kind = match error {
                    ConfigError::WrongValue { key, .. } => key,
                    ConfigError::Syntax { .. } => "syntax",
                    ConfigError::UnknownKey { .. } => "unknown",
                    ConfigError::Conflict { .. } => "relation",
                    ConfigError::Incomplete { missing, .. } => missing,
                    other => panic!("{other}"),
                };
                (line.unwrap(), kind)
            })
            .collect();
        let expected = [
            (2, "listen"),
            (3, "syntax"),
            (4, "unknown"),
            (6, "relation"),
            (8, "tls.key"),
            (10, "stop.within"),
        ];
        assert_eq!(kinds, expected);
    }

    #[test]
    fn broken_table_header_causes_no_follow_up_errors() {
        let found = checked("[session\nping_every = \"1m\"\n[tls]\ncert = \"c\"\n");
        assert!(matches!(found[..], [(Some(1), ConfigError::Syntax { .. })]), "{found:?}");
    }

    #[test]
    fn relations_and_certificates_are_checked() {
        let found = checked(
            "data = \"d\"\n[session]\nping_every = \"1m30s\"\n[tls]\ncert = \"no.crt\"\nkey = \"no.key\"\n[peer.tls]\ncert = \"p\"\n",
        );
        let lines: Vec<_> = found.iter().map(|(line, _)| *line).collect();
        assert_eq!(lines, [Some(3), Some(5), Some(8)], "{found:?}");
        assert!(matches!(found[0].1, ConfigError::Conflict { .. }));
        assert!(matches!(found[1].1, ConfigError::Tls(TlsError::UnreadableSetting { .. })));
        assert!(matches!(found[2].1, ConfigError::Incomplete { missing: "peer.tls.key", .. }));
    }

    #[test]
    fn missing_data_folder_is_a_single_mistake() {
        assert_eq!(checked("log.level = \"warn\"\n"), [(None, ConfigError::NoData)]);
        assert_eq!(checked("data = \"d\"\n"), []);
    }
}
