//! [`Test`]: a test of services on tokio, without a trait to implement.

use std::cell::RefCell;
use std::fmt;
use std::net::IpAddr;
use std::panic::{AssertUnwindSafe, Location};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use litemap::LiteMap;

use super::check::{check, first_failure, first_half};
use super::tapes::check_tape;
use crate::analysis::run::{CampaignReport, Scenario};
use crate::interfaces::program::map::{AnyError, MapAnswer, MapCommand};
use crate::nemesis::Nemesis;
use sim_engine::base::{Environment, HostSet, MAX_HOSTS, Names, NodeId};
use sim_engine::histories::workload::{Call, Reply, Rules, Workload};
use sim_engine::model::findings::{Class, Failure};
use sim_engine::model::plan::{Engine, FaultClass, HostRole, LONGEST_NS, Pct};
use sim_engine::simulator::subject::system::AfterRun;
use sim_engine::simulator::subject::{Layout, Options, Platform, SubjectInfo, System, find_hosts};
use sim_histories::raft_facts::Patterns;
use sim_programs::program::hosts::{AddedCode, Code, Either};
use sim_programs::program::script::{Error, Faults};
use sim_programs::program::{Node, Process};

/// The name of the host that runs the workload.
const WORKLOAD: &str = "workload";
/// The shortest timeout that a service is taken to have, unless its longest one is very short too. A script expects its requests to
/// succeed, so it gets shorter latencies and holds.
const SHORTEST_NS: u64 = 100_000_000;
const SHORTEST_WITH_SCRIPTS_NS: u64 = 10_000_000;

/// A test of services on tokio: hosts with names, and clients that cause faults and check what happens.
///
/// ```
/// use sim::net::{TcpListener, TcpStream};
/// use std::time::Duration;
/// use tokio::time::timeout;
///
/// async fn serve() -> std::io::Result<()> {
///     let listener = TcpListener::bind("0.0.0.0:3000").await?;
///     loop {
///         listener.accept().await?;
///     }
/// }
///
/// sim::Test::new()
///     .host("db", serve)
///     .client("app", async |faults| {
///         faults.partition("app", "db");
///         assert!(timeout(Duration::from_secs(1), TcpStream::connect("db:3000")).await.is_err());
///         faults.heal();
///         TcpStream::connect("db:3000").await?;
///         Ok(())
///     })
///     .check(20);
/// ```
///
/// Each host has its own runtime, [sockets](crate::net) and [files](crate::fs). The seed decides the latencies and the order of
/// tasks. [`faults`](Self::faults), [`workload`](Self::workload) and [`eventually`](Self::eventually) let it decide more. This needs the
/// features `io` and `tokio`, and [tokio's flag](crate::program#tokio).
///
/// The closures are called in each run, so they must not capture anything that changes. Put that into a
/// [`PerRun`](crate::script::PerRun).
///
/// # Panics
/// The builder methods panic if a name is already used or is not a valid host name, or if there are more than 64 hosts.
/// Clients count as hosts.
#[derive(Clone)]
#[must_use = "nothing runs until `check` is called"]
#[non_exhaustive]
pub struct Test {
    names: Vec<String>,
    roles: Vec<HostRole>,
    code: Vec<AddedCode>,
    workload: Option<Code>,
    /// `None` if the workload is that of puts and gets.
    rules: Option<Rules>,
    nemesis: Option<Nemesis>,
    after: Vec<AfterRun>,
    timeout: Duration,
    within: Duration,
    options: Options,
    /// `None` unless the hosts state facts of Raft.
    raft_patterns: Option<Patterns>,
    without: Vec<String>,
}

impl Test {
    /// A test without hosts.
    pub fn new() -> Self {
        Self {
            names: Vec::new(),
            roles: Vec::new(),
            code: Vec::new(),
            workload: None,
            rules: None,
            nemesis: None,
            after: Vec::new(),
            timeout: Duration::from_millis(200),
            within: Duration::from_secs(300),
            options: Options::new(),
            raft_patterns: None,
            without: Vec::new(),
        }
    }

    // ---- Hosts ----

    /// Adds a host that runs `serve`, at the start and after each crash. An error or a panic fails the test, unless it follows an
    /// error of the disk. Tasks that it has spawned go on after it has returned.
    ///
    /// A closure that uses `?` must name its type of error: `async || -> io::Result<()> { ... }`.
    #[track_caller]
    pub fn host<E: Into<Error>>(
        self,
        name: &str,
        serve: impl AsyncFn() -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        let serve = Arc::new(async move |_| serve().await.map_err(Error::of_host));
        self.with_role(name, vec![(name.to_owned(), Code::Host(serve, 1))])
    }

