//! Replaces the keys that the standard library gives to the next `HashMap` of this thread.
//!
//! The library draws two words for each thread, and adds 1 to the first for each new map. So the order of a map would
//! depend on all maps that the thread has made before, also on those of other nodes and of `Debug` output. No function
//! sets the words, so this file looks for them among the thread-local variables.

use std::cell::OnceCell;
use std::ffi::{c_int, c_void};
use std::hash::RandomState;
use std::ptr::NonNull;

use crate::machine::with_inlined;

type Keys = [u64; 2];

thread_local! {
    static PLACE: OnceCell<Option<NonNull<Keys>>> = const { OnceCell::new() };
}

/// Returns the keys that were there before. Changes nothing if this version of the library keeps them in another way.
#[inline]
pub(crate) fn replace_hash_keys(keys: Keys) -> Keys {
    // Unlike `get_or_init`, `get` is inlined.
    let place = with_inlined(&PLACE, |place| *place.get().unwrap_or_else(|| place.get_or_init(find)));
    let Some(place) = place else { return keys };
    // SAFETY: `find` has seen `RandomState::new` change these words, so they are a mutable variable of this thread.
    // They are plain numbers in a `Cell`, and the library keeps no reference to them between its calls.
    unsafe {
        let before = place.read_volatile();
        place.write_volatile(keys);
        before
    }
}

/// Creates the hasher of a map, and returns the keys that the one after it should get.
fn draw() -> Option<Keys> {
    if size_of::<RandomState>() != size_of::<Keys>() {
        return None;
    }
    // SAFETY: the sizes are equal, and the hasher consists of two numbers.
    let [first, second]: Keys = unsafe { std::mem::transmute_copy(&std::hint::black_box(RandomState::new())) };
    Some([first.wrapping_add(1), second])
}

struct Search {
    wanted: Keys,
    found: Option<NonNull<Keys>>,
}

fn find() -> Option<NonNull<Keys>> {
    let mut search = Search { wanted: draw()?, found: None };
    // SAFETY: `search_module` gets the pointer to `search` back, and only during this call.
    unsafe { libc::dl_iterate_phdr(Some(search_module), (&raw mut search).cast()) };
    let (place, next) = (search.found?, draw()?);
    // SAFETY: `place` is an aligned part of this thread's variables.
    (unsafe { place.read_volatile() } == next).then_some(place)
}

/// Searches this thread's variables of one executable or library. Returns 1 to end the search.
unsafe extern "C" fn search_module(module: *mut libc::dl_phdr_info, _: usize, search: *mut c_void) -> c_int {
    // SAFETY: libc passes a valid description, and the pointer that `find` has given it.
    let (module, search) = unsafe { (&*module, &mut *search.cast::<Search>()) };
    let Some(variables) = NonNull::new(module.dlpi_tls_data.cast::<u64>()).filter(|first| first.is_aligned()) else {
        return 0;
    };
    // SAFETY: a module has so many headers at this address.
    let headers = unsafe { std::slice::from_raw_parts(module.dlpi_phdr, module.dlpi_phnum.into()) };
    let bytes = headers.iter().find(|header| header.p_type == libc::PT_TLS).map_or(0, |header| header.p_memsz);
    for word in 1..bytes as usize / size_of::<u64>() {
        // SAFETY: both words lie within the thread's variables, which the loader has filled with their initial values.
        let (place, keys) = unsafe {
            let place = variables.add(word - 1).cast::<Keys>();
            (place, place.read_volatile())
        };
        if keys == search.wanted {
            search.found = Some(place);
            return 1;
        }
    }
    0
}
