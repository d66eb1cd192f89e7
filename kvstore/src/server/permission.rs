//! Who may send commands to the operators' port. Reads are open to all.
//!
//! - No web page may. A browser sends the requests of any page to any address that it can reach, and marks them with headers.
//! - If the cluster has a secret, the sender must prove that he knows it, without sending it. Without a secret, the clients'
//!   password takes its place, since a backup has all data:
//!
//! ```text
//! operator ─▶ POST /remove/3
//! operator ◀─ 401, www-authenticate: kvstore nonce="NONCE"
//! operator ─▶ POST /remove/3, authorization: kvstore PROOF      on the same connection
//! operator ◀─ 200
//! ```
//!
//! curl sends the secret: `authorization: Bearer SECRET`. That is accepted from a loopback
//! address, where it crosses no network.

use std::net::IpAddr;

use super::handshake::{OperatorNonce, Secret};
use super::http::{Head, Reply};
use super::security::Security;

/// What the sender of a command must know.
#[derive(Clone)]
pub(super) struct Credential {
    /// Any of them will do.
    secrets: Vec<Secret>,
    security: Security,
    name: &'static str,
    /// The option of `kvstore admin` that supplies it.
    option: &'static str,
}

impl Credential {
    /// `None` if the server has neither a secret nor a password.
    pub(super) fn of(secret: Option<&Secret>, security: &Security) -> Option<Self> {
        let secrets = Some(security.secrets(secret)).filter(|secrets| !secrets.is_empty())?;
        let security = security.clone();
        Some(match secret {
            Some(_) => Self { secrets, security, name: "the cluster's secret", option: "--secret-file" },
            None => Self { secrets, security, name: "the clients' password", option: "--password-file" },
        })
    }

    pub(super) fn missing(&self) -> Reply {
        Reply::plain(401, format!("show {}: {}", self.name, self.option))
    }

    fn accept_if(&self, is_right: impl Fn(&Secret) -> bool) -> Result<(), Reply> {
        if self.security.sources().usage.find(&self.secrets, is_right).is_some() {
            Ok(())
        } else {
            Err(Reply::plain(401, format!("this is not {}: see {}", self.name, self.option)))
        }
    }
}

/// What a command needs before it is carried out.
pub(super) enum Permission {
    Granted,
    /// The sender must prove that he knows the secret.
    ToBeProved,
}

/// Checks a command that came from `from` without a challenge. `own_addresses` are the configured ones of this server, as
/// `host:port`.
///
/// # Errors
/// The reply, where the command is refused.
pub(super) fn check(
    head: &Head,
    from: IpAddr,
    credential: Option<&Credential>,
    own_addresses: &[&str],
) -> Result<Permission, Reply> {
    check_is_no_page(head)?;
    let Some(credential) = credential else {
        // DNS rebinding: a page lets its own domain name resolve to this address, and the browser takes this server for the
        // page's own. With a secret, such a page fails for lack of a proof.
        return match head.header("host") {
            Some(host) if !is_local_name(host, own_addresses) => {
                Err(Reply::plain(403, "this host name is not known here: use the server's IP address"))
            }
            _ => Ok(Permission::Granted),
        };
    };
    let Some(shown) = head.header("authorization").and_then(|value| value.strip_prefix(b"Bearer ")) else {
        return Ok(Permission::ToBeProved);
    };
    if !from.to_canonical().is_loopback() {
        return Err(Reply::plain(
            401,
            "the secret must not cross a network: use `kvstore admin --secret-file` of this release, or send it from the \
             server's own machine",
        ));
    }
    credential.accept_if(|secret| secret.is(shown)).map(|()| Permission::Granted)
}

/// Checks a command that follows the challenge `nonce`.
///
/// # Errors
/// The reply, where the command is refused.
pub(super) fn check_proof(head: &Head, credential: &Credential, nonce: &OperatorNonce) -> Result<(), Reply> {
    check_is_no_page(head)?;
    let Some(proof) = head.header("authorization").and_then(|value| value.strip_prefix(b"kvstore ")) else {
        return Err(credential.missing());
    };
    credential.accept_if(|secret| secret.accepts_operator(nonce, &head.method, &head.target, proof))
}

