//! A TCP relay whose connections can fall silent without closing.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

/// Given all bytes that one side has sent, returns how many of them may pass.
type Limit = fn(&[u8]) -> usize;

/// A relay to a port on loopback. It runs until the process ends.
pub struct Relay {
    pub address: SocketAddr,
    connections: Arc<Mutex<Vec<Arc<Connection>>>>,
}

struct Connection {
    client: TcpStream,
    server: TcpStream,
    is_silent: AtomicBool,
}

impl Relay {
    pub fn start(port: u16) -> Relay {
        Relay::start_with(port, <[u8]>::len)
    }

    /// Starts a relay that drops the bytes of each connection's responses beyond `limit`.
    pub fn start_with(port: u16, limit: Limit) -> Relay {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let relay = Relay { address: listener.local_addr().unwrap(), connections: Arc::default() };
        let connections = Arc::clone(&relay.connections);
        thread::spawn(move || {
            while let Ok((client, _)) = listener.accept() {
                let Ok(server) = TcpStream::connect(("127.0.0.1", port)) else { continue };
                let up = Arc::new(Connection { client, server, is_silent: AtomicBool::new(false) });
                let down = Arc::clone(&up);
                connections.lock().unwrap().push(Arc::clone(&up));
                thread::spawn(move || up.forward(&up.client, &up.server, <[u8]>::len));
                thread::spawn(move || down.forward(&down.server, &down.client, limit));
            }
        });
        relay
    }

    /// Stops forwarding on the open connections. New connections work.
    pub fn black_hole(&self) {
        for connection in self.connections.lock().unwrap().iter() {
            connection.is_silent.store(true, Ordering::SeqCst);
        }
    }
}

impl Connection {
    fn forward(&self, mut from: &TcpStream, mut to: &TcpStream, limit: Limit) {
        let mut buffer = [0; 16_384];
        let mut received = Vec::new();
        let mut sent = 0;
        loop {
            let read = from.read(&mut buffer).unwrap_or(0);
            if self.is_silent.load(Ordering::SeqCst) {
                return;
            }
            received.extend_from_slice(&buffer[..read]);
            let end = limit(&received).clamp(sent, received.len());
            if read == 0 || to.write_all(&received[sent..end]).is_err() {
                let _ = to.shutdown(Shutdown::Write);
                return;
            }
            sent = end;
        }
    }
}
