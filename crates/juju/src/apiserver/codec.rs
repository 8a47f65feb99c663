//! Juju's RPC encoding: one JSON object per text frame, with two spellings of the field names.
//!
//! ```text
//!  ▶ {"request-id":1,"type":"Pinger","version":1,"request":"Ping","params":{}}
//!  ◀ {"request-id":1,"response":{}}
//!  ▶ {"RequestId":2,"Type":"Pinger",…}
//!  ◀ {"RequestId":2,"Error":"…","ErrorCode":"…","Response":{}}
//! ```
//!
//! A response uses the spelling of its request. A request without `request-id` has the old
//! spelling. Errors also include `response`, because python-libjuju requires it. As in Go, field
//! names are case-insensitive and unknown fields are ignored.

use input::message::clean;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::errors::{Error, MethodResult};

/// How a request's fields are spelt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Spelling {
    /// `request-id`.
    Dashes,
    /// `RequestId`.
    Camels,
}

/// A client's request. It may contain a password, so it implements `Debug` only in tests.
#[derive(Clone, PartialEq)]
#[cfg_attr(test, derive(Debug))]
pub(super) struct Request {
    pub(super) id: u64,
    pub(super) spelling: Spelling,
    pub(super) facade: String,
    pub(super) version: u64,
    pub(super) method: String,
    pub(super) params: Value,
}

/// The frame is neither a request nor a response. Later frames on the connection cannot be trusted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MalformedFrame;

/// Parses a frame. Returns `None` for a response, because the server sends no requests.
pub(super) fn read(text: &str) -> Result<Option<Request>, MalformedFrame> {
    let mut value: Value = serde_json::from_str(text).map_err(|_| MalformedFrame)?;
    lower(&mut value);
    let Value::Object(mut fields) = value else { return Err(MalformedFrame) };
    let dashed = number(&mut fields, "request-id")?;
    let spelling = if dashed > 0 { Spelling::Dashes } else { Spelling::Camels };
    let id = if dashed > 0 { dashed } else { number(&mut fields, "requestid")? };
    let (facade, method) = (word(&mut fields, "type")?, word(&mut fields, "request")?);
    if facade.is_empty() && method.is_empty() {
        return Ok(None);
    }
    let version = number(&mut fields, "version")?;
    let params = fields.remove("params").unwrap_or_default();
    Ok(Some(Request { id, spelling, facade, version, method, params }))
}

/// Lower-cases all field names recursively, and removes null fields, which Go ignores. The JSON
/// parser limits the depth.
fn lower(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            let given = std::mem::take(fields).into_iter().filter(|(_, value)| !value.is_null());
            fields.extend(given.map(|(name, mut value)| {
                lower(&mut value);
                (name.to_ascii_lowercase(), value)
            }));
        }
        Value::Array(items) => items.iter_mut().for_each(lower),
        _ => {}
    }
}

fn number(fields: &mut Map<String, Value>, name: &str) -> Result<u64, MalformedFrame> {
    match fields.remove(name) {
        None => Ok(0),
        Some(value) => value.as_u64().ok_or(MalformedFrame),
    }
}

fn word(fields: &mut Map<String, Value>, name: &str) -> Result<String, MalformedFrame> {
    match fields.remove(name) {
        None => Ok(String::new()),
        Some(Value::String(word)) => Ok(word),
        Some(_) => Err(MalformedFrame),
    }
}

impl Request {
    /// Deserializes the parameters. Missing or null parameters count as an empty object.
    pub(super) fn params<T: DeserializeOwned>(&mut self) -> Result<T, Error> {
        let params = match std::mem::take(&mut self.params) {
            Value::Null => Value::Object(Map::new()),
            params => params,
        };
        serde_json::from_value(params)
            .map_err(|why| Error::plain(format!("the params cannot be read: {}", clean(&why.to_string()))))
    }
}

#[derive(Serialize)]
struct DashedResponse<'a> {
    #[serde(rename = "request-id")]
    id: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a str>,
    #[serde(rename = "error-code", skip_serializing_if = "Option::is_none")]
    code: Option<&'a str>,
    response: &'a Value,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct CamelResponse<'a> {
    request_id: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error_code: Option<&'a str>,
    response: &'a Value,
}

