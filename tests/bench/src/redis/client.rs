//! A connection to Redis, with the commands of a lock on a single server.
//!
//! ```text
//!     claim    SET name owner NX PX ttl
//!     extend   EVALSHA of a script: PEXPIRE, if the key's value is still the owner
//! ```
//!
//! Clones share the connection, and their concurrent commands go out in one write. Only the scalar
//! replies of Redis's protocol (RESP2) are parsed.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::time::Duration;

use loadtest::pipeline::Pipeline;
use loadtest::{RunError, broken};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

const EXTEND: &str = "
    if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
    return redis.call('PEXPIRE', KEYS[1], ARGV[2])";

const LIST: &str = "
    local owners = {}
    for _, name in ipairs(redis.call('KEYS', ARGV[1] .. '*')) do
        owners[name] = tonumber(redis.call('GET', name))
    end
    return cjson.encode(owners)";

/// A connection.
#[derive(Clone)]
pub(crate) struct Client {
    pipeline: Rc<Pipeline<Vec<u8>, BufReader<OwnedReadHalf>>>,
    /// The hash under which the server caches [`EXTEND`].
    extend_sha: String,
}

impl Client {
    /// Connects to a server on this machine.
    pub(super) async fn connect(port: u16) -> Result<Client, RunError> {
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
        stream.set_nodelay(true)?;
        let (reader, writer) = stream.into_split();
        let (requests, pending) = unbounded_channel();
        tokio::spawn(write_commands(pending, writer));
        let pipeline = Pipeline::new(requests, BufReader::new(reader));
        let mut client = Client { pipeline, extend_sha: String::new() };
        client.extend_sha = client.call(&["SCRIPT", "LOAD", EXTEND]).await?;
        Ok(client)
    }

    /// Returns false if the key exists.
    pub(crate) async fn claim(&self, name: &str, owner: u64, ttl: Duration) -> Result<bool, RunError> {
        let (owner, ttl) = (owner.to_string(), ttl.as_millis().to_string());
        Ok(self.call(&["SET", name, &owner, "NX", "PX", &ttl]).await? == "OK")
    }

    /// Returns false if the key has expired or has another owner.
    pub(crate) async fn extend(&self, name: &str, owner: u64, ttl: Duration) -> Result<bool, RunError> {
        let (owner, ttl) = (owner.to_string(), ttl.as_millis().to_string());
        Ok(self.call(&["EVALSHA", &self.extend_sha, "1", name, &owner, &ttl]).await? == "1")
    }

    /// Lists the keys under `prefix`, with their owners.
    pub(crate) async fn list(&self, prefix: &str) -> Result<BTreeMap<String, u64>, RunError> {
        serde_json::from_str(&self.call(&["EVAL", LIST, "0", prefix]).await?).map_err(broken)
    }

    /// Runs a command, and returns its reply as text. A null reply is empty.
    async fn call(&self, words: &[&str]) -> Result<String, RunError> {
        let mut command = Vec::with_capacity(192);
        write!(command, "*{}\r\n", words.len())?;
        for word in words {
            write!(command, "${}\r\n{word}\r\n", word.len())?;
        }
        let closed = || broken("Redis closed the connection");
        let mut reader = self.pipeline.send(command).await.ok_or_else(closed)?;
        let mut line = String::new();
        reader.read_line(&mut line).await?;
        match line.trim_end().split_at_checked(1).ok_or_else(closed)? {
            ("+" | ":", text) => Ok(text.to_owned()),
            ("$", "-1") => Ok(String::new()),
            ("$", length) => {
                let mut bytes = vec![0; length.parse().map_err(broken)?];
                reader.read_exact(&mut bytes).await?;
                reader.read_exact(&mut [0; "\r\n".len()]).await?;
                String::from_utf8(bytes).map_err(broken)
            }
            _ => Err(broken(format!("Redis responded to {} with {}", words[0], line.trim_end()))),
        }
    }
}

async fn write_commands(
    mut pending: UnboundedReceiver<Vec<u8>>,
    mut writer: OwnedWriteHalf,
) -> io::Result<()> {
    while let Some(mut bytes) = pending.recv().await {
        while let Ok(next) = pending.try_recv() {
            bytes.extend(next);
        }
        writer.write_all(&bytes).await?;
    }
    Ok(())
}
