//! Calls the functions of `sim::net`, `sim::fs` and `sim::signal` that few programs need, and checks their results.

use std::ffi::OsString;
use std::future::poll_fn;
use std::io::{self, ErrorKind, SeekFrom};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use sim::Test;
use sim::fs::{self, FileType, Metadata, blocking};
use sim::net::tcp::ReuniteError;
use sim::net::{TcpListener, TcpStream, UdpSocket};
use sim::script::{Error, Faults};
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt, Interest, ReadBuf};

fn check(script: impl AsyncFn(Faults) -> Result<(), Error> + Send + Sync + 'static) {
    Test::new().host("idle", std::future::pending::<io::Result<()>>).client("app", script).check(2);
}

#[test]
fn each_way_to_send_a_datagram_meets_each_way_to_receive_one() {
    check(async |_| {
        let (one, other) = (UdpSocket::bind("127.0.0.1:1").await?, UdpSocket::bind("127.0.0.1:2").await?);
        let (from, to) = (one.local_addr()?, other.local_addr()?);
        one.connect(to).await?;
        other.connect(from).await?;
        assert_eq!(one.peer_addr()?, to);
        for _ in 0..2 {
            one.writable().await?;
            poll_fn(|cx| one.poll_send_ready(cx)).await?;
            one.send(b"x").await?;
            one.send_to(b"x", to).await?;
            one.try_send(b"x")?;
            one.try_send_to(b"x", to)?;
            poll_fn(|cx| one.poll_send(cx, b"x")).await?;
            poll_fn(|cx| one.poll_send_to(cx, b"x", to)).await?;
        }
        tokio::time::sleep(Duration::from_secs(1)).await;

        let (mut array, mut bytes) = ([0; 8], Vec::new());
        other.readable().await?;
        poll_fn(|cx| other.poll_recv_ready(cx)).await?;
        assert!(other.ready(Interest::READABLE).await?.is_readable());
        assert_eq!((other.peek(&mut array).await?, other.peek_sender().await?), (1, from));
        assert_eq!([other.peek_from(&mut array).await?, other.try_peek_from(&mut array)?], [(1, from); 2]);
        assert_eq!(poll_fn(|cx| other.poll_peek_from(cx, &mut ReadBuf::new(&mut array))).await?, from);

        assert_eq!([other.recv(&mut array).await?, other.try_recv(&mut array)?], [1; 2]);
        assert_eq!([other.recv_from(&mut array).await?, other.try_recv_from(&mut array)?], [(1, from); 2]);
        assert_eq!([other.recv_buf(&mut bytes).await?, other.try_recv_buf(&mut bytes)?], [1; 2]);
        assert_eq!([other.recv_buf_from(&mut bytes).await?, other.try_recv_buf_from(&mut bytes)?], [(1, from); 2]);
        poll_fn(|cx| other.poll_recv(cx, &mut ReadBuf::new(&mut array))).await?;
        assert_eq!(poll_fn(|cx| other.poll_recv_from(cx, &mut ReadBuf::new(&mut array))).await?, from);
        assert_eq!(bytes, b"xxxx");
        assert_eq!(std::iter::from_fn(|| other.try_recv(&mut array).ok()).count(), 2);
        assert_eq!(other.try_recv(&mut array).map_err(|error| error.kind()), Err(ErrorKind::WouldBlock));
        Ok(())
    });
}

#[test]
fn a_udp_socket_keeps_its_options() {
    check(async |_| {
        let (socket, group) = (UdpSocket::bind("0.0.0.0:1").await?, Ipv4Addr::new(239, 0, 0, 1));
        socket.set_broadcast(true)?;
        socket.set_multicast_loop_v4(false)?;
        socket.set_ttl(64)?;
        assert_eq!((socket.broadcast()?, socket.multicast_loop_v4()?, socket.ttl()?), (true, false, 64));
        socket.join_multicast_v4(group, Ipv4Addr::UNSPECIFIED)?;
        socket.leave_multicast_v4(group, Ipv4Addr::UNSPECIFIED)?;
        assert!(socket.take_error()?.is_none());
        Ok(())
    });
}

