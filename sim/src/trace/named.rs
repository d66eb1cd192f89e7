//! Events and operations as lines of JSON, with requests named as in timelines and tapes.

use serde::Serialize;

use sim_engine::simulator::subject::RequestId;
use sim_engine::simulator::trace::history::ClientOp;
use sim_engine::simulator::trace::{History, Record};

/// An event or an operation, and the name of its request. The fields `client` and `number` count from 0. The name
/// counts from 1, as in timelines and reports.
#[derive(Serialize)]
pub(crate) struct Named<T> {
    #[serde(flatten)]
    item: T,
    #[serde(skip_serializing_if = "Option::is_none")]
    request: Option<String>,
}

impl<'a> Named<&'a Record> {
    pub(crate) fn record(item: &'a Record) -> Self {
        Self { item, request: item.request().map(RequestId::name) }
    }
}

impl<'a> Named<&'a ClientOp> {
    pub(crate) fn operation(item: &'a ClientOp) -> Self {
        Self { item, request: Some(RequestId { client: item.client, number: item.number }.name()) }
    }
}

/// The lines of `history.jsonl` in the folder of a failing run.
pub(crate) fn history_lines(history: &History) -> Vec<String> {
    // Plain data can always be serialised.
    let line = |op| serde_json::to_string(&Named::operation(op)).unwrap_or_default();
    history.calls_as_json().unwrap_or_else(|| history.ops().iter().map(line).collect())
}
