//! The server's allocator: mimalloc, behind a cache of freed blocks for each thread.
//!
//! mimalloc hands out all blocks of a page before it reuses one, so a statement's futures and buffers would land in memory that has left
//! the processor's cache. Here the block that was freed last is reused first.
//!
//! It also counts the bytes that are allocated, for the governor.
//!
//! # Invariant
//! A block whose layout has a [`SizeClass`] is mimalloc's, and has at least that class's size and alignment. Whether a block is
//! [`mapped`] follows from its layout, too.

mod mapped;
mod pressure;
mod size_class;
mod thread_cache;

use std::{
    alloc::{GlobalAlloc, Layout},
    ptr,
};

use governor::heap;
use mimalloc::MiMalloc;

pub use crate::pressure::{release, set_memory_pressure, trim_thread};
use crate::{size_class::SizeClass, thread_cache::ThreadCache};

thread_local! {
    /// Has no destructor, so that it is reached without a question about its state.
    static CACHE: ThreadCache = const { ThreadCache::new() };
    static CLOSER: Closer = const { Closer };
}

/// Closes the thread's cache when the thread ends. What it allocates later does without.
struct Closer;

impl Drop for Closer {
    fn drop(&mut self) {
        heap::report();
        CACHE.with(ThreadCache::close);
    }
}

/// To be named by `#[global_allocator]`.
pub struct Allocator;

/// What mimalloc is asked for.
fn rounded(layout: Layout) -> Layout {
    SizeClass::of(layout).map_or(layout, SizeClass::layout)
}

/// The bytes that a block counts with.
fn taken(layout: Layout) -> isize {
    rounded(layout).size().cast_signed()
}

/// Apart from the usual case, which then needs few registers and little of the instruction cache.
///
/// # Safety
/// As [`GlobalAlloc::alloc`].
#[inline(never)]
unsafe fn allocate_uncached(layout: Layout) -> *mut u8 {
    heap::count_allocation(taken(layout));
    match mapped::holds(layout) {
        true => mapped::map(layout.size()),
        // SAFETY: rounding leaves the size above zero.
        false => unsafe { MiMalloc.alloc(rounded(layout)) },
    }
}

/// Also opens the cache of a thread that has not ended.
///
/// # Safety
/// As [`GlobalAlloc::dealloc`].
#[inline(never)]
unsafe fn free_uncached(block: *mut u8, layout: Layout) {
    heap::count(-taken(layout));
    // SAFETY: by the invariant, the layout tells whose the block is.
    unsafe {
        match mapped::holds(layout) {
            true => mapped::unmap(block, layout.size()),
            false => MiMalloc.dealloc(block, rounded(layout)),
        }
    }
    if CACHE.with(ThreadCache::is_new) && CLOSER.try_with(|_| ()).is_ok() {
        CACHE.with(ThreadCache::open);
    }
}

