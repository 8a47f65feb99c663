//! `Debug` output must not reveal an instance.

use tenure_api::calls::Call;
use tenure_api::wire::{Acquire, Claim, ClaimAll, Extend, Release, Transfer};

#[test]
fn no_call_shows_its_instance() {
    let instance = 8_712_345_098_123;
    let calls = [
        Call::Claim(Claim { instance: Some(instance), ..Claim::default() }),
        Call::Acquire(Acquire { instance: Some(instance), ..Acquire::default() }),
        Call::Extend(Extend { instance: Some(instance), ..Extend::default() }),
        Call::Release(Release { instance: Some(instance), ..Release::default() }),
        Call::Transfer(Transfer { instance, ..Transfer::default() }),
    ];
    for call in calls {
        assert!(!format!("{call:?}").contains("8712345098123"), "{call:?}");
    }
    let claim = ClaimAll { instance: Some(instance), ..ClaimAll::default() };
    assert!(!format!("{claim:?}").contains("8712345098123"));
    assert!(!format!("{:?}", tenure_api::rules::Instance(instance)).contains("8712345098123"));
}
