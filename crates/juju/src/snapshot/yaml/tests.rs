//! Tests the accepted subset of YAML, the limits, and the line numbers of errors.

use super::{Kind, Node, read, read_within};

/// A node as one text: `{a: b}`, `[a]`, `nothing`.
fn shown(node: &Node) -> String {
    let all = |nodes: &[Node]| nodes.iter().map(shown).collect::<Vec<_>>().join(", ");
    match &node.kind {
        Kind::Null => "nothing".to_owned(),
        Kind::Scalar(text) => text.clone(),
        Kind::List(items) => format!("[{}]", all(items)),
        Kind::Map(entries) => {
            let entries = entries.iter().map(|(key, value)| format!("{}: {}", shown(key), shown(value)));
            format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
        }
    }
}

#[test]
fn valid_documents_are_parsed() {
    let table = [
        ("a: b", "{a: b}"),
        ("---\n# of it\na: b # so\n\nc: d\n", "{a: b, c: d}"),
        ("a:\n  b: c\n  d: e\nf: g", "{a: {b: c, d: e}, f: g}"),
        ("a:\n- b\n- c\nd: e", "{a: [b, c], d: e}"),
        ("a:\n  - b\n  - c: d\n    e: f", "{a: [b, {c: d, e: f}]}"),
        (
            "? a: b\n  c: d\n: e: f\n  g: h\n? a: i\n: - j\n  - k",
            "{{a: b, c: d}: {e: f, g: h}, {a: i}: [j, k]}",
        ),
        ("x:\n  ? a: b\n  : - j\n    - k", "{x: {{a: b}: [j, k]}}"),
        ("x:\n  ?\n    a: b\n  :\n    c: d", "{x: {{a: b}: {c: d}}}"),
        ("a: {}\nb: []\nc:\nd: null", "{a: {}, b: [], c: nothing, d: nothing}"),
        ("a: 'it''s: so' # x\nb: \"\\\"\\u00e9\\n\"", "{a: it's: so, b: \"é\n}"),
        ("a: 0001-01-01T00:00:00Z\nb: 127.0.0.1:7401", "{a: 0001-01-01T00:00:00Z, b: 127.0.0.1:7401}"),
        ("", "nothing"),
        ("word", "word"),
        ("a: {b: c}", "{a: {b: c}}"),
        ("a: b\r\nc: 'd'\r\n", "{a: b, c: d}"),
    ];
    for (text, expected) in table {
        assert_eq!(read(text).map(|node| shown(&node)), Ok(expected.to_owned()), "{text}");
    }
}

#[test]
fn errors_name_the_line_and_cause() {
    let table = [
        ("a: b\n\tc: d", 2, "tab"),
        ("a: b\nc", 2, "colon"),
        ("a:\u{a0}b\nc: d", 1, "non-breaking"),
        ("a: b\nc\n\n# d\ne: f", 2, "colon"),
        ("a: b\n  c: d", 2, "indentation"),
        ("a:\n    b: c\n  d: e", 3, "expected key"),
        ("a: &b c", 1, "anchors"),
        ("a: !b c", 1, "tags"),
        ("a: *b", 1, "anchor"),
        ("a: |\n  b", 1, "one line"),
        ("- a\n  - b", 2, "one line"),
        ("a: b: c", 1, "not allowed"),
        ("a: 'b", 1, "quoted"),
        ("a: \"b\\", 1, "escape"),
        ("a: \"\\ud800\"", 1, "Unicode"),
        ("a: \"\\u+123\"", 1, "hexadecimal"),
        ("a: 'b' c", 1, "trailing"),
        ("a: b\n\0c: d", 2, "NUL"),
        ("a: b\n---\nc: d", 2, "one document"),
        ("- - - - - - - - - - a", 1, "levels deep"),
    ];
    let results = table.map(|(text, line, why)| (text, line, why, read(text).unwrap_err()));
    let wrong: Vec<_> = results
        .iter()
        .filter(|(_, line, why, error)| error.line != *line || !error.why.contains(why))
        .collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn oversized_documents_are_rejected() {
    let text = "a:\n\n# no line\n- b\n- c\n";
    assert!(read_within(text, 11).is_ok());
    let error = read_within(text, 6).unwrap_err();
    assert!(error.line == 5 && error.why.contains("more than 6"), "{error}");
    for start in ["[", "a: ", "a: b\n#"] {
        let error = read(&format!("{start}{}", "aaaaaaa,".repeat(1 << 18))).unwrap_err();
        assert!(error.why.contains("1048576"), "{error}");
    }
}

proptest::proptest! {
    #[test]
    fn any_text_is_read_or_refused(text in "[ a:?'\"#\n\\-{}\\[\\]&\\\\u0]{0,60}") {
        let _ = read(&text);
    }
}
