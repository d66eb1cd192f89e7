//! Takes the place of the module `hermetic` where that feature is off, or the platform does not support it.

pub(crate) const IS_ON: bool = false;

pub(crate) fn replace_hash_keys(keys: [u64; 2]) -> [u64; 2] {
    keys
}
