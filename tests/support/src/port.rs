//! Free ports that no other test can take.

use std::net::SocketAddr;

use socket2::{Domain, Socket, Type};

/// A port that is bound but refuses connections. A server can listen on it with SO_REUSEADDR.
pub struct Port {
    pub address: SocketAddr,
    _socket: Socket,
}

impl Port {
    pub fn reserve() -> Port {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        socket.set_reuse_address(true).unwrap();
        socket.bind(&SocketAddr::from(([127, 0, 0, 1], 0)).into()).unwrap();
        Port { address: socket.local_addr().unwrap().as_socket().unwrap(), _socket: socket }
    }

    /// Reserves the peer ports of three voters. Also returns them in the form of `--voters`.
    pub fn of_voters() -> ([Port; 3], String) {
        let ports = [(); 3].map(|()| Port::reserve());
        let voters = format!("1={},2={},3={}", ports[0].address, ports[1].address, ports[2].address);
        (ports, voters)
    }
}
