//! Starts gdb, and serves it over a Unix socket in a folder that only the user can enter.

use std::ffi::OsString;
use std::io::{self, BufReader, Read, Write};
use std::net::Shutdown;
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, channel};
use std::{fs, thread};

use gdbstub::conn::Connection;
use gdbstub::stub::GdbStub;
use gdbstub::stub::state_machine::GdbStubStateMachine as State;
use nix::sys::socket;
use tempfile::TempDir;

use super::session::Session;
use super::stub::stop_reason;
use crate::host::debugging::ignore_terminal;
use crate::kernel::Moved;
use crate::kernel::inspection::ServerProcess;
use crate::tools::tell;

const CTRL_C: u8 = 3;

/// gdb reads the libraries from this machine. A call of a function would change the run, also in a mere `print`.
/// `gdbstub` does not answer `vKill`, so gdb must use the older packet, which needs no answer.
const SETTINGS: &str = "\
set sysroot /
set remotetimeout 86400
set remote multiprocess-feature-packet off
set remote kill-packet off
set may-call-functions off
set print thread-events off
";

/// Fails if the debugger is not installed, before a long run is made for nothing.
pub(super) fn check(gdb: &Path) -> Result<(), String> {
    let problem = |error| format!("cannot start {}: {error}. Install gdb, or name it with --gdb", gdb.display());
    Command::new(gdb).arg("--version").output().map(drop).map_err(problem)
}

/// The folder with the socket and gdb's scripts. It is deleted when it is dropped.
struct Folder(TempDir);

impl Folder {
    fn create_in(parent: &Path) -> io::Result<Self> {
        let only_user = fs::Permissions::from_mode(0o700);
        tempfile::Builder::new().prefix("raft-sim-").permissions(only_user).tempdir_in(parent).map(Self)
    }

    fn socket(&self) -> PathBuf {
        self.0.path().join("socket")
    }

    fn connect(&self) -> String {
        format!("target remote {}", self.socket().display())
    }

    /// Writes the script that gdb runs after each command of the monitor. If the process has moved, only a new
    /// connection makes gdb forget all that it knows of threads, libraries and memory.
    fn write_follow_up(&self, has_moved: bool) -> io::Result<()> {
        fs::write(
            self.0.path().join("follow-up"),
            if has_moved { format!("disconnect\n{}\n", self.connect()) } else { String::new() },
        )
    }

    /// Makes links by which gdb finds the libraries that processes see in a `moved` folder.
    fn mirror(&self, moved: &Moved) -> io::Result<PathBuf> {
        let root = self.0.path().join("libraries");
        for (seen, real) in moved.pairs() {
            let folder = root.join(seen.trim_start_matches('/'));
            fs::create_dir_all(&folder)?;
            for entry in fs::read_dir(format!("{real}/")).into_iter().flatten().flatten() {
                // The name of the folder below is taken.
                let _ = std::os::unix::fs::symlink(entry.path(), folder.join(entry.file_name()));
            }
        }
        Ok(root)
    }

    fn prepare(&self, moved: &Moved) -> io::Result<UnixListener> {
        let libraries = format!("set solib-search-path {}\n", self.mirror(moved)?.display());
        let hook = format!("define hookpost-monitor\nsource {}\nend\n", self.0.path().join("follow-up").display());
        fs::write(self.0.path().join("settings"), [SETTINGS, &libraries, &hook].concat())?;
        UnixListener::bind(self.socket())
    }
}

