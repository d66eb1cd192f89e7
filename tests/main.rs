//! Tests that need several packages, in one executable. `seeds/` is a second one, so that `--test seeds` selects it.

mod docs;
mod elections;
mod engines;
mod golden;
mod harness;
mod layout;
mod stored;
mod subjects;
