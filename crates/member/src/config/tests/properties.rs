//! Property tests of the configuration parser.

use edits::{edited_text, edits_of_text, within_bounds};
use input::duration::GoDuration;
use proptest::prelude::*;
use server::parsers;

use crate::config::value::{RawValue, bytes, duration};
use crate::config::*;

const GOOD: &str = r#"
data = "d"
listen = "[::1]:0"
cluster = "000102030405060708090a0b0c0d0e0f"
member = 2
limits.connections = 100
etcd.client_urls = "http://a:1,https://[::1]:2"
session = { ping_every = "20s", dead_after = "41s" }
peer.voters = "1=a:7401,2=b:7401,3=c:7401"
[snapshot]
log_bytes = "64MiB"
[stop]
within = "1500ms"
"#;

const WORDS: &[&str] = &[
    "data",
    "listen",
    "session.",
    "[tls]\n",
    "[[log]]\n",
    "=",
    "\n",
    "\"",
    "\"\"\"",
    "'",
    "\"0.0.0.0:1\"",
    "true",
    "-1",
    "1e9",
    "0x10",
    "0o7",
    "1_000",
    "nan",
    "1979-05-27",
    "\"1ms\"",
    "\"25h\"",
    "{",
    "}",
    "[",
    "]",
    ",",
    ".",
    "#",
    "\\u0000",
    "insecure_plain_listener = true\n",
    "18446744073709551616",
    "+1",
    "\u{202e}",
    "[[[[[[[[[[[[[[[[",
];

proptest! {
    #[test]
    fn mutated_file_is_parsed_or_rejected(edits in edits_of_text(WORDS)) {
        let text = edited_text(GOOD, &edits);
        within_bounds(text.len(), || parsers::config(&text));
    }

    #[test]
    fn arbitrary_text_is_parsed_or_rejected(text in "\\PC{0,100}", words in proptest::collection::vec(proptest::sample::select(WORDS), 0..20)) {
        within_bounds(text.len(), || parsers::config(&text));
        let text = words.concat();
        within_bounds(text.len(), || parsers::config(&text));
    }

    #[test]
    fn durations_parse_like_flags_up_to_a_day(
        text in prop_oneof!["[0-9]{1,5}(ms|s|m|h|d|us|S| s|)", "[-+0-9.eEmsh _]{0,8}", "([0-9]{1,2}h)?([0-9]{1,2}m)?([0-9]{1,2}s)?"],
    ) {
        let read = duration(&RawValue::Text(text.clone()));
        let (least, most) = (Duration::from_millis(1), Duration::from_secs(24 * 60 * 60));
        let flag = GoDuration::parse(&text).ok().and_then(GoDuration::unsigned);
        assert_eq!(read.ok(), flag.filter(|it| (least..=most).contains(it)), "{text}");
    }

    #[test]
    fn sizes_need_a_unit_and_are_bounded(number in prop_oneof![0..70_000_000_u64, any::<u64>()], unit in "KiB|MiB|GiB|TiB|MB|B|") {
        let read = bytes(&RawValue::Word(format!("{number}{unit}")));
        let size = [("KiB", 1_u128 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30)].iter().find(|(name, _)| *name == unit);
        let size = size.map(|(_, size)| u128::from(number) * size).filter(|size| (1 << 20..=64 << 30).contains(size));
        assert_eq!(read.ok().map(u128::from), size);
    }
}

#[test]
fn valid_file_is_accepted() {
    let config = Config::of_text(GOOD).unwrap();
    assert_eq!((config.peer_voters.len(), config.connections), (3, 100));
}

#[test]
fn deep_nesting_is_rejected_without_stack_overflow() {
    for text in [
        "a = ".to_owned() + &"[".repeat(100_000),
        "a = ".to_owned() + &"{a=".repeat(100_000),
        "a.".repeat(100_000) + "a = 1",
    ] {
        assert!(!parsers::config(&text), "{}…", &text[..20]);
    }
}

#[test]
fn signed_numbers_are_rejected() {
    for (key, value) in
        [("TENURE_MEMBER", "+1"), ("TENURE_PEER_VOTERS", "+1=a:7401"), ("TENURE_PEER_VOTERS", "1=a:+7401")]
    {
        let flags = Flags { data: Some("d".into()), ..Flags::default() };
        let env = |name: &str| (name == key).then(|| OsString::from(value));
        let error = Config::load_with(&flags, &env).unwrap_err().to_string();
        assert!(error.contains(key) && error.contains(value), "{error}");
    }
}
