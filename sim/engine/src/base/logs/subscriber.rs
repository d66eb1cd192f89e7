//! Events and spans of the crate `tracing`.

use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use litemap::LiteMap;
use tracing_core::field::{Field, Visit};
use tracing_core::span::{Attributes, Current, Id, Record};
use tracing_core::{Dispatch, Event, Interest, Level, LevelFilter, Metadata, Subscriber};

use super::NODE;
use super::collecting::{self, Text};
use crate::base::NodeId;

/// The subscriber that disables all events and spans.
pub(super) fn silent() -> &'static Dispatch {
    static SILENT: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(Listener::Silent));
    &SILENT
}

/// The subscriber that collects the lines of nodes.
pub(super) fn collecting() -> &'static Dispatch {
    static COLLECTING: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(Listener::Collecting));
    // While only one subscriber exists, the first thread that reaches a log statement decides for all threads whether it is
    // wanted.
    silent();
    &COLLECTING
}

/// The subscriber that wants only the events that may have facts of Raft.
pub(super) fn hearing() -> &'static Dispatch {
    static HEARING: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(Listener::Hearing));
    // As in `collecting`.
    silent();
    &HEARING
}

/// True if `action` asks one of these subscribers whether it wants an event.
pub(super) fn is_asked_by(action: &dyn Fn()) -> bool {
    WAS_ASKED.set(false);
    action();
    WAS_ASKED.get()
}

/// The spans that the running node is in, as the beginning of a line.
pub(super) fn current_spans() -> Text {
    path_to(current())
}

struct Span {
    metadata: &'static Metadata<'static>,
    fields: Text,
    parent: Option<u64>,
    /// The number of its handles and its children.
    users: usize,
}

/// The open spans, by id. A span may be closed on any thread.
fn spans() -> MutexGuard<'static, LiteMap<u64, Span>> {
    static SPANS: Mutex<LiteMap<u64, Span>> = Mutex::new(LiteMap::new());
    SPANS.lock().unwrap_or_else(PoisonError::into_inner)
}

thread_local! {
    /// The spans that were entered, each with the node that did so. A node may stay in a span between its steps.
    static ENTERED: RefCell<Vec<(Option<NodeId>, u64)>> = const { RefCell::new(Vec::new()) };
    static WAS_ASKED: Cell<bool> = const { Cell::new(false) };
}

/// The innermost span of the running node.
fn current() -> Option<u64> {
    let node = NODE.get()?;
    ENTERED.with_borrow(|entered| entered.iter().rfind(|(by, _)| *by == Some(node)).map(|(_, id)| *id))
}

fn parent(is_contextual: bool, explicit: Option<&Id>) -> Option<u64> {
    if is_contextual { current() } else { explicit.map(Id::into_u64) }
}

/// The span `id` and those around it, as in `outer{a=1}:inner: `.
fn path_to(id: Option<u64>) -> Text {
    /// If spans are nested more deeply than this, only the innermost ones are shown.
    const DEEPEST: usize = 8;
    let spans = spans();
    let find = |id: Option<u64>| spans.get(&id?);
    let path: Vec<&Span> = std::iter::successors(find(id), |span| find(span.parent)).take(DEEPEST).collect();
    let mut text = Text::default();
    for span in path.iter().rev() {
        text.push(format_args!("{}", span.metadata.name()));
        if !span.fields.is_empty() {
            text.push(format_args!("{{{}}}", span.fields.beginning()));
        }
        text.push(format_args!(":"));
    }
    if !path.is_empty() {
        text.push(format_args!(" "));
    }
    text
}

/// The values of an event or a span.
#[derive(Default)]
struct Values {
    message: Text,
    /// Each with a space before it.
    fields: Text,
    /// The target of a line of the crate `log`.
    target: Option<String>,
}

impl Values {
    fn append_to(&self, text: &mut Text) {
        text.append(&self.message);
        text.append(&self.fields);
    }
}

impl Visit for Values {
    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "log.target" => self.target = Some(value.to_owned()),
            "message" => self.message.push(format_args!("{value}")),
            _ => self.record_debug(field, &value),
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        match field.name() {
            "log.module_path" | "log.file" | "log.line" => {}
            "message" => self.message.push(format_args!("{value:?}")),
            name => self.fields.push(format_args!(" {name}={value:?}")),
        }
    }
}

