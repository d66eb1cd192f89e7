//! A host has IPv6 on loopback, as in Linux. `sim/exec/tests/calls/ipv6.c` compares the same model with the real kernel.

use std::io::ErrorKind;

use sim::Test;
use sim::net::{TcpListener, TcpStream, UdpSocket, lookup_host};

#[test]
fn a_listener_on_all_addresses_takes_both_families() {
    let script = async |_| {
        let listener = TcpListener::bind("[::]:80").await?;
        assert_eq!(listener.local_addr()?.to_string(), "[::]:80");
        for (address, peer) in [("[::1]:80", "::1"), ("127.0.0.1:80", "::ffff:127.0.0.1")] {
            let stream = TcpStream::connect(address).await?;
            assert_eq!(stream.peer_addr()?.to_string(), address);
            assert_eq!(listener.accept().await?.1.ip().to_string(), peer);
        }
        Ok(())
    };
    Test::new().client("app", script).check(3);
}

#[test]
fn a_listener_on_loopback_takes_one_family_and_localhost_has_both() {
    let script = async |_| {
        let _listener = TcpListener::bind("[::1]:80").await?;
        assert_eq!(TcpStream::connect("127.0.0.1:80").await.unwrap_err().kind(), ErrorKind::ConnectionRefused);
        assert_eq!(lookup_host("localhost:80").await?.count(), 2);
        assert!(TcpStream::connect("localhost:80").await?.peer_addr()?.is_ipv6());
        assert_eq!(TcpListener::bind("[2001:db8::1]:81").await.unwrap_err().kind(), ErrorKind::AddrNotAvailable);
        Ok(())
    };
    Test::new().client("app", script).check(3);
}

#[test]
fn a_connected_socket_gets_datagrams_until_the_port_of_its_peer_is_closed() {
    let script = async |_| {
        let (one, other) = (UdpSocket::bind("[::1]:1").await?, UdpSocket::bind("[::]:2").await?);
        one.connect("[::1]:2").await?;
        one.send(b"a").await?;
        assert_eq!(other.recv_from(&mut [0; 9]).await?, (1, one.local_addr()?));
        drop(other);
        one.send(b"b").await?;
        assert_eq!(one.recv(&mut [0; 9]).await.unwrap_err().kind(), ErrorKind::ConnectionRefused);
        Ok(())
    };
    Test::new().client("app", script).check(3);
}

#[test]
fn an_address_beyond_loopback_is_unreachable() {
    const FAR: &str = "[2001:db8::1]:80";
    let script = async |_| {
        assert_eq!(TcpStream::connect(FAR).await.unwrap_err().kind(), ErrorKind::NetworkUnreachable);
        let socket = UdpSocket::bind("[::]:0").await?;
        assert_eq!(socket.send_to(b"a", FAR).await.unwrap_err().kind(), ErrorKind::NetworkUnreachable);
        assert_eq!(socket.connect(FAR).await.unwrap_err().kind(), ErrorKind::NetworkUnreachable);
        Ok(())
    };
    Test::new().client("app", script).check(3);
}
