//! Splits a request body into messages, and bounds each before it is decoded.

use bytes::{Buf, Bytes, BytesMut};
use lease::{TXN_BYTES_MAX, TXN_DEPTH_MAX};

use super::decode::TXN_ITEMS_MAX;
use super::format::{Format, GRPC_PREFIX_BYTES};
use crate::error::Error;

/// Bytes of one request. It leaves room for Base64, and for the field names of JSON.
pub(crate) const REQUEST_BYTES_MAX: usize = 128 * 1024;
/// Nesting of objects and arrays. A level of a transaction takes three.
const JSON_DEPTH_MAX: usize = 32;
/// Objects and arrays of one request. An operation takes two, and a nested transaction five.
const JSON_CONTAINERS_MAX: usize = 5 * TXN_ITEMS_MAX;

const _: () = assert!(REQUEST_BYTES_MAX > 2 * TXN_BYTES_MAX);
const _: () = assert!(JSON_DEPTH_MAX > 3 * (TXN_DEPTH_MAX + 2), "the error must come from the transaction");

/// The bytes of a body that are not yet part of a complete message.
pub(crate) struct Splitter {
    format: Format,
    /// Bytes of one message; at most [`REQUEST_BYTES_MAX`].
    limit: usize,
    buffer: BytesMut,
    scan: JsonScan,
}

impl Splitter {
    pub(crate) fn new(format: Format, limit: usize) -> Splitter {
        Splitter { format, limit, buffer: BytesMut::new(), scan: JsonScan::default() }
    }

    /// Adds bytes. Call it only after [`Splitter::pop`] has asked for more, so that the buffer holds
    /// at most one message and one chunk.
    pub(crate) fn push(&mut self, chunk: &[u8]) {
        self.buffer.extend_from_slice(chunk);
    }

    /// The next message, or `None` if more bytes are needed.
    pub(crate) fn pop(&mut self) -> Result<Option<Bytes>, Error> {
        if self.format == Format::Grpc { self.pop_grpc() } else { self.pop_json() }
    }

    /// Checks that the body may end here.
    pub(crate) fn finish(&self) -> Result<(), Error> {
        if self.buffer.is_empty() { Ok(()) } else { Err(invalid("the request ends within a message")) }
    }

    fn pop_grpc(&mut self) -> Result<Option<Bytes>, Error> {
        let Some(&[flag, a, b, c, d]) = self.buffer.first_chunk::<GRPC_PREFIX_BYTES>() else {
            return Ok(None);
        };
        let length = u32::from_be_bytes([a, b, c, d]) as usize;
        if flag != 0 {
            return Err(Error::Unsupported(
                "compressed requests are not supported: turn compression off".into(),
            ));
        }
        if length > self.limit {
            return Err(Error::RequestTooLarge);
        }
        if self.buffer.len() < GRPC_PREFIX_BYTES + length {
            return Ok(None);
        }
        self.buffer.advance(GRPC_PREFIX_BYTES);
        Ok(Some(self.buffer.split_to(length).freeze()))
    }

    fn pop_json(&mut self) -> Result<Option<Bytes>, Error> {
        if self.scan.length == 0 {
            self.buffer.advance(self.buffer.len() - self.buffer.trim_ascii_start().len());
        }
        while let Some(byte) = self.buffer.get(self.scan.length) {
            self.scan.step(*byte)?;
            if self.scan.length > self.limit {
                return Err(Error::RequestTooLarge);
            }
            if self.scan.depth == 0 {
                let length = std::mem::take(&mut self.scan).length;
                return Ok(Some(self.buffer.split_to(length).freeze()));
            }
        }
        Ok(None)
    }
}

/// Finds the end of a JSON object. It reads each byte once, however the bytes arrive.
#[derive(Default)]
struct JsonScan {
    /// The bytes read so far.
    length: usize,
    /// Open objects and arrays. It is 0 only before the first byte and after the last.
    depth: usize,
    /// All objects and arrays so far.
    containers: usize,
    place: Place,
}

#[derive(Clone, Copy, Default)]
enum Place {
    #[default]
    Structure,
    String,
    AfterBackslash,
}

impl JsonScan {
    fn step(&mut self, byte: u8) -> Result<(), Error> {
        if self.depth == 0 && byte != b'{' {
            return Err(invalid("a request must be a JSON object"));
        }
        self.length += 1;
        match (self.place, byte) {
            (Place::Structure, b'{' | b'[') => {
                self.depth += 1;
                self.containers += 1;
            }
            (Place::Structure, b'}' | b']') => self.depth -= 1,
            (Place::Structure, b'"') | (Place::AfterBackslash, _) => self.place = Place::String,
            (Place::String, b'\\') => self.place = Place::AfterBackslash,
            (Place::String, b'"') => self.place = Place::Structure,
            _ => {}
        }
        if self.containers > JSON_CONTAINERS_MAX {
            Err(Error::TooManyOperations)
        } else if self.depth > JSON_DEPTH_MAX {
            Err(Error::Invalid(format!(
                "the JSON has more than {JSON_DEPTH_MAX} levels: nest it less deeply"
            )))
        } else {
            Ok(())
        }
    }
}

fn invalid(message: &str) -> Error {
    Error::Invalid(message.to_owned())
}
