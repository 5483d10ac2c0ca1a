//! The key of a rate limit bucket: the client that it counts.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use base::{UserId, network};
use identity::Principal;

/// The key of a rate limit bucket.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum RateLimitKey {
    /// An account.
    User(UserId),
    /// An account at an IP address.
    UserAt(UserId, IpAddr),
    /// A caller with a name that the application has assigned.
    Name(Box<str>),
    /// An IP address; for IPv6, its /64 network.
    Address(IpAddr),
    /// An IP address that logs in, registers or refreshes a token.
    Entering(IpAddr),
    /// All callers together.
    Everybody,
}

impl RateLimitKey {
    /// Returns the key of a caller: its account, else its name, else its address.
    pub fn of(principal: &Principal, address: Option<IpAddr>) -> Self {
        match (principal.user(), principal.name()) {
            (Some(user), _) => Self::User(user),
            (None, Some(name)) => Self::Name(name.into()),
            (None, None) => Self::at(address),
        }
    }

    /// Returns the key of an address. Unknown addresses share one.
    pub fn at(address: Option<IpAddr>) -> Self {
        Self::Address(network(address.unwrap_or(IpAddr::from([0, 0, 0, 0]))))
    }

    /// Returns the key of an address that logs in, registers or refreshes a token.
    pub fn entering(address: Option<IpAddr>) -> Self {
        Self::Entering(network(address.unwrap_or(IpAddr::from([0, 0, 0, 0]))))
    }
}

impl RateLimitKey {
    /// Returns a number that distributes keys over shards. A client that chooses its name can
    /// choose the shard, but gains nothing by it.
    pub(super) fn spread(&self) -> usize {
        match self {
            Self::User(user) | Self::UserAt(user, _) => user.last_byte().into(),
            Self::Name(name) => {
                name.bytes().fold(0, |sum: u8, byte| sum.wrapping_mul(31).wrapping_add(byte)).into()
            }
            Self::Address(IpAddr::V4(address)) | Self::Entering(IpAddr::V4(address)) => {
                address.octets()[3].into()
            }
            Self::Address(IpAddr::V6(address)) | Self::Entering(IpAddr::V6(address)) => {
                address.octets()[7].into()
            }
            Self::Everybody => 0,
        }
    }
}

impl fmt::Display for RateLimitKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::User(user) => write!(f, "user:{user}"),
            Self::UserAt(user, address) => write!(f, "user:{user}@{address}"),
            Self::Name(name) => write!(f, "name:{name}"),
            Self::Address(address) => write!(f, "address:{address}"),
            Self::Entering(address) => write!(f, "entering:{address}"),
            Self::Everybody => f.write_str("all"),
        }
    }
}

/// The text is not a valid key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("a client is user:ID, user:ID@ADDRESS, name:NAME, address:ADDRESS or all")]
pub struct InvalidRateLimitKey;

impl FromStr for RateLimitKey {
    type Err = InvalidRateLimitKey;

    fn from_str(text: &str) -> Result<Self, InvalidRateLimitKey> {
        match text.split_once(':') {
            Some(("user", id)) => match id.split_once('@') {
                None => id.parse().map(Self::User).map_err(|_| InvalidRateLimitKey),
                Some((id, address)) => match (id.parse(), address.parse()) {
                    (Ok(user), Ok(address)) => Ok(Self::UserAt(user, network(address))),
                    _ => Err(InvalidRateLimitKey),
                },
            },
            Some(("name", name)) => Ok(Self::Name(name.into())),
            Some(("address", address)) => {
                address.parse().map(|address| Self::at(Some(address))).map_err(|_| InvalidRateLimitKey)
            }
            Some(("entering", address)) => {
                address.parse().map(|address| Self::entering(Some(address))).map_err(|_| InvalidRateLimitKey)
            }
            None if text == "all" => Ok(Self::Everybody),
            _ => Err(InvalidRateLimitKey),
        }
    }
}
