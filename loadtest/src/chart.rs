//! Line charts as SVG, with a logarithmic x axis and a linear y axis that starts at zero.

use std::error::Error;
use std::fmt;

use plotters::prelude::*;

const FONT: (&str, u32) = ("sans-serif", 16);

/// The colours of the series. Each is legible on both light and dark backgrounds.
const COLORS: [RGBColor; 2] = [RGBColor(47, 129, 247), RGBColor(219, 109, 40)];

/// Replaces black and white if the reader prefers a dark theme.
const DARK_THEME: &str = "<style>@media (prefers-color-scheme: dark) { \
    [fill='#FFFFFF'] { fill: #0d1117 } \
    [fill='#000000'] { fill: #f0f6fc } \
    [stroke='#000000'] { stroke: #f0f6fc } }</style>";

/// A line chart. `Display` writes it as an SVG document.
#[derive(Clone, Debug, PartialEq)]
pub struct Chart {
    /// The heading.
    pub title: String,
    /// The label of the x axis.
    pub x: &'static str,
    /// The label of the y axis.
    pub y: &'static str,
    /// The lines to draw.
    pub series: Vec<Series>,
}

/// One line of a chart.
#[derive(Clone, Debug, PartialEq)]
pub struct Series {
    /// The name in the legend. A chart with one series has no legend.
    pub name: &'static str,
    /// The points, from left to right.
    pub points: Vec<(f64, f64)>,
}

impl Series {
    /// The points that the axes can represent.
    fn visible(&self) -> impl Iterator<Item = (f64, f64)> {
        self.points.iter().copied().filter(|(x, y)| *x > 0.0 && y.is_finite())
    }
}

impl fmt::Display for Chart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut svg = String::new();
        // Drawing into a string does no I/O and loads no fonts, so no error is expected.
        self.draw(&mut svg).map_err(|_| fmt::Error)?;
        f.write_str(&svg.replace("</svg>", &format!("{DARK_THEME}\n</svg>")))
    }
}

impl Chart {
    fn draw(&self, svg: &mut String) -> Result<(), Box<dyn Error>> {
        let points = || self.series.iter().flat_map(Series::visible);
        let left = points().map(|(x, _)| x).reduce(f64::min).unwrap_or(1.0);
        let right = points().map(|(x, _)| x).fold(left * 10.0, f64::max);
        let top = points().map(|(_, y)| y).fold(0.1, f64::max);

        let area = SVGBackend::with_string(svg, (640, 360)).into_drawing_area();
        area.fill(&WHITE)?;
        // The ranges leave room for the labels of the points and for the legend.
        let mut chart = ChartBuilder::on(&area)
            .caption(&self.title, (FONT.0, 19))
            .margin(16)
            .x_label_area_size(44)
            .y_label_area_size(60)
            .build_cartesian_2d((left / 1.4..right * 1.4).log_scale(), 0.0..top * 1.45)?;
        chart
            .configure_mesh()
            .disable_x_mesh()
            .max_light_lines(0)
            .label_style(FONT)
            .x_desc(self.x)
            .y_desc(self.y)
            .x_label_formatter(&abbreviate)
            .y_label_formatter(&abbreviate)
            .draw()?;
        for (series, color) in self.series.iter().zip(COLORS.iter().cycle()) {
            let style = color.filled().stroke_width(2);
            chart
                .draw_series(LineSeries::new(series.visible(), style).point_size(4))?
                .label(series.name)
                .legend(move |(x, y)| PathElement::new([(x, y), (x + 20, y)], style));
            let label = |(x, y)| EmptyElement::at((x, y)) + Text::new(abbreviate(&y), (-14, -18), FONT);
            chart.draw_series(series.visible().map(label))?;
        }
        if self.series.len() > 1 {
            let mut legend = chart.configure_series_labels();
            legend
                .position(SeriesLabelPosition::UpperLeft)
                .background_style(WHITE)
                .label_font(FONT)
                .draw()?;
        }
        Ok(area.present()?)
    }
}

/// Formats 2500 as `2.5k`.
fn abbreviate(value: &f64) -> String {
    let (unit, suffix) = match value.abs().round() {
        1e6.. => (1e6, "M"),
        1e3.. => (1e3, "k"),
        _ => (1.0, ""),
    };
    format!("{}{suffix}", (value / unit * 100.0).round() / 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn svg(points: &[(f64, f64)]) -> String {
        let series = ["plain", "TLS"].map(|name| Series { name, points: points.to_vec() }).into();
        Chart { title: "a < b & c".to_owned(), x: "leases", y: "ms", series }.to_string()
    }

    #[test]
    fn numbers_are_abbreviated() {
        let texts = [0.0, 0.25, 20.0, 1_000.0, 2_500.0, 100_000.0, 1e6].each_ref().map(abbreviate);
        assert_eq!(texts, ["0", "0.25", "20", "1k", "2.5k", "100k", "1M"]);
    }

    #[test]
    fn text_is_escaped_and_invalid_points_are_omitted() {
        let svg = svg(&[(0.0, 1.0), (1_000.0, 2.0), (10_000.0, f64::NAN), (100_000.0, 4.0)]);
        assert!(["a &lt; b &amp; c", "plain", "TLS"].iter().all(|text| svg.contains(text)), "{svg}");
        assert_eq!(svg.matches("<circle").count(), 4, "{svg}");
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
