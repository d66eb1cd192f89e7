//! The store under power failures. `RAFT_SIM_SEED=0x2a cargo test` runs one seed, `RAFT_SIM_SEEDS=2000` that many.
#![cfg(unix)]

use std::error::Error;
use std::os::unix::fs::FileExt;
use std::rc::Rc;

use redb::{BackendError, Database, Durability, StorageBackend};
use redb_store::Store;
use sim::fs::blocking::{self as fs, File};
use sim::linearizability::{Access, Outcome, Value, Verb};
use sim::program::{Node, Process, Program, Request};
use sim::{Campaign, Choice, FaultClass, Nemesis, Scenario};

/// A simulated file as the storage of redb.
#[derive(Debug)]
struct Backend(File);

impl StorageBackend for Backend {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.0.metadata()?.len())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        Ok(self.0.read_exact_at(out, offset)?)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        Ok(self.0.set_len(len)?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(self.0.sync_data()?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        Ok(self.0.write_all_at(data, offset)?)
    }
}

/// A new database gets its name only when it is complete. redb would refuse to open half of one.
fn open(durability: Durability) -> Result<Store, Box<dyn Error>> {
    let is_new = !fs::exists("store")?;
    let file = File::options().read(true).write(true).create(true).truncate(is_new).open(if is_new {
        "new"
    } else {
        "store"
    })?;
    let store = Store::new(Database::builder().create_with_backend(Backend(file))?, durability)?;
    if is_new {
        fs::rename("new", "store")?;
    }
    File::open("/")?.sync_all()?;
    Ok(store)
}

struct Server;

#[derive(Clone, Copy, Debug)]
enum Command {
    Get {
        key: u64,
    },
    /// The value repeats `word`, so that some values take several pages.
    Put {
        key: u64,
        word: u64,
        times: usize,
    },
}

fn value(word: u64, times: usize) -> Vec<u8> {
    word.to_le_bytes().repeat(times)
}

impl Program for Server {
    /// False if durability is switched off.
    type Settings = bool;
    type Message = ();
    type Command = Command;
    type Answer = Outcome;
    type Disk = sim::fs::Drive;
    type View = ();

    const NAME: &'static str = "redb-store";

    async fn run(node: Node<Self>) -> Result<(), String> {
        let durability = if *node.settings() { Durability::Immediate } else { Durability::None };
        let store = Rc::new(node.spawn_blocking(move || open(durability)).await.map_err(|error| error.to_string())?);
        loop {
            let (Request { command, client }, store) = (node.recv_request().await, Rc::clone(&store));
            let done = node.spawn_blocking(move || match command {
                Command::Get { key } => store.get(key).map(|found| Outcome::Found(found.as_deref().map(Value::of))),
                Command::Put { key, word, times } => store.put(key, &value(word, times)).map(|()| Outcome::Done),
            });
            client.answer(done.await.map_err(|error| error.to_string())?);
        }
    }

    fn draw_command(_: &bool, client: u16, number: u32, choice: &mut Choice) -> Command {
        let (key, times) = (choice.below(4), *choice.pick(&[1, 1, 40, 700]));
        match choice.chance_ppm(500_000) {
            true => Command::Get { key },
            false => Command::Put { key, word: u64::from(client) << 32 | u64::from(number), times },
        }
    }

    fn access(command: &Command) -> Option<Access> {
        Some(match *command {
            Command::Get { key } => Access { key, verb: Verb::Get },
            Command::Put { key, word, times } => Access { key, verb: Verb::Put(Value::of(&value(word, times))) },
        })
    }

    fn outcome(answer: &Outcome) -> Option<Outcome> {
        Some(*answer)
    }
}

fn scenario(is_durable: bool) -> Scenario<Process<Server>> {
    use FaultClass::{Ambush, Crash, CrashInWrite, LostWrite, ProcessCrash, SlowDisk};
    let faults = Nemesis::plain(&[Crash, CrashInWrite, LostWrite, ProcessCrash, SlowDisk, Ambush]);
    let nemesis =
        Nemesis { nodes: vec![(1, 1)], about: vec![Crash, CrashInWrite, LostWrite], clients: (1, 2), ..faults };
    Scenario::standard("power-failures", nemesis, is_durable, (100_000_000, 200_000_000))
}

#[test]
fn every_committed_transaction_survives() {
    let report = sim::check(&scenario(true), 100);
    let in_syncs = report.totals.faults[FaultClass::CrashInWrite];
    println!("{} operations, {in_syncs} crashes during a sync", report.totals.operations);
    assert!(report.totals.operations > 1_000 && in_syncs > 20);
}

#[test]
fn a_transaction_is_lost_without_durability() {
    let campaign = Campaign { seeds: 0..100, jobs: 1, fail_fast: true };
    let (seed, failure) =
        campaign.run(&scenario(false), |_| true).expect("valid plans").failures.pop().expect("a failure");
    println!("seed {seed:#x}: {}", failure.detail);
    assert_eq!(failure.checker, "linearizability");
}

#[test]
#[ignore = "a measurement: see tests/bugs/EXAMPLES.md in the repository of the simulator"]
fn detection_rates() {
    let campaign = Campaign { seeds: 0..200, jobs: 2, fail_fast: false };
    let report = campaign.run(&scenario(false), |_| true).expect("valid plans");
    let found = report.failures.iter().filter(|(_, failure)| failure.checker == "linearizability").count();
    println!("rate: redb-store/no-durability linearizability {found} {}", report.runs);
    assert!(found > 0);
}
