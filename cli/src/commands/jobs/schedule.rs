//! `tenure schedule`: prints the next times of a cron expression, with the server's calendar.

use clap::Args;
use command::exit::{Exit, Failure};
use command::output::{JsonFlag, print, say, utc};
use command::parse;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Show the next runs of a cron expression. This needs no cluster.
///
/// Columns: KEY (the scheduled local time); TIME (in UTC). Piped output is tab-separated, without a
/// header.
#[derive(Debug, Args)]
pub(crate) struct Schedule {
    /// Five fields in quotes, such as '0 3 * * mon-fri', a name such as @daily, or an interval such as
    /// '@every 90m'. Six fields are accepted if the first, the seconds, is 0.
    #[arg(value_parser = parse::any_text())]
    expression: String,
    /// The time zone, such as Europe/London or UTC.
    #[arg(long, aliases = ["tz", "timezone"], value_parser = parse::any_text())]
    zone: String,
    /// How many runs to show.
    #[arg(long, value_name = "N", default_value = "5", value_parser = parse::limit(1_000_000))]
    count: u64,
    /// Start after this time, such as 2027-01-01T00:00:00Z, or after midnight UTC of a date [default: now].
    #[arg(long, value_name = "TIME", value_parser = parse::any_text())]
    after: Option<String>,
    #[command(flatten)]
    json: JsonFlag,
}

pub(crate) fn schedule(args: &Schedule) -> Result<Exit, Failure> {
    let schedule = schedule::Schedule::parse(&args.expression, &args.zone)?;
    schedule.longest_gap_ms()?;
    if args.expression.replace(", ", ",").split_whitespace().count() == 6 {
        say(format!("the first of six fields is the second, so this means '{}'", schedule.cron()));
    }
    if let Some(warning) = schedule.warning() {
        say(format!("warning: {warning}"));
    }
    let read = |text: &str| {
        ["", "T00:00:00Z"]
            .iter()
            .find_map(|end| OffsetDateTime::parse(&format!("{text}{end}"), &Rfc3339).ok())
    };
    let after = args.after.as_deref().map_or_else(|| Some(OffsetDateTime::now_utc()), read);
    let seconds = after.and_then(|time| u64::try_from(time.unix_timestamp()).ok());
    let seconds = seconds.ok_or_else(|| {
        Failure::usage("--after needs a date from 1970 on, or a time with seconds and a zone, such as 2027-01-01T00:00:00Z")
    })?;
    let runs: Vec<_> = schedule.after(seconds * 1_000).take(args.count as usize).collect();
    let rows: Vec<_> = runs.iter().map(|run| vec![run.key.clone(), utc(run.scheduled_at_ms)]).collect();
    print(args.json.format(), &["KEY", "TIME"], &rows, &runs)?;
    Ok(Exit::Done)
}
