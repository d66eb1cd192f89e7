//! Bytes between the processes of a machine and its owner: pipes, Unix sockets, and the standard streams of jobs.

use std::borrow::Cow;
use std::collections::VecDeque;

use nix::errno::Errno;

use super::calls::{Answer, Call, OK};
use super::descriptors::{FileId, Object};
use super::rights::NOBODY;
use super::{Id, Kernel, Notice, Sink};

pub(super) const CAPACITY: usize = 64 << 10;
/// The limits of a channel that keeps messages apart.
const LONGEST_MESSAGE: usize = 208 << 10;
const MAX_MESSAGES: usize = 256;
/// A longer line of output is cut into several.
const LONGEST_LINE: usize = 64 << 20;

/// Where a job prints lines.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Printed {
    Output,
    Errors,
    Assertions,
    LogFile,
}

/// One direction of a pipe or of a Unix socket.
#[derive(Default)]
pub(super) struct Channel {
    pub(super) bytes: VecDeque<u8>,
    /// True if each read returns the bytes of one write.
    pub(super) keeps_messages: bool,
    /// The unread writes that have descriptors. All of them if it keeps messages.
    parts: VecDeque<Part>,
    /// The number of bytes that were read.
    position: u64,
    pub(super) has_no_reader: bool,
    pub(super) has_no_writer: bool,
    pub(super) reader_wakeups: u64,
    pub(super) writer_wakeups: u64,
    /// The number of its two ends that are closed, and not only shut down.
    closed_ends: u8,
}

/// Where the bytes of one write are in a channel, and what came with them.
struct Part {
    position: u64,
    length: usize,
    attached: Attached,
}

/// What a write to a socket sends beside its bytes.
#[derive(Clone, Default)]
pub(super) struct Attached {
    /// The address of the sender. `None` for the bytes of a stream.
    pub(super) sender: Option<Vec<u8>>,
    pub(super) files: Vec<FileId>,
}

impl Channel {
    /// True if a write of `PIPE_BUF` bytes would not block.
    pub(super) fn has_room(&self) -> bool {
        self.bytes.len() + libc::PIPE_BUF <= CAPACITY && !(self.keeps_messages && self.parts.len() >= MAX_MESSAGES)
    }

    /// False if it has bytes, or a message without any.
    pub(super) fn is_empty(&self) -> bool {
        self.bytes.is_empty() && self.parts.is_empty()
    }

    /// The most bytes that the next read returns. As in Linux, it ends after a write that has descriptors.
    pub(super) fn next_length(&self) -> usize {
        self.parts.front().map_or(self.bytes.len(), |part| (part.position - self.position) as usize + part.length)
    }

    /// Returns at most `most` bytes, or a whole message.
    pub(super) fn read(&mut self, most: usize, is_peek: bool) -> Result<(Vec<u8>, Attached), Errno> {
        if self.is_empty() && !self.has_no_writer && !self.has_no_reader && (most > 0 || self.keeps_messages) {
            return Err(Errno::EAGAIN);
        }
        let count = if self.keeps_messages { self.next_length() } else { self.next_length().min(most) };
        let bytes: Vec<u8> = self.bytes.iter().take(count).copied().collect();
        if is_peek {
            let sender = self.parts.front().and_then(|part| part.attached.sender.clone());
            return Ok((bytes, Attached { sender, files: Vec::new() }));
        }
        self.writer_wakeups += u64::from(!self.has_room());
        self.bytes.drain(..count);
        self.position += count as u64;
        let part = self.parts.pop_front_if(|part| self.keeps_messages || part.position < self.position);
        Ok((bytes, part.map(|part| part.attached).unwrap_or_default()))
    }

    /// A message, or a write of at most `PIPE_BUF` bytes, is never split.
    pub(super) fn write(&mut self, bytes: &[u8], mut attached: Attached) -> Result<usize, Errno> {
        let fitting = bytes.len().min(CAPACITY.saturating_sub(self.bytes.len()));
        let length = match self.keeps_messages {
            _ if self.has_no_reader || self.has_no_writer => return Err(Errno::EPIPE),
            true if bytes.len() > LONGEST_MESSAGE => return Err(Errno::EMSGSIZE),
            true if self.has_room() => bytes.len(),
            false if fitting >= bytes.len().min(libc::PIPE_BUF) => fitting,
            _ => return Err(Errno::EAGAIN),
        };
        if self.keeps_messages {
            attached.sender.get_or_insert_default();
        }
        if attached.sender.is_some() || !attached.files.is_empty() {
            self.parts.push_back(Part { position: self.position + self.bytes.len() as u64, length, attached });
        }
        self.bytes.extend(&bytes[..length]);
        self.reader_wakeups += 1;
        Ok(length)
    }

    pub(super) fn shut_down(&mut self, is_reader: bool) {
        *if is_reader { &mut self.has_no_reader } else { &mut self.has_no_writer } = true;
        self.reader_wakeups += 1;
        self.writer_wakeups += 1;
    }
}

impl Kernel {
    pub(super) fn channel(&mut self, number: u64) -> &mut Channel {
        self.channels.get_mut(&number).expect("an end of the channel is open")
    }

    pub(super) fn create_channel(&mut self) -> u64 {
        self.last_number += 1;
        self.channels.insert(self.last_number, Channel::default());
        self.last_number
    }

