//! Measures and draws text in the bundled font.
//!
//! plotters can do so itself only through `ttf-parser`, which is unmaintained (RUSTSEC-2026-0192).

use ab_glyph_rasterizer::{Point, Rasterizer, point};
use plotters_backend::text_anchor::{HPos, VPos};
use plotters_backend::{
    BackendColor, BackendCoord, BackendStyle, BackendTextStyle, DrawingBackend, DrawingErrorKind,
};
use skrifa::instance::{LocationRef, Size};
use skrifa::outline::OutlinePen;
use skrifa::{FontRef, GlyphId, MetadataProvider};

use crate::{RunError, broken};

/// plotters gives the size of a text as its line height. DejaVu Sans has this many ems in a line.
const EMS_PER_LINE: f32 = 1.164;
/// The height of a text's box, and the distance of its baseline from the top, in ems.
const HEIGHT: f32 = 0.94;
const BASELINE: f32 = 0.8;

/// Who draws the glyphs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Glyphs {
    /// The viewer, as in an SVG.
    ByViewer,
    /// This module, pixel by pixel.
    AsPixels,
}

/// A backend of plotters that knows the font.
pub(super) struct WithFont<B> {
    backend: B,
    font: FontRef<'static>,
    glyphs: Glyphs,
}

type Drawn<B, T = ()> = Result<T, DrawingErrorKind<<B as DrawingBackend>::ErrorType>>;

impl<B> WithFont<B> {
    pub(super) fn new(backend: B, glyphs: Glyphs) -> Result<WithFont<B>, RunError> {
        Ok(WithFont { backend, font: FontRef::new(dejavu::sans::regular()).map_err(broken)?, glyphs })
    }

    /// Each glyph of `text` with its distance from the left, and the width of the text.
    fn layout(&self, text: &str, em: f32) -> (Vec<(GlyphId, f32)>, f32) {
        let metrics = self.font.glyph_metrics(Size::new(em), LocationRef::default());
        let (charmap, mut glyphs, mut width) = (self.font.charmap(), Vec::new(), 0.0);
        for character in text.chars() {
            let glyph = charmap.map(character).unwrap_or(GlyphId::NOTDEF);
            glyphs.push((glyph, width));
            width += metrics.advance_width(glyph).unwrap_or_default();
        }
        (glyphs, width)
    }
}

fn em(style: &impl BackendTextStyle) -> f32 {
    style.size() as f32 / EMS_PER_LINE
}

impl<B: DrawingBackend> DrawingBackend for WithFont<B> {
    type ErrorType = B::ErrorType;

    fn get_size(&self) -> (u32, u32) {
        self.backend.get_size()
    }

    fn ensure_prepared(&mut self) -> Drawn<B> {
        self.backend.ensure_prepared()
    }

    fn present(&mut self) -> Drawn<B> {
        self.backend.present()
    }

    fn draw_pixel(&mut self, at: BackendCoord, color: BackendColor) -> Drawn<B> {
        self.backend.draw_pixel(at, color)
    }

    // A backend draws shapes better than the trait's defaults do.
    fn draw_line<S: BackendStyle>(&mut self, from: BackendCoord, to: BackendCoord, style: &S) -> Drawn<B> {
        self.backend.draw_line(from, to, style)
    }

    fn draw_rect<S: BackendStyle>(
        &mut self,
        from: BackendCoord,
        to: BackendCoord,
        style: &S,
        fill: bool,
    ) -> Drawn<B> {
        self.backend.draw_rect(from, to, style, fill)
    }

    fn draw_path<S: BackendStyle, I: IntoIterator<Item = BackendCoord>>(
        &mut self,
        path: I,
        style: &S,
    ) -> Drawn<B> {
        self.backend.draw_path(path, style)
    }

    fn draw_circle<S: BackendStyle>(
        &mut self,
        center: BackendCoord,
        radius: u32,
        style: &S,
        fill: bool,
    ) -> Drawn<B> {
        self.backend.draw_circle(center, radius, style, fill)
    }

    fn fill_polygon<S: BackendStyle, I: IntoIterator<Item = BackendCoord>>(
        &mut self,
        corners: I,
        style: &S,
    ) -> Drawn<B> {
        self.backend.fill_polygon(corners, style)
    }

    fn estimate_text_size<S: BackendTextStyle>(&self, text: &str, style: &S) -> Drawn<B, (u32, u32)> {
        Ok((self.layout(text, em(style)).1 as u32, (HEIGHT * em(style)) as u32))
    }

