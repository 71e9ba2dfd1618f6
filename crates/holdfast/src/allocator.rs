//! [`Allocator`]: mimalloc, behind a small stack of freed blocks for each size and thread.
//!
//! mimalloc does not use a freed block again at once, so an allocation often misses the cache of its core. The block
//! that was freed last is still in that cache.

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::ptr;

use base::heap;
use mimalloc::MiMalloc;

/// Larger blocks are not kept.
const BYTES_MAX: usize = 16 << 10;
/// The alignment of all blocks of a size class.
const ALIGN: usize = 16;
/// Classes are 16 bytes apart up to 128 bytes. Above that, each doubling has four, as in mimalloc.
const CLASSES: usize = 36;
/// A stack keeps blocks up to this many bytes, and up to this many blocks. A thread keeps less than 1 MiB in all.
const STACK_BYTES_MAX: usize = 32 << 10;
const STACK_BLOCKS_MAX: usize = 64;

/// The global allocator: mimalloc, with a cache of freed blocks in each thread.
pub struct Allocator;

/// Free blocks of one class. Each begins with a pointer to the next.
struct Stack {
    top: Cell<*mut u8>,
    /// How many more blocks it takes.
    room: Cell<usize>,
}

thread_local! {
    /// Constant and without a destructor, so that its use allocates nothing.
    static STACKS: [Stack; CLASSES] =
        const { [const { Stack { top: Cell::new(ptr::null_mut()), room: Cell::new(0) } }; CLASSES] };
}

/// The class of a block, if such blocks are kept.
#[inline]
fn class_of(layout: Layout) -> Option<usize> {
    let last = layout.size().wrapping_sub(1);
    if last >= BYTES_MAX || layout.align() > ALIGN {
        return None;
    }
    if last < 128 {
        return Some(last / 16);
    }
    let doubling = last.ilog2() as usize;
    Some(4 * (doubling - 6) + (last >> (doubling - 2)))
}

/// The layout of all blocks of a class.
#[inline]
fn layout_of(class: usize) -> Layout {
    let bytes = if class < 8 { 16 * (class + 1) } else { (5 + class % 4) << (class / 4 + 3) };
    // SAFETY: the alignment is a power of two, and the size is at most `BYTES_MAX`.
    unsafe { Layout::from_size_align_unchecked(bytes, ALIGN) }
}

impl Stack {
    #[inline]
    fn pop(&self) -> Option<*mut u8> {
        let block = Some(self.top.get()).filter(|block| !block.is_null())?;
        // SAFETY: `push` has written a pointer there, and nothing else uses the block.
        self.top.set(unsafe { block.cast::<*mut u8>().read() });
        self.room.set(self.room.get() + 1);
        Some(block)
    }

    /// Returns false if it is full.
    ///
    /// # Safety
    /// The block has the layout of this stack's class, and is not used any more.
    #[inline]
    unsafe fn push(&self, block: *mut u8) -> bool {
        let Some(room) = self.room.get().checked_sub(1) else { return false };
        // SAFETY: each class has the size and the alignment for a pointer.
        unsafe { block.cast::<*mut u8>().write(self.top.replace(block)) };
        self.room.set(room);
        true
    }
}

/// From now on this thread keeps freed blocks. It must call [`release`] before it ends.
pub fn keep() {
    STACKS.with(|stacks| {
        for (class, stack) in stacks.iter().enumerate() {
            stack.room.set((STACK_BYTES_MAX / layout_of(class).size()).min(STACK_BLOCKS_MAX));
        }
    });
}

/// Frees the blocks of this thread. It keeps no more.
pub fn release() {
    STACKS.with(|stacks| {
        for (class, stack) in stacks.iter().enumerate() {
            while let Some(block) = stack.pop() {
                // SAFETY: `alloc` got it from mimalloc with this layout.
                unsafe { Counted.dealloc(block, layout_of(class)) };
            }
            stack.room.set(0);
        }
    });
    heap::report();
}

