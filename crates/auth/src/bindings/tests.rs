//! The rules of bindings, and the checks of a JWT.
// promise:access-control

use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use data_encoding::BASE64URL_NOPAD as BASE64;
use serde_json::{Value, json};

use super::*;

const NOW: u64 = 1_000_000;
const APP: &str = "role='app', namespace='prod', name='*'";

fn key(id: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[id; 32]).unwrap()
}

fn publish(file: &Path, id: u8) {
    let x = BASE64.encode(key(id).public_key().as_ref());
    let jwk = json!({"kty": "OKP", "crv": "Ed25519", "kid": id.to_string(), "x": x});
    std::fs::write(file, json!({"keys": [{"kty": "new"}, jwk]}).to_string()).unwrap();
}

/// A token of issuer `a`, with some fields of its header or its claims replaced.
fn token(signer: u8, changes: &Value) -> String {
    let mut header = json!({"alg": "EdDSA", "kid": signer.to_string()});
    let mut claims = json!({"iss": "a", "sub": "sa:web", "aud": "tenure", "exp": NOW + 600, "iat": NOW});
    for (name, value) in changes.as_object().unwrap() {
        let part = if ["alg", "kid", "crit"].contains(&&**name) { &mut header } else { &mut claims };
        part[name] = value.clone();
    }
    let message = [header, claims].map(|part| BASE64.encode(part.to_string().as_bytes())).join(".");
    format!("{message}.{}", BASE64.encode(key(signer).sign(message.as_bytes()).as_ref()))
}

fn two_issuers(folder: &Path) -> Bindings {
    publish(&folder.join("a"), 1);
    publish(&folder.join("b"), 2);
    let entries = [("a", "sa:*"), ("a", "*:twice"), ("b", "sa:*")].map(|(it, subject)| {
        format!("{{issuer='{it}', keys='{it}', audience='tenure', subject='{subject}', {APP}}}")
    });
    Bindings::new(&parse(&format!("[{}]", entries.join(",")), folder).unwrap(), folder)
}

#[test]
fn jwt_needs_every_part_to_fit() {
    let folder = tempfile::tempdir().unwrap();
    let bindings = two_issuers(folder.path());
    for changes in [json!({}), json!({"aud": ["x", "tenure"]}), json!({"kid": null, "nbf": NOW + 60})] {
        let found = Match { role: Role::App, namespace: Some("prod"), name: "web".to_owned() };
        assert_eq!(bindings.of_jwt(&token(1, &changes), NOW), Ok((found, NOW + 599)));
    }
    for (changes, cause) in [
        (json!({"iss": "c"}), "issuer c"),
        (json!({"iss": "b", "kid": null}), "signature"),
        (json!({"aud": "other"}), "audience"),
        (json!({"aud": null}), "audience"),
        (json!({"sub": "sa:twice"}), "2 bindings"),
        (json!({"exp": null}), "lacks"),
        (json!({"exp": NOW}), "expired"),
        (json!({"exp": NOW + 86_401}), "lifetime_max"),
        (json!({"exp": NOW + 86_401, "iat": null}), "lifetime_max"),
        (json!({"exp": 2 * NOW, "iat": 2 * NOW}), "not valid yet"),
        (json!({"nbf": NOW + 61}), "not valid yet"),
        (json!({"alg": "none"}), "algorithm"),
        (json!({"alg": "HS256"}), "asymmetric"),
        (json!({"alg": "ES256"}), "does not fit"),
        (json!({"crit": ["new"]}), "does not fit"),
    ] {
        let error = bindings.of_jwt(&token(1, &changes), NOW).unwrap_err().to_string();
        assert!(error.contains(cause), "{changes}: {error}");
    }
}

#[test]
fn only_a_signed_jwt_learns_the_cause() {
    let folder = tempfile::tempdir().unwrap();
    let bindings = two_issuers(folder.path());
    let error = |signer, changes: &Value| bindings.of_jwt(&token(signer, changes), NOW).unwrap_err();
    for mut changes in
        [json!({"exp": NOW}), json!({"nbf": 2 * NOW}), json!({"exp": 2 * NOW}), json!({"aud": "x"})]
    {
        changes["kid"] = json!("1");
        assert!(error(1, &changes).is_verified(), "{changes}");
        assert!(!error(2, &changes).is_verified(), "{changes}");
    }
    assert!(!error(1, &json!({"iss": "c"})).is_verified());
    assert!(matches!(error(3, &json!({"exp": NOW})), Mismatch::Invalid(_)), "it waits for no key");
}

