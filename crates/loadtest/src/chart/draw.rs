//! Draws a chart on any backend of plotters. Lengths are in the units of the SVG.

use plotters::coord::Shift;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

use super::style::Pen;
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
    pub(super) fn size(&self, zoom: u32) -> (u32, u32) {
        let rows = self.visible().filter(Series::is_listed).count().div_ceil(2) as i32;
        (WIDTH as u32 * zoom, (HEIGHT + ENTRY.1 * rows + 6) as u32 * zoom)
    }

    pub(super) fn draw<B: DrawingBackend>(
        &self,
        area: &DrawingArea<B, Shift>,
        zoom: u32,
    ) -> DrawResult<(), B> {
        let zoom = zoom.cast_signed();
        let all: Vec<Series> = self.visible().collect();
        let (events, data): (Vec<_>, Vec<_>) = all.iter().partition(|series| series.kind == Kind::Events);
        let values = || data.iter().flat_map(|series| &series.points);
        let x = self.x.fit(all.iter().flat_map(|series| &series.points).map(|point| point.0), 0.05);
        let event_rows = events.iter().filter(|series| series.is_listed()).count();
        let y = self.y.fit(values().map(|point| point.1), 0.12 + 0.05 * event_rows as f64);

        area.fill(&WHITE)?;
        let upper = area.split_vertically(HEIGHT * zoom).0;
        let mut plot = ChartBuilder::on(&upper)
            .caption(&self.title, (FONT, 20 * zoom))
            .margin(14 * zoom)
            .margin_right(28 * zoom)
            .x_label_area_size(46 * zoom)
            .y_label_area_size(if let Axis::Latency(_) = self.y { 84 } else { 66 } * zoom)
            .build_cartesian_2d(x, y)?;
        plot.configure_mesh()
            .disable_x_mesh()
            .light_line_style(TRANSPARENT)
            .set_all_tick_mark_size(4 * zoom)
            .label_style((FONT, 16 * zoom))
            .x_desc(self.x.label())
            .y_desc(self.y.label())
            .x_label_formatter(&|x| self.x.format(*x))
            .y_label_formatter(&|y| self.y.format(*y))
            .draw()?;

        let height = plot.plotting_area().get_pixel_range().1;
        let mut event_row = height.start;
        for (index, series) in all.iter().enumerate().filter(|(_, series)| !series.points.is_empty()) {
            let pen = Pen { area, index, zoom };
            if series.kind == Kind::Events {
                event_row += 13 * zoom;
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
            if series.kind == Kind::Values {
                for ((x, y), (column, row)) in series.points.iter().zip(pixels) {
                    let offset = if values().any(|other| other.0 == *x && other.1 > *y) { 18 } else { -16 };
                    area.draw_text(
                        &self.y.format(*y),
                        &text_style(HPos::Center, zoom),
                        (column, row + offset * zoom),
                    )?;
                }
            }
        }
        legend(area, &all, zoom)?;
        area.present()
    }
}

fn legend<B: DrawingBackend>(area: &DrawingArea<B, Shift>, all: &[Series], zoom: i32) -> DrawResult<(), B> {
    let style = text_style(HPos::Left, zoom);
    for (place, (index, series)) in (0..).zip(all.iter().enumerate().filter(|(_, series)| series.is_listed()))
    {
        let (left, middle) = (WIDTH - ENTRY.0 * (2 - place % 2), HEIGHT + 8 + ENTRY.1 * (place / 2));
        let at = |x: i32, y: i32| ((left + x) * zoom, (middle + y) * zoom);
        let pen = Pen { area, index, zoom };
        match series.kind {
            Kind::Line | Kind::Values => pen.line(&[at(0, 0), at(SAMPLE, 0)], 2)?,
            Kind::Events => pen.line(&[at(SAMPLE / 2, -9), at(SAMPLE / 2, 9)], 1)?,
            Kind::Points => {}
        }
        pen.marker(at(SAMPLE / 2, 0))?;
        // XML allows no control characters. A name that is too wide is shortened in the middle.
        let mut name: Vec<char> = series.name.chars().filter(|c| !c.is_control()).take(256).collect();
        while area.estimate_text_size(&String::from_iter(&name), &style)?.0.cast_signed()
            > (ENTRY.0 - SAMPLE - 16) * zoom
        {
            let middle = name.len() / 2;
            name.splice(middle - 1..=middle + 1, ['…']);
        }
        area.draw_text(&String::from_iter(name), &style, at(SAMPLE + 8, 0))?;
    }
    Ok(())
}

fn text_style(anchor: HPos, zoom: i32) -> TextStyle<'static> {
    TextStyle::from((FONT, 16 * zoom)).pos(Pos::new(anchor, VPos::Center))
}
