//! What runs on [client hosts](super::Program::CLIENT_HOSTS).

use std::error::Error;
use std::rc::Rc;

use super::{Node, Program, Request};

/// The tasks that are spawned in this file carry out commands.
pub(super) const FILE: &str = file!();

impl<P: Program> Node<P> {
    /// Calls `call` for each command of the simulator's clients, each time in a new task. This never returns.
    ///
    /// An operation of the history begins when `call` is called, and ends when it returns an answer. After an error, the checkers
    /// assume that the command may take effect at any later time, or never. Timelines show the error.
    ///
    /// # Errors
    /// It never returns one. The `Result` only lets this be the last expression of [`Program::run_client`].
    pub async fn for_each_command(
        &self,
        call: impl AsyncFn(P::Command) -> Result<P::Answer, Box<dyn Error + Send + Sync>> + 'static,
    ) -> Result<(), String> {
        self.for_each_client_and_command(async move |_, command| call(command).await).await
    }

    /// Like `for_each_command`, but `call` also gets the number of the simulated client.
    #[doc(hidden)]
    pub async fn for_each_client_and_command(
        &self,
        call: impl AsyncFn(u16, P::Command) -> Result<P::Answer, Box<dyn Error + Send + Sync>> + 'static,
    ) -> Result<(), String> {
        let call = Rc::new(call);
        loop {
            let Request { command, client } = self.recv_request().await;
            let (node, call) = (self.clone(), Rc::clone(&call));
            self.spawn(async move {
                match call(client.id().client, command).await {
                    Ok(answer) => client.answer(answer),
                    Err(error) => node.state().note_failed_command(client.id(), &*error),
                }
            });
        }
    }
}
