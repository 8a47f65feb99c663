//! Parses `etcd.client_urls`: the URLs that etcd's member list reports.

use axum::http::Uri;

use super::value::RawValue;

const FORM: &str = "one string with a comma-separated list of URLs, each http://HOST:PORT or \
     https://HOST:PORT, such as \"https://a.example:2379,https://b.example:2379\"";

/// Parses a list of URLs.
pub(super) fn urls(raw: &RawValue) -> Result<Vec<String>, String> {
    let words = raw.words().ok_or_else(|| FORM.to_owned())?;
    let url = |word: &str| if is_url(word) { Ok(word.to_owned()) } else { Err(FORM.to_owned()) };
    words.split(',').map(str::trim).map(url).collect()
}

fn is_url(text: &str) -> bool {
    let Some(("http" | "https", address)) = text.split_once("://") else { return false };
    // The member list is public, so a URL must not carry a password.
    !address.contains(['/', '?', '#', '@'])
        && text.parse::<Uri>().is_ok_and(|uri| uri.host() != Some("") && uri.port_u16() > Some(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_url_needs_a_scheme_a_host_and_a_port() {
        let read = |words: &str| urls(&RawValue::Word(words.to_owned()));
        assert_eq!(read("http://a:1, https://[::1]:2").unwrap(), ["http://a:1", "https://[::1]:2"]);
        let wrong = ["", "a:1", "ftp://a:1", "http://a", "http://:1", "http://a:0", "http://a:65536"];
        for words in wrong.into_iter().chain(["http://a:1,", "http://a:1/v3", "http://u:p@a:1"]) {
            assert_eq!(read(words), Err(FORM.to_owned()), "{words:?}");
        }
    }
}
