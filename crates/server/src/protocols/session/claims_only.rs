//! Recognizes a bulk frame of claims without parsing it.
//!
//! A member whose claim queue is full rejects such a frame as a whole. Parsing would be nearly all
//! of that work, and other sessions' extends would wait for it.

/// Returns the id of a bulk frame that can contain no other steps than claims. Only compact JSON
/// that starts with the id is recognized. The frame is not validated.
pub(super) fn frame_id(text: &str) -> Option<u64> {
    let (id, rest) = text.strip_prefix(r#"{"id":"#)?.split_once(',')?;
    let steps = rest.strip_prefix(r#""call":{"bulk":[{"claim":"#)?;
    // An escape sequence could spell the name of a step.
    let may_have_others = [r#"extend""#, r#"release""#, r"\u"].iter().any(|word| steps.contains(word));
    if may_have_others { None } else { id.parse().ok() }
}

/// The number of claims in a frame that [`frame_id`] recognizes.
pub(super) fn count(text: &str) -> usize {
    text.matches(r#""claim":"#).count()
}

#[cfg(test)]
mod tests {
    use api::calls::{Call, ClientFrame};
    use api::wire::Step;

    use super::*;

    #[test]
    fn only_frames_of_claims_are_recognized() {
        let claim = r#"{"claim":{"name":"claim","holder":"h"}}"#;
        let others = ["extend", "release", r"ext\u0065nd"]
            .map(|kind| format!(r#"{{ "{kind}" : {{"name":"a","token":"1"}}}}"#));
        for step in others.iter().map(String::as_str).chain([claim]) {
            let text = format!(r#"{{"id":7,"call":{{"bulk":[{claim},{step}]}}}}"#);
            let frame: ClientFrame = serde_json::from_str(&text).unwrap();
            let Call::Bulk(steps) = frame.call else { panic!("{text}") };
            // A new kind of step needs its word in `frame_id`.
            let expected = match steps[1] {
                Step::Claim(_) => Some((7, 2)),
                Step::Extend(_) | Step::Release(_) => None,
            };
            assert_eq!(frame_id(&text).map(|id| (id, count(&text))), expected, "{text}");
        }
        assert_eq!(frame_id(r#"{"id":7,"call":{"bulk":[]}}"#), None);
    }
}
