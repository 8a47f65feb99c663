//! `--print-config`: prints the default or effective settings as a file that [`Config::load`]
//! accepts.

use std::ffi::OsString;
use std::path::Path;

use database::Url;

use super::keys::{DefaultValue, KEYS, Setting};
use super::raw::RawSettings;
use super::value::{self, RawValue};
use super::{CLIENT_TLS, Config, ConfigError, Flags, Origin, PEER_TLS, store};

const HEAD: &str =
    "# All settings of `tenure serve`. A setting is commented out if it has no fixed default.\n";
/// The settings that are paths, other than the TLS files.
const PATHS: [&str; 5] = ["data", "auth.keys_cache", "backup.folder", "audit.file", "audit.lease_log"];

/// Returns a configuration file with every setting's description and default.
pub fn print_config() -> String {
    HEAD.to_owned() + &KEYS.iter().map(|setting| block(setting, &default(setting))).collect::<String>()
}

/// Like [`print_config`], but with the effective values and their origins. Secrets are omitted.
///
/// # Errors
/// The first mistake in the configuration. A missing data folder is not an error.
pub fn print_set(flags: &Flags) -> Result<String, ConfigError> {
    print_with(flags, &|name| std::env::var_os(name))
}

pub(super) fn print_with(
    flags: &Flags,
    env: &dyn Fn(&str) -> Option<OsString>,
) -> Result<String, ConfigError> {
    let mut raws = RawSettings::default();
    raws.add_all(flags, env);
    let config = Config::checked(&raws, flags);
    let mut text = HEAD.to_owned();
    for setting in KEYS {
        let line = match raws.effective(setting.key) {
            Some((_, origin)) if value::is_secret(setting.key) => {
                format!("# {} is set by {origin}; its value is not shown.", setting.key)
            }
            Some((_, origin))
                if value::names_pem_file(setting.key)
                    && raws.get_path(setting.key).is_none_or(|path| !path.exists()) =>
            {
                format!(
                    "# {} is set by {origin}, but not to a file's path; its value is not shown.",
                    setting.key
                )
            }
            Some((_, origin)) if value::is_url(setting.key) => {
                store::url(&raws, setting.key).map_or(String::new(), |url| of_url(setting, &url, origin))
            }
            Some((raw, origin)) => {
                format!("# Set by {origin}.\n{} = {}", setting.key, literal(setting, raw, &raws))
            }
            None => of_dev(setting, &config).unwrap_or_else(|| default(setting)),
        };
        text += &block(setting, &line);
    }
    let mistake = raws.into_mistakes().into_iter().find(|mistake| mistake.error != ConfigError::NoData);
    mistake.map_or(Ok(text), |mistake| Err(mistake.error))
}

fn block(setting: &Setting, line: &str) -> String {
    format!("\n# {}\n# In the environment: {}.\n{line}\n", setting.doc, setting.env())
}

fn default(setting: &Setting) -> String {
    match setting.default {
        DefaultValue::Fixed(value) => format!("{} = {value}", setting.key),
        DefaultValue::Varies(value) => format!("# {} = {value}", setting.key),
    }
}

/// A URL with a password becomes a comment, because it would not work without the password.
fn of_url(setting: &Setting, url: &Url, origin: &Origin) -> String {
    if url.has_password() {
        format!("# {} is set by {origin} to {url}; its password is not shown.", setting.key)
    } else {
        format!("# Set by {origin}.\n{} = {}", setting.key, toml::Value::from(url.expose()))
    }
}

/// The default that `--dev` gives a setting.
fn of_dev(setting: &Setting, config: &Config) -> Option<String> {
    let value = match setting.key {
        _ if !config.dev || config.store.is_some() => return None,
        "data" => quoted(&config.data),
        "allow_volatile_data" => config.allow_volatile_data.to_string(),
        "accept_torn_tail" => config.accept_torn_tail.to_string(),
        _ => return None,
    };
    Some(format!("# Set by --dev.\n{} = {value}", setting.key))
}

/// Formats a value as TOML. Flags and variables are untyped, so the type is taken from the
/// setting's default.
fn literal(setting: &Setting, raw: &RawValue, raws: &RawSettings) -> String {
    let (DefaultValue::Fixed(example) | DefaultValue::Varies(example)) = setting.default;
    let is_path = |key| PATHS.contains(&key) || CLIENT_TLS.contains(&key) || PEER_TLS.contains(&key);
    if let RawValue::Array(text) = raw {
        return text.clone();
    }
    match raw.words() {
        _ if is_path(setting.key) => raws.get_path(setting.key).map_or(String::new(), |path| quoted(&path)),
        Some(words) if example.starts_with('"') => toml::Value::from(words).to_string(),
        Some(words) => words.to_owned(),
        None => raw.to_string(),
    }
}

/// Formats a path as an absolute one, so that the printed file works in any folder.
fn quoted(path: &Path) -> String {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    toml::Value::from(path.display().to_string()).to_string()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn printed_configuration_loads_the_same_anywhere() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("tenure.toml");
        let token = format!("{}-{}-admin", "0".repeat(16), "ab".repeat(32));
        let text = format!("data = \"d\"\nsession.ping_every = \"15s\"\nauth.first_token = \"{token}\"\n");
        fs::write(&file, text).unwrap();
        let flags = Flags { config: Some(file), log_level: Some("warn".into()), ..Flags::default() };
        let env = |name: &str| (name == "TENURE_LIMITS_COMMANDS").then(|| OsString::from("9"));
        let printed = print_with(&flags, &env).unwrap();
        assert!(!printed.contains(&token) && printed.contains("auth.first_token is set"), "{printed}");

        let elsewhere = tempfile::tempdir().unwrap();
        let copy = elsewhere.path().join("copy.toml");
        fs::write(&copy, &printed).unwrap();
        let again = Flags { config: Some(copy), ..Flags::default() };
        let (first, second) =
            (Config::load_with(&flags, &env).unwrap(), Config::load_with(&again, &|_| None).unwrap());
        let kept = Config { source: second.source.clone(), first_token: None, ..first };
        assert_eq!(second, kept);
    }

    #[test]
    fn defaults_are_printed_if_nothing_is_set() {
        assert_eq!(print_with(&Flags::default(), &|_| None), Ok(print_config()));
        let wrong = Flags { log_level: Some("loud".into()), ..Flags::default() };
        assert!(matches!(print_with(&wrong, &|_| None), Err(ConfigError::WrongValue { .. })));
    }
}
