//! Mistakes in a program end the run with a text that names them.

use std::cell::RefCell;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim::FailureKind;
use sim::program::Node;
use sim::run::Failure;

use super::{Message, Record, Sample, Settings, plan};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Mistake {
    Panics,
    Fails,
    Stops,
    Refuses,
    FailsAtOnce,
    Ends,
    NeverRests,
    SendsForEver,
    SendsByAnother,
    ReceivesByAnother,
    SendsNameless,
    SendsTooMuch,
    WritesToNoFile,
}

thread_local! {
    /// The handle of the first node, for all to use.
    static SHARED: RefCell<Option<Node<Sample>>> = const { RefCell::new(None) };
}

pub(super) async fn run(node: Node<Sample>, mistake: Mistake) -> Result<(), String> {
    let peer = node.peers().next().ok_or("there are others")?;
    if mistake == Mistake::FailsAtOnce {
        return Err("the disk is not mine".to_owned());
    }
    SHARED.with_borrow_mut(|shared| _ = shared.get_or_insert(node.clone()));
    let shared = SHARED.with_borrow(Clone::clone).ok_or("it was just set")?;
    node.sleep(Duration::from_millis(10)).await;
    match mistake {
        Mistake::Panics => node.spawn(async { panic!("a task is broken") }).await,
        Mistake::Fails => return Err("I have seen enough".to_owned()),
        Mistake::Stops => node.stop("there is no way out"),
        Mistake::Refuses => node.refuse("that is no message"),
        Mistake::Ends | Mistake::FailsAtOnce => return Ok(()),
        Mistake::NeverRests => loop {
            node.spawn(async {}).await;
        },
        Mistake::SendsForEver => loop {
            node.send(peer, Message::Stored);
        },
        Mistake::SendsByAnother => shared.send(peer, Message::Stored),
        Mistake::ReceivesByAnother => drop(shared.recv().await),
        Mistake::SendsNameless => node.send(peer, Message::Nameless),
        Mistake::SendsTooMuch => {
            node.send(peer, Message::Number(9));
            drop(node.call(peer, Message::Number(10), Duration::from_millis(10)).await);
        }
        Mistake::WritesToNoFile => node.write(Record::Numbered { file: 3, number: 0 }).await,
    }
    std::future::pending().await
}

fn failure(mistake: Mistake) -> Failure {
    // The handle of an earlier run would be that of another node.
    SHARED.take();
    super::run(&plan(Settings::Mistaken(mistake)), 1).failure.expect("a mistake")
}

#[track_caller]
fn says(mistake: Mistake, words: &str) {
    let Failure { kind, checker, detail, .. } = failure(mistake);
    assert_eq!((kind, checker.as_str()), (FailureKind::Crash, "crash"));
    assert!(detail.contains(words), "{detail}");
}

#[test]
fn a_task_that_panics_takes_its_node_down_with_its_message() {
    says(Mistake::Panics, "panic: a task is broken at sim/tests/harness/program/misuse.rs:");
}

#[test]
fn an_error_of_the_program_is_named() {
    says(Mistake::Fails, "n1 stops: I have seen enough");
    says(Mistake::Stops, "n1 stops: there is no way out");
    says(Mistake::FailsAtOnce, "n1 cannot start: the disk is not mine");
}

#[test]
fn an_honest_message_that_is_refused_is_a_safety_failure() {
    let Failure { kind, checker, detail, .. } = failure(Mistake::Refuses);
    assert_eq!((kind, checker.as_str()), (FailureKind::Safety, "honest_peers"));
    assert!(detail.contains("that is no message"), "{detail}");
}

#[test]
fn a_node_that_has_nothing_left_to_do_is_a_mistake() {
    says(Mistake::Ends, "n1 stops: its program has ended, and no task is left");
}

#[test]
fn tasks_without_rest_are_ended() {
    says(Mistake::NeverRests, "the tasks of n1 never come to rest");
    says(Mistake::SendsForEver, "n1 sends, writes or shows without end in one step");
}

#[test]
fn a_handle_works_only_in_the_tasks_of_its_node() {
    says(Mistake::SendsByAnother, "n1 sends a message, but none of its tasks is running");
    says(Mistake::ReceivesByAnother, "n1 receives, but none of its tasks is running");
}

#[test]
fn a_message_type_without_a_name_is_named() {
    says(Mistake::SendsNameless, "Program::MESSAGE_KINDS does not name \"Nameless\"");
}

#[test]
fn a_file_that_does_not_exist_is_named() {
    says(Mistake::WritesToNoFile, "Program::file returns 3, but Program::FILES is 2");
}

#[test]
fn a_message_over_the_limit_is_named() {
    let Failure { checker, detail, .. } = failure(Mistake::SendsTooMuch);
    assert_eq!((checker.as_str(), detail.as_str()), ("limits", "n1 sends n2 Number(10), and its settings allow 9"));
}
