//! Writes a process as an ELF core file, with the notes that Linux would write. See core(5) and `linux/elfcore.h`.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use sim::__private::Draft;

use crate::host::debugging::register_words;
use crate::host::{Region, Tracee};
use crate::kernel::inspection::ServerProcess;
use crate::kernel::{Id, Kernel, Limit};
use crate::stacks::file_name;

const PAGE: u64 = 4_096;
const HEADER_BYTES: u16 = 64;
const SEGMENT_HEADER_BYTES: u16 = 56;
const NT_FILE: i32 = 0x4649_4c45;
const NT_SIGINFO: i32 = 0x5349_4749;

/// gdb begins in `thread`. `signal` is 0 if the process has not crashed. Pages of zeros take no room on the disk.
pub(super) fn write(path: &Path, kernel: &Kernel, process: &ServerProcess, thread: Id, signal: i32) -> io::Result<()> {
    let tracee = kernel.tracee_of(thread);
    let segments = segments(tracee);
    let mut notes = note(libc::NT_PRPSINFO, &process_info(process, tracee));
    for id in [thread].into_iter().chain(kernel.live_threads(process.id).into_iter().filter(|id| *id != thread)) {
        notes.extend(thread_notes(kernel, id, signal).map_err(|Limit(problem)| io::Error::other(problem))?);
        if id == thread && signal != 0 {
            // A signal that was sent ends a process without a real one.
            let mut details = tracee.signal_details().filter(|details| details[0] as i32 == signal).unwrap_or_default();
            details[0] = signal as u64;
            notes.extend(note(NT_SIGINFO, &bytes_of(&details)));
        }
    }
    notes.extend(note(libc::NT_AUXV, &fs::read(tracee.proc_file("auxv"))?));
    notes.extend(note(NT_FILE, &mapped_files(&segments)));

    let count = u16::try_from(segments.len() + 1).map_err(|_| io::Error::other("the process has too many mappings"))?;
    let notes_at = u64::from(HEADER_BYTES) + u64::from(SEGMENT_HEADER_BYTES) * u64::from(count);
    let mut head = file_header(count);
    // Each has its type and flags, offset, address, physical address, length in the file and in memory, and alignment.
    head.extend(bytes_of(&[libc::PT_NOTE.into(), notes_at, 0, 0, notes.len() as u64, 0, 4]));
    let draft = Draft::of(path)?;
    let file = File::options().write(true).create_new(true).mode(0o600).open(draft.path())?;
    let mut at = (notes_at + notes.len() as u64).next_multiple_of(PAGE);
    for (region @ Region { addresses, access, .. }, stored) in &segments {
        let flags = access.bytes().take(3).fold(0, |flags, letter| flags << 1 | u64::from(letter != b'-'));
        let (kind, length) = (u64::from(libc::PT_LOAD) | flags << 32, addresses.end - addresses.start);
        head.extend(bytes_of(&[kind, at, addresses.start, 0, *stored, length, PAGE]));
        // Only a shared mapping has the holes of its file.
        let data = kernel.data_in(region).filter(|_| *stored > 0 && access.ends_with('s'));
        let data = data.unwrap_or_else(|| std::iter::once(0..*stored).collect());
        for offset in data.into_iter().flat_map(|part| part.step_by(PAGE as usize)) {
            if let Ok(page) = tracee.memory().array(addresses.start + offset)
                && page != [0; PAGE as usize]
            {
                file.write_all_at(&page, at + offset)?;
            }
        }
        at += stored;
    }
    file.write_all_at(&[head, notes].concat(), 0)?;
    file.set_len(at)?;
    draft.publish()
}

/// Each mapping, and how many of its bytes the file gets. gdb finds unchanged code in the programs themselves.
fn segments(tracee: Tracee) -> Vec<(Region, u64)> {
    let mut segments: Vec<(Region, u64)> = Vec::new();
    for line in tracee.proc_text("smaps").lines() {
        if let Some(region) = Region::parse(line) {
            let stored = match region.has_file() {
                // The first page of a program has its build id.
                true if region.offset == 0 => PAGE,
                // Shared memory, and files of the simulated disk.
                false if region.name.starts_with('/') => region.addresses.end - region.addresses.start,
                _ => 0,
            };
            segments.push((region, stored));
        } else if let (Some((region, stored)), Some((name, value))) = (segments.last_mut(), line.split_once(':')) {
            match name {
                "Anonymous" | "Swap" if value.trim() != "0 kB" => {
                    *stored = region.addresses.end - region.addresses.start;
                }
                // This is the last line. Sanitizers exclude their terabytes of shadow memory with `dd`.
                "VmFlags" if value.contains(" dd") || !value.contains(" rd") => *stored = 0,
                _ => {}
            }
        }
    }
    segments
}

fn file_header(segments: u16) -> Vec<u8> {
    // 64 bits, little-endian, version 1.
    let mut header = b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0".to_vec();
    header.extend([libc::ET_CORE, libc::EM_X86_64, 1, 0].map(u16::to_le_bytes).concat());
    // There is no entry point, and there are no sections and no flags.
    header.extend(bytes_of(&[0, HEADER_BYTES.into(), 0]));
    header.extend([0, 0, HEADER_BYTES, SEGMENT_HEADER_BYTES, segments, 0, 0, 0].map(u16::to_le_bytes).concat());
    header
}

/// `struct elf_prpsinfo`, with the id, the name and the arguments.
fn process_info(process: &ServerProcess, tracee: Tracee) -> Vec<u8> {
    let field = |text: &str, room: usize| text.bytes().take(room - 1).chain(std::iter::repeat(0)).take(room).collect();
    let arguments = tracee.proc_text("cmdline").replace('\0', " ");
    [bytes_of(&[0, 0, 0, process.id as u64, 0]), field(file_name(&process.program), 16), field(&arguments, 80)].concat()
}

/// `struct elf_prstatus`, and the registers for floating point.
fn thread_notes(kernel: &Kernel, id: Id, signal: i32) -> Result<Vec<u8>, Limit> {
    let mut status = [0; 42];
    // `si_signo`, `pr_cursig`, `pr_pid` and `pr_fpvalid`.
    (status[0], status[1], status[4], status[41]) = (signal as u64, (signal as u64) << 32, id as u64, 1);
    status[14..41].copy_from_slice(&register_words(&kernel.registers_of(id)?));
    let floats = kernel.tracee_of(id).float_registers()?;
    Ok([note(libc::NT_PRSTATUS, &bytes_of(&status)), note(libc::NT_PRFPREG, &floats)].concat())
}

fn mapped_files(segments: &[(Region, u64)]) -> Vec<u8> {
    let files = || segments.iter().map(|(region, _)| region).filter(|region| region.has_file());
    let mut list = bytes_of(&[files().count() as u64, PAGE]);
    list.extend(files().flat_map(|file| bytes_of(&[file.addresses.start, file.addresses.end, file.offset / PAGE])));
    list.extend(files().flat_map(|file| file.name.bytes().chain([0])));
    list
}

fn note(kind: i32, contents: &[u8]) -> Vec<u8> {
    let mut note = [5, contents.len() as i32, kind].map(i32::to_le_bytes).concat();
    note.extend(b"CORE\0\0\0\0".iter().chain(contents));
    note.resize(note.len().next_multiple_of(4), 0);
    note
}

fn bytes_of(words: &[u64]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_le_bytes()).collect()
}