    /// Adds `count` [hosts](Self::host) of one role. For the role `store`, they are `store-1`, `store-2` and so on.
    /// `serve` gets the number in the host's name. Panics if `count` is 0.
    #[track_caller]
    pub fn hosts<E: Into<Error>>(
        self,
        role: &str,
        count: u8,
        serve: impl AsyncFn(u8) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        assert!(count > 0, "the role {role:?} has no hosts");
        let serve = Arc::new(async move |number| serve(number).await.map_err(Error::of_host));
        let host = |number| (format!("{role}-{number}"), Code::Host(serve.clone(), number));
        self.with_role(role, (1..=count).map(host).collect())
    }

    /// Adds a host that runs `script` once. The test fails if the script returns an error, panics, or does not end
    /// [in time](Self::within).
    ///
    /// All clients start once the hosts are idle: no message or sync is pending, and no timer is due within a
    /// millisecond. After one second, they start anyway.
    #[track_caller]
    pub fn client(self, name: &str, script: impl AsyncFn(Faults) -> Result<(), Error> + Send + Sync + 'static) -> Self {
        self.with_role(name, vec![(name.to_owned(), Code::Client(Arc::new(script)))])
    }

    #[track_caller]
    fn with_role(mut self, role: &str, hosts: Vec<(String, Code)>) -> Self {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        assert!(
            !role.is_empty() && role.chars().all(is_plain) && role.parse::<IpAddr>().is_err(),
            "{role:?} is no host name: use letters, digits, '-', '_' and '.'"
        );
        for name in hosts.iter().map(|(name, _)| name.as_str()).chain([role]) {
            let is_taken = name.eq_ignore_ascii_case("localhost") || find_hosts(&self.names, &self.roles, name).is_ok();
            assert!(!is_taken, "the name {name:?} is taken");
        }
        let (first, all) = (self.names.len(), self.names.len() + hosts.len());
        assert!(all <= MAX_HOSTS, "with {role:?}, the test has {all} hosts and clients; the limit is {MAX_HOSTS}");
        let is_client = matches!(hosts[0].1, Code::Client(_) | Code::Condition(..));
        self.roles.push(HostRole {
            name: role.to_owned(),
            hosts: HostSet::all(all as u8).difference(HostSet::all(first as u8)),
            most_struck: if is_client { 0 } else { hosts.len() },
        });
        for (name, code) in hosts {
            self.names.push(name);
            self.code.push((code, Location::caller()));
        }
        self
    }

    // ---- What the seed adds ----

    /// Adds random faults of the classes in `nemesis`, such as [`Nemesis::crashes`]. They affect single hosts, a
    /// minority or all hosts of a role, and the links between roles. Of a client, only the links can fail.
    /// `nemesis.nodes` is ignored.
    pub fn faults(self, nemesis: Nemesis) -> Self {
        Self { nemesis: Some(nemesis), ..self }
    }

    /// Exempts the processes, disks and clocks of `role` from the [random faults](Self::faults). Its links can still
    /// fail.
    #[track_caller]
    pub fn spare(self, role: &str) -> Self {
        self.limit_faults(role, |_| 0)
    }

    /// Like [`spare`](Self::spare), for a majority of the role's hosts. Each seed chooses its own majority.
    #[track_caller]
    pub fn spare_majority(self, role: &str) -> Self {
        self.limit_faults(role, |hosts| (hosts - 1) / 2)
    }

    #[track_caller]
    fn limit_faults(mut self, name: &str, most_struck: fn(usize) -> usize) -> Self {
        let known: Vec<String> = self.roles.iter().map(|role| role.name.clone()).collect();
        let Some(role) = self.roles.iter_mut().find(|role| role.name.eq_ignore_ascii_case(name)) else {
            panic!("there is no role {name:?} so far. The roles are: {}", known.join(", "));
        };
        role.most_struck = most_struck(role.hosts.len());
        self
    }

