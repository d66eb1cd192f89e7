//! Chooses the function that names a crash in its signature.

use super::module::{Function, Modules};
use super::unwinding::Frame;
use super::{Snapshot, file_name, unwinding};

const PAGE_BYTES: u64 = 4_096;

/// The files of standard libraries, allocators and interpreters, without their versions and extensions.
const RUNTIME_FILES: &str = "ld libc libm libpthread libstdc++ libc++ libc++abi libgcc_s libunwind libstd libasan \
    libtsan libubsan libjemalloc libtcmalloc libffi python libpython _ctypes libnode libjvm libjli java libruby perl";
/// Such code may also be linked or inlined into the program. Its functions begin with these, or have these names.
const RUNTIME_PREFIXES: &str =
    "__ _int_ _Unwind_ _M_ _start pthread_ malloc_ std:: core:: alloc:: rust_ runtime. runtime/";
const RUNTIME_FUNCTIONS: &str =
    "? abort raise gsignal kill malloc calloc realloc free cfree memcpy memmove memset strcpy strcat sprintf snprintf";
/// A function with one of these words in its name ends the process on behalf of its caller.
const FATAL_WORDS: [&str; 5] = ["assert", "assertion", "panic", "fatal", "die"];
/// Optimisers add these to the names of the parts and copies of a function.
const CLONES: [&str; 7] = [" [clone", ".cold", ".part.", ".isra.", ".constprop.", ".lto_priv.", ".llvm."];
/// All inlined lambdas of C++ have this name.
const LAMBDA: &str = "operator()";
/// Cython gives this to the functions of the user's extension, although it is reserved for the runtime.
const OF_CYTHON: &str = "__pyx_";
const NODE: &str = "/bin/node";

/// Where a crash began.
pub(crate) struct Origin {
    /// The innermost function of the user's code that has a name.
    pub(crate) function: Option<String>,
    /// The same as an address in its file, for a stripped program. Another build may have another one.
    pub(crate) address: Option<String>,
    /// Places that `function` has called, and that tell its crashes apart: addresses in a stripped library or
    /// extension, or functions of Cython. The innermost is first.
    pub(crate) inner: Vec<String>,
    /// The stack pointer at a fault or an abort, if the thread was in the handler of that.
    pub(crate) handled_at: Option<u64>,
    /// True if the program has ended itself on purpose, so that its last line probably says why.
    pub(crate) is_deliberate: bool,
}

pub(crate) fn origin(thread: &Snapshot) -> Origin {
    let mut modules = Modules::lock();
    let frames = unwinding::frames(thread, &mut modules);
    // The frames of a handler are the same for all crashes.
    let start = frames.iter().rposition(|frame| frame.stack_at_fault.is_some()).unwrap_or(0);
    let frames: Vec<_> = frames[start..].iter().collect();
    modules.look_up(&frames);
    let functions = frames.iter().flat_map(|frame| modules.functions(frame).iter().map(|one| (frame.module, one)));
    let innermost = functions.clone().take_while(|(module, one)| is_runtime(module, one));
    let has_called = |names: &[&str]| innermost.clone().any(|(_, one)| names.contains(&one.name.as_str()));
    let (has_signalled, has_asserted) = (has_called(&["abort", "raise", "kill"]), has_called(&["__assert_fail"]));
    let own = functions.filter(|(module, one)| !is_runtime(module, one));
    let own: Vec<&str> = own.map(|(_, one)| without_clone(&one.name)).collect();
    // A stack may overflow in any function of a recursion, or in one that it calls.
    let overflows = frames.first().and_then(|frame| frame.stack_at_fault).is_some_and(|at| is_at_end(thread, at));
    let is_deliberate = has_signalled || own.first().is_some_and(|name| is_fatal(name));
    let helpers = own.iter().position(|name| is_deliberate && is_fatal(name)).unwrap_or(0);
    let caller = own[helpers..].iter().find(|name| !is_fatal(name) && **name != LAMBDA);
    let function = match (recursive(&own).filter(|_| overflows), own.first(), caller) {
        // A fault in `assert_leader` may be its own bug, or the way in which it ends the process.
        (None, Some(first), Some(caller)) if !has_signalled && first != caller => {
            Some(format!("{first} from {caller}"))
        }
        (recursive, first, caller) => recursive.or(caller).or(first).map(|name| (*name).to_owned()),
    };
    let choose = |places: Vec<String>, count| match recursive(&places).filter(|_| overflows) {
        Some(place) => vec![place.clone()],
        None => places.into_iter().take(count).collect(),
    };
    let address = choose(frames.iter().filter_map(|frame| address_of(frame, &modules)).collect(), 1).pop();
    // A named recursion and the text of an assertion tell crashes apart, and stay the same in another build.
    let is_told_apart = has_asserted || overflows && recursive(&own).is_some();
    // The place of an abort may be a helper such as `die`, whose name is stripped. So its caller counts too.
    let count = if has_signalled { 2 } else { 1 };
    let inner = if is_told_apart { Vec::new() } else { choose(inner_places(&frames, &modules, has_signalled), count) };
    let handled_at = frames.first().and_then(|frame| frame.stack_at_fault).filter(|_| start > 0);
    Origin { function, address, inner, handled_at, is_deliberate }
}

