//! The sizes of cached blocks: multiples of 16 up to 128 bytes, and then four for each doubling. mimalloc rounds to the same.

use std::alloc::Layout;

/// Of every cached block, and the distance between the smallest sizes.
const ALIGNMENT: usize = 16;
/// The largest futures of a statement by key fit in.
const BYTES_MAX: usize = 16 << 10;
/// Two bits of a size, after the highest, tell its class within a doubling.
const STEP_BITS: u32 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SizeClass {
    pub(crate) index: usize,
    pub(crate) bytes: usize,
}

impl SizeClass {
    pub(crate) const COUNT: usize = Self::of_size(BYTES_MAX).index + 1;

    /// `None` if such blocks are not cached.
    pub(crate) fn of(layout: Layout) -> Option<Self> {
        ((1..=BYTES_MAX).contains(&layout.size()) && layout.align() <= ALIGNMENT).then(|| Self::of_size(layout.size()))
    }

    const fn of_size(bytes: usize) -> Self {
        let last = bytes - 1;
        let step_bits = (last | ALIGNMENT << STEP_BITS).ilog2() - STEP_BITS;
        let (steps, doublings) = (last >> step_bits, (step_bits - ALIGNMENT.ilog2()) as usize);
        Self { index: (doublings << STEP_BITS) + steps, bytes: (steps + 1) << step_bits }
    }

    /// In ascending order.
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        let next = |class: &Self| (class.bytes < BYTES_MAX).then(|| Self::of_size(class.bytes + 1));
        std::iter::successors(Some(Self::of_size(1)), next)
    }

    pub(crate) fn layout(self) -> Layout {
        Layout::from_size_align(self.bytes, ALIGNMENT).expect("a class is small")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_size_has_the_smallest_class_that_holds_it() {
        let all: Vec<SizeClass> = SizeClass::all().collect();
        assert!(all.iter().map(|class| class.index).eq(0..SizeClass::COUNT));
        let smallest: Vec<usize> = all.iter().map(|class| class.bytes).take(13).collect();
        assert_eq!(smallest, [16, 32, 48, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320]);
        for bytes in 1..=BYTES_MAX + 1 {
            let layout = Layout::from_size_align(bytes, 1).expect("a layout");
            assert_eq!(SizeClass::of(layout), all.iter().copied().find(|class| class.bytes >= bytes));
        }
    }
}
