//! WebSocket close codes.

/// The close codes that this server sends. `protocol-spec/close-codes.json` is the public table.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum CloseCode {
    /// Either side has finished.
    Normal,
    /// A violation of the WebSocket framing.
    ProtocolError,
    /// Text that is not UTF-8.
    InvalidUtf8,
    /// A policy of this server was violated.
    Policy,
    /// A message exceeds the size limit.
    TooBig,
    /// An internal error of the server.
    Internal,
    /// The server shuts down or restarts.
    Restart,
    /// The server is overloaded: its connections hold too much memory.
    TryAgainLater,
    /// The peer is a slow consumer: it reads more slowly than the server writes.
    SlowConsumer,
    /// The peer did not answer a ping (heartbeat) in time.
    PingTimeout,
    /// The connection was idle for too long, or its announced `starling:resume` did not arrive.
    IdleTimeout,
    /// Another connection has resumed the session.
    TakenOver,
    /// The access token has expired and was not renewed, or the signing keys were revoked.
    CredentialsExpired,
    /// The credentials of the peer were revoked.
    CredentialsRevoked,
}

impl CloseCode {
    /// All close codes.
    pub const ALL: [Self; 14] = [
        Self::Normal,
        Self::ProtocolError,
        Self::InvalidUtf8,
        Self::Policy,
        Self::TooBig,
        Self::Internal,
        Self::Restart,
        Self::TryAgainLater,
        Self::SlowConsumer,
        Self::PingTimeout,
        Self::IdleTimeout,
        Self::TakenOver,
        Self::CredentialsExpired,
        Self::CredentialsRevoked,
    ];

    /// Returns the number on the wire.
    pub fn code(self) -> u16 {
        match self {
            Self::Normal => 1000,
            Self::ProtocolError => 1002,
            Self::InvalidUtf8 => 1007,
            Self::Policy => 1008,
            Self::TooBig => 1009,
            Self::Internal => 1011,
            Self::Restart => 1012,
            Self::TryAgainLater => 1013,
            Self::SlowConsumer => 4008,
            Self::PingTimeout => 4009,
            Self::IdleTimeout => 4010,
            Self::TakenOver => 4011,
            Self::CredentialsExpired => 4012,
            Self::CredentialsRevoked => 4013,
        }
    }

    /// Returns the name in the public table.
    pub fn name(self) -> &'static str {
        match self {
            Self::Normal => "NORMAL",
            Self::ProtocolError => "PROTOCOL_ERROR",
            Self::InvalidUtf8 => "INVALID_UTF8",
            Self::Policy => "POLICY",
            Self::TooBig => "TOO_BIG",
            Self::Internal => "INTERNAL",
            Self::Restart => "RESTART",
            Self::TryAgainLater => "TRY_AGAIN_LATER",
            Self::SlowConsumer => "SLOW_CONSUMER",
            Self::PingTimeout => "PING_TIMEOUT",
            Self::IdleTimeout => "IDLE_TIMEOUT",
            Self::TakenOver => "TAKEN_OVER",
            Self::CredentialsExpired => "CREDENTIALS_EXPIRED",
            Self::CredentialsRevoked => "CREDENTIALS_REVOKED",
        }
    }

    /// Whether a client should reconnect automatically.
    pub fn reconnect(self) -> bool {
        matches!(
            self,
            Self::Internal
                | Self::Restart
                | Self::TryAgainLater
                | Self::SlowConsumer
                | Self::PingTimeout
                | Self::IdleTimeout
                | Self::CredentialsExpired
        )
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn the_public_table_says_the_same() {
        let table: Value =
            serde_json::from_str(include_str!("../../../protocol-spec/close-codes.json")).unwrap();
        let rows = table["codes"].as_array().unwrap();
        assert_eq!(rows.len(), CloseCode::ALL.len());
        for (row, code) in rows.iter().zip(CloseCode::ALL) {
            assert_eq!(row["code"], code.code());
            assert_eq!(row["name"], code.name());
            assert_eq!(row["reconnect"], code.reconnect(), "{}", code.name());
        }
    }
}
