//! The service `KV`. A range, a put or a delete is a transaction with one operation.
//!
//! ```text
//!  request ─▶ translate ─▶ execute ─▶ every key of each range ─▶ shape ─▶ response
//! ```

pub(crate) mod execute;
pub(crate) mod shape;
pub(crate) mod translate;

use bytes::Bytes;
use prost::Message;
use serde::Serialize;

use crate::call::Call;
use crate::error::Error;
use crate::service::Service;
use crate::wire::{
    DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse, RangeRequest, RangeResponse,
};
use crate::wire::{RequestOp, ResponseOp, TxnRequest, TxnResponse};

pub(crate) async fn range<S: Service>(call: &Call<S>, request: RangeRequest) -> Result<Bytes, Error> {
    run(call, only(RequestOp { request_range: Some(request), ..RequestOp::default() }), |mut txn| {
        RangeResponse { header: txn.header.take(), ..first(txn).response_range.unwrap_or_default() }
    })
    .await
}

pub(crate) async fn put<S: Service>(call: &Call<S>, request: PutRequest) -> Result<Bytes, Error> {
    run(call, only(RequestOp { request_put: Some(request), ..RequestOp::default() }), |mut txn| PutResponse {
        header: txn.header.take(),
        ..first(txn).response_put.unwrap_or_default()
    })
    .await
}

pub(crate) async fn delete<S: Service>(call: &Call<S>, request: DeleteRangeRequest) -> Result<Bytes, Error> {
    run(call, only(RequestOp { request_delete_range: Some(request), ..RequestOp::default() }), |mut txn| {
        DeleteRangeResponse {
            header: txn.header.take(),
            ..first(txn).response_delete_range.unwrap_or_default()
        }
    })
    .await
}

pub(crate) async fn txn<S: Service>(call: &Call<S>, request: TxnRequest) -> Result<Bytes, Error> {
    run(call, request, |txn| txn).await
}

/// Runs the transaction, and responds with the part of its response that `extract` returns.
async fn run<S: Service, M: Message + Serialize + 'static>(
    call: &Call<S>,
    request: TxnRequest,
    extract: fn(TxnResponse) -> M,
) -> Result<Bytes, Error> {
    let branch = translate::branch(&request)?;
    let executed = execute::execute(call, branch, Some(&request)).await?;
    let header = call.header(executed.revision);
    let encoded = call.encode_large(shape::estimate(&request, &executed.branch), move || {
        Ok(extract(TxnResponse { header, ..shape::txn(&request, executed.branch)? }))
    });
    // Any other error would tell the client that its write had no effect.
    encoded.await.map_err(|error| if executed.has_written { Error::Timeout } else { error })
}

fn only(operation: RequestOp) -> TxnRequest {
    TxnRequest { success: vec![operation], ..TxnRequest::default() }
}

fn first(txn: TxnResponse) -> ResponseOp {
    txn.responses.into_iter().next().unwrap_or_default()
}
