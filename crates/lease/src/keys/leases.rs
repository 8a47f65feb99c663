//! An etcd lease is the grant of the name `etcd/ID`, if its instance has a mark.
//!
//! The mark keeps a keep-alive from extending a grant that another kind of client has got, such as
//! the successor of a transfer.

use crate::{Instance, Name};

pub(crate) const PREFIX: &str = "etcd/";
/// The upper half of a marked instance.
const MARK: u32 = u32::from_be_bytes(*b"etcd");

/// The name of the etcd lease `id`.
pub fn lease_name(id: i64) -> Name {
    Name::unchecked(&format!("{PREFIX}{id:016x}"))
}

/// The inverse of [`lease_name`].
pub fn lease_id(name: &str) -> Option<i64> {
    let is_digit = |byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    let digits = name.strip_prefix(PREFIX).filter(|it| it.len() == 16 && it.bytes().all(is_digit))?;
    u64::from_str_radix(digits, 16).ok().map(u64::cast_signed)
}

/// The instance for the claim of an etcd lease.
pub fn marked_instance(random: u32) -> Instance {
    Instance(u64::from(MARK) << 32 | u64::from(random))
}

pub(crate) fn is_marked(instance: Instance) -> bool {
    instance.0 >> 32 == u64::from(MARK)
}
