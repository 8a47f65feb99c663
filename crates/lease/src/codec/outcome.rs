//! The binary encoding of outcomes, which the leader sends in response to forwarded requests.
//!
//! ```text
//! kind 1  granted    grant                    2  extended   grant
//!      3  released   token u64                4  ending     token u64, deadline u64 ns
//!      5  done                                6  set        version u64
//!      7  refused    refusal                  8  granted all  count u32, count x grant
//!      9  written    revision i64
//!
//! grant     token u64, ttl u64 ns, deadline u64 ns, confirmed u8
//! refusal   1  held         holder text, token u64, remaining u64 ns, by you u8
//!           2  cooldown     holder: option text, remaining u64 ns
//!           3  stale token  current u64            4  lost         end: option, as in a snapshot
//!           5  never given  newest: option u64     6  ending       deadline u64 ns
//!           7  late                                8  retry
//!           9  ttl          ttl, min, max: each u64 ns
//!          10  full         what u8, limit u64    11  version      current u64
//!          12  settings     text                  13  done         remaining u64 ns, end
//!          14  one of       name text, any other refusal
//!          15  cluster version  needed u32, current u32
//!          16  unchanged    revision i64           17  keys         error u8
//!          18  not done                           19  paused       remaining u64 ns
//!          20  pool size    size u32              21  is pool      size u32
//!          22  is no pool   holder text
//! ```

use super::{Reader, Writer};
use crate::keys::KeyError;
use crate::{DecodeError, GrantInfo, Holder, Name, Outcome, Refusal, Resource, Token};

/// The text of a settings refusal is truncated to this many bytes.
const SETTINGS_TEXT_MAX: usize = 4_096;
/// The size of an encoded grant.
const GRANT_BYTES: usize = 3 * 8 + 1;
/// The kind of the only refusal that contains another.
const ONE_OF: u8 = 14;

impl Outcome {
    /// Appends the outcome's bytes.
    pub fn encode(&self, into: &mut Vec<u8>) {
        let mut to = Writer(into);
        match self {
            Outcome::Granted(granted) => {
                to.u8(1);
                to.granted(granted);
            }
            Outcome::Extended(granted) => {
                to.u8(2);
                to.granted(granted);
            }
            Outcome::Released { token } => {
                to.u8(3);
                to.u64(token.as_u64());
            }
            Outcome::Ending { token, deadline } => {
                to.u8(4);
                to.u64(token.as_u64());
                to.time(*deadline);
            }
            Outcome::Done => to.u8(5),
            Outcome::Set { version } => {
                to.u8(6);
                to.u64(*version);
            }
            Outcome::Refused(refusal) => {
                to.u8(7);
                to.refusal(refusal);
            }
            Outcome::Written { revision } => {
                to.u8(9);
                to.i64(*revision);
            }
            Outcome::GrantedAll(grants) => {
                to.u8(8);
                to.u32(grants.len() as u32);
                grants.iter().for_each(|granted| to.granted(granted));
            }
        }
    }

    /// Decodes the output of [`Outcome::encode`].
    ///
    /// # Errors
    /// The bytes are malformed, or have an unknown outcome.
    pub fn decode(bytes: &[u8]) -> Result<Outcome, DecodeError> {
        let mut from = Reader::new(bytes, "an outcome");
        let outcome = match from.u8()? {
            1 => Outcome::Granted(from.granted()?),
            2 => Outcome::Extended(from.granted()?),
            3 => Outcome::Released { token: from.token()? },
            4 => Outcome::Ending { token: from.token()?, deadline: from.time()? },
            5 => Outcome::Done,
            6 => Outcome::Set { version: from.u64()? },
            7 => Outcome::Refused(from.refusal()?),
            8 => {
                let count = from.count(GRANT_BYTES)?;
                Outcome::GrantedAll((0..count).map(|_| from.granted()).collect::<Result<_, _>>()?)
            }
            9 => Outcome::Written { revision: from.i64()? },
            _ => return from.damaged_before(1),
        };
        from.end()?;
        Ok(outcome)
    }
}

