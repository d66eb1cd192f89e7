//! Log lines on their way out. A thread of its own writes them, so nobody who logs waits for the output.

use std::io::{self, Write};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use super::metrics::Counter;

/// How many lines wait for a slow output; further ones are dropped.
const QUEUE: usize = 4_096;
/// How long [`LogOutput::finish_with`] waits for an output that takes nothing.
const PATIENCE: Duration = Duration::from_secs(2);

/// Lines dropped by this process: a process has one log.
pub(super) static DROPPED: LazyLock<Counter> = LazyLock::new(Counter::default);
/// Those of them that no line of the log has told of yet.
static UNTOLD: AtomicU64 = AtomicU64::new(0);

/// Writes log lines without ever blocking or failing: an output that is full, closed or broken costs lines, and nothing else.
/// The next line that gets through says how many were dropped, and `/metrics` counts them.
///
/// Hand clones to `tracing_subscriber::fmt().with_writer(..)`: each `write` is one line.
#[derive(Clone, Debug)]
pub struct LogOutput(SyncSender<Line>);

#[derive(Debug)]
struct Line {
    text: Vec<u8>,
    /// Told once the line was written, or could not be.
    done: Option<SyncSender<()>>,
}

impl LogOutput {
    /// Starts the thread that writes to `output`. The thread ends with the last clone.
    ///
    /// # Errors
    /// If the system starts no thread.
    pub fn start(output: impl Write + Send + 'static) -> io::Result<Self> {
        let (sender, lines) = sync_channel(QUEUE);
        thread::Builder::new().name("log".to_owned()).spawn(move || write_lines(&lines, output))?;
        Ok(Self(sender))
    }

    /// Writes `text` after all lines that were logged before. Returns once it is written, or after two seconds if the output
    /// takes nothing.
    pub fn finish_with(&self, text: &str) {
        let (done, written) = sync_channel(1);
        let line = Line { text: text.into(), done: Some(done) };
        let queue = self.0.clone();
        // The queue may be full, and a channel of the standard library has no way to wait for a place with a timeout.
        let sending = thread::Builder::new().spawn(move || queue.send(line));
        if sending.is_ok() {
            // After a timeout, there is nobody to tell.
            let _ = written.recv_timeout(PATIENCE);
        }
    }
}

impl Write for LogOutput {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        if self.0.try_send(Line { text: text.to_vec(), done: None }).is_err() {
            count_dropped(1);
        }
        Ok(text.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn count_dropped(count: u64) {
    DROPPED.inc_by(count);
    UNTOLD.fetch_add(count, Ordering::Relaxed);
}

fn write_lines(lines: &Receiver<Line>, mut output: impl Write) {
    for line in lines {
        let untold = UNTOLD.swap(0, Ordering::Relaxed);
        let mut text = line.text;
        if untold > 0 {
            let notice = format!("kvstore: {untold} log lines were dropped: the log output was full or closed\n");
            text.splice(..0, notice.into_bytes());
        }
        if output.write_all(&text).and_then(|()| output.flush()).is_err() {
            UNTOLD.fetch_add(untold, Ordering::Relaxed);
            count_dropped(1);
        }
        if let Some(done) = line.done {
            // Whoever waited may have given up.
            let _ = done.send(());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;

    /// A disk that is full for the first writes.
    struct Output {
        failures: u32,
        written: Arc<Mutex<Vec<u8>>>,
    }

    impl Write for Output {
        fn write(&mut self, text: &[u8]) -> io::Result<usize> {
            if self.failures > 0 {
                self.failures -= 1;
                return Err(io::ErrorKind::StorageFull.into());
            }
            self.written.lock().unwrap().write(text)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn the_next_line_that_gets_through_says_how_many_were_dropped() {
        let written = Arc::new(Mutex::new(Vec::new()));
        let mut log = LogOutput::start(Output { failures: 2, written: written.clone() }).unwrap();
        for line in ["one\n", "two\n", "three\n", "four\n"] {
            log.write_all(line.as_bytes()).unwrap();
        }
        log.finish_with("the end\n");
        let notice = "kvstore: 2 log lines were dropped: the log output was full or closed\n";
        assert_eq!(String::from_utf8_lossy(&written.lock().unwrap()), format!("{notice}three\nfour\nthe end\n"));
        assert_eq!(DROPPED.get(), 2);
    }
}