/// `None` unless `frame` is in the user's code, and has no name.
fn address_of(frame: &Frame<'_>, modules: &Modules) -> Option<String> {
    let is_own = !frame.module.is_empty() && !frame.module.ends_with(NODE) && !is_runtime_file(frame.module);
    (is_own && modules.functions(frame).iter().all(|one| one.name == "?")).then(|| frame.to_string())
}

/// The candidates for [`Origin::inner`], the innermost first. If the thread `has_signalled` itself, helpers such as
/// `log_fatal` are skipped, with all that they have called.
fn inner_places(frames: &[&Frame<'_>], modules: &Modules, has_signalled: bool) -> Vec<String> {
    let mut places = Vec::new();
    for frame in frames {
        places.extend(address_of(frame, modules));
        for function in modules.functions(frame) {
            match without_clone(&function.name) {
                name if name.starts_with(OF_CYTHON) => places.push(name.to_owned()),
                _ if is_runtime(frame.module, function) => {}
                name if has_signalled && is_fatal(name) => places.clear(),
                _ => return places,
            }
        }
    }
    places
}

/// The least of the `frames` that occur more than once.
fn recursive<T: Ord>(frames: &[T]) -> Option<&T> {
    frames.iter().filter(|one| frames.iter().filter(|other| other == one).count() > 1).min()
}

/// True if a stack has no page left below `pointer`.
fn is_at_end(thread: &Snapshot, pointer: u64) -> bool {
    let stack = thread.regions.iter().find(|one| one.addresses.contains(&pointer) && one.access.starts_with('r'));
    stack.is_none_or(|stack| pointer - stack.addresses.start < PAGE_BYTES)
}

fn without_clone(name: &str) -> &str {
    &name[..CLONES.iter().filter_map(|suffix| name.find(suffix)).min().unwrap_or(name.len())]
}

pub(super) fn is_runtime_file(module: &str) -> bool {
    let file = file_name(module).split(['.', '-']).next().unwrap_or_default().trim_end_matches(char::is_numeric);
    RUNTIME_FILES.split(' ').any(|runtime| runtime == file)
}

pub(super) fn is_runtime(module: &str, Function { name, is_of_libc, .. }: &Function) -> bool {
    let function = without_clone(name);
    // Many a user's server is called `node` too.
    module.ends_with(NODE) && ["node::", "v8::", "Builtins_", "uv_"].iter().any(|own| function.starts_with(own))
        || *is_of_libc
        || is_runtime_file(module)
        || RUNTIME_FUNCTIONS.split(' ').any(|runtime| runtime == function)
        || RUNTIME_PREFIXES.split(' ').any(|prefix| function.trim_start_matches(['<', '&']).starts_with(prefix))
}

/// True for names such as `_serverAssert` and `log_fatal`.
fn is_fatal(function: &str) -> bool {
    let mut words = String::new();
    for one in function.chars().take_while(|one| *one != '<') {
        words.extend(one.is_uppercase().then_some(' ').into_iter().chain(one.to_lowercase()));
    }
    words.split(|one: char| !one.is_alphabetic()).any(|word| FATAL_WORDS.contains(&word))
}
