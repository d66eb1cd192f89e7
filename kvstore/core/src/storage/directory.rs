//! A directory of the file system.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Instant;

use super::files::{Batch, FileName, FileOperation, Files};
use super::private;

/// The directory of one server. While it is open, nobody else opens it. Only on Unix.
#[derive(Debug)]
pub struct Directory {
    path: PathBuf,
    /// To make names durable.
    itself: File,
    lock: File,
    /// The file that was written last, which most often is the one that is written next.
    open: Option<(FileName, File)>,
    spare: Option<Spare>,
}

/// The next segment, made ready ahead of time: to fill it with zeros takes longer than anyone should wait.
#[derive(Debug)]
struct Spare {
    size: u64,
    thread: std::thread::JoinHandle<io::Result<()>>,
}

const SPARE: &str = "spare";
/// The name of a snapshot that is taken here ends with this until the file is whole.
const PART: &str = ".part";

/// Whether a file of this name is of no use once the process that wrote it has ended.
#[doc(hidden)]
pub fn is_temporary(name: &str) -> bool {
    name == SPARE || name.strip_suffix(PART).and_then(FileName::parse).is_some()
}

impl Directory {
    /// The directory at `path`, which is made where there is none. Its name is durable, and so are those of its parents that
    /// had to be made. The names of its files are durable too: a process before this one may have ended between the creation of
    /// a file and the sync of the directory, and a power failure would take the file away.
    ///
    /// # Errors
    /// Where it cannot be made or read, or another server has it.
    pub fn open(path: &Path) -> io::Result<Self> {
        make(path)?;
        let lock = lock(private::open(&path.join("lock"))?, File::try_lock)?;
        let itself = lock_directory(path, File::try_lock)?;
        itself.sync_all()?;
        let directory = Self { path: path.to_owned(), itself, lock, open: None, spare: None };
        // The files of a copied or an old directory may have the modes of the umask.
        directory.list()?.iter().for_each(|file| private::close_to_others(&path.join(file.to_string())));
        Ok(directory)
    }

    /// The files of a stopped server, to read only, and a shared lock: no server starts on the directory as long as it is kept.
    /// Works on a file system that is mounted read-only, and on NFS, where an exclusive lock needs a file that is open for writing.
    ///
    /// # Errors
    /// Where the directory cannot be read, or a server runs on it.
    pub fn open_to_read(path: &Path) -> io::Result<(DirectoryReader, File)> {
        let itself = lock_directory(path, File::try_lock_shared)?;
        let lock = match File::open(path.join("lock")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => itself,
            file => lock(file?, File::try_lock_shared)?,
        };
        Ok((DirectoryReader { path: path.to_owned() }, lock))
    }

    /// A second handle on the files, to read from while the first writes.
    #[must_use]
    pub fn reader(&self) -> DirectoryReader {
        DirectoryReader { path: self.path.clone() }
    }

    /// Carries out a batch, and returns when it is durable.
    ///
    /// # Errors
    /// Where the disk fails. Nothing is known then of what is on it: the server must stop, and find out when it starts again. If
    /// the disk was only full, the same batch may be carried out again instead, which writes all of it anew.
    pub fn carry_out(&mut self, batch: &Batch) -> io::Result<()> {
        for step in [&batch.files, &batch.log] {
            self.write(step)?;
        }
        for operation in &batch.cleanup {
            if let FileOperation::Remove { file } = operation {
                self.remove(*file)?;
            }
        }
        Ok(())
    }

    fn write(&mut self, operations: &[FileOperation]) -> io::Result<()> {
        let mut has_new_names = false;
        for operation in operations {
            match operation {
                FileOperation::Create { file, size } => {
                    self.close()?;
                    let created = self.create(*file, *size)?;
                    self.open = Some((*file, created));
                    has_new_names = true;
                }
                FileOperation::Write { file, offset, data } => {
                    if self.open.as_ref().is_none_or(|(open, _)| open != file) {
                        self.close()?;
                        self.open = Some((*file, private::open(&self.path.join(file.to_string()))?));
                    }
                    if let Some((_, open)) = &self.open {
                        open.write_all_at(data, *offset)?;
                    }
                }
                FileOperation::Remove { file } => self.remove(*file)?,
            }
        }
        if let Some((_, open)) = &self.open
            && !operations.is_empty()
        {
            open.sync_data()?;
        }
        if has_new_names { self.itself.sync_all() } else { Ok(()) }
    }

    /// What was written to the open file is durable, and another takes its place.
    fn close(&mut self) -> io::Result<()> {
        match self.open.take() {
            Some((_, open)) => open.sync_data(),
            None => Ok(()),
        }
    }

    #[expect(clippy::disallowed_methods, reason = "a real disk, which no run of the simulator reaches")]
    fn create(&mut self, file: FileName, size: u64) -> io::Result<File> {
        let path = self.path.join(file.to_string());
        let is_segment = matches!(file, FileName::Segment(_));
        let spare = if is_segment { self.spare.take() } else { None };
        // Always waited for: it would go on writing zeros to what is somebody else's by then.
        let is_ready = spare.is_some_and(|spare| matches!(spare.thread.join(), Ok(Ok(()))) && spare.size == size);
        // An operator may have deleted the spare file to make room.
        if !is_ready || fs::rename(self.path.join(SPARE), &path).is_err() {
            if is_segment {
                private::remove(&self.path.join(SPARE))?;
            }
            fill(&path, size, Haste::Now)?;
        }
        if is_segment {
            let path = self.path.join(SPARE);
            self.spare = Some(Spare { size, thread: std::thread::spawn(move || fill(&path, size, Haste::Beside)) });
        }
        OpenOptions::new().write(true).open(path)
    }

