//! Session resumption: reads the state token of a WebSocket handshake from `?recover=`, where
//! existing clients put it, or from the `Authorization` header, where it stays out of the logs of
//! proxies. Neither is ever logged here.

use actix_http::RequestHead;
use actix_http::header::AUTHORIZATION;

use super::authentication;
use session::ResumeRequest;

/// Header beside a token in `Authorization`: the number of the last message that the client has
/// handled.
const POSITION: &str = "starling-position";

/// Header beside a token in `Authorization`: the name that the client has given itself.
const INSTANCE: &str = "starling-instance";

/// Header beside a token in `Authorization`: the number of the client's connection attempt.
const ATTEMPT: &str = "starling-attempt";

/// The client's request to resume its session, if the handshake contains one.
pub(super) fn resume_request_of(request: &RequestHead) -> Option<ResumeRequest> {
    let text = |name: &str| request.headers().get(name).and_then(|value| value.to_str().ok());
    // The same header may contain credentials.
    let bearer = text(AUTHORIZATION.as_str())
        .and_then(authentication::bearer)
        .filter(|text| !authentication::is_credential(text));
    let token = bearer.or_else(|| recover(request.uri.query()?))?;
    let position = text(POSITION).and_then(|number| number.parse().ok());
    let instance = text(INSTANCE).map(|name| name.chars().take(64).collect());
    let attempt = text(ATTEMPT).and_then(|number| number.parse().ok()).unwrap_or_default();
    Some(ResumeRequest { token, position, instance, attempt, ..ResumeRequest::default() })
}

/// The value of `recover` in a query. It is not URL-decoded: a valid token has no characters that
/// need escaping, and anything else fails verification.
fn recover(query: &str) -> Option<String> {
    let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    // The last one counts, because clients append it.
    pairs.rfind(|(name, token)| *name == "recover" && !token.is_empty()).map(|(_, token)| token.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_recover_of_a_query_counts() {
        assert_eq!(recover("a=b&recover=x.y.z&c=d").as_deref(), Some("x.y.z"));
        assert_eq!(recover("recover=old&recover=new").as_deref(), Some("new"));
        for none in ["", "recover", "recover=", "recovery=x", "x=recover"] {
            assert_eq!(recover(none), None, "{none}");
        }
    }
}
