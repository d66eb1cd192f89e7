//! A user's folder, with `raft-sim`, a compiled server and its cluster file. No command in it runs as root.

use std::fs;
use std::io::{Read, Write};
use std::os::unix::fs::{MetadataExt, chown};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};

const SERVERS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/servers");
const NOBODY: u32 = 65_534;
/// Without the user's settings, and without the symbols of the C library, which take long to read.
const GDB_OPTIONS: [&str; 4] = ["-batch", "-nx", "-iex", "set debug-file-directory /nonexistent"];

pub(crate) struct Project {
    pub(crate) folder: PathBuf,
    source: &'static str,
    is_root: bool,
}

impl Project {
    /// Compiles a file of `servers/` to `server`. `None` if this machine cannot run the test.
    pub(crate) fn new(compiler: &str, source: &'static str) -> Option<Self> {
        let test = std::thread::current().name().expect("a test has a name").to_owned();
        let words: Vec<&str> = compiler.split(' ').collect();
        let paths = std::env::var_os("PATH").unwrap_or_default();
        let is_missing = |name: &&str| !std::env::split_paths(&paths).any(|folder| folder.join(name).exists());
        if let Some(name) = [words[0], "gdb"].into_iter().find(is_missing) {
            let _ = writeln!(std::io::stderr(), "skipped {test}: {name} is not installed");
            return None;
        }
        sim_exec::is_available().then_some(())?;
        // Another user may be unable to reach the target folder.
        let folder = Command::new("mktemp").arg("-d").output().expect("mktemp is installed").stdout;
        let folder = PathBuf::from(String::from_utf8_lossy(&folder).trim_end());
        let project = Self { is_root: fs::metadata(&folder).expect("the folder exists").uid() == 0, folder, source };
        let succeeds = |command: &mut Command| command.status().is_ok_and(|status| status.success());
        let (program, copy) = (env!("CARGO_BIN_EXE_raft-sim"), project.folder.join("raft-sim"));
        assert!(fs::hard_link(program, &copy).is_ok() || succeeds(Command::new("cp").arg(program).arg(&copy)));
        let mut compile = Command::new(words[0]);
        compile.args(&words[1..]).arg("-o").arg(project.folder.join("server")).arg(source).current_dir(SERVERS);
        assert!(succeeds(&mut compile), "{compile:?}");
        chown(&project.folder, project.is_root.then_some(NOBODY), None).expect("the folder can be given away");
        Some(project)
    }

    pub(crate) fn in_c() -> Option<Self> {
        Self::new("cc -g -pthread -fomit-frame-pointer", "store.c")
    }

    pub(crate) fn in_go() -> Option<Self> {
        Self::new("go build", "store.go")
    }

    /// Writes `cluster.toml`. `more` are further lines of it.
    pub(crate) fn describe(&self, nodes: u8, mistake: &str, more: &str) {
        let text = format!(
            "nodes = {nodes}\ncommand = './server {{id}} {mistake}'\ntimeout = '100ms'\n{more}\n\
             workload = {{ protocol = 'http', port = 8000, get = 'GET /{{key}}', put = 'PUT /{{key}}/{{value}}' }}\n\
             faults.runs = 'light'\nfaults.classes = []\nfaults.duration = '400ms'"
        );
        fs::write(self.folder.join("cluster.toml"), text).expect("the folder is writable");
    }

    pub(crate) fn write(&self, file: &str, text: &str) {
        fs::write(self.folder.join(file), text).expect("the folder is writable");
    }

    /// Replaces a text that `file` has.
    #[track_caller]
    pub(crate) fn edit(&self, file: &str, old: &str, new: &str) {
        let text = fs::read_to_string(self.folder.join(file)).expect("the file exists");
        assert!(text.contains(old), "{old:?} is not in:\n{text}");
        self.write(file, &text.replace(old, new));
    }

    /// The file and the line that has this comment, such as `store.c:12`.
    pub(crate) fn line(&self, comment: &str) -> String {
        let text = fs::read_to_string(format!("{SERVERS}/{}", self.source)).expect("the source exists");
        let index = text.lines().position(|line| line.contains(&format!("/* {comment} */")));
        format!("{}:{}", self.source, index.expect("a line has the comment") + 1)
    }

    pub(crate) fn run_words(&self, words: &[&str], code: i32) -> String {
        let (mut output, input) = std::io::pipe().expect("a pipe can be made");
        let mut command = Command::new("timeout");
        command.args(["-s", "KILL", "300"]).args(words).current_dir(&self.folder).stdin(Stdio::null());
        command.stdout(input.try_clone().expect("a pipe can be copied")).stderr(input);
        command.env_clear().envs(std::env::var_os("PATH").map(|paths| ("PATH", paths)));
        command.env("HOME", &self.folder).env("TMPDIR", &self.folder);
        if self.is_root {
            command.uid(NOBODY).gid(NOBODY);
        }
        let (mut child, mut text) = (command.spawn().expect("timeout is installed"), String::new());
        drop(command);
        output.read_to_string(&mut text).expect("it prints text");
        assert_eq!(child.wait().expect("it ends").code(), Some(code), "{words:?}\n{text}");
        if words[0] == "./raft-sim" {
            self.assert_nothing_is_left();
        }
        text
    }

    fn assert_nothing_is_left(&self) {
        let entries = |folder| fs::read_dir(folder).expect("it exists").flatten().map(|entry| entry.path());
        for process in entries(PathBuf::from("/proc")) {
            let program = fs::read_link(process.join("exe")).unwrap_or_default();
            assert!(!program.starts_with(&self.folder), "{program:?} still runs");
        }
        assert!(entries(self.folder.clone()).all(|path| !path.join("socket").exists()));
    }

    /// Returns all that a command prints. It must exit with `code`. `raft-sim` must leave no process behind.
    pub(crate) fn run(&self, command: &str, code: i32) -> String {
        self.run_words(&command.split_whitespace().collect::<Vec<_>>(), code)
    }

    /// The same for a command that ends with gdb's arguments. `script` has gdb's commands, separated by `; `.
    pub(crate) fn run_gdb(&self, command: &str, script: &str, code: i32) -> String {
        let commands = script.split("; ").flat_map(|command| ["-ex", command]);
        self.run_words(&command.split_whitespace().chain(GDB_OPTIONS).chain(commands).collect::<Vec<_>>(), code)
    }

    pub(crate) fn replay(&self, options: &str, code: i32) -> String {
        self.run(&format!("./raft-sim replay 1 --cluster cluster.toml {options}"), code)
    }

    pub(crate) fn debug(&self, options: &str, script: &str) -> String {
        self.run_gdb(&format!("./raft-sim debug 1 --cluster cluster.toml {options} --"), script, 0)
    }

    /// What a plain replay says of its hash.
    pub(crate) fn hash(&self, code: i32) -> String {
        let text = self.replay("--json", code);
        format!("trace hash {}", &text.split_once("\"trace_hash\": \"").expect("it has a hash").1[..16])
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.folder);
    }
}

/// `text` must contain `pattern`, in which `…` is any text.
#[track_caller]
pub(crate) fn assert_has(text: &str, pattern: &str) {
    let mut rest = text;
    for part in pattern.split('…') {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("{part:?} is not in its place in:\n{text}")).1;
    }
}
