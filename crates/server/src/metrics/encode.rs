//! Writes a sample in Prometheus' text format, with `prometheus-client`.

use std::fmt;
use std::time::Duration;

use activity::BOUNDS_MS;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, MetricEncoder, NoLabelSet, prometheus_text};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Registry;
use replica::metrics::BUCKET_BOUNDS;

use super::catalog::SECTIONS;
use super::metric::{Kind, Metric, Value};
use super::sample::Sample;

/// The body of `/metrics`.
pub(crate) fn encode(sample: Sample) -> String {
    let mut registry = Registry::default();
    registry.register_collector(Box::new(sample));
    let mut text = String::new();
    let written = prometheus_text::encode(&mut text, &registry);
    debug_assert!(written.is_ok(), "writing to a string cannot fail");
    // Restore the type of the counters without `_total`: see `descriptor`.
    text.replace(" untyped\n", " counter\n")
}

impl Collector for Sample {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for metric in SECTIONS.iter().flat_map(|(_, metrics)| *metrics) {
            let all = (metric.read)(self);
            if all.is_empty() {
                continue;
            }
            let (name, metric_type) = descriptor(metric);
            let mut family = encoder.encode_descriptor(name, metric.help, None, metric_type)?;
            for series in &all {
                encode_value(metric.kind, &series.value, family.encode_family(&series.labels)?)?;
            }
        }
        Ok(())
    }
}

/// The name and type for the library, which appends `_total` to every counter. A counter that must
/// keep a name without that suffix is declared as untyped.
fn descriptor(metric: &Metric) -> (&'static str, MetricType) {
    match (metric.kind, metric.name.strip_suffix("_total")) {
        (Kind::Counter, Some(stem)) => (stem, MetricType::Counter),
        (Kind::Counter, None) => (metric.name, MetricType::Unknown),
        (Kind::Gauge, _) => (metric.name, MetricType::Gauge),
        (Kind::Histogram, _) => (metric.name, MetricType::Histogram),
    }
}

fn encode_value(kind: Kind, value: &Value, mut encoder: MetricEncoder<'_>) -> fmt::Result {
    match (value, kind) {
        (Value::Integer(number), Kind::Counter) => encoder.encode_counter::<NoLabelSet, _, u64>(number, None),
        (Value::Float(number), Kind::Counter) => encoder.encode_counter::<NoLabelSet, _, u64>(number, None),
        (Value::Integer(number), _) => encoder.encode_gauge(number),
        (Value::Float(number), _) => encoder.encode_gauge(number),
        (Value::Durations(durations), _) => {
            let bounds = BOUNDS_MS.iter().map(|millis| *millis as f64 / 1e3).chain([f64::INFINITY]);
            let buckets: Vec<_> = bounds.zip(durations.buckets).collect();
            encoder.encode_histogram::<NoLabelSet>(durations.sum_ms / 1e3, durations.count(), &buckets, None)
        }
        (Value::Histogram(histogram), _) => {
            let bounds = BUCKET_BOUNDS.iter().map(Duration::as_secs_f64).chain([f64::INFINITY]);
            let buckets: Vec<_> = bounds.zip(histogram.buckets).collect();
            encoder.encode_histogram::<NoLabelSet>(
                histogram.sum.as_secs_f64(),
                histogram.count(),
                &buckets,
                None,
            )
        }
    }
}
