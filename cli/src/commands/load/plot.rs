//! `tenure plot`: draws the output of load tests.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use command::exit::{Exit, Failure};
use command::output::{JsonFlag, json_line, print, say, write_out};
use command::shell::quoted_path;
use input::duration::GoDuration;
use loadtest::plot::{self, Annotations, Counts, Input};
use loadtest::timeline::Timeline;

use super::create_out;

/// The size limit of an input: about 20 million log lines.
const BYTES_MAX: u64 = 1 << 30;
/// The number of runs in one figure that its markers can distinguish.
const RUNS_MAX: usize = 10;

/// Draw the results of load tests as SVG.
///
/// The figures are claim time against successful claims, latency over time with faults marked,
/// connections, and memory. A figure without data is omitted. Prints the paths of the files.
#[derive(Debug, Args)]
pub(crate) struct Plot {
    /// JSON of `tenure claimer` or `tenure compare`, or log lines of `tenure claimer` or of Juju's
    /// leadershipclaimer; "-" is stdin.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// The folder for the figures. A path that ends in .svg gets only the figure of claim times.
    /// Existing figures are replaced.
    #[arg(long, short, value_name = "PATH", default_value = "plots")]
    out: PathBuf,
    /// The name of a run in the legend; give it once for each run or for each file, in order
    /// [default: the name of the system or file].
    #[arg(long)]
    name: Vec<String>,
    /// Mark a fault in the latency figure, as in "30s=leader killed"; can be repeated.
    #[arg(long, value_name = "TIME=TEXT", value_parser = mark)]
    mark: Vec<(Duration, String)>,
    /// Add the claim times that the article "Lease Scale testing" quotes for Juju: those for 1,000
    /// leases, and all others up to the size of the largest run. That run needs at least 100 leases.
    /// They are the slowest claims of a burst on other hardware, and not comparable with a mean.
    #[arg(long)]
    article: bool,
    /// Draw nothing, and print the numbers of claimed, extended, lost and failed calls as JSON.
    #[arg(long, conflicts_with_all = ["out", "name", "mark", "article"])]
    counts: bool,
    #[command(flatten)]
    json: JsonFlag,
}

fn mark(text: &str) -> Result<(Duration, String), &'static str> {
    let parts = text.split_once('=').filter(|(_, text)| !text.trim().is_empty());
    let mark = parts.and_then(|(at, text)| {
        Some((GoDuration::parse(at.trim()).ok()?.unsigned()?, text.trim().to_owned()))
    });
    mark.ok_or("expected a time since the start and a text, as in \"1m30s=leader killed\"")
}

impl Plot {
    pub(super) fn run(&self) -> Result<Exit, Failure> {
        let runs = self.runs()?;
        if self.counts {
            write_out(json_line(&Counts::of(&runs))?.as_bytes())?;
            return Ok(Exit::Done);
        }
        if runs.len() > RUNS_MAX {
            return Err(Failure::usage(format!(
                "there are {} runs, and a figure shows at most {RUNS_MAX}; give fewer runs, or \
                 concatenate the logs of one run's processes",
                runs.len()
            )));
        }
        let figures = plot::figures(&runs, &Annotations { article: self.article, marks: self.mark.clone() });
        let ends_in = |format| self.out.extension().is_some_and(|end| end.eq_ignore_ascii_case(format));
        if ends_in("png") {
            return Err(Failure::usage(
                "the figures are SVG; give --out a folder, or a file that ends in .svg",
            ));
        }
        let is_file = ends_in("svg");
        let files = match (figures.first(), is_file) {
            (Some(("claims", chart)), true) => {
                chart.save(&self.out)?;
                vec![self.out.clone()]
            }
            (Some(_), false) => {
                create_out(&self.out)?;
                plot::save(&figures, &self.out)?
            }
            _ => {
                return Err(Failure::usage(
                    "nothing to draw: no claim succeeded; --counts shows what was found",
                ));
            }
        };
        if self.article
            && let Some(cause) = plot::why_no_article(&runs)
        {
            say(format!("--article has added nothing: {cause}"));
        }
        let files: Vec<String> = files.iter().map(|file| file.display().to_string()).collect();
        let rows: Vec<_> = files.iter().map(|file| vec![file.clone()]).collect();
        print(self.json.format(), &["FILE"], &rows, &serde_json::json!({ "files": files }))?;
        Ok(Exit::Done)
    }

