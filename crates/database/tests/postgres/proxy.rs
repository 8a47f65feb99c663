//! A TCP proxy whose connections can fall silent without closing.

use database::temporary::Server;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

pub(crate) struct Proxy {
    pub(crate) url: String,
    silence: watch::Sender<()>,
}

impl Proxy {
    pub(crate) async fn start(server: &Server) -> Proxy {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("postgres://postgres@{}/postgres", listener.local_addr().unwrap());
        let (port, silence) = (server.port(), watch::Sender::new(()));
        let proxy = Proxy { url, silence: silence.clone() };
        tokio::spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                let mut silenced = silence.subscribe();
                tokio::spawn(async move {
                    let Ok(mut server) = TcpStream::connect(("127.0.0.1", port)).await else { return };
                    tokio::select! {
                        biased;
                        _ = silenced.changed() => std::future::pending().await,
                        _ = copy_bidirectional(&mut client, &mut server) => {}
                    }
                });
            }
        });
        proxy
    }

    /// Stops forwarding on the open connections. New connections work.
    pub(crate) fn black_hole(&self) {
        self.silence.send_replace(());
    }
}
