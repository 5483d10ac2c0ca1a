//! The packed form of objects, on disk and in the cache. The first byte is 0 for plain bytes, or 1
//! for LZ4 with the length in front.

use std::sync::Arc;

use trie::ContentId;

/// The size from which objects are compressed, if that makes them smaller.
const COMPRESSED_FROM: usize = 256;

const PLAIN: u8 = 0;
const LZ4: u8 = 1;

/// The largest decompressed length that is accepted.
const OBJECT_BYTES_MAX: usize = 1 << 30;

/// Packs an object.
pub(crate) fn pack(object: &[u8]) -> Vec<u8> {
    if object.len() >= COMPRESSED_FROM {
        let packed = lz4_flex::compress_prepend_size(object);
        if packed.len() < object.len() {
            return [&[LZ4], packed.as_slice()].concat();
        }
    }
    [&[PLAIN], object].concat()
}

/// Unpacks an object; `None` if the bytes are invalid.
pub(crate) fn unpack(packed: &[u8]) -> Option<Arc<[u8]>> {
    match packed.split_first()? {
        (&PLAIN, object) => Some(object.into()),
        (&LZ4, packed) => {
            let length = u32::from_le_bytes(*packed.first_chunk()?) as usize;
            let object = (length <= OBJECT_BYTES_MAX).then(|| lz4_flex::decompress_size_prepended(packed));
            object?.ok().map(Into::into)
        }
        _ => None,
    }
}

/// Unpacks an object; `None` unless it is the one with this id.
pub(super) fn unpack_verified(packed: &[u8], id: ContentId) -> Option<Arc<[u8]>> {
    unpack(packed).filter(|object| ContentId::of(object) == id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_bytes_do_not_unpack() {
        for wrong in [&b""[..], &[9, 1], &[LZ4], &[LZ4, 255, 255, 255, 255, 0]] {
            assert!(unpack(wrong).is_none());
        }
        for bytes in [0, 1, 255, 256, 10_000] {
            let object = vec![7; bytes];
            assert_eq!(unpack(&pack(&object)).as_deref(), Some(object.as_slice()));
        }
    }
}
