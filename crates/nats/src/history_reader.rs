//! Answers the queries of mirrors from the histories of this server, one NATS message each.

use crate::wire::{Encoded, encode_publication, is_in};
use hub::{HistoryQuery, HistoryTail, Hub};

/// The most queries that are answered together.
pub(crate) const QUERIES_MAX: usize = 256;

/// What the answer to one query takes beside its publications.
const TAIL_BYTES: usize = 96;

/// Answers the first queries, in at most `bytes_max`. A history that is longer by itself is cut.
pub(crate) async fn read_histories(
    hub: &Hub,
    namespace: &str,
    queries: &[HistoryQuery],
    bytes_max: usize,
) -> Vec<Option<HistoryTail<Encoded>>> {
    let (mut tails, mut total) = (Vec::new(), 0);
    for query in queries.iter().take(QUERIES_MAX) {
        let tail = match is_in(&query.topic, namespace) {
            // A publication counts up to three times its encoded size in a history.
            true => hub.history_tail(query, 3 * bytes_max).await.ok(),
            false => None,
        };
        let tail = tail.map(|tail| encode(&tail, bytes_max.saturating_sub(TAIL_BYTES)));
        total += TAIL_BYTES + tail.iter().flat_map(|tail| &tail.publications).map(size).sum::<usize>();
        if total > bytes_max && !tails.is_empty() {
            break;
        }
        tails.push(tail);
    }
    tails
}

/// Encodes the newest publications that fit.
fn encode(tail: &HistoryTail, mut room: usize) -> HistoryTail<Encoded> {
    let newest_first = tail.publications.iter().rev().map_while(|publication| {
        let encoded = encode_publication(&publication.request, publication.stamp)?;
        room = room.checked_sub(size(&encoded))?;
        Some(encoded)
    });
    let mut publications: Vec<_> = newest_first.collect();
    publications.reverse();
    HistoryTail { diverged: tail.diverged, end: tail.end, publications }
}

/// With the comma after it.
fn size(publication: &Encoded) -> usize {
    publication.get().len() + 1
}
