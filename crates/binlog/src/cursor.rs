//! Reads the fields of an event's body. Each method returns `None` if too few bytes remain.

/// Reads a length-encoded integer. `read` returns the next little-endian integer of so many bytes.
#[inline]
pub fn packed_integer(mut read: impl FnMut(usize) -> Option<usize>) -> Option<usize> {
    match read(1)? {
        value @ 0..=250 => Some(value),
        252 => read(2),
        253 => read(3),
        254 => read(8),
        _ => None,
    }
}

/// Holds the unread bytes.
pub(crate) struct Cursor<'a>(pub(crate) &'a [u8]);

impl<'a> Cursor<'a> {
    pub(crate) fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        self.0.split_off(..count)
    }

    pub(crate) fn byte(&mut self) -> Option<u8> {
        self.0.split_off_first().copied()
    }

    /// Reads a little-endian integer of at most eight bytes.
    pub(crate) fn integer(&mut self, bytes: usize) -> Option<u64> {
        let digits = self.take(bytes)?.iter();
        Some(digits.rfold(0, |high, low| high << 8 | u64::from(*low)))
    }

    pub(crate) fn length(&mut self, bytes: usize) -> Option<usize> {
        self.integer(bytes)?.try_into().ok()
    }

    pub(crate) fn packed_integer(&mut self) -> Option<usize> {
        packed_integer(|bytes| self.length(bytes))
    }

    /// Reads an integer of MySQL's serialization library. The number of trailing ones of its first
    /// byte is the number of further bytes.
    pub(crate) fn varlen(&mut self) -> Option<u64> {
        let bytes = self.0.first()?.trailing_ones() as usize + 1;
        if bytes > 8 {
            self.byte()?;
            return self.integer(8);
        }
        Some(self.integer(bytes)? >> bytes)
    }

    /// Reads bytes that follow their one-byte length.
    pub(crate) fn counted(&mut self) -> Option<&'a [u8]> {
        let length = self.byte()?;
        self.take(length.into())
    }

    /// Reads `length` bytes and their terminating zero.
    pub(crate) fn terminated(&mut self, length: u8) -> Option<&'a [u8]> {
        self.take(usize::from(length) + 1)?.strip_suffix(&[0])
    }
}
