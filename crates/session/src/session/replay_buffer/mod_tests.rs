use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::writes::PendingWrites;
use super::*;

const LIMITS: BufferLimits = BufferLimits { messages_max: 4, bytes_max: 1_000 };

fn kept(replay_buffer: &ReplayBuffer, after: u64) -> Vec<String> {
    replay_buffer.messages_after(after).map(|it| String::from_utf8_lossy(it).into_owned()).collect()
}

fn push(replay_buffer: &mut ReplayBuffer, text: &str) {
    replay_buffer.push(text.as_bytes(), Durability::Durable, LIMITS);
}

#[test]
fn what_is_not_acknowledged_is_sent_again_in_order() {
    let mut replay_buffer = ReplayBuffer::after(7);
    ["a", "b", "c"].iter().for_each(|text| push(&mut replay_buffer, text));
    assert_eq!((replay_buffer.sent(), replay_buffer.len()), (10, 3));
    assert!(
        replay_buffer.is_complete_after(8)
            && !replay_buffer.is_complete_after(11)
            && !replay_buffer.is_complete_after(6)
    );
    assert_eq!(kept(&replay_buffer, 8), ["b", "c"]);
    replay_buffer.acknowledge(9);
    assert_eq!(kept(&replay_buffer, 9), ["c"]);
    assert!(!replay_buffer.is_complete_after(8), "an acknowledged message is removed");
    replay_buffer.acknowledge(1_000);
    assert_eq!(
        (replay_buffer.len(), replay_buffer.sent()),
        (0, 10),
        "no more than was sent can be acknowledged"
    );
    assert!(replay_buffer.is_complete_after(10));
}

#[test]
fn a_peer_that_is_there_loses_the_oldest_and_is_told_so_when_it_comes_back() {
    let mut replay_buffer = ReplayBuffer::after(0);
    ["a", "b", "c", "d", "e"].iter().for_each(|text| push(&mut replay_buffer, text));
    assert_eq!(kept(&replay_buffer, 1), ["b", "c", "d", "e"]);
    assert!(!replay_buffer.is_complete_after(0) && replay_buffer.is_complete_after(1));
    push(&mut replay_buffer, &"x".repeat(2_000));
    assert_eq!(replay_buffer.len(), 1, "a message over the limit is kept alone");
}

#[test]
fn a_peer_that_is_away_keeps_the_oldest_and_a_caller_that_sends_more_is_told() {
    let mut replay_buffer = ReplayBuffer::after(0);
    for text in ["a", "b", "c", "d"] {
        replay_buffer
            .try_push(text.as_bytes(), Durability::Durable, LIMITS, &MessagePool::default())
            .unwrap();
    }
    assert_eq!(
        replay_buffer.try_push(b"e", Durability::Durable, LIMITS, &MessagePool::default()),
        Err(BufferFull)
    );
    assert_eq!(kept(&replay_buffer, 0), ["a", "b", "c", "d"]);
    assert!(!replay_buffer.is_complete_after(0), "a message was rejected");
    replay_buffer.drop_all();
    assert_eq!(replay_buffer.len(), 0);
    assert!(replay_buffer.is_complete_after(4));
}

#[test]
fn what_was_not_written_is_noted_again() {
    let mut replay_buffer = ReplayBuffer::after(5);
    ["a", "b"].iter().for_each(|text| push(&mut replay_buffer, text));
    assert_eq!(replay_buffer.collect(false).new.len(), 2);
    replay_buffer.retry_write(6);
    replay_buffer.retry_write(7);
    let again = replay_buffer.collect(false);
    assert_eq!(
        (again.new.len(), again.done),
        (2, vec![6, 7]),
        "first the deletion of what may be stored, then the new write"
    );
    replay_buffer.acknowledge(7);
    assert_eq!(replay_buffer.collect(false).done, [6, 7]);
}

#[test]
fn what_came_before_the_place_of_the_peer_was_known_comes_behind() {
    let mut later = ReplayBuffer::after(0);
    later.try_push(b"new", Durability::Durable, LIMITS, &MessagePool::default()).unwrap();
    let replay_buffer = ReplayBuffer::restored(5, vec![(6, b"old".to_vec())], Some(&later));
    assert_eq!(kept(&replay_buffer, 5), ["old", "new"]);
    assert!(replay_buffer.is_complete_after(5));
}

