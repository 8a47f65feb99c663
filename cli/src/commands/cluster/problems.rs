//! `tenure problems`: the cluster's list of problems.

use api::wire::{DismissProblem, ListedProblem, ProblemList};
use clap::Args;
use command::connect::{AdminArgs, runtime};
use command::exit::{Exit, Failure, escaped, quoted};
use command::output::{Format, ago, cell, json_line, plain, print_done, say, utc, write_out};
use command::parse;

/// More could exceed the limit of a response.
const LIMIT: usize = 300;

/// List what needs attention: members, jobs, leaders, shards, locks and applications.
///
/// You see the problems whose subjects you may read. A condition is pending until it has lasted long
/// enough. Piped output has a tab-separated line for each open problem: code, namespace, name, start,
/// machine, cause and remedy.
#[derive(Debug, Args)]
pub(crate) struct Problems {
    /// Only the subject with this name, and those under it. With --dismiss, this may be a member's id.
    #[arg(value_parser = parse::any_text())]
    name: Option<String>,
    /// Only the subjects in this namespace [default: all that you may see].
    #[arg(short, long, value_parser = parse::namespace())]
    namespace: Option<String>,
    /// Exit with 1 if a problem is open.
    #[arg(long)]
    check: bool,
    /// Hide the problem with this code until its condition has ended, as for a retired pool or leader.
    #[arg(long, value_name = "CODE", conflicts_with = "check", value_parser = parse::any_text())]
    dismiss: Option<String>,
    #[command(flatten)]
    admin: AdminArgs,
}

pub(crate) fn problems(args: &Problems) -> Result<Exit, Failure> {
    if let Some(code) = &args.dismiss {
        return dismiss(args, code);
    }
    let list = read(args, args.name.as_ref())?;
    let format = args.admin.json.format();
    let text = match format {
        Format::Json => json_line(&list)?,
        Format::Table => describe(&list),
        Format::Plain => plain(&list.open.iter().map(row).collect::<Vec<_>>()),
    };
    write_out(text.as_bytes())?;
    if format == Format::Table && text.is_empty() {
        say("no problems");
    }
    if let Some(omission) = omission(&list).filter(|_| format == Format::Plain) {
        say(omission);
    }
    Ok(if args.check && list.total > 0 { Exit::Refused } else { Exit::Done })
}

fn read(args: &Problems, name: Option<&String>) -> Result<ProblemList, Failure> {
    let limit = LIMIT.to_string();
    let fields = [("namespace", args.namespace.as_ref()), ("name", name), ("limit", Some(&limit))];
    args.admin.cluster.get("/v1/problems", &fields)
}

/// Finds the problem in the list, so that the user needs to give only what tells it from the others.
fn dismiss(args: &Problems, code: &str) -> Result<Exit, Failure> {
    let name = args.name.as_deref().map(tenure_client::normalized);
    let fits = |it: &ListedProblem| it.code == code && (name.is_none() || it.name == name);
    let mut found: Vec<_> = read(args, name.as_ref())?.open.into_iter().filter(fits).collect();
    if found.is_empty() {
        // A name selects no member or limit.
        found = read(args, None)?.open.into_iter().filter(fits).collect();
    }
    let problem = match &found[..] {
        [problem] => problem,
        [] => {
            let message = format!(
                "no open problem has the code {} and that subject; `tenure problems` lists them",
                quoted(code)
            );
            return Err(Failure::new(Exit::Refused, "not_found", message));
        }
        several => {
            let count = several.len();
            return Err(Failure::usage(format!(
                "{count} problems have that code; give the subject's name and --namespace"
            )));
        }
    };
    let call = DismissProblem {
        code: problem.code.clone(),
        namespace: problem.namespace.clone(),
        name: problem.name.clone(),
    };
    runtime()?.block_on(args.admin.cluster.post("/v1/problems/dismiss", &json_line(&call)?))?;
    let summary = format!("{code} of {} is dismissed", escaped(&problem.subject_label()));
    let rows = [vec![call.code.clone(), cell(call.namespace.as_ref()), cell(call.name.as_ref())]];
    print_done(args.admin.json.format(), &["CODE", "NAMESPACE", "NAME"], &rows, &call, &summary)?;
    Ok(Exit::Done)
}

fn row(problem: &ListedProblem) -> Vec<String> {
    vec![
        problem.code.clone(),
        cell(problem.namespace.as_ref()),
        cell(problem.name.as_ref()),
        utc(problem.since_ms),
        cell(problem.machine.as_ref()),
        problem.cause.clone(),
        problem.remedy.clone(),
    ]
}

/// A paragraph for each open problem, and a line for each pending one.
pub(super) fn describe(list: &ProblemList) -> String {
    let title = |problem: &ListedProblem| {
        let machine = problem.machine.as_ref().map(|it| format!(", on {it}")).unwrap_or_default();
        format!("{}: {}{machine}", problem.code, problem.subject_label())
    };
    let mut lines = Vec::new();
    for problem in &list.open {
        lines.push(format!("{} (started {})", title(problem), ago(problem.since_ms, list.now_ms)));
        lines.push(format!("  {}", problem.cause));
        lines.push(format!("  {}", problem.remedy));
    }
    lines.extend(omission(list));
    lines
        .extend(list.pending.iter().map(|problem| format!("pending: {}: {}", title(problem), problem.cause)));
    lines.iter().map(|line| format!("{}\n", escaped(line))).collect()
}

fn omission(list: &ProblemList) -> Option<String> {
    let omitted = list.total.saturating_sub(list.open.len() as u64);
    (omitted > 0)
        .then(|| format!("and {omitted} more; to see others, give `tenure problems` a name or --namespace"))
}
