//! Converts the reports of jobs to commands.

use api::calls::ReportAttempt;
use lease::batches::Command;
use lease::job_records::AttemptDetails;
use lease::{AttemptEnd, AttemptOutcome, Name, Reason, Report, ScheduleText, Token};

use super::parsed;

pub(super) fn plain(call: &api::wire::Report) -> Command {
    Command::Report { token: Token::from_u64(call.token), report: report(call) }
}

pub(super) fn detailed(call: &ReportAttempt) -> Command {
    let report = report(&call.report);
    let mut details = Box::new(AttemptDetails::guess(&report));
    details.reason = call.reason.as_deref().map(|reason| parsed(Reason::parse(reason)));
    details.attempts_max = call.attempts;
    Command::ReportAttempt { token: Token::from_u64(call.report.token), report, details }
}

pub(crate) fn schedule(cron: &str) -> ScheduleText {
    ScheduleText { cron: parsed(Name::parse(cron)), zone: parsed(Name::parse("UTC")) }
}

fn report(call: &api::wire::Report) -> Report {
    let outcome =
        |name: &String| *parsed(AttemptOutcome::KNOWN.iter().find(|it| it.as_str() == name).ok_or("outcome"));
    let end = call.outcome.as_ref().map(outcome).zip(call.ran_ms);
    Report {
        schedule: call.cron.as_deref().map(schedule).map(Box::new),
        occurrence: parsed(Name::parse(&call.occurrence)),
        started_at_ms: call.started_at_ms,
        end: end.map(|(outcome, ran_ms)| AttemptEnd { outcome, ran_ms, exit_code: None }),
    }
}
