//! No output has characters that control a terminal, or that reorder or hide text.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::process::Stdio;

use support::{PATIENCE, Server};

const VALUE: &str = "é\\\u{7f}\u{9b}\u{202e}\u{200b}\u{e0041}";
const IN_JSON: &str = r"é\\\u007f\u009b\u202e\u200b\udb40\udc41";

fn line_with_value(output: impl std::io::Read) -> String {
    BufReader::new(output).lines().map(Result::unwrap).find(|line| line.contains('é')).expect("the value")
}

#[test]
fn json_escapes_invisible_characters() {
    assert_eq!(serde_json::from_str::<String>(&format!("\"{IN_JSON}\"")).unwrap(), VALUE);
    let node = Server::start();
    node.done(&["claim", "a", "--ttl", "5m", "--value", VALUE]);
    for line in ["get a", "list", "watch --after 0"] {
        let mut command = node.command(&line.split(' ').collect::<Vec<_>>());
        let mut child = command.arg("--json").stdout(Stdio::piped()).spawn().unwrap();
        let json = line_with_value(child.stdout.take().unwrap());
        child.kill().unwrap();
        child.wait().unwrap();
        assert!(json.contains(IN_JSON), "{line}: {json:?}");
    }
    for path in ["/v1/leases/default/a", "/v1/watch?after=0"] {
        let mut stream = TcpStream::connect(&node.address).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        write!(stream, "GET {path} HTTP/1.1\r\nhost: localhost\r\n\r\n").unwrap();
        let json = line_with_value(stream);
        assert!(json.contains(IN_JSON), "{path}: {json:?}");
    }
}

#[test]
fn errors_and_messages_escape_invisible_characters() {
    let node = Server::start();
    let error = line_with_value(&node.tenure(&["get", VALUE, "--json"]).stdout[..]);
    assert!(error.replace('é', "").is_ascii(), "{error:?}");
    let folder = tempfile::tempdir().unwrap();
    let output = node.command(&["init", "é\u{9b}\u{202e}"]).current_dir(&folder).output().unwrap();
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success() && stderr.contains(r"é\u{9b}\u{202e}"), "{stderr:?}");
}
