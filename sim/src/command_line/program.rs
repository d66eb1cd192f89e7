//! A program with the command line for one or more protocols.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, ArgMatches, Command, CommandFactory, FromArgMatches, value_parser};

use super::again::command_of_this_process;
use super::args::{self, Args, Target, Verb};
use super::files::at;
use super::fuzz::Shards;
use super::protocol::{AnyProtocol, Files, Found, Outcome, Protocol};
use super::session::{INTRO, Session};
use super::tape_file::{SeedOrTape, TapeFile};
use super::{explain, fuzz, interrupts, list, output, regress, replay, shrink};
use crate::interfaces::cargo_test::updating::update;
use sim_engine::base::{Environment, quoted};
use sim_engine::simulator::subject::Subject;

/// The commands that take the options of a scenario: its name, its protocol, its files.
const WITH_SCENARIO: [&str; 4] = ["fuzz", "replay", "shrink", "explain"];

/// The options of these commands whose names a program may take for its own options, each with its id.
const LATER_OPTIONS: [(&str, &str); 3] =
    [("nodes", "fixed_nodes"), ("faults", "fixed_faults"), ("verbose", "all_counters")];

/// A command-line program that tests one or more protocols. For a single protocol,
/// [`command_line`](super::command_line) is shorter.
///
/// The first protocol is the default one. With several, users choose with `--subject`.
pub struct Program {
    name: &'static str,
    version: &'static str,
    /// What `--version` prints after the name.
    pub(crate) full_version: &'static str,
    about: String,
    /// What `cargo run` needs to start this program, instead of `--bin NAME`.
    cargo_options: Option<&'static str>,
    /// The cargo alias that starts this program, such as `cargo sim`.
    alias: Option<&'static str>,
    default_count: u64,
    other_builds: Vec<OtherBuild>,
    protocols: Vec<AnyProtocol>,
    files: Vec<FileOption>,
    commands: Vec<OwnCommand>,
    replay_options: fn(Command) -> Command,
    around_replay: AroundReplay,
}

type AroundReplay = fn(&ArgMatches, &dyn Fn() -> Outcome) -> Outcome;

/// An option that names a file from which scenarios are drawn.
struct FileOption {
    name: &'static str,
    about: &'static str,
    /// The protocol that the option chooses, unless `--subject` names one.
    subject: Option<&'static str>,
}

impl FileOption {
    fn arg(&self) -> Arg {
        Arg::new(self.name).long(self.name).value_name("FILE").help(self.about).value_parser(value_parser!(PathBuf))
    }
}

/// A build of the program with subjects and commands that this build lacks.
struct OtherBuild {
    started_by: &'static str,
    subjects: &'static [&'static str],
    commands: &'static [&'static str],
}

impl OtherBuild {
    /// The option among `arguments` that chooses one of its subjects: see [`Program::with_file`].
    fn file_option(&self, arguments: &[OsString]) -> Option<String> {
        let is_given =
            |option: &String| arguments.iter().any(|one| one.to_string_lossy().split('=').next() == Some(option));
        self.subjects.iter().map(|name| format!("--{name}")).find(is_given)
    }

    /// The error for a user who has asked for `name`. It ends with the command that has it, and the user's arguments.
    fn referral(&self, name: &str, arguments: &[OsString]) -> String {
        let arguments: Vec<String> = arguments[1..].iter().map(|one| quoted(&one.to_string_lossy())).collect();
        format!("'{name}' is not in this build; run: {} {}", self.started_by, arguments.join(" "))
    }
}

/// A command that only this program has.
struct OwnCommand {
    name: &'static str,
    about: &'static str,
    run: Box<dyn Fn(Vec<OsString>) -> Outcome>,
}

impl Program {
    /// A program that has no protocols yet. `name` and `version` appear in the titles of its reports.
    #[must_use]
    pub fn new(name: &'static str, version: &'static str) -> Self {
        Self {
            name,
            version,
            full_version: version,
            about: "Tests a protocol in simulated clusters.".to_owned(),
            cargo_options: None,
            alias: None,
            default_count: 20_000,
            other_builds: Vec::new(),
            protocols: Vec::new(),
            files: Vec::new(),
            commands: Vec::new(),
            replay_options: |replay| replay,
            around_replay: |_, replay| replay(),
        }
    }

    /// A program with the name of the file that this process runs, and the version of `sim`.
    pub(super) fn named_after_this_process() -> Self {
        let built = std::env::current_exe().ok();
        let name = built.as_deref().and_then(Path::file_stem).map(|name| name.to_string_lossy().into_owned());
        // There is one program in a process, so its name may stay in memory until the end.
        Self::new(name.unwrap_or_else(|| "sim".to_owned()).leak(), env!("CARGO_PKG_VERSION"))
    }

