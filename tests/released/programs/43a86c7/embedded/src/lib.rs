//! Passes the types of `lease` to `replica`, which compiles only if both mean the same crate.

use lease::{DEADLINE_DEFAULT, Key, Table};
use replica::{Handle, Member, Options, Parts, Read, Reading, StartError, Unavailable, World};

pub async fn start<W: World>(options: Options, parts: Parts<W>) -> Result<Member<W>, StartError> {
    replica::start(options, parts).await
}

pub fn is_free(handle: &Handle, key: Key, then: impl FnOnce(Result<bool, Unavailable>) + Send + 'static) {
    let reply = move |read: Result<(&Table, Reading), _>| then(read.map(|(table, _)| table.is_free(&key)));
    handle.read(Read { stale: false, deadline: DEADLINE_DEFAULT, reply: Box::new(reply) });
}
