//! The real paths that code on a [`Machine`](crate::Machine) has used.

use std::cell::{Cell, RefCell};

use crate::machine::with_inlined;

/// The room for the paths of one step. Further ones are not noted.
const MAX_BYTES: usize = 2048;

/// Each path ends with a zero byte.
struct Paths {
    bytes: [u8; MAX_BYTES],
    length: usize,
}

// An allocator may open files. So this allocates nothing, and has no destructor.
thread_local! {
    static USED: RefCell<Paths> = const { RefCell::new(Paths { bytes: [0; MAX_BYTES], length: 0 }) };
    /// True if [`USED`] is not empty. The simulator asks that several times in each event.
    static HAS_PATHS: Cell<bool> = const { Cell::new(false) };
}

pub(crate) fn note_path(path: &[u8]) {
    USED.with(|used| {
        let Ok(mut used) = used.try_borrow_mut() else { return };
        let Paths { bytes, length } = &mut *used;
        let is_known = bytes[..*length].split(|byte| *byte == 0).any(|known| known == path);
        if !is_known && let Some(room) = bytes.get_mut(*length..=*length + path.len()) {
            room[..path.len()].copy_from_slice(path);
            room[path.len()] = 0;
            *length += room.len();
            HAS_PATHS.set(true);
        }
    });
}

#[inline]
pub(crate) fn has_paths() -> bool {
    with_inlined(&HAS_PATHS, Cell::get)
}

/// Calls `each` with the paths that were used on this thread since the last call.
pub fn take_paths(each: &mut dyn FnMut(&[u8])) {
    USED.with_borrow_mut(|Paths { bytes, length }| {
        HAS_PATHS.set(false);
        bytes[..std::mem::take(length)].split(|byte| *byte == 0).filter(|path| !path.is_empty()).for_each(each);
    });
}

/// The paths that [`take_paths`] would give.
#[must_use]
pub fn peek_paths() -> Vec<String> {
    USED.with_borrow(|Paths { bytes, length }| {
        let paths = bytes[..*length].split(|byte| *byte == 0).filter(|path| !path.is_empty());
        paths.map(|path| String::from_utf8_lossy(path).into_owned()).collect()
    })
}
