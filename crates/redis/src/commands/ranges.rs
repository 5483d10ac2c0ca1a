//! Commands on parts of a value: GETRANGE, SETRANGE and the bits GETBIT, SETBIT, BITCOUNT.

use std::ops::Range;

use super::super::answer::ResponseBuffer;
use super::super::request::Args;
use super::{PlannedWork, ReadContext, Render, integer, update};
use store::{Command, Value};

pub(super) fn getrange(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    let value = context.view.value(args.get(1)).map_or(&b""[..], Value::as_bytes);
    match range(args.get(2), args.get(3), value.len()) {
        Ok(range) => to.bulk(&value[range]),
        Err(text) => to.error(&text),
    }
}

/// Parses the first and the last position of a range, both included. Negative ones count from the
/// end, and positions outside of the value are moved to its ends.
fn range(first: &[u8], last: &[u8], length: usize) -> Result<Range<usize>, String> {
    let (first, last, length) = (integer(first)?, integer(last)?, length as i64);
    let place = |at: i64| if at < 0 { (at + length).max(0) } else { at };
    let (start, end) = (place(first), place(last).min(length - 1));
    let backwards = first < 0 && last < 0 && first > last;
    Ok(if backwards || start > end { 0..0 } else { start as usize..end as usize + 1 })
}

pub(super) fn setrange(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    let offset = usize::try_from(integer(args.get(2))?).map_err(|_| "ERR offset is out of range")?;
    let command = Command::SetRange { key: args.get(1).into(), offset, bytes: args.get(3).to_vec() };
    Ok(PlannedWork { gap: offset, ..PlannedWork::one(command, Render::Number) })
}

/// Parses the position of a bit. Bit 0 is the highest of the first byte.
fn bit_offset(bytes: &[u8]) -> Result<usize, String> {
    let offset = integer(bytes).ok().and_then(|offset| u32::try_from(offset).ok());
    offset.map(|it| it as usize).ok_or_else(|| "ERR bit offset is not an integer or out of range".to_owned())
}

/// The mask of a bit in its byte.
fn mask(offset: usize) -> u8 {
    0x80 >> (offset % 8)
}

pub(super) fn getbit(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    let value = context.view.value(args.get(1)).map_or(&b""[..], Value::as_bytes);
    match bit_offset(args.get(2)) {
        Ok(offset) => {
            to.integer(i64::from(value.get(offset / 8).is_some_and(|byte| byte & mask(offset) != 0)));
        }
        Err(text) => to.error(&text),
    }
}

/// SETBIT key offset bit. Returns the previous bit.
pub(super) fn setbit(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    let offset = bit_offset(args.get(2))?;
    let set = match args.get(3) {
        b"0" => false,
        b"1" => true,
        _ => return Err("ERR bit is not an integer or out of range".to_owned()),
    };
    let planned = update(args, move |view, args, to| {
        let key = args.get(1);
        let byte = view.value(key).and_then(|value| value.as_bytes().get(offset / 8)).copied();
        let before = byte.unwrap_or(0);
        to.integer(i64::from(before & mask(offset) != 0));
        let after = if set { before | mask(offset) } else { before & !mask(offset) };
        if byte == Some(after) {
            return Vec::new();
        }
        vec![Command::SetRange { key: key.into(), offset: offset / 8, bytes: vec![after] }]
    });
    Ok(PlannedWork { gap: offset / 8, ..planned })
}

/// BITCOUNT key [start end [BYTE | BIT]].
pub(super) fn bitcount(context: &ReadContext<'_>, args: Args<'_>, to: &mut ResponseBuffer) {
    let value = context.view.value(args.get(1)).map_or(&b""[..], Value::as_bytes);
    let bits = match (args.len(), args.get(4).to_ascii_uppercase().as_slice()) {
        (2, _) => Ok(0..value.len() * 8),
        (4, _) | (5, b"BYTE") => {
            range(args.get(2), args.get(3), value.len()).map(|bytes| bytes.start * 8..bytes.end * 8)
        }
        (5, b"BIT") => range(args.get(2), args.get(3), value.len() * 8),
        _ => Err("ERR syntax error".to_owned()),
    };
    match bits {
        Ok(bits) => to.integer(ones(value, bits)),
        Err(text) => to.error(&text),
    }
}

/// The number of ones in a range of bits.
fn ones(value: &[u8], bits: Range<usize>) -> i64 {
    let bytes = &value[bits.start / 8..bits.end.div_ceil(8)];
    let ([first, .., last] | [first @ last]) = bytes else { return 0 };
    let before = first & !(0xff >> (bits.start % 8));
    let after = if bits.end.is_multiple_of(8) { 0 } else { last & (0xff >> (bits.end % 8)) };
    let (words, rest) = bytes.as_chunks::<8>();
    let words: i64 = words.iter().map(|word| i64::from(u64::from_ne_bytes(*word).count_ones())).sum();
    let rest: i64 = rest.iter().map(|byte| i64::from(byte.count_ones())).sum();
    words + rest - i64::from(before.count_ones()) - i64::from(after.count_ones())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ones_are_counted_as_bit_by_bit() {
        let value: Vec<u8> = (0..12).map(|number| number * 21 + 5).collect();
        let bits = value.len() * 8;
        for start in 0..=bits {
            for end in start..=bits {
                let one = |at: &usize| value[at / 8] & mask(*at) != 0;
                assert_eq!(
                    ones(&value, start..end),
                    (start..end).filter(one).count() as i64,
                    "{start}..{end}"
                );
            }
        }
    }
}
