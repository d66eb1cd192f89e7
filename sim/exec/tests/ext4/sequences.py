"""Draws the sequences of file operations. README.md explains the operations."""

import random
from collections.abc import Iterator

# Positions and lengths count cells, of which a page has two.
MAX_CELLS = 6
# One sequence in so many ends with the wait for the write-back of old pages.
LONG_WAIT_ONE_IN = 25


class Sequence:
    """`start` makes the first files. `operations` follow it."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.letters: Iterator[str] = iter("abcdefghijklmnopqrstuvwxyz")
        self.lengths: dict[str, int] = {}
        self.operations: list[str] = []
        for name, most in [("f", 4), ("g", 2)]:
            self.create(name)
            if count := self.random.randint(0, most):
                self.write("write", name, 0, count)
        self.start, self.operations = [*self.operations, "sync"], []
        # Most operations are on one file, so that they meet.
        while len(self.operations) < 5:
            self.change(self.random.choice(list(self.lengths)) if self.chance(25) else min(self.lengths))
            if self.chance(45):
                self.sync(self.random.choice(list(self.lengths)))
        if seed % LONG_WAIT_ONE_IN == 0:
            self.operations.append("wait 40")
        elif self.chance(12):
            self.operations.append("wait 5")

    def chance(self, percent: int) -> bool:
        return self.random.randrange(100) < percent

    def create(self, name: str) -> None:
        self.lengths[name] = 0
        self.operations.append(f"create {name}")

    def write(self, verb: str, name: str, at: int, count: int) -> None:
        self.lengths[name] = max(self.lengths[name], at + count)
        self.operations.append(f"{verb} {name} {at} {next(self.letters) * count}")

    def truncate(self, name: str, length: int) -> None:
        self.lengths[name] = length
        self.operations.append(f"truncate {name} {length}")

    def rename(self, old: str, new: str) -> None:
        self.lengths[new] = self.lengths.pop(old)
        self.operations.append(f"rename {old} {new}")

    def part(self, end: int = MAX_CELLS, at: int | None = None) -> tuple[int, int]:
        """A position and a length that reach at most to `end`."""
        at = self.random.randrange(end) if at is None or at >= end else at
        return at, self.random.randint(1, min(4, end - at))

    def any_part(self, name: str) -> tuple[int, int]:
        """An append, an overwrite, or any part."""
        length = self.lengths[name]
        return self.random.choice([self.part(at=length), self.part(length or MAX_CELLS), self.part()])

    def change(self, name: str) -> None:
        length, unused = self.lengths[name], [other for other in "fgh" if other not in self.lengths]
        kinds = "append append write write direct direct dsync store truncate rewrite allocate punch name replace fail"
        match self.random.choice(kinds.split()):
            case "append":
                self.write("write", name, *self.part(at=length))
            case "write" | "direct" | "dsync" as verb:
                self.write(verb, name, *self.any_part(name))
            case "store" if length:
                self.write("store", name, *self.part(length))
                if self.chance(60):
                    self.operations.append(f"msync {name} {self.random.randrange(0, length, 2)} 2")
            case "truncate":
                self.truncate(name, self.random.randint(0, MAX_CELLS))
            case "rewrite":
                self.truncate(name, 0)
                self.write("write", name, *self.part(at=0))
                self.operations += [f"close {name}"] if self.chance(75) else []
            case "allocate":
                mode, (at, count) = self.random.choice(["allocate", "allocate", "reserve"]), self.part(at=length)
                self.lengths[name] = max(length, at + count) if mode == "allocate" else length
                self.operations.append(f"{mode} {name} {at} {count}")
                self.write(self.random.choice(["write", "direct"]), name, *self.part(at + count, at))
            case "punch" if length:
                self.operations.append("punch {} {} {}".format(name, *self.part(length)))
            case "name" if len(self.lengths) > 1 and self.chance(30):
                del self.lengths[name]
                self.operations.append(f"remove {name}")
            case "name":
                self.rename(name, self.random.choice([other for other in "fgh" if other != name]))
            case "replace" if unused:
                self.create(unused[0])
                self.write("write", unused[0], *self.part(at=0))
                self.operations += [f"fsync {unused[0]}"] if self.chance(30) else []
                self.rename(unused[0], name)
            case "fail":
                self.write("write", name, *self.any_part(name))
                self.operations.append(f"fail {name}")
                self.operations += [f"fsync {name}"] if self.chance(60) else []

    def sync(self, name: str) -> None:
        self.operations.append(self.random.choice([f"fsync {name}", f"fdatasync {name}"] * 2 + ["fsync ."]))
