//! Adds what the operations share: credentials, headers, and the errors of the middleware.

use serde_json::{Value, json};

use super::fields::constrain;
use super::schemas::{entries, forbid_null};
use crate::protocols::authentication::is_public;

type Errors = &'static [(u16, &'static str)];

const OF_EVERY_CALL: Errors =
    &[(400, "`bad_request`"), (403, "`forbidden`, or `bad_request` for a foreign `Origin` or `Host`")];
const WITH_CREDENTIAL: Errors = &[
    (401, "`unauthenticated`"),
    (421, "`bad_request`: `Tenure-Cluster` names another cluster"),
    (503, "Not served: `overloaded`, `late`, `behind`, `no_leader`, `stopping`, `disk_full`, `disk_stalled`"),
];
const WITH_BODY: Errors = &[
    (408, "`bad_request`: the body did not arrive in time"),
    (413, "`too_large`"),
    (415, "`bad_request`: the content type is not application/json"),
];
const OF_CHANGES: Errors = &[(504, "`unknown`: the change may have been applied")];

/// Completes all operations of the document.
pub(super) fn complete(document: &mut Value) {
    document["components"]["securitySchemes"] = json!({
        "token": {
            "type": "http",
            "scheme": "bearer",
            "description": "From `tenure token create`. A member without authentication ignores it.",
        },
        "certificate": {"type": "mutualTLS", "description": "A client certificate. A token takes precedence."},
    });
    document["components"]["parameters"]["Cluster"] = json!({
        "name": "Tenure-Cluster",
        "in": "header",
        "description": "The cluster's id, from `/v1/hello`. A member of another cluster rejects the request.",
        "schema": {"type": "string", "pattern": "^[0-9a-fA-F]{32}$"},
    });
    document["security"] = json!([{"token": []}, {"certificate": []}]);
    for (path, methods) in entries(&mut document["paths"]) {
        for (method, operation) in entries(methods) {
            complete_parameters(path, operation);
            add_errors(operation, OF_EVERY_CALL);
            if is_public(path) {
                operation["security"] = json!([]);
            } else {
                add_errors(operation, WITH_CREDENTIAL);
            }
            if operation.get("requestBody").is_some() {
                add_errors(operation, WITH_BODY);
            }
            if method == "post" {
                add_errors(operation, OF_CHANGES);
            }
        }
    }
}

fn complete_parameters(path: &str, operation: &mut Value) {
    let mut parameters = operation["parameters"].as_array().cloned().unwrap_or_default();
    for parameter in &mut parameters {
        let name = parameter["name"].as_str().unwrap_or_default().to_owned();
        forbid_null(&mut parameter["schema"]);
        constrain(path, &name, &mut parameter["schema"]);
    }
    if !is_public(path) {
        parameters.push(json!({"$ref": "#/components/parameters/Cluster"}));
    }
    operation["parameters"] = parameters.into();
}

/// Adds the errors that the operation does not describe itself.
fn add_errors(operation: &mut Value, errors: Errors) {
    for (status, description) in errors {
        let response = &mut operation["responses"][status.to_string()];
        if response.is_null() {
            let content = json!({"application/json": {"schema": {"$ref": "#/components/schemas/ErrorBody"}}});
            *response = json!({"description": description, "content": content});
        }
    }
}
