//! `tests/system/schedule/test_crontab_rules.py` compares these rules with the real cron.

use super::*;

fn jobs(text: &str) -> Vec<Job> {
    parse(text, false).into_iter().map(Result::unwrap).collect()
}

#[test]
fn variables_hold_for_later_lines_and_are_not_expanded() {
    let text = "A = $HOME # x \n@daily one\n  A=' b '\nB=\"\"\n'C'=a=b\n@daily X=1 two";
    let found = jobs(text);
    let variables = |job: &Job| format!("{:?}", job.variables);
    assert_eq!(variables(&found[0]), r#"{"A": "$HOME # x"}"#);
    assert_eq!(variables(&found[1]), r#"{"A": " b", "B": "", "C": "a=b"}"#);
    assert_eq!(found[1].command, "X=1 two");
}

#[test]
fn percent_sign_begins_the_input() {
    for (text, command, input) in [
        (r"date +\%F \n", r"date +%F \n", ""),
        (r"cat%a%%b\%c\d", "cat", "a\n\nb%c\\d\n"),
        (r"echo \\%a%", r"echo \", "a\n"),
        ("cat%", "cat", ""),
    ] {
        assert_eq!(command::split(text), (command.to_owned(), input.to_owned()), "{text}");
    }
}

#[test]
fn name_belongs_only_to_the_line_below() {
    let found =
        jobs("#Tenure : a --ttl 1m\r\n0\t3 * * *  one\r\n# tenure: b\r\n#@daily two\r\n@daily three\r\n");
    assert_eq!(found[0].comment.as_deref().unwrap(), ["a", "--ttl", "1m"]);
    assert_eq!((found[0].schedule.as_str(), found[0].command.as_str()), ("0 3 * * *", "one"));
    assert_eq!((found[1].line, &found[1].comment), (5, &None));
}

#[test]
fn doubtful_lines_are_refused() {
    for (line, cause) in [
        ("0 0 3 * * * dump", "more than five"),
        ("0 0 3 * * MON-FRI dump", "more than five"),
        ("0 3 * * * 2030 dump", "more than five"),
        ("0 3 * * dump", "lacks a time field"),
        ("0 3 * * *\u{a0}dump now", "no-break space"),
        ("export A=b", "neither"),
        ("A=\"b\" # c", "neither"),
        ("# comment\r0 3 * * * dump", "carriage return"),
    ] {
        let fault = parse(&format!("\n{line}"), false).remove(0).unwrap_err();
        assert!(fault.line == 2 && fault.message.contains(cause), "{line}: {fault:?}");
    }
    assert_eq!(jobs("@daily 7z a\n@daily sunset\n@daily /1").len(), 3);
}

#[test]
fn names_come_from_the_programs_and_are_added_once() {
    let text = "# tenure: c/dump\n#@daily old\n@daily cd /srv/app && nice -n 5 python3 bin/Dump.py >x\n\
                @daily [ -x /a ] && A=1 flock -n /run/cron /usr/bin/sync-files\n@daily ./42\n\
                @daily python -m src.jobs.digest\n@daily tenure run c/db -- load";
    let named = with_names(text, &jobs(text), "c");
    let names: Vec<_> = jobs(&named).into_iter().flat_map(|job| job.comment.unwrap()).collect();
    assert_eq!(names, ["c/dump-2", "c/sync-files", "c/job", "c/digest", "c/load"]);
    assert_eq!(with_names(&named, &jobs(&named), "c"), named);
}
