//! The subscriber of a single run that reads facts of Raft, if the user has a subscriber too.

use tracing_core::span::{Attributes, Current, Id, Record};
use tracing_core::{Dispatch, Event, Interest, Metadata, Subscriber};

use super::subscriber::hearing;

/// Reads facts from each event, and passes all on to the user's subscriber.
pub(super) struct Overhearing(pub(super) Dispatch);

impl Subscriber for Overhearing {
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        Interest::sometimes()
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        hearing().enabled(metadata) || self.0.enabled(metadata)
    }

    fn event(&self, event: &Event<'_>) {
        for subscriber in [hearing(), &self.0] {
            if subscriber.enabled(event.metadata()) {
                subscriber.event(event);
            }
        }
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        self.0.new_span(span)
    }

    fn record(&self, id: &Id, record: &Record<'_>) {
        self.0.record(id, record);
    }

    fn record_follows_from(&self, id: &Id, follows: &Id) {
        self.0.record_follows_from(id, follows);
    }

    fn enter(&self, id: &Id) {
        self.0.enter(id);
    }

    fn exit(&self, id: &Id) {
        self.0.exit(id);
    }

    fn clone_span(&self, id: &Id) -> Id {
        self.0.clone_span(id)
    }

    fn try_close(&self, id: Id) -> bool {
        self.0.try_close(id)
    }

    fn current_span(&self) -> Current {
        self.0.current_span()
    }
}
