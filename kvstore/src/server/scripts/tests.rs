//! The sandbox, its limits, and the guards of a script's transaction. `tests/data/same_as_redis.txt` has the everyday replies.

use std::time::Duration;

use super::*;
use crate::StateMachine;
use crate::transaction::{Attempts, Transaction};
use kvstore_core::Applied;
use kvstore_core::Correction;

/// Small, so that the tests are quick. The time never runs out, so each case must end by its count of steps.
const SMALL: Budget = Budget { steps: 200_000, memory_bytes: 4 << 20, time: Duration::from_secs(3_600) };

fn apply(machine: &mut StateMachine, time_ms: u64, transaction: &Transaction) -> Option<Vec<Reply>> {
    match machine.apply_entry(1, Some(&transaction.encode(time_ms, 0)), drop) {
        Applied::Replies(replies) => replies,
        Applied::Answer(answer) => panic!("{answer}"),
    }
}

fn call(line: &str) -> Call {
    let words: Vec<Bytes> = line.split(' ').map(Bytes::from).collect();
    Call::new(&words[0], words[1..].to_vec()).expect("a command")
}

fn run_commands(machine: &mut StateMachine, time_ms: u64, lines: &str) -> Vec<Reply> {
    let calls = lines.split_terminator("; ").map(call).collect();
    apply(machine, time_ms, &Transaction::new(Vec::new(), calls)).expect("nothing is watched")
}

fn after(lines: &str) -> StateMachine {
    let mut machine = StateMachine::default();
    run_commands(&mut machine, 1_000, lines);
    machine
}

fn draft_at(machine: &mut StateMachine, clock_ms: u64) -> Draft {
    Draft::from_replies(machine.read(&Draft::read(), clock_ms).flatten(), false).expect("a copy")
}

fn draft_from_log(machine: &mut StateMachine, time_ms: u64) -> Draft {
    let claim = draft_at(machine, 0).claim(1, 0);
    Draft::from_replies(apply(machine, time_ms, &claim), true).expect("a copy")
}

fn script(text: &str) -> Arc<Script> {
    Arc::new(Script::new(text.into()).expect("a script"))
}

fn run_all(draft: &mut Draft, budget: Budget, texts: &[&str]) -> Result<Vec<Reply>, Rerun> {
    let step = |text: &&str| {
        Step::Script(Invocation { script: script(text), keys: Vec::new(), arguments: Vec::new(), may_write: true })
    };
    Job::new(Vec::new(), texts.iter().map(step).collect()).run(draft, budget).map(Option::unwrap_or_default)
}

/// Expects the script to fail with these words, and a write before it to be undone.
fn assert_stopped(budget: Budget, words: &str, text: &str) {
    let mut draft = draft_at(&mut after(""), 0);
    let replies = run_all(&mut draft, budget, &[&format!("redis.call('set', 'k', 1); {text}")]).expect("no other run");
    assert!(
        matches!(&replies[0], Reply::Error(error) | Reply::OverLimit(_, error) if error.contains(words)),
        "{text}: {replies:?}"
    );
    assert!(!draft.has_writes(), "{text}");
}

#[test]
fn no_script_escapes_the_limit_on_steps() {
    for text in [
        "while true do end",
        "local function f() return f() end f()",
        "while true do pcall(function() while true do end end) end",
        "pcall(function() while true do end end) return 1",
        "local function f() while true do end end xpcall(f, f)",
        "xpcall(error, function() while true do end end)",
        "coroutine.resume(coroutine.create(function() while true do end end)) return 1",
        "while true do pcall(coroutine.wrap(function() while true do end end)) end",
        "local function f(n) if n > 0 then coroutine.wrap(f)(n - 1) coroutine.wrap(f)(n - 1) end end f(40)",
        "loadstring('while true do end')()",
        "while true do redis.pcall('get', 'k') end",
        "string.find(('a'):rep(60), ('a*'):rep(30) .. 'b')",
        "pcall(string.match, ('a'):rep(60), ('a?'):rep(60) .. ('a'):rep(60) .. 'b') return 1",
        "(('a'):rep(60)):gsub(('.-'):rep(30) .. 'b', '')",
        "for _ in string.gfind(('a'):rep(60), ('a*'):rep(30) .. 'b') do end",
        "getmetatable('').__index.find(('('):rep(5e4), '%b()')",
        "string.find(('a'):rep(2e5), ('a'):rep(1e5) .. 'b', 1, true)",
        "string.find(('a'):rep(1e4), '[' .. ('b'):rep(1e4) .. ']')",
        "table.sort({1, 2, 3}, function() while true do end end)",
        "local t = {('a'):rep(7000):byte(1, -1)} for i = 1, 3 do table.sort(t) end",
        "redis.call('set', ('a'):rep(65000), 1) redis.pcall('keys', '*' .. ('a'):rep(4000) .. 'b') return 1",
        "table.insert({}, -8e6, 1)",
        "local t = {} for i = 1, 6 do t = {t, t, t, t, t, t, t, t, t, t} end return t",
    ] {
        assert_stopped(SMALL, "instructions", text);
    }
}

