//! A client of etcd's JSON gateway. It speaks HTTP/1.0, so that streams arrive without chunks.

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};

use serde_json::{Value, json};
use server::Server;

use crate::{Answer, connect, http, until};

/// An etcd port, and the token to send to it.
#[derive(Clone)]
pub struct Gateway {
    pub address: SocketAddr,
    pub token: Option<String>,
}

/// The lines of a stream.
pub struct Stream(BufReader<TcpStream>);

pub fn base64(text: &str) -> String {
    data_encoding::BASE64.encode(text.as_bytes())
}

/// The gRPC status code of a response.
pub fn code(answer: &Answer) -> u64 {
    if answer.status == 200 { 0 } else { answer.json()["code"].as_u64().unwrap() }
}

impl Gateway {
    /// Waits until the server's etcd port reports that it is healthy.
    pub fn of(server: &Server) -> Gateway {
        Gateway::at(server.etcd_address().unwrap())
    }

    /// Like [`Gateway::of`], for a server in another process.
    pub fn at(address: SocketAddr) -> Gateway {
        until("it is healthy", || http(address, "GET /health HTTP/1.0\r\n\r\n").status == 200);
        Gateway { address, token: None }
    }

    pub fn with_token(&self, token: &str) -> Gateway {
        Gateway { address: self.address, token: Some(token.to_owned()) }
    }

    /// Logs in with a token, and states the keyspace.
    pub fn logged_in(&self, keyspace: &str, token: &str) -> Gateway {
        let login = json!({"name": format!("keyspace={keyspace}"), "password": token});
        self.with_token(self.done("auth/authenticate", &login)["token"].as_str().unwrap())
    }

    fn request(&self, path: &str, body: &Value) -> String {
        let token = self.token.as_ref().map_or(String::new(), |token| format!("authorization: {token}\r\n"));
        let (host, length) = (self.address, body.to_string().len());
        format!("POST /v3/{path} HTTP/1.0\r\nhost: {host}\r\n{token}content-length: {length}\r\n\r\n{body}")
    }

    pub fn call(&self, path: &str, body: &Value) -> Answer {
        http(self.address, &self.request(path, body))
    }

    /// Like [`Gateway::call`], for a call that must succeed.
    pub fn done(&self, path: &str, body: &Value) -> Value {
        let answer = self.call(path, body);
        assert_eq!(answer.status, 200, "{path}: {answer:?}");
        answer.json()
    }

    /// Writes a key. Lease 0 means none.
    pub fn put(&self, key: &str, value: &str, lease: i64) -> Answer {
        self.call("kv/put", &json!({"key": base64(key), "value": base64(value), "lease": lease}))
    }

    pub fn range(&self, key: &str) -> Answer {
        self.call("kv/range", &json!({"key": base64(key)}))
    }

    pub fn value(&self, key: &str) -> Option<String> {
        let found = self.done("kv/range", &json!({"key": base64(key)}));
        let bytes = data_encoding::BASE64.decode(found["kvs"][0]["value"].as_str()?.as_bytes());
        Some(String::from_utf8(bytes.unwrap()).unwrap())
    }

    /// Requests a lease of ten minutes.
    pub fn grant(&self, id: i64) -> Answer {
        self.call("lease/grant", &json!({"ID": id, "TTL": 600}))
    }

    /// Sends one keep-alive, and returns whether the lease was extended.
    pub fn keep_alive(&self, id: i64) -> bool {
        let result = &self.done("lease/keepalive", &json!({"ID": id}))["result"];
        assert_eq!(result["ID"], id.to_string(), "{result}");
        result["TTL"].as_str().is_some_and(|ttl| ttl.parse::<i64>().unwrap() > 0)
    }

    /// Returns once the watch is created.
    pub fn watch(&self, key: &str) -> Stream {
        let mut socket = connect(self.address);
        let request = self.request("watch", &json!({"create_request": {"key": base64(key)}}));
        socket.write_all(request.as_bytes()).unwrap();
        let mut reader = BufReader::new(socket);
        (&mut reader).lines().map(Result::unwrap).find(String::is_empty).unwrap();
        let mut stream = Stream(reader);
        let first = stream.next().unwrap();
        assert_eq!(first["result"]["created"], true, "{first}");
        stream
    }
}

impl Stream {
    /// The next message, or `None` at the end.
    pub fn next(&mut self) -> Option<Value> {
        (&mut self.0).lines().next().map(|line| serde_json::from_str(&line.unwrap()).unwrap())
    }

    /// Expects an error and then the end. Returns the error's gRPC status code.
    pub fn end(mut self) -> u64 {
        let last = self.next().unwrap();
        assert_eq!(self.next(), None);
        last["error"]["grpc_code"].as_u64().unwrap_or_else(|| panic!("{last}"))
    }
}
