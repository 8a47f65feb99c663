//! The settings of the Juju front end. They use Juju's names, with `_` instead of `-` so that they
//! also work as environment variables.

use std::net::SocketAddr;
use std::time::Duration;

use super::error::ConfigError;
use super::raw::RawSettings;
use super::value;

/// The settings of the Juju front end.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Juju {
    /// Whether Juju's API is served.
    pub enabled: bool,
    /// A second address for that API, which always has TLS. Requires `--dev`.
    pub listen: Option<SocketAddr>,
    /// Lets any agent claim for any holder. Only for load tests, and requires `--dev`.
    pub load_test_any_holder: bool,
    /// An agent is disconnected after this time without a ping.
    pub ping_timeout: Duration,
    /// How agents' logins are throttled.
    pub throttle: Throttle,
}

/// The limits on agents' logins. They do not apply to users.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Throttle {
    /// The burst size of the token bucket, as in Juju 2.7. 0 means unlimited.
    pub ratelimit_max: u32,
    /// The interval at which the token bucket admits one more login.
    pub ratelimit_rate: Duration,
    /// The maximum number of concurrent logins, as in Juju 2.5. 0 means unlimited.
    pub login_rate_limit: u32,
    /// The minimum delay of a login, if `login_rate_limit` is set.
    pub login_min_pause: Duration,
    /// The maximum delay of a login, if `login_rate_limit` is set.
    pub login_max_pause: Duration,
    /// The delay before a login over `login_rate_limit` is rejected.
    pub login_retry_pause: Duration,
}

impl Juju {
    pub(super) fn parse(raws: &RawSettings) -> Juju {
        let duration = |key, default| raws.get(key, value::duration).unwrap_or(default);
        let throttle = Throttle {
            ratelimit_max: raws.get("juju.agent_ratelimit_max", value::logins).unwrap_or(10),
            ratelimit_rate: raws
                .get("juju.agent_ratelimit_rate", value::rate)
                .unwrap_or(Duration::from_millis(250)),
            login_rate_limit: raws.get("juju.agent_login_rate_limit", value::logins).unwrap_or(0),
            login_min_pause: duration("juju.agent_login_min_pause", Duration::from_millis(100)),
            login_max_pause: duration("juju.agent_login_max_pause", Duration::from_secs(1)),
            login_retry_pause: duration("juju.agent_login_retry_pause", Duration::from_secs(5)),
        };
        Juju {
            enabled: raws.get("juju.enabled", value::yes_or_no).unwrap_or(false),
            listen: raws.get("juju.listen", value::address),
            load_test_any_holder: raws.get("juju.load_test_any_holder", value::yes_or_no).unwrap_or(false),
            ping_timeout: duration("juju.ping_timeout", Duration::from_secs(180)),
            throttle,
        }
    }

    /// Checks that the minimum pause does not exceed the maximum.
    pub(super) fn check_pauses(&self, raws: &RawSettings) -> Result<(), ConfigError> {
        let Throttle { login_min_pause: min, login_max_pause: max, .. } = self.throttle;
        if min <= max {
            return Ok(());
        }
        Err(ConfigError::Conflict {
            rule: "juju.agent_login_min_pause must not exceed juju.agent_login_max_pause".to_owned(),
            values: format!(
                "juju.agent_login_min_pause is {min:?}{}, juju.agent_login_max_pause is {max:?}{}",
                raws.from("juju.agent_login_min_pause"),
                raws.from("juju.agent_login_max_pause"),
            ),
            why: "each login pauses for a random time between the two",
        })
    }

    /// Checks that `listen` serves only local trials.
    pub(super) fn check_listen(&self, raws: &RawSettings, dev: bool) -> Result<(), ConfigError> {
        let Some(listen) = self.listen else { return Ok(()) };
        if dev && self.enabled && listen.ip().is_loopback() {
            return Ok(());
        }
        Err(ConfigError::Conflict {
            rule: "juju.listen needs --dev, juju.enabled and a loopback address".to_owned(),
            values: format!("juju.listen is {listen}{}", raws.from("juju.listen")),
            why: "it is only for local trials; a member with tls.cert serves Juju's API on its client port",
        })
    }

