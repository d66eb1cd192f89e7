//! The Markdown files: their links lead somewhere, and their generated tables are current. Also `promises.txt`.

use std::fs;
use std::path::{Path, PathBuf};

use scenarios::catalogue;
use scenarios::subjects::kvstore_operators::OperatedServer;
use scenarios::subjects::kvstore_subject::KvstoreServer;
use scenarios::subjects::raft_core_subject::RaftCore;
use sim::{FaultClass, Subject};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn read(file: &Path) -> String {
    fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

fn markdown_files(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).expect("a folder") {
        let entry = entry.expect("an entry");
        let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
        let is_ours = !name.starts_with('.') && !["target", "node_modules"].contains(&name.as_str());
        if is_ours && entry.file_type().expect("a type").is_dir() {
            files.extend(markdown_files(&path));
        } else if path.extension().is_some_and(|end| end == "md") {
            files.push(path);
        }
    }
    files
}

/// The text without its code blocks.
fn prose(text: &str) -> String {
    text.split("```").step_by(2).collect()
}

/// The anchor that GitHub gives a heading.
fn anchor(heading: &str) -> String {
    let words = heading.trim_start_matches('#').trim().to_lowercase();
    words.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c)).collect::<String>().replace(' ', "-")
}

/// The relative links in `text` whose file or heading does not exist. `text` is that of `file`.
fn broken_links(file: &Path, text: &str) -> Vec<String> {
    let exists = |link: &str| {
        let (path, heading) = link.split_once('#').unwrap_or((link, ""));
        let target = if path.is_empty() { file.to_owned() } else { file.with_file_name(path) };
        let has_heading = || prose(&read(&target)).lines().any(|line| line.starts_with('#') && anchor(line) == heading);
        target.exists() && (heading.is_empty() || has_heading())
    };
    let text = prose(text);
    let links = text.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
    links
        .filter(|link| !link.contains("://") && !exists(link))
        .map(|link| format!("{}: {link}", file.display()))
        .collect()
}

#[test]
fn every_relative_link_resolves() {
    let files = markdown_files(&root());
    let broken: Vec<String> = files.iter().flat_map(|file| broken_links(file, &read(file))).collect();
    assert!(files.len() > 10 && broken.is_empty(), "{broken:#?}");
}

#[test]
fn a_link_to_a_missing_file_or_heading_is_noticed() {
    let links = "[a](docs/glossary.md#glossary) [b](docs/nothing.md) [c](docs/glossary.md#nothing) [d](#nothing)";
    assert_eq!(broken_links(&root().join("README.md"), links).len(), 3);
}

#[test]
fn the_table_of_contents_links_every_page() {
    let docs = root().join("docs");
    let contents = read(&docs.join("README.md"));
    for file in markdown_files(&docs) {
        let page = file.strip_prefix(&docs).expect("a page of the manual").to_string_lossy().replace('\\', "/");
        assert!(page == "README.md" || contents.contains(&format!("]({page})")), "docs/README.md must link {page}");
    }
}

/// Asserts that `page` has these `rows` as its generated table `name`. With `WRITE_DOCS=1`, writes them first.
fn assert_generated<'a>(page: &str, name: &str, head: [&str; 2], rows: impl Iterator<Item = (&'a str, &'a str)>) {
    let (file, mark) = (root().join(page), format!("<!-- generated: {name} -->\n"));
    let rows: String = rows.map(|(name, text)| format!("| `{name}` | {} |\n", text.replace('|', "\\|"))).collect();
    let table = format!("\n| {} | {} |\n|---|---|\n{rows}\n", head[0], head[1]);
    let text = read(&file);
    let (before, rest) = text.split_once(&mark).unwrap_or_else(|| panic!("{page} lacks {mark}"));
    let (old, after) = rest.split_at(rest.find("<!-- end -->").expect("the table ends"));
    if std::env::var_os("WRITE_DOCS").is_some_and(|value| value == "1") {
        fs::write(file, [before, &mark, &table, after].concat()).expect("the page is writable");
    } else {
        assert_eq!(old, table, "{page} is stale. Run this test with WRITE_DOCS=1");
    }
}

/// One test, since two tables are in one file.
#[test]
fn the_generated_tables_are_those_of_the_source() {
    let checkers = sim::checkers::ALL.iter().map(|about| (about.name, about.property));
    assert_generated("docs/checkers.md", "checkers", ["Checker", "Rule"], checkers);
    let classes = FaultClass::ALL.iter().map(|class| (class.name(), class.about()));
    assert_generated("docs/checkers.md", "faults", ["Class", "What happens"], classes);
    let scenarios = catalogue::all::<RaftCore>(None);
    let scenarios = scenarios.iter().map(|scenario| (scenario.name, scenario.about));
    assert_generated("docs/command-line.md", "scenarios", ["Scenario", "What it stresses"], scenarios);
}

#[test]
fn the_page_on_installation_has_every_feature_of_sim() {
    let manifest = read(&root().join("sim/Cargo.toml"));
    let section = manifest.lines().skip_while(|line| *line != "[features]").skip(1);
    let lines = section.take_while(|line| !line.starts_with('[')).filter(|line| !line.starts_with('#'));
    let names = lines.filter_map(|line| Some(line.split_once(" = ")?.0));
    let (names, page) = (Vec::from_iter(names), read(&root().join("docs/installation.md")));
    assert!(names.len() > 1, "sim has features");
    for name in names.into_iter().filter(|name| *name != "default") {
        assert!(page.contains(&format!("\n| `{name}` | ")), "docs/installation.md must have a row for `{name}`");
    }
}

/// CI runs the tutorial, and compares its output with that page.
#[test]
fn the_failure_in_the_readme_is_that_of_the_tutorial() {
    let (readme, tutorial) = (read(&root().join("README.md")), read(&root().join("docs/tutorial.md")));
    let failure = readme.split("```").find(|block| block.contains(" fails with seed ")).expect("a failure");
    let mut printed = tutorial.lines();
    for line in failure.lines().skip(1).filter(|line| *line != "...") {
        assert!(printed.any(|printed| printed == line), "the tutorial lacks this line, or has it earlier: {line}");
    }
}

#[test]
fn every_promise_is_held_by_checkers_and_tests_that_exist() {
    let checkers = [sim::checkers::ALL, RaftCore::CHECKERS, KvstoreServer::CHECKERS, OperatedServer::CHECKERS].concat();
    let exists = |holder: &str| match holder.split_once(' ') {
        Some(("checker", name)) => checkers.iter().any(|about| about.name == name),
        Some(("test", test)) => {
            test.split_once("::").is_some_and(|(path, name)| read(&root().join(path)).contains(&format!("fn {name}(")))
        }
        _ => false,
    };
    let text = read(&root().join("tests/promises.txt"));
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let holders = line.rsplit_once(" | ").map_or("", |(_, holders)| holders);
        assert!(holders.split(", ").all(exists), "{line}");
    }
}
