//! Authenticates requests: by an API key, by an access token, or by the application's own hook.

use identity::{AccountError, AuthenticationError, Authenticator, Principal, TokenError, is_access_token};
use session::{Handshake, ServerState};

/// The preferred header for API keys: it can hold nothing else.
const API_KEY: &str = "x-api-key";

/// The members of a query with an API key or an access token, for clients that can send no headers,
/// as browsers do on sockets. Queries are not logged.
const API_KEY_QUERY: &str = "api_key";
const TOKEN_QUERY: &str = "token";

/// The prefix of API keys.
const KEY_PREFIX: &str = "hk_";

/// Whether a bearer token is a credential. Otherwise it is a state token, or one of the
/// application.
pub(super) fn is_credential(text: &str) -> bool {
    text.starts_with(KEY_PREFIX) || is_access_token(text)
}

/// Whether a member of a query is a credential, and no parameter. Applications may have tokens of
/// their own there.
pub(super) fn is_credential_member(name: &str, text: &str) -> bool {
    name == API_KEY_QUERY || (name == TOKEN_QUERY && is_credential(text))
}

/// The token of `Bearer <token>`.
pub(super) fn bearer(value: &str) -> Option<String> {
    let (scheme, token) = value.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim().to_owned())
}

/// Authenticates by what [`is_credential`] says is one.
fn authenticate(accounts: &dyn Authenticator, credential: &str) -> Result<Principal, AccountError> {
    match credential.starts_with(KEY_PREFIX) {
        true => accounts.authenticate_api_key(credential),
        false => accounts.authenticate_token(credential),
    }
}

/// Authenticates a request by its query and headers. A header that is not text counts as empty.
/// `strict` is for HTTP, where `Authorization` can only hold credentials.
///
/// # Errors
/// If the credentials are invalid. A request without any is anonymous.
pub(super) fn principal(
    shared: &ServerState,
    query: &str,
    header: &dyn Fn(&str) -> Option<String>,
    strict: bool,
) -> Result<Principal, AccountError> {
    let applied = || shared.hooks.principal_of(&Handshake::new(query, header));
    let Some(accounts) = &shared.accounts else { return Ok(applied()) };
    let in_query = |wanted: &str| {
        let mut members = form_urlencoded::parse(query.as_bytes());
        members.find(|(name, _)| name == wanted).map(|(_, text)| text.into_owned())
    };
    if let Some(key) = header(API_KEY).or_else(|| in_query(API_KEY_QUERY)) {
        return accounts.authenticate_api_key(&key);
    }
    if let Some(token) = in_query(TOKEN_QUERY).filter(|text| is_credential_member(TOKEN_QUERY, text)) {
        return authenticate(&**accounts, &token);
    }
    let shown = header("authorization");
    let text = shown.as_deref().and_then(bearer);
    if let Some(text) = text.as_deref().filter(|text| is_credential(text)) {
        return authenticate(&**accounts, text);
    }
    let known = applied();
    if known.name().is_some() {
        return Ok(known);
    }
    // Unrecognized credentials must not be treated like none.
    match (shown, text) {
        (Some(_), None) if strict => Err(AuthenticationError::Header.into()),
        (Some(_), Some(_)) if strict => Err(AuthenticationError::Token(TokenError::Invalid).into()),
        _ => Ok(if known == Principal::anonymous() { accounts.anonymous() } else { known }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bearers_bring_tokens() {
        let of = bearer;
        assert_eq!(of("Bearer a.b.c").as_deref(), Some("a.b.c"));
        assert_eq!(of("bearer  a.b.c").as_deref(), Some("a.b.c"));
        assert_eq!(of("Basic abc"), None);
        assert_eq!(of("Bearer"), None);
    }
}
