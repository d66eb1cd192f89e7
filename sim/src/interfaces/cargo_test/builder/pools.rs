//! The connections of a workload whose calls each need one for themselves.
//!
//! Each simulated client has its own connections, and searches by itself for a server that carries out requests. So its
//! search ends after one failure for each server. If clients shared their connections, a further one would be needed
//! only when many calls overlap. Its search could then go on for long, and look like a service that keeps failing.

use std::cell::RefCell;

use litemap::LiteMap;

use crate::interfaces::program::map::AnyError;

pub(super) struct Pools<C>(RefCell<State<C>>);

struct State<C> {
    of_client: LiteMap<u16, Pool<C>>,
    /// The number of the connection on which a call has succeeded last, unless one with this number has failed since.
    working: Option<usize>,
}

struct Pool<C> {
    /// Each with the number for which it was made.
    idle: Vec<(usize, C)>,
    /// The next number that this client tries.
    next: usize,
    /// True if its last new connection has failed at once.
    is_searching: bool,
}

impl<C> State<C> {
    fn pool(&mut self, client: u16) -> &mut Pool<C> {
        let new = || Pool { idle: Vec::new(), next: client.into(), is_searching: false };
        self.of_client.entry(client).or_insert_with(new)
    }

    /// An idle connection of `client` with its number, or else the number for a new one.
    fn take(&mut self, client: u16) -> (usize, Option<C>) {
        let working = self.working;
        let pool = self.pool(client);
        if let Some((number, connection)) = pool.idle.pop() {
            return (number, Some(connection));
        }
        // A client first tries a server of its own, so that the clients do not all gather at one.
        let number = working.filter(|_| pool.is_searching).unwrap_or_else(|| {
            pool.next += 1;
            pool.next - 1
        });
        (number, None)
    }
}

impl<C> Pools<C> {
    pub(super) fn new() -> Self {
        Self(RefCell::new(State { of_client: LiteMap::new(), working: None }))
    }

    /// Performs `call` on a connection of `client`. The connection is dropped if that fails.
    pub(super) async fn call<T, D: Into<AnyError>>(
        &self,
        client: u16,
        connect: &impl AsyncFn(usize) -> Result<C, D>,
        call: impl AsyncFnOnce(&mut C) -> Result<T, AnyError>,
    ) -> Result<T, AnyError> {
        let (number, idle) = self.0.borrow_mut().take(client);
        let is_new = idle.is_none();
        let result = async {
            let mut connection = match idle {
                Some(connection) => connection,
                None => connect(number).await.map_err(D::into)?,
            };
            call(&mut connection).await.map(|answer| (answer, connection))
        };
        let result = result.await;
        let state = &mut *self.0.borrow_mut();
        state.working = if result.is_ok() { Some(number) } else { state.working.filter(|it| *it != number) };
        let pool = state.pool(client);
        pool.is_searching = is_new && result.is_err();
        let (answer, connection) = result?;
        pool.idle.push((number, connection));
        Ok(answer)
    }
}
