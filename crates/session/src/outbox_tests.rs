use super::*;

#[test]
fn frames_keep_their_order_and_small_ones_are_joined() {
    let mut outbox = Outbox::default();
    let large = Bytes::from(vec![7; SHARE_BYTES]);
    outbox.push(Opcode::Text, b"a", usize::MAX).unwrap();
    outbox.push_shared(&Bytes::from_static(b"bc"), usize::MAX).unwrap();
    outbox.push_shared(&large, usize::MAX).unwrap();
    outbox.push(Opcode::Text, b"d", usize::MAX).unwrap();
    assert_eq!(outbox.take().unwrap(), b"\x81\x01abc"[..]);
    let shared = outbox.take().unwrap();
    assert_eq!(shared.as_ptr(), large.as_ptr(), "not copied");
    assert_eq!(outbox.take().unwrap(), b"\x81\x01d"[..]);
    assert_eq!(outbox.take(), None);
    assert!(outbox.is_empty());
}

#[test]
fn a_message_that_is_encoded_in_place_is_the_same_frame_or_leaves_nothing() {
    let (mut copied, mut in_place) = (Outbox::default(), Outbox::default());
    // Otherwise the first message that is too long would be exempt.
    copied.push_replayed(Opcode::Text, b"");
    in_place.push_replayed(Opcode::Text, b"");
    for length in [0, 125, 126, 65_535, 65_536, 7] {
        let payload: Vec<u8> = (0..length).map(|at| at as u8).collect();
        let encode = |succeeds| {
            let payload = &payload;
            move |buffer: &mut Vec<u8>| {
                buffer.extend_from_slice(payload);
                succeeds
            }
        };
        copied.push(Opcode::Binary, &payload, usize::MAX).unwrap();
        assert_eq!(in_place.push_in_place(Opcode::Binary, usize::MAX, encode(false)), None);
        assert_eq!(in_place.push_in_place(Opcode::Binary, usize::MAX, encode(true)), Some(&payload[..]));
        assert_eq!(in_place.push_in_place(Opcode::Binary, 1, encode(true)), None, "it is full");
    }
    assert_eq!((in_place.waiting(), in_place.count_messages()), (copied.waiting(), 7));
    assert_eq!(in_place.take(), copied.take());
}

#[test]
fn a_written_buffer_serves_the_next_outbox_that_is_empty() {
    let (mut first, mut second) = (Outbox::default(), Outbox::default());
    first.push(Opcode::Text, b"a long answer", usize::MAX).unwrap();
    let written = first.take().unwrap();
    let buffer = written.as_ptr();
    recycle(written);
    first.push(Opcode::Text, b"behind", usize::MAX).unwrap();
    second.push(Opcode::Text, b"next", usize::MAX).unwrap();
    let next = second.take().unwrap();
    assert_eq!((&next[..], next.as_ptr()), (&b"\x81\x04next"[..], buffer));
}

#[test]
fn what_was_sent_before_does_not_count_against_the_bound() {
    let mut outbox = Outbox::default();
    outbox.push_replayed(Opcode::Text, &[0; 98]);
    outbox.push_replayed(Opcode::Text, &[0; 98]);
    outbox.push(Opcode::Text, &[0; 98], 150).unwrap();
    assert_eq!(outbox.push(Opcode::Text, &[0; 58], 150), Err(OutboxFull));
    outbox.written(200);
    assert_eq!(outbox.waiting(), 100);
    assert_eq!(outbox.push(Opcode::Text, &[0; 58], 150), Err(OutboxFull));
}

#[test]
fn a_message_is_written_when_its_last_byte_is() {
    let mut outbox = Outbox::default();
    outbox.push(Opcode::Text, b"before", usize::MAX).unwrap();
    outbox.mark_from_now();
    for text in [b"one", b"two"] {
        outbox.push(Opcode::Text, text, usize::MAX).unwrap();
        outbox.mark();
    }
    outbox.push(Opcode::Ping, b"", usize::MAX).unwrap();
    outbox.written(12);
    assert_eq!(outbox.marked_written(), 0);
    outbox.written(1);
    assert_eq!(outbox.marked_written(), 1);
    outbox.written(7);
    assert_eq!(outbox.marked_written(), 2);
}

#[test]
fn the_bound_counts_what_is_being_written() {
    let mut outbox = Outbox::default();
    (0..2).for_each(|_| outbox.push(Opcode::Text, &[0; 58], 150).unwrap());
    let taken = outbox.take().unwrap();
    assert_eq!(outbox.push(Opcode::Text, &[0; 58], 150), Err(OutboxFull));
    outbox.written(taken.len());
    assert_eq!(outbox.waiting(), 0);
}

#[test]
fn one_long_message_at_a_time_does_not_count_against_the_bound() {
    let mut outbox = Outbox::default();
    for _ in 0..2 {
        for length in [58, 1_000, 58] {
            outbox.push(Opcode::Text, &vec![0; length], 150).unwrap();
        }
        for length in [58, 1_000] {
            assert_eq!(outbox.push(Opcode::Text, &vec![0; length], 150), Err(OutboxFull));
        }
        outbox.written(outbox.waiting());
    }
}
