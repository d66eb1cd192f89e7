//! `sim::net::UdpSocket` has the results of tokio's on Linux.

use std::io::{self, ErrorKind};
use std::net::Ipv4Addr;
use std::time::Duration;

use sim::Test;
use sim::net::UdpSocket;
use tokio::time::{sleep, timeout};

/// The same calls on the loopback address, for either type of socket.
macro_rules! results {
    ($Socket:ty) => {
        async {
            let bind = || <$Socket>::bind("127.0.0.1:0");
            let (one, other, third, mut bytes) = (bind().await?, bind().await?, bind().await?, [0; 4]);
            let mut all = vec![
                format!("{:?}", <$Socket>::bind(one.local_addr()?).await.map(drop).map_err(|error| error.kind())),
                format!("{:?}", one.try_recv(&mut bytes).map_err(|error| error.kind())),
                format!("{:?}", one.peer_addr().map_err(|error| error.kind())),
                format!("{:?}", (one.send(b"a").await.is_err(), one.broadcast()?, one.multicast_loop_v4()?)),
                format!("{:?}", one.send_to(&vec![0; 65_508], other.local_addr()?).await.is_err()),
            ];
            other.connect(one.local_addr()?).await?;
            third.send_to(b"foreign", other.local_addr()?).await?;
            for datagram in [&b"too long"[..], b"", b"ab"] {
                all.push(format!("{:?}", one.send_to(datagram, other.local_addr()?).await?));
            }
            all.push(format!("{:?}", (other.peek(&mut bytes).await?, bytes)));
            for _ in 0..3 {
                let (length, from) = other.recv_from(&mut bytes).await?;
                all.push(format!("{:?}", (length, bytes, from == one.local_addr()?)));
            }
            io::Result::Ok(all)
        }
    };
}

#[test]
fn calls_have_the_results_that_they_have_in_tokio() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build().unwrap();
    let real = runtime.block_on(results!(tokio::net::UdpSocket)).unwrap();
    let compares = async move |_| {
        assert_eq!(results!(UdpSocket).await?, real);
        Ok(())
    };
    Test::new().client("app", compares).check(5);
}

#[test]
fn a_broadcast_reaches_all_hosts_and_a_multicast_those_that_have_joined() {
    const GROUP: Ipv4Addr = Ipv4Addr::new(239, 0, 0, 1);
    let echo = async |number: u8| -> io::Result<()> {
        let socket = UdpSocket::bind("0.0.0.0:7").await?;
        if number > 1 {
            socket.join_multicast_v4(GROUP, Ipv4Addr::UNSPECIFIED)?;
        }
        loop {
            let (_, from) = socket.recv_from(&mut []).await?;
            socket.send_to(&[number], from).await?;
        }
    };
    let script = async |_| {
        let socket = UdpSocket::bind("0.0.0.0:0").await?;
        let replies = async |to: Ipv4Addr| -> io::Result<Vec<u8>> {
            socket.send_to(&[], (to, 7)).await?;
            sleep(Duration::from_secs(1)).await;
            let mut numbers = Vec::new();
            while timeout(Duration::from_secs(1), socket.recv_buf(&mut numbers)).await.is_ok() {}
            numbers.sort_unstable();
            Ok(numbers)
        };
        assert_eq!(replies(Ipv4Addr::BROADCAST).await.unwrap_err().kind(), ErrorKind::PermissionDenied);
        socket.set_broadcast(true)?;
        assert_eq!((replies(Ipv4Addr::BROADCAST).await?, replies(GROUP).await?), (vec![1, 2, 3], vec![2, 3]));
        Ok(())
    };
    Test::new().hosts("echo", 3, echo).client("app", script).check(10);
}
