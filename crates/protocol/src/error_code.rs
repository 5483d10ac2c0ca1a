//! The public error codes. `protocol-spec/errors.json` is the same table for people and other
//! languages; a test keeps them equal.

/// Who can fix an error.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    /// The caller.
    Caller,
    /// This server or its application.
    Server,
    /// Another peer.
    Peer,
}

impl Fault {
    /// The word in the table.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Caller => "caller",
            Self::Server => "server",
            Self::Peer => "peer",
        }
    }
}

macro_rules! error_codes {
    ($( $variant:ident $name:literal $fault:ident retry $retry:literal http $status:literal $text:literal )*) => {
        /// An error code of the public table.
        #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
        pub enum ErrorCode {
            $(
                #[doc = $text]
                $variant,
            )*
        }

        impl ErrorCode {
            /// All codes, in the order of the table.
            pub const ALL: &'static [Self] = &[$( Self::$variant, )*];

            /// Returns the error with this code on the wire, unless the code is one of an
            /// application.
            pub fn named(code: &str) -> Option<Self> {
                match code { $( $name => Some(Self::$variant), )* _ => None }
            }

            /// The code on the wire.
            pub fn as_str(self) -> &'static str {
                match self { $( Self::$variant => $name, )* }
            }

            /// Returns who can fix the error.
            pub fn fault(self) -> Fault {
                match self { $( Self::$variant => Fault::$fault, )* }
            }

            /// Whether the same request may succeed later.
            pub fn retryable(self) -> bool {
                match self { $( Self::$variant => $retry, )* }
            }

            /// Returns the HTTP status of the error.
            pub fn http_status(self) -> u16 {
                match self { $( Self::$variant => $status, )* }
            }

            /// Returns the default message of the error.
            pub fn text(self) -> &'static str {
                match self { $( Self::$variant => $text, )* }
            }
        }
    };
}

error_codes! {
    ProtocolViolation "PROTOCOL_VIOLATION" Caller retry false http 400 "Message processing failed"
    MethodNotFound "METHOD_NOT_FOUND" Caller retry false http 404 "The method does not exist"
    ValidationError "VALIDATION_ERROR" Caller retry false http 400 "Invalid method payload"
    MethodError "METHOD_ERROR" Server retry false http 500 "Method execution failed"
    RequestTimeout "REQUEST_TIMEOUT" Server retry true http 504 "Method execution timed out"
    RequestCancelled "REQUEST_CANCELLED" Caller retry false http 499 "The request was cancelled"
    RequestLimitExceeded "REQUEST_LIMIT_EXCEEDED" Caller retry true http 429 "Too many requests are in flight on this connection"
    RateLimitExceeded "RATE_LIMIT_EXCEEDED" Caller retry true http 429 "Rate limit exceeded; try again later"
    MethodBusy "METHOD_BUSY" Server retry true http 503 "The method is at its concurrency limit or unavailable; try again later"
    ResponseTooLarge "RESPONSE_TOO_LARGE" Server retry false http 500 "The response exceeds the maximum message size"
    InternalError "INTERNAL_ERROR" Server retry false http 500 "Internal error"
    ServerDraining "SERVER_DRAINING" Server retry true http 503 "The server is shutting down; reconnect"
    PermissionDenied "PERMISSION_DENIED" Caller retry false http 403 "Permission denied"
    Unauthenticated "UNAUTHENTICATED" Caller retry false http 401 "Authentication required"
    InvalidCredentials "INVALID_CREDENTIALS" Caller retry false http 401 "The name or the password is wrong"
    NameTaken "NAME_TAKEN" Caller retry false http 400 "The name is taken"
    NotFound "NOT_FOUND" Caller retry false http 404 "Not found"
    Conflict "CONFLICT" Caller retry false http 409 "The request conflicts with the current state"
    TopicNotHandled "TOPIC_NOT_HANDLED" Caller retry false http 404 "No handler is registered for this topic"
    ProxyForbidden "PROXY_FORBIDDEN" Caller retry false http 403 "Proxy is disabled by the server"
    ProxyError "PROXY_ERROR" Peer retry true http 502 "The other peer could not be reached"
    ProxyTimeout "PROXY_TIMEOUT" Peer retry true http 504 "The other peer did not answer in time"
    StoreUnavailable "STORE_UNAVAILABLE" Server retry true http 503 "The store is not accepting writes"
    DiskFull "DISK_FULL" Server retry true http 507 "The disk is full"
    QuotaExceeded "QUOTA_EXCEEDED" Server retry false http 507 "The storage quota is exceeded"
    ClusterOff "CLUSTER_OFF" Server retry false http 503 "This server is not part of a cluster"
    PositionLost "POSITION_LOST" Caller retry false http 410 "The position is no longer in the history"
    UniverseNotFound "UNIVERSE_NOT_FOUND" Caller retry false http 404 "There is no such universe or file"
    SnapshotNotFound "SNAPSHOT_NOT_FOUND" Caller retry false http 404 "There is no such snapshot, commit or tag"
    MergeConflict "MERGE_CONFLICT" Caller retry false http 409 "Merge conflict: both sides have changed the same value"
    ValueTooLarge "VALUE_TOO_LARGE" Caller retry false http 413 "A value exceeds its size limit"
    UniverseLimitExceeded "UNIVERSE_LIMIT_EXCEEDED" Caller retry true http 429 "The maximum number of universes is reached"
    LeaseLost "LEASE_LOST" Caller retry false http 409 "The lease of the job has expired or belongs to another worker"
    QueueFull "QUEUE_FULL" Caller retry true http 429 "The job queue is full"
    RequestInterrupted "REQUEST_INTERRUPTED" Server retry false http 409 "The request was interrupted; its result is unknown"
    StateSaveFailed "STATE_SAVE_FAILED" Server retry true http 500 "The state of the session could not be saved"
    StateTooLarge "STATE_TOO_LARGE" Server retry false http 413 "The state of the session does not fit into a token"
    ConnectionLost "CONNECTION_LOST" Peer retry true http 503 "The connection ended before the answer"
}

impl ErrorCode {
    /// Whether the error means that a configured method is temporarily unavailable. That includes
    /// `METHOD_NOT_FOUND`, because the client that provides the method may be restarting.
    pub fn is_unavailable(self) -> bool {
        let is_temporary = self.retryable() && self.fault() != Fault::Caller;
        is_temporary || matches!(self, Self::RequestInterrupted | Self::MethodNotFound)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn the_public_table_says_the_same() {
        let table: Value = serde_json::from_str(include_str!("../../../protocol-spec/errors.json")).unwrap();
        let rows = table["errors"].as_array().unwrap();
        let names: Vec<_> = rows.iter().map(|row| row["code"].as_str().unwrap()).collect();
        let ours: Vec<_> = ErrorCode::ALL.iter().map(|code| code.as_str()).collect();
        assert_eq!(names, ours);
        for (row, code) in rows.iter().zip(ErrorCode::ALL) {
            assert_eq!(row["fault"], code.fault().as_str(), "{code:?}");
            assert_eq!(row["retryable"], code.retryable(), "{code:?}");
            assert_eq!(row["http"], code.http_status(), "{code:?}");
            assert_eq!(row["text"], code.text(), "{code:?}");
            assert!(row["details"].is_string() && row["since"].is_string(), "{code:?}");
        }
    }

    #[test]
    fn names_are_upper_snake_and_short() {
        for code in ErrorCode::ALL {
            let name = code.as_str();
            assert!(name.len() <= 63 && name.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_'));
        }
    }
}