fn check_is_no_page(head: &Head) -> Result<(), Reply> {
    let signs = ["origin", "referer", "sec-fetch-site"];
    if signs.iter().any(|name| head.header(name).is_some()) {
        return Err(Reply::plain(403, "a web page may not send commands: use `kvstore admin`"));
    }
    Ok(())
}

/// Whether `host`, the value of a Host header, is an IP address, one of `own_addresses`, or a name that nobody can register on
/// the internet: one without a dot, or below `localhost`.
fn is_local_name(host: &[u8], own_addresses: &[&str]) -> bool {
    let Ok(host) = str::from_utf8(host) else { return false };
    let name = name_of(host);
    let is_own = |address: &&str| name_of(address).eq_ignore_ascii_case(name);
    let is_address = name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    is_address
        || !name.contains('.')
        || name.to_ascii_lowercase().ends_with(".localhost")
        || own_addresses.iter().any(is_own)
}

/// The host of `host:port` or `host`, without the dot that may end a full name.
fn name_of(address: &str) -> &str {
    let name = match address.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => address,
    };
    name.strip_suffix('.').unwrap_or(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);
    const ELSEWHERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1));

    fn command(header: &str) -> Head {
        Head::parse(format!("POST /snapshot HTTP/1.1\r\n{header}\r\n\r\n").as_bytes()).unwrap().unwrap()
    }

    fn status(header: &str, from: IpAddr, secret: Option<&Secret>) -> u16 {
        match check(
            &command(header),
            from,
            Credential::of(secret, &Security::default()).as_ref(),
            &["kv1.example.com:8002"],
        ) {
            Ok(Permission::Granted) => 200,
            Ok(Permission::ToBeProved) => 0,
            Err(reply) => reply.status,
        }
    }

    #[test]
    fn hosts_that_a_stranger_can_register_are_refused_without_a_secret() {
        for host in ["127.0.0.1:10002", "[::1]:10002", "[::1]", "10.0.0.7", "localhost:10002", "kv1", "db.localhost"] {
            assert_eq!(status(&format!("Host: {host}"), HERE, None), 200, "{host}");
        }
        assert_eq!(status("host: KV1.example.com.:10002", HERE, None), 200);
        assert_eq!(status("Accept: */*", HERE, None), 200);
        for host in ["evil.example:10002", "evil.example", "kv1.example.com.evil.example", "127.0.0.1.evil.example:1"] {
            assert_eq!(status(&format!("Host: {host}"), HERE, None), 403, "{host}");
        }
        assert_eq!(status("Host: any.example.com:10002", ELSEWHERE, Some(&Secret::new(b"open sesame"))), 0);
    }

    #[test]
    fn the_secret_itself_is_taken_from_loopback_addresses_only() {
        let secret = Secret::new(b"open sesame");
        let status = |header, from| status(header, from, Some(&secret));
        let mapped = IpAddr::V6(std::net::Ipv4Addr::LOCALHOST.to_ipv6_mapped());
        assert_eq!(status("authorization: Bearer open sesame", HERE), 200);
        assert_eq!(status("authorization: Bearer open sesame", mapped), 200);
        assert_eq!(status("authorization: Bearer wrong", HERE), 401);
        assert_eq!(status("authorization: Bearer open sesame", ELSEWHERE), 401);
        assert_eq!(status("authorization: kvstore", HERE), 0);
    }

    #[test]
    fn a_proof_holds_for_one_nonce_and_one_command() {
        let secret = Secret::new(b"open sesame");
        let (nonce, other) = (OperatorNonce::new([1; 32]), OperatorNonce::new([2; 32]));
        let credential = Credential::of(Some(&secret), &Security::default()).expect("a secret");
        let proves = |proof: String| {
            check_proof(&command(&format!("authorization: kvstore {proof}")), &credential, &nonce).is_ok()
        };
        assert!(proves(secret.prove_operator(&nonce, "POST", "/snapshot")));
        assert!(!proves(secret.prove_operator(&other, "POST", "/snapshot")));
        assert!(!proves(secret.prove_operator(&nonce, "POST", "/remove/1")));
        assert!(!proves(Secret::new(b"wrong").prove_operator(&nonce, "POST", "/snapshot")));
        assert!(!proves(String::new()));
    }
}
