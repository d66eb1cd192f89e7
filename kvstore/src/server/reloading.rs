//! Reads passwords and certificates again while the server runs, and warns before a certificate expires.
//!
//! Files are compared by their content. So it makes no difference how they are replaced: in place, by a rename, or by a link.

use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::timeout;
use tracing::{error, info, warn};

use super::chain::Expiry;
use super::metrics::Metrics;
use super::node::since_1970;
use super::peer_secret::PeerSecret;
use super::trials::Trials;

/// How often the files are read.
const INTERVAL: Duration = Duration::from_millis(500);
const HOUR_S: u64 = 3_600;

type Read<T> = dyn Fn(&[PathBuf]) -> Result<T, String> + Send + Sync;

/// What was last read from some files without an error.
pub(super) struct Reloaded<T> {
    paths: Vec<PathBuf>,
    read: Box<Read<T>>,
    state: Mutex<State<T>>,
}

struct State<T> {
    value: Arc<T>,
    /// The hashes of the files from which `value` is, of those at the last look, and of those that could not be used.
    used: Option<blake3::Hash>,
    seen: Option<blake3::Hash>,
    refused: Option<blake3::Hash>,
    /// Why files that could be read may not replace `value`.
    objection: Option<String>,
}

impl<T> fmt::Debug for Reloaded<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.paths.fmt(f)
    }
}

/// `None` if one of the files is a pipe or the like, which can be read only once.
fn hash(paths: &[PathBuf]) -> Option<blake3::Hash> {
    let mut hasher = blake3::Hasher::new();
    for path in paths {
        if path.metadata().is_ok_and(|file| !file.is_file() && !file.is_dir()) {
            return None;
        }
        hasher.update(blake3::hash(&std::fs::read(path).unwrap_or_default()).as_bytes());
    }
    Some(hasher.finalize())
}

impl<T> Reloaded<T> {
    pub(super) fn new(
        paths: Vec<PathBuf>,
        read: impl Fn(&[PathBuf]) -> Result<T, String> + Send + Sync + 'static,
    ) -> Result<Self, String> {
        let used = hash(&paths);
        let state = State { value: Arc::new(read(&paths)?), used, seen: used, refused: None, objection: None };
        Ok(Self { paths, read: Box::new(read), state: Mutex::new(state) })
    }

    fn lock(&self) -> MutexGuard<'_, State<T>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn get(&self) -> Arc<T> {
        self.lock().value.clone()
    }

    fn is_refused(&self) -> bool {
        self.lock().refused.is_some()
    }

    fn objection(&self) -> Option<String> {
        let state = self.lock();
        state.refused.and(state.objection.clone())
    }

    /// Reads the files if `is_asked`, or if they have changed and stayed the same since the last look: until then, they may be
    /// half written. Returns the new value.
    fn look(&self, what: &str, is_asked: bool, may_replace: impl Fn(&T, &T) -> Result<(), String>) -> Option<Arc<T>> {
        let now = hash(&self.paths);
        let (before, used) = {
            let mut state = self.lock();
            (std::mem::replace(&mut state.seen, now), state.used)
        };
        if now.is_none() {
            if is_asked {
                warn!(files = ?self.paths, "cannot read the {what} again: only regular files can be");
            }
            return None;
        }
        if now == used {
            self.lock().refused = None;
        }
        if !is_asked && (now == used || now != before) {
            return None;
        }
        // Files that were refused are tried again: a certificate may not be valid yet.
        let read = (self.read)(&self.paths);
        let mut state = self.lock();
        state.objection = read.as_ref().ok().and_then(|new| may_replace(&state.value, new).err());
        match state.objection.clone().map_or(read, Err) {
            Ok(value) => {
                *state = State { value: Arc::new(value), used: now, seen: now, refused: None, objection: None };
                info!(files = ?self.paths, "reloaded the {what}");
                return Some(state.value.clone());
            }
            Err(problem) if std::mem::replace(&mut state.refused, now) != now || is_asked => {
                error!(problem, "cannot reload the {what}: the old ones stay in use");
            }
            Err(_) => {}
        }
        None
    }
}

/// Runs as long as the server. `addresses` are those that its certificate should name.
pub(super) async fn watch(secret: PeerSecret, addresses: [String; 3], trials: Trials, metrics: Arc<Metrics>) {
    let security = &secret.security;
    let mut has_new_passwords = security.has_password();
    let (mut new_tls, mut warned) = (security.tls(), None);
    loop {
        if has_new_passwords || new_tls.is_some() {
            trials.note_reload(secret.new_marks());
        }
        trials.set_foreseen(security.sources().tls.as_ref().and_then(Reloaded::objection));
        if let Some(tls) = new_tls {
            tls.warn_of_weaknesses(&addresses);
        }
        if let Some(tls) = security.tls() {
            check_expiry(&tls.expiries, &mut warned, &metrics);
        }
        let is_asked = timeout(INTERVAL, security.sources().wants_reload.notified()).await.is_ok();
        let (security, metrics, of_peers) = (security.clone(), metrics.clone(), addresses[0].clone());
        let look = move || {
            let sources = security.sources();
            let (passwords, tls) = (sources.passwords.as_ref(), sources.tls.as_ref());
            let new_passwords = passwords.and_then(|passwords| passwords.look("passwords", is_asked, |_, _| Ok(())));
            let new_tls =
                tls.and_then(|tls| tls.look("certificates", is_asked, |old, new| old.check_successor(new, &of_peers)));
            let has_failed = passwords.is_some_and(Reloaded::is_refused) || tls.is_some_and(Reloaded::is_refused);
            metrics.has_reload_failed.set(has_failed.into());
            (new_passwords.is_some(), new_tls)
        };
        (has_new_passwords, new_tls) = tokio::task::spawn_blocking(look).await.unwrap_or_default();
    }
}

/// Warns of the first certificate of `chain` that is near its end, each time that it has an hour less. `warned` has its
/// end and those hours, as of the last warning.
fn check_expiry(chain: &[Expiry], warned: &mut Option<(u64, i64)>, metrics: &Metrics) {
    let now = since_1970().as_secs();
    let soon = chain.iter().filter(|expiry| expiry.is_soon(now)).min();
    metrics.certificate_expiry.set(chain.iter().min().map_or(0, |first| first.at));
    metrics.is_certificate_expiring.set(soon.is_some().into());
    let Some(Expiry { at, certificate, .. }) = soon else { return };
    let seconds_left = at.cast_signed() - now.cast_signed();
    let hours = seconds_left.div_euclid(HOUR_S.cast_signed());
    if warned.replace((*at, hours)) == Some((*at, hours)) {
        return;
    }
    match hours {
        ..0 => error!(certificate, "a certificate has expired, and new connections may fail: renew it"),
        0 => warn!(certificate, seconds_left, "a certificate expires within an hour: renew it"),
        _ => warn!(certificate, "a certificate expires in {} days and {} hours: renew it", hours / 24, hours % 24),
    }
}
