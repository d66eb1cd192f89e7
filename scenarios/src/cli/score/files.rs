//! Chooses the files that `score` writes, before it builds anything.

use std::path::{Path, PathBuf};

use sim::__private::seal::Seal;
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
        let choose = |option, file: Option<&PathBuf>, in_use: &[&Path], seal, start: &str| {
            let check = |text: &str| Reason::OtherContent.unless(text.starts_with(start));
            file.map(|file| named_file(option, file, in_use, seal, &check)).transpose()
        };
        let mut in_use: Vec<&Path> = args.against.as_deref().into_iter().collect();
        let out = choose("--out", args.out.as_ref(), &in_use, Seal::Object, "{\n  \"seeds\":")?;
        in_use.extend(out.as_deref());
        let part = out.as_ref().map(|out| out.with_added_extension("part"));
        let so_far = choose("--out", part.as_ref(), &in_use, Seal::Object, "{\n  \"basis\":")?;
        let markdown = choose("--markdown", args.markdown.as_ref(), &in_use, Seal::Markup, "# What the harness finds")?;
        Ok(Self { out, so_far, markdown })
    }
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
        Seal::Object.write(&folder.join("score"), "{\n  \"seeds\": [0, 1]\n}").expect("a file");
        let edited = fs::read_to_string(folder.join("score")).expect("a file").replace("[0,", "[1,");
        for (name, text) in [("edited", edited.as_str()), ("score.part", "mine"), ("notes", "mine")] {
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
        assert_eq!(chosen(&[("out", "edited")]), ["edited-2", "edited-2.part"]);
        let _ = fs::remove_dir_all(folder);
    }

    #[test]
    fn a_new_score_replaces_the_committed_one() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/bugs");
        let [out, markdown] = ["score.json", "SCORE.md"].map(|name| folder.join(name));
        let options = [format!("--out={}", out.display()), format!("--markdown={}", markdown.display())];
        let files = Files::choose(&Args::parse_from(["score".to_owned()].into_iter().chain(options))).unwrap();
        assert_eq!((files.out, files.markdown), (Some(out), Some(markdown)));
    }
}
