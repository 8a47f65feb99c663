//! Line charts as SVG.
//!
//! Each series has its own marker and dash pattern, so a chart is readable without colour. The
//! legend is below the axes, where it hides no data.

mod axis;
mod draw;

use std::path::Path;

use plotters::prelude::{IntoDrawingArea, SVGBackend};

pub(crate) use axis::Axis;

use crate::{RunError, broken};

/// Replaces black and white if the reader prefers a dark theme.
const DARK_THEME: &str = "<style>@media (prefers-color-scheme: dark) { \
    [fill='#FFFFFF'] { fill: #0d1117 } \
    [fill='#000000'] { fill: #f0f6fc } \
    [stroke='#000000'] { stroke: #f0f6fc } }</style>";

/// A line chart.
#[derive(Clone, Debug, PartialEq)]
pub struct Chart {
    pub(crate) title: String,
    pub(crate) x: Axis,
    pub(crate) y: Axis,
    /// The position in this list determines the style of a series.
    pub(crate) series: Vec<Series>,
}

/// One set of points.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Series {
    /// The name in the legend. A series without a name or without points is not listed.
    pub name: String,
    pub(crate) kind: Kind,
    /// The points, from left to right.
    pub(crate) points: Vec<(f64, f64)>,
}

/// How a series is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A line with markers.
    Line,
    /// Only markers.
    Points,
    /// A vertical line at each x, with a marker above the data. The y values are ignored.
    Events,
}

impl Series {
    pub(crate) fn new(
        name: impl Into<String>,
        kind: Kind,
        points: impl IntoIterator<Item = (f64, f64)>,
    ) -> Series {
        Series { name: name.into(), kind, points: points.into_iter().collect() }
    }
}

impl Chart {
    /// Writes the chart as SVG.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn save(&self, path: &Path) -> Result<(), RunError> {
        crate::write_file(path, self.svg()?)
    }

    /// Whether the chart would show no measurement.
    pub(crate) fn is_empty(&self) -> bool {
        self.visible().all(|series| series.kind == Kind::Events || series.points.is_empty())
    }

    /// The series, without the points that the axes cannot represent.
    fn visible(&self) -> impl Iterator<Item = Series> {
        self.series.iter().map(|series| {
            let shows =
                |&(x, y): &(f64, f64)| self.x.shows(x) && (series.kind == Kind::Events || self.y.shows(y));
            Series::new(&series.name, series.kind, series.points.iter().copied().filter(shows))
        })
    }

    fn svg(&self) -> Result<String, RunError> {
        let mut svg = String::new();
        self.draw(&SVGBackend::with_string(&mut svg, self.size()).into_drawing_area()).map_err(broken)?;
        Ok(svg.replace("</svg>", &format!("{DARK_THEME}\n</svg>")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn svg(points: &[(f64, f64)]) -> String {
        let series = ["plain", "TLS"].map(|name| Series::new(name, Kind::Line, points.to_vec())).into();
        Chart { title: "a < b & c".to_owned(), x: Axis::Latency("time"), y: Axis::Linear("ms"), series }
            .svg()
            .unwrap()
    }

    #[test]
    fn text_is_escaped_and_invalid_points_are_omitted() {
        let svg = svg(&[(0.0, 1.0), (1_000.0, 2.0), (10_000.0, f64::NAN), (100_000.0, 4.0)]);
        assert!(["a &lt; b &amp; c", "plain", "TLS"].iter().all(|text| svg.contains(text)), "{svg}");
        assert_eq!(svg.matches("<circle").count(), 3, "two points and the legend: {svg}");
        assert!(!svg.contains("NaN") && !svg.contains("inf"), "{svg}");
    }

    #[test]
    fn degenerate_data_is_drawn() {
        for points in [&[][..], &[(300.0, 0.0)], &[(1.0, -3.0)]] {
            assert_eq!(svg(points).matches("<circle").count(), 2 * points.len());
        }
    }

    #[test]
    fn dark_theme_selects_the_colours_in_use() {
        let svg = svg(&[(1_000.0, 2.0)]);
        for part in [DARK_THEME, "fill=\"#FFFFFF\"", "fill=\"#000000\"", "stroke=\"#000000\""] {
            assert!(svg.contains(part), "{part}: {svg}");
        }
    }
}
