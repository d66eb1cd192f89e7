//! Opens the three ports of a server, and names those that clash.

use std::io::ErrorKind;

use tokio::net::TcpListener;

use super::options::{Listen, Settings};

pub(super) struct Ports {
    pub(super) peers: TcpListener,
    pub(super) clients: TcpListener,
    pub(super) admin: TcpListener,
}

/// The users of each port, and how an operator changes it.
const USES: [(&str, &str); 3] =
    [("peers", "in the peers file"), ("clients", "with --clients"), ("operators", "with --admin")];

fn addresses(listen: &Listen) -> [&str; 3] {
    [&listen.peers, &listen.clients, &listen.admin]
}

impl Ports {
    pub(super) async fn open(settings: &Settings) -> Result<Self, String> {
        Ok(Self { peers: open(settings, 0).await?, clients: open(settings, 1).await?, admin: open(settings, 2).await? })
    }
}

/// Opens the port at `index` of [`USES`].
async fn open(settings: &Settings, index: usize) -> Result<TcpListener, String> {
    let (address, (users, how)) = (addresses(&settings.listen)[index], USES[index]);
    let refuse =
        |reason: String| format!("cannot listen for {users} on {address}: {reason}; choose another port {how}");
    // Otherwise the server that starts first would take the port, and the other one would fail.
    if let Some((id, _)) = settings.peers.iter().find(|(id, peer)| *id != settings.id && peer == address) {
        return Err(refuse(format!("server {id} listens for peers there")));
    }
    TcpListener::bind(address).await.map_err(|error| match error.kind() {
        ErrorKind::AddrInUse => refuse(match other_use(settings, index) {
            Some(other) => format!("{error}; it is also {other}"),
            None => format!("{error}; another program has it, or this server runs already"),
        }),
        _ => format!("cannot listen for {users} on {address}: {error}"),
    })
}

/// What else the settings use the address at `index` for.
fn other_use(settings: &Settings, index: usize) -> Option<String> {
    let own = addresses(&settings.listen);
    let use_in = |others: &[&str]| others.iter().position(|other| *other == own[index]).map(|found| USES[found].0);
    use_in(&own[..index]).map(|users| format!("this server's port for {users}")).or_else(|| {
        settings.peers.iter().filter(|(id, _)| *id != settings.id).find_map(|(id, peer)| {
            use_in(&addresses(&Listen::from_peers(peer)))
                .map(|users| format!("the default port of server {id} for {users}"))
        })
    })
}
