//! Compiles the C programs of the tests, and runs them on the real kernel or as the server of one simulated machine.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use sim::plan::Clients;
use sim::run::{World, finish};
use sim::trace::{Length, Slice, timeline};
use sim_exec::Server;

/// The folder of the tests' sources.
pub(crate) const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests");

/// A compiled program, in a folder that has the name of the current test.
pub(crate) struct CProgram {
    pub(crate) folder: PathBuf,
    /// Further lines for the top of its cluster file.
    pub(crate) keys: &'static str,
    /// Its runs last at least so long, unless it ends.
    pub(crate) least_ns: u64,
    pub(crate) nodes: u8,
    /// Its settings become those of a tape from a version with this model.
    pub(crate) model: Option<u32>,
}

/// How a simulated run has ended.
#[derive(PartialEq, Debug)]
pub(crate) struct Run {
    /// What the program has printed.
    pub(crate) lines: Vec<String>,
    /// The checker and its message. A server that ends by itself fails the run.
    pub(crate) failure: String,
    hash: u64,
}

impl Run {
    /// The lines of a program that has succeeded.
    #[track_caller]
    pub(crate) fn output(self) -> Vec<String> {
        assert!(self.failure.contains("the server has ended with exit code 0"), "{self:#?}");
        self.lines
    }
}

impl CProgram {
    /// `source` is relative to [`SOURCES`].
    pub(crate) fn compile(source: &str) -> Self {
        Self::compile_with(source, &[])
    }

    /// The same with further options for the compiler.
    pub(crate) fn compile_with(source: &str, options: &[&str]) -> Self {
        let test = std::thread::current().name().expect("a test has a name").replace("::", "-");
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(test);
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(folder.join("real")).expect("the folder can be made");
        let program = Self {
            folder: folder.canonicalize().expect("the folder exists"),
            keys: "",
            least_ns: 0,
            nodes: 1,
            model: None,
        };
        let mut cc = Command::new("cc");
        cc.args(options).args(["-pthread", "-o"]).arg(program.path()).arg(Path::new(SOURCES).join(source));
        let output = cc.output().expect("cc is installed");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        program
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.folder.join("program")
    }

    /// Runs it on the real kernel, in an empty directory. Returns its lines.
    pub(crate) fn run_for_real(&self) -> Vec<String> {
        let mut command = Command::new("timeout");
        command.args(["-s", "KILL", "120"]).arg(self.path()).current_dir(self.folder.join("real")).stdin(Stdio::null());
        let output = command.output().expect("timeout is installed");
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "on the real kernel, it ends with {}:\n{text}", output.status);
        text.lines().map(str::to_owned).collect()
    }

    /// A run that has not begun. `planned` is the inside of the list `faults.planned`. There are no other faults, and
    /// no clients, whose requests would wake the machine.
    pub(crate) fn world(&self, arguments: &str, planned: &str, seed: u64) -> World<Server> {
        let text = format!(
            "{}\ndate = 2027-01-15T08:00:00Z\nnodes = {}\ncommand = './program {arguments}'\ntimeout = '1s'\n\
             workload = {{ protocol = 'redis', port = 1, machines = 0 }}\n\
             faults = {{ classes = [], planned = [{planned}] }}\n",
            self.keys, self.nodes
        );
        let file = self.folder.join("cluster.toml");
        fs::write(&file, text).expect("the file can be written");
        let mut plan = sim_exec::scenario(file).expect("the file is valid").plan(seed);
        (plan.clients, plan.recovery) = (Clients::Closed { count: 0, think_ns: (1, 1), timeout_ns: 1 }, None);
        if let Some(model) = self.model {
            let (scenario, expects, decisions) = ("cluster".to_owned(), "clean".to_owned(), Default::default());
            let json = sim::tape::Tape { scenario, seed, expects, plan, decisions }.write::<Server>();
            let mut tape: serde_json::Value = json.parse().expect("a tape is JSON");
            tape["plan"]["settings"]["model"] = model.into();
            plan = sim::tape::Tape::read::<Server>(&tape.to_string()).expect("a valid tape").plan;
        }
        plan.duration_ns = plan.duration_ns.max(self.least_ns);
        World::recording(plan, seed).expect("the plan is valid")
    }

    /// All rows of the timeline of a run without faults.
    pub(crate) fn timeline(&self, arguments: &str) -> String {
        let mut world = self.world(arguments, "", 0);
        finish(&mut world);
        timeline(1, world.records(), &Slice::default(), Length::Full)
    }

    pub(crate) fn simulate_once(&self, arguments: &str, planned: &str, seed: u64) -> Run {
        let mut world = self.world(arguments, planned, seed);
        finish(&mut world);
        let text = timeline(1, world.records(), &Slice::default(), Length::Full);
        let lines = text.lines().filter_map(|row| Some(row.split_once("INFO stdout: ")?.1.to_owned())).collect();
        let failure =
            world.failure().map_or(String::new(), |failure| format!("{}: {}", failure.checker, failure.detail));
        Run { lines, failure, hash: world.trace_hash() }
    }

    /// Makes the run twice, and checks that it repeats.
    pub(crate) fn simulate(&self, arguments: &str, planned: &str, seed: u64) -> Run {
        let run = self.simulate_once(arguments, planned, seed);
        assert_eq!(run, self.simulate_once(arguments, planned, seed), "the seed {seed} does not repeat");
        run
    }
}
