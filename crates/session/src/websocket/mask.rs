//! Masking of payloads (RFC 6455, section 5.3).

/// Unmasks `bytes` with `key`. `offset` is the position of their first byte in the payload.
pub(super) fn unmask(bytes: &mut [u8], key: [u8; 4], offset: usize) {
    let turned = u64::from(u32::from_le_bytes(key).rotate_right(8 * (offset % 4) as u32));
    let wide = turned << 32 | turned;
    let (chunks, rest) = bytes.as_chunks_mut::<8>();
    for chunk in chunks {
        *chunk = (u64::from_le_bytes(*chunk) ^ wide).to_le_bytes();
    }
    for (byte, key) in rest.iter_mut().zip(wide.to_le_bytes()) {
        *byte ^= key;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn pieces_are_the_same_as_the_whole(bytes in prop::collection::vec(any::<u8>(), 0..50), key: [u8; 4], cut in 0usize..50) {
            let expected: Vec<u8> = bytes.iter().enumerate().map(|(at, byte)| byte ^ key[at % 4]).collect();
            let mut actual = bytes.clone();
            let cut = cut.min(actual.len());
            let (left, right) = actual.split_at_mut(cut);
            unmask(left, key, 0);
            unmask(right, key, cut);
            prop_assert_eq!(actual, expected);
        }
    }
}
