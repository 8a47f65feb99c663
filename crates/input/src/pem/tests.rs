//! Tests with damaged PEM files, and with files altered by secret stores or Windows.

use proptest::prelude::*;

use super::*;

/// The example of RFC 8410.
const BASE64: &str = "MC4CAQAwBQYDK2VwBCIEINTuctv5E1hK1bbY8fdp+K06/nwoy/HU++CXqI9EdVhC";

/// The example key, with `line_break` between its lines.
fn key(line_break: &str) -> String {
    let (one, two) = BASE64.split_at(32);
    ["-----BEGIN PRIVATE KEY-----", one, two, "-----END PRIVATE KEY-----", ""].join(line_break)
}

fn certificate(base64: &str) -> String {
    format!("-----BEGIN CERTIFICATE-----\n{base64}\n-----END CERTIFICATE-----\n")
}

#[test]
fn line_breaks_may_be_lost_replaced_or_escaped() {
    let expected = private_key(key("\n").as_bytes()).unwrap();
    assert_eq!(expected.secret_der().len(), 48);
    for line_break in ["", " ", "\r\n", "\r", "\n\n", "\n    ", "\\n", "\\r\\n", "\\\\n", "\\\n"] {
        assert_eq!(private_key(key(line_break).as_bytes()), Ok(expected.clone_key()), "{line_break:?}");
    }
    for around in [
        format!("\u{feff}{}", key("\r\n")),
        format!("\"{}\"", key("\\n")),
        format!("Bag Attributes\n{}", key("\n")),
    ] {
        assert_eq!(private_key(around.as_bytes()), Ok(expected.clone_key()), "{around}");
    }
    let latin1 = [b"friendlyName: M\xfcller\n", key("\n").as_bytes()].concat();
    assert_eq!(private_key(&latin1), Ok(expected));
}

#[test]
fn a_file_may_hold_several_certificates_and_a_key() {
    let file = [certificate("AAAA"), key("\n"), certificate("BBBB")].concat().replace('\n', "");
    let found = certificates(file.as_bytes()).unwrap();
    assert_eq!(found.iter().map(|it| it.as_ref()).collect::<Vec<_>>(), [[0, 0, 0], [4, 16, 65]]);
    assert!(private_key(file.as_bytes()).is_ok());
    let texts = certificate_texts(file.as_bytes()).unwrap();
    assert_eq!(texts, [certificate("AAAA"), certificate("BBBB")], "each certificate is normalized");
}

#[test]
fn each_fault_is_named() {
    let utf16: Vec<u8> = key("\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let locked = key("\n").replace("PRIVATE", "ENCRYPTED PRIVATE");
    let old = key("\n").replace("KEY-----\nM", "KEY-----\nProc-Type: 4,ENCRYPTED\n\nM");
    let cut = key("\n").replace("-----END PRIVATE KEY-----", "");
    let damaged = key("\n").replace("MC4C", "MC4?");
    let cases: [(&[u8], InvalidPem); 11] = [
        (b"", InvalidPem::Empty),
        (b"\xef\xbb\xbf\r\n", InvalidPem::Empty),
        (&utf16, InvalidPem::Utf16),
        (b"\x30\x82\x01\x02\x02\x01", InvalidPem::Binary),
        (b"LS0tLS1CRUdJTiBQUklWQVRFIEtFWS0tLS0t", InvalidPem::DoubleEncoded),
        (BASE64.as_bytes(), InvalidPem::NoKey),
        (locked.as_bytes(), InvalidPem::Locked),
        (old.as_bytes(), InvalidPem::Locked),
        (cut.as_bytes(), InvalidPem::Truncated),
        (damaged.as_bytes(), InvalidPem::Damaged),
        (b"-----BEGIN OPENSSH PRIVATE KEY-----\nAAAA\n-----END OPENSSH PRIVATE KEY-----", InvalidPem::NoKey),
    ];
    for (bytes, fault) in cases {
        assert_eq!(private_key(bytes), Err(fault), "{}", String::from_utf8_lossy(bytes));
    }
    assert_eq!(certificates(key("\n").as_bytes()), Err(InvalidPem::NoCertificate));
    assert_eq!(certificates(certificate("AA*A").as_bytes()), Err(InvalidPem::Damaged));
    let two_begins = certificate("AAAA").replace("AAAA", "-----BEGIN CERTIFICATE-----");
    assert_eq!(certificates(two_begins.as_bytes()), Err(InvalidPem::Truncated));
}

proptest! {
    #[test]
    fn mutated_file_never_panics(at in 0..130_usize, with in "\\PC{0,3}|-{1,6}|\n") {
        let mut text = key("\n");
        let at = at.min(text.len());
        text.replace_range(at..(at + with.len()).min(text.len()), &with);
        let _ = (private_key(text.as_bytes()), certificates(text.as_bytes()));
    }
}
