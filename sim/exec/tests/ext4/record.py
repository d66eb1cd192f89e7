#!/usr/bin/env python3
"""Runs sequences of file operations on ext4 in User-mode Linux, and prints what a power failure can leave after each
operation. See README.md.

It needs cc, and Debian's packages user-mode-linux and e2fsprogs. It needs no root.
"""

import argparse
import os
import random
import re
import shutil
import struct
import subprocess
import sys
import tempfile
from collections.abc import Container, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from sequences import MAX_CELLS, Sequence

SECTOR, CELL, BLOCK = 512, 2048, 4096
IMAGE_BYTES = 8 << 20
# Most of the time of a boot is spent in sleeps, so several run at once.
BOOTS = 8
MODULES = Path("/usr/lib/uml/modules")
# The flags of an entry of dm-log-writes.
FLUSH, FUA, DISCARD, MARK = 1, 2, 4, 8
JOURNAL_MAGIC = bytes.fromhex("c03b3998")
COMMIT_RECORD = JOURNAL_MAGIC + (2).to_bytes(4, "big")

# A set of states: each file has the letters that each of its cells may have.
Pattern = dict[str, list[set[str]]]
# By name: the length of a file in cells, and the block of each page that has one with data.
Layout = dict[str, tuple[int, dict[int, int]]]


@dataclass
class Entry:
    """A request that the disk has completed, for one block at most."""

    flags: int
    block: int = 0
    data: bytes = b""


@dataclass
class Outcome:
    """What a power failure leaves `during` an operation, and `after` it."""

    during: list[Pattern] = field(default_factory=list)
    after: list[Pattern] = field(default_factory=list)
    commits: bool = False


def run(*command: str | Path, stdin: str = "", allowed: Container[int] = (0,)) -> str:
    environment = {**os.environ, "PATH": os.environ["PATH"] + ":/usr/sbin"}
    result = subprocess.run(command, input=stdin, env=environment, capture_output=True, text=True, check=False)
    if result.returncode not in allowed:
        sys.exit(f"error: {command[0]} has failed:\n{result.stdout}{result.stderr}")
    return result.stdout


def write_image(path: Path, blocks: dict[int, bytes], copies: int = 1) -> None:
    with path.open("wb") as image:
        image.truncate(copies * IMAGE_BYTES)
        for copy in range(copies):
            for block, data in blocks.items():
                os.pwrite(image.fileno(), data, copy * IMAGE_BYTES + block * BLOCK)


class EmptyImage:
    """A new file system, with the features and the size of blocks that a large disk gets."""

    def __init__(self, path: Path) -> None:
        write_image(path, {})
        run("mke2fs", "-q", "-t", "ext4", "-T", "default", "-N", "32", "-E", "lazy_itable_init=0", path)
        data = path.read_bytes()
        blocks = (data[at : at + BLOCK] for at in range(0, IMAGE_BYTES, BLOCK))
        self.blocks = {number: block for number, block in enumerate(blocks) if any(block)}
        free = re.findall(r"^  Free blocks: (.*)", run("dumpe2fs", path), re.MULTILINE)[0].split(", ")
        # The files are too small to need blocks for extents, so all these are for data.
        self.free = {n for part in free for n in range(int(part.split("-")[0]), int(part.split("-")[-1]) + 1)}