#[test]
fn the_halves_of_a_stream_carry_its_bytes_and_reunite_only_with_each_other() {
    check(async |_| {
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        listener.set_ttl(listener.ttl()?)?;
        assert!(listener.local_addr()?.port() == 80 && listener.take_error()?.is_none());
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 80));
        let mut client = TcpStream::connect(address).await?;
        let (server, from) = poll_fn(|context| listener.poll_accept(context)).await?;
        assert_eq!((client.local_addr()?, client.peer_addr()?), (from, address));
        client.set_nodelay(true)?;
        client.set_ttl(client.ttl()?)?;
        client.set_linger(None)?;
        assert!(client.nodelay()? && client.linger()?.is_none() && client.take_error()?.is_none());

        let (reader, mut writer) = client.split();
        writer.write_all(b"ping").await?;
        assert_eq!(reader.peer_addr()?, writer.as_ref().peer_addr()?);
        let mut bytes = [0; 4];
        assert_eq!((server.peek(&mut bytes[..1]).await?, bytes[0]), (1, b'p'));
        let (mut reader, mut writer) = server.into_split();
        reader.read_exact(&mut bytes).await?;
        writer.write_all(&bytes).await?;

        let (other_reader, other_writer) = client.into_split();
        let Err(ReuniteError { 0: reader, 1: other_writer, .. }) = reader.reunite(other_writer) else {
            return Err("halves of two streams were reunited".into());
        };
        let (mut server, mut client) = (writer.reunite(reader)?, other_reader.reunite(other_writer)?);
        server.shutdown().await?;
        let mut echo = Vec::new();
        client.read_to_end(&mut echo).await?;
        assert_eq!(echo, b"ping");
        Ok(())
    });
}

async fn call_async_files() -> io::Result<()> {
    use fs::{DirEntry, File, OpenOptions, ReadDir};

    fs::create_dir("/a").await?;
    fs::create_dir_all("/a/b/c").await?;
    let mut options: OpenOptions = File::options();
    let mut file = options.read(true).write(true).create(true).truncate(true).mode(0o600).open("/a/file").await?;
    file.write_all(b"12345").await?;
    file.flush().await?;
    file.set_len(4).await?;
    file.sync_data().await?;
    file.seek(SeekFrom::Start(1)).await?;
    let mut text = String::new();
    file.try_clone().await?.read_to_string(&mut text).await?;
    assert_eq!(text, "234");
    let metadata: Metadata = File::from_std(file.into_std().await).metadata().await?;
    assert_eq!((metadata.len(), metadata.is_file(), metadata.is_dir()), (4, true, false));

    let mut file = OpenOptions::new().append(true).create_new(false).open("/a/file").await?;
    file.write_all(b"6").await?;
    file.flush().await?;
    File::from(file.into_std().await).sync_all().await?;
    assert_eq!(File::create_new("/a/file").await.err().map(|error| error.kind()), Some(ErrorKind::AlreadyExists));
    assert_eq!(fs::copy("/a/file", "/copy").await?, 5);
    fs::rename("/copy", "/a/b/moved").await?;
    fs::hard_link("/a/b/moved", "/link").await?;
    fs::remove_file("/a/file").await?;
    assert_eq!(fs::read_to_string("link").await?, "12346");
    fs::write("/link", b"new").await?;
    assert_eq!(fs::read("/a/b/moved").await?, b"new");
    assert_eq!(fs::canonicalize("a/b/../b").await?, Path::new("/a/b"));

    let mut entries: ReadDir = fs::read_dir("/a").await?;
    let entry: DirEntry = entries.next_entry().await?.expect("one entry");
    assert!(entries.next_entry().await?.is_none());
    assert_eq!((entry.path(), entry.file_name()), ("/a/b".into(), OsString::from("b")));
    let kind: FileType = entry.file_type().await?;
    assert!(kind.is_dir() && !kind.is_file() && entry.metadata().await?.file_type() == kind);
    fs::remove_dir("/a/b/c").await?;
    fs::remove_dir_all("/a").await?;
    assert!(!fs::try_exists("/a").await? && fs::metadata("/").await?.is_dir());
    Ok(())
}