#[test]
fn only_what_lasts_is_written_down_and_taken_out_again_once_acknowledged() {
    let mut replay_buffer = ReplayBuffer::after(0);
    push(&mut replay_buffer, "a");
    replay_buffer.push(b"answer", Durability::Transient, LIMITS);
    push(&mut replay_buffer, "c");
    replay_buffer.acknowledge(1);
    let new = vec![(3, b"c"[..].into())];
    assert_eq!(
        replay_buffer.collect(false),
        PendingWrites { new, done: vec![] },
        "acknowledged messages are not persisted"
    );
    assert_eq!(replay_buffer.collect(false), PendingWrites::default());
    let all = replay_buffer.collect(true).new;
    assert_eq!(all, [(2, b"answer"[..].into()), (3, b"c"[..].into())], "a graceful shutdown persists all");
    replay_buffer.acknowledge(3);
    assert_eq!(replay_buffer.collect(false), PendingWrites { new: vec![], done: vec![2, 3] });
}

#[test]
fn what_a_process_before_has_written_is_numbered_for_the_peer() {
    let messages = vec![(3, b"c".to_vec()), (8, b"h".to_vec()), (9, b"i".to_vec())];
    let mut replay_buffer = ReplayBuffer::restored(5, messages, None);
    assert_eq!(kept(&replay_buffer, 5), ["h", "i"]);
    assert_eq!(replay_buffer.sent(), 7);
    let PendingWrites { new, done } = replay_buffer.collect(false);
    assert_eq!((new.len(), new[0].0, done), (2, 6, vec![3, 8, 9]));
}

/// Writes the changes to a store that may fail: then it is unknown which of them were stored.
fn write(replay_buffer: &mut ReplayBuffer, keys: &mut BTreeSet<u64>, outcome: u8) {
    let PendingWrites { new, done } = replay_buffer.collect(false);
    if outcome != 1 {
        for number in &done {
            keys.remove(number);
        }
        keys.extend(new.iter().map(|(number, _)| *number));
    }
    if outcome != 0 {
        done.into_iter().for_each(|number| replay_buffer.retry_delete(number));
        new.into_iter().for_each(|(number, _)| replay_buffer.retry_write(number));
    }
}

proptest! {
    /// However often the store fails, no acknowledged message stays in it.
    #[test]
    fn a_store_that_fails_keeps_nothing_for_ever(steps in prop::collection::vec((0u8..6, 0u8..3, 0u64..4), 1..80)) {
        let (mut replay_buffer, mut keys) = (ReplayBuffer::after(0), BTreeSet::new());
        for (kind, outcome, more) in steps {
            match kind {
                0..=2 => push(&mut replay_buffer, "a"),
                3 => replay_buffer.acknowledge(replay_buffer.first() - 1 + more),
                _ => write(&mut replay_buffer, &mut keys, outcome),
            }
        }
        write(&mut replay_buffer, &mut keys, 0);
        let kept: BTreeSet<u64> = (replay_buffer.first()..=replay_buffer.sent()).collect();
        prop_assert_eq!(&keys, &kept, "the store has exactly the messages that may have to be sent again");
    }

    /// Compares the buffer with a list of all messages: a complete buffer has exactly what was
    /// sent.
    #[test]
    fn what_is_called_whole_is_whole(steps in prop::collection::vec((0u8..5, 0u64..30), 1..200)) {
        let mut replay_buffer = ReplayBuffer::after(0);
        let mut all: Vec<String> = Vec::new();
        let mut turned_away = false;
        for (kind, number) in steps {
            let text = format!("{}:{}", all.len(), "x".repeat(number as usize * 13));
            match kind {
                0 | 1 => {
                    replay_buffer.push(text.as_bytes(), Durability::Transient, LIMITS);
                    all.push(text);
                }
                2 => match replay_buffer.try_push(text.as_bytes(), Durability::Durable, LIMITS, &MessagePool::default()) {
                    Ok(()) => all.push(text),
                    Err(BufferFull) => turned_away = true,
                },
                3 => replay_buffer.acknowledge(number),
                _ => drop(replay_buffer.collect(false)),
            }
            prop_assert_eq!(replay_buffer.sent(), all.len() as u64);
            for from in 0..=all.len() {
                if replay_buffer.is_complete_after(from as u64) {
                    prop_assert!(!turned_away);
                    prop_assert_eq!(kept(&replay_buffer, from as u64), &all[from..]);
                }
            }
            prop_assert!(turned_away || replay_buffer.is_complete_after(all.len() as u64));
        }
    }
}

/// The persisted part of a session.
#[derive(Default)]
struct Written {
    messages: BTreeMap<u64, Vec<u8>>,
    lost: u64,
}