    /// Checks that `load_test_any_holder` is used only with `--dev`.
    pub(super) fn check_load_test(&self, raws: &RawSettings, dev: bool) -> Result<(), ConfigError> {
        if !self.load_test_any_holder || dev {
            return Ok(());
        }
        Err(ConfigError::Conflict {
            rule: "juju.load_test_any_holder needs --dev".to_owned(),
            values: format!(
                "juju.load_test_any_holder is true{}, and --dev is not given",
                raws.from("juju.load_test_any_holder")
            ),
            why: "it lets any agent take any other agent's lease, so it is only for local load tests",
        })
    }
}

impl Throttle {
    /// The delay of a login. `random` selects a time between the shortest and the longest.
    pub fn pause(&self, random: u32) -> Duration {
        let spread = self.login_max_pause.saturating_sub(self.login_min_pause);
        self.login_min_pause + spread.mul_f64(f64::from(random) / f64::from(u32::MAX))
    }
}

#[cfg(test)]
mod tests {
    use crate::config::{Config, Flags};

    fn of(text: &str) -> Result<Config, String> {
        Config::of_text(text).map_err(|error| error.to_string())
    }

    #[test]
    fn defaults_match_juju_and_can_be_overridden() {
        let juju = of("listen = \"127.0.0.1:0\"").unwrap().juju;
        assert!(!juju.enabled && !juju.load_test_any_holder);
        assert_eq!(juju.ping_timeout.as_secs(), 180);
        let throttle = &juju.throttle;
        assert_eq!((throttle.ratelimit_max, throttle.ratelimit_rate.as_millis()), (10, 250));
        assert_eq!(throttle.login_rate_limit, 0);
        let set = of("[juju]\nenabled = true\nagent_ratelimit_max = 0\nagent_ratelimit_rate = \"1m\"\n\
                      agent_login_rate_limit = 10\nagent_login_min_pause = \"1s\"\nping_timeout = \"9s\"\n");
        let juju = set.unwrap().juju;
        assert!(juju.enabled);
        assert_eq!((juju.throttle.ratelimit_max, juju.throttle.ratelimit_rate.as_secs()), (0, 60));
        assert_eq!((juju.throttle.login_rate_limit, juju.ping_timeout.as_secs()), (10, 9));
    }

    #[test]
    fn invalid_values_name_the_valid_range() {
        let cases = [
            ("agent_ratelimit_max = -1", "a whole number from 0 to 1000000"),
            ("agent_ratelimit_max = 1.5", "a whole number from 0 to 1000000"),
            ("agent_login_rate_limit = 1000001", "a whole number from 0 to 1000000"),
            ("agent_ratelimit_rate = \"0ms\"", "from 1ms to 1m"),
            ("agent_ratelimit_rate = \"61s\"", "from 1ms to 1m"),
            ("agent_ratelimit_rate = 250", "from 1ms to 1m"),
            (
                "agent_login_min_pause = \"2s\"",
                "juju.agent_login_min_pause must not exceed juju.agent_login_max_pause",
            ),
            ("ping_timeout = \"0s\"", "from 1ms to 24h"),
            ("enabled = \"yes\"", "true or false"),
            ("load_test_any_holder = true", "juju.load_test_any_holder needs --dev"),
            ("enabled = true\nlisten = \"127.0.0.1:17070\"", "juju.listen needs --dev"),
            ("agent_ratelimit_maxx = 1", "did you mean \"juju.agent_ratelimit_max\"?"),
        ];
        for (line, expected) in cases {
            let error = of(&format!("[juju]\n{line}\n")).unwrap_err();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }

    #[test]
    fn only_the_throttle_changes_in_a_running_server() {
        let (now, mut throttled) =
            (of("[juju]\nenabled = true").unwrap(), of("[juju]\nenabled = true").unwrap());
        throttled.juju.throttle.ratelimit_max = 100;
        assert!(!now.needs_restart(&throttled));
        let shut = of("listen = \"127.0.0.1:7400\"").unwrap();
        assert!(now.needs_restart(&shut));
    }

    #[test]
    fn flags_enable_juju_and_any_holder() {
        let flags = Flags { dev: true, juju: true, load_test_any_holder: true, ..Flags::default() };
        let juju = Config::load_with(&flags, &|_| None).unwrap().juju;
        assert!(juju.enabled && juju.load_test_any_holder);
    }
}
