//! Gives a function of Rust the same name under both manglings. Rust 1.97 and later use the one called v0, and a stored
//! signature must not change with the compiler.

/// `name` as the legacy mangling gives it. The arguments of a generic type stay as they are: legacy names have their
/// parameters, which v0 does not record.
pub(crate) fn as_legacy(name: &str) -> String {
    let name = without_turbofishes(&with_legacy_closures(name));
    let Some((inner, rest)) = name.strip_prefix('<').and_then(split_at_closing) else { return name };
    let (own_type, of_trait) = inner.split_once(" as ").map_or((inner, None), |(own, other)| (own, Some(other)));
    let head = own_type.trim_start_matches('&').trim_start_matches("mut ");
    let is_primitive = head.starts_with(['[', '(', '*']) || !head.contains("::");
    let is_standard = |path: &str| matches!(path.split([':', '[']).next(), Some("core" | "std" | "alloc"));
    match of_trait {
        // Only the standard library can write these.
        None if is_primitive => format!("core::<impl {own_type}>{rest}"),
        Some(of_trait) if is_primitive && is_standard(of_trait) => {
            format!("core::<impl {of_trait} for {own_type}>{rest}")
        }
        None if !own_type.starts_with("dyn ") => format!("{own_type}{rest}"),
        _ => name,
    }
}

/// The text before the `>` that closes an earlier `<`, and the text after it.
fn split_at_closing(text: &str) -> Option<(&str, &str)> {
    let mut depth = 1;
    let closes = |(at, mark): &(usize, &str)| {
        let is_arrow = text[..*at].ends_with('-');
        depth += if *mark == "<" { 1 } else { -i32::from(!is_arrow) };
        depth == 0
    };
    text.match_indices(['<', '>']).find(closes).map(|(at, _)| (&text[..at], &text[at + 1..]))
}

/// `load::<u8>` becomes `load`.
fn without_turbofishes(mut name: &str) -> String {
    let mut plain = String::new();
    while let Some((before, after)) = name.split_once("::<")
        && let Some((inner, rest)) = split_at_closing(after)
    {
        plain += before;
        if inner.starts_with("impl ") {
            plain.extend(["::<", inner, ">"]);
        }
        name = rest;
    }
    plain + name
}

/// `{closure#1}` becomes `{{closure}}`.
fn with_legacy_closures(name: &str) -> String {
    let mut parts = name.split("{closure#");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |name, part| name + "{{closure}" + part.trim_start_matches(|one: char| one.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::as_legacy;

    #[test]
    fn both_manglings_give_one_name() {
        for (of_v0, legacy) in [
            ("<store::Log>::apply", "store::Log::apply"),
            ("store::load::<alloc::vec::Vec<fn() -> u8>>::{closure#12}", "store::load::{{closure}}"),
            ("<store::Log as core::ops::drop::Drop>::drop", "<store::Log as core::ops::drop::Drop>::drop"),
            ("<&store::Log as core::fmt::Debug>::fmt", "<&store::Log as core::fmt::Debug>::fmt"),
            ("<[u8] as store::Codec>::decode", "<[u8] as store::Codec>::decode"),
            ("<[store::Entry]>::copy_from_slice", "core::<impl [store::Entry]>::copy_from_slice"),
            ("<[store::Entry] as core::fmt::Debug>::fmt", "core::<impl core::fmt::Debug for [store::Entry]>::fmt"),
        ] {
            assert_eq!([as_legacy(of_v0), as_legacy(legacy)], [legacy; 2]);
        }
    }
}
