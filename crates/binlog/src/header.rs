//! The header with which every event begins.

pub const HEADER_BYTES: usize = 19;
const IN_USE_FLAG: u8 = 1;

#[derive(Debug, Clone, Copy, Default)]
pub struct EventHeader(pub [u8; HEADER_BYTES]);

impl EventHeader {
    /// A header without a time, a server ID and a position.
    pub fn new(kind: u8, event_bytes: u32, flags: u8) -> Self {
        let mut bytes = [0; HEADER_BYTES];
        bytes[4] = kind;
        [bytes[9], bytes[10], bytes[11], bytes[12]] = event_bytes.to_le_bytes();
        bytes[17] = flags;
        Self(bytes)
    }

    /// Unix time at which the statement began, unless the session has set another.
    pub const fn seconds(&self) -> u32 {
        u32::from_le_bytes([self.0[0], self.0[1], self.0[2], self.0[3]])
    }

    pub const fn kind(&self) -> u8 {
        self.0[4]
    }

    /// Includes the checksum. `None` if the event claims to be shorter than its header.
    pub const fn body_bytes(&self) -> Option<usize> {
        let size = u32::from_le_bytes([self.0[9], self.0[10], self.0[11], self.0[12]]);
        (size as usize).checked_sub(HEADER_BYTES)
    }

    /// Set in a file's format description until mysqld closes the file.
    pub const fn is_in_use(&self) -> bool {
        self.0[17] & IN_USE_FLAG != 0
    }
}
