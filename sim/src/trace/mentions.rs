//! Guesses which hosts, terms and indexes a subject's free text is about, such as the error of its invariant. Unlike a
//! finding, such a text has no typed fields.

use sim_engine::base::{MAX_HOSTS, Names, NodeId};
use sim_engine::model::findings::Concerns;

/// Adds the hosts, terms and indexes that `text` mentions. Hosts have these `names`, or are called `n1`, `n2` and so
/// on.
pub(super) fn add(text: &str, names: &Names, all: &mut Concerns) {
    let is_in_name = |one: char| one.is_ascii_alphanumeric() || matches!(one, '-' | '_' | '.');
    for word in text.split(|one| !is_in_name(one)) {
        let host = names.all().iter().position(|name| name == word.trim_end_matches('.'));
        all.hosts.extend(host.map(|host| NodeId(host as u8)));
    }
    let words: Vec<&str> = text.split(|one: char| !one.is_ascii_alphanumeric()).filter(|it| !it.is_empty()).collect();
    all.is_about_hearing |= words.contains(&"heard");
    for (place, word) in words.iter().enumerate() {
        let number = |prefix| word.strip_prefix(prefix).and_then(|digits| digits.parse::<u64>().ok());
        if let Some(node @ 1..) = number("n").filter(|node| *node <= MAX_HOSTS as u64) {
            all.hosts.push(NodeId(node as u8 - 1));
        } else if let Some(term) = number("t") {
            all.terms.push(term);
        } else if let Some(number) = number("") {
            match place.checked_sub(1).map(|before| words[before]) {
                Some("term" | "terms") => all.terms.push(number),
                Some("entry" | "entries" | "index" | "to" | "at" | "from" | "match") => all.indexes.push(number),
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found_in(text: &str, names: &[&str]) -> Concerns {
        let mut all = Concerns::default();
        add(text, &Names::new(names.iter().map(ToString::to_string).collect()), &mut all);
        all
    }

    #[test]
    fn hosts_terms_and_indexes_are_found_by_the_words_before_them() {
        let all = found_in("n3 holds entry 3 of term 1, and 5 requests of t4; n65 and n0 are nobody", &[]);
        assert_eq!(
            all,
            Concerns { hosts: vec![NodeId(2)], terms: vec![1, 4], indexes: vec![3], ..Concerns::default() }
        );
    }

    #[test]
    fn a_host_is_found_by_its_name() {
        let all = found_in("store-2 differs from db. Not dbx, nor store-22", &["db", "store-1", "store-2"]);
        assert_eq!(all.hosts, [NodeId(2), NodeId(0)]);
    }
}
