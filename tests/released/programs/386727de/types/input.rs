//! Generated from a release by `tests/released/rust_types.py`. Do not edit it.

#![allow(deprecated, unused_imports, unused_qualifications, reason = "all released paths must work")]

/// Takes a pointer, because a reference to a `Box<T>` would coerce to a `&T`.
fn is<T>(_: *const T) {}

const _: fn(&input::access::AccessFile) = |it| {
    let input::access::AccessFile { endpoints, ca, namespace, token } = it;
    is::<Vec<String>>(endpoints);
    is::<Option<String>>(ca);
    is::<Option<String>>(namespace);
    is::<String>(token);
};
const _: fn(&input::duration::GoDuration) = |it| {
    let input::duration::GoDuration { .. } = it;
};
const _: fn(&input::duration::InvalidDuration) = |it| match it {
    input::duration::InvalidDuration::NoNumber => {}
    input::duration::InvalidDuration::NoUnit => {}
    input::duration::InvalidDuration::UnknownUnit(field0) => {
        is::<String>(field0);
    }
    input::duration::InvalidDuration::OutOfRange => {}
};
const _: fn(&input::pem::InvalidPem) = |it| match it {
    input::pem::InvalidPem::Empty => {}
    input::pem::InvalidPem::Utf16 => {}
    input::pem::InvalidPem::Binary => {}
    input::pem::InvalidPem::DoubleEncoded => {}
    input::pem::InvalidPem::NoCertificate => {}
    input::pem::InvalidPem::NoKey => {}
    input::pem::InvalidPem::Locked => {}
    input::pem::InvalidPem::Truncated => {}
    input::pem::InvalidPem::Damaged => {}
    _ => {}
};
const _: fn(&input::text::EncodingError) = |it| match it {
    input::text::EncodingError::Utf16 => {}
    input::text::EncodingError::NotUtf8 { at, line } => {
        is::<usize>(at);
        is::<usize>(line);
    }
    _ => {}
};
