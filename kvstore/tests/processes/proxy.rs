//! A way that can be cut, or slowed down.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

pub(crate) struct Proxy {
    port: u16,
    is_cut: Arc<AtomicBool>,
    open: Arc<Mutex<Vec<TcpStream>>>,
    /// Connections of earlier generations are silent.
    generation: Arc<AtomicU32>,
    /// Bytes a second. 0: no limit.
    bandwidth: Arc<AtomicU32>,
}

impl Proxy {
    /// Whoever connects to it is connected to `target`.
    pub(crate) fn start(target: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let port = listener.local_addr().expect("bound").port();
        let (is_cut, open) = (Arc::new(AtomicBool::new(false)), Arc::new(Mutex::new(Vec::new())));
        let (generation, bandwidth) = (Arc::new(AtomicU32::new(0)), Arc::new(AtomicU32::new(0)));
        let proxy = Self {
            port,
            is_cut: is_cut.clone(),
            open: open.clone(),
            generation: generation.clone(),
            bandwidth: bandwidth.clone(),
        };
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                if is_cut.load(Ordering::SeqCst) {
                    continue;
                }
                let Ok(onwards) = TcpStream::connect(("127.0.0.1", target)) else { continue };
                let _ = (stream.set_nodelay(true), onwards.set_nodelay(true));
                let (Ok(back), Ok(forth)) = (stream.try_clone(), onwards.try_clone()) else { continue };
                let mut open = open.lock().expect("no panic");
                open.extend([stream.try_clone(), onwards.try_clone()].into_iter().flatten());
                let own = generation.load(Ordering::SeqCst);
                for (from, to) in [(stream, onwards), (forth, back)] {
                    let (generation, bandwidth) = (generation.clone(), bandwidth.clone());
                    thread::spawn(move || pump(from, to, &bandwidth, || generation.load(Ordering::SeqCst) != own));
                }
            }
        });
        proxy
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    pub(crate) fn cut(&self) {
        self.is_cut.store(true, Ordering::SeqCst);
        for stream in self.open.lock().expect("no panic").drain(..) {
            let _ = stream.shutdown(Shutdown::Both);
        }
    }

    pub(crate) fn silence_open_connections(&self) {
        self.generation.fetch_add(1, Ordering::SeqCst);
    }

    pub(crate) fn limit_bandwidth(&self, bytes: u32) {
        self.bandwidth.store(bytes, Ordering::SeqCst);
    }

    pub(crate) fn heal(&self) {
        self.is_cut.store(false, Ordering::SeqCst);
    }
}

fn pump(mut from: TcpStream, mut to: TcpStream, bandwidth: &AtomicU32, is_silent: impl Fn() -> bool) {
    let mut bytes = [0; 16 << 10];
    while let Ok(count @ 1..) = from.read(&mut bytes) {
        thread::sleep(
            Duration::from_secs(count as u64).checked_div(bandwidth.load(Ordering::SeqCst)).unwrap_or_default(),
        );
        if !is_silent() && to.write_all(&bytes[..count]).is_err() {
            break;
        }
    }
    if !is_silent() {
        let _ = (from.shutdown(Shutdown::Both), to.shutdown(Shutdown::Both));
    }
}
