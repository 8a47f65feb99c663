//! `tests/system/schedule/test_crontab_rules.py` compares these rules with the real cron.

use super::*;

fn jobs(text: &str) -> Vec<Job> {
    parse(&format!("{text}\n"), false).into_iter().map(Result::unwrap).collect()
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
fn interval_has_two_fields() {
    let found = jobs("@Every\t90m  dump now");
    assert_eq!((found[0].schedule.as_str(), found[0].command.as_str()), ("@Every 90m", "dump now"));
    assert!(parse("@every 90m\n", false)[0].is_err());
}

#[test]
fn percent_sign_begins_the_input() {
    for (text, command, input) in [
        (r"date +\%F \n", r"date +%F \n", None),
        (r"cat%a%%b\%c\d", "cat", Some("a\n\nb%c\\d\n")),
        (r"echo \\%a%", r"echo \", Some("a\n")),
        ("cat%", "cat", Some("")),
    ] {
        assert_eq!(split_command(text), (command.to_owned(), input.map(str::to_owned)), "{text}");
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
        ("@every 1h 30m dump", "as one word"),
        ("@every 5 minutes dump", "as one word"),
        ("0 9 * * 1 - 5 dump", "inside a list or a range"),
        ("0 9, 17 * * * dump", "inside a list or a range"),
        ("cron(0 9 ? * MON-FRI *) dump", "EventBridge"),
        ("export A=b", "neither"),
        ("A=\"b\" # c", "neither"),
        ("# comment\r0 3 * * * dump", "carriage return"),
    ] {
        let fault = parse(&format!("\n{line}\n"), false).remove(0).unwrap_err();
        assert!(fault.line == 2 && fault.message.contains(cause), "{line}: {fault:?}");
    }
    assert_eq!(jobs("@daily 7z a\n@daily sunset\n@daily /1").len(), 3);
}

#[test]
fn names_come_from_the_programs_and_are_added_once() {
    let text = "# tenure: c/dump\n#@daily old\n@daily cd /srv/app && nice -n 5 python3 bin/Dump.py >x\n\
                @daily [ -x /a ] && A=1 flock -n /run/cron /usr/bin/sync-files\n@daily ./42\n\
                @daily python -m src.jobs.digest\n@daily tenure run c/db -- load\n";
    let named = with_names(text, &jobs(text), "c");
    let names: Vec<_> = jobs(&named).into_iter().flat_map(|job| job.comment.unwrap()).collect();
    assert_eq!(names, ["c/dump-2", "c/sync-files", "c/job", "c/digest", "c/load"]);
    assert_eq!(with_names(&named, &jobs(&named), "c"), named);
}

fn added_names(text: &str) -> Vec<String> {
    jobs(&with_names(text, &jobs(text), "c")).into_iter().flat_map(|job| job.comment.unwrap()).collect()
}

#[test]
fn name_passes_other_comments_but_no_gap_or_job() {
    for (between, passes) in [
        ("#Ansible: dump", true),
        ("# m h dom mon dow command\n# 3 times a day\n#", true),
        ("", false),
        ("A=b", false),
        ("## 0 3 * jan-jun mon old", false),
        ("#DISABLED @daily old", false),
    ] {
        let found = jobs(&format!("# tenure: a\n{between}\n@daily dump"));
        assert_eq!(found[0].comment.is_some(), passes, "{between}");
    }
    let text = "#Ansible: dump\n@daily dump\n";
    assert_eq!(with_names(text, &jobs(text), "c"), format!("# tenure: c/dump\n{text}"));
}

#[test]
fn new_first_line_moves_no_name() {
    let rake = |task| format!("@daily bash -l -c 'cd /srv/shop && rake {task}'\n");
    let text = rake("db:dump") + &rake("mail") + "@daily ping https://a/1\n@daily ping https://a/2\n";
    let names = added_names(&text);
    assert_eq!(names[..2], ["c/rake-db-dump", "c/rake-mail"]);
    assert_eq!(added_names(&rake("mail")), ["c/rake-mail"]);
    assert_eq!(added_names(&(rake("db:clean --trace") + "@daily ping https://a/3\n" + &text))[2..], names);
}

#[test]
fn names_differ_by_words_or_times_and_have_no_secret() {
    let text = "@daily sync a x\n@daily sync a y\n@daily sync b x\n@daily sync b y\n\
                0 3 * * * dump\n0 4 * * * dump\n@daily get --token s1 /srv/eu/\n@daily get --token s2 /srv/us/\n";
    let expected = "sync-a-x sync-a-y sync-b-x sync-b-y dump-at-0-3 dump-at-0-4 get-eu get-us";
    assert_eq!(added_names(text).join(" ").replace("c/", ""), expected);
    for line in ["sshpass -p hunter? rsync", "MYSQL_PWD=hunter? dump", "dump -phunter?", "get -u bob:hunter?"]
    {
        let text = format!("@daily {}\n@daily {}\n", line.replace('?', "1"), line.replace('?', "2"));
        assert!(!added_names(&text).concat().contains("hunter"), "{line}");
    }
}

#[test]
fn file_without_its_last_newline_is_refused() {
    for cut in ["@daily rm -r app", "# tenure: a", "HOME=/srv"] {
        assert!(parse(cut, false).remove(0).unwrap_err().message.contains("cut off"), "{cut}");
    }
    assert!(parse("@daily true\n  ", false).iter().all(Result::is_ok));
}