#[test]
fn unknown_key_is_pending_until_the_issuer_was_asked() {
    let folder = tempfile::tempdir().unwrap();
    let bindings = two_issuers(folder.path());
    let error = |signer| bindings.of_jwt(&token(signer, &json!({})), NOW).err();
    std::fs::write(folder.path().join("a"), "{").unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    bindings.follow_keys(&runtime);
    support::until("the failure is reported", || bindings.key_error().is_some());
    assert_eq!([error(1), error(3)], [None, Some(Mismatch::KeyPending)]);
    publish(&folder.path().join("a"), 3);
    support::until("the new key works", || error(3).is_none());
    support::until("the old key is refused", || matches!(error(1), Some(Mismatch::Invalid(_))));
    std::fs::write(folder.path().join("a"), r#"{"keys": []}"#).unwrap();
    support::until("all keys are withdrawn", || error(1).and(error(3)).is_some());
}

#[test]
fn wildcard_matches_one_whole_segment() {
    let text = "[{ca='c', common_name='*.*.prod', role='unit', namespace='prod', name='*/*'}]";
    let binding = parse(text, Path::new("")).unwrap().remove(0);
    assert_eq!(binding.apply("db.0.prod").unwrap().name, "db/0");
    for other in [
        "db.prod",
        "a.db.0.prod",
        "db..prod",
        "db.0.production",
        "db/x.0.prod",
        "db:0.prod",
        "a\u{308}.0.prod",
        "\n.0.prod",
    ] {
        assert_eq!(binding.apply(other), None, "{other}");
    }
}

#[test]
fn unsafe_or_mistyped_binding_is_refused() {
    let valid = format!("{{issuer='a', keys='k', audience='t', subject='sa:*', {APP}}}");
    for (old, new, cause) in [
        ("'app'", "'app-admin'", "app, unit or reader"),
        ("'app', namespace='prod'", "'reader'", "`namespace` is missing"),
        ("namespace", "namespaec", "namespaec"),
        ("sa:*", "sa*", "whole segment"),
        ("sa:*", "sa", "more *"),
        ("sa:*", "sa:**", "more *"),
        ("sa:*", "**", "must end"),
        ("sa:*", "sa:**:*", "must end"),
        ("sa:*", "*:sa**", "must end"),
        ("issuer='a', keys='k', audience='t', subject='sa:*'", "ca='c', common_name='*/**'", "must end"),
        (
            "*', role='app', namespace='prod', name='*'",
            "**', role='operator', name='n'",
            "app, unit or reader",
        ),
        (
            "*', role='app', namespace='prod', name='*'",
            "**', role='reader', name='n'",
            "`namespace` is missing",
        ),
        ("'t'", "''", "audience"),
        ("'k'", "'http://a/keys'", "https://"),
        ("'k'", "'other'", "the same keys"),
    ] {
        let error = parse(&format!("[{valid}, {}]", valid.replace(old, new)), Path::new("")).unwrap_err();
        assert!(error.starts_with("binding 2") && error.contains(cause), "{new}: {error}");
    }
}

fn parse_subject(issuer: &str, subject: &str) -> Result<Vec<Binding>, String> {
    let fields = "keys='k', audience='t', role='app', namespace='prod', name='n'";
    parse(&format!("[{{issuer='{issuer}', subject='{subject}', {fields}}}]"), Path::new(""))
}

fn with_subject(subject: &str) -> Binding {
    parse_subject("a", subject).unwrap().remove(0)
}

/// All texts that have one to three of `segments` after `s`.
fn subjects(segments: &[&str]) -> Vec<String> {
    let mut level = vec!["s".to_owned()];
    let mut all = Vec::new();
    for _ in 0..3 {
        level = level.iter().flat_map(|head| segments.iter().map(move |it| format!("{head}{it}"))).collect();
        all.extend(level.clone());
    }
    all
}

#[test]
fn overlap_is_reported_exactly_if_an_identity_matches_both() {
    let identities = subjects(&[":a", ":b", "/a"]);
    let mut patterns = subjects(&[":a", ":b", ":*", "/*", ":**"]);
    patterns.retain(|it| !it.trim_end_matches('*').contains("**"));
    let list: Vec<_> = patterns.iter().map(|it| with_subject(it)).collect();
    for first in &list {
        let matches: Vec<_> = identities.iter().filter(|it| first.apply(it).is_some()).collect();
        for second in &list {
            let overlaps = matches.iter().any(|it| second.apply(it).is_some());
            let one_wins = first.pattern.contains('*') != second.pattern.contains('*');
            let pair = [first.clone(), second.clone()];
            let found = (overlap_warnings(&pair).len(), has_exception(&pair));
            let expected = (usize::from(overlaps && !one_wins), overlaps && one_wins);
            assert_eq!(found, expected, "{} {}", first.pattern, second.pattern);
        }
    }
}

#[test]
fn wildcard_that_admits_pull_requests_is_refused() {
    for subject in ["repo:o/r:*", "repo:o@1/*:*", "repo:o/r:**", "repo:o/**"] {
        assert!(parse_subject("a", subject).unwrap_err().contains("pull requests"), "{subject}");
    }
    for subject in
        ["repo:o/*:pull_request", "repo:o/r:ref:refs/heads/**", "repo:o/r:environment:*", "sa:**", "*"]
    {
        assert_eq!(parse_subject("a", subject).err(), None, "{subject}");
    }
}

#[test]
fn public_issuer_needs_an_owner() {
    for (issuer, open, owned) in [
        ("https://token.actions.githubusercontent.com", "repo:*/r:environment:e", "repo:o/*:environment:e"),
        ("https://gitlab.com", "project_path:**", "project_path:group/**"),
        ("https://accounts.google.com", "*", "107517467455664443765"),
    ] {
        assert!(parse_subject(issuer, open).unwrap_err().contains("anyone"), "{open}");
        assert_eq!(parse_subject(issuer, owned).err(), None);
        assert_eq!(parse_subject("https://private.example", open).err(), None);
    }
}

#[test]
fn released_digest_has_the_priority_only_if_it_decides() {
    for (exact, prefers_exact, mark) in
        [("sa:web", true, "\tpriority"), ("sa:web", false, ""), ("vm", true, "")]
    {
        let mut list = [exact, "sa:*"].map(with_subject);
        list[0].prefers_exact = prefers_exact;
        let rules = format!("a\tt\t86400\tsa:*\tapp\tprod\tn\na\tt\t86400\t{exact}\tapp\tprod\tn{mark}");
        assert_eq!(
            Bindings::new(&list, Path::new("")).digest(),
            Fingerprint::of(rules.as_bytes()).to_string()
        );
    }
}
