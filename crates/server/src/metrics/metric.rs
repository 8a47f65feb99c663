//! The definition of a metric: its name, its meaning, and how to get its values from a sample.

use std::time::Duration;

use activity::Durations;
use lease::Ttl;
use replica::metrics::Distribution;

use super::sample::Sample;

/// One metric family.
pub(super) struct Metric {
    /// The full name, with its unit and `_total`.
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) help: &'static str,
    /// Returns no series if the metric does not apply to this member.
    pub(super) read: fn(&Sample) -> Vec<Series>,
}

/// The Prometheus metric type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Counter,
    Gauge,
    Histogram,
}

/// One set of labels and its value.
pub(super) struct Series {
    pub(super) labels: Vec<(&'static str, String)>,
    pub(super) value: Value,
}

pub(super) enum Value {
    Integer(u64),
    Float(f64),
    Histogram(Box<Distribution>),
    Durations(Durations),
}

impl Kind {
    /// Defines a metric of this type.
    pub(super) const fn of(
        self,
        name: &'static str,
        help: &'static str,
        read: fn(&Sample) -> Vec<Series>,
    ) -> Metric {
        Metric { name, kind: self, help, read }
    }
}

impl Series {
    pub(super) fn new(value: impl Into<Value>) -> Series {
        Series { labels: Vec::new(), value: value.into() }
    }

    pub(super) fn label(mut self, name: &'static str, value: impl ToString) -> Series {
        self.labels.push((name, value.to_string()));
        self
    }
}

/// One series without labels.
pub(super) fn one(value: impl Into<Value>) -> Vec<Series> {
    vec![Series::new(value)]
}

/// One series without labels, or none.
pub(super) fn optional(value: Option<impl Into<Value>>) -> Vec<Series> {
    value.map(one).unwrap_or_default()
}

/// One series for each value of a label.
pub(super) fn by(
    label: &'static str,
    values: impl Iterator<Item = (impl ToString, impl Into<Value>)>,
) -> Vec<Series> {
    values.map(|(key, value)| Series::new(value).label(label, key)).collect()
}

impl Value {
    pub(super) fn timestamp(unix_seconds: i64) -> Value {
        Value::Integer(u64::try_from(unix_seconds).unwrap_or_default())
    }
}

impl From<u64> for Value {
    fn from(number: u64) -> Value {
        Value::Integer(number)
    }
}

impl From<bool> for Value {
    fn from(flag: bool) -> Value {
        Value::Integer(flag.into())
    }
}

impl From<Duration> for Value {
    fn from(duration: Duration) -> Value {
        Value::Float(duration.as_secs_f64())
    }
}

impl From<Ttl> for Value {
    fn from(ttl: Ttl) -> Value {
        Duration::from_nanos(ttl.as_nanos()).into()
    }
}

impl From<Distribution> for Value {
    fn from(distribution: Distribution) -> Value {
        Value::Histogram(Box::new(distribution))
    }
}