    /// Adds the host `workload`, which puts and gets values at random. It has up to four clients, and in some runs
    /// without a script up to 64. A client that gives up on a call begins its next one, while the first goes on. What
    /// clients see must be linearizable, and after the faults their requests must succeed.
    ///
    /// `connect` creates your client, at the start and after each crash of this host. Keys and values are decimal
    /// numbers, and no value is written twice. `put` and `get` must always return, so they need a timeout. An error
    /// means that the outcome is unknown. For a key without a value, `get` returns `Ok(None)`.
    ///
    /// ```
    /// # struct Client;
    /// # impl Client {
    /// #     fn new(_: &str) -> Self { Self }
    /// #     async fn put(&self, _: &str, _: String) -> std::io::Result<()> { Ok(()) }
    /// #     async fn get(&self, _: &str) -> std::io::Result<Option<String>> { Ok(None) }
    /// # }
    /// let test = sim::Test::new().workload(
    ///     || Client::new("db:3000"),
    ///     async |client, key, value| client.put(&key, value).await,
    ///     async |client, key| client.get(&key).await,
    /// );
    /// ```
    #[track_caller]
    pub fn workload<C: 'static, E: Into<AnyError>, F: Into<AnyError>>(
        self,
        connect: impl Fn() -> C + Send + Sync + 'static,
        put: impl AsyncFn(&C, String, String) -> Result<(), E> + Send + Sync + 'static,
        get: impl AsyncFn(&C, String) -> Result<Option<String>, F> + Send + Sync + 'static,
    ) -> Self {
        assert!(self.workload.is_none(), "a test has one workload");
        let calls = Arc::new((put, get));
        let run = async move |node: Node<System>| {
            let (client, calls) = (connect(), Arc::clone(&calls));
            let call = async move |command| {
                let Either::Plain(command): Either<MapCommand, _> = command else {
                    unreachable!("the test has no such workload")
                };
                Ok(Either::Plain(match command.texts() {
                    (key, Some(value)) => {
                        calls.0(&client, key, value).await.map_err(E::into)?;
                        MapAnswer::Done
                    }
                    (key, None) => MapAnswer::Found(calls.1(&client, key).await.map_err(F::into)?),
                }))
            };
            Ok(node.for_each_command(call).await?)
        };
        Self { workload: Some(Code::Workload(Arc::new(run))), ..self }
    }

    /// Like [`workload`](Self::workload), for a [set, a log, transactions or another workload](crate::workload).
    ///
    /// `connect` creates one of your clients for each simulated client, and again after a crash of this host. `call`
    /// performs one call with it, and must always return. An error means that the outcome is unknown. Return
    /// [`Reply::Failed`] if the call certainly had no effect.
    ///
    /// ```
    /// use sim::workload::{Action, Guarantee, Reply, Workload};
    /// # struct Client;
    /// # impl Client {
    /// #     fn new(_: &str) -> Self { Self }
    /// #     async fn add(&self, _: u64) -> std::io::Result<()> { Ok(()) }
    /// #     async fn members(&self) -> std::io::Result<Vec<u64>> { Ok(Vec::new()) }
    /// # }
    ///
    /// let test = sim::Test::new().calls(
    ///     Workload::set().promises(Guarantee::Eventual),
    ///     || Client::new("db:3000"),
    ///     async |client, call| match call.action {
    ///         Action::Add { value } => client.add(value).await.map(|()| Reply::Done),
    ///         Action::Read => client.members().await.map(Reply::Values),
    ///         _ => unreachable!(),
    ///     },
    /// );
    /// ```
    #[track_caller]
    pub fn calls<C: 'static, E: Into<AnyError>>(
        self,
        workload: Workload,
        connect: impl Fn() -> C + Send + Sync + 'static,
        call: impl AsyncFn(&C, Call) -> Result<Reply, E> + Send + Sync + 'static,
    ) -> Self {
        assert!(self.workload.is_none(), "a test has one workload");
        let code = Arc::new((connect, call));
        let run = async move |node: Node<System>| {
            let (clients, code) = (RefCell::new(LiteMap::<u16, Rc<C>>::new()), Arc::clone(&code));
            let call = async move |command| {
                let Either::OfWorkload(call @ Call { client, .. }) = command else {
                    unreachable!("the test has a workload")
                };
                let client = Rc::clone(clients.borrow_mut().entry(client).or_insert_with(|| Rc::new(code.0())));
                code.1(&client, call).await.map(Either::OfWorkload).map_err(E::into)
            };
            Ok(node.for_each_command(call).await?)
        };
        Self { workload: Some(Code::Workload(Arc::new(run))), rules: Some(workload.rules), ..self }
    }

    /// Adds a host that calls `condition` repeatedly, once the scripts and the random faults have ended. The condition
    /// must return `Ok` before the [recovery deadline](Scenario::with_liveness), and keep doing so. A panic fails the
    /// test at once.
    #[track_caller]
    pub fn eventually(
        self,
        name: &str,
        condition: impl AsyncFn() -> Result<(), Error> + Send + Sync + 'static,
    ) -> Self {
        let code = Code::Condition(Arc::new(async move |()| condition().await), Duration::ZERO);
        self.with_role(name, vec![(name.to_owned(), code)])
    }

    /// Calls `check` at the end of each run that has not failed, to look at its [values](crate::script::PerRun). An
    /// error or a panic fails the run. It runs on no host, so it has no sockets, files or timers.
    pub fn after(mut self, check: impl Fn() -> Result<(), Error> + Send + Sync + 'static) -> Self {
        self.after.push(Arc::new(move || check().map_err(|error| error.report())));
        self
    }

    // ---- Raft's rules ----

    /// Declares that the hosts log facts of Raft, as [`Options::with_raft_facts`] describes.
    pub fn raft_facts(self) -> Self {
        self.raft_library("facts")
    }

    /// Like [`raft_facts`](Self::raft_facts), and also derives facts from the log lines of the library `name`. Use
    /// `"raft-rs"` for the crate `raft`, and forward its logger to `log` or `tracing`.
    ///
    /// # Panics
    /// If there are no patterns for a library of this name.
    #[track_caller]
    pub fn raft_library(mut self, name: &str) -> Self {
        match self.raft_patterns.get_or_insert_default().add_library(name) {
            Ok(()) => self,
            Err(problem) => panic!("raft_library: {problem}"),
        }
    }

    /// Like [`raft_facts`](Self::raft_facts), and also treats each log line that matches `pattern` as a fact of this
    /// `kind`. The pattern's named groups become the fields of the fact. The matched text consists of the line's
    /// target, message and fields.
    ///
    /// ```
    /// let test = sim::Test::new().raft_pattern("leader", r"became leader at term (?<term>\d+)");
    /// ```
    ///
    /// # Panics
    /// If `kind` is unknown, or `pattern` is not a valid regular expression with the groups that this kind needs.
    #[track_caller]
    pub fn raft_pattern(mut self, kind: &str, pattern: &str) -> Self {
        match self.raft_patterns.get_or_insert_default().add(kind, pattern) {
            Ok(()) => self,
            Err(problem) => panic!("raft_pattern: {problem}"),
        }
    }

    // ---- Settings ----

    /// Declares the longest timeout of the services and their clients, 200 ms by default. The length of random faults
    /// and the recovery deadline scale with it.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Sets how long the scripts may take in virtual time, five minutes by default. With [random faults](Self::faults),
    /// the time counts from the end of those faults.
    pub fn within(self, within: Duration) -> Self {
        Self { within, ..self }
    }

    /// Opts out of these checkers, fault classes and stages, as [`Scenario::without`] describes.
    pub fn without(mut self, names: &[&str]) -> Self {
        self.without.extend(names.iter().map(|name| (*name).to_owned()));
        self
    }

    /// Further choices, such as [`Options::on_one_thread`].
    pub fn options(self, options: Options) -> Self {
        Self { options, ..self }
    }

    // ---- Running it ----

    /// Runs the seeds `0..seeds`, as [`sim::check`](crate::check) does.
    ///
    /// # Panics
    /// If a run fails. The text has the run, the command that replays it, and the folder with its tape and its page.
    #[track_caller]
    pub fn check(&self, seeds: u64) -> CampaignReport {
        check(&self.scenario("hosts"), seeds)
    }

    /// Makes the runs of [`check`](Self::check) until one fails, and returns its failure. It shrinks nothing and writes
    /// no files. The environment does not change the seeds.
    ///
    /// In the returned failure, `checker` has the name that reports show: `assertion` for a panic, and `script` for an
    /// error that a script returned. In both cases, the kind and the signature are those of a crash, as in tapes.
    ///
    /// # Panics
    /// If all runs pass, or if a run has no verdict or does not repeat itself.
    #[track_caller]
    pub fn expect_failure(&self, seeds: u64) -> Failure {
        match self.find_failure(seeds) {
            Ok(Some((_, failure))) if failure.class() < Class::Divergence => {
                Failure { checker: failure.checker_in_words().to_owned(), ..failure }
            }
            Ok(Some((seed, failure))) => panic!("seed {seed:#x} has no verdict: {}", failure.with_detail(2)),
            Ok(None) => panic!("the test is expected to fail, but all {seeds} seeds pass"),
            Err(problem) => panic!("{problem}"),
        }
    }

    #[track_caller]
    fn find_failure(&self, seeds: u64) -> Result<Option<(u64, Failure)>, String> {
        let _called = super::runs_seeds(&Environment::read()?);
        let scenario = self.scenario("hosts").erased();
        for seed in 0..seeds {
            if let Some(failure) = scenario.run(seed).map_err(|problem| problem.to_string())?.failure {
                return Ok(Some((seed, failure)));
            }
        }
        if !scenario.subject().platform.has_other_orders {
            return Ok(None);
        }
        first_failure(&scenario.under(Engine::Pct(Pct::USUAL)), first_half(0..seeds))
            .map_err(|problem| problem.to_string())
    }

    /// Plays the tape of a run of this test, as [`sim::check_tape`](crate::check_tape) does.
    ///
    /// # Panics
    /// If the run fails, or the tape is for other hosts.
    #[track_caller]
    pub fn check_tape(&self, json: &str) {
        System::forget_all();
        let _makes_the_system = self.scenario("hosts");
        check_tape::<Process<System>>(json);
    }

    /// The test as a scenario: for the command line, for proptest, or for [long runs](Scenario::with_long_runs).
    ///
    /// # Panics
    /// If the test has no client, no workload, no condition and no facts.
    #[must_use]
    #[track_caller]
    pub fn scenario(&self, name: &'static str) -> Scenario<Process<System>> {
        let test = match &self.workload {
            Some(code) => self.clone().with_role(WORKLOAD, vec![(WORKLOAD.to_owned(), code.clone())]),
            None => self.clone(),
        };
        let system = test.system(name);
        let SubjectInfo { has_scripts, has_clients, has_eventually, client_hosts, options, .. } = system.0.subject;
        assert!(
            has_scripts || has_clients || has_eventually || options.has_raft_facts,
            "the test checks nothing: call `client`, `workload`, `calls`, `eventually` or `raft_facts`"
        );
        let mut nemesis = self.nemesis.clone().unwrap_or_else(|| Nemesis::plain(&[]));
        nemesis.nodes = vec![((test.names.len() as u8).saturating_sub(client_hosts), 1)];
        (nemesis.clients, nemesis.heal_ppm, nemesis.operations) = ((1, 4), 0, Vec::new());
        if has_scripts {
            // For the crashes of scripts.
            nemesis.faults.push(FaultClass::LostWrite);
            nemesis.about.push(FaultClass::LostWrite);
        }
        let longest_ns = in_ns(self.timeout);
        let shortest_ns = match has_scripts {
            true => (longest_ns / 20).min(SHORTEST_WITH_SCRIPTS_NS),
            false => (longest_ns / 2).min(SHORTEST_NS),
        };
        let mut scenario = Scenario::from_nemesis(name, nemesis, system, (shortest_ns, longest_ns)).with_buggify();
        // Which classes can strike depends on the hosts, and on which of them are spared. So no campaign must meet them all.
        scenario.faults.clear();
        let scenario = scenario.without(&Vec::from_iter(self.without.iter().map(String::as_str)));
        if has_clients || has_eventually { scenario.with_liveness() } else { scenario }
    }

    fn system(&self, scenario: &'static str) -> System {
        let with = |is_meant: fn(&Code) -> bool| -> HostSet {
            (0..).map(NodeId).zip(&self.code).filter(|(_, (code, _))| is_meant(code)).map(|(node, _)| node).collect()
        };
        let clients = with(|code| matches!(code, Code::Client(_)));
        let conditions = with(|code| matches!(code, Code::Condition(..)));
        let mut code = self.code.clone();
        for (code, _) in &mut code {
            if let Code::Condition(_, pause) = code {
                *pause = self.timeout;
            }
        }
        System::new(Layout {
            scenario,
            subject: subject(self, !clients.is_empty(), !conditions.is_empty()),
            names: Names::new(self.names.clone()),
            roles: self.roles.clone(),
            clients,
            conditions,
            within_ns: in_ns(self.within),
            has_drawn_faults: self.nemesis.is_some(),
            raft_patterns: self.raft_patterns.clone().map(Patterns::erased),
            after: AssertUnwindSafe(self.after.clone()),
            code: AssertUnwindSafe(Box::new(code)),
        })
    }
}

fn in_ns(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX).min(LONGEST_NS)
}

/// The constants of a test that has these parts.
fn subject(test: &Test, has_scripts: bool, has_condition: bool) -> SubjectInfo {
    let (has_workload, options) = (test.workload.is_some(), test.options);
    let mut info = SubjectInfo::of::<Process<System>>().clone();
    info.workload = test.rules;
    (info.has_scripts, info.has_clients, info.has_eventually) = (has_scripts, has_workload, has_condition);
    (info.client_hosts, info.options) = (has_workload.into(), options);
    info.options.uses_tokio = true;
    info.options.has_raft_facts |= test.raft_patterns.is_some();
    info.platform =
        if has_scripts || !test.after.is_empty() { &Platform::SCRIPTED_SERVICES } else { &Platform::SERVICES };
    info
}

impl Default for Test {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for Test {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Test").field("hosts", &self.names).finish_non_exhaustive()
    }
}
