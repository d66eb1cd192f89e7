//! The workloads of a [`Test`], which call the user's own client.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use litemap::LiteMap;

use super::Test;
use super::pools::Pools;
use crate::interfaces::program::map::{AnyError, MapAnswer, MapCommand};
use sim_engine::histories::workload::{Call, Reply, Workload};
use sim_engine::simulator::subject::System;
use sim_programs::program::Node;
use sim_programs::program::hosts::{Code, Either};

impl Test {
    /// Adds the host `workload`, which puts and gets values at random. It usually has up to four clients. A client that
    /// gives up on a call begins its next one, while the first goes on. What clients see must be linearizable, and
    /// after the faults their requests must succeed.
    ///
    /// `connect` creates your client, at the start and after each crash of this host. Keys and values are decimal
    /// numbers, and no value is written twice. `put` and `get` must always return, so they need a timeout. An error
    /// means that the outcome is unknown. For a key without a value, `get` returns `Ok(None)`.
    ///
    /// ```
    /// # struct Client;
    /// # impl Client {
    /// #     fn new(_: &str) -> Self { Self }
    /// #     async fn put(&self, _: &str, _: String) -> std::io::Result<()> { Ok(()) }
    /// #     async fn get(&self, _: &str) -> std::io::Result<Option<String>> { Ok(None) }
    /// # }
    /// let test = sim::Test::new().workload(
    ///     || Client::new("db:3000"),
    ///     async |client, key, value| client.put(&key, value).await,
    ///     async |client, key| client.get(&key).await,
    /// );
    /// ```
    ///
    /// If the test has no script, up to one run in eight has bursts of 16 to 64 calls, to fill your pools and
    /// mailboxes. Calls may fail during a burst, but the service must recover. If the history of a burst is too costly
    /// for the linearizability checker, the run passes.
    #[track_caller]
    pub fn workload<C: 'static, E: Into<AnyError>, F: Into<AnyError>>(
        self,
        connect: impl Fn() -> C + Send + Sync + 'static,
        put: impl AsyncFn(&C, String, String) -> Result<(), E> + Send + Sync + 'static,
        get: impl AsyncFn(&C, String) -> Result<Option<String>, F> + Send + Sync + 'static,
    ) -> Self {
        let calls = Arc::new((put, get));
        self.with_puts_and_gets(move || {
            let (client, calls) = (connect(), Arc::clone(&calls));
            async move |_, key, value| match value {
                Some(value) => calls.0(&client, key, value).await.map(|()| MapAnswer::Done).map_err(E::into),
                None => calls.1(&client, key).await.map(MapAnswer::Found).map_err(F::into),
            }
        })
    }

    /// Like [`workload`](Self::workload), for a client that connects with `await` and takes `&mut self`, such as one
    /// that tonic generates.
    ///
    /// Each simulated client has its own clients. A call takes one that is idle, or else a new one from `connect`,
    /// which must always return too. A client whose call has failed is dropped.
    ///
    /// `connect` gets a number by which it can choose a server. The numbers of a simulated client rise by one, so it
    /// tries one server after the other. If a new client fails at once, the next gets a number that works, if one is
    /// known.
    ///
    /// ```
    /// # struct Client;
    /// # impl Client {
    /// #     async fn connect(_: String) -> std::io::Result<Self> { Ok(Self) }
    /// #     async fn put(&mut self, _: String, _: String) -> std::io::Result<()> { Ok(()) }
    /// #     async fn get(&mut self, _: String) -> std::io::Result<Option<String>> { Ok(None) }
    /// # }
    /// let test = sim::Test::new().workload_mut(
    ///     async |number| Client::connect(format!("http://db-{}:3000", number % 3 + 1)).await,
    ///     Client::put,
    ///     Client::get,
    /// );
    /// ```
    #[track_caller]
    pub fn workload_mut<C: 'static, D: Into<AnyError>, E: Into<AnyError>, F: Into<AnyError>>(
        self,
        connect: impl AsyncFn(usize) -> Result<C, D> + Send + Sync + 'static,
        put: impl AsyncFn(&mut C, String, String) -> Result<(), E> + Send + Sync + 'static,
        get: impl AsyncFn(&mut C, String) -> Result<Option<String>, F> + Send + Sync + 'static,
    ) -> Self {
        let code = Arc::new((connect, put, get));
        self.with_puts_and_gets(move || {
            let (pools, code) = (Pools::new(), Arc::clone(&code));
            async move |simulated, key, value| {
                let call = async |client: &mut C| match value {
                    Some(value) => code.1(client, key, value).await.map(|()| MapAnswer::Done).map_err(E::into),
                    None => code.2(client, key).await.map(MapAnswer::Found).map_err(F::into),
                };
                pools.call(simulated, &code.0, call).await
            }
        })
    }

    /// `start` is called at each start of the host. Its result performs a put for a simulated client, or a get if there
    /// is no value.
    #[track_caller]
    fn with_puts_and_gets<A: AsyncFn(u16, String, Option<String>) -> Result<MapAnswer, AnyError> + 'static>(
        self,
        start: impl Fn() -> A + Send + Sync + 'static,
    ) -> Self {
        assert!(self.workload.is_none(), "a test has one workload");
        let run = async move |node: Node<System>| {
            let perform = start();
            let call = async move |client, command| {
                let Either::Plain(command): Either<MapCommand, _> = command else {
                    unreachable!("the test has no such workload")
                };
                let (key, value) = command.texts();
                perform(client, key, value).await.map(Either::Plain)
            };
            Ok(node.for_each_client_and_command(call).await?)
        };
        Self { workload: Some(Code::Workload(Arc::new(run))), ..self }
    }

    /// Like [`workload`](Self::workload), for a [set, a log, transactions or another workload](crate::workload).
    ///
    /// `connect` creates one of your clients for each simulated client, and again after a crash of this host. `call`
    /// performs one call with it, and must always return. An error means that the outcome is unknown. Return
    /// [`Reply::Failed`] if the call certainly had no effect.
    ///
    /// ```
    /// use sim::workload::{Action, Guarantee, Reply, Workload};
    /// # struct Client;
    /// # impl Client {
    /// #     fn new(_: &str) -> Self { Self }
    /// #     async fn add(&self, _: u64) -> std::io::Result<()> { Ok(()) }
    /// #     async fn members(&self) -> std::io::Result<Vec<u64>> { Ok(Vec::new()) }
    /// # }
    ///
    /// let test = sim::Test::new().calls(
    ///     Workload::set().promises(Guarantee::Eventual),
    ///     || Client::new("db:3000"),
    ///     async |client, call| match call.action {
    ///         Action::Add { value } => client.add(value).await.map(|()| Reply::Done),
    ///         Action::Read => client.members().await.map(Reply::Values),
    ///         _ => unreachable!(),
    ///     },
    /// );
    /// ```
    #[track_caller]
    pub fn calls<C: 'static, E: Into<AnyError>>(
        self,
        workload: Workload,
        connect: impl Fn() -> C + Send + Sync + 'static,
        call: impl AsyncFn(&C, Call) -> Result<Reply, E> + Send + Sync + 'static,
    ) -> Self {
        let code = Arc::new((connect, call));
        self.with_calls(workload, move || {
            let (clients, code) = (RefCell::new(LiteMap::<u16, Rc<C>>::new()), Arc::clone(&code));
            async move |call: Call| {
                let client = Rc::clone(clients.borrow_mut().entry(call.client).or_insert_with(|| Rc::new(code.0())));
                code.1(&client, call).await.map_err(E::into)
            }
        })
    }

    /// Like [`calls`](Self::calls), for such clients as [`workload_mut`](Self::workload_mut) takes.
    #[track_caller]
    pub fn calls_mut<C: 'static, D: Into<AnyError>, E: Into<AnyError>>(
        self,
        workload: Workload,
        connect: impl AsyncFn(usize) -> Result<C, D> + Send + Sync + 'static,
        call: impl AsyncFn(&mut C, Call) -> Result<Reply, E> + Send + Sync + 'static,
    ) -> Self {
        let code = Arc::new((connect, call));
        self.with_calls(workload, move || {
            let (pools, code) = (Pools::new(), Arc::clone(&code));
            async move |call: Call| {
                pools.call(call.client, &code.0, async |client| code.1(client, call).await.map_err(E::into)).await
            }
        })
    }

    /// `start` is called at each start of the host. Its result performs a call.
    #[track_caller]
    fn with_calls<A: AsyncFn(Call) -> Result<Reply, AnyError> + 'static>(
        self,
        workload: Workload,
        start: impl Fn() -> A + Send + Sync + 'static,
    ) -> Self {
        assert!(self.workload.is_none(), "a test has one workload");
        let run = async move |node: Node<System>| {
            let perform = start();
            let call = async move |command| {
                let Either::OfWorkload(call) = command else { unreachable!("the test has a workload") };
                perform(call).await.map(Either::OfWorkload)
            };
            Ok(node.for_each_command(call).await?)
        };
        Self { workload: Some(Code::Workload(Arc::new(run))), rules: Some(workload.rules), ..self }
    }
}
