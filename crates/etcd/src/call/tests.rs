use std::collections::VecDeque;
use std::sync::Mutex;

use axum::http::request::Parts;
use lease::keys::{Branch, Txn};
use lease::{Holder, Token};

use super::*;
use crate::service::Member;

/// Answers proposals from a script, and repeats the last answer. It interrupts every stream.
pub(crate) struct Scripted {
    answers: Mutex<VecDeque<Answer>>,
    pub(crate) writes: Mutex<Vec<Write>>,
}

#[derive(Clone)]
pub(crate) struct Client(Namespace, Holder);

impl Caller for Client {
    fn namespace(&self) -> &Namespace {
        &self.0
    }

    fn holder(&self) -> &Holder {
        &self.1
    }
}

impl Service for Scripted {
    type Caller = Client;

    fn propose(&self, _: &Client, write: Write) -> impl Future<Output = Result<Answer, AccessError>> + use<> {
        self.writes.lock().unwrap().push(write);
        let mut answers = self.answers.lock().unwrap();
        let answer = if answers.len() > 1 { answers.pop_front() } else { answers.front().cloned() };
        std::future::ready(Ok(answer.unwrap()))
    }

    fn interrupted(&self, _: &Client, _: Contact) -> impl Future<Output = AccessError> + use<> {
        std::future::ready(AccessError::Unavailable(Unavailable::Behind))
    }

    fn stopping(&self) -> impl Future<Output = ()> + use<> {
        std::future::pending()
    }

    fn contact(&self) -> Contact {
        Contact::Lost
    }

    fn handle(&self) -> &Handle {
        unreachable!("these tests read nothing")
    }

    fn authenticates(&self) -> bool {
        true
    }

    async fn authenticate(&self, _: &Parts, _: Option<&str>) -> Result<Client, AccessError> {
        Err(AccessError::Missing)
    }

    fn select_keyspace(&self, caller: Self::Caller, _: &str) -> Result<Self::Caller, AccessError> {
        Ok(caller)
    }

    fn authorize(&self, _: &Client, _: Right) -> Result<(), AccessError> {
        Ok(())
    }

    fn identity(&self) -> (u64, u64) {
        (1, 1)
    }

    fn members(&self, _: &Parts) -> Vec<Member> {
        Vec::new()
    }

    fn is_ready(&self) -> bool {
        true
    }

    fn count_call(&self, _: &'static str, _: i32) {}
}

const NO_LEADER: Answer = Answer::Unavailable(Unavailable::NoLeader);
pub(crate) const OVERLOADED: Answer = Answer::Unavailable(Unavailable::Overloaded { retry_after: Ttl::ZERO });
const EXTEND: Command = Command::Extend { token: Token::from_u64(1), ttl: Ttl::ZERO };

pub(crate) fn call(answers: &[Answer]) -> Call<Scripted> {
    let service = Scripted { answers: Mutex::new(answers.to_vec().into()), writes: Mutex::default() };
    let port = Arc::new(Port::new(Arc::new(service)));
    Call {
        charge: Charge::new(&port.requests),
        port,
        caller: Client(Namespace::parse("etcd").unwrap(), Holder::parse("client").unwrap()),
        format: Format::Grpc,
        deadline: Instant::now() + Duration::from_secs(1),
        requires_leader: false,
    }
}

pub(crate) fn decided(outcome: Outcome) -> Answer {
    Answer::Decided { outcome, at: Reading::default() }
}

fn txn() -> Command {
    Command::Txn(Txn::new(Namespace::parse("etcd").unwrap(), Branch::default()).unwrap())
}

/// The result of a patient proposal, and whether each attempt was patient.
async fn propose(command: Command, answers: &[Answer]) -> (Result<Outcome, Error>, Vec<bool>) {
    let call = call(answers);
    let result = call.propose(command, None, Some(Patience::new(Ttl::ZERO))).await;
    assert!(Instant::now() <= call.deadline);
    let attempts = call.port.service.writes.lock().unwrap().iter().map(|it| it.patience.is_some()).collect();
    (result.map(|decision| decision.outcome), attempts)
}

#[tokio::test(start_paused = true)]
async fn command_without_effect_is_repeated_until_the_deadline() {
    let [retry, late] = [Refusal::Retry, Refusal::Late].map(Outcome::Refused).map(decided);
    let answers = [NO_LEADER, retry, late, decided(Outcome::Done)];
    assert_eq!(propose(txn(), &answers).await, (Ok(Outcome::Done), vec![true, false, false, false]));
    assert_eq!(propose(txn(), &[NO_LEADER]).await.0, Err(Error::NoLeader));
    assert_eq!(propose(txn(), &[OVERLOADED]).await, (Err(Error::TooManyRequests), vec![true]));
}

#[tokio::test(start_paused = true)]
async fn only_idempotent_command_is_repeated_after_an_unknown_outcome() {
    let answers = [Answer::Unknown, decided(Outcome::Done)];
    assert_eq!(propose(txn(), &answers).await, (Err(Error::Timeout), vec![true]));
    assert_eq!(propose(EXTEND, &answers).await.0, Ok(Outcome::Done));
}

#[tokio::test(start_paused = true)]
async fn later_failure_does_not_hide_an_unknown_outcome() {
    assert_eq!(propose(EXTEND, &[Answer::Unknown, OVERLOADED]).await.0, Err(Error::Timeout));
}

#[tokio::test]
async fn stream_says_no_leader_only_if_the_client_requires_one() {
    for (requires_leader, error) in [(true, Error::NoLeader), (false, Error::Stopped)] {
        let responses =
            Call { requires_leader, ..call(&[]) }.stream(Contact::Normal, stream::iter([Ok(Bytes::new())]));
        assert_eq!(responses.collect::<Vec<_>>().await, [Err(error)]);
    }
}
