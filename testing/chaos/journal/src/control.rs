//! What is to fail in a process: a file that the harness writes and the process has mapped.

/// Bytes of the file.
pub const CONTROL_BYTES: usize = 8;

/// Calls that answer EIO.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Failing {
    /// Changes of content, lengths and names.
    pub writes: bool,
    /// Syncs of files and directories.
    pub syncs: bool,
    /// Reads.
    pub reads: bool,
    /// Only those about every other inode, the even or the odd ones.
    pub half: Option<bool>,
    /// One in so many of them.
    pub period: u32,
}

impl Failing {
    /// The bytes of the file.
    pub fn encode(self) -> [u8; CONTROL_BYTES] {
        let half = self.half.map_or(0, |odd| 1 | u64::from(odd) << 1);
        let mask = u64::from(self.writes) | u64::from(self.syncs) << 1 | u64::from(self.reads) << 2 | half << 3;
        (u64::from(self.period.max(1)) << 32 | mask).to_le_bytes()
    }

    /// What the bytes say.
    pub fn decode(bytes: [u8; CONTROL_BYTES]) -> Self {
        let value = u64::from_le_bytes(bytes);
        let bit = |bit: u32| value >> bit & 1 == 1;
        let half = bit(3).then(|| bit(4));
        Self { writes: bit(0), syncs: bit(1), reads: bit(2), half, period: ((value >> 32) as u32).max(1) }
    }

    /// Whether those about an inode are among them.
    pub fn concerns(self, inode: u64) -> bool {
        self.half.is_none_or(|odd| (inode % 2 == 1) == odd)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_say_what_was_put_into_them() {
        for half in [None, Some(false), Some(true)] {
            let failing = Failing { writes: true, syncs: false, reads: true, half, period: 7 };
            assert_eq!(Failing::decode(failing.encode()), failing);
            assert_eq!((failing.concerns(2), failing.concerns(3)), (half != Some(true), half != Some(false)));
        }
        let nothing = Failing::decode([0; CONTROL_BYTES]);
        assert!(!nothing.writes && !nothing.syncs && !nothing.reads);
    }
}