impl Written {
    /// `known`: the peer was connected since the last kill, so its position is known.
    fn write(&mut self, replay_buffer: &mut ReplayBuffer, known: bool) {
        if !known {
            let last = self.messages.keys().next_back().copied().unwrap_or(0);
            replay_buffer.start_numbering_after(last.max(1 << 53));
        }
        let PendingWrites { new, done } = replay_buffer.collect(false);
        done.iter().for_each(|number| drop(self.messages.remove(number)));
        self.messages.extend(new.into_iter().map(|(number, payload)| (number, payload.to_vec())));
        self.lost = if known { replay_buffer.lost() } else { self.lost.max(replay_buffer.lost()) };
    }

    /// Restores the buffer for a peer that resumes after a kill. `later` was sent since.
    fn read(&self, position: u64, later: &ReplayBuffer) -> ReplayBuffer {
        let messages = self.messages.clone().into_iter().collect();
        let mut replay_buffer = ReplayBuffer::restored(position, messages, Some(later));
        if position < self.lost {
            replay_buffer.mark_gap();
        }
        replay_buffer
    }
}

proptest! {
    /// A peer that connects, disconnects and reads slowly, and a process that is killed after
    /// everything was persisted: a buffer that is called complete has exactly the messages that the
    /// peer misses.
    #[test]
    fn what_is_called_whole_after_kills_is_whole(steps in prop::collection::vec((0u8..8, 0usize..4), 1..200)) {
        let (mut replay_buffer, mut disk) = (ReplayBuffer::after(0), Written::default());
        // The messages that the peer does not have, the number of sent ones, and of those it has.
        let (mut owed, mut sent, mut position) = (VecDeque::<String>::new(), 0, 0);
        let (mut here, mut known, mut turned_away) = (true, true, false);
        for (step, count) in steps {
            match step {
                0..=2 => {
                    sent += 1;
                    let text = sent.to_string();
                    if here {
                        push(&mut replay_buffer, &text);
                        owed.push_back(text);
                    } else if replay_buffer.try_push(text.as_bytes(), Durability::Durable, LIMITS, &MessagePool::default()).is_ok() {
                        owed.push_back(text);
                    } else {
                        turned_away = true;
                    }
                }
                3 if here => {
                    let count = count.min(owed.len());
                    owed.drain(..count);
                    position += count as u64;
                    replay_buffer.acknowledge(position);
                }
                4 => here = false,
                5 => disk.write(&mut replay_buffer, known),
                6 => {
                    disk.write(&mut replay_buffer, known);
                    (replay_buffer, here, known) = (ReplayBuffer::after(0), false, false);
                }
                _ if here => {}
                _ => {
                    if !known {
                        replay_buffer = disk.read(position, &replay_buffer);
                    }
                    (here, known) = (true, true);
                    if replay_buffer.is_complete_after(position) {
                        prop_assert!(!turned_away);
                        prop_assert_eq!(kept(&replay_buffer, position), Vec::from(owed.clone()));
                    } else {
                        prop_assert!(turned_away || owed.len() > LIMITS.messages_max, "nothing was lost");
                        replay_buffer.drop_all();
                        (position, turned_away) = (replay_buffer.sent(), false);
                        owed.clear();
                    }
                }
            }
        }
    }
}

#[test]
fn a_missed_message_is_held_once_and_keeps_its_place() {
    let mut replay_buffer = ReplayBuffer::after(0);
    push(&mut replay_buffer, "sent");
    replay_buffer.try_push(b"missed", Durability::Durable, LIMITS, &MessagePool::default()).unwrap();
    replay_buffer.try_push(b"answer", Durability::Transient, LIMITS, &MessagePool::default()).unwrap();
    let (_, stored) = replay_buffer.collect(false).new.remove(1);
    assert_eq!(replay_buffer.messages_after(1).next().map(<[u8]>::as_ptr), Some(stored.as_ptr()));
    assert_eq!(kept(&replay_buffer, 0), ["sent", "missed", "answer"]);
    replay_buffer.acknowledge(2);
    assert_eq!((kept(&replay_buffer, 0), replay_buffer.buffered_bytes()), (vec!["answer".to_owned()], 6));
}

#[test]
fn a_long_message_leaves_no_allocation_behind() {
    let mut buffer = ReplayBuffer::after(0);
    buffer.append(&vec![0; 1 << 20], Durability::Transient);
    buffer.append(b"never acknowledged", Durability::Transient);
    buffer.acknowledge(1);
    assert!(buffer.bytes.capacity() <= KEEP_BYTES);
}
