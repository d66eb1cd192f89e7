//! The stack traces of Go, Rust, Python, Java and Node. In their lines, each tab has become a space.

use super::{Runtime, Trace, file_of, is_indented, starts_with_any};
use crate::kernel::Ending;
use crate::stacks::as_legacy;

/// A message has at most so many lines.
const MESSAGE_LINES: usize = 16;
/// A program that prints more messages than this after it has logged a trace has survived that error.
const LAST_MESSAGES: usize = 4;

const ABORTED: Ending = Ending::Signal(libc::SIGABRT);

/// The frames of standard libraries and loggers begin with these.
const OF_GO: &str = "runtime. runtime/ internal/ sync. sync/ reflect. syscall. log. log/ fmt. bytes. strings. strconv. \
    sort. slices. maps. bufio. io. os. time. context. math/ container/ encoding/ net. net/";
const GO_LOGGERS: [&str; 6] = [".Panic", ".Fatal", "go.uber.org/zap", "/logrus.", "/zerolog.", "/klog"];
const OF_RUST: &str = "std:: core:: alloc:: __rust rust_";
const OF_JAVA: &str = "java. javax. jdk. sun. com.sun. kotlin. scala.";

/// The first lines of Python's traces: of one exception, and of a group, as `asyncio.TaskGroup` raises it.
const TRACEBACK: &str = "Traceback (most recent call last):";
const GROUP: &str = "  + Exception Group Traceback (most recent call last):";

/// What Rust says of a panic that only follows from an earlier one.
const FURTHER_PANICS: [&str; 5] =
    ["PoisonError", "JoinError::Panic", "Any { .. }", "function that cannot unwind", "destructor during cleanup"];

/// The trace that explains the `ending` of a process, among the `lines` of one of its streams.
pub(in crate::server) fn last_trace(lines: &[&str], ending: Ending) -> Option<Trace> {
    if !matches!(ending, Ending::Code(1..) | ABORTED) {
        return None;
    }
    let traces = [go, rust, python, |lines: &[&str], ending| {
        let thrown = thrown_in_node(lines, ending);
        // An exception above the caret was only logged.
        let caret = thrown.as_ref().map(|it| it.lines.start).filter(|head| head + 1 < lines.len());
        java_or_node(lines, ending).filter(|trace| Some(trace.lines.start) >= caret).or(thrown)
    }];
    let traces = traces.into_iter().filter_map(|runtime| runtime(lines, ending));
    let later_messages = |trace: &Trace| lines[trace.lines.end..].iter().filter(|line| !is_indented(line)).count();
    traces.filter(|trace| trace.is_fatal || later_messages(trace) <= LAST_MESSAGES).max_by_key(|trace| trace.lines.end)
}

/// The last panic or uncaught exception of a thread, among the `lines` of a process that may have survived it.
pub(in crate::server) fn last_panic(lines: &[&str]) -> Option<Trace> {
    let heads = ["Exception in thread ", "Task exception was never retrieved"];
    // Python and Java also log the exceptions that they have caught. So only the first trace after such a line counts.
    let uncaught = lines.iter().rposition(|line| heads.iter().any(|head| line.starts_with(head))).and_then(|head| {
        let frames = (head..lines.len()).take(MESSAGE_LINES).find(|at| is_indented(lines[*at]))?;
        let own = &lines[..lines.len().min(end_of_indented(lines, frames) + 1)];
        [python, java_or_node].into_iter().find_map(|runtime| runtime(own, ABORTED).filter(|it| it.lines.start >= head))
    });
    [go(lines, ABORTED), rust(lines, ABORTED), uncaught].into_iter().flatten().max_by_key(|trace| trace.lines.end)
}

/// The message of a stack trace, if it is clear from the newest line that a process has printed one. `lines` are those
/// of one stream, the newest first. This is true of one line in each trace.
pub(in crate::server) fn message_of_new_trace<'a>(mut lines: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let (newest, before) = (lines.next()?, lines.next()?);
    if goroutine_state(newest) == Some("running") {
        // Go names the signal, and a further panic, between the message and the stack.
        return [before].into_iter().chain(lines).find(|line| !line.starts_with("[signal ") && !is_indented(line));
    }
    if frame_after_at(newest).is_some() && !before.starts_with("Caused by: ") && !is_indented(before) {
        return exception_in(before);
    }
    let is_of_rust = before.starts_with("thread '") && before.contains(" panicked at ");
    let mut is_of_python = || lines.find(|line| !is_indented(line)).is_some_and(|head| head.ends_with(TRACEBACK));
    (is_of_rust || !is_indented(newest) && is_indented(before) && is_of_python()).then_some(newest)
}

/// The index of the first line from `start` on that is not indented, or the number of lines.
fn end_of_indented(lines: &[&str], start: usize) -> usize {
    start + lines[start..].iter().take_while(|line| is_indented(line)).count()
}

