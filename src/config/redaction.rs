//! The redaction of secrets that stand in URLs.

use serde_json::Value as Json;

/// Replaces the user information and the query of each HTTP URL by "***".
pub(super) fn redact_urls(value: &mut Json) {
    match value {
        Json::String(url) if url.starts_with("http://") || url.starts_with("https://") => {
            if let Some(query) = url.find('?') {
                url.replace_range(query + 1.., "***");
            }
            let host = url.find("//").map_or(0, |at| at + 2);
            if let Some(end) = url[host..].split('/').next().and_then(|authority| authority.rfind('@')) {
                url.replace_range(host..host + end, "***");
            }
        }
        Json::Array(items) => items.iter_mut().for_each(redact_urls),
        Json::Object(fields) => fields.values_mut().for_each(redact_urls),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use crate::config::Config;

    #[test]
    fn urls_are_shown_without_their_passwords_and_queries() {
        let mut config = Config::default();
        config.hooks.url = "http://app/@hooks?token=secret".to_owned();
        config.research.model.url = "https://bob:secret@model:8443/v1".to_owned();
        let shown = config.redacted();
        assert_eq!(shown["hooks"]["url"], "http://app/@hooks?***");
        assert_eq!(shown["research"]["model"]["url"], "https://***@model:8443/v1");
    }

    #[test]
    fn a_password_that_hooks_would_not_send_is_refused() {
        let mut config = Config::default();
        config.hooks.url = "http://bob:secret@app/hooks".to_owned();
        assert!(config.problems().iter().any(|(key, text)| key == "hooks.url" && !text.contains("bob")));
    }
}
