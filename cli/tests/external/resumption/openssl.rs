//! Requests through `openssl s_client`, which can present one ticket any number of times.

use std::io::Write;
use std::process::Stdio;

use support::{Server, program};
use tempfile::NamedTempFile;

/// A session ticket in a file.
pub(crate) struct Ticket {
    file: NamedTempFile,
    /// OpenSSL's output for the full handshake and its request.
    pub(crate) transcript: String,
}

/// The result of a request with a ticket and without a certificate.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(crate) is_resumed: bool,
    pub(crate) is_authenticated: bool,
}

impl Outcome {
    pub(crate) const RESUMED: Outcome = Outcome { is_resumed: true, is_authenticated: true };
    pub(crate) const DECLINED: Outcome = Outcome { is_resumed: false, is_authenticated: false };
}

impl Ticket {
    /// Makes a full handshake with the operator's certificate in the member's folder.
    pub(crate) fn of_operator(member: &Server) -> Ticket {
        let (cert, key) = (member.path("operator/admin.crt"), member.path("operator/admin.key"));
        Ticket::obtain(member, &["-cert", &cert, "-key", &key], None)
    }

    /// Makes a full handshake without a certificate, and a request with the token.
    pub(crate) fn of_token(member: &Server, token: &str) -> Ticket {
        Ticket::obtain(member, &[], Some(token))
    }

    fn obtain(member: &Server, args: &[&str], token: Option<&str>) -> Ticket {
        let file = NamedTempFile::new().unwrap();
        let args = [args, &["-sess_out", file.path().to_str().unwrap()]].concat();
        let transcript = get_metrics(member, &args, token);
        assert!(transcript.contains("HTTP/1.1 200"), "{transcript}");
        Ticket { file, transcript }
    }

    pub(crate) fn was_issued(&self) -> bool {
        self.file.path().metadata().unwrap().len() > 0
    }

    pub(crate) fn present(&self, member: &Server) -> Outcome {
        self.present_with(member, None)
    }

    pub(crate) fn present_with(&self, member: &Server, token: Option<&str>) -> Outcome {
        let output = get_metrics(member, &["-sess_in", self.file.path().to_str().unwrap()], token);
        let is_authenticated = output.contains("HTTP/1.1 200");
        assert!(is_authenticated || output.contains("HTTP/1.1 401"), "{output}");
        Outcome { is_resumed: output.contains("Reused, TLSv1.3"), is_authenticated }
    }
}

/// The member's count of resumed handshakes.
pub(crate) fn resumed_handshakes(member: &Server) -> u64 {
    let metrics = Ticket::of_operator(member).transcript;
    let series = "tenure_tls_handshakes_total{kind=\"resumed\"} ";
    metrics.lines().find_map(|line| line.strip_prefix(series)).unwrap().parse().unwrap()
}

/// Each member is called by a different server name.
fn get_metrics(member: &Server, args: &[&str], token: Option<&str>) -> String {
    let (address, name) = (format!("127.0.0.1:{}", member.port()), format!("m{}.example", member.port()));
    // Without line buffering, the response can appear in the middle of one of OpenSSL's own lines.
    let mut command = program("stdbuf");
    command.args(["-oL", "openssl"]);
    command.args(["s_client", "-ign_eof", "-connect", &address, "-servername", &name]).args(args);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let header = token.map_or(String::new(), |token| format!("Authorization: Bearer {}\r\n", token.trim()));
    let request = format!("GET /metrics HTTP/1.1\r\nHost: {name}\r\nConnection: close\r\n{header}\r\n");
    child.stdin.take().unwrap().write_all(request.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}