    /// Removes the prepared segment, to make room.
    #[doc(hidden)]
    pub fn remove_spare(&mut self) -> io::Result<()> {
        self.wait_for_spare();
        private::remove(&self.path.join(SPARE))
    }

    fn wait_for_spare(&mut self) {
        if let Some(spare) = self.spare.take() {
            // Whether it is whole no longer matters.
            drop(spare.thread.join());
        }
    }

    fn remove(&mut self, file: FileName) -> io::Result<()> {
        self.open.take_if(|(open, _)| *open == file);
        private::remove(&self.path.join(file.to_string()))
    }
}

impl Drop for Directory {
    /// Nobody else may open the directory while a file is still made ready in it: two that fill the same spare would write zeros over a log.
    fn drop(&mut self) {
        self.wait_for_spare();
        // Closing is not enough: a child process that another thread is just starting shares the locks for a moment.
        let _ = (self.itself.unlock(), self.lock.unlock());
    }
}

/// Takes an exclusive or a shared lock.
type TryLock = fn(&File) -> Result<(), TryLockError>;

/// Locks the file until it is closed.
fn lock(file: File, try_lock: TryLock) -> io::Result<File> {
    match try_lock(&file) {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(io::Error::new(
            io::ErrorKind::ResourceBusy,
            "another server runs on this directory, or 'kvstore restore' uses it",
        )),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

/// Opens and locks the directory itself, since somebody may delete the file `lock`. Some file systems only lock files.
fn lock_directory(path: &Path, try_lock: TryLock) -> io::Result<File> {
    match lock(File::open(path)?, try_lock) {
        Err(error) if error.kind() != io::ErrorKind::ResourceBusy => File::open(path),
        locked => locked,
    }
}

/// Makes the directory at `path` and its missing parents, and syncs the directory that holds its name.
fn make(path: &Path) -> io::Result<()> {
    let Some(parent) = path.parent() else { return Ok(()) };
    let parent = if parent.as_os_str().is_empty() { Path::new(".") } else { parent };
    let is_new = match private::create_directory(path) {
        Err(_) if path.is_dir() => false,
        made => {
            // The parent may be missing, or a start made it and was killed before it synced its name.
            make(parent)?;
            if made.is_err() {
                private::create_directory(path)?;
            }
            true
        }
    };
    match File::open(parent).and_then(|parent| parent.sync_all()) {
        // The name of an existing directory is nearly always durable. Its parent may belong to somebody else and not be
        // readable, which is no reason not to start.
        Err(_) if !is_new => Ok(()),
        synced => synced,
    }
}

/// Whether anybody waits for what is written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Haste {
    Now,
    /// The log goes on beside it, and is not to wait for the disk: every piece is durable before the next, and then there is a
    /// pause as long as that took.
    Beside,
}

const PIECE: usize = 1 << 20;

/// A file of `size` zeros, which are on the disk: to write over them changes nothing about the file but its bytes.
fn fill(path: &Path, size: u64, haste: Haste) -> io::Result<()> {
    let zeros = vec![0; PIECE];
    let pieces = (0..size).step_by(PIECE).map(|start| &zeros[..(size - start).min(PIECE as u64) as usize]);
    write_file(path, pieces, haste)
}

/// Writes and syncs a new file. If that fails, the file is removed, so that it does not keep the disk full.
fn write_file<'a>(path: &Path, mut pieces: impl Iterator<Item = &'a [u8]>, haste: Haste) -> io::Result<()> {
    let mut file = private::create(path)?;
    let written = pieces.try_for_each(|piece| write_piece(&mut file, piece, haste)).and_then(|()| file.sync_all());
    written.inspect_err(|_| drop(private::remove(path)))
}

#[expect(clippy::disallowed_methods, reason = "a real disk, which no run of the simulator reaches")]
fn write_piece(file: &mut File, piece: &[u8], haste: Haste) -> io::Result<()> {
    let begun = Instant::now();
    file.write_all(piece)?;
    if haste == Haste::Beside {
        file.sync_data()?;
        std::thread::sleep(begun.elapsed());
    }
    Ok(())
}

/// Reads the files of a [`Directory`] that another writes.
#[derive(Clone, Debug)]
pub struct DirectoryReader {
    path: PathBuf,
}

impl DirectoryReader {
    #[doc(hidden)]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Writes a file of its own beside the log, and returns when it is durable: a snapshot that was taken here.
    ///
    /// # Errors
    /// Where the disk fails.
    pub fn write_beside(&self, file: FileName, bytes: &[u8]) -> io::Result<()> {
        let part = self.path.join(format!("{file}{PART}"));
        write_file(&part, bytes.chunks(PIECE), Haste::Beside)?;
        fs::rename(&part, self.path.join(file.to_string())).inspect_err(|_| drop(private::remove(&part)))?;
        File::open(&self.path)?.sync_all()
    }
}

impl Files for DirectoryReader {
    fn list(&self) -> io::Result<Vec<FileName>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            names.extend(entry?.file_name().to_str().and_then(FileName::parse));
        }
        Ok(names)
    }

    fn read(&self, file: FileName, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        File::open(self.path.join(file.to_string()))?.read_at(buffer, offset)
    }

    fn size(&self, file: FileName) -> io::Result<u64> {
        Ok(fs::metadata(self.path.join(file.to_string()))?.len())
    }
}

impl Files for Directory {
    fn list(&self) -> io::Result<Vec<FileName>> {
        self.reader().list()
    }

    fn read(&self, file: FileName, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        self.reader().read(file, offset, buffer)
    }

    fn size(&self, file: FileName) -> io::Result<u64> {
        self.reader().size(file)
    }
}