/// For fuzzing: returns whether the text is a request, and asserts that it round-trips.
pub fn check(text: &str) -> bool {
    let Ok(Some(request)) = read(text) else { return false };
    let (id, kind) = match request.spelling {
        Spelling::Dashes => ("request-id", "type"),
        Spelling::Camels => ("RequestId", "Type"),
    };
    let again = serde_json::json!({
        id: request.id, kind: request.facade, "version": request.version, "request": request.method,
    });
    // Skip the parameters, because floats may lose their last bit.
    let request = Request { params: Value::Null, ..request };
    assert!(read(&again.to_string()) == Ok(Some(request.clone())), "the request does not round-trip");
    for text in [&request.facade, &request.method] {
        let tag = super::tags::Tag::parse(text);
        assert!(tag.is_none_or(|tag| tag.to_string() == *text), "the tag {text:?} does not round-trip");
    }
    true
}

/// Writes the reply to request `id`.
pub(super) fn write(id: u64, spelling: Spelling, answer: &MethodResult) -> String {
    let nothing = Value::Object(Map::new());
    let (response, error) = match answer {
        Ok(response) => (response, None),
        Err(error) => (&nothing, Some(error)),
    };
    let (message, code) = (error.map(|error| error.message.as_str()), error.map(|error| error.code));
    let code = code.filter(|code| !code.is_empty());
    let written = match spelling {
        Spelling::Dashes => serde_json::to_string(&DashedResponse { id, error: message, code, response }),
        Spelling::Camels => serde_json::to_string(&CamelResponse {
            request_id: id,
            error: message,
            error_code: code,
            response,
        }),
    };
    written.unwrap_or_else(|error| {
        debug_assert!(false, "a reply is always JSON: {error}");
        String::new()
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[test]
    fn response_uses_the_spelling_of_the_request() {
        let dashes = read(
            r#"{"request-id":7,"type":"A","version":3,"id":"","request":"B","params":{"Name":"x","none":null},"more":1}"#,
        );
        let camels =
            read(r#"{"RequestId":7,"Type":"A","Version":3,"Id":"","Request":"B","Params":{"nAmE":"x"}}"#);
        let (dashes, camels) = (dashes.unwrap().unwrap(), camels.unwrap().unwrap());
        assert_eq!((dashes.id, dashes.spelling, camels.spelling), (7, Spelling::Dashes, Spelling::Camels));
        assert_eq!(Request { spelling: Spelling::Dashes, ..camels }, dashes);
        assert_eq!(dashes.params, json!({"name": "x"}), "field names are case-insensitive");
        let (good, bad) = (Ok(json!({"a": 1})), Err(Error::new("no", "code")));
        assert_eq!(write(7, Spelling::Dashes, &good), r#"{"request-id":7,"response":{"a":1}}"#);
        assert_eq!(write(7, Spelling::Camels, &good), r#"{"RequestId":7,"Response":{"a":1}}"#);
        let dashed = r#"{"request-id":7,"error":"no","error-code":"code","response":{}}"#;
        assert_eq!(write(7, Spelling::Dashes, &bad), dashed);
        let camel = r#"{"RequestId":7,"Error":"no","ErrorCode":"code","Response":{}}"#;
        assert_eq!(write(7, Spelling::Camels, &bad), camel);
        let codeless = r#"{"request-id":7,"error":"no","response":{}}"#;
        assert_eq!(write(7, Spelling::Dashes, &Err(Error::plain("no"))), codeless);
    }

    #[test]
    fn responses_are_ignored_and_other_frames_are_malformed() {
        assert_eq!(read(r#"{"request-id":1,"response":{}}"#), Ok(None));
        let deep = format!("{{\"type\":\"A\",\"params\":{}", "[".repeat(100_000));
        for text in
            ["", "{", "[]", "7", r#"{"request-id":-1}"#, r#"{"request-id":"1"}"#, r#"{"type":1}"#, &deep]
        {
            assert_eq!(read(text), Err(MalformedFrame), "{}", &text[..text.len().min(40)]);
        }
    }

    #[test]
    fn missing_params_are_empty_and_invalid_ones_fail() {
        let mut request = read(r#"{"request-id":1,"type":"A","request":"B"}"#).unwrap().unwrap();
        assert_eq!(request.params::<Map<String, Value>>(), Ok(Map::new()));
        let mut request = read(r#"{"request-id":1,"type":"A","request":"B","params":"x"}"#).unwrap().unwrap();
        let error = request.params::<Map<String, Value>>().unwrap_err();
        assert!(error.message.starts_with("the params cannot be read: invalid type"), "{error:?}");
    }

    proptest! {
        #[test]
        fn any_text_is_read_or_refused(text in "\\PC{0,80}|\\{\"[a-z-]{0,12}\":[0-9a-z\"{}\\[\\]:,-]{0,60}\\}") {
            check(&text);
        }
    }
}
