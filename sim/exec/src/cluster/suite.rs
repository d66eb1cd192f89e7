//! A whole cluster file. Each run has one of its workloads, and so does each tape.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use sim::Choice;

use super::checks::check_names;
use super::origin::Origin;
use super::stored::MODEL;
use super::{Cluster, Description, parse};

/// A larger file is refused.
const MAX_BYTES: u64 = 1 << 20;

/// The settings with each workload. There is at least one.
pub(crate) struct Suite(pub(crate) Vec<Cluster>);

impl Suite {
    /// Reads and checks a cluster file. An error is one line, without the name of the file. If it is read for a `tape`,
    /// it keeps the programs that the tape has found.
    pub(crate) fn read(path: &Path, tape: Option<&Description>) -> Result<Self, String> {
        let metadata = std::fs::metadata(path).map_err(|error| error.to_string())?;
        if !metadata.is_file() || metadata.len() > MAX_BYTES {
            return Err(format!("a cluster file is a regular file of at most {} MiB", MAX_BYTES >> 20));
        }
        let text = std::fs::read_to_string(path).map_err(|error| error.to_string())?;
        let mut all = parse::parse(&text)?;
        let file = std::fs::canonicalize(path).map_err(|error| error.to_string())?;
        let dir = file.parent().and_then(Path::to_str).ok_or("its path is not UTF-8")?;
        assign_commands(&mut all)?;
        for cluster in &mut all {
            (cluster.dir, cluster.model) = (dir.to_owned(), MODEL);
            if let Some(tape) = tape {
                (cluster.programs, cluster.path) = (tape.programs.clone(), tape.path.clone());
            }
            let checked = if cluster.possible_client_machines().is_empty() { cluster.check() } else { Ok(()) };
            let checked = checked.and_then(|()| cluster.find_programs());
            checked.map_err(|problem| match &cluster.workload.name {
                Some(name) if problem.starts_with("workload") => format!("{problem} (in the workload {name})"),
                _ => problem,
            })?;
            cluster.origin = Origin::of(&file, cluster);
            cluster.set_view();
        }
        if let Some(name) = all[0].choices.keys().find(|name| !all.iter().any(|cluster| cluster.uses_choice(name))) {
            return Err(format!("choices.{name}: no command, variable or file has the placeholder {{{name}}}"));
        }
        let alternatives: BTreeSet<String> = all.iter().flat_map(Description::alternatives_in_words).collect();
        let inputs = Arc::clone(&all[0].inputs);
        for cluster in &mut all {
            cluster.alternatives.extend(alternatives.clone());
            cluster.inputs = Arc::clone(&inputs);
        }
        Ok(Self(all.into_iter().map(|cluster| Cluster(Arc::new(cluster))).collect()))
    }

    /// The settings of one seed.
    pub(crate) fn draw(&self, choice: &mut Choice) -> Cluster {
        if let [only] = &self.0[..] { only } else { choice.pick(&self.0) }.draw_choices(choice)
    }
}

/// Leaves each workload the operations and checks that are meant for it.
fn assign_commands(all: &mut [Description]) -> Result<(), String> {
    let names: Vec<String> = all.iter().filter_map(|cluster| cluster.workload.name.clone()).collect();
    if all.len() > 1 && names.len() < all.len() {
        return Err("workload.name: in a file with several workloads, each needs a name".to_owned());
    }
    check_names("workload.name", names.iter())?;
    let has = |list: &[String], name: &str| list.iter().any(|other| other.eq_ignore_ascii_case(name));
    let of_operations = all[0].operation.iter().map(|operation| ("operation", &operation.workloads));
    for (key, list) in of_operations.chain(all[0].check.iter().map(|check| ("check", &check.workloads))) {
        if list.as_ref().is_some_and(Vec::is_empty) {
            return Err(format!("{key}.workloads: the list is empty"));
        }
        if let Some(name) = list.iter().flatten().find(|name| !has(&names, name)) {
            return Err(format!("{key}.workloads: no workload has the name {name:?}"));
        }
    }
    for Description { workload, operation, check, .. } in all {
        let name = workload.name.as_deref().unwrap_or_default();
        operation.retain_mut(|operation| operation.workloads.take().is_none_or(|list| has(&list, name)));
        check.retain_mut(|check| check.workloads.take().is_none_or(|list| has(&list, name)));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of cluster files.
    fn assert_valid(path: &Path) -> usize {
        if let Ok(entries) = std::fs::read_dir(path) {
            return entries.flatten().map(|entry| assert_valid(&entry.path())).sum();
        }
        let is_cluster_file = path.extension().is_some_and(|end| end == "toml");
        // Programs are looked for after all other checks.
        let problem = is_cluster_file.then(|| Suite::read(path, None).err()).flatten();
        assert!(problem.as_ref().is_none_or(|problem| problem.ends_with("is not in PATH")), "{path:?}: {problem:?}");
        is_cluster_file.into()
    }

    #[test]
    fn all_cluster_files_of_the_examples_are_valid() {
        assert!(assert_valid(Path::new("../../examples/real-servers")) >= 4);
    }
}
