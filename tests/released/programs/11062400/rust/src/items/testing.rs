//! The new public items of `tenure_client::testing`.

use std::fmt::Debug;

use tenure_client as client;
use tenure_client::testing::{FakeLease, TestServer};

use super::Shared;

functions! {
    fn FakeLease::new(&str, u64) -> FakeLease;
    fn FakeLease::guard(&FakeLease) -> client::Guard;
    fn FakeLease::term(&FakeLease) -> client::Term;
    fn FakeLease::job(&FakeLease, client::Period) -> client::Job;
    fn FakeLease::occurrence(&FakeLease, &str) -> client::Job;
    fn FakeLease::guards(&[&FakeLease]) -> client::Guards;
    fn FakeLease::lose(&FakeLease);
    fn FakeLease::revoke(&FakeLease, &str);
    fn FakeLease::is_released(&FakeLease) -> bool;
    fn FakeLease::value(&FakeLease) -> Option<String>;
    fn TestServer::start() -> std::io::Result<TestServer>;
    fn TestServer::start_program(&str) -> std::io::Result<TestServer>;
    fn TestServer::endpoint(&TestServer) -> &client::Endpoint;
    fn TestServer::options(&TestServer) -> client::Options;
    async TestServer::session(&TestServer) -> Result<client::Session, client::Error>;
    async TestServer::lose(&TestServer, &str) -> Result<(), client::Error>;
    async TestServer::lose_in(&TestServer, &str, &str) -> Result<(), client::Error>;
    fn TestServer::stop(&TestServer) -> std::io::Result<()>;
    fn TestServer::resume(&TestServer) -> std::io::Result<()>;
}

traits! {
    FakeLease, TestServer: [Debug + Shared];
}