/// Returns when gdb has ended.
pub(super) fn run(
    gdb: &Path,
    ServerProcess { program, moved, .. }: &ServerProcess,
    arguments: &[OsString],
    session: &mut Session,
) -> Result<ExitCode, String> {
    let temporary = std::env::temp_dir();
    let in_folder = |error: io::Error| format!("cannot make a socket in {}: {error}; set TMPDIR", temporary.display());
    let folder = Folder::create_in(&temporary).map_err(in_folder)?;
    let listener = folder.prepare(moved).map_err(in_folder)?;
    let mut command = Command::new(gdb);
    command
        .args(["-q", program, "-x"])
        .arg(folder.0.path().join("settings"))
        .args(["-ex", &folder.connect()])
        .args(arguments);
    let mut child = command.spawn().map_err(|error| format!("cannot start {}: {error}", gdb.display()))?;
    ignore_terminal();
    let mut served = Ok(());
    let status = thread::scope(|threads| {
        let waiter = thread::Builder::new().spawn_scoped(threads, || {
            let status = child.wait();
            // This ends the wait for a connection.
            let _ = socket::shutdown(listener.as_raw_fd(), socket::Shutdown::Both);
            status
        });
        let waiter = waiter.inspect_err(|error| served = Err(no_thread(error))).ok()?;
        while let Ok((stream, _)) = listener.accept() {
            if served.is_ok() {
                served = serve(&stream, &folder, session).inspect_err(|problem| tell(problem));
            }
        }
        waiter.join().ok()?.ok()
    });
    if status.is_none() {
        // Nobody serves it.
        let _ = child.kill();
    }
    served?;
    match status.filter(|status| !status.success()) {
        Some(status) => Err(format!("{} has ended with {status}", gdb.display())),
        None => Ok(ExitCode::SUCCESS),
    }
}

/// Serves one connection. Another thread reads it, to notice Ctrl-C and the end of gdb while the run goes on.
fn serve(stream: &UnixStream, folder: &Folder, session: &mut Session) -> Result<(), String> {
    let ((sender, input), interrupt) = (channel(), session.travel.interrupt.clone());
    interrupt.store(false, Ordering::Relaxed);
    (session.traps, session.has_moved) = (Vec::new(), false);
    folder.write_follow_up(false).map_err(|error| format!("{}: {error}", folder.0.path().display()))?;
    thread::scope(|threads| {
        let reader = thread::Builder::new().spawn_scoped(threads, move || {
            for byte in BufReader::new(stream).bytes().map_while(Result::ok) {
                match byte {
                    CTRL_C => interrupt.store(true, Ordering::Relaxed),
                    _ => _ = sender.send(byte),
                }
            }
            interrupt.store(true, Ordering::Relaxed);
        });
        let result = reader.map_err(|error| no_thread(&error)).and_then(|_| answer(&input, stream, folder, session));
        let _ = stream.shutdown(Shutdown::Both);
        result
    })
}

fn no_thread(error: &io::Error) -> String {
    format!("cannot start a thread: {error}")
}

fn answer(input: &Receiver<u8>, mut output: &UnixStream, folder: &Folder, session: &mut Session) -> Result<(), String> {
    let mut state = GdbStub::new(Replies::default()).run_state_machine(session);
    let mut send = |replies: &mut Replies| _ = output.write_all(&std::mem::take(&mut replies.0));
    loop {
        if std::mem::take(&mut session.has_moved) {
            folder.write_follow_up(true).map_err(|error| format!("{}: {error}", folder.0.path().display()))?;
        }
        state = match state.map_err(|error| format!("cannot serve gdb: {error}"))? {
            State::Idle(mut gdb) => {
                send(gdb.borrow_conn());
                let Ok(byte) = input.recv() else { return Ok(()) };
                gdb.incoming_data(session, byte)
            }
            State::Running(mut gdb) => {
                send(gdb.borrow_conn());
                let reason = stop_reason(&session.go()?, session.reported_thread());
                gdb.report_stop(session, reason)
            }
            State::Disconnected(mut gdb) => {
                send(gdb.borrow_conn());
                return Ok(());
            }
            State::CtrlCInterrupt(_) => unreachable!("the reader keeps Ctrl-C to itself"),
        };
    }
}

/// What is still to be sent. The reply to a command of the monitor must wait until its follow-up is written.
#[derive(Default)]
struct Replies(Vec<u8>);

impl Connection for Replies {
    type Error = std::convert::Infallible;

    fn write(&mut self, byte: u8) -> Result<(), Self::Error> {
        self.0.push(byte);
        Ok(())
    }

    fn flush(&mut self) -> Result<(), Self::Error> {
        Ok(())
    }
}
