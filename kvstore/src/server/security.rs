//! The options for passwords and TLS, and what a server has read from their files.

use std::net::{IpAddr, SocketAddr};
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::sync::Arc;

use tokio::sync::Notify;
use tracing::warn;

use super::certificates::Tls;
use super::handshake::Secret;
use super::passwords::{Passwords, Usage};
use super::reloading::Reloaded;
use crate::client::PROTECTED;

/// The command-line options of `kvstore serve` for passwords and TLS.
#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct SecurityOptions {
    /// File with the password that clients must give with AUTH or HELLO; a second line is valid too
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
    /// Let clients on other machines in without a password or a certificate: anybody can then read and erase all data
    #[arg(long, conflicts_with = "password_file")]
    pub open_to_all: bool,
    /// Use TLS on all three ports, with this certificate and its chain (PEM)
    #[arg(long, value_name = "FILE", requires_all = ["tls_key_file", "tls_ca_file"])]
    pub tls_cert_file: Option<PathBuf>,
    /// The private key of the certificate (PEM)
    #[arg(long, value_name = "FILE", requires = "tls_cert_file")]
    pub tls_key_file: Option<PathBuf>,
    /// The authorities that sign the certificates of servers and clients (PEM)
    #[arg(long, value_name = "FILE", requires = "tls_cert_file")]
    pub tls_ca_file: Option<PathBuf>,
    /// Demand a certificate from clients, operators and peers
    #[arg(long, requires = "tls_cert_file")]
    pub tls_auth_clients: bool,
    /// Also accept and make connections without TLS, while a running cluster moves to TLS
    #[arg(long, requires = "tls_cert_file")]
    pub tls_optional: bool,
}

/// A server's passwords and certificates. The default has neither, and lets in only clients on the same machine. The
/// server reads their files again when they change.
#[derive(Clone, Debug, Default)]
pub struct Security(Arc<AssertUnwindSafe<Sources>>);

#[derive(Debug, Default)]
pub(super) struct Sources {
    pub(super) passwords: Option<Reloaded<Passwords>>,
    pub(super) tls: Option<Reloaded<Tls>>,
    pub(super) is_open_to_all: bool,
    pub(super) wants_reload: Notify,
    pub(super) usage: Usage,
}

impl SecurityOptions {
    /// Reads the files that the options name. Checks that the certificate is valid now, that one of the authorities has signed
    /// it, and that the key is its own.
    ///
    /// # Errors
    /// Returns one line that names the option or the file, and what is wrong with it.
    pub fn security(&self) -> Result<Security, String> {
        let read_passwords = |path| Reloaded::new(vec![path], |paths| Passwords::read(&paths[0]));
        let passwords = self.password_file.clone().map(read_passwords).transpose()?;
        let paths: Vec<_> =
            [&self.tls_cert_file, &self.tls_key_file, &self.tls_ca_file].into_iter().flatten().cloned().collect();
        let options = self.clone();
        let tls = match paths.len() {
            3 => Some(Reloaded::new(paths, move |paths| Tls::read(&options, [&paths[0], &paths[1], &paths[2]]))?),
            0 if !self.tls_auth_clients && !self.tls_optional => None,
            _ => return Err("TLS needs all of --tls-cert-file, --tls-key-file and --tls-ca-file".to_owned()),
        };
        let sources = Sources { passwords, tls, is_open_to_all: self.open_to_all, ..Sources::default() };
        Ok(Security(Arc::new(AssertUnwindSafe(sources))))
    }
}

impl Security {
    /// Asks the server that was started with a clone of this to read the files now. It logs the result.
    pub fn reload(&self) {
        self.0.wants_reload.notify_one();
    }

    pub(super) fn sources(&self) -> &Sources {
        &self.0
    }

    pub(super) fn tls(&self) -> Option<Arc<Tls>> {
        self.0.tls.as_ref().map(Reloaded::get)
    }

    pub(super) fn has_password(&self) -> bool {
        self.0.passwords.is_some()
    }

    pub(super) fn passwords(&self) -> Option<Arc<Passwords>> {
        self.0.passwords.as_ref().map(Reloaded::get)
    }

    /// What peers and operators must know one of: the cluster's `secret`, or else a password. Empty if there is neither.
    pub(super) fn secrets(&self, secret: Option<&Secret>) -> Vec<Secret> {
        let passwords = || self.passwords().map_or(Vec::new(), |passwords| passwords.hashes.clone());
        secret.map_or_else(passwords, |secret| vec![secret.clone()])
    }

    /// Whether a client at `from` may use its connection to `to`. With a password, it must still give that.
    pub(super) fn admits(&self, from: IpAddr, to: IpAddr, is_tls: bool) -> bool {
        let has_certificate = is_tls && self.tls().is_some_and(|tls| tls.authenticates_clients);
        let is_local = from.to_canonical().is_loopback() || from == to;
        self.has_password() || has_certificate || is_local || self.0.is_open_to_all
    }

    /// Tells the operator who can use the clients' port at `address`, if that may come as a surprise.
    pub(super) fn describe_port(&self, address: SocketAddr) {
        let needs_certificate = self.tls().is_some_and(|tls| tls.authenticates_clients && !tls.is_optional);
        if self.has_password() || needs_certificate || address.ip().to_canonical().is_loopback() {
            return;
        }
        match self.0.is_open_to_all {
            true => warn!(%address, "--open-to-all: anybody who reaches this port can read and erase all data"),
            false => warn!(%address, "{PROTECTED}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn admits(options: &SecurityOptions, from: &str, is_tls: bool) -> bool {
        let (from, to) = (from.parse().expect("an address"), [192, 0, 2, 1].into());
        options.security().expect("valid options").admits(from, to, is_tls)
    }

    #[test]
    fn only_this_machine_is_let_in_unless_a_certificate_or_an_option_says_otherwise() {
        let mut options = SecurityOptions::default();
        assert!(["127.0.0.1", "::1", "::ffff:127.0.0.2", "192.0.2.1"].iter().all(|from| admits(&options, from, false)));
        assert!(!["192.0.2.2", "::ffff:192.0.2.2", "fe80::1"].iter().any(|from| admits(&options, from, false)));
        assert!(admits(&SecurityOptions { open_to_all: true, ..options.clone() }, "192.0.2.2", false));

        let file = |name| Some(PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/data/tls").join(name));
        [options.tls_cert_file, options.tls_key_file, options.tls_ca_file] =
            ["server.pem", "server.key", "ca.pem"].map(file);
        assert!(!admits(&options, "192.0.2.2", true), "TLS alone does not say who the client is");
        (options.tls_auth_clients, options.tls_optional) = (true, true);
        assert!(admits(&options, "192.0.2.2", true) && !admits(&options, "192.0.2.2", false));
    }
}
