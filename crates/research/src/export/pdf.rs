//! PDF: letter pages with a title, paragraphs, a chart and tables, whose heads return on each page.

use krilla::Document;
use krilla::color::rgb;
use krilla::geom::{PathBuilder, Point, Rect};
use krilla::metadata::Metadata;
use krilla::page::PageSettings;
use krilla::paint::Fill;
use krilla::surface::Surface;

use super::font::Face;
use super::report::{Chart, Report, ReportTable, TableCell};

/// Points: 72 are an inch.
const WIDTH: f32 = 612.0;
const HEIGHT: f32 = 792.0;
const MARGIN: f32 = 50.0;
const BOTTOM: f32 = HEIGHT - 60.0;
const ROW: f32 = 16.0;
const TEXT: f32 = 9.0;
const GAP: f32 = 8.0;

/// What is drawn on a page. Pages are counted before any is written, so that each knows how many
/// there are.
enum Mark {
    Text { x: f32, y: f32, size: f32, bold: bool, text: String },
    Bar { x: f32, y: f32, width: f32, height: f32 },
}

struct Layout<'a> {
    regular: &'a Face,
    bold: &'a Face,
    pages: Vec<Vec<Mark>>,
    y: f32,
}

pub(super) fn pdf(report: &Report) -> Result<Vec<u8>, String> {
    let fonts = Face::regular().zip(Face::bold()).ok_or("the fonts cannot be read")?;
    let mut layout = Layout { regular: &fonts.0, bold: &fonts.1, pages: vec![Vec::new()], y: MARGIN };
    layout.report(report);
    let count = layout.pages.len();
    let mut document = Document::new();
    let about =
        Metadata::new().title(report.title.clone()).creator("Helios".to_owned()).language("en".to_owned());
    document.set_metadata(about);
    for (number, marks) in (1..).zip(layout.pages) {
        let settings = PageSettings::from_wh(WIDTH, HEIGHT).ok_or("the page has no size")?;
        let mut page = document.start_page_with(settings);
        let mut surface = page.surface();
        let text = format!("{number} of {count}");
        let x = WIDTH - MARGIN - fonts.0.width(&text, TEXT);
        let footer = Mark::Text { x, y: HEIGHT - 30.0, size: TEXT, bold: false, text };
        marks.iter().chain([&footer]).for_each(|mark| mark.draw(&mut surface, &fonts));
        surface.finish();
        page.finish();
    }
    document.finish().map_err(|error| format!("{error:?}"))
}

impl Mark {
    fn draw(&self, surface: &mut Surface<'_>, (regular, bold): &(Face, Face)) {
        match self {
            Self::Text { x, y, size, bold: is_bold, text } => {
                let face = if *is_bold { bold } else { regular };
                surface.set_fill(Some(Fill { paint: rgb::Color::new(20, 20, 20).into(), ..Fill::default() }));
                let at = Point::from_xy(*x, *y);
                surface.draw_glyphs(at, &face.glyphs(text), face.font.clone(), text, *size, false);
            }
            Self::Bar { x, y, width, height } => {
                surface
                    .set_fill(Some(Fill { paint: rgb::Color::new(47, 111, 179).into(), ..Fill::default() }));
                let mut path = PathBuilder::new();
                Rect::from_xywh(*x, *y, *width, *height).into_iter().for_each(|rect| path.push_rect(rect));
                if let Some(path) = path.finish() {
                    surface.draw_path(&path);
                }
            }
        }
    }
}

