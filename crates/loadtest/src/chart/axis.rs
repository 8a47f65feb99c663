//! Axes, their ranges and their ticks. plotters has a different type for each kind of axis, but a
//! chart chooses the kind at run time.

use std::ops::Range;

use plotters::coord::ranged1d::{DefaultFormatting, KeyPointHint, Ranged};
use plotters::coord::types::RangedCoordf64;

/// The kind of an axis, and its label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Axis {
    /// Linear, and includes zero.
    Linear(&'static str),
    /// Logarithmic over at least a factor of ten, for milliseconds. Each tick has its own unit.
    Latency(&'static str),
}

impl Axis {
    pub(super) fn label(self) -> String {
        match self {
            Axis::Linear(label) => label.to_owned(),
            Axis::Latency(label) => format!("{label}, log scale"),
        }
    }

    /// The text of a tick or a value.
    pub(super) fn format(self, value: f64) -> String {
        let Axis::Latency(_) = self else { return abbreviate(value) };
        match three_digits(value) {
            ..1.0 => format!("{} µs", three_digits(value * 1e3)),
            ..1e3 => format!("{} ms", three_digits(value)),
            _ => format!("{} s", three_digits(value / 1e3)),
        }
    }

    fn is_logarithmic(self) -> bool {
        !matches!(self, Axis::Linear(_))
    }

    /// Whether the axis can represent `value`. The bounds keep the arithmetic of ticks finite.
    pub(super) fn shows(self, value: f64) -> bool {
        let least = if self.is_logarithmic() { 1e-6 } else { -1e15 };
        (least..1e15).contains(&value)
    }

    fn position(self, value: f64) -> f64 {
        if self.is_logarithmic() { value.log10() } else { value }
    }

    /// Covers `values`, and adds the fraction `headroom` at the upper end.
    pub(super) fn fit(self, values: impl Iterator<Item = f64>, headroom: f64) -> Scale {
        let positions = values.map(|value| self.position(value)).map(|at| (at, at));
        let (low, high) = positions.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1))).unwrap_or_default();
        let (low, high) = match self {
            Axis::Linear(_) => (low.min(0.0) * 1.2, high.max(1.0)),
            Axis::Latency(_) => (low - 0.2, high.max(low + 0.8)),
        };
        Scale { axis: self, low, length: (high - low) * (1.0 + headroom) }
    }
}

/// An axis with a range. On a logarithmic axis, `low` and `length` are in powers of ten.
#[derive(Clone, Copy)]
pub(super) struct Scale {
    axis: Axis,
    low: f64,
    length: f64,
}

impl Ranged for Scale {
    type FormatOption = DefaultFormatting;
    type ValueType = f64;

    fn map(&self, value: &f64, (from, to): (i32, i32)) -> i32 {
        from + (f64::from(to - from) * (self.axis.position(*value) - self.low) / self.length).round() as i32
    }

    fn key_points<Hint: KeyPointHint>(&self, hint: Hint) -> Vec<f64> {
        if let Axis::Linear(_) = self.axis {
            return RangedCoordf64::from(self.range()).key_points(hint);
        }
        let factors: &[f64] = if self.length < 3.0 { &[1.0, 2.0, 5.0] } else { &[1.0] };
        let ticks = (-6..16).flat_map(|power| factors.iter().map(move |factor| factor * 10_f64.powi(power)));
        ticks.filter(|tick| self.range().contains(tick)).collect()
    }

    fn range(&self) -> Range<f64> {
        let value = |at| if self.axis.is_logarithmic() { 10_f64.powf(at) } else { at };
        value(self.low)..value(self.low + self.length)
    }
}

/// Formats 2500 with three significant digits, as `2.5k`.
fn abbreviate(value: f64) -> String {
    let (unit, suffix) = match value.abs().round() {
        1e6.. => (1e6, "M"),
        1e3.. => (1e3, "k"),
        _ => (1.0, ""),
    };
    format!("{}{suffix}", three_digits(value / unit))
}

fn three_digits(value: f64) -> f64 {
    format!("{value:.2e}").parse().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_abbreviated() {
        let texts = [0.0, 0.25, 20.0, 1_000.0, 2_500.0, 100_000.0, 1e6].map(abbreviate);
        assert_eq!(texts, ["0", "0.25", "20", "1k", "2.5k", "100k", "1M"]);
    }

    #[test]
    fn latency_ticks_have_their_own_units() {
        let texts = [0.05, 1.0, 500.0, 999.9, 20_000.0].map(|millis| Axis::Latency("").format(millis));
        assert_eq!(texts, ["50 µs", "1 ms", "500 ms", "1 s", "20 s"]);
    }

    #[test]
    fn narrow_log_axis_has_several_ticks() {
        assert_eq!(Axis::Latency("ms").fit([1.1, 1.2].into_iter(), 0.1).key_points(10), [1.0, 2.0, 5.0]);
        assert_eq!(
            Axis::Latency("ms").fit([1.0, 2_000.0].into_iter(), 0.1).key_points(10),
            [1.0, 10.0, 100.0, 1_000.0]
        );
    }
}