    /// Reads all runs, and names them. Runs with the same name are numbered.
    fn runs(&self) -> Result<Vec<Timeline>, Failure> {
        let mut runs = Vec::new();
        for (index, file) in self.files.iter().enumerate() {
            runs.extend(self.read(file)?.into_iter().map(|run| (index, run)));
        }
        if ![0, runs.len(), self.files.len()].contains(&self.name.len()) {
            let (names, runs) = (self.name.len(), runs.len());
            return Err(Failure::usage(format!(
                "give --name once for each run, or for each file (names: {names}, runs: {runs})"
            )));
        }
        let name = |(at, (file, run)): (usize, &(usize, Timeline))| {
            let is_unique = runs.iter().all(|other| other.0 == *file || other.1.system != run.system);
            match self.name.get(if self.name.len() == runs.len() { at } else { *file }) {
                Some(name) => name.clone(),
                None if is_unique => run.system.clone(),
                None => format!("{} ({})", run.system, self.files[*file].display()),
            }
        };
        let names: Vec<String> = runs.iter().enumerate().map(name).collect();
        let named = runs.into_iter().zip(&names).enumerate().map(|(at, ((_, run), name))| {
            let count = |names: &[String]| names.iter().filter(|other| *other == name).count();
            let number = count(&names[..=at]);
            let system = if count(&names) == 1 { name.clone() } else { format!("{name}, run {number}") };
            Timeline { system, ..run }
        });
        Ok(named.collect())
    }

    fn read(&self, file: &Path) -> Result<Vec<Timeline>, Failure> {
        let shown = quoted_path(file);
        let unreadable = |why: String| Failure::usage(format!("cannot read {shown}: {why}"));
        let name = file
            .file_stem()
            .filter(|stem| *stem != "-")
            .map_or("stdin".into(), |stem| stem.to_string_lossy());
        let bytes = read_bytes(file)
            .map_err(|error| unreadable(format!("{error}; give a log file or a JSON report")))?;
        let input = plot::read(&bytes, &name).map_err(|error| unreadable(error.to_string()))?;
        if let Some(first) = input.damaged_lines.first() {
            let count = input.damaged_lines.len();
            say(format!("{shown}: skipped line {first}: invalid time or latency ({count} in all)"));
        }
        if !self.counts {
            warn_of_restarts(&shown, &input);
        }
        if Counts::of(&input.timelines) == Counts::default() {
            let message = format!(
                "{shown} has no calls; expected plain JSON, or lines like \"1.500s claimed a/0 in 2ms\""
            );
            if !self.counts {
                return Err(Failure::usage(message));
            }
            say(message);
        }
        Ok(input.timelines)
    }
}

fn warn_of_restarts(file: &str, input: &Input) {
    if let Some(line) = input.run_starts.first() {
        say(format!(
            "{file} has {} separate runs, which are drawn separately: at line {line}, the time restarts \
             with the same holders",
            input.timelines.len()
        ));
    }
    if let Some(line) = input.restart {
        say(format!(
            "{file}: at line {line}, the time restarts with other holders. The parts are drawn as \
             processes of one run that started together; if they are separate runs, give a file for each"
        ));
    }
}

fn read_bytes(file: &Path) -> io::Result<Vec<u8>> {
    let source: Box<dyn Read> = if file == "-" { Box::new(io::stdin()) } else { Box::new(File::open(file)?) };
    let mut bytes = Vec::new();
    if source.take(BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > BYTES_MAX {
        return Err(io::Error::other(format!("it has more than {BYTES_MAX} bytes")));
    }
    Ok(bytes)
}
