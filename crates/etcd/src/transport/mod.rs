//! The two protocols of the port: [gRPC](https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md)
//! and the JSON of [etcd's gateway](https://etcd.io/docs/v3.5/dev-guide/api_grpc_gateway/).
//!
//! Both carry a sequence of messages in each direction. The framing is done here and not by tonic's
//! server, which decodes before a message can be inspected, and encodes on the connection's thread.

pub(crate) mod charge;
pub(crate) mod decode;
pub(crate) mod format;
pub(crate) mod framing;
pub(crate) mod metadata;
pub(crate) mod requests;
pub(crate) mod responses;

#[cfg(test)]
mod tests;
