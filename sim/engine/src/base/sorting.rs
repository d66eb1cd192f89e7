//! A stable sort that is compiled once. The standard library's sort is compiled again for each call site, which is
//! slow.

use std::cmp::Ordering;

/// Like [`slice::sort_by_key`], but slower. For code that runs seldom.
pub fn sort_by_key<T, Key: Ord>(items: &mut [T], key: impl Fn(&T) -> Key) {
    let keys: Vec<Key> = items.iter().map(key).collect();
    let mut sources = sorted_places(keys.len(), &|one, other| keys[one].cmp(&keys[other]));
    // Each cycle of the permutation is followed once.
    for first in 0..sources.len() {
        let mut place = first;
        while sources[place] != first && sources[place] != place {
            let source = std::mem::replace(&mut sources[place], place);
            items.swap(place, source);
            place = source;
        }
        sources[place] = place;
    }
}

/// Like `collect` into a `BTreeMap` or a JSON object, but without the sort that `collect` would compile.
pub fn map_of<Map: Default + Extend<Entry>, Entry>(entries: impl Iterator<Item = Entry>) -> Map {
    let mut map = Map::default();
    map.extend(entries);
    map
}

/// The indexes `0..count`, stably sorted by `compare`.
fn sorted_places(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    let mut places: Vec<usize> = (0..count).collect();
    places.sort_by(|one, other| compare(*one, *other));
    places
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_order_is_that_of_the_standard_library() {
        // Every list of up to six keys, which covers all permutations and all patterns of equal keys.
        for length in 0..=6_u32 {
            for code in 0..length.pow(length) {
                let key = |place| code / length.pow(place) % length;
                let mut items: Vec<(u32, u32)> = (0..length).map(|place| (key(place), place)).collect();
                let mut expected = items.clone();
                expected.sort_by_key(|item| item.0);
                super::sort_by_key(&mut items, |item| item.0);
                assert_eq!(items, expected);
            }
        }
    }
}
