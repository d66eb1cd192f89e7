//! tokio freezes its futures within `trace_with`, which it has for task dumps. That function takes a closure, but a
//! task must be frozen from the middle of its poll. So a coroutine stays inside the closure for as long as that is
//! needed.

use std::cell::RefCell;

use corosensei::Coroutine;
use corosensei::stack::DefaultStack;

const STACK_BYTES: usize = 64 << 10;

thread_local! {
    static INSIDE: RefCell<Option<Coroutine<(), (), ()>>> = const { RefCell::new(None) };
    static SPARE: RefCell<Option<DefaultStack>> = const { RefCell::new(None) };
}

pub(super) fn set(is_frozen: bool) {
    INSIDE.with_borrow_mut(|inside| match inside.take() {
        None if is_frozen => {
            let stack = SPARE.take().unwrap_or_else(|| DefaultStack::new(STACK_BYTES).expect("memory for a stack"));
            let coroutine = inside.insert(Coroutine::with_stack(stack, |yielder, ()| {
                tokio::runtime::dump::trace_with(|| yielder.suspend(()), |_| {});
            }));
            coroutine.resume(());
        }
        Some(mut coroutine) if !is_frozen => {
            coroutine.resume(());
            SPARE.set(Some(coroutine.into_stack()));
        }
        unchanged => *inside = unchanged,
    });
}
