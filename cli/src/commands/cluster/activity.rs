//! `tenure activity`: what each application has done, from the figures of all members.

mod view;

use activity::ActivityReport;
use clap::Args;
use command::connect::AdminArgs;
use command::exit::{Exit, Failure, quoted};
use command::output::{Format, Table, json_line, plain, say, write_out};
use command::parse;

/// Show each application's calls, waits, holds, refusals and client versions.
///
/// An application is a credential's namespace and name. Operators and auditors see all of them, and
/// other roles only their own. Members keep these figures in memory, so a restart loses a member's part.
///
/// Without a name, the busiest application is first. Columns: NAMESPACE; APPLICATION; CALLS (in this
/// hour and the previous one); BUSY SINCE (the hour in which its calls reached that level); REFUSALS; LONGEST
/// WAIT and LONGEST HOLD (in two days); CLIENTS. Piped output is tab-separated, without a header.
/// `tenure problems` shows refused applications and failing leaders.
///
/// With a name, the output has several tables: its longest waits and holds, each with its lease and
/// holder; its last slow waits and refusals; and its calls in each hour. Scripts should use --json.
#[derive(Debug, Args)]
pub(crate) struct Activity {
    /// The application's name.
    #[arg(value_name = "APPLICATION", value_parser = parse::any_text())]
    name: Option<String>,
    /// Show only the applications whose credential has this namespace [default: all that you may see].
    #[arg(short, long, value_parser = parse::namespace())]
    namespace: Option<String>,
    #[command(flatten)]
    admin: AdminArgs,
}

pub(crate) fn activity(args: &Activity) -> Result<Exit, Failure> {
    let fields = [("namespace", args.namespace.as_ref()), ("application", args.name.as_ref())];
    let report: ActivityReport = args.admin.cluster.get("/v1/activity", &fields)?;
    let text = match (args.admin.json.format(), &args.name) {
        (Format::Json, _) => json_line(&report)?,
        (_, Some(_)) => report.applications.iter().map(view::details).collect::<Vec<_>>().join("\n"),
        (Format::Table, None) => Table::new(&view::TITLES).format(&view::rows(&report)),
        (Format::Plain, None) => plain(&view::rows(&report)),
    };
    write_out(text.as_bytes())?;
    if !args.admin.json.json {
        if !report.silent_members.is_empty() {
            let members = report.silent_members.join(", ");
            say(format!(
                "warning: these members are silent or too old, so their figures are missing: {members}"
            ));
        }
        if report.applications.is_empty() && args.namespace.is_some() {
            say(
                "found no application with a credential of this namespace; omit --namespace to see the others",
            );
        } else if let Some(name) = args.name.as_ref().filter(|_| report.applications.is_empty()) {
            say(format!(
                "found no application {}. An application has the name of its credential, or \"anyone\" \
                 without authentication; `tenure activity` lists those that you may see",
                quoted(name)
            ));
        }
    }
    Ok(Exit::Done)
}