class Disk:
    """A disk with a volatile cache. A power failure leaves any sectors of the writes since the last flush."""

    def __init__(self, empty: EmptyImage, scratch: Path) -> None:
        self.empty, self.scratch, self.durable = empty, scratch, dict(empty.blocks)
        self.cached: list[Entry] = []
        self.layouts: dict[frozenset[tuple[int, bytes]], Layout] = {}
        self.random = random.Random(0)

    def flush(self) -> None:
        self.durable |= {entry.block: entry.data for entry in self.cached}
        self.cached = []

    def recover(self, blocks: dict[int, bytes]) -> Layout:
        """Replays the journal, and reads where the files are."""
        metadata = {block: data for block, data in blocks.items() if block not in self.empty.free}
        key = frozenset(metadata.items())
        if key not in self.layouts:
            write_image(self.scratch, metadata)
            run("e2fsck", "-y", "-E", "journal_only", self.scratch, allowed=(0, 1))
            answers = run("debugfs", "-f", "-", self.scratch, stdin="stat f\nstat g\nstat h\n")
            self.layouts[key] = layout = {}
            for answer in answers.split("debugfs: stat ")[1:]:
                if length := re.search(r"Size: (\d+)", answer):
                    # This skips unwritten extents, which have the mark [u] and read as zeros.
                    extents = re.findall(r"\((\d+)(?:-(\d+))?\):(\d+)", answer)
                    pages = {
                        page: int(block) + page - int(first)
                        for first, last, block in extents
                        for page in range(int(first), int(last or first) + 1)
                    }
                    layout[answer[0]] = (int(length[1]) // CELL, pages)
        return self.layouts[key]

    def letters(self, block: int | None, cell: int) -> set[str]:
        if block is None:
            return {"0"}
        versions = [self.durable.get(block, bytes(BLOCK)), *(e.data for e in self.cached if e.block == block)]
        return {chr(data[cell % 2 * CELL] or ord("0")) for data in versions}

    def states(self) -> Iterator[Pattern]:
        """Of the cached metadata, it tries none, all, and a random part. Of the data, it lists all combinations."""
        for share in (0, 100, 50):
            kept = {entry.block: entry.data for entry in self.cached if self.random.randrange(100) < share}
            yield {
                name: [self.letters(pages.get(cell // 2), cell) for cell in range(length)]
                for name, (length, pages) in self.recover(self.durable | kept).items()
            }

    def carry_out(self, entries: list[Entry], is_wait: bool) -> Outcome:
        outcome = Outcome()
        for entry in entries:
            self.cached += [entry] if entry.data else []
            outcome.during += self.states() if entry.flags & (FLUSH | FUA) else []
            outcome.commits |= entry.data.startswith(COMMIT_RECORD)
            if entry.flags & FLUSH:
                self.flush()
            elif entry.flags & FUA:
                self.durable[entry.block] = entry.data
                self.cached = [other for other in self.cached if other.block != entry.block]
        # A real disk empties its cache within seconds by itself.
        if is_wait:
            outcome.during += self.states()
            self.flush()
        outcome.after += self.states()
        return outcome


def read_log(path: Path) -> Iterator[list[Entry]]:
    """The entries before each mark."""
    entries: list[Entry] = []
    with path.open("rb") as log:
        log.seek(SECTOR)
        while any(head := log.read(SECTOR)):
            sector, count, flags = struct.unpack_from("<QQQ", head)
            if flags & MARK:
                # The flush of the mark. Writes that have ended meanwhile may follow it.
                del entries[max(place for place, entry in enumerate(entries) if entry.flags & FLUSH)]
                yield entries
                entries = []
            elif count == 0:
                entries.append(Entry(flags))
            elif not flags & DISCARD:
                entries.append(Entry(flags, sector * SECTOR % IMAGE_BYTES, log.read(count * SECTOR)))


def in_blocks(entries: list[Entry], blocks: dict[int, bytes]) -> list[Entry]:
    """Makes writes of whole blocks from those of `read_log`, which have positions in bytes. Updates `blocks`."""
    whole = []
    for entry in entries:
        whole += [] if entry.data else [entry]
        for at in range(0, len(entry.data), CELL):
            block, offset = divmod(entry.block + at, BLOCK)
            old = blocks.get(block, bytes(BLOCK))
            blocks[block] = old[:offset] + entry.data[at : at + CELL] + old[offset + CELL :]
            if offset + CELL == BLOCK or at + CELL == len(entry.data):
                whole.append(Entry(entry.flags, block, blocks[block]))
    return whole


def script(sequence: Sequence, percent: int) -> list[str]:
    """After an operation, Linux writes files back with a chance of `percent`, as it does when memory is short."""
    lines, names, choice = [*sequence.start, "mark"], {"f", "g"}, random.Random(" ".join(sequence.operations))
    for place, operation in enumerate(sequence.operations):
        verb, *words = operation.split()
        names -= {words[0]} if verb in ("rename", "remove") else set()
        names |= {words[-1]} if verb in ("rename", "create") else set()
        lines.append(operation)
        # A sync fails only if it has something to write.
        if not any(later.startswith("fail") for later in sequence.operations[place + 1 : place + 2]):
            ends = {name: MAX_CELLS if percent == 100 else choice.choice([2, 4, 6]) for name in sorted(names)}
            lines += [f"write-back {name} {end}" for name, end in ends.items() if choice.randrange(100) < percent]
        lines.append("mark")
    return lines


def boot(folder: Path, built: Path, empty: EmptyImage, scripts: list[list[str]]) -> Iterator[list[Entry]]:
    root, sectors = folder / "root", IMAGE_BYTES // SECTOR
    for name in ("dev", "mnt"):
        (root / name).mkdir(parents=True)
    shutil.copy(built / "guest", root / "init")
    for name in ("dm-mod", "dm-log-writes", "dm-flakey"):
        shutil.copy(next(MODULES.glob(f"*/kernel/drivers/md/{name}.ko")), root)
    runs = [[f"mount {place * sectors} {sectors}", *lines, "unmount", "mark\n"] for place, lines in enumerate(scripts)]
    (root / "script").write_text("".join("\n".join(lines) for lines in runs))
    write_image(folder / "disk", empty.blocks, len(scripts))
    write_image(folder / "log", {}, len(scripts))
    options = f"mem=64M uml_dir={folder} ubd0={folder}/disk ubd1={folder}/log root=/dev/root rootfstype=hostfs"
    options += f" rootflags={root} init=/init con=null con0=null,fd:1"
    # When it ends, User-mode Linux signals its whole process group, and its exit status varies.
    limit = ["timeout", "--kill-after=2", str(60 + 50 * len(scripts)), "setsid", "--wait"]
    output = run(
        *limit, "env", f"LD_PRELOAD={built / 'xsave.so'}", "linux.uml", *options.split(), allowed=range(-64, 256)
    )
    if "finished" not in output:
        sys.exit(f"error: the guest has not finished:\n{output[-2000:]}")
    return read_log(folder / "log")


def record(folder: Path, built: Path, empty: EmptyImage, sequences: list[Sequence]) -> list[list[Outcome]]:
    """The outcome of each operation of each sequence, over all its runs."""
    percents = (0, 100, 40)
    log = boot(folder, built, empty, [script(sequence, percent) for sequence in sequences for percent in percents])
    recorded = []
    for sequence in sequences:
        recorded.append([Outcome(commits=True) for _ in sequence.operations])
        for _ in percents:
            disk, blocks = Disk(empty, folder / "scratch"), dict(empty.blocks)
            disk.cached = in_blocks([entry for entry in next(log) if entry.data], blocks)
            disk.flush()
            for operation, total in zip(sequence.operations, recorded[-1], strict=True):
                outcome = disk.carry_out(in_blocks(next(log), blocks), operation.startswith("wait"))
                total.during += outcome.during
                total.after += outcome.after
                total.commits &= outcome.commits
            next(log)  # The unmount.
    return recorded


def covers(wide: Pattern, narrow: Pattern) -> bool:
    return wide.keys() == narrow.keys() and all(
        len(cells) == len(narrow[name]) and all(map(set.issuperset, cells, narrow[name]))
        for name, cells in wide.items()
    )


def as_text(patterns: list[Pattern], known: list[Pattern]) -> str:
    """Leaves out what another pattern covers."""
    needed: list[Pattern] = []
    for pattern in patterns:
        if not any(covers(other, pattern) for other in known + needed):
            needed = [other for other in needed if not covers(pattern, other)] + [pattern]

    def file(name: str, cells: list[set[str]]) -> str:
        return name + "=" + "".join(min(cell) if len(cell) == 1 else f"[{''.join(sorted(cell))}]" for cell in cells)

    return " | ".join(sorted(" ".join(file(*item) for item in pattern.items()) for pattern in needed))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--first-seed", type=int, default=0)
    parser.add_argument("--count", type=int, default=200)
    arguments = parser.parse_args()
    if shutil.which("linux.uml") is None:
        sys.exit("error: linux.uml is not in PATH; install Debian's package user-mode-linux")
    seeds = range(arguments.first_seed, arguments.first_seed + arguments.count)
    sequences = {seed: Sequence(seed) for seed in seeds}
    shares = [seeds[first::BOOTS] for first in range(min(BOOTS, len(seeds)))]
    with tempfile.TemporaryDirectory(dir="/dev/shm") as name, ThreadPoolExecutor(BOOTS) as pool:
        folder = Path(name)
        run("cc", "-O2", "-static", "-o", folder / "guest", Path(__file__).with_name("guest.c"))
        run("cc", "-shared", "-fPIC", "-o", folder / "xsave.so", Path(__file__).with_name("xsave.c"))
        empty = EmptyImage(folder / "empty")
        jobs = [
            pool.submit(record, folder / str(share[0]), folder, empty, [sequences[seed] for seed in share])
            for share in shares
        ]
        recorded = {seed: it for share, job in zip(shares, jobs) for seed, it in zip(share, job.result())}

    print(f"# Written by record.py, with Linux {run('linux.uml', '--version').strip()}. README.md has the format.")
    for seed, sequence in sequences.items():
        print(f"\nsequence {seed}: {', '.join(sequence.start)}")
        before: list[Pattern] = []
        for operation, outcome in zip(sequence.operations, recorded[seed], strict=True):
            print(f"{operation}{', commits' if outcome.commits else ''}: {as_text(outcome.after, [])}")
            if during := as_text(outcome.during, before + outcome.after):
                print(f"  during: {during}")
            before = outcome.after


if __name__ == "__main__":
    main()
