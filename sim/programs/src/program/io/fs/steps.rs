//! The functions on files that are several system calls. Other tasks can run between the steps, and the node can crash.

use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};

use super::background::operate;
use super::blocking::{self, File};
use crate::program::Executor;

/// Each call makes one step. The last one has the result.
pub(super) type Steps<T> = Box<dyn FnMut() -> io::Result<Option<T>> + Send>;

pub(super) fn finish<T>(mut steps: Steps<T>) -> io::Result<T> {
    loop {
        if let Some(result) = steps()? {
            return Ok(result);
        }
    }
}

/// Steps that have begun. As in tokio, the rest happens even if the future is dropped.
struct Begun<T>(Option<Steps<T>>);

impl<T> Drop for Begun<T> {
    fn drop(&mut self) {
        self.0.take().filter(|_| Executor::try_current().is_some()).map(finish);
    }
}

/// Makes each step an operation of its own.
pub(super) async fn operate_all<T: Send + 'static>(steps: Steps<T>) -> io::Result<T> {
    let step = |mut steps: Steps<T>| steps().map(|result| result.ok_or_else(|| Begun(Some(steps))));
    let mut next = operate(move || step(steps)).await?;
    loop {
        match next {
            Ok(result) => return Ok(result),
            Err(mut begun) => next = operate(move || step(begun.0.take().expect("steps are left"))).await?,
        }
    }
}

pub(super) fn write(path: &Path, contents: &[u8]) -> Steps<()> {
    let (path, contents, mut opened) = (path.to_owned(), contents.to_vec(), None::<File>);
    Box::new(move || match opened.take() {
        None => File::create(&path).map(|file| opened = Some(file)).map(|()| None),
        Some(mut file) => file.write_all(&contents).map(Some),
    })
}

pub(super) fn copy(from: &Path, to: &Path) -> Steps<u64> {
    let (from, to, mut opened) = (from.to_owned(), to.to_owned(), None::<(File, File)>);
    Box::new(move || {
        let Some((mut source, mut target)) = opened.take() else {
            let source = File::open(&from)?;
            if !source.metadata()?.is_file() {
                return Err(io::Error::new(ErrorKind::InvalidInput, "the source path is no regular file"));
            }
            opened = Some((source, File::create(&to)?));
            return Ok(None);
        };
        let mut bytes = vec![0; source.metadata()?.len() as usize];
        let count = source.read(&mut bytes)?;
        target.write_all(&bytes[..count]).map(|()| Some(count as u64))
    })
}

pub(super) fn create_dir_all(path: &Path) -> Steps<()> {
    let (mut missing, mut may_go_up) = (vec![path.to_owned()], true);
    Box::new(move || {
        let Some(path) = missing.pop().filter(|path| !path.as_os_str().is_empty()) else {
            may_go_up = false;
            return Ok(missing.is_empty().then_some(()));
        };
        match (blocking::create_dir(&path), path.parent().map(Path::to_owned)) {
            (Err(error), Some(parent)) if error.kind() == ErrorKind::NotFound && may_go_up => {
                missing.extend([path, parent]);
            }
            (Err(error), _) if !blocking::metadata(&path).is_ok_and(|found| found.is_dir()) => return Err(error),
            _ => may_go_up = false,
        }
        Ok(missing.is_empty().then_some(()))
    })
}

pub(super) fn remove_dir_all(path: &Path) -> Steps<()> {
    enum Next {
        List(PathBuf),
        RemoveFile(PathBuf),
        RemoveDirectory(PathBuf),
    }
    let (mut left, mut is_first) = (vec![Next::List(path.to_owned())], true);
    Box::new(move || {
        let result = match left.pop() {
            Some(Next::List(path)) => blocking::read_dir(&path).and_then(|entries| {
                left.push(Next::RemoveDirectory(path));
                for entry in entries {
                    let entry = entry?;
                    left.push(if entry.file_type()?.is_dir() { Next::List } else { Next::RemoveFile }(entry.path()));
                }
                Ok(())
            }),
            Some(Next::RemoveFile(path)) => blocking::remove_file(path),
            Some(Next::RemoveDirectory(path)) => blocking::remove_dir(path),
            None => Ok(()),
        };
        match (result, std::mem::take(&mut is_first)) {
            // Another task may have removed a part.
            (Err(error), is_first) if is_first || error.kind() != ErrorKind::NotFound => Err(error),
            _ => Ok(left.is_empty().then_some(())),
        }
    })
}
