//! Generated from a release by `tests/released/rust_types.py`. Do not edit it.

#![allow(deprecated, unused_imports, unused_qualifications, reason = "all released paths must work")]

/// Takes a pointer, because a reference to a `Box<T>` would coerce to a `&T`.
fn is<T>(_: *const T) {}

const _: fn(&clock::Sample) = |it| {
    let clock::Sample { slewed, raw, spread } = it;
    is::<u64>(slewed);
    is::<u64>(raw);
    is::<u64>(spread);
};
const _: fn(&clock::Stopwatch) = |it| {
    let clock::Stopwatch { .. } = it;
};