fn go(lines: &[&str], ending: Ending) -> Option<Trace> {
    let heads = ["panic: ", "fatal error: ", "SIGSEGV: ", "SIGBUS: ", "SIGABRT: "];
    let head = lines.iter().rposition(|line| heads.iter().any(|head| line.starts_with(head)))?;
    let first = head + 1 + lines[head..].iter().position(|line| goroutine_state(line).is_some())?;
    let frames = lines[first..].as_chunks().0.iter().take_while(|[_, place]| is_indented(place));
    let stack = &lines[first..first + 2 * frames.count()];
    let is_recovered = stack.first().is_some_and(|call| call.starts_with("runtime/debug.Stack("));
    // A deferred function that panics again is above the first panic.
    let origin = stack.iter().rposition(|call| call.starts_with("panic(")).unwrap_or(0);
    Some(Trace {
        message: lines[head].to_owned(),
        frame: go_frame(&stack[origin..]),
        lines: head..first + stack.len(),
        is_fatal: matches!(ending, Ending::Code(2) | ABORTED) && !is_recovered,
        runtime: Runtime::Go,
    })
}

/// What the goroutine does, if `line` is the head of its stack. Since Go 1.27, labels may follow the brackets.
fn goroutine_state(line: &str) -> Option<&str> {
    Some(line.strip_prefix("goroutine ")?.strip_suffix(':')?.split_once(" [")?.1.split_once(']')?.0)
}

/// The first of the user's functions in a stack of Go.
pub(super) fn go_frame(stack: &[&str]) -> Option<String> {
    let mut functions = stack.iter().filter_map(|line| Some(line.trim().strip_suffix(')')?.rsplit_once('(')?.0));
    let is_logger = |name: &str| GO_LOGGERS.iter().any(|logger| name.contains(logger));
    let own = functions.find(|name| name.contains('.') && !starts_with_any(name, OF_GO) && !is_logger(name))?;
    own.rsplit('/').next().map(str::to_owned)
}

fn rust(lines: &[&str], ending: Ending) -> Option<Trace> {
    let mut panics = lines.windows(2).enumerate().rev().filter_map(|(index, pair)| {
        let (_, place) = pair[0].strip_prefix("thread '")?.strip_suffix(':')?.split_once(" panicked at ")?;
        Some((index, place, pair[1]))
    });
    let original = panics.clone().find(|(.., message)| !FURTHER_PANICS.iter().any(|words| message.contains(words)));
    let (head, place, message) = original.or_else(|| panics.next())?;
    let mut own = (head + 2..lines.len()).take(MESSAGE_LINES).take_while(|at| !lines[*at].starts_with("thread '"));
    let first = own.find(|at| lines[*at] == "stack backtrace:").map(|at| at + 1);
    let end = end_of_indented(lines, first.unwrap_or(head + 2));
    // `RUST_BACKTRACE=full` adds an address before each name, and a hash after it.
    let functions =
        lines[first.unwrap_or(end)..end].iter().filter_map(|line| line.split_once(": ")?.1.rsplit(" - ").next());
    let is_standard = |name: &str| {
        let name = name.trim_start_matches(['<', '&']);
        !name.split(' ').next().is_some_and(|path| path.contains("::")) || starts_with_any(name, OF_RUST)
    };
    let function = functions.map(|name| without_hashes(&as_legacy(name))).find(|name| !is_standard(name));
    Some(Trace {
        message: format!("panic: {message}"),
        frame: Some(function.unwrap_or_else(|| file_of(place).to_owned())),
        lines: head..end,
        is_fatal: ending == Ending::Code(101),
        runtime: Runtime::Other,
    })
}

/// The name of a Rust function without what changes from build to build.
fn without_hashes(name: &str) -> String {
    let is_hash = |part: &str| part.len() >= 12 && part.bytes().all(|byte| byte.is_ascii_hexdigit());
    let name = name.rsplit_once("::h").filter(|(_, hash)| is_hash(hash)).map_or(name, |(name, _)| name);
    name.split(['[', ']']).filter(|part| !is_hash(part)).collect()
}

fn python(lines: &[&str], ending: Ending) -> Option<Trace> {
    let head = lines.iter().rposition(|line| [TRACEBACK, GROUP].contains(line))?;
    let (own, end) = match (lines[head], end_of_indented(lines, head + 1)) {
        (GROUP, end) => (lines[head..end].iter().map(|line| without_margin(line)).collect(), end),
        (_, last) => (lines.get(head..=last)?.to_vec(), last + 1),
    };
    // The last exception of a group names it.
    let first = own.iter().rposition(|line| *line == TRACEBACK).unwrap_or(0) + 1;
    let last = end_of_indented(&own, first);
    let message = *own.get(last)?;
    let frame = own[first..last].iter().filter_map(|line| python_frame(line)).rfind(|(file, _)| !is_of_python(file));
    // A trace begins at the function that has caught the exception.
    let outermost = own.iter().find_map(|line| python_frame(line));
    let is_from_top = matches!(outermost, Some((_, "<module>" | "_run_module_as_main")));
    // A group also wraps the exceptions by which a program stops on purpose.
    let is_stop = message == "KeyboardInterrupt" || message.split(':').next() == Some("SystemExit");
    Some(Trace {
        message: message.to_owned(),
        frame: frame.map(|(file, function)| format!("{function} ({})", file_of(file))),
        lines: head + last.saturating_sub(MESSAGE_LINES)..end,
        is_fatal: ending == Ending::Code(1) && is_from_top && !is_stop,
        runtime: Runtime::Python,
    })
}

