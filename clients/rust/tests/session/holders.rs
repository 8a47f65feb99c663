//! The default holder. The conformance suite tests `TENURE_HOLDER`.

use tenure_client::Session;

use crate::member::*;

/// A session that has asked for its default holder, and got a welcome with `holder`.
async fn welcomed(holder: Option<&str>) -> (Session, String) {
    let (_member, mut peer, session) = connected().await;
    let (name, ()) = tokio::join!(session.default_holder(), async {
        peer.welcome("id", holder).await;
        peer.welcome("id", holder).await;
    });
    (session, name.unwrap())
}

#[tokio::test]
async fn credential_names_the_default_holder() {
    let (session, holder) = welcomed(Some("db/0")).await;
    assert_eq!(holder, "db/0");
    assert_eq!(session.credential_holder().await, Ok(Some(holder)));
    assert_eq!(session.with_holder("own").default_holder().await.unwrap(), "own");
}

#[tokio::test]
async fn generated_holder_is_stable_and_unique() {
    let (session, holder) = welcomed(None).await;
    assert!(holder.contains(&format!(":{}:", std::process::id())), "{holder}");
    assert_eq!(session.credential_holder().await, Ok(None));
    assert_eq!(session.default_holder().await.unwrap(), holder);
    assert_ne!(welcomed(None).await.1, holder);
}