fn call_blocking_files() -> io::Result<()> {
    use std::io::{Read, Seek, Write};

    use blocking::{DirEntry, File, OpenOptions, ReadDir};

    blocking::create_dir("/a")?;
    blocking::create_dir_all("/a/b/c")?;
    let mut options: OpenOptions = File::options();
    let mut file = options.read(true).write(true).create(true).truncate(true).mode(0o600).open("/a/file")?;
    file.write_all(b"12345")?;
    file.flush()?;
    file.set_len(4)?;
    file.sync_data()?;
    (&file).seek(SeekFrom::Start(1))?;
    let mut text = String::new();
    file.try_clone()?.read_to_string(&mut text)?;
    assert_eq!(text, "234");
    #[cfg(unix)]
    {
        use std::os::unix::fs::FileExt;
        let mut byte = [0];
        file.write_all_at(b"1", 0)?;
        file.read_exact_at(&mut byte, 2)?;
        assert_eq!(&byte, b"3");
    }
    let metadata: blocking::Metadata = file.metadata()?;
    assert_eq!(metadata.len(), 4);

    OpenOptions::new().append(true).create_new(false).open("/a/file")?.write_all(b"6")?;
    File::open("/a/file")?.sync_all()?;
    assert_eq!(File::create_new("/a/file").err().map(|error| error.kind()), Some(ErrorKind::AlreadyExists));
    drop(File::create("/copy")?);
    assert_eq!(blocking::copy("/a/file", "/copy")?, 5);
    blocking::rename("/copy", "/a/b/moved")?;
    blocking::hard_link("/a/b/moved", "/link")?;
    blocking::remove_file("/a/file")?;
    assert_eq!(blocking::read_to_string("link")?, "12346");
    blocking::write("/link", b"new")?;
    assert_eq!(blocking::read("/a/b/moved")?, b"new");
    assert_eq!(blocking::canonicalize("a/b/../b")?, Path::new("/a/b"));

    let mut entries: ReadDir = blocking::read_dir("/a")?;
    let entry: DirEntry = entries.next().expect("one entry")?;
    assert_eq!((entry.path(), entry.file_name()), ("/a/b".into(), OsString::from("b")));
    let kind: blocking::FileType = entry.file_type()?;
    assert!(kind.is_dir() && entry.metadata()?.is_dir());
    blocking::remove_dir("/a/b/c")?;
    blocking::remove_dir_all("/a")?;
    assert!(!blocking::exists("/a")? && blocking::metadata("/")?.is_dir());
    Ok(())
}

#[test]
fn async_files_work_as_those_of_tokio() {
    check(async |_| Ok(call_async_files().await?));
}

#[test]
fn blocking_files_work_as_those_of_the_standard_library() {
    check(async |_| Ok(fs::spawn_blocking(call_blocking_files).await??));
}

#[test]
fn signals_have_the_numbers_of_linux() {
    use sim::signal::unix::SignalKind as Kind;
    let kinds = [
        (Kind::hangup(), 1),
        (Kind::interrupt(), 2),
        (Kind::quit(), 3),
        (Kind::user_defined1(), 10),
        (Kind::user_defined2(), 12),
        (Kind::pipe(), 13),
        (Kind::alarm(), 14),
        (Kind::terminate(), 15),
        (Kind::child(), 17),
        (Kind::window_change(), 28),
    ];
    for (kind, number) in kinds {
        assert_eq!((kind.as_raw_value(), Kind::from_raw(number)), (number, kind));
    }
}
