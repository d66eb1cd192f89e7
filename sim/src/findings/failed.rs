//! A finding as it leaves its run, and its words in reports.

use std::ops::Deref;

use serde::{Deserialize, Serialize};

use super::{Class, Code};
use crate::base::{Failure, WIDTH, wrapped_within};

/// The last line of a detail has this, if a correct system could have caused the failure.
pub(crate) const OPT_OUT: &str = ", opt out: without";

/// Why a run has failed. Decisions use the `code`. Programs and files get only the `public` part.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "Failure", into = "Failure")]
pub(crate) struct Failed {
    pub(crate) code: Code,
    pub(crate) public: Failure,
}

impl Deref for Failed {
    type Target = Failure;

    fn deref(&self) -> &Failure {
        &self.public
    }
}

impl Failed {
    pub(crate) fn class(&self) -> Class {
        self.code.class()
    }

    /// The checker as reports name it. To the author of a `Test`, a crash is a fault that the test injects.
    pub(crate) fn checker_in_words(&self) -> &str {
        match self.code {
            Code::ScriptStops => "script",
            Code::HostPanics => "assertion",
            _ => &self.checker,
        }
    }

    /// The kind as reports name it.
    pub(crate) fn kind_in_words(&self) -> String {
        match (self.code, self.class()) {
            (Code::ScriptStops, _) => "error".to_owned(),
            (Code::HostPanics, _) => "panic".to_owned(),
            (Code::SetAside, _) => "no verdict".to_owned(),
            (_, Class::Limit) => "no fault of the server".to_owned(),
            (_, Class::Undecided) => "unknown".to_owned(),
            _ => self.kind.to_string(),
        }
    }

    /// The detail in lines of `width` columns. The second and later lines are indented by `spaces`.
    pub(crate) fn indented_detail(&self, spaces: usize, width: usize) -> String {
        let lines: Vec<String> =
            self.detail.trim_end().lines().map(|line| wrapped_within(line, spaces, width)).collect();
        lines.join(&format!("\n{:spaces$}", ""))
    }

    /// The checker, the kind and the detail. The detail begins on a new line if the first would be too long.
    pub(crate) fn with_detail(&self, spaces: usize) -> String {
        self.with_detail_within(spaces, WIDTH)
    }

    /// Like [`with_detail`](Self::with_detail), in lines of `width` columns.
    pub(crate) fn with_detail_within(&self, spaces: usize, width: usize) -> String {
        let (head, detail) =
            (format!("{} ({}):", self.checker_in_words(), self.kind_in_words()), self.indented_detail(spaces, width));
        let first = detail.lines().next().unwrap_or_default();
        match spaces + head.chars().count() + 1 + first.chars().count() <= width {
            true => format!("{head} {detail}"),
            false => format!("{head}\n{:spaces$}{detail}", ""),
        }
    }

    /// The paragraph with which a failing test describes it.
    pub(crate) fn paragraph(&self) -> String {
        format!("  {}\n  {}", self.with_detail(2), self.moment())
    }

    /// When it was found.
    pub(crate) fn moment(&self) -> String {
        format!("after event {}, at {} ms of virtual time", self.event, self.virtual_ms)
    }

    /// The same without the line that names its opt-out, and that line. A screen may cut the rest, but shows this.
    pub(crate) fn split_opt_out(&self) -> (Self, Option<&str>) {
        let (detail, line) = self.detail.rsplit_once('\n').filter(|(_, last)| last.contains(OPT_OUT)).unzip();
        let detail = detail.unwrap_or(&self.detail).to_owned();
        (Self { code: self.code, public: Failure { detail, ..self.public.clone() } }, line)
    }

    /// The same with only the first line of its detail.
    pub(crate) fn without_details(&self) -> Self {
        let detail = self.detail.lines().next().unwrap_or_default().to_owned();
        Self { code: self.code, public: Failure { detail, ..self.public.clone() } }
    }
}
