//! From a cluster file to a scenario.

use std::path::Path;

use sim::faults::{Moment, Step};
use sim::os::Packet;
use sim::{Scenario, Subject};

use crate::Server;
use crate::cluster::{Protocol, Suite};
use crate::host::{Limit, Sandbox};

/// The scenario of a cluster file, for [`sim::check`] and for campaigns. Its runs are checked as its workload says, and for liveness.
///
/// # Errors
/// One line that says what is wrong in the file, or what this machine must allow.
pub fn scenario(file: impl AsRef<Path>) -> Result<Scenario<Server>, String> {
    let file = file.as_ref();
    let suite = Suite::read(file).map_err(|problem| format!("{}: {problem}", file.display()))?;
    Sandbox::new(0).map_err(|Limit(problem)| problem)?;
    let (mut classes, recovery) = (Vec::new(), suite.0[0].0.faults.recovery());
    for class in suite.0.iter().flat_map(|cluster| cluster.0.expected_classes()) {
        classes.extend(Some(class).filter(|class| !classes.contains(class)));
    }
    let without = suite.0[0].0.without.clone();
    let has_clients = suite.0.iter().any(|cluster| cluster.0.workload.has_clients());
    let line = Packet::KINDS.len() as u8;
    let mut scenario = Scenario::new("cluster", "the real servers of a cluster file", &classes, move |choice| {
        let mut plan = suite.draw(choice).draw_plan(line, choice);
        let is_maelstrom = plan.settings.0.workload.protocol == Protocol::Maelstrom;
        // Maelstrom's nodes send only lines.
        for trigger in plan.steps.iter_mut().filter_map(Step::trigger_mut).filter(|_| is_maelstrom) {
            if let Moment::Sent { kind } = &mut trigger.moment {
                *kind = line;
            }
        }
        plan
    });
    scenario.features = Server::FEATURES[..has_clients.into()].to_vec();
    let scenario = scenario.without(&Vec::from_iter(without.iter().map(String::as_str)));
    sim::__private::check_opt_outs(&scenario).map_err(|problem| format!("{}: without: {problem}", file.display()))?;
    Ok(match recovery {
        Some(bound) => scenario.with_liveness_within(bound),
        None => scenario.with_liveness(),
    })
}

/// True if this machine can run real servers. If not, it prints why, also where `cargo test` captures the output of tests.
#[must_use]
pub fn is_available() -> bool {
    use std::io::Write;
    let Err(Limit(problem)) = Sandbox::new(0) else { return true };
    // Nothing else can be done about a standard error that is closed.
    let _ = writeln!(std::io::stderr(), "skipped {}: {problem}", std::thread::current().name().unwrap_or("a test"));
    false
}

/// Gives a command line the option `--cluster FILE`.
#[cfg(feature = "command-line")]
#[must_use]
pub fn add_to(program: sim::command_line::Program) -> sim::command_line::Program {
    let protocol = sim::command_line::Protocol::from_files(
        "unmodified Linux servers, as --cluster FILE describes them",
        |files| {
            let file = files.get(Server::NAME).ok_or("--subject: cluster needs --cluster FILE")?;
            let scenario = scenario(file)?;
            // One workload with client machines is enough.
            let settings = (0..64).map(|seed| scenario.plan(seed).settings.0).max_by_key(|one| one.workload.machines);
            let note = settings.as_deref().map(note_on).unwrap_or_default();
            Ok([scenario].into_iter().collect::<sim::command_line::Scenarios<Server>>().with_note(note))
        },
    );
    program.with_file(protocol, "Test the unmodified Linux servers that this cluster file (TOML) describes")
}

/// What the summary of a campaign says about the choices of its file.
#[cfg(feature = "command-line")]
fn note_on(cluster: &crate::cluster::Description) -> String {
    use crate::cluster::{FIRST_START_ONE_IN, FileSystemKind, FirstStarts};
    let (mut lines, has_servers) = (Vec::new(), cluster.workload.protocol != Protocol::Maelstrom);
    if cluster.file_system() == FileSystemKind::Journalling && has_servers {
        lines.push("Note: this file system hides a tail of zeros, a retried fsync and a lost rename. Remove the key file_system.".to_owned());
    }
    if cluster.workload.machines == 0 && has_servers && cluster.workload.has_clients() {
        lines.push("Note: clients run on the machines of the servers, so their connections never break. Set workload.machines.".to_owned());
    }
    if cluster.waits_until_ready() && cluster.first_starts.is_none_or(|seeds| seeds == FirstStarts::Some) {
        lines.push(format!("Note: 1 in {FIRST_START_ONE_IN} seeds is a first start, from empty disks. To leave those out, write first_starts = \"none\"."));
    }
    lines.join("\n")
}
