//! An application's state machine, with its snapshots on the simulated disk.

use std::fmt::{self, Debug};
use std::marker::PhantomData;
use std::ops::Deref;
use std::rc::Rc;

use fragile::Fragile;
use openraft::storage::RaftStateMachine;
use sim::subject::AppliedDigest;

use crate::disk::{Image, Snapshot};
use crate::files::Written;
use crate::host::Host;
use crate::log_store::done;
use crate::service::Service;
use crate::types::{DataOf, EntryOf, LogIdOf, SnapshotMetaOf, Types};

/// The state machine of a [`Service`], whose snapshots survive a crash. [`Node::state_machine`](crate::Node::state_machine)
/// makes it. It dereferences to the application's own.
///
/// A node starts with the state machine that [`Service::start`] makes. The last snapshot is then installed in it, and
/// openraft applies the log again. So the application need not store anything itself.
pub type StateMachine<S> = Machine<fn() -> S, <S as Service>::Types, <S as Service>::StateMachine, DataOf<S>>;

/// Builds a snapshot, and writes it to the disk.
pub type SnapshotBuilder<S> = Builder<
    fn() -> S,
    <S as Service>::Types,
    <<S as Service>::StateMachine as RaftStateMachine<<S as Service>::Types>>::SnapshotBuilder,
    DataOf<S>,
>;

/// Wraps the state machine `M`, whose snapshots have the data `D`. `Name` only tells services apart.
// The service itself must be no parameter of an impl. To find the size of a service that ends with a `Raft<Self>`, the
// compiler needs the impl of `RaftStateMachine`, and an impl needs the sizes of its parameters. That circle is the error
// `overflow evaluating the requirement`.
pub struct Machine<Name, C: Types, M, D> {
    pub(crate) host: SharedHost<C, D>,
    pub(crate) inner: M,
    state_digest: fn(&M) -> Option<u64>,
    name: PhantomData<Name>,
}

/// Wraps the snapshot builder `B`.
pub struct Builder<Name, C: Types, B, D> {
    host: SharedHost<C, D>,
    pub(crate) inner: B,
    name: PhantomData<Name>,
}

type SharedHost<C, D> = Fragile<Rc<dyn MachineHost<C, D>>>;

/// A [`Host`] without the type of its service, as a [`Machine`] needs it.
pub(crate) trait MachineHost<C: Types, D> {
    /// The newest snapshot. Its write may be under way.
    fn snapshot(&self) -> Option<Rc<Snapshot<C, D>>>;

    /// Starts to write a snapshot.
    fn store(&self, snapshot: Rc<Snapshot<C, D>>) -> Written;

    #[cfg(openraft_09)]
    fn notes(&self) -> &crate::version::Notes;

    /// The state machine is given `entry`.
    fn applies(&self, entry: &EntryOf<C>);

    /// Shows what the state machine has applied, and the digest of its state after that.
    fn show_applied(&self, state_digest: Option<u64>);

    /// The digest of everything that the state machine had applied when it had applied the entry with this id.
    fn applied_at(&self, id: Option<&LogIdOf<C>>) -> AppliedDigest;

    /// Shows that the log continues after a snapshot from another node.
    fn show_log_after(&self, meta: &SnapshotMetaOf<C>);

    /// The state machine has installed a snapshot.
    fn installed(&self, snapshot: &Snapshot<C, D>, state_digest: Option<u64>);
}

pub(crate) fn wrap<S: Service>(host: Rc<Host<S>>, inner: S::StateMachine) -> StateMachine<S> {
    Machine { host: Fragile::new(host), inner, state_digest: S::state_digest, name: PhantomData }
}

impl<Name, C: Types, M, D> Machine<Name, C, M, D> {
    pub(crate) fn builder<B>(&self, inner: B) -> Builder<Name, C, B, D> {
        Builder { host: self.host.clone(), inner, name: PhantomData }
    }

    /// Called when the application's `apply` has returned.
    pub(crate) fn end_apply(&self, has_succeeded: bool) {
        // After an error, the state machine may have taken an entry without applying it.
        let state_digest = if has_succeeded { (self.state_digest)(&self.inner) } else { None };
        self.host.get().show_applied(state_digest);
    }

    /// Called when the application has installed a snapshot. Completes when the snapshot is durable.
    pub(crate) async fn end_install(&mut self, meta: &SnapshotMetaOf<C>, image: Image<D>) {
        let snapshot = Fragile::new(Rc::new(Snapshot { meta: meta.clone(), image }));
        // A restarted node also installs the snapshot that it finds on its disk.
        let is_stored = self.host.get().snapshot().is_some_and(|held| held.meta == *meta);
        if !is_stored {
            let written = Fragile::new(self.host.get().store(Rc::clone(snapshot.get())));
            done(written).await;
        }
        self.host.get().installed(snapshot.get(), (self.state_digest)(&self.inner));
    }
}

impl<Name, C: Types, B, D: Clone> Builder<Name, C, B, D> {
    /// Called when the application has built a snapshot. Completes when the snapshot is durable.
    pub(crate) async fn end_build(&mut self, meta: &SnapshotMetaOf<C>, data: D) -> Image<D> {
        let image = Image { applied: self.host.get().applied_at(meta.last_log_id.as_ref()), data };
        let written =
            Fragile::new(self.host.get().store(Rc::new(Snapshot { meta: meta.clone(), image: image.clone() })));
        done(written).await;
        image
    }
}

impl<Name, C: Types, M, D> Deref for Machine<Name, C, M, D> {
    type Target = M;

    fn deref(&self) -> &M {
        &self.inner
    }
}

impl<Name, C: Types, M, D> Debug for Machine<Name, C, M, D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StateMachine")
    }
}
