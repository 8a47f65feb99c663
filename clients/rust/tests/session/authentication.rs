//! Rejected credentials are a refusal, unless another endpoint might still accept them.

use std::time::Duration;

use tenure_client::{Acquire, Code, Endpoint, Error, Session, Unavailable, fetch};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::member::*;

const TIMEOUT: Duration = Duration::from_secs(3);

/// A server that responds to its first request with the status `first`, and then with `later`.
async fn responding(first: u16, later: u16) -> Endpoint {
    let member = Member::start().await;
    let endpoint = member.endpoint();
    tokio::spawn(async move {
        for status in std::iter::once(first).chain(std::iter::repeat(later)) {
            let mut tcp = member.accept_raw().await;
            let _ = tcp.read(&mut [0; 1_024]).await;
            let response = format!("HTTP/1.1 {status} Error\r\ncontent-length: 0\r\n\r\n");
            let _ = tcp.write_all(response.as_bytes()).await;
        }
    });
    endpoint
}

#[tokio::test]
async fn http_401_everywhere_is_unauthenticated() {
    let endpoints = vec![responding(401, 401).await, responding(401, 401).await];
    let session = Session::open(options(endpoints.clone())).unwrap().with_deadline(TIMEOUT);
    let (connect, call, download) = tokio::join!(
        Session::connect(options(endpoints.clone())),
        session.claim(claim("a")),
        fetch(&endpoints, (None, None), "/", TIMEOUT),
    );
    for error in [connect.unwrap_err(), call.unwrap_err(), download.unwrap_err()] {
        let Error::Refused(problem) = error else { panic!("{error:?}") };
        assert_eq!(problem.code, Code::Unauthenticated);
        assert!(endpoints.iter().all(|it| problem.message.contains(&it.to_string())), "{problem}");
    }
}

#[tokio::test]
async fn http_401_everywhere_ends_waiting_calls() {
    let session =
        Session::open(options(vec![responding(401, 401).await, responding(401, 401).await])).unwrap();
    let hold = in_time(session.hold(Acquire::new("a", "h"))).await.unwrap_err();
    let campaign = in_time(session.election("a").campaign()).await.unwrap_err();
    for error in [hold, campaign] {
        assert!(
            matches!(&error, Error::Refused(problem) if problem.code == Code::Unauthenticated),
            "{error:?}"
        );
    }
}

#[tokio::test]
async fn http_401_at_one_endpoint_is_unavailable() {
    let endpoints = vec![responding(401, 401).await, responding(503, 503).await];
    let error = Session::connect(options(endpoints)).await.unwrap_err();
    assert!(matches!(error, Error::Unavailable(Unavailable::Unreachable(_))), "{error:?}");
}

#[tokio::test]
async fn only_the_latest_failure_counts() {
    let session = Session::open(options(vec![responding(401, 503).await])).unwrap();
    let error = session.with_deadline(TIMEOUT).claim(claim("a")).await.unwrap_err();
    assert!(matches!(error, Error::Unavailable(Unavailable::Unreachable(_))), "{error:?}");
}
