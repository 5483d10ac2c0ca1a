//! Reads the record of a job up to its result. That may be a megabyte, and one request can make the
//! writer of the store look at thousands of jobs.

use std::fmt;

use serde::de::value::{MapAccessDeserializer, StrDeserializer};
use serde::de::{DeserializeSeed, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::ids::JobId;
use super::job::Job;
use super::keys;
use super::step::read;
use store::View;

/// Reads a job whose result may be missing, so it must not be written back if it is done. A record
/// with another order of members is read whole.
pub(super) fn read_without_result(view: &View, id: JobId) -> Option<Job> {
    parse(view.value(keys::job(id).as_bytes())?.as_bytes()).or_else(|| read(view, id))
}

fn parse(record: &[u8]) -> Option<Job> {
    let mut job = None;
    // It fails after the visit if the rest of the record is unread.
    _ = serde_json::Deserializer::from_slice(record).deserialize_map(RecordVisitor(&mut job));
    job
}

struct RecordVisitor<'a>(&'a mut Option<Job>);

impl<'de> Visitor<'de> for RecordVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a job")
    }

    fn visit_map<A: MapAccess<'de>>(self, members: A) -> Result<(), A::Error> {
        let members = MembersBeforeResult { members, has_order: false };
        *self.0 = Some(Job::deserialize(MapAccessDeserializer::new(members))?);
        Ok(())
    }
}

struct MembersBeforeResult<A> {
    members: A,
    /// Earlier versions wrote the result in the middle of a record, before `order`.
    has_order: bool,
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for MembersBeforeResult<A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, A::Error> {
        let name = self.members.next_key::<&str>()?.filter(|name| !(self.has_order && *name == "result"));
        self.has_order |= name == Some("order");
        name.map(|name| seed.deserialize(StrDeserializer::new(name))).transpose()
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.members.next_value_seed(seed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::step::written;

    #[test]
    fn only_the_result_is_left_out_wherever_it_is() {
        let earlier = format!(
            r#"{{"id":"{}","type":"a","status":"DONE","attempts":1,"max_attempts":1,"visibility_timeout":1,
            "created_at":1,"last_updated":1,"result":"long","created_by":"ann","backoff":{{"initial_ms":1,"max_ms":1}},
            "retention":1,"sequence":1,"order":1}}"#,
            JobId::generate()
        );
        let job = parse(earlier.as_bytes()).unwrap();
        assert_eq!(job.created_by.as_deref(), Some("ann"));
        let record = written(&job);
        let cut = record.as_bytes().strip_suffix(br#""long"}"#).unwrap();
        assert_eq!(written(&parse(cut).unwrap()), written(&Job { result: None, ..job }));
    }
}