    pub(super) fn close_channel(&mut self, number: u64, is_reader: bool) {
        let channel = self.channel(number);
        channel.shut_down(is_reader);
        channel.closed_ends += 1;
        let unread = if is_reader { std::mem::take(&mut channel.parts) } else { VecDeque::new() };
        if channel.closed_ends == 2 {
            self.channels.remove(&number);
        }
        unread.into_iter().flat_map(|part| part.attached.files).for_each(|file| self.release(NOBODY, file));
    }

    /// Finds two free descriptors, and writes them to `at`.
    pub(super) fn announce_pair(&self, call: &Call, at: u64) -> Result<(), Errno> {
        let first = self.free_number(call.process, 0)?;
        let second = self.free_number(call.process, first + 1)?;
        call.memory.write_words(at, &[first as u64 | (second as u64) << 32])
    }

    /// Makes a pipe, and writes its two descriptors to `at`.
    pub(super) fn create_pipe(&mut self, call: &Call, at: u64, flags: u64) -> Answer {
        self.announce_pair(call, at)?;
        let channel = Some(self.create_channel());
        for (from, to, access) in [(channel, None, libc::O_RDONLY), (None, channel, libc::O_WRONLY)] {
            self.install(call.process, Object::Stream { from, to }, flags as i32 | access)?;
        }
        OK
    }

    /// `eventfd`.
    pub(super) fn create_counter(&mut self, call: &Call, flags: u64) -> Answer {
        let (value, is_semaphore) = (u64::from(call.arguments[0] as u32), flags as i32 & libc::EFD_SEMAPHORE != 0);
        self.install(
            call.process,
            Object::Counter { value, is_semaphore, wakeups: 0 },
            libc::O_RDWR | flags as i32 & !libc::EFD_SEMAPHORE,
        )
    }

    /// Adds a line to the standard input of a job, if that still runs.
    pub(crate) fn feed(&mut self, job: Id, line: &str) {
        if let Some(input) = self.jobs.get(&job).map(|job| job.input) {
            let channel = self.channel(input);
            channel.bytes.extend(line.bytes().chain(*b"\n"));
            channel.reader_wakeups += 1;
        }
    }

    /// Lets the standard input of a job end.
    pub(crate) fn end_input(&mut self, job: Id) {
        if let Some(input) = self.jobs.get(&job).map(|job| job.input) {
            self.channel(input).shut_down(false);
        }
    }

    /// Called before each write, so also if the disk is full.
    pub(super) fn note_text(&mut self, process: Id, file: FileId, bytes: &[u8]) {
        let is_stderr = || self.processes[&process].descriptors.get(&2).is_some_and(|errors| errors.file == file);
        let sink = match self.files[&file].object {
            Object::Output { is_error, .. } => Sink::Output { is_error },
            Object::Disk(inode) => Sink::File { inode },
            Object::Device(_) => Sink::Device,
            // Its reader may buffer a report until the run is over.
            Object::Stream { to: Some(channel), .. } if is_stderr() => Sink::Pipe { channel },
            _ => return,
        };
        if let (Sink::File { inode }, Some(path)) = (sink, &self.log_file)
            && self.disk.find(path, true) == Ok(inode)
        {
            self.print(self.processes[&process].job, Printed::LogFile, bytes);
        }
        // Searching bulk data would slow runs down. A logger that copies from a pipe writes no more than this at once.
        if matches!(sink, Sink::Output { .. }) || bytes.len() <= CAPACITY && !bytes.contains(&0) {
            let (job, text) = (self.processes[&process].job, String::from_utf8_lossy(bytes).into_owned());
            self.notices.push(Notice::Text { job, sink, text });
        }
    }

    /// Takes bytes that a job writes for the owner of the machine.
    pub(super) fn print(&mut self, job: Id, to: Printed, bytes: &[u8]) {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let Some(unfinished) = self.jobs.get_mut(&job).map(|job| &mut job.unfinished[to as usize]) else { return };
            unfinished.extend(part);
            // The newline after an assertion may never come.
            let is_whole = to == Printed::Assertions
                && part.ends_with(b"}")
                && serde_json::from_slice::<serde::de::IgnoredAny>(unfinished).is_ok();
            if part.ends_with(b"\n") || is_whole || unfinished.len() > LONGEST_LINE {
                self.end_line(job, to);
            }
        }
    }

    fn end_line(&mut self, job: Id, to: Printed) {
        let line = self.jobs.get_mut(&job).map(|job| std::mem::take(&mut job.unfinished[to as usize]));
        let Some(line) = line.filter(|line| !line.is_empty()) else { return };
        let (text, is_cut) = (String::from_utf8_lossy(line.trim_ascii_end()).into_owned(), !line.ends_with(b"\n"));
        if to == Printed::Assertions && text.is_empty() {
            return;
        }
        self.sites.note_line(&text);
        self.notices.push(match to {
            Printed::Assertions => Notice::Assertion { job, line: text },
            Printed::LogFile => Notice::Logged { job, text, is_cut },
            _ => Notice::Line { job, is_error: to == Printed::Errors, text, is_cut },
        });
    }

    /// The lines that `job` has begun, and not ended yet.
    pub(crate) fn unfinished_lines(&self, job: Id) -> impl Iterator<Item = Cow<'_, str>> {
        let lines = self.jobs.get(&job).into_iter().flat_map(|job| {
            [Printed::Output, Printed::Errors, Printed::LogFile].map(|to| &job.unfinished[to as usize])
        });
        lines.map(|line| String::from_utf8_lossy(line))
    }

    /// Ends the last lines of a job.
    pub(super) fn print_rest(&mut self, job: Id) {
        for to in [Printed::Output, Printed::Errors, Printed::Assertions, Printed::LogFile] {
            self.end_line(job, to);
        }
    }
}
