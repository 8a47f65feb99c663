//! The served OpenAPI document is complete and matches docs/openapi.json.

use serde_json::Value;

const KEPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/openapi.json");

/// `UPDATE_GOLDENFILES=1` rewrites the file.
#[test]
fn the_kept_document_is_the_served_one() {
    let node = support::Node::start();
    let served = node.get("/v1/openapi.json");
    assert!(served.head.contains("content-type: application/json"), "{}", served.head);
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        std::fs::write(KEPT, &served.text).unwrap();
    }
    let kept = std::fs::read_to_string(KEPT).unwrap();
    assert!(
        kept == served.text,
        "docs/openapi.json differs from the served document: run `just fix` and review the diff"
    );
}

/// `identity.rs` compares the described paths with the routes.
#[test]
fn every_call_is_described_and_every_reference_resolves() {
    let document: Value = serde_json::from_str(&server::openapi_json()).unwrap();
    assert!(document["openapi"].as_str().unwrap().starts_with("3."));
    let mut references = Vec::new();
    collect(&document, &mut references);
    assert!(references.len() > 30, "{references:?}");
    for reference in references {
        let pointer = reference.strip_prefix('#').unwrap();
        assert!(document.pointer(pointer).is_some(), "{reference} does not resolve");
    }
    let mut ids = std::collections::BTreeSet::new();
    // Each call has a success response, and each response has a description.
    for (path, methods) in document["paths"].as_object().unwrap() {
        for call in methods.as_object().unwrap().values() {
            assert!(call["summary"].is_string(), "{path}");
            assert!(ids.insert(call["operationId"].as_str().unwrap()), "{path} repeats an operation id");
            let responses = call["responses"].as_object().unwrap();
            assert!(
                responses.keys().any(|status| ["200", "204", "101"].contains(&status.as_str())),
                "{path}"
            );
            assert!(responses.values().all(|response| response["description"].is_string()), "{path}");
        }
    }
}

fn collect(value: &Value, references: &mut Vec<String>) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                match value {
                    Value::String(to) if name == "$ref" => references.push(to.clone()),
                    value => collect(value, references),
                }
            }
        }
        Value::Array(items) => items.iter().for_each(|item| collect(item, references)),
        _ => {}
    }
}