impl Layout<'_> {
    /// Begins a new page if less than this height is left.
    fn need(&mut self, height: f32) -> bool {
        let is_full = self.y + height > BOTTOM;
        if is_full {
            self.pages.push(Vec::new());
            self.y = MARGIN;
        }
        is_full
    }

    fn mark(&mut self, mark: Mark) {
        if let Some(page) = self.pages.last_mut() {
            page.push(mark);
        }
    }

    fn text(&mut self, x: f32, size: f32, bold: bool, text: String) {
        self.mark(Mark::Text { x, y: self.y, size, bold, text });
    }

    fn report(&mut self, report: &Report) {
        let width = WIDTH - 2.0 * MARGIN;
        self.text(MARGIN, 20.0, true, self.bold.fitting(&report.title, 20.0, width));
        self.y += 20.0;
        self.text(MARGIN, TEXT, false, report.generated_at.to_string());
        self.y += 24.0;
        for paragraph in &report.paragraphs {
            self.paragraph(paragraph, width);
        }
        if let Some(chart) = report.chart.as_ref().filter(|chart| !chart.bars.is_empty()) {
            self.chart(chart);
        }
        report.tables.iter().for_each(|table| self.table(table, width));
    }

    /// Breaks a text into lines.
    fn paragraph(&mut self, text: &str, width: f32) {
        let mut line = String::new();
        for word in text.split_whitespace().chain([""]) {
            let longer = format!("{line} {word}");
            if word.is_empty() || self.regular.width(&longer, 11.0) > width {
                self.need(ROW);
                let full = std::mem::take(&mut line);
                self.text(MARGIN, 11.0, false, full);
                self.y += ROW;
            }
            line = if line.is_empty() { word.to_owned() } else { longer };
        }
        self.y += GAP;
    }

    fn chart(&mut self, chart: &Chart) {
        const NAMES: f32 = 170.0;
        self.need(ROW * (chart.bars.len() as f32 + 2.0));
        self.text(MARGIN, 11.0, true, chart.title.clone());
        self.y += ROW;
        for (name, value) in &chart.bars {
            let length = (*value as f32).clamp(0.0, 100.0) / 100.0 * (WIDTH - 2.0 * MARGIN - NAMES - 50.0);
            self.text(MARGIN, TEXT, false, self.regular.fitting(name, TEXT, NAMES - GAP));
            self.mark(Mark::Bar {
                x: MARGIN + NAMES,
                y: self.y - TEXT,
                width: length.max(0.5),
                height: 11.0,
            });
            self.text(MARGIN + NAMES + length + GAP, TEXT, false, value.to_string());
            self.y += ROW;
        }
        self.y += ROW;
    }

    fn table(&mut self, table: &ReportTable, width: f32) {
        self.need(4.0 * ROW);
        self.text(MARGIN, 13.0, true, table.name.clone());
        self.y += 20.0;
        let widths = self.widths(table, width);
        self.head(table, &widths);
        for row in &table.rows {
            if self.need(ROW) {
                self.head(table, &widths);
            }
            let mut x = MARGIN;
            for (cell, width) in row.iter().zip(&widths) {
                let text = self.regular.fitting(&cell.to_string(), TEXT, width - GAP);
                // Numbers stand below each other by their ends.
                let indent = match cell {
                    TableCell::Number(_) => width - GAP - self.regular.width(&text, TEXT),
                    _ => 0.0,
                };
                self.text(x + indent, TEXT, false, text);
                x += width;
            }
            self.y += ROW;
        }
        self.y += ROW;
    }

    fn head(&mut self, table: &ReportTable, widths: &[f32]) {
        let mut x = MARGIN;
        for (column, width) in table.columns.iter().zip(widths) {
            self.text(x, TEXT, true, self.bold.fitting(column, TEXT, width - GAP));
            x += width;
        }
        self.mark(Mark::Bar { x: MARGIN, y: self.y + 4.0, width: x - MARGIN, height: 0.7 });
        self.y += ROW;
    }

    /// Columns as wide as what is in them. If that is too much, the widest ones become narrower.
    fn widths(&self, table: &ReportTable, width: f32) -> Vec<f32> {
        let wanted = |column: usize| {
            let cells = table.rows.iter().map(|row| self.regular.width(&row[column].to_string(), TEXT));
            cells.fold(self.bold.width(&table.columns[column], TEXT), f32::max) + GAP
        };
        let mut widths: Vec<f32> = (0..table.columns.len()).map(wanted).collect();
        for _ in 0..widths.len() {
            let excess = widths.iter().sum::<f32>() - width;
            let widest = widths.iter().copied().fold(0.0, f32::max);
            let wide = widths.iter().filter(|it| **it == widest).count().max(1) as f32;
            let next = widths.iter().copied().filter(|it| *it < widest).fold(40.0, f32::max);
            if excess > 0.0 {
                let less = (widest - excess / wide).max(next);
                widths.iter_mut().filter(|it| **it == widest).for_each(|it| *it = less);
            }
        }
        widths
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;
    use crate::id::Time;

    #[test]
    fn long_tables_go_on_on_the_next_page_in_little_time() {
        let mut table = ReportTable::new("Rows", &["name", "value", "text"]);
        let row = |number: usize| {
            vec![format!("row {number}").into(), (number as f64).into(), "ä€λ".repeat(90).into()]
        };
        table.rows = (0..1_000).map(row).collect();
        let report = Report { tables: vec![table], ..Report::new("Many".into(), Time(0)) };
        // The baseline for the speed of this machine: the time to measure each cell once.
        let (face, started) = (Face::regular().unwrap(), Instant::now());
        let cells = report.tables[0].rows.iter().flatten();
        assert!(cells.map(|cell| face.width(&cell.to_string(), TEXT)).sum::<f32>() > WIDTH);
        let (measuring, started) = (started.elapsed(), Instant::now());
        let (written, writing) = (pdf(&report).unwrap(), started.elapsed());
        println!("{measuring:?} to measure the text, {writing:?} to write it");
        assert!(written.starts_with(b"%PDF-") && writing < 12 * measuring);
        assert!(written.len() < 2 << 20, "{} bytes", written.len());
    }
}