impl Writer<'_> {
    fn granted(&mut self, granted: &GrantInfo) {
        self.u64(granted.token.as_u64());
        self.ttl(granted.ttl);
        self.time(granted.deadline);
        self.u8(u8::from(granted.confirmed));
    }

    fn refusal(&mut self, refusal: &Refusal) {
        match refusal {
            Refusal::Held { holder, token, remaining, by_you } => {
                self.u8(1);
                self.text(holder.as_str());
                self.u64(token.as_u64());
                self.ttl(*remaining);
                self.u8(u8::from(*by_you));
            }
            Refusal::Cooldown { holder, remaining } => {
                self.u8(2);
                self.option(holder.as_ref(), |writer, holder| writer.text(holder.as_str()));
                self.ttl(*remaining);
            }
            Refusal::StaleToken { current } => {
                self.u8(3);
                self.u64(current.as_u64());
            }
            Refusal::Lost { end } => {
                self.u8(4);
                self.option(end.as_ref(), Writer::ended);
            }
            Refusal::NeverGiven { newest } => {
                self.u8(5);
                self.option(*newest, |writer, token| writer.u64(token.as_u64()));
            }
            Refusal::Ending { deadline } => {
                self.u8(6);
                self.time(*deadline);
            }
            Refusal::Late => self.u8(7),
            Refusal::Retry => self.u8(8),
            Refusal::NotDone => self.u8(18),
            Refusal::Paused { remaining } => {
                self.u8(19);
                self.ttl(*remaining);
            }
            Refusal::PoolSize { size } => {
                self.u8(20);
                self.u32(*size);
            }
            Refusal::IsPool { size } => {
                self.u8(21);
                self.u32(*size);
            }
            Refusal::IsNoPool { holder } => {
                self.u8(22);
                self.text(holder.as_str());
            }
            Refusal::Ttl { ttl, min, max } => {
                self.u8(9);
                [ttl, min, max].into_iter().for_each(|ttl| self.ttl(*ttl));
            }
            Refusal::Full { what, limit } => {
                self.u8(10);
                self.u8(match what {
                    Resource::Leases => 0,
                    Resource::Pins => 1,
                    Resource::Namespaces => 2,
                    Resource::Jobs => 3,
                });
                self.u64(*limit);
            }
            Refusal::Version { current } => {
                self.u8(11);
                self.u64(*current);
            }
            Refusal::Settings(why) => {
                self.u8(12);
                self.text(&why[..why.floor_char_boundary(SETTINGS_TEXT_MAX)]);
            }
            Refusal::Done { remaining, end } => {
                self.u8(13);
                self.ttl(*remaining);
                self.ended(end);
            }
            Refusal::OneOf { name, refusal } => {
                self.u8(ONE_OF);
                self.text(name.as_str());
                self.refusal(refusal);
            }
            Refusal::Unchanged { revision } => {
                self.u8(16);
                self.i64(*revision);
            }
            Refusal::Keys(error) => {
                self.u8(17);
                self.u8(*error as u8);
            }
            Refusal::ClusterVersion { needed, current } => {
                self.u8(15);
                self.u32(*needed);
                self.u32(*current);
            }
        }
    }
}

impl Reader<'_> {
    fn granted(&mut self) -> Result<GrantInfo, DecodeError> {
        Ok(GrantInfo {
            token: self.token()?,
            ttl: self.ttl()?,
            deadline: self.time()?,
            confirmed: self.flag()?,
        })
    }

    fn refusal(&mut self) -> Result<Refusal, DecodeError> {
        match self.u8()? {
            ONE_OF => {
                let (name, kind) = (self.text(Name::stored)?, self.u8()?);
                Ok(Refusal::OneOf { name, refusal: Box::new(self.simple_refusal(kind)?) })
            }
            kind => self.simple_refusal(kind),
        }
    }

    /// Reads a refusal that contains no other, so that the input cannot cause deep recursion.
    fn simple_refusal(&mut self, kind: u8) -> Result<Refusal, DecodeError> {
        Ok(match kind {
            1 => Refusal::Held {
                holder: self.text(Holder::stored)?,
                token: self.token()?,
                remaining: self.ttl()?,
                by_you: self.flag()?,
            },
            2 => Refusal::Cooldown {
                holder: self.option(|reader| reader.text(Holder::stored))?,
                remaining: self.ttl()?,
            },
            3 => Refusal::StaleToken { current: self.token()? },
            4 => Refusal::Lost { end: self.option(Reader::ended)? },
            5 => Refusal::NeverGiven { newest: self.option(|reader| reader.u64().map(Token::from_u64))? },
            6 => Refusal::Ending { deadline: self.time()? },
            7 => Refusal::Late,
            8 => Refusal::Retry,
            9 => Refusal::Ttl { ttl: self.ttl()?, min: self.ttl()?, max: self.ttl()? },
            10 => {
                let what = match self.u8()? {
                    0 => Resource::Leases,
                    1 => Resource::Pins,
                    2 => Resource::Namespaces,
                    3 => Resource::Jobs,
                    _ => return self.damaged_before(1),
                };
                Refusal::Full { what, limit: self.u64()? }
            }
            11 => Refusal::Version { current: self.u64()? },
            12 => {
                let fits = |text: &str| (text.len() <= SETTINGS_TEXT_MAX).then(|| text.to_owned());
                Refusal::Settings(self.text(fits)?)
            }
            13 => Refusal::Done { remaining: self.ttl()?, end: Box::new(self.ended()?) },
            15 => Refusal::ClusterVersion { needed: self.u32()?, current: self.u32()? },
            16 => Refusal::Unchanged { revision: self.i64()? },
            18 => Refusal::NotDone,
            19 => Refusal::Paused { remaining: self.ttl()? },
            20 => Refusal::PoolSize { size: self.u32()? },
            21 => Refusal::IsPool { size: self.u32()? },
            22 => Refusal::IsNoPool { holder: self.text(Holder::stored)? },
            17 => match KeyError::KNOWN.get(usize::from(self.u8()?)) {
                Some(error) => Refusal::Keys(*error),
                None => return self.damaged_before(1),
            },
            _ => return self.damaged_before(1),
        })
    }
}
