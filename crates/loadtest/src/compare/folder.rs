//! Writes the report folder: a page, the figures, the commands, and the data as JSON and CSV.

use std::path::Path;

use serde::Serialize;

use super::summary::HEADINGS;
use super::{Comparison, Measurement, System, UNITS};
use crate::chart::Chart;
use crate::plot::{self, Annotations};
use crate::{RunError, broken, write_file};

/// The first column of every CSV file.
#[derive(Serialize)]
struct Key {
    system: System,
}

impl Comparison {
    /// Writes the report into an existing folder, and replaces an earlier one.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn save(&self, folder: &Path) -> Result<(), RunError> {
        write_file(&folder.join("data.json"), serde_json::to_string(self).map_err(broken)? + "\n")?;
        write_file(&folder.join("summary.csv"), self.csv(|result| [result.summary()])?)?;
        write_file(&folder.join("claims.csv"), self.csv(|result| &result.report.timeline.claim_times)?)?;
        write_file(&folder.join("timeline.csv"), self.csv(|result| &result.report.timeline.samples)?)?;
        write_file(&folder.join("commands.txt"), self.commands())?;
        let runs: Vec<_> = self.systems.iter().map(|result| result.report.timeline.clone()).collect();
        let figures = plot::figures(&runs, &Annotations::default());
        plot::save(&figures, folder)?;
        write_file(&folder.join("index.html"), self.page(&figures))
    }

    /// One header line, and the rows of all systems. Units are in the header, not in the cells.
    fn csv<'a, R: IntoIterator<Item: Serialize>>(
        &'a self,
        rows: impl Fn(&'a Measurement) -> R,
    ) -> Result<Vec<u8>, RunError> {
        let mut writer = csv::Writer::from_writer(Vec::new());
        for result in &self.systems {
            for row in rows(result) {
                writer.serialize((Key { system: result.system }, row)).map_err(broken)?;
            }
        }
        writer.into_inner().map_err(broken)
    }

    fn commands(&self) -> String {
        let mut text = format!("# The whole comparison\n{}\n\n", self.command);
        text += "# The figures, from the data in this folder\ntenure plot data.json --out .\n";
        for Measurement { system, commands, .. } in &self.systems {
            text += &format!("\n# Only {}\n{}\n", system.title(), self.run.command(&[*system]));
            text.extend(commands.iter().map(|command| format!("# It ran: {command}\n")));
        }
        text
    }

    fn page(&self, figures: &[(&str, Chart)]) -> String {
        let rows =
            self.systems.iter().map(|result| format!("<tr>{}</tr>\n", elements("td", &result.cells())));
        let images = figures
            .iter()
            .map(|(name, chart)| format!("<p><img src=\"{name}.svg\" alt=\"{}\"></p>\n", chart.title));
        format!(
            include_str!("page.html"),
            leases = self.run.leases,
            rate = self.run.rate,
            ttl = self.run.ttl_s,
            processes = self.run.processes,
            units = UNITS,
            headings = elements("th", &HEADINGS),
            rows = rows.collect::<String>(),
            notes = elements("li", &self.notes()),
            images = images.collect::<String>(),
            commands = elements("pre", &[self.commands()]),
        )
    }
}

/// Wraps each text in an HTML element.
fn elements(tag: &str, texts: &[impl AsRef<str>]) -> String {
    let escaped = texts.iter().map(|text| text.as_ref().replace('&', "&amp;").replace('<', "&lt;"));
    escaped.map(|text| format!("<{tag}>{text}</{tag}>")).collect()
}