// SAFETY: each block with a class comes from mimalloc with the layout of the class, which is large and aligned enough
// for all layouts of the class. It is either in use or on one stack. Any thread may return a block to mimalloc.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let class = class_of(layout);
        // `try_with` is inlined also in a build with several codegen units, and `with` is not. It cannot fail here.
        let kept = class.and_then(|class| STACKS.try_with(|stacks| stacks[class].pop()).ok()?);
        // SAFETY: neither layout has the size zero.
        kept.unwrap_or_else(|| unsafe { Counted.alloc(class.map_or(layout, layout_of)) })
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: neither layout has the size zero.
        unsafe { Counted.alloc_zeroed(class_of(layout).map_or(layout, layout_of)) }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        let class = class_of(layout);
        // SAFETY: the caller got the block for this layout, so it has the layout of the class.
        unsafe {
            if !class.is_some_and(|class| STACKS.try_with(|stacks| stacks[class].push(block)) == Ok(true)) {
                Counted.dealloc(block, class.map_or(layout, layout_of));
            }
        }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        // SAFETY: the caller guarantees that the new layout is valid, and that the block has the old one.
        unsafe {
            let wanted = Layout::from_size_align_unchecked(bytes, layout.align());
            match (class_of(layout), class_of(wanted)) {
                (None, None) => Counted.realloc(block, layout, bytes),
                (old, new) if old == new => block,
                _ => {
                    let moved = self.alloc(wanted);
                    if !moved.is_null() {
                        ptr::copy_nonoverlapping(block, moved, layout.size().min(bytes));
                        self.dealloc(block, layout);
                    }
                    moved
                }
            }
        }
    }
}

/// mimalloc, with a count of its bytes. The blocks on the stacks count as allocated.
struct Counted;

/// Counts an allocation, unless it has failed. No layout is larger than `isize::MAX`.
#[inline]
fn counted(block: *mut u8, bytes: isize) -> *mut u8 {
    if !block.is_null() {
        heap::count(bytes);
    }
    block
}

// SAFETY: each call is passed on unchanged. None is inlined, because the program allocates in very many places.
unsafe impl GlobalAlloc for Counted {
    #[inline(never)]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller has the same duties.
        counted(unsafe { MiMalloc.alloc(layout) }, layout.size() as isize)
    }

    #[inline(never)]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller has the same duties.
        counted(unsafe { MiMalloc.alloc_zeroed(layout) }, layout.size() as isize)
    }

    #[inline(never)]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        heap::count(-(layout.size() as isize));
        // SAFETY: the caller has the same duties.
        unsafe { MiMalloc.dealloc(block, layout) }
    }

    #[inline(never)]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        // SAFETY: the caller has the same duties.
        counted(unsafe { MiMalloc.realloc(block, layout, bytes) }, bytes as isize - layout.size() as isize)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn class(bytes: usize) -> Option<usize> {
        class_of(Layout::from_size_align(bytes, 1).unwrap())
    }

    #[test]
    fn each_size_has_the_smallest_class_that_holds_it() {
        for bytes in 1..=BYTES_MAX {
            let smallest = (0..CLASSES).find(|class| layout_of(*class).size() >= bytes);
            assert_eq!(class(bytes), smallest, "{bytes}");
        }
        assert_eq!([class(BYTES_MAX), class(BYTES_MAX + 1)], [Some(CLASSES - 1), None]);
        assert_eq!(class_of(Layout::from_size_align(64, 64).unwrap()), None);
    }

    /// The tests of this crate use the allocator too.
    #[test]
    fn a_freed_block_is_used_next_and_blocks_keep_their_bytes() {
        keep();
        let address = |bytes| {
            let block = std::hint::black_box(Vec::<u8>::with_capacity(bytes));
            block.as_ptr().addr()
        };
        assert_eq!(address(100), address(110));
        let mut blocks: Vec<Vec<u8>> = vec![Vec::new(); 200];
        for round in 0..20_000_usize {
            let (at, bytes) = (round * 7 % blocks.len(), round * round % (1 << (round % 17)));
            let block = &mut blocks[at];
            assert!(block.iter().all(|byte| *byte == at as u8));
            block.resize(bytes, at as u8);
            block.shrink_to_fit();
            assert!(vec![0_u8; bytes].iter().all(|byte| *byte == 0));
        }
        release();
        STACKS.with(|stacks| assert!(stacks.iter().all(|stack| stack.top.get().is_null())));
    }
}
