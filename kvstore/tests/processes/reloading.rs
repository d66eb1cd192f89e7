//! Passwords and certificates that change while their servers run.

use std::fs;
use std::path::Path;

use kvstore::client::{Tls, Transport};

use super::cluster::{Cluster, PATIENCE, Timing, until};
use super::passwords::{PASSWORD, authenticated, with_password};
use super::tls::file;
use super::wire::Client;

/// The page `/metrics` of server 1, or an empty text unless this authority has issued its certificate.
fn metrics_over_tls(cluster: &Cluster, authority: &str) -> String {
    let tls = Tls::from_files(Path::new(&file(authority)), None).expect("a CA file");
    let Ok(mut transport) = Transport::open(&format!("127.0.0.1:{}", cluster.ports(1).admin), Some(&tls), PATIENCE)
    else {
        return String::new();
    };
    transport.send(b"GET /metrics HTTP/1.1\r\n\r\n").expect("sent");
    let (mut page, mut piece) = (Vec::new(), [0; 4_096]);
    while let Ok(count @ 1..) = transport.receive(&mut piece) {
        page.extend(&piece[..count]);
    }
    String::from_utf8_lossy(&page).into_owned()
}

#[test]
fn a_new_certificate_is_used_and_a_bad_one_is_not() {
    let mut cluster = Cluster::without_proxies(&[1], Timing::USUAL, &["--insecure"]);
    let [chain, authorities] = ["chain.pem", "all.pem"].map(|name| cluster.directory.join(name).display().to_string());
    let write = |path: &str, names: &[&str]| {
        let texts = names.iter().map(|name| fs::read_to_string(file(name)).expect("a file"));
        fs::write(path, texts.collect::<String>()).expect("a file");
    };
    let options = ["--tls-ca-file", &authorities, "--tls-key-file", &file("server.key"), "--tls-cert-file", &chain];
    cluster.flags.extend(options.map(str::to_owned));
    write(&authorities, &["ca.pem", "old-ca.pem", "namesake.pem"]);
    write(&chain, &["of-old-ca.pem"]);
    cluster.start_server(1);
    let shows = |authority: &str, line: &str| {
        until(line, || metrics_over_tls(&cluster, authority).contains(&format!("\nkvstore_{line}\n")));
    };
    let logs = |words: &str| until(words, || cluster.log(1).contains(words));
    shows("old-ca.pem", "certificate_expires_soon 1");
    logs("all.pem: certificate 2");

    write(&chain, &["server.pem", "ca.pem"]);
    shows("ca.pem", "certificate_expires_soon 0");
    shows("ca.pem", "certificate_expiry_timestamp_seconds 4733510400");
    for (names, problem) in [
        (&["expired.pem"][..], "chain.pem: certificate expired"),
        (&["expired.pem", "ca.pem"], "chain.pem: certificate 1 has expired"),
        (&["ca.pem", "server.pem"], "is that of certificate 2, which must come first"),
        (&["server.pem", "other-ca.pem"], "certificate 2 would not be used"),
        (&["by-name.pem"], "peers would refuse the new certificate"),
    ] {
        write(&chain, names);
        logs(problem);
        shows("ca.pem", "reload_failed 1");
    }
    write(&chain, &["server.pem"]);
    shows("ca.pem", "reload_failed 0");
    let reloads = || cluster.log(1).matches("reloaded the certificates").count();
    until("both reloads are logged", || reloads() == 2);
    cluster.signal(1, "-HUP");
    until("it reads files that have not changed", || reloads() == 3);
}

