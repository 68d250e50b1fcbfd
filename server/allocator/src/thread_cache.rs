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
    /// Blocks that it still takes: none unless the cache is open.
    room: Cell<usize>,
}

/// Who opens it has to close it, or its blocks are lost.
pub(crate) struct ThreadCache {
    stacks: [Stack; SizeClass::COUNT],
    is_new: Cell<bool>,
}

impl ThreadCache {
    pub(crate) const fn new() -> Self {
        let stacks = [const { Stack { top: Cell::new(ptr::null_mut()), room: Cell::new(0) } }; SizeClass::COUNT];
        Self { stacks, is_new: Cell::new(true) }
    }

    /// Whether it has been neither opened nor closed.
    pub(crate) fn is_new(&self) -> bool {
        self.is_new.get()
    }

    /// Begins to take blocks, if it is new.
    pub(crate) fn open(&self) {
        if self.is_new.replace(false) {
            SizeClass::all()
                .for_each(|class| self.stacks[class.index].room.set(BLOCKS_MAX.min(BYTES_MAX / class.bytes)));
        }
    }

    /// Gives its blocks back, and takes none again.
    pub(crate) fn close(&self) {
        self.clear();
        self.is_new.set(false);
        self.stacks.iter().for_each(|stack| stack.room.set(0));
    }

    pub(crate) fn pop(&self, class: SizeClass) -> Option<NonNull<u8>> {
        let Stack { top, room } = self.stacks.get(class.index)?;
        let block = NonNull::new(top.get())?;
        // SAFETY: `push` has written the address, and nobody else has the block.
        top.set(unsafe { block.cast::<*mut u8>().read() });
        room.set(room.get() + 1);
        Some(block)
    }

    /// Takes a block unless it has enough of them.
    ///
    /// # Safety
    /// The block is mimalloc's, has the layout of the class, and is not in use.
    pub(crate) unsafe fn push(&self, class: SizeClass, block: *mut u8) -> bool {
        let Some(Stack { top, room }) = self.stacks.get(class.index) else { return false };
        let Some(left) = room.get().checked_sub(1) else { return false };
        // SAFETY: the smallest class has the size and the alignment of an address.
        unsafe { block.cast::<*mut u8>().write(top.replace(block)) };
        room.set(left);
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Offers more blocks than it takes, and answers the bytes of those that it took.
    fn fill(cache: &ThreadCache) -> usize {
        let mut kept = 0;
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
        kept
    }

    #[test]
    fn it_keeps_a_bounded_number_of_bytes_and_only_while_it_is_open() {
        let cache = ThreadCache::new();
        assert_eq!(fill(&cache), 0);
        cache.open();
        let kept = fill(&cache);
        assert!((600..700).contains(&(kept >> 10)), "{kept}");
        cache.clear();
        assert_eq!(fill(&cache), kept);
        cache.close();
        cache.open();
        assert_eq!((SizeClass::all().find_map(|class| cache.pop(class)), fill(&cache)), (None, 0));
    }
}
