//! Basic types that all crates share: time, ids, sizes, durations, random numbers, rate limits.
//!
//! Nothing here knows what Helios is, and nothing performs input or output.

mod blocking_pool;
mod bounded_table;
mod bulkhead;
mod cidr;
mod clock;
mod duration_option;
mod happy_eyeballs;
mod header_list;
mod ids;
mod json_limits;
mod json_text;
mod live;
mod network;
mod origin;
mod parsed_size;
mod random;
mod secret;
mod size;
mod terminal;
mod time_slice;
mod timer_wheel;
mod token_bucket;

pub use blocking_pool::BlockingPool;
pub use bounded_table::BoundedTable;
pub use bulkhead::{Bulkhead, BulkheadPermit};
pub use cidr::Cidr;
pub use clock::{CLOCK_CORRECTION_MS, CLOCK_SKEW_MAX_MS, Clock};
pub use duration_option::{DurationOption, format_ms};
pub use happy_eyeballs::race_attempts;
pub use header_list::{forwarded_address, list_elements};
pub use ids::{ConnectionId, StarlingId, UserId};
pub use json_limits::{JSON_DEPTH_MAX, RESERVED_JSON_KEYS, is_json_too_deep};
pub use json_text::{escaped_len, json_string_len, unescaped_len};
pub use live::Live;
pub use network::network;
pub use origin::{AllowedOrigins, Origin, SAME_ORIGIN, split_port};
pub use parsed_size::{PARSED_BYTES_MAX, exceeds_when_parsed, parsed_size};
pub use random::Random;
pub use secret::Secret;
pub use size::ByteSize;
pub use terminal::{escape_for_terminal, replaced_line, shows_progress};
pub use time_slice::{TimeSlice, wake_after_others};
pub use timer_wheel::TimerWheel;
pub use token_bucket::{BucketLevel, TokenBucket};
