//! From a cluster file to a scenario.

use std::path::Path;

use sim::Scenario;

use crate::Server;
use crate::host::{Limit, Sandbox};
use crate::server::scenarios_of_file;

/// The scenario of a cluster file, for [`sim::check`] and for campaigns. Its runs are checked as its workload says, and for liveness.
///
/// Unless the file has the keys `date` and `workload.machines`, this starts the servers once, to find values for those.
///
/// # Errors
/// One line that says what is wrong in the file, or what this machine must allow.
pub fn scenario(file: impl AsRef<Path>) -> Result<Scenario<Server>, String> {
    scenarios_of_file(file.as_ref()).map(|(scenario, _)| scenario)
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
            let file = files.get(<Server as sim::Subject>::NAME).ok_or("--subject: cluster needs --cluster FILE")?;
            let (scenario, earlier) = scenarios_of_file(file)?;
            // One workload with client machines is enough.
            let settings = (0..64).map(|seed| scenario.plan(seed).settings.0).max_by_key(|one| one.workload.machines());
            let note = settings.as_deref().map(note_on).unwrap_or_default();
            Ok([scenario]
                .into_iter()
                .collect::<sim::command_line::Scenarios<Server>>()
                .with_note(note)
                .with_earlier(&earlier))
        },
    );
    program.with_file(protocol, "Test the unmodified Linux servers that this cluster file (TOML) describes")
}

/// What the summary of a campaign says about the choices of its file.
#[cfg(feature = "command-line")]
fn note_on(cluster: &crate::cluster::Description) -> String {
    use crate::cluster::{FIRST_START_ONE_IN, FileSystemKind, FirstStarts, Protocol};
    let (mut lines, has_servers) = (Vec::new(), cluster.workload.protocol != Protocol::Maelstrom);
    if cluster.file_system() == FileSystemKind::Journalling && has_servers {
        lines.push("Note: this file system hides a tail of zeros, a retried fsync and a lost rename. Remove the key file_system.".to_owned());
    }
    if cluster.workload.machines() == 0 && has_servers && cluster.workload.has_clients() {
        let note = "Note: clients run on the machines of the servers, so their connections never break. To change \
            that, let the servers accept other machines, and write workload.machines = 1.";
        lines.push(note.to_owned());
    }
    lines.extend(cluster.notes_on_date.iter().map(|note| format!("Note: {note}.")));
    if cluster.waits_until_ready() && cluster.first_starts.is_none_or(|seeds| seeds == FirstStarts::Some) {
        lines.push(format!("Note: 1 in {FIRST_START_ONE_IN} seeds is a first start, from empty disks. To leave those out, write first_starts = \"none\"."));
    }
    lines.join("\n")
}
