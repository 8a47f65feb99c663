//! The colour, dash pattern and marker of a series.

use plotters::coord::Shift;
use plotters::element::DashedPathElement;
use plotters::prelude::*;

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
    pub(super) zoom: i32,
}

impl<B: DrawingBackend> Pen<'_, B> {
    pub(super) fn line(&self, points: &[(i32, i32)], width: i32) -> DrawResult<(), B> {
        let (dash, gap) = DASHES[self.index % DASHES.len()];
        self.area.draw(&DashedPathElement::new(
            points.to_vec(),
            dash * self.zoom,
            gap * self.zoom,
            self.stroke(width),
        ))
    }

    pub(super) fn marker(&self, (x, y): (i32, i32)) -> DrawResult<(), B> {
        let corners = MARKERS[self.index % MARKERS.len()];
        let shape = |size: f64, style: ShapeStyle| {
            let scale = |length: i32| (f64::from(length * self.zoom) * size).round() as i32;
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
        COLORS[self.index % COLORS.len()].stroke_width((width * self.zoom).cast_unsigned())
    }
}
