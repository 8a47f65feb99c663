//! The new public items of `tenure_client::api`.

use tenure_client::api::wire;
use tenure_client::api::{
    CallerIdentity, LeaseQueue, NamespaceView, Namespaces, QueuedWaiter, TokenView, Tokens,
};

traits! {
    CallerIdentity: [From<wire::CallerIdentity>];
    LeaseQueue: [From<wire::LeaseQueue>];
    NamespaceView: [From<wire::NamespaceView>];
    Namespaces: [From<wire::Namespaces>];
    QueuedWaiter: [From<wire::QueuedWaiter>];
    TokenView: [From<wire::TokenView>];
    Tokens: [From<wire::Tokens>];
}