/// The level as an index, from 0 for `ERROR` to 4 for `TRACE`.
fn level_of(metadata: &Metadata<'_>) -> usize {
    [Level::ERROR, Level::WARN, Level::INFO, Level::DEBUG].iter().take_while(|level| *level != metadata.level()).count()
}

#[derive(PartialEq)]
enum Listener {
    Silent,
    Hearing,
    Collecting,
}

impl Subscriber for Listener {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        match self {
            Self::Hearing if !metadata.is_span() && level_of(metadata) < collecting::HEARD_LEVELS => {
                Interest::sometimes()
            }
            Self::Collecting => Interest::sometimes(),
            _ => Interest::never(),
        }
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        (*self == Self::Silent).then_some(LevelFilter::OFF)
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        WAS_ASKED.set(true);
        match self {
            Self::Silent => false,
            Self::Collecting if collecting::collects(level_of(metadata), metadata.module_path()).is_some() => true,
            _ => !metadata.is_span() && collecting::hears(level_of(metadata)),
        }
    }

    fn event(&self, event: &Event<'_>) {
        let (metadata, spans) = (event.metadata(), || path_to(parent(event.is_contextual(), event.parent())));
        let is_fact = || {
            let mut is_fact = false;
            event.record(&mut |field: &Field, value: &dyn Debug| {
                is_fact |= field.name() == "message" && collecting::begins_with_fact(format_args!("{value:?}"));
            });
            is_fact
        };
        collecting::take_line(level_of(metadata), metadata.module_path(), &is_fact, &spans, &|| {
            let (mut text, mut values) = (Text::default(), Values::default());
            event.record(&mut values);
            let space = if values.message.is_empty() { "" } else { " " };
            text.push(format_args!("{}:{space}", values.target.as_deref().unwrap_or(metadata.target())));
            values.append_to(&mut text);
            text
        });
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        static NEXT: AtomicU64 = AtomicU64::new(1);
        let (mut values, mut fields) = (Values::default(), Text::default());
        if *self == Self::Collecting {
            span.record(&mut values);
        }
        values.append_to(&mut fields);
        let parent = parent(span.is_contextual(), span.parent());
        let mut spans = spans();
        let parent = parent.filter(|parent| spans.get_mut(parent).map(|parent| parent.users += 1).is_some());
        let id = NEXT.fetch_add(1, Ordering::Relaxed);
        spans.insert(id, Span { metadata: span.metadata(), fields, parent, users: 1 });
        Id::from_u64(id)
    }

    fn record(&self, id: &Id, record: &Record<'_>) {
        let mut values = Values::default();
        record.record(&mut values);
        if let Some(span) = spans().get_mut(&id.into_u64()) {
            values.append_to(&mut span.fields);
        }
    }

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, id: &Id) {
        let _ = ENTERED.try_with(|entered| entered.borrow_mut().push((NODE.get(), id.into_u64())));
    }

    fn exit(&self, id: &Id) {
        let _ = ENTERED.try_with(|entered| {
            let mut entered = entered.borrow_mut();
            entered.iter().rposition(|(_, known)| *known == id.into_u64()).map(|place| entered.remove(place))
        });
    }

    fn clone_span(&self, id: &Id) -> Id {
        if let Some(span) = spans().get_mut(&id.into_u64()) {
            span.users += 1;
        }
        id.clone()
    }

    fn try_close(&self, id: Id) -> bool {
        let (mut spans, mut next) = (spans(), Some(id.into_u64()));
        while let Some(id) = next
            && let Some(span) = spans.get_mut(&id)
        {
            span.users -= 1;
            next = if span.users == 0 { spans.remove(&id).and_then(|span| span.parent) } else { None };
        }
        !spans.contains_key(&id.into_u64())
    }

    fn current_span(&self) -> Current {
        let span = current().and_then(|id| Some(Current::new(Id::from_u64(id), spans().get(&id)?.metadata)));
        span.unwrap_or_else(Current::none)
    }
}