#[test]
fn a_password_is_rotated_without_a_restart_and_peers_need_only_one_in_common() {
    let (mut cluster, path) = with_password(&[1, 2]);
    cluster.start_servers(&[1, 2]);
    cluster.leader_of_all();
    let mut connected = authenticated(&cluster, 1);
    let takes =
        |cluster: &Cluster, password: &str| Client::connect(cluster, 1).ask(&format!("AUTH {password}")) == "+OK";
    fs::write(&path, format!("{PASSWORD}\r\nsecond\r\n")).expect("a file");
    until("both are valid", || takes(&cluster, "second") && takes(&cluster, PASSWORD));
    let old = |cluster: &Cluster, what: &str| cluster.metric(1, &format!("kvstore_old_password_{what}"));
    until("one connection has the old password", || old(&cluster, "connections") == Some(1));
    assert_eq!(connected.ask("AUTH second"), "+OK");
    assert_eq!([old(&cluster, "connections"), old(&cluster, "uses_total")], [Some(0), Some(1)]);
    assert_eq!(connected.ask(&format!("AUTH {PASSWORD}")), "+OK");

    let own = cluster.directory.join("own").display().to_string();
    fs::write(&own, "second").expect("a file");
    cluster.stop(2);
    cluster.start_server_with(2, &["--insecure", "--password-file", &own]);
    until("a write, which needs both", || connected.ask("SET a 1") == "+OK");
    assert!(cluster.admin_at(&[1], &["snapshot", "--password-file", &own]).0);

    fs::write(&path, "").expect("a file");
    until("an error", || cluster.metric(1, "kvstore_reload_failed") == Some(1) && cluster.log(1).contains("is empty"));
    assert!(takes(&cluster, PASSWORD) && !takes(&cluster, "\"\""));
    fs::write(&path, "second").expect("a file");
    until("only the new one is valid", || !takes(&cluster, PASSWORD) && takes(&cluster, "second"));
    assert_eq!(connected.ask("GET a"), "$1|1");
}

#[test]
fn a_reload_that_a_peer_refuses_shows_in_the_log_the_metrics_and_ready_all() {
    let mut cluster = Cluster::without_proxies(&[1, 2], Timing::STEADY, &[]);
    let directory = cluster.directory.clone();
    let path = |name: &str, id: u64| directory.join(format!("{name}-{id}")).display().to_string();
    let write = |name: &str, id: u64, text: &str| fs::write(path(name, id), text).expect("a file");
    let pem = |name: &str| fs::read_to_string(file(&format!("{name}.pem"))).expect("a file");
    let both = pem("ca") + &pem("old-ca");
    for (id, authorities) in [(1, both.clone()), (2, pem("ca"))] {
        cluster.flags = vec!["--insecure".to_owned(), "--tls-key-file".to_owned(), file("server.key")];
        for (name, text) in [("tls-ca", authorities), ("tls-cert", pem("server")), ("password", "old".to_owned())] {
            write(name, id, &text);
            cluster.flags.extend([format!("--{name}-file"), path(name, id)]);
        }
        cluster.start_server(id);
    }
    let ready = |more: &[&str]| {
        cluster.admin_at(&[1], &[&["ready", "--wait", "0", "--tls-ca-file", &path("tls-ca", 1)], more].concat())
    };
    let shows = |count: u64| {
        let line = format!("\nkvstore_peers_refusing {count}\n");
        until(&line, || ["ca.pem", "old-ca.pem"].iter().any(|ca| metrics_over_tls(&cluster, ca).contains(&line)));
    };
    until("both run", || ready(&["--all"]).0);
    for (name, text, problem, (fixed, id, fix)) in [
        ("tls-cert", pem("of-old-ca"), "is not signed by an authority", ("tls-ca", 2, both)),
        ("password", "new".to_owned(), "another password", ("password", 2, "old\nnew".to_owned())),
        ("tls-cert", pem("by-name"), "peers would refuse the new certificate", ("tls-cert", 1, pem("server"))),
    ] {
        write(name, 1, &text);
        shows(1);
        until(problem, || cluster.log(1).lines().any(|line| line.contains("ERROR") && line.contains(problem)));
        let (is_ready, said) = ready(&["--all"]);
        assert!(!is_ready && said.contains(problem), "{said}");
        until("/readyz is as before", || ready(&[]).0);
        write(fixed, id, &fix);
        // Meanwhile, this test is a stranger that refuses the certificate.
        shows(0);
        until("all is well again", || ready(&["--all"]).0);
    }
    write("password", 1, "third");
    shows(1);
    cluster.signal(2, "-KILL");
    shows(0);
}

#[test]
fn sighup_ends_no_server() {
    let cluster = super::recovery::start(&[1]);
    cluster.signal(1, "-HUP");
    until("it has got the signal", || cluster.log(1).contains("SIGHUP"));
    assert_eq!(Client::connect(&cluster, 1).ask("SET a 1"), "+OK");
}
