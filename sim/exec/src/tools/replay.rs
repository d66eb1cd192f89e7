//! The options of `replay` that look inside real servers. They share one further run.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::rc::Rc;
use std::time::Duration;

use clap::{Arg, ArgMatches, Command, value_parser};
use nix::sys::signal::Signal;
use sim::__private::{named_file, new_folder, seal::Seal};
use sim::NodeId;
use sim::command_line::print;
use sim::command_line::stepping::{current_event, next_ns, node_mut};
use sim::run::World;

use super::call_log::CallLog;
use super::{core_file, find_run, kernels, observed, tell};
use crate::Server;
use crate::host::Stop;
use crate::kernel::observer::{Observer, Sight};
use crate::kernel::{Id, Kernel, Limit};
use crate::stacks::file_name;

pub(super) fn add_options(replay: Command) -> Command {
    let option = |name: &'static str, value: &'static str| Arg::new(name).long(name).value_name(value);
    replay.args([
        option("cores", "FOLDER").value_parser(value_parser!(PathBuf)).help(
            "Write core files of real servers into this new folder: one at each fatal signal, and one of each process \
             that runs at the end, or at --until. `replay` prints the gdb command that opens each file",
        ),
        option("syscalls", "FILE")
            .value_parser(value_parser!(PathBuf))
            .help("Write the system calls of all real processes to this file, with their virtual times"),
        option("dump-threads", "SIGNAL").value_parser(parse_signal).conflicts_with("json").help(
            "At the end, or at --until, send real servers this signal, and show what they print: QUIT for Go and the \
             JVM, ABRT for `python3 -X faulthandler`",
        ),
    ])
}

fn parse_signal(name: &str) -> Result<Signal, String> {
    let full = format!("SIG{}", name.to_uppercase().trim_start_matches("SIG"));
    full.parse().map_err(|_| "this is not the name of a signal, such as QUIT".to_owned())
}

/// Checks the options, lets `replay` do its usual work, and then carries them out.
pub(super) fn around(args: &ArgMatches, replay: &dyn Fn() -> Result<ExitCode, String>) -> Result<ExitCode, String> {
    let Some(option) = ["cores", "syscalls", "dump-threads"].into_iter().find(|name| args.contains_id(name)) else {
        return replay();
    };
    let path = |name| args.try_get_one::<PathBuf>(name).ok().flatten();
    let tape = path("tape").map(|tape| tape.to_string_lossy().into_owned());
    let named = tape.as_ref().or(args.get_one("seed_or_tape")).map_or("", String::as_str);
    let without = args.get_many::<String>("without").unwrap_or_default().cloned().collect();
    let run = find_run(&format!("--{option}"), named, path("cluster").map(PathBuf::as_path), without)?;
    let in_use: Vec<&Path> = ["html", "history"].into_iter().filter_map(path).map(PathBuf::as_path).collect();
    // With two options, one takes another name. A third would take that same name, since its file is not there yet.
    if let Some(file) = path("syscalls").filter(|file| in_use == [file.as_path(); 2]) {
        return Err(format!("--syscalls, --html and --history all name {}", file.display()));
    }
    let calls =
        path("syscalls").map(|file| named_file("--syscalls", file, &in_use, Seal::Text, &|_| None)).transpose()?;
    let writer = Rc::new(RefCell::new(Writer::new(path("cores"), calls.as_ref())?));
    let code = replay()?;

    let until_ns = args.get_one::<Duration>("until").map_or(u128::MAX, Duration::as_nanos);
    let mut world = run.world::<Server>();
    observed(writer.clone(), || while u128::from(next_ns(&world)) <= until_ns && world.step() {});
    let written = writer.borrow_mut().finish(&world);
    let dumped = args.get_one("dump-threads").map_or(Ok(()), |signal| dump_threads(&mut world, *signal));
    match written.and(dumped) {
        Err(problem) if code == ExitCode::SUCCESS => return Err(problem),
        Err(problem) => tell(&format!("warning: {problem}")),
        Ok(()) => {}
    }
    Ok(code)
}

fn dump_threads(world: &mut World<Server>, signal: Signal) -> Result<(), String> {
    if kernels(world).flat_map(Kernel::servers).next().is_none() {
        return Err("--dump-threads: no server runs at that time; choose another with --until".to_owned());
    }
    for node in (0..world.plan().nodes).map(NodeId) {
        let Some(kernel) = node_mut(world, node).and_then(Server::kernel_mut) else { continue };
        let dumps = kernel.dump_threads(signal as i32).map_err(|Limit(limit)| format!("--dump-threads: {limit}"))?;
        for (role, lines) in dumps {
            let lines = lines.trim_end().replace(|one: char| one.is_control() && !"\n\t".contains(one), " ");
            let end = if lines.is_empty() { " nothing." } else { ":\n" };
            print(&format!("\nAfter {signal}, {role} of {} prints{end}{lines}", kernel.host_name()))?;
        }
    }
    Ok(())
}

/// Writes the files of `--cores` and `--syscalls`.
struct Writer {
    cores: Option<PathBuf>,
    /// The result of each core file so far.
    written: Vec<Result<(), String>>,
    calls: Option<CallLog>,
}

impl Writer {
    fn new(cores: Option<&PathBuf>, calls: Option<&PathBuf>) -> Result<Self, String> {
        cores.map_or(Ok(()), |folder| new_folder("--cores", folder))?;
        let calls = calls.map(|at| CallLog::new(at).map_err(|error| format!("--syscalls: {}: {error}", at.display())));
        Ok(Self { cores: cores.cloned(), written: Vec::new(), calls: calls.transpose()? })
    }

    fn write_core(&mut self, kernel: &Kernel, thread: Id, signal: i32) {
        let (Some(folder), Some(process)) = (&self.cores, kernel.server_of(thread)) else { return };
        let (program, event) = (file_name(&process.program), current_event().0);
        let path = folder.join(format!("{}-{program}-{}-event{event}.core", process.host, process.id));
        let result = core_file::write(&path, kernel, &process, thread, signal);
        let path = path.to_string_lossy();
        if result.is_ok() {
            let command = shlex::try_join(["gdb", &process.program, &path]).unwrap_or_default();
            tell(&format!("Wrote a core{}: {command}", if signal == 0 { "" } else { " of a crash" }));
        }
        self.written.push(result.map_err(|error| format!("--cores: {path}: {error}")));
    }

    fn finish(&mut self, world: &World<Server>) -> Result<(), String> {
        for kernel in kernels(world) {
            for thread in kernel.servers().filter_map(|process| kernel.main_actor(process.id)) {
                self.write_core(kernel, thread, 0);
            }
        }
        self.calls.take().map_or(Ok(()), CallLog::finish).map_err(|error| format!("--syscalls: {error}"))?;
        if self.cores.is_some() && self.written.is_empty() {
            return Err("--cores: no server runs at that time; choose another with --until".to_owned());
        }
        self.written.drain(..).collect()
    }
}

impl Observer for Writer {
    fn run(&mut self, kernel: &Kernel, thread: Id, signal: i32) -> Result<Option<Stop>, Limit> {
        self.calls.iter_mut().for_each(CallLog::end_without_result);
        kernel.run_thread(thread, signal)
    }

    fn see(&mut self, kernel: &Kernel, thread: Id, sight: Sight) {
        self.calls.iter_mut().for_each(|log| log.see(kernel, thread, sight));
        match sight {
            Sight::Crash(signal) => self.write_core(kernel, thread, signal),
            Sight::Limit => self.write_core(kernel, thread, 0),
            _ => {}
        }
    }
}
