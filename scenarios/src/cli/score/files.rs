//! Chooses the files that `score` writes, before it builds anything.

use std::path::{Path, PathBuf};

use serde_json::Value;
use sim::__private::{Reason, named_file};

use super::args::Args;

pub(super) struct Files {
    pub(super) out: Option<PathBuf>,
    /// Has the results until `out` is written.
    pub(super) so_far: Option<PathBuf>,
    pub(super) markdown: Option<PathBuf>,
}

impl Files {
    pub(super) fn choose(args: &Args) -> Result<Self, String> {
        let choose = |option, file: Option<&PathBuf>, in_use: &[&Path], is_own: fn(&str) -> bool| {
            file.map(|file| named_file(option, file, in_use, &|text| Reason::OtherContent.unless(is_own(text))))
                .transpose()
        };
        let mut in_use: Vec<&Path> = args.against.as_deref().into_iter().collect();
        let out = choose("--out", args.out.as_ref(), &in_use, is_score)?;
        in_use.extend(out.as_deref());
        let part = out.as_ref().map(|out| out.with_added_extension("part"));
        let so_far = choose("--out", part.as_ref(), &in_use, |text| text.starts_with("{\"basis\":"))?;
        let is_page = |text: &str| text.starts_with("# What the harness finds, and how soon");
        let markdown = choose("--markdown", args.markdown.as_ref(), &in_use, is_page)?;
        Ok(Self { out, so_far, markdown })
    }
}

fn is_score(text: &str) -> bool {
    text.parse::<Value>().is_ok_and(|json| json["bugs"].is_array() && json["budget_events"].is_u64())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use clap::Parser;

    use super::*;

    #[test]
    fn a_score_replaces_only_an_earlier_one_that_it_is_not_compared_with() {
        let folder = std::env::temp_dir().join(format!("raft-sim-score-files-{}", std::process::id()));
        fs::create_dir_all(&folder).expect("a folder");
        for (name, text) in
            [("score", r#"{"bugs": [], "budget_events": 1}"#), ("score.part", "mine"), ("notes", "mine")]
        {
            fs::write(folder.join(name), text).expect("a file");
        }
        let chosen = |options: &[(&str, &str)]| {
            let options = options.iter().map(|(option, name)| format!("--{option}={}", folder.join(name).display()));
            let files = Files::choose(&Args::parse_from(["score".to_owned()].into_iter().chain(options))).unwrap();
            let name = |file: PathBuf| file.file_name().unwrap().to_string_lossy().into_owned();
            [files.out, files.so_far, files.markdown].into_iter().flatten().map(name).collect::<Vec<_>>()
        };
        assert_eq!(chosen(&[("out", "score"), ("markdown", "notes")]), ["score", "score-2.part", "notes-2"]);
        assert_eq!(chosen(&[("out", "score"), ("against", "score")]), ["score-2", "score-2.part"]);
        assert_eq!(chosen(&[("out", "notes")]), ["notes-2", "notes-2.part"]);
        let _ = fs::remove_dir_all(folder);
    }
}