    fn draw_text<S: BackendTextStyle>(&mut self, text: &str, style: &S, at: BackendCoord) -> Drawn<B> {
        if self.glyphs == Glyphs::ByViewer {
            return self.backend.draw_text(text, style, at);
        }
        let em = em(style);
        let (glyphs, width) = self.layout(text, em);
        let left = match style.anchor().h_pos {
            HPos::Left => 0.0,
            HPos::Center => -width / 2.0,
            HPos::Right => -width,
        };
        let top = match style.anchor().v_pos {
            VPos::Top => 0.0,
            VPos::Center => -HEIGHT * em / 2.0,
            VPos::Bottom => -HEIGHT * em,
        };
        // Accents and descenders reach beyond the box, so the raster has a margin of one em.
        let raster = Rasterizer::new((width + 2.0 * em) as usize, (3.0 * em) as usize);
        let mut pen =
            Pen { raster, origin: point(0.0, 0.0), start: Point::default(), last: Point::default() };
        let outlines = self.font.outline_glyphs();
        for (outline, x) in glyphs.into_iter().filter_map(|(glyph, x)| Some((outlines.get(glyph)?, x))) {
            pen.origin = point(em + x, em + BASELINE * em);
            let drawn = outline.draw((Size::new(em), LocationRef::default()), &mut pen);
            drawn.map_err(|error| DrawingErrorKind::FontError(error.to_string().into()))?;
        }
        let mut pixels = Vec::new();
        pen.raster.for_each_pixel_2d(|x, y, coverage| pixels.push((x, y, coverage)));
        for (x, y, coverage) in pixels.into_iter().filter(|pixel| pixel.2 > 0.01) {
            let (x, y) = (x.cast_signed() + (left - em) as i32, y.cast_signed() + (top - em) as i32);
            let (x, y) = style.transform().transform(x, y);
            let color = BackendColor { alpha: f64::from(coverage.min(1.0)), ..style.color() };
            self.backend.draw_pixel((at.0 + x, at.1 + y), color)?;
        }
        Ok(())
    }
}

/// Draws the outlines of glyphs on a raster.
struct Pen {
    raster: Rasterizer,
    /// The left end of the current glyph's baseline.
    origin: Point,
    /// The first and the latest point of the current contour.
    start: Point,
    last: Point,
}

impl Pen {
    /// A font's y axis points up, and a raster's points down. The rasterizer needs points within its
    /// bounds.
    fn at(&self, x: f32, y: f32) -> Point {
        let (width, height) = self.raster.dimensions();
        let within = |value: f32, size: usize| value.min(size as f32 - 1.0).max(0.0);
        point(within(self.origin.x + x, width), within(self.origin.y - y, height))
    }
}

impl OutlinePen for Pen {
    fn move_to(&mut self, x: f32, y: f32) {
        self.start = self.at(x, y);
        self.last = self.start;
    }

    fn line_to(&mut self, x: f32, y: f32) {
        self.raster.draw_line(self.last, self.at(x, y));
        self.last = self.at(x, y);
    }

    fn quad_to(&mut self, cx: f32, cy: f32, x: f32, y: f32) {
        self.raster.draw_quad(self.last, self.at(cx, cy), self.at(x, y));
        self.last = self.at(x, y);
    }

    fn curve_to(&mut self, cx0: f32, cy0: f32, cx1: f32, cy1: f32, x: f32, y: f32) {
        self.raster.draw_cubic(self.last, self.at(cx0, cy0), self.at(cx1, cy1), self.at(x, y));
        self.last = self.at(x, y);
    }

    fn close(&mut self) {
        self.raster.draw_line(self.last, self.start);
        self.last = self.start;
    }
}

#[cfg(test)]
mod tests {
    use plotters::prelude::{BitMapBackend, TextStyle};
    use plotters::style::text_anchor::Pos;

    use super::*;

    /// The leftmost and rightmost dark column of `text`, centred in a white picture of 400 by 100.
    fn ink(text: &str) -> Option<(usize, usize)> {
        let mut pixels = vec![255; 3 * 400 * 100];
        let style = TextStyle::from(("sans-serif", 40)).pos(Pos::new(HPos::Center, VPos::Center));
        let bitmap = BitMapBackend::with_buffer(&mut pixels, (400, 100));
        WithFont::new(bitmap, Glyphs::AsPixels).unwrap().draw_text(text, &style, (200, 50)).unwrap();
        let dark = || pixels.chunks(3).enumerate().filter(|(_, rgb)| rgb[0] < 128).map(|(at, _)| at % 400);
        dark().min().zip(dark().max())
    }

    #[test]
    fn text_is_drawn_around_its_anchor() {
        let (left, right) = ink("HHHH").unwrap();
        assert!((90..110).contains(&(right - left)) && (left + right).abs_diff(400) <= 4, "{left}..{right}");
        assert_eq!(ink(" "), None);
    }

    #[test]
    fn glyphs_that_leave_their_box_are_drawn() {
        for text in ["\u{301}", "Ǻ̈ǻ", "\u{489}j", "日本", "\u{2031}\u{222b}"] {
            assert!(ink(text).is_some(), "{text}");
        }
    }
}