#[test]
fn a_function_with_many_arguments_is_charged_for_their_length() {
    for call in [
        "math.max(unpack(t))",
        "math.min(unpack(t))",
        "string.char(unpack(t))",
        "('%d'):rep(#t):format(unpack(t))",
        "table.concat(t, '', 1, 5)",
    ] {
        let text = format!(
            "local s, t = ('0'):rep(1e5), {{}} for i = 1, 10 do t[i] = s end for i = 1, 9 do local _ = {call} end"
        );
        assert_stopped(SMALL, "instructions", &text);
    }
}

fn assert_returns(text: &str, expected: &str) {
    assert_eq!(run_all(&mut draft_at(&mut after(""), 0), SMALL, &[text]), Ok(vec![Reply::bulk(expected)]), "{text}");
}

#[test]
fn a_seed_gives_the_same_random_numbers_as_in_redis() {
    let text =
        "local t = {} for s = 1, 10 do math.randomseed(s * 30) t[s] = math.random(100) end return table.concat(t, ' ')";
    assert_returns(text, "30 42 55 67 80 92 4 17 29 42");
}

#[test]
fn json_keeps_all_bytes_of_names_and_strings() {
    let text = r"for byte = 0, 255 do
            local s = string.char(byte, 0, 255, byte, 92, byte) .. '\\u0000\196\128\0'
            if cjson.decode(cjson.encode({[s] = s}))[s] ~= s then return byte end
        end
        return 'same'";
    let replies = run_all(&mut draft_at(&mut after(""), 0), Budget { steps: 1_000_000, ..SMALL }, &[text]);
    assert_eq!(replies, Ok(vec![Reply::bulk("same")]));
    assert_returns(r#"return tostring((pcall(cjson.decode, '"\\\255"')))"#, "false");
}

#[test]
fn a_script_can_read_the_version_of_redis() {
    assert_returns("return ('%s %06x'):format(redis.REDIS_VERSION, redis.REDIS_VERSION_NUM)", "7.0.0 070000");
}

#[test]
fn no_script_escapes_the_limit_on_memory() {
    for text in [
        "local s = 'x' while true do s = s .. s end",
        "local t = {} while true do t[#t + 1] = ('x'):rep(1e4) .. #t end",
        "return #string.rep('x', 2^31 - 1)",
        "pcall(string.rep, 'x', 1e9) return 1",
        "xpcall(function() return ('x'):rep(1e9) end, function() end) return 1",
        "coroutine.resume(coroutine.create(string.rep), 'x', 1e9) return 1",
        "local s = ('x'):rep(1e3) return s:gsub('.', s:rep(100))",
        "redis.call('setrange', 'k', 4e6, 'x') pcall(redis.call, 'mget', 'k') redis.pcall('getrange', 'k', 1, -1)",
    ] {
        assert_stopped(SMALL, "of memory", text);
    }
}

#[test]
fn slow_instructions_end_by_the_time() {
    let budget = Budget { steps: u64::MAX, time: Duration::from_millis(50), ..SMALL };
    assert_stopped(budget, "seconds", "local s = ('x'):rep(1e6) while s <= s do end");
}

#[test]
fn replies_and_writes_have_limits_too() {
    assert_stopped(SMALL, "its reply", "local t = {} t[1] = t return t");
    assert_stopped(SMALL, "its reply", "local s, t = ('x'):rep(1e6), {} for i = 1, 100 do t[i] = s end return t");
    assert_stopped(SMALL, "keys and writes", "local s = ('x'):rep(1e6) for i = 1, 9 do redis.pcall('set', 'k', s) end");
}

#[test]
fn nothing_outside_the_sandbox_can_be_reached() {
    for name in [
        "os", "io", "debug", "package", "require", "dofile", "loadfile", "load", "print", "getfenv", "setfenv",
        "newproxy",
    ] {
        assert_stopped(SMALL, &format!("nonexistent global variable '{name}'"), &format!("return _G.{name}"));
    }
    assert_stopped(SMALL, "nonexistent global variable 'os'", "return loadstring('return os')()");
    assert!(check_syntax(&script("\x1bLuaQ")).is_err());
}

#[test]
fn library_functions_neither_hang_nor_overflow_the_stack() {
    let budget = Budget { time: SMALL.time, ..Budget::FULL };
    for (text, expected) in [
        ("return #string.rep('', 2^31 - 1)", "Integer(0)"),
        ("return table.insert({}, 2^31, 1)", "index is too large"),
        ("return unpack({}, -2^31, 2^31 - 1)", "index is too large"),
        ("return ('a'):rep(1e5):find(('a?'):rep(1e5))", "pattern too complex"),
        ("local function f() return 1 + f() end return f()", "stack overflow"),
        ("local function f() return (('a'):gsub('a', f)) end return f()", "stack overflow"),
        ("local function f() coroutine.wrap(f)() end f()", "stack overflow"),
        ("local t = {} t[1] = t return cjson.encode(t)", "excessive nesting"),
        ("return cjson.decode(('['):rep(1e5))", "too many nested data structures (1001)"),
        ("return select(2, loadstring(string.dump(function() end)))", "binary chunk"),
        ("setmetatable({}, {__gc = function() while true do end end}) collectgarbage() return 1", "Integer(1)"),
        ("error(setmetatable({}, {__tostring = function() while true do end end}))", "unknown error"),
        ("local t = {} for i = 1, 7900 do t[i] = 'k' .. i end return redis.call('del', unpack(t))", "Integer(0)"),
    ] {
        let replies = format!("{:?}", run_all(&mut draft_at(&mut after(""), 0), budget, &[text]));
        assert!(replies.contains(expected), "{text}: {replies}");
    }
}

#[test]
fn a_script_leaves_nothing_for_the_next() {
    let first = "rawset(_G, 'x', 1) string.len, redis.call, getmetatable('').__index = nil, nil, nil";
    let second = "return {rawget(_G, 'x') == nil, ('ab'):len(), redis.call('exists', 'k')}";
    let replies = run_all(&mut draft_at(&mut after(""), 0), SMALL, &[first, second]);
    assert_eq!(replies, Ok(vec![Reply::Nil, Reply::Array([1, 2, 0].map(Reply::Integer).into())]));
}

#[test]
fn a_stopped_script_in_a_block_undoes_only_its_own_writes() {
    let mut machine = after("");
    let mut draft = draft_at(&mut machine, 0);
    let add = "return redis.call('incr', 'n')";
    let replies =
        run_all(&mut draft, SMALL, &[add, "redis.call('incr', 'n') while true do end", add]).expect("replies");
    assert!(matches!(replies[..], [Reply::Integer(1), Reply::OverLimit(..), Reply::Integer(2)]), "{replies:?}");
    assert!(apply(&mut machine, 0, &draft.commit(1)).is_some());
    assert_eq!(machine.get(b"n"), Some(&"2".into()));
}

#[test]
fn a_script_takes_effect_only_if_what_it_has_read_still_holds() {
    for (reads, between, takes_effect) in [
        ("redis.call('get', 'a')", "SET other 1; GET a", true),
        ("redis.call('get', 'a')", "SET a 2", false),
        ("redis.call('get', 'none')", "SET none 1", false),
        ("redis.call('get', 'soon')", "", false),
        ("redis.call('pttl', 'late')", "", true),
        ("redis.call('pttl', 'late')", "PEXPIRE late 5000", false),
        ("redis.call('set', 'soon', 2, 'nx')", "", false),
        ("redis.call('keys', 'a*')", "DEL late", true),
        ("redis.call('keys', 'a*')", "SET another 1", false),
        ("redis.call('keys', 's*')", "", false),
        ("redis.call('dbsize')", "", false),
        ("redis.call('set', 'n', 5, 'pxat', 1500) redis.call('incr', 'n')", "", true),
    ] {
        let mut machine = after("SET a 1; SET soon 1 PX 500; SET late 1 PX 9000");
        let mut draft = draft_from_log(&mut machine, 1_000);
        run_all(&mut draft, SMALL, &[&format!("redis.call('set', 'done', 1) {reads}")]).expect("replies");
        run_commands(&mut machine, 1_000, between);
        let is_applied = apply(&mut machine, 2_000, &draft.commit(1)).is_some();
        assert_eq!((is_applied, machine.get(b"done").is_some()), (takes_effect, takes_effect), "{reads} | {between}");
    }
}

#[test]
fn time_stands_still_in_a_script_and_its_deadlines_count_from_the_commit() {
    let mut machine = after("SET lock 1 PX 500");
    let mut draft = draft_from_log(&mut machine, 1_200);
    let text = "redis.call('pexpire', 'lock', redis.call('pttl', 'lock') + 1000) return {redis.call('pttl', 'lock'), unpack(redis.call('time'))}";
    let expected = Reply::Array(vec![Reply::Integer(1_300), Reply::bulk("1"), Reply::bulk("200000")]);
    assert_eq!(run_all(&mut draft, SMALL, &[text]), Ok(vec![expected]));
    assert!(apply(&mut machine, 1_250, &draft.commit(1)).is_some());
    assert_eq!(machine.next_expiry_ms(), Some(2_550));
}

#[test]
fn a_late_commit_has_the_effect_that_the_script_saw() {
    // The script runs at 1000, and commits at 2000.
    for (lines, deadline_ms) in [
        ("incr k; pexpireat k 1005; incr k", -2),
        ("set k 1 pxat 1005; set k 2 keepttl", -2),
        ("set k 1 pxat 1005; persist k", -1),
        ("set k 1 nx get exat 3; append k 2", 3_000),
        ("set j 1 pxat 1005; getex j pxat 4000; rename j k", 4_000),
        ("set k 1 pxat 1005; pexpire k 50 gt", 2_050),
        ("set k 1 px 50; pexpireat k 2010 gt", 2_010),
        ("rename old k; pexpire k 1400 lt", 3_400),
        ("set k 1 pxat 900; incr k", -1),
        ("set k pxat; set k 1 ifeq pxat", -1),
    ] {
        let mut machine = after("SET old 1 PX 1500");
        let mut draft = draft_from_log(&mut machine, 1_000);
        lines.split("; ").for_each(|line| _ = draft.run(call(line), &|_| true).expect("a reply"));
        assert!(apply(&mut machine, 2_000, &draft.commit(1)).is_some(), "{lines}");
        assert_eq!(run_commands(&mut machine, 0, "PEXPIRETIME k"), [Reply::Integer(deadline_ms)], "{lines}");
    }
}

#[test]
fn a_script_runs_again_if_the_time_of_its_deadline_was_set_back() {
    for (lines, commits) in [("incr k; pexpireat k 90002", false), ("set k 1 px 2", true)] {
        let mut machine = after("");
        let mut draft = draft_from_log(&mut machine, 90_000);
        lines.split("; ").for_each(|line| _ = draft.run(call(line), &|_| true).expect("a reply"));
        machine.apply(u64::MAX, Some(&Correction { from_ms: 90_000, to_ms: 1_000 }.encode()));
        assert_eq!(apply(&mut machine, 1_000, &draft.commit(1)).is_some(), commits, "{lines}");
        assert_eq!(machine.next_expiry_ms(), commits.then_some(1_002), "{lines}");
        let mut attempts = Attempts::new(1);
        attempts.note_conflict(draft);
        assert!(!attempts.has_lost_without_cause(&draft_from_log(&mut machine, 1_000)), "{lines}");
    }
}

#[test]
fn each_script_gets_a_microsecond_of_its_own_also_after_a_restore() {
    let two_of = |scripts: usize, machine: &mut StateMachine, time_ms: u64| {
        let mut attempts = Attempts::new(1);
        attempts.note_overdue();
        let copy = apply(machine, time_ms, &attempts.copy(scripts, 0));
        let text = "redis.call('time') return redis.call('time')[2] + 0";
        run_all(&mut attempts.draft(copy).expect("a copy"), SMALL, &[text; 2])
    };
    let from = |first| Ok(vec![Reply::Integer(first), Reply::Integer(first + 1)]);
    let mut machine = after("");
    assert_eq!(two_of(5, &mut machine, 1_000), from(0));
    let mut restored = StateMachine::restore(&machine.snapshot()).expect("a snapshot");
    assert_eq!(two_of(995, &mut machine, 900), from(5));
    for machine in [&mut machine, &mut restored] {
        assert_eq!(two_of(2, machine, 1_000), Err(Rerun::ThroughLog));
        assert_eq!(two_of(2, machine, 1_001), from(1_000));
    }
}

#[test]
fn a_key_that_has_expired_only_by_this_clock_is_read_through_the_log() {
    let mut machine = after("SET a 1 PX 500");
    for text in
        ["return redis.pcall('get', 'a')", "return pcall(redis.call, 'keys', '*')", "return redis.call('dbsize')"]
    {
        assert_eq!(run_all(&mut draft_at(&mut machine, 1_500), SMALL, &[text]), Err(Rerun::ThroughLog), "{text}");
    }
}

#[test]
fn only_the_log_tells_a_script_the_time() {
    let mut machine = after("SET lock 1 PX 5000; SET plain 1");
    let mut needs_log = |words: &str| {
        let text = format!("pcall(redis.call, '{}')", words.replace(' ', "', '"));
        run_all(&mut draft_at(&mut machine, 1_300), SMALL, &[&text]) == Err(Rerun::ThroughLog)
    };
    for words in ["time", "pttl lock", "expiretime lock", "pexpireat plain 9", "expire lock 1 GT", "set k v PXAT 9"] {
        assert!(needs_log(words), "{words}");
    }
    for words in ["get lock", "ttl plain", "ttl none", "expire lock 1 xx", "set k pxat px 9"] {
        assert!(!needs_log(words), "{words}");
    }
}

#[test]
fn a_script_that_changes_nothing_needs_no_log_entry() {
    let mut draft = draft_at(&mut after("SET a 1"), 0);
    run_all(&mut draft, SMALL, &["redis.call('set', 'a', 2, 'nx') redis.call('del', 'none')"]).expect("replies");
    assert!(!draft.has_writes());
}

#[test]
fn the_cache_drops_the_scripts_that_were_not_used_for_longest() {
    let (mut cache, used, unused) = (Cache::default(), script("return 1"), script("return 2"));
    cache.insert(used.clone());
    cache.insert(unused.clone());
    for number in 0..10_000 {
        cache.insert(script(&format!("--{number}")));
        assert!(cache.get(used.sha.as_bytes()).is_some());
    }
    assert!(cache.get(unused.sha.as_bytes()).is_none());
}

#[test]
fn the_text_of_a_script_has_a_limit_and_json_only_that_of_memory() {
    let is_taken = |length: usize| Script::new(vec![b' '; length].into()).is_ok();
    assert!(is_taken(256 << 10) && !is_taken((256 << 10) + 1));
    let (budget, text) = (Budget { steps: u64::MAX, ..SMALL }, "return cjson.decode((' '):rep(2^20) .. '1')");
    let ample = Budget { memory_bytes: 16 << 20, ..budget };
    assert_eq!(run_all(&mut draft_at(&mut after(""), 0), ample, &[text]), Ok(vec![Reply::Integer(1)]));
    assert_stopped(budget, "of memory", "local s = ('x'):rep(1e6) pcall(cjson.encode, {s, s, s, s, s})");
}

#[test]
fn the_cache_holds_at_most_16_mib() {
    let mut cache = Cache::default();
    let scripts: Vec<_> =
        (0..65).map(|number| script(&format!("--{number:02}{}", " ".repeat((256 << 10) - 4)))).collect();
    assert_eq!(scripts.iter().map(|script| cache.insert(script.clone())).sum::<usize>(), 1);
    assert!(cache.get(scripts[0].sha.as_bytes()).is_none() && cache.get(scripts[1].sha.as_bytes()).is_some());
}

#[test]
fn a_script_makes_at_most_64_mib_of_new_data() {
    let budget = Budget { time: SMALL.time, ..Budget::FULL };
    // The writes have less than 8 MiB, and the gaps less than 64 MiB, so no other limit applies.
    let text = |last_mib| {
        format!(
            "for i = 1, 15 do redis.call('setrange', i, 2^22 - 1, 'x') end redis.call('set', 'last', ('x'):rep({last_mib} * 2^20))"
        )
    };
    assert_eq!(run_all(&mut draft_at(&mut after(""), 0), budget, &[&text(3)]), Ok(vec![Reply::Nil]));
    assert_stopped(budget, "64 MiB of new data", &text(4));
}
