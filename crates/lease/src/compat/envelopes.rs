//! The batches of version 0.1.3. Their namesakes in [`crate::batches`] document the fields and methods.

#![allow(missing_docs, reason = "the current types have the documentation")]

use crate::keys::Txn;
use crate::{
    BatchResult, Change, Claim, ClaimAll, DecodeError, Entity, GrantNext, Key, Reason, Refusal, Report,
    RevokeWhen, Successor, Table, Time, Token, Ttl, Unused, Value, batches,
};

/// Defines `Command` and both conversions, from its tuple variants and its struct variants.
macro_rules! commands {
    ($($tuple:ident($payload:ty)),*; $($named:ident { $($field:ident: $type:ty),* },)*) => {
        /// [`batches::Command`] with the variants of version 0.1.3.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum Command {
            $($tuple($payload),)*
            $($named { $($field: $type),* },)*
        }

        impl From<Command> for batches::Command {
            fn from(command: Command) -> Self {
                match command {
                    $(Command::$tuple(payload) => Self::$tuple(payload),)*
                    $(Command::$named { $($field),* } => Self::$named { $($field),* },)*
                }
            }
        }

        #[allow(unreachable_patterns, reason = "the wildcard is for later commands")]
        fn downgrade(request: batches::Request) -> Result<Request, DecodeError> {
            let command = match request.command {
                $(batches::Command::$tuple(payload) => Command::$tuple(payload),)*
                $(batches::Command::$named { $($field),* } => Command::$named { $($field),* },)*
                _ => return Err(DecodeError::damaged("a command", 0)),
            };
            Ok(Request { not_after: request.not_after, command })
        }
    };
}

commands! {
    Claim(Claim), ClaimAll(ClaimAll), GrantNext(GrantNext), Txn(Txn), Reclaim(Unused);
    Extend { token: Token, ttl: Ttl },
    ExtendWithValue { token: Token, ttl: Ttl, value: Value },
    Release { token: Token },
    ReleaseWithCooldown { token: Token, cooldown: Ttl },
    Transfer { token: Token, to: Successor },
    Revoke { token: Token, why: Reason, when: RevokeWhen, heir: Option<Successor> },
    EndCooldown { token: Token },
    Pin { key: Key, entity: Entity, why: Reason },
    Unpin { key: Key, entity: Entity },
    Set { version: u64, changes: Vec<Change> },
    Initialize { cluster_version: u32 },
    Report { token: Token, report: Report },
    ForgetJob { key: Key },
}

/// [`batches::Batch`] with the commands of version 0.1.3.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch {
    pub term: u64,
    pub stamp: Time,
    pub sweep: u32,
    pub requests: Vec<Request>,
}

/// [`batches::Request`] with the commands of version 0.1.3.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    pub not_after: Option<Time>,
    pub command: Command,
}

impl From<Batch> for batches::Batch {
    fn from(batch: Batch) -> Self {
        Self::new(batch.term, batch.stamp, batch.sweep, batch.requests.into_iter().map(From::from).collect())
    }
}

impl From<Request> for batches::Request {
    fn from(request: Request) -> Self {
        Self::new(request.not_after, request.command.into())
    }
}

impl Batch {
    pub fn encode(&self, into: &mut Vec<u8>) {
        batches::Batch::from(self.clone()).encode(into);
    }

    pub fn decode(bytes: &[u8]) -> Result<Batch, DecodeError> {
        let batches::Batch { term, stamp, sweep, requests } = batches::Batch::decode(bytes)?;
        Ok(Batch {
            term,
            stamp,
            sweep,
            requests: requests.into_iter().map(downgrade).collect::<Result<_, _>>()?,
        })
    }
}

impl Request {
    pub fn encode(&self, into: &mut Vec<u8>) {
        batches::Request::from(self.clone()).encode(into);
    }

    pub fn decode(bytes: &[u8]) -> Result<Request, DecodeError> {
        downgrade(batches::Request::decode(bytes)?)
    }
}

impl Command {
    pub fn token(&self) -> Option<Token> {
        batches::Command::from(self.clone()).token()
    }

    pub fn claims(&self) -> &[Claim] {
        match self {
            Command::Claim(claim) => std::slice::from_ref(claim),
            Command::ClaimAll(all) => all.claims(),
            _ => &[],
        }
    }

    pub fn since(&self) -> u32 {
        batches::Command::from(self.clone()).since()
    }
}

impl Table {
    /// [`Table::apply_batch`] for a batch of version 0.1.3.
    pub fn apply(&mut self, term: u64, batch: &Batch) -> BatchResult {
        self.apply_batch(term, &batch.clone().into())
    }

    /// [`Table::predict_refusal`] for a command of version 0.1.3.
    pub fn refusal(&self, now: Time, command: &Command) -> Option<Refusal> {
        self.predict_refusal(now, &command.clone().into())
    }

    /// [`Table::prefetch`] for commands of version 0.1.3.
    pub fn warm<'a>(&self, commands: impl Iterator<Item = &'a Command>) {
        let commands: Vec<batches::Command> = commands.cloned().map(From::from).collect();
        self.prefetch(commands.iter());
    }
}
