//! Drills: transactions of any commands in the server's own table, with equal keys, empty values and limits as arguments.
//!
//! A drill removes all keys, sets some, runs a few commands, and reads everything back. So its replies depend on no other request.

use kvstore_core::transaction::Call;
use sim::Choice;

pub(super) const KEYS: [&str; 3] = ["x", "y", "z"];
/// The times of drills are in the past, or multiples of this. No error of a clock is nearly as long.
pub(super) const AGE_MS: i64 = 1_000 << 35;
/// The patterns of drills, each with the keys that it matches.
pub(super) const PATTERNS: [(&str, &str); 12] = [
    ("*", "xyz"),
    ("x", "x"),
    ("?", "xyz"),
    ("[xz]", "xz"),
    ("[^x]", "yz"),
    ("[x-y]", "xy"),
    ("[z-y]", "yz"),
    ("\\y", "y"),
    ("[\\z]", "z"),
    ("*z", "z"),
    ("x?", ""),
    ("*x*", "x"),
];
/// A pattern that the server refuses.
pub(super) const LONG_PATTERN: &str = "@4097";
const MOST: &str = "9223372036854775807";
const LEAST: &str = "-9223372036854775808";
const FIRST: &str = "FLUSHALL";
const LAST: &str = "MGET x y z; PTTL x; PTTL y; PTTL z";

pub(super) fn is_drill(script: &str) -> bool {
    script.starts_with(FIRST)
}

/// The forms of a command's arguments. `k` is a key, `v` a value, `i` an integer, `d` a decimal, `o` an offset, `p` a pattern,
/// and `s` and `m` are times in seconds and milliseconds. `|` separates words of which one is drawn, and `-` is no word.
fn forms(name: &str) -> Option<&'static [&'static str]> {
    Some(match name {
        "set" => &[
            "k v -|NX|XX -|GET -|KEEPTTL",
            "k v -|NX|XX EX|EXAT s -|GET",
            "k v PX|PXAT m -|-|KEEPTTL|NX",
            "k v IFEQ|IFNE v -|-|GET|XX",
            "k v NX|EX|IFEQ|PERSIST -|XX",
        ],
        "get" | "getdel" | "strlen" | "incr" | "decr" | "type" | "persist" => &["k"],
        "ttl" | "pttl" | "expiretime" | "pexpiretime" => &["k"],
        "setnx" | "getset" | "append" => &["k v"],
        "setex" => &["k s v"],
        "psetex" => &["k m v"],
        "getex" => &["k -|PERSIST|KEEPTTL", "k EX|EXAT s", "k PX|PXAT m"],
        "mget" | "del" | "unlink" | "exists" | "touch" | "watch" => &["k -|k -|k"],
        "mset" | "msetnx" => &["k v", "k v k v", "k v k"],
        "getrange" => &["k i i"],
        "setrange" => &["k o v"],
        "incrby" | "decrby" => &["k i"],
        "incrbyfloat" => &["k d"],
        "delex" => &["k -|IFEQ", "k IFEQ|IFNE|NX v"],
        "rename" | "renamenx" => &["k k"],
        "dbsize" => &["-"],
        "flushdb" | "flushall" => &["-|SYNC|ASYNC|NX"],
        "keys" => &["p"],
        "scan" => &["0|0|0|abc MATCH p", "0 COUNT 100|1|0", "0 TYPE string|list", "0 -|MATCH"],
        "expire" | "expireat" => &["k s -|NX|XX|GT|LT -|-|-|-|XX|LT|GET"],
        "pexpire" | "pexpireat" => &["k m -|NX|XX|GT|LT -|-|-|-|XX|LT|GET"],
        _ => return None,
    })
}

pub(super) fn draw_command(name: &str, choice: &mut Choice) -> String {
    let mut command = name.to_ascii_uppercase();
    for part in choice.pick(forms(name).unwrap_or(&["-"])).split(' ') {
        let ages = choice.within((1, 4)).cast_signed();
        let word = match *choice.pick(&part.split('|').collect::<Vec<_>>()) {
            "-" => continue,
            "k" => *choice.pick(&["x", "x", "y", "z"]),
            "v" => *choice.pick(&["@0", "0", "7", "7", "-3", MOST, LEAST, "1.5", "abc", "007", "@40"]),
            "i" => *choice.pick(&["0", "1", "-1", "2", "-2", "100", "-100", MOST, LEAST, "+1"]),
            "d" => *choice.pick(&["0.5", "-1.25", "3", "1e2", "1e21", "inf", "abc", "@5120"]),
            "o" => *choice.pick(&["0", "1", "5", "-1", "4194304"]),
            "p" if choice.below(16) == 0 => LONG_PATTERN,
            "p" => choice.pick(&PATTERNS).0,
            "s" | "m" if choice.below(4) == 0 => *choice.pick(&["0", "-1", "abc"]),
            "s" if choice.below(8) == 0 => MOST,
            "s" => &(ages * AGE_MS / 1_000).to_string(),
            "m" => &(ages * AGE_MS).to_string(),
            word => word,
        };
        command.extend([" ", word]);
    }
    command
}

/// Draws one of all commands that the server has.
pub(super) fn draw_any_command(choice: &mut Choice) -> String {
    let name = Call::names().nth(choice.below(Call::names().len() as u64) as usize).unwrap_or_default();
    draw_command(name, choice)
}

pub(super) fn draw(choice: &mut Choice) -> String {
    if choice.below(50) == 0 {
        // The server refuses the whole transaction.
        return format!("{FIRST}; {}", choice.pick(&["GET", "GET x y", "SET x", "SHOUT x", "SET @65537 1"]));
    }
    let mut commands = vec![FIRST.to_owned()];
    for _ in 0..choice.within((1, 3)) {
        commands.push(draw_command(["getset", "psetex"][choice.below(2) as usize], choice));
    }
    for _ in 0..choice.within((1, 5)) {
        commands.push(draw_any_command(choice));
    }
    commands.join("; ") + "; " + LAST
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_of_the_server_has_a_generator() {
        assert_eq!(Call::names().filter(|name| forms(name).is_none()).collect::<Vec<_>>(), [""; 0]);
    }
}
