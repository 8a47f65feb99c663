//! Normalizes and parses a cron expression as people type it.

use api::wire::{Code, Problem};
use croner::CronPattern;
use croner::parser::CronParser;
use lease::{Name, Quoted};

const NAMES: [&str; 7] = ["@hourly", "@daily", "@midnight", "@weekly", "@monthly", "@yearly", "@annually"];
/// Cron knows only the first three letters of these.
const LONG_NAMES: &str = "monday tuesday wednesday thursday friday saturday sunday tues thurs january february \
     march april june july august september october november december sept";

pub(crate) fn invalid(cron: &str, fault: impl std::fmt::Display) -> Problem {
    Problem::new(Code::BadRequest, format!("the cron expression {} {fault}", Quoted(cron))).in_field("cron")
}

pub(crate) fn unquoted(text: &str) -> &str {
    text.trim_matches(|it: char| it.is_whitespace() || "\"'‘’“”\u{feff}".contains(it))
}

/// Returns the normal form, which has no seconds, and its pattern.
pub(crate) fn parse(cron: &str) -> Result<(Name, CronPattern), Problem> {
    let mut normal = Vec::from_iter(unquoted(cron).split_whitespace())
        .join(" ")
        .to_ascii_lowercase()
        .replace(", ", ",")
        .replace('–', "-");
    if let Ok(fields) = Vec::from_iter(normal.split(' ')).try_into() {
        normal = without_seconds(fields).map_err(|why| {
            invalid(cron, format!("has 6 fields, and {why}. Give 5 fields: minute, hour, day of month, month and day of week"))
        })?;
    }
    let fields: Vec<_> = normal.split_whitespace().collect();
    if fields.len() == 1 && normal.starts_with('@') && !NAMES.contains(&&*normal) {
        let fault = match &*normal {
            "@reboot" => "is no schedule: leave that line in each machine's crontab",
            _ => "is an unknown name",
        };
        return Err(invalid(cron, format!("{fault}. The known names are {}", NAMES.join(", "))));
    }
    if fields.len() != 5 && !NAMES.contains(&&*normal) {
        let fault = format!(
            "needs 5 fields, not {}: minute, hour, day of month, month and day of week, in quotes and \
             without a year or a zone. Or use one of {}",
            fields.len(),
            NAMES.join(", ")
        );
        return Err(invalid(cron, fault));
    }
    // In cron, either kind of day is enough, unless one of the two fields begins with a star.
    let needs_both_days = [2, 4].iter().any(|at| fields.get(*at).is_some_and(|field| field.starts_with('*')));
    for name in LONG_NAMES.split(' ') {
        normal = normal.replace(name, &name[..3]);
    }
    let normal = Name::parse(&normal).map_err(|why| invalid(cron, format!("is invalid: {why}")))?;
    let parser = CronParser::builder().dom_and_dow(needs_both_days).sloppy_ranges(true).build();
    let parsed = parser.parse(normal.as_str()).map_err(|why| {
        let remedy = "use minutes 0-59, hours 0-23, days 1-31, months 1-12 and weekdays 0-7, and write a \
                      range that wraps as two, such as 22-23,0-2";
        let field = wrong_field(&parser, normal.as_str()).unwrap_or_default();
        invalid(cron, format!("is invalid{field} ({why}): {remedy}"))
    })?;
    Ok((normal, parsed.pattern))
}

/// Names the first field that the parser also refuses alone. The parser's errors name no field.
fn wrong_field(parser: &CronParser, normal: &str) -> Option<String> {
    let names = ["minute", "hour", "day of month", "month", "day of week"];
    names.into_iter().zip(normal.split(' ')).enumerate().find_map(|(index, (name, field))| {
        let mut alone = ["*"; 5];
        alone[index] = field;
        parser.parse(&alone.join(" ")).is_err().then(|| format!(" in its {name}, {}", Quoted(field)))
    })
}

/// Converts the form of Spring and NestJS, unless schedulers disagree on its meaning.
fn without_seconds([second, minute, hour, day, month, weekday]: [&str; 6]) -> Result<String, &'static str> {
    let is_any = |field| matches!(field, "*" | "?");
    let is_word = |it: &str| {
        it.bytes().all(|byte| byte.is_ascii_alphabetic()) && !LONG_NAMES.contains(it.trim_end_matches('l'))
    };
    let has_number = |it: &str| it.contains(|character: char| character.is_ascii_digit());
    if !matches!(second, "0" | "00") {
        Err("its seconds are not 0")
    } else if [minute, hour, month].contains(&"?") || weekday.parse::<u32>().is_ok_and(|it| it > 7) {
        Err("the last one seems to be a year")
    } else if weekday.starts_with('/') || weekday.split('/').any(is_word) {
        Err("the last one is no day of the week")
    } else if !is_any(day) && !is_any(weekday) {
        Err(
            "restricts both day fields: Spring needs both to match, and cron only one. The first Monday is mon#1",
        )
    } else if weekday.split(',').any(|it| it.contains('/') && !it.contains('-')) {
        Err(
            "a step in the days of the week: Spring counts it from Monday, and cron from Sunday. Name the days",
        )
    } else if day == "?" && weekday.split('#').take(1).any(has_number) {
        Err("a number for a day of the week: 1 is Sunday in Quartz, and Monday in Spring. Name the day")
    } else {
        Ok([minute, hour, day, month, weekday].join(" ").replace('?', "*"))
    }
}

/// A warning if Kubernetes reads other days from the normal form.
pub(crate) fn warning(normal: &str) -> Option<String> {
    let [_, _, day, _, weekday] = Vec::from_iter(normal.split(' '))[..] else { return None };
    let days = [day, weekday];
    let differs =
        days.iter().all(|it| !matches!(*it, "*" | "?" | "*/1")) && days.iter().any(|it| it.starts_with("*/"));
    differs.then(|| {
        format!(
            "\"{normal}\" runs on days that match both day fields, as in cron. A Kubernetes CronJob runs if \
             either matches; for that, write the step with a range, such as 1-31/2"
        )
    })
}
