//! The encoding of the `grant` field, as drawn in the parent module.

use lease::{DecodeError, Holder, Instance};

use super::{key, put_key};
use crate::codec::Reader;
use crate::peer::frame::{put_text, put_u64, text};
use crate::request::GrantIdentity;

pub(super) fn put_expected_grant(expected_grant: Option<&GrantIdentity>, to: &mut Vec<u8>) {
    let Some(GrantIdentity { key, instance, holder }) = expected_grant else { return to.push(0) };
    // A holder is sent only once the cluster version supports credentials, so every member can
    // decode it.
    to.push(1 + u8::from(instance.is_some()) + 2 * u8::from(holder.is_some()));
    put_key(key, to);
    if let Some(instance) = instance {
        put_u64(instance.0, to);
    }
    if let Some(holder) = holder {
        put_text(holder.as_str(), to);
    }
}

pub(super) fn expected_grant(from: &mut Reader<'_>) -> Result<Option<GrantIdentity>, DecodeError> {
    let kind = match from.u8()? {
        0 => return Ok(None),
        kind @ 1..=4 => kind,
        _ => return Err(from.damaged()),
    };
    Ok(Some(GrantIdentity {
        key: key(from)?,
        instance: if kind % 2 == 0 { Some(Instance(from.u64()?)) } else { None },
        holder: if kind > 2 { Some(text(from, Holder::parse)?) } else { None },
    }))
}
