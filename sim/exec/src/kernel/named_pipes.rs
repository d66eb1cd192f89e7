//! Named pipes: see fifo(7). Their bytes go through a [channel](super::channels), which exists while an end is open.

use nix::errno::Errno;

use super::calls::{Answer, Call, Error, Outcome};
use super::descriptors::{Object, OpenFile};
use super::scheduler::{NEVER, On};
use super::{Id, Kernel};

fn reads(flags: i32) -> bool {
    flags & libc::O_ACCMODE != libc::O_WRONLY
}

fn writes(flags: i32) -> bool {
    flags & libc::O_ACCMODE != libc::O_RDONLY
}

impl Kernel {
    /// The open ends of a pipe, each with its channel.
    fn ends_of(&self, wanted: u64) -> impl Iterator<Item = (&OpenFile, u64)> {
        self.files.values().filter_map(move |file| match file.object {
            Object::NamedPipe { inode, channel, .. } if inode == wanted => Some((file, channel)),
            _ => None,
        })
    }

    /// Waits for the other end, unless `flags` say otherwise.
    pub(super) fn open_pipe(&mut self, call: &Call, inode: u64, flags: i32) -> Answer {
        let is_partner = |other: i32| reads(flags) && writes(other) || writes(flags) && reads(other);
        let waiting = self.threads.iter().filter_map(|(id, thread)| match thread.waits_on() {
            Some(&On::Pipe { inode: other, flags }) if other == inode && is_partner(flags) => Some((*id, flags)),
            _ => None,
        });
        let waiting: Vec<(Id, i32)> = waiting.collect();
        let has_partner = !waiting.is_empty() || self.ends_of(inode).any(|(end, _)| is_partner(end.flags));
        if !has_partner && !is_partner(flags) {
            match flags & libc::O_NONBLOCK {
                0 => return Ok(Outcome::Waits(On::Pipe { inode, flags }.until(NEVER))),
                _ if writes(flags) => return Err(Errno::ENXIO.into()),
                _ => {}
            }
        }
        let number = self.open_end(call.process, inode, flags)?;
        for (id, flags) in waiting {
            let result = self.open_end(self.threads[&id].process, inode, flags);
            self.finish(id, result.map_or(-(Errno::EMFILE as i64), i64::from));
        }
        Ok(Outcome::Done(number.into()))
    }

    fn open_end(&mut self, process: Id, inode: u64, flags: i32) -> Result<i32, Error> {
        let known = self.ends_of(inode).next().map(|(_, channel)| channel);
        let channel = known.unwrap_or_else(|| self.create_channel());
        self.disk.hold(inode);
        let (number, _) =
            self.install_file(process, Object::NamedPipe { inode, channel, has_had_writer: false }, flags)?;
        self.count_ends(inode, channel);
        Ok(number)
    }

    /// Called when an end was opened or closed.
    pub(super) fn count_ends(&mut self, pipe: u64, channel: u64) {
        let [has_reader, has_writer] = [reads, writes].map(|does| self.ends_of(pipe).any(|(end, _)| does(end.flags)));
        if !has_reader && !has_writer {
            self.channels.remove(&channel);
            return;
        }
        let channel = self.channel(channel);
        (channel.has_no_reader, channel.has_no_writer) = (!has_reader, !has_writer);
        channel.reader_wakeups += 1;
        channel.writer_wakeups += 1;
        for file in self.files.values_mut() {
            if let Object::NamedPipe { inode, has_had_writer, .. } = &mut file.object {
                *has_had_writer |= *inode == pipe && has_writer;
            }
        }
    }
}
