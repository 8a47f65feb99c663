//! Draws a chart with plotters. Lengths are in the units of the SVG.

use plotters::coord::Shift;
use plotters::element::DashedPathElement;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

use super::{Axis, Chart, Kind, Series};

const FONT: &str = "sans-serif";
const WIDTH: i32 = 800;
/// The height without the legend.
const HEIGHT: i32 = 420;
/// The legend has two columns. This is the size of one entry, and the width of its line sample.
const ENTRY: (i32, i32) = (360, 22);
const SAMPLE: i32 = 52;
/// Markers on one line at most.
const MARKERS_MAX: usize = 20;

impl Series {
    fn is_listed(&self) -> bool {
        !self.name.is_empty() && !self.points.is_empty()
    }
}

impl Chart {
    pub(super) fn size(&self) -> (u32, u32) {
        let rows = self.visible().filter(Series::is_listed).count().div_ceil(2) as i32;
        (WIDTH as u32, (HEIGHT + ENTRY.1 * rows + 6) as u32)
    }

    pub(super) fn draw<B: DrawingBackend>(&self, area: &DrawingArea<B, Shift>) -> DrawResult<(), B> {
        let all: Vec<Series> = self.visible().collect();
        let (events, data): (Vec<_>, Vec<_>) = all.iter().partition(|series| series.kind == Kind::Events);
        let values = || data.iter().flat_map(|series| &series.points);
        let x = self.x.fit(all.iter().flat_map(|series| &series.points).map(|point| point.0), 0.05);
        let event_rows = events.iter().filter(|series| series.is_listed()).count();
        let y = self.y.fit(values().map(|point| point.1), 0.12 + 0.05 * event_rows as f64);

        area.fill(&WHITE)?;
        let upper = area.split_vertically(HEIGHT).0;
        let mut plot = ChartBuilder::on(&upper)
            .caption(&self.title, (FONT, 20))
            .margin(14)
            .margin_right(28)
            .x_label_area_size(46)
            .y_label_area_size(if let Axis::Latency(_) = self.y { 84 } else { 66 })
            .build_cartesian_2d(x, y)?;
        plot.configure_mesh()
            .disable_x_mesh()
            .light_line_style(TRANSPARENT)
            .set_all_tick_mark_size(4)
            .label_style((FONT, 16))
            .x_desc(self.x.label())
            .y_desc(self.y.label())
            .x_label_formatter(&|x| self.x.format(*x))
            .y_label_formatter(&|y| self.y.format(*y))
            .draw()?;

        let height = plot.plotting_area().get_pixel_range().1;
        let mut event_row = height.start;
        for (index, series) in all.iter().enumerate().filter(|(_, series)| !series.points.is_empty()) {
            let pen = Pen { area, index };
            if series.kind == Kind::Events {
                event_row += 13;
                for (at, _) in &series.points {
                    let (column, _) = plot.backend_coord(&(*at, y.range().start));
                    pen.line(&[(column, event_row), (column, height.end)], 1)?;
                    pen.marker((column, event_row))?;
                }
                continue;
            }
            let pixels: Vec<_> = series.points.iter().map(|point| plot.backend_coord(point)).collect();
            if series.kind != Kind::Points {
                pen.line(&pixels, 2)?;
            }
            // Staggered, so that lines that coincide show all their markers.
            let step = pixels.len().div_ceil(MARKERS_MAX);
            pixels.iter().skip(index % step).step_by(step).try_for_each(|at| pen.marker(*at))?;
        }
        legend(area, &all)?;
        area.present()
    }
}

fn legend<B: DrawingBackend>(area: &DrawingArea<B, Shift>, all: &[Series]) -> DrawResult<(), B> {
    let style = TextStyle::from((FONT, 16)).pos(Pos::new(HPos::Left, VPos::Center));
    for (place, (index, series)) in (0..).zip(all.iter().enumerate().filter(|(_, series)| series.is_listed()))
    {
        let (left, middle) = (WIDTH - ENTRY.0 * (2 - place % 2), HEIGHT + 8 + ENTRY.1 * (place / 2));
        let at = |x: i32, y: i32| (left + x, middle + y);
        let pen = Pen { area, index };
        match series.kind {
            Kind::Line => pen.line(&[at(0, 0), at(SAMPLE, 0)], 2)?,
            Kind::Events => pen.line(&[at(SAMPLE / 2, -9), at(SAMPLE / 2, 9)], 1)?,
            Kind::Points => {}
        }
        pen.marker(at(SAMPLE / 2, 0))?;
        // XML allows no control characters. A name that is too wide is shortened in the middle.
        let mut name: Vec<char> = series.name.chars().filter(|c| !c.is_control()).take(256).collect();
        while area.estimate_text_size(&String::from_iter(&name), &style)?.0.cast_signed()
            > ENTRY.0 - SAMPLE - 16
        {
            let middle = name.len() / 2;
            name.splice(middle - 1..=middle + 1, ['…']);
        }
        area.draw_text(&String::from_iter(name), &style, at(SAMPLE + 8, 0))?;
    }
    Ok(())
}

/// Each colour is legible on both light and dark backgrounds.
const COLORS: [RGBColor; 7] = [
    RGBColor(31, 111, 235),
    RGBColor(209, 96, 20),
    RGBColor(26, 140, 80),
    RGBColor(163, 83, 207),
    RGBColor(207, 44, 70),
    RGBColor(110, 118, 129),
    RGBColor(0, 140, 155),
];

/// The lengths of dashes and gaps. The first pattern is a solid line.
const DASHES: [(i32, i32); 5] = [(100_000, 1), (9, 4), (2, 3), (16, 5), (5, 6)];

/// The corners of the markers: circle, square, triangle, diamond and inverted triangle. They are
/// alternately filled and hollow, which makes ten different markers.
const MARKERS: [&[(i32, i32)]; 5] = [
    &[],
    &[(-4, -4), (4, -4), (4, 4), (-4, 4)],
    &[(0, -6), (5, 4), (-5, 4)],
    &[(0, -6), (5, 0), (0, 6), (-5, 0)],
    &[(0, 6), (5, -4), (-5, -4)],
];

/// Draws series number `index`, in the pixels of `area`.
pub(super) struct Pen<'a, B: DrawingBackend> {
    pub(super) area: &'a DrawingArea<B, Shift>,
    pub(super) index: usize,
}

impl<B: DrawingBackend> Pen<'_, B> {
    pub(super) fn line(&self, points: &[(i32, i32)], width: i32) -> DrawResult<(), B> {
        let (dash, gap) = DASHES[self.index % DASHES.len()];
        self.area.draw(&DashedPathElement::new(points.to_vec(), dash, gap, self.stroke(width)))
    }

    pub(super) fn marker(&self, (x, y): (i32, i32)) -> DrawResult<(), B> {
        let corners = MARKERS[self.index % MARKERS.len()];
        let shape = |size: f64, style: ShapeStyle| {
            let scale = |length: i32| (f64::from(length) * size).round() as i32;
            if corners.is_empty() {
                return self.area.draw(&Circle::new((x, y), scale(4), style));
            }
            let corners: Vec<_> = corners.iter().map(|&(dx, dy)| (x + scale(dx), y + scale(dy))).collect();
            self.area.draw(&Polygon::new(corners, style))
        };
        if self.index.is_multiple_of(2) {
            return shape(1.0, self.stroke(1).filled());
        }
        shape(1.2, self.stroke(1).filled())?;
        shape(0.7, WHITE.filled())
    }

    fn stroke(&self, width: i32) -> ShapeStyle {
        COLORS[self.index % COLORS.len()].stroke_width(width.cast_unsigned())
    }
}
