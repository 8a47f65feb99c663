//! Tests the format, paging and filters of the lease report.

use lease::{GrantView, Holder, Instance, Key, LeaseView, Name, Namespace, Seq, Time, Token, Ttl};

use super::super::engine::tests::assert_golden;
use super::{LeaseFilter, LeasesPage};

const A: &str = "8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11";
const B: &str = "f00dcafe-0000-4000-8000-0123456789ab";
const NOW: u64 = 100_000;

fn view(namespace: &str, name: &str, held: Option<(&str, u64, u64)>) -> LeaseView {
    let grant = held.map(|(holder, ttl, remaining)| GrantView {
        since: None,
        holder: Holder::parse(holder).unwrap(),
        instance: Instance(7),
        seq: Seq(1),
        token: Token::from_u64(1),
        ttl: Ttl::from_millis(ttl),
        deadline: at(NOW + remaining),
        confirmed: true,
        ending: None,
        heir: None,
        value: None,
        options: lease::GrantOptions::default(),
    });
    let key = Key { namespace: Namespace::parse(namespace).unwrap(), name: Name::parse(name).unwrap() };
    LeaseView { key, grant, cooldown: None, pins: Vec::new(), last_end: None }
}

fn at(millis: u64) -> Time {
    Time::ZERO.after(Ttl::from_millis(millis))
}

/// Juju's leases mixed with others, in key order.
fn table() -> Vec<LeaseView> {
    let models = |model: &str| format!("application-leadership:{model}");
    let controllers = |model: &str| format!("singular-controller:{model}");
    let mut views = vec![
        view("aaa", "mysql", Some(("x", 60_000, 1_000))),
        view("application-leadership:not-a-model", "mysql", Some(("x/0", 60_000, 1_000))),
        view(&models(A), "mysql", Some(("mysql/0", 60_000, 50_400))),
        view(&models(A), "no", Some(("no/12", 5_000, 5_000))),
        view(&models(A), "pinned-and-free", None),
        view(&models(B), "mysql", Some(("mysql/7", 300_000, 1_499))),
        view("default", "x", Some(("y", 60_000, 1_000))),
        view(&controllers(A), A, Some(("machine-0", 60_000, 59_700))),
        view("zzz", "x", Some(("y", 60_000, 1_000))),
    ];
    views.sort_by(|a, b| a.key.cmp(&b.key));
    views
}

/// The whole text, `page` leases at a time.
fn text(lease_filter: &LeaseFilter, page: usize) -> String {
    let table = table();
    let mut all = LeasesPage::first(lease_filter.clone());
    let mut text = String::new();
    for _ in 0..100 {
        if all.is_done() {
            return text;
        }
        let after = all.after();
        let views: Vec<LeaseView> =
            table.iter().filter(|view| Some(&view.key) > after.as_ref()).take(page).cloned().collect();
        text += &all.take(&views, views.len() < page, at(NOW));
    }
    panic!("the report does not end: {text}");
}

fn lease_filter(model: &str, apps: &[&str]) -> LeaseFilter {
    LeaseFilter { model: model.to_owned(), apps: apps.iter().map(|app| (*app).to_owned()).collect() }
}

#[test]
fn report_matches_the_golden_file() {
    assert_golden("leases.yaml", &text(&LeaseFilter::default(), 250));
}

#[test]
fn page_size_does_not_change_the_report() {
    for lease_filter in [LeaseFilter::default(), lease_filter("8e6e", &[]), lease_filter("", &["sql"])] {
        let all = text(&lease_filter, 250);
        for page in 1..12 {
            assert_eq!(text(&lease_filter, page), all, "{page} at a time, {lease_filter:?}");
        }
    }
}

#[test]
fn filters_match_substrings() {
    let of_b = text(&lease_filter("cafe", &[]), 250);
    assert!(of_b.starts_with("model-leases:\n  f00dcafe"), "{of_b}");
    assert_eq!(of_b.matches("holder:").count(), 1, "{of_b}");
    let of_sql = text(&lease_filter("", &["sql", "nothing"]), 250);
    assert!(!of_sql.contains("controller-leases") && !of_sql.contains("no/12"), "{of_sql}");
    assert_eq!(of_sql.matches("holder:").count(), 2, "{of_sql}");
    assert_eq!(text(&lease_filter("", &["redis"]), 250), "{}\n", "an empty report is an empty mapping");
}
