//! The freed blocks that one thread keeps, 0.7 MB at most.

use std::{
    alloc::GlobalAlloc,
    cell::Cell,
    ptr::{self, NonNull},
};

use mimalloc::MiMalloc;

use crate::size_class::SizeClass;

/// Blocks of one class. Each may keep mimalloc from giving back a page.
const BLOCKS_MAX: usize = 32;
/// Bytes of one class.
const BYTES_MAX: usize = 32 << 10;

/// Each block begins with the address of the one below it.
struct Stack {
    top: Cell<*mut u8>,
    count: Cell<usize>,
}

pub(crate) struct ThreadCache([Stack; SizeClass::COUNT]);

impl ThreadCache {
    pub(crate) const fn new() -> Self {
        Self([const { Stack { top: Cell::new(ptr::null_mut()), count: Cell::new(0) } }; SizeClass::COUNT])
    }

    pub(crate) fn pop(&self, class: SizeClass) -> Option<NonNull<u8>> {
        let Stack { top, count } = &self.0[class.index];
        let block = NonNull::new(top.get())?;
        // SAFETY: `push` has written the address, and nobody else has the block.
        top.set(unsafe { block.cast::<*mut u8>().read() });
        count.set(count.get() - 1);
        Some(block)
    }

    /// Takes a block unless it has enough of them.
    ///
    /// # Safety
    /// The block is mimalloc's, has the layout of the class, and is not in use.
    pub(crate) unsafe fn push(&self, class: SizeClass, block: *mut u8) -> bool {
        let Stack { top, count } = &self.0[class.index];
        let grown = count.get() + 1;
        if grown > BLOCKS_MAX || grown * class.bytes > BYTES_MAX {
            return false;
        }
        // SAFETY: the smallest class has the size and the alignment of an address.
        unsafe { block.cast::<*mut u8>().write(top.replace(block)) };
        count.set(grown);
        true
    }

    /// Gives all blocks back to mimalloc.
    pub(crate) fn clear(&self) {
        for class in SizeClass::all() {
            while let Some(block) = self.pop(class) {
                // SAFETY: `push` was promised that.
                unsafe { MiMalloc.dealloc(block.as_ptr(), class.layout()) };
            }
        }
    }
}

impl Drop for ThreadCache {
    /// The thread ends.
    fn drop(&mut self) {
        governor::heap::report();
        self.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_keeps_a_bounded_number_of_bytes() {
        let (cache, mut kept) = (ThreadCache::new(), 0);
        for class in SizeClass::all().flat_map(|class| [class; BLOCKS_MAX + 1]) {
            // SAFETY: each block goes to the cache, or back.
            unsafe {
                let block = MiMalloc.alloc(class.layout());
                match cache.push(class, block) {
                    true => kept += class.bytes,
                    false => MiMalloc.dealloc(block, class.layout()),
                }
            }
        }
        assert!((600..700).contains(&(kept >> 10)), "{kept}");
    }
}