    /// Describes the program in its `--help`.
    #[must_use]
    pub fn about(mut self, about: &str) -> Self {
        about.clone_into(&mut self.about);
        self
    }

    /// Sets the options with which `cargo run` starts this program, such as `-p NAME`, or `""` for none. Reports use
    /// them in the commands that they suggest. The default is `--bin NAME`.
    #[must_use]
    pub fn started_by(mut self, cargo_options: &'static str) -> Self {
        self.cargo_options = Some(cargo_options);
        self
    }

    /// Says that users start this program with a cargo alias, such as `cargo sim`. `--help` and reports then suggest
    /// commands with the alias instead of `cargo run`.
    #[must_use]
    pub fn alias(mut self, command: &'static str) -> Self {
        self.alias = Some(command);
        self
    }

    /// Sets the number of seeds that `fuzz` runs if neither its options nor the environment name any. The default is
    /// 20,000.
    ///
    /// # Panics
    /// If `count` is 0.
    #[must_use]
    pub fn default_count(mut self, count: u64) -> Self {
        assert!(count > 0, "{}: 0 runs would test nothing", self.name);
        self.default_count = count;
        self
    }

    /// Names subjects and commands that only another build of the program has. A user who asks for one gets an error
    /// with the command to run instead: `started_by`, followed by the user's arguments.
    #[must_use]
    pub fn other_build(
        mut self,
        started_by: &'static str,
        subjects: &'static [&'static str],
        commands: &'static [&'static str],
    ) -> Self {
        self.other_builds.push(OtherBuild { started_by, subjects, commands });
        self
    }

    /// Adds a protocol.
    #[must_use]
    pub fn with<S: Subject + 'static>(mut self, protocol: Protocol<S>) -> Self {
        self.protocols.push(protocol.any);
        self
    }

    /// Adds the option `--name FILE`, with the help text `about`. The closure of [`Protocol::from_files`] gets the
    /// path, and builds its scenarios from the file.
    #[must_use]
    pub fn file_option(mut self, name: &'static str, about: &'static str) -> Self {
        self.files.push(FileOption { name, about, subject: None });
        self
    }

    /// Adds a protocol that needs a file, and an option that takes the file. The option is named after the subject, and
    /// giving it also selects the protocol. `about` is its help text.
    #[must_use]
    pub fn with_file<S: Subject + 'static>(mut self, protocol: Protocol<S>, about: &'static str) -> Self {
        self.files.push(FileOption { name: S::NAME, about, subject: Some(S::NAME) });
        self.with(protocol)
    }

    /// Adds the subcommand `name`, with the help text `about`. `run` gets its arguments, beginning with the name of the
    /// program and the subcommand. Its error should be a one-line message about an invalid argument or file.
    #[must_use]
    pub fn command(
        mut self,
        name: &'static str,
        about: &'static str,
        run: impl Fn(Vec<OsString>) -> Result<ExitCode, String> + 'static,
    ) -> Self {
        self.commands.push(OwnCommand { name, about, run: Box::new(run) });
        self
    }

    /// Extends the subcommand `replay`. `options` adds arguments to it. `around` is called in its place, with the
    /// parsed arguments and a function that performs the usual replay.
    #[doc(hidden)]
    #[must_use]
    pub fn extend_replay(self, options: fn(Command) -> Command, around: AroundReplay) -> Self {
        Self { replay_options: options, around_replay: around, ..self }
    }

    /// Runs the command that `arguments` name, and returns the exit code for `main`. The first argument is the program.
    ///
    /// # Panics
    /// If the program has no protocol.
    pub fn run(&self, arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
        assert!(!self.protocols.is_empty(), "{}: there is no protocol to test", self.name);
        let arguments: Vec<OsString> = arguments.into_iter().collect();
        let outcome = interrupts::end_on_signals_as_process_1().and_then(|()| self.execute(arguments.clone()));
        output::end(self.name, outcome.inspect_err(|problem| regress::note_problem(&arguments, problem)))
    }

    fn execute(&self, mut arguments: Vec<OsString>) -> Outcome {
        // Without a command, the program fuzzes.
        if arguments.len() <= 1 {
            arguments = vec![self.name.into(), "fuzz".into()];
        } else if arguments[1].to_str().is_some_and(is_option_of_a_command) {
            arguments.insert(1, "fuzz".into());
        }
        let _called = super::again::runs_command(command_of_this_process(self.cargo_options, self.alias), &arguments);
        let first = arguments[1].to_string_lossy();
        if let Some(other) = self.other_builds.iter().find(|other| other.commands.contains(&&*first)) {
            return Err(other.referral(&first, &arguments));
        }
        if let Some((other, option)) =
            self.other_builds.iter().find_map(|other| Some((other, other.file_option(&arguments)?)))
        {
            return Err(other.referral(&option, &arguments));
        }
        let matches = match self.parser().try_get_matches_from(&arguments) {
            Ok(matches) => matches,
            // clap reports `--help` and `--version` as errors too.
            Err(help) if matches!(help.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion) => {
                return help.print().map(|()| ExitCode::SUCCESS).map_err(|error| error.to_string());
            }
            Err(error) => return Err(output::usage_error(&without_hidden_suggestion(error, &self.parser()))),
        };
        if let Some((name, of_command)) = matches.subcommand()
            && let Some(command) = self.commands.iter().find(|command| command.name == name)
        {
            let own = of_command.get_many::<OsString>("arguments").unwrap_or_default().cloned();
            let title = OsString::from(format!("{} {name}", self.name));
            return (command.run)([title].into_iter().chain(own).collect());
        }
        let verb = Args::from_arg_matches(&matches).map_err(|error| output::usage_error(&error))?.verb;
        let run = || self.run_verb(&verb, &self.named_files(&matches), &arguments);
        matches.subcommand_matches("replay").map_or_else(run, |of_replay| (self.around_replay)(of_replay, &run))
    }

    fn run_verb(&self, verb: &Verb, files: &Files, arguments: &[OsString]) -> Outcome {
        let environment = Environment::read()?;
        let by_file = self.files.iter().find_map(|option| option.subject.filter(|_| files.get(option.name).is_some()));
        let on = |subject: &Option<String>| {
            if let Some((named, chosen)) = subject.as_deref().zip(by_file).filter(|(named, chosen)| named != chosen) {
                return Err(format!("--subject: '{named}' takes no --{chosen}"));
            }
            self.find(subject.as_deref().or(by_file), arguments).map_err(|problem| format!("--subject: {problem}"))
        };
        let session = |protocol: &AnyProtocol| self.session(protocol, environment.clone(), files.clone());
        // Finds the scenario that the user has named, and lets a command use it.
        let with_scenario = |target: &Target, command: &dyn Fn(&Session, Found) -> Outcome| {
            let one = on(&target.subject)?;
            let session = session(one);
            command(&session, one.find(&session, target)?)
        };
        match verb {
            Verb::Fuzz(args) => with_scenario(&args.target, &|session, found| fuzz::run(session, args, found)),
            Verb::Merge(args) => {
                let shards = Shards::find(args)?;
                let one = self.find(shards.target().subject.as_deref(), arguments)?;
                let file = |name| shards.file(name).map(|found| files.get(name).map_or(found, Into::into));
                let files = self.files.iter().filter_map(|option| Some((option.name, file(option.name)?)));
                let session = self.session(one, environment.clone(), Files(files.collect()));
                let found = one.find(&session, &shards.target())?;
                shards.merge(&session, args, found)
            }
            Verb::Replay(args) => match SeedOrTape::of_replay(args, files)? {
                SeedOrTape::Seed(seed) => {
                    with_scenario(&args.target, &|session, found| replay::of_seed(session, args, found, seed))
                }
                SeedOrTape::Tape(file) => self
                    .find_for(&file, arguments)
                    .and_then(|one| replay::of_tape(&session(one), one.subject, args, &file)),
            },
            Verb::Shrink(args) => match SeedOrTape::parse(&args.seed_or_tape)? {
                SeedOrTape::Seed(seed) => {
                    with_scenario(&args.target, &|session, found| shrink::of_seed(session, args, found, seed))
                }
                SeedOrTape::Tape(file) => {
                    args.target.check_for_tape()?;
                    let one = self.find_for(&file, arguments)?;
                    // The tape of real servers contains their cluster file.
                    let scenarios =
                        if one.subject.platform.is_users_code { one.scenarios_with(files)? } else { Vec::new() };
                    shrink::of_tape(&session(one), one.subject, args, &file, &scenarios)
                }
            },
            Verb::Explain(args) => match SeedOrTape::parse(&args.seed_or_tape)? {
                SeedOrTape::Seed(seed) => {
                    with_scenario(&args.target, &|session, found| explain::of_seed(session, args, found, seed))
                }
                SeedOrTape::Tape(file) => {
                    args.target.check_for_tape()?;
                    let one = self.find_for(&file, arguments)?;
                    explain::of_tape(&session(one), one.subject, args, &file)
                }
            },
            Verb::Regress(args) => {
                let (paths, mut cases) = (regress::tapes_in(&args.paths)?, Vec::new());
                for path in &paths {
                    let file = TapeFile::read(path)?;
                    let (mut tape, mut recorded) =
                        (file.tape(self.find_for(&file, arguments)?.subject, files)?, file.evidence());
                    let changes = update(&mut tape, &mut recorded).map_err(at(path))?;
                    cases.push(regress::Case {
                        path,
                        warnings: file.warnings(tape.subject()),
                        tape,
                        recorded,
                        changes,
                        text: file.text,
                    });
                }
                regress::run(&session(&self.protocols[0]), args, &cases)
            }
            Verb::Explore(args) => on(&args.subject).and_then(|one| one.explore(&session(one), args)),
            Verb::List(args) => list::run(args, &self.protocols),
        }
    }

    /// The protocol with this name, or the default one. `arguments` are the whole command line.
    fn find(&self, name: Option<&str>, arguments: &[OsString]) -> Result<&AnyProtocol, String> {
        let found = match name {
            None => self.protocols.first(),
            Some(name) => self.protocols.iter().find(|protocol| protocol.name() == name),
        };
        found.ok_or_else(|| {
            let name = name.unwrap_or_default();
            if let Some(other) = self.other_builds.iter().find(|other| other.subjects.contains(&name)) {
                return other.referral(name, arguments);
            }
            let known: Vec<&str> = self.protocols.iter().map(AnyProtocol::name).collect();
            format!("unknown subject '{name}'; known subjects are {}", known.join(", "))
        })
    }

    /// The protocol that a tape is for.
    fn find_for(&self, file: &TapeFile<'_>, arguments: &[OsString]) -> Result<&AnyProtocol, String> {
        let found = self.find(Some(&file.subject), arguments);
        found.map_err(|problem| format!("{}: tape: subject: {problem}", file.path.display()))
    }

    fn session(&self, protocol: &AnyProtocol, environment: Environment, files: Files) -> Session {
        let is_first = self.protocols.first().is_some_and(|first| first.name() == protocol.name());
        let is_chosen_by_file = self.files.iter().any(|option| option.subject == Some(protocol.name()));
        let scenarios = self.protocols.iter().flat_map(AnyProtocol::scenarios);
        let by_file = self.files.iter().filter_map(|option| option.subject);
        let selectors = (self.protocols.len() > 1).then_some("subject").into_iter().chain(["scenario"]).chain(by_file);
        Session {
            selectors: selectors.map(|name| format!("--{name}")).collect(),
            title: format!("{} {}", self.name, self.version),
            version: self.version,
            command: command_of_this_process(self.cargo_options, self.alias),
            environment,
            files,
            named_subject: (!is_first && !is_chosen_by_file).then(|| protocol.name()),
            default_scenario: protocol.scenarios().first().map_or(protocol.name(), |scenario| scenario.name),
            has_intro: protocol.scenarios().iter().any(|scenario| scenario.name == INTRO),
            default_count: protocol.subject.platform.seeds.unwrap_or(self.default_count),
            scenarios: scenarios.map(|scenario| scenario.name).collect(),
        }
    }

    // ---- The parser ----

    /// The parser of the command line, with the options and commands that only this program has.
    fn parser(&self) -> Command {
        let mut parser = Args::command().name(self.name).version(self.full_version);
        parser = parser.about(self.about.lines().next().unwrap_or_default().trim_end_matches('.').to_owned());
        parser = parser.long_about(args::long_about(&self.about));
        if let Some(alias) = self.alias {
            parser = parser.bin_name(alias);
        }
        let next_steps = args::next_steps(self.alias.unwrap_or(self.name));
        parser = parser.after_help(&next_steps).after_long_help(next_steps + args::CODES_AND_VARIABLES);
        let mut count = format!("{}, ", self.default_count);
        // Only real servers have a count of their own. Their option has the name of their subject.
        for protocol in &self.protocols {
            if let Some(seeds) = protocol.subject.platform.seeds {
                count += &format!("{seeds} with --{}, ", protocol.name());
            }
        }
        count += "or what RAFT_SIM_SEED or RAFT_SIM_SEEDS says";
        parser = parser.mut_subcommand("fuzz", |verb| verb.mut_arg("count", |arg| with_default(arg, &count)));
        parser = parser.mut_subcommand("replay", self.replay_options);
        let first_scenario = self.protocols.first().and_then(|protocol| protocol.scenarios().into_iter().next());
        let default_scenario = first_scenario.map_or("", |scenario| scenario.name);
        for verb in WITH_SCENARIO {
            parser = parser.mut_subcommand(verb, |verb| self.with_target(verb, default_scenario));
        }
        // A tape has its settings. It may only need to be told where its programs are.
        for option in self.files.iter().filter(|option| option.subject.is_some()) {
            let help = "Play the tapes with this file, instead of the one that each finds. For a folder, take the file \
                of that name there";
            let arg = option.arg().help(help);
            parser = parser.mut_subcommand("regress", |verb| verb.arg(arg));
            let arg = option.arg().help("Where the file of the shards is now, if it has moved");
            parser = parser.mut_subcommand("merge", |verb| verb.arg(arg));
        }
        let has_pre_vote = self.protocols.iter().any(AnyProtocol::has_settings_to_explore);
        parser = parser.mut_subcommand("explore", |verb| {
            self.with_subject(verb).mut_arg("pre_vote", |option| option.hide(!has_pre_vote))
        });
        for OwnCommand { name, about, .. } in &self.commands {
            let arguments = Arg::new("arguments").num_args(0..).trailing_var_arg(true).allow_hyphen_values(true);
            let arguments = arguments.value_parser(value_parser!(OsString));
            let own = Command::new(*name).about(*about).disable_help_flag(true).arg(arguments);
            // A program may have had a command before `sim` got one of the same name.
            let is_taken = parser.find_subcommand(name).is_some();
            parser = if is_taken { parser.mut_subcommand(name, |_| own) } else { parser.subcommand(own) };
        }
        parser
    }

    /// Adds the options of this program to a command that takes a scenario, and names the default scenario.
    fn with_target(&self, mut verb: Command, default_scenario: &str) -> Command {
        verb = verb.mut_arg("scenario", |arg| with_default(arg, default_scenario));
        for option in &self.files {
            // If a program's option has the name of one of these, that of `sim` makes room.
            if let Some((_, id)) = LATER_OPTIONS.iter().find(|(name, _)| *name == option.name)
                && verb.get_arguments().any(|arg| arg.get_id() == id)
            {
                verb = verb.mut_arg(id, |arg| arg.long(*id).hide(true));
            }
            verb = verb.arg(option.arg());
        }
        self.with_subject(verb)
    }

    /// Names the default protocol in the help of `--subject`, or hides the option if there is only one.
    fn with_subject(&self, verb: Command) -> Command {
        let default = self.protocols.first().map_or("", AnyProtocol::name);
        let is_alone = self.protocols.len() == 1;
        verb.mut_arg("subject", |arg| with_default(arg, default).hide(is_alone))
    }

    fn named_files(&self, matches: &ArgMatches) -> Files {
        let Some((verb, matches)) = matches.subcommand() else { return Files::default() };
        let is_taken = |option: &&FileOption| {
            WITH_SCENARIO.contains(&verb) || matches!(verb, "regress" | "merge") && option.subject.is_some()
        };
        let named = |FileOption { name, .. }: &FileOption| Some((*name, matches.get_one::<PathBuf>(name)?.clone()));
        Files(self.files.iter().filter(is_taken).filter_map(named).collect())
    }
}

/// True for a long option that the program does not have without a command.
fn is_option_of_a_command(argument: &str) -> bool {
    argument.starts_with("--") && !matches!(argument, "--" | "--help" | "--version")
}

/// Adds the default value of an option to its help.
fn with_default(arg: Arg, default: &str) -> Arg {
    let help = arg.get_help().map(StyledStr::to_string).unwrap_or_default();
    arg.help(format!("{help} [default: {default}]"))
}

impl std::fmt::Debug for Program {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Program").field("name", &self.name).finish_non_exhaustive()
    }
}

/// clap also suggests options that `--help` does not show.
fn without_hidden_suggestion(mut error: clap::Error, parser: &Command) -> clap::Error {
    let suggested = error.get(ContextKind::SuggestedArg).map(ToString::to_string).unwrap_or_default();
    let mut hidden = parser.get_subcommands().flat_map(Command::get_arguments).filter(|option| option.is_hide_set());
    if hidden.any(|option| option.get_long().is_some() && option.get_long() == suggested.strip_prefix("--")) {
        error.insert(ContextKind::SuggestedArg, ContextValue::None);
    }
    error
}
