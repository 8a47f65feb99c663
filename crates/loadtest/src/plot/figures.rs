//! The figures of a set of runs: claim time, latency over time, connections and memory.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::RunError;
use crate::chart::{Axis, Chart, Kind, Series};
use crate::timeline::{Sample, Timeline, mean};

/// The slowest successful claim that the article quotes for each step of its test: leases, and
/// milliseconds. The article does not list the data behind its chart.
const ARTICLE: [(&str, &[(u32, u32)]); 2] = [
    ("Juju 2.5.0 (article, slowest quoted)", &[(1_000, 1_652), (2_000, 10_922), (4_000, 35_607)]),
    (
        "Juju 2.5.1 (article, slowest quoted)",
        &[(1_000, 3_547), (2_000, 1_574), (4_000, 5_082), (8_000, 5_122), (16_000, 5_169), (20_000, 6_231)],
    ),
];
/// The number of leases in the article's first step.
const ARTICLE_FIRST_STEP: u32 = ARTICLE[0].1[0].0;
/// With fewer claims, a run would be unreadable on an axis that reaches the article's first step.
const ARTICLE_CLAIMS_MIN: u32 = ARTICLE_FIRST_STEP / 10;

/// The units of an axis in ascending order: the size of each, and the axis's label.
type Units = [(f64, &'static str)];

const TIME: &Units = &[
    (1.0, "time since the start (s)"),
    (60.0, "time since the start (min)"),
    (3_600.0, "time since the start (h)"),
];
const MEMORY: &Units = &[(1e6, "resident memory (MB)"), (1e9, "resident memory (GB)")];
/// An axis takes the next unit for a higher value, so that its ticks stay below 1,000.
const VALUE_MAX: f64 = 800.0;
/// The number of intervals on a latency line, for one run and for several.
const INTERVALS: (f64, f64) = (120.0, 30.0);

/// Additions to the measured data.
#[derive(Clone, Debug, Default)]
pub struct Annotations {
    /// Whether to show the article's first step, and its others up to the size of the largest run.
    pub article: bool,
    /// The time and description of each fault that the user caused.
    pub marks: Vec<(Duration, String)>,
}

/// Returns the figures that have data, with their names.
pub fn figures(runs: &[Timeline], annotations: &Annotations) -> Vec<(&'static str, Chart)> {
    let gauge = |title: &str, label, value: fn(&Sample) -> Option<f64>| {
        let line = |run: &Timeline| {
            Series::new(
                &run.system,
                Kind::Line,
                run.samples.iter().filter_map(|sample| Some((sample.seconds, value(sample)?))),
            )
        };
        over_time(title, Axis::Linear(label), runs.iter().map(line).collect())
    };
    let connections =
        gauge("Client connections", "open connections", |sample| Some(sample.connections? as f64));
    let mut memory = gauge("Memory of all servers", "", |sample| Some(sample.rss_bytes? as f64));
    memory.y = fit_unit(MEMORY, &mut memory.series, |point| &mut point.1);
    let all = [
        ("claims", claims(runs, annotations.article)),
        ("latency", latency(runs, &annotations.marks)),
        ("connections", connections),
        ("memory", memory),
    ];
    all.into_iter().filter(|(_, chart)| !chart.is_empty()).collect()
}

/// Writes each figure to `folder` as SVG, and returns the paths.
///
/// # Errors
/// A file cannot be written.
pub fn save(figures: &[(&str, Chart)], folder: &Path) -> Result<Vec<PathBuf>, RunError> {
    let files = figures.iter().map(|(name, chart)| (folder.join(name).with_extension("svg"), chart));
    files.map(|(path, chart)| chart.save(&path).map(|()| path)).collect()
}

/// A chart of series whose x is in seconds.
fn over_time(title: &str, y: Axis, mut series: Vec<Series>) -> Chart {
    let x = fit_unit(TIME, &mut series, |point| &mut point.0);
    Chart { title: title.to_owned(), x, y, series }
}

/// Converts one coordinate of all points to the smallest unit that suits them, and returns its axis.
fn fit_unit(units: &Units, series: &mut [Series], coordinate: fn(&mut (f64, f64)) -> &mut f64) -> Axis {
    let values: Vec<_> = series.iter_mut().flat_map(|series| &mut series.points).map(coordinate).collect();
    let most = values.iter().map(|value| **value).fold(0.0, f64::max);
    let suitable = units.iter().position(|(size, _)| most / size <= VALUE_MAX);
    let (size, label) = units[suitable.unwrap_or(units.len() - 1)];
    for value in values {
        *value /= size;
    }
    Axis::Linear(label)
}

/// Explains why the figure of these runs cannot show the article's points, if it cannot.
pub fn why_no_article(runs: &[Timeline]) -> Option<String> {
    let most = most_claims(runs);
    (most < ARTICLE_CLAIMS_MIN.into()).then(|| {
        format!(
            "the article's points begin at {ARTICLE_FIRST_STEP} leases, and the largest run has claimed \
             only {most}; measure at least {ARTICLE_CLAIMS_MIN} leases"
        )
    })
}

fn most_claims(runs: &[Timeline]) -> f64 {
    runs.iter().flat_map(|run| &run.claim_times).map(|group| group.claims as f64).fold(0.0, f64::max)
}

fn claims(runs: &[Timeline], with_article: bool) -> Chart {
    let line = |run: &Timeline| {
        Series::new(
            &run.system,
            Kind::Line,
            run.claim_times.iter().map(|group| (group.claims as f64, group.mean_ms)),
        )
    };
    let mut series: Vec<Series> = runs.iter().map(line).collect();
    if with_article && why_no_article(runs).is_none() {
        let most = most_claims(runs).max(ARTICLE_FIRST_STEP.into());
        series.extend(ARTICLE.map(|(name, points)| {
            let points = points.iter().map(|&(leases, millis)| (f64::from(leases), f64::from(millis)));
            Series::new(name, Kind::Points, points.filter(|point| point.0 <= most))
        }));
    }
    let title = "Mean claim time as leases are added".to_owned();
    Chart { title, x: Axis::Linear("successful claims"), y: Axis::Latency("claim time"), series }
}

/// One run has lines for claims, extends and the slowest call. Several runs have one line each.
fn latency(runs: &[Timeline], marks: &[(Duration, String)]) -> Chart {
    let end = runs.iter().flat_map(|run| &run.samples).map(|sample| sample.seconds).fold(1.0, f64::max);
    let width = (end / if runs.len() == 1 { INTERVALS.0 } else { INTERVALS.1 }).ceil();
    let summary = |run: &Timeline, suffix: &str, kind, value: fn(&[Sample]) -> Option<f64>| {
        let intervals = run.samples.chunk_by(|a, b| (a.seconds / width).ceil() == (b.seconds / width).ceil());
        let points = intervals.filter_map(|samples| Some((samples.last()?.seconds, value(samples)?)));
        Series::new(format!("{}{suffix}", run.system), kind, points)
    };
    let (title, mut series) = if let [run] = runs {
        (
            "Latency over time",
            vec![
                summary(run, ": claims, mean", Kind::Line, |all| mean(all.iter().map(Sample::claims))),
                summary(run, ": extends, mean", Kind::Line, |all| mean(all.iter().map(Sample::extends))),
                summary(run, ": slowest of both", Kind::Line, |all| {
                    all.iter().filter_map(|one| one.max_ms).reduce(f64::max)
                }),
            ],
        )
    } else {
        let both = |all: &[Sample]| mean(all.iter().flat_map(|one| [one.claims(), one.extends()]));
        (
            "Mean latency of claims and extends over time",
            runs.iter().map(|run| summary(run, "", Kind::Line, both)).collect(),
        )
    };
    let faults = runs.iter().flat_map(|run| {
        [
            summary(run, ": leases lost", Kind::Events, |all| {
                all.iter().any(|one| one.lost > 0).then_some(0.0)
            }),
            summary(run, ": calls failed", Kind::Events, |all| {
                all.iter().any(|one| one.failed > 0).then_some(0.0)
            }),
        ]
    });
    series.extend(faults.filter(|faults| !faults.points.is_empty()));
    series.extend(marks.iter().map(|(at, text)| Series::new(text, Kind::Events, [(at.as_secs_f64(), 0.0)])));
    over_time(title, Axis::Latency("latency"), series)
}