/// A line of a group of exceptions, as Python prints it for a single one.
fn without_margin(line: &str) -> &str {
    let line = line.trim_start();
    line.strip_prefix("| ").unwrap_or(line)
}

/// The file and the function.
fn python_frame(line: &str) -> Option<(&str, &str)> {
    let (file, rest) = line.strip_prefix("  File \"")?.split_once('"')?;
    Some((file, rest.split_once(", in ")?.1))
}

fn is_of_python(file: &str) -> bool {
    file.starts_with("<frozen ")
        || (file.contains("/lib/python") || file.contains("/lib64/python")) && !file.contains("-packages/")
}

/// The first of the user's functions in the stack that Python's `faulthandler` prints for a fatal signal.
pub(in crate::server) fn frame_of_faulthandler(lines: &[&str]) -> Option<String> {
    let fatal = lines.iter().rposition(|line| line.starts_with("Fatal Python error: "))?;
    let first = fatal + 1 + lines[fatal..].iter().position(|line| line.starts_with("Current thread "))?;
    lines[first..end_of_indented(lines, first)].iter().find_map(|line| {
        let (file, rest) = line.strip_prefix("  File \"")?.split_once('"').filter(|(file, _)| !is_of_python(file))?;
        Some(format!("{} ({})", rest.split_once(" in ")?.1, file_of(file)))
    })
}

/// What follows `at` in a frame of Java or Node.
fn frame_after_at(line: &str) -> Option<&str> {
    line.strip_prefix(' ')?.trim_start().strip_prefix("at ")
}

/// The class and the message, if `line` is the first of an exception.
fn exception_in(line: &str) -> Option<&str> {
    let text = match line.strip_prefix("Exception in thread \"") {
        Some(rest) => rest.split_once("\" ")?.1,
        None => line.trim_start_matches("Caused by: "),
    };
    let class = text.split([':', ' ']).next()?;
    (text != line || ["Error", "Exception", "Throwable"].iter().any(|word| class.contains(word))).then_some(text)
}

/// Of a chain of Java's exceptions, this is the last one, which has caused the others.
fn java_or_node(lines: &[&str], ending: Ending) -> Option<Trace> {
    let mut exceptions = (0..lines.len()).rev().filter_map(|head| {
        let message = exception_in(lines[head])?;
        let first = (head..lines.len()).take(MESSAGE_LINES).find(|at| frame_after_at(lines[*at]).is_some())?;
        Some((head, message, first))
    });
    let outermost = exceptions.clone().map(|(head, ..)| lines[head]).find(|line| !line.starts_with("Caused by: "));
    let (head, message, first) = exceptions.next()?;
    let is_uncaught = outermost.is_some_and(|line| line.starts_with("Exception in thread \"main\""))
        || lines.last().is_some_and(|line| line.starts_with("Node.js v"));
    Some(Trace {
        message: message.to_owned(),
        frame: lines[first..].iter().map_while(|line| frame_after_at(line)).find_map(own_frame),
        lines: head..end_of_indented(lines, first),
        is_fatal: ending == Ending::Code(1) && is_uncaught,
        runtime: Runtime::Other,
    })
}

/// Node can throw any value. It prints that below a caret, and ends with its version.
fn thrown_in_node(lines: &[&str], ending: Ending) -> Option<Trace> {
    let last = lines.len().checked_sub(1).filter(|last| lines[*last].starts_with("Node.js v"))?;
    let is_caret = |line: &&str| line.trim_start().starts_with('^') && line.trim_matches([' ', '^']).is_empty();
    let head = lines.iter().rposition(is_caret).map_or(last, |caret| caret + 1);
    Some(Trace {
        message: lines[head].to_owned(),
        frame: lines[head + 1..].iter().map_while(|line| frame_after_at(line)).find_map(own_frame),
        lines: head..lines.len(),
        is_fatal: ending == Ending::Code(1),
        runtime: Runtime::Other,
    })
}

/// `None` for a frame of the standard library of Java or Node.
fn own_frame(frame: &str) -> Option<String> {
    let is_own = |place: &str| place.contains(':') && !place.starts_with("node:");
    match frame.split_once('(') {
        Some((function, place)) if function.ends_with(' ') => {
            is_own(place).then(|| format!("{function}({})", file_of(place)))
        }
        Some((method, _)) => (!starts_with_any(method, OF_JAVA)).then(|| file_of(method).to_owned()),
        None => is_own(frame).then(|| file_of(frame).to_owned()),
    }
}
