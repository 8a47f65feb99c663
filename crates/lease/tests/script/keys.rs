//! The script lines for etcd's keys. A key is written `namespace/key`.

use std::error::Error;

use lease::batches::Command;
use lease::keys::*;
use lease::{Namespace, Table, Token};

use super::parse::{Args, key};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// `put db/a db/b value=v token=1`, `delete db/a`. With `version=N`, the first key must have that
/// version.
pub(crate) fn txn(name: &str, args: &mut Args<'_>) -> Result<Command> {
    let mut keys = vec![key(args.positional()?)?];
    while let Ok(text) = args.positional() {
        keys.push(key(text)?);
    }
    let bytes = |text: &str| Bytes::from(text.as_bytes());
    let lease = args.number("token")?.map(|token| LeaseRef { id: 1, token: Token::from_u64(token) });
    let (value, lease) =
        (bytes(args.key("value").unwrap_or("")), lease.map_or(PutLease::None, PutLease::Grant));
    let success = keys.iter().map(|key| match (name, bytes(key.name.as_str())) {
        ("put", key) => Operation::Put { key, value: Some(value.clone()), lease },
        (_, key) => Operation::Delete(KeyRange::one(key)),
    });
    let compares = args.number("version")?.map(|version| Compare {
        keys: KeyRange::one(bytes(keys[0].name.as_str())),
        relation: Relation::Equal,
        target: Target::Version(version as i64),
    });
    let branch =
        Branch { compares: compares.into_iter().collect(), success: success.collect(), failure: Vec::new() };
    Ok(Command::Txn(Txn::new(keys[0].namespace.clone(), branch)?))
}

/// `keys db`, `keys db revision=2`.
pub(crate) fn list(table: &Table, args: &mut Args<'_>) -> Result<String> {
    let keys = KeyRange { key: [0].into(), end: [0].into() };
    let success = vec![Operation::Range { keys, revision: args.number("revision")?.unwrap_or(0) as i64 }];
    let txn = Txn::new(Namespace::parse(args.positional()?)?, Branch { success, ..Branch::default() })?;
    let response = match table.read_keys(&txn) {
        Ok(response) => response,
        Err(error) => return Ok(format!("error: {error:?}")),
    };
    let [Response::Range { entries, .. }] = &response.branch.responses[..] else {
        return Err(format!("{response:?} is not one range").into());
    };
    let lines: String = entries.iter().map(|it| format!("\n  {}", super::show::entry(it))).collect();
    Ok(format!("{} keys, newest revision {}{lines}", entries.len(), response.revision))
}
