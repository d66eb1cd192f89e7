//! The application as a model, in place of a map. Requests and answers are text.

use raft_core_kv::Put;
use sim::linearizability::Model;
use sim_raft_core::{Outcome, Request, digest};

/// The key. For a put, also what a later get must answer.
pub fn input(request: &Request<Put, u64>) -> String {
    match request {
        Request::Command(Put { key, value }) => format!("{key}={}", output(Outcome::Found(Some(digest(value))))),
        Request::Query(key) => key.to_string(),
    }
}

pub fn output(answer: Outcome) -> String {
    format!("{answer:?}")
}

pub struct Registers;

impl Model for Registers {
    type Input = String;
    type Output = String;
    /// By key: the answer to a get.
    type State = Vec<String>;

    fn initial(&self) -> Self::State {
        vec![output(Outcome::Found(None)); 3]
    }

    fn step(&self, state: &Self::State, input: &String, output: Option<&String>) -> Option<Self::State> {
        let (mut next, index) = (state.clone(), |key: &str| key.parse::<usize>().unwrap());
        match input.split_once('=') {
            Some((key, answer)) => next[index(key)] = answer.to_owned(),
            None if output.is_some_and(|output| *output != state[index(input)]) => return None,
            None => {}
        }
        Some(next)
    }
}
