//! The head of a frame (RFC 6455, section 5.2).

use super::decoder::Violation;

pub(super) const HEAD_MAX: usize = 14;
const CONTROL_MAX: usize = 125;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FrameHead {
    pub(super) fin: bool,
    pub(super) opcode: u8,
    pub(super) len: usize,
    pub(super) mask: [u8; 4],
}

impl FrameHead {
    pub(super) fn control(self) -> bool {
        self.opcode & 0x8 != 0
    }
}

/// Validates the first two bytes of a frame.
pub(super) fn check_start(first: u8, second: u8) -> Result<(), Violation> {
    if first & 0x70 != 0 {
        return Err(Violation::Framing("reserved bits are set"));
    }
    let opcode = first & 0x0f;
    if matches!(opcode, 0x3..=0x7 | 0xB..=0xF) {
        return Err(Violation::Framing("reserved opcode"));
    }
    if second & 0x80 == 0 {
        return Err(Violation::Framing("a frame of the client is not masked"));
    }
    if opcode & 0x8 != 0 {
        if first & 0x80 == 0 {
            return Err(Violation::Framing("a control frame is fragmented"));
        }
        if usize::from(second & 0x7f) > CONTROL_MAX {
            return Err(Violation::Framing("a control frame is longer than 125 bytes"));
        }
    }
    Ok(())
}