// SAFETY: by the invariant any block of a class serves any layout of that class, and the cache hands each block out once.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if let Some(class) = SizeClass::of(layout)
            && let Some(block) = CACHE.with(|cache| cache.pop(class))
        {
            heap::count_allocation(class.bytes.cast_signed());
            return block.as_ptr();
        }
        // SAFETY: the caller vouches for the layout.
        unsafe { allocate_uncached(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        heap::count_allocation(taken(layout));
        if mapped::holds(layout) {
            return mapped::map(layout.size());
        }
        // SAFETY: as in `alloc`.
        unsafe { MiMalloc.alloc_zeroed(rounded(layout)) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: the caller gives up a block that was allocated for this layout.
        unsafe {
            match SizeClass::of(layout) {
                Some(class) if CACHE.with(|cache| cache.push(class, block)) => heap::count(-class.bytes.cast_signed()),
                _ => free_uncached(block, layout),
            }
        }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller vouches for the block and for the new layout. Two live blocks do not overlap.
        unsafe {
            let new = Layout::from_size_align_unchecked(size, layout.align());
            let counted = |block| {
                heap::count(taken(new) - taken(layout));
                block
            };
            match (SizeClass::of(new), mapped::holds(layout), mapped::holds(new)) {
                (None, false, false) => counted(MiMalloc.realloc(block, rounded(layout), size)),
                (None, true, true) => counted(mapped::remap(block, layout.size(), size)),
                (Some(class), ..) if Some(class) == SizeClass::of(layout) => counted(block),
                _ => {
                    let moved = self.alloc(new);
                    if !moved.is_null() {
                        ptr::copy_nonoverlapping(block, moved, layout.size().min(size));
                        self.dealloc(block, layout);
                    }
                    moved
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::mpsc, thread};

    use super::*;

    #[global_allocator]
    static ALLOCATOR: Allocator = Allocator;

    fn pattern(length: usize) -> Vec<u8> {
        (0..length).map(|at| (at + length) as u8).collect()
    }

    #[test]
    fn the_block_that_was_freed_last_is_reused_first_and_zeroed_on_request() {
        // The first block that a thread frees opens its cache.
        drop(std::hint::black_box(Box::new(0)));
        let first = vec![1_u8; 3000];
        let address = first.as_ptr();
        drop(first);
        let second = vec![2_u8; 3001];
        assert_eq!(second.as_ptr(), address);
        drop(second);
        assert!(vec![0_u8; 3000].iter().all(|byte| *byte == 0));
    }

    #[test]
    fn a_block_keeps_its_bytes_and_alignment_from_any_size_to_any_other() {
        let sizes = [1, 8, 16, 17, 128, 129, 160, 1025, 16 << 10, (16 << 10) + 1, 1 << 20];
        for (align, from, to) in
            [1, 8, 16, 64].into_iter().flat_map(|align| sizes.map(|from| sizes.map(|to| (align, from, to)))).flatten()
        {
            let (layout, bytes) = (|size| Layout::from_size_align(size, align).expect("a layout"), pattern(from));
            // SAFETY: each block is used within its layout, and freed once.
            unsafe {
                let block = Allocator.alloc(layout(from));
                block.copy_from(bytes.as_ptr(), from);
                let block = Allocator.realloc(block, layout(from), to);
                assert!(block.addr().is_multiple_of(align));
                assert_eq!(std::slice::from_raw_parts(block, from.min(to)), &bytes[..from.min(to)]);
                block.write_bytes(0xff, to);
                Allocator.dealloc(block, layout(to));
            }
        }
    }

    #[test]
    fn a_block_keeps_its_bytes_into_a_mapping_and_out_of_it() {
        let mut bytes = pattern(5000);
        for capacity in [mapped::BYTES_MIN, 3 * mapped::BYTES_MIN + 1] {
            bytes.reserve_exact(capacity - bytes.len());
            bytes.spare_capacity_mut()[capacity - 5001].write(1);
        }
        for capacity in [mapped::BYTES_MIN + 1, 1 << 20, 5000] {
            bytes.shrink_to(capacity);
            assert_eq!((bytes.capacity(), &bytes), (capacity, &pattern(5000)));
        }
        assert_eq!(std::hint::black_box(vec![0_u8; mapped::BYTES_MIN])[mapped::BYTES_MIN - 1], 0);
    }

    #[test]
    fn every_allocation_is_counted() {
        let (before, layout) = (heap::allocations(), Layout::new::<u64>());
        for _ in 0..5000 {
            // SAFETY: the block is freed with its layout.
            unsafe { Allocator.dealloc(Allocator.alloc(layout), layout) };
        }
        heap::report();
        assert!(heap::allocations() >= before + 5000);
    }

    #[test]
    fn blocks_pass_between_threads_and_outlive_them() {
        let (sender, receiver) = mpsc::channel();
        let kept: Vec<Vec<u8>> = thread::scope(|scope| {
            for (first, sender) in std::iter::repeat_n(sender, 4).enumerate() {
                scope.spawn(move || {
                    for length in (first..20_000).step_by(37) {
                        drop(std::hint::black_box(pattern(length)));
                        sender.send(pattern(length)).expect("the test waits");
                    }
                });
            }
            receiver.into_iter().filter(|bytes| bytes.len().is_multiple_of(2)).collect()
        });
        assert!(kept.len() > 1000 && kept.iter().all(|bytes| *bytes == pattern(bytes.len())));
    }
}
