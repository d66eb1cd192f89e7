#!/usr/bin/env python3
"""Times what users call, each on a small and on a large input, and prints a table.

The last column is the time of one unit of the large input, divided by that of the small one. It is below 1 where a
fixed cost counts, and well above 1 where the cost grows faster than the input. Needs Linux.
"""

import argparse
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
CLIENTS = 10
# Exit codes of raft-sim.
FAILURES, INCONCLUSIVE = (1, 3, 4), 6
Entry = dict[str, Any]


@dataclass(frozen=True)
class Case:
    name: str
    unit: str
    sizes: tuple[int, int]
    # Prepares an input of a size in the current folder, and returns the command.
    command: Callable[[int], list[str]]
    exit_codes: tuple[int, ...] = (0,)


def operations(workload: str, calls: int) -> Iterator[tuple[Entry, Entry]]:
    """The calls of a correct system, each with its reply."""
    draw = random.Random(1)
    registers: dict[int, int] = {}
    lists: dict[int, list[int]] = {}
    items: list[int] = []
    taken = 0
    for number in range(1, calls + 1):
        is_read, key = draw.random() < 0.5, draw.randrange(10)
        if workload == "register" and is_read:
            yield {"f": "read", "value": [key, None]}, {"value": [key, registers.get(key)]}
        elif workload == "register":
            registers[key] = number
            yield {"f": "write", "value": [key, number]}, {}
        elif workload == "set" and (number & (number - 1) == 0 or number == calls):
            yield {"f": "read", "value": None}, {"value": list(items)}
        elif workload == "set":
            items.append(number)
            yield {"f": "add", "value": number}, {}
        elif workload == "queue" and number % 2 == 0:
            yield {"f": "dequeue", "value": None}, {"value": number - 1}
        elif workload == "queue":
            yield {"f": "enqueue", "value": number}, {}
        elif workload == "log" and number % 2 == 0:
            events = [{"position": place + 1, "value": items[place]} for place in range(taken, len(items))]
            yield {"f": "poll", "value": None, "from": taken + 1}, {"value": events}
            taken = len(items)
        elif workload == "log":
            items.append(number)
            yield {"f": "append", "value": number}, {"position": len(items)}
        elif workload == "lock":
            yield {"f": "acquire" if number % 2 else "release", "value": None, "owner": (number + 1) // 2}, {}
        else:
            key += number // 300 * 10
            seen = list(lists.setdefault(key, []))
            lists[key].append(number)
            append = ["append", key, number]
            yield {"f": "txn", "value": [["r", key, None], append]}, {"value": [["r", key, seen], append]}


def history(workload: str, calls: int) -> str:
    """Writes a valid history in which ten calls overlap at a time, and returns the name of its file."""
    source = operations(workload, calls)
    with open("history.json", "w") as file:
        # The last call may be a final read, which must follow all others.
        for size in [CLIENTS] * (calls // CLIENTS - 1) + [CLIENTS - 1, 1]:
            batch = [next(source) for _ in range(size)]
            for kind in ["invoke", "ok"]:
                for process, (call, reply) in enumerate(batch):
                    entry = {"process": process, "type": kind} | call | (reply if kind == "ok" else {})
                    print(json.dumps(entry), file=file)
    return file.name


def facts(count: int) -> str:
    with open("facts.log", "w") as file:
        for index in range(1, count // 10 + 1):
            for server in range(1, 6):
                entry = f"server={server} index={index} term=1 digest={index:032x}"
                print(f"raft-fact: appended {entry} previous_term={int(index > 1)} :end", file=file)
                print(f"raft-fact: applied {entry} :end", file=file)
    return file.name


def run(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout


def cases_of_program(program: str) -> list[Case]:
    def call(line: str) -> list[str]:
        return [program, *line.split()]

    def shards(seeds: int) -> list[str]:
        for shard in [0, 1]:
            run(*call(f"fuzz --count {seeds} --shard {shard}/2 --out shards/{shard}"))
        return call("merge shards")

    def failing_run(nodes: int) -> str:
        """The arguments that name one."""
        options = f"--subject kvstore-go --nodes {nodes}"
        summary = json.loads(run(*call(f"fuzz {options} --fail-fast --no-shrink --json")))
        return f"{summary['failures'][0]['seed']} {options}"

    def regress(variations: int) -> list[str]:
        """A tape whose bug is gone, so that all variations run."""
        tape = json.loads(min((ROOT / "tests/tapes").glob("*.json")).read_text())
        Path("tape.json").write_text(json.dumps(tape | {"expects": "election_safety/two_leaders"}))
        return call(f"regress tape.json --budget {variations} --jobs 1")

    def check(workload: str) -> Case:
        def command(calls: int) -> list[str]:
            return call(f"check {history(workload, calls)} --workload {workload}")

        return Case(f"check --workload {workload}", "calls", (10_000, 200_000), command)

    def replay(options: str) -> Case:
        def command(seconds: int) -> list[str]:
            return call(f"replay 1 --scenario bench --until {seconds}s {options}")

        return Case(f"replay {options}".strip(), "virtual s", (3, 60), command)

    def fuzz(options: str, sizes: tuple[int, int]) -> Case:
        def command(seeds: int) -> list[str]:
            return call(f"fuzz --seeds 7000..{7000 + seeds} --jobs 1 {options}")

        return Case(f"fuzz {options}".strip().replace(f"{ROOT}/", ""), "seeds", sizes, command)

    def bench(seconds: int) -> list[str]:
        return call(f"bench --count {1200 // seconds} --swarm-count 0 --virtual-seconds {seconds}")

    def by_size(verb: str) -> Case:
        def command(nodes: int) -> list[str]:
            return call(f"{verb} {failing_run(nodes)} --jobs 1")

        return Case(verb, "nodes", (3, 7), command, FAILURES)

    redis = ROOT / "examples/real-servers/redis.toml"
    return [
        Case("list", "call", (1, 1), lambda _: call("list")),
        fuzz("", (100, 2_000)),
        fuzz("--engine pct", (100, 2_000)),
        fuzz("--subject kvstore", (30, 600)),
        *([fuzz(f"--cluster {redis}", (1, 10))] if shutil.which("redis-server") else []),
        Case("merge", "seeds", (100, 2_000), shards),
        Case("bench, 1,200 virtual s in all", "s a seed", (60, 600), bench),
        Case("explore", "events", (6, 9), lambda depth: call(f"explore --depth {depth} --jobs 1")),
        *map(replay, ["", "--trace full", "--trace json", "--trace perfetto", "--trace shiviz", "--html run.html"]),
        by_size("shrink"),
        by_size("explain"),
        Case("regress", "variations", (100, 2_000), regress, (INCONCLUSIVE,)),
        *map(check, ["register", "set", "log", "queue", "list-append", "lock"]),
        Case("check --raft facts", "facts", (20_000, 400_000), lambda size: call(f"check --raft facts {facts(size)}")),
    ]


TESTS = """
use my_raft::Server;
use sim::raft::Node;

#[test]
fn seeds() {
    sim::raft::check::<Node<Server>>(1);
}

#[test]
fn classics() {
    sim::story::check_classics::<Node<Server>>();
}

#[test]
fn story() {
    sim::story::Story::of::<Node<Server>>().servers(3).play(|s| {
        s.elect("n1", "n2");
        s.try_seeds(1);
    });
}

proptest::proptest! {
    #![proptest_config(sim::strategies::config(1))]

    #[test]
    fn plans(plan in sim::raft::any_plan::<Node<Server>>(sim::Nemesis::raft(), ()), seed: u64) {
        sim::strategies::check_plan::<Node<Server>>(&plan, seed)?;
    }
}
"""


def cases_of_library(folder: Path) -> list[Case]:
    """Builds the crate of the tutorial, without its bug."""
    for name in ["src", "tests"]:
        (folder / name).mkdir(parents=True)
    manifest = (ROOT / "docs/my-raft/manifest.toml").read_text().replace("../raft-sim", str(ROOT))
    proptest = '[dev-dependencies]\nproptest = { version = "1", default-features = false, features = ["std"] }\n'
    (folder / "Cargo.toml").write_text(manifest.replace('"logs"', '"logs", "proptest"') + proptest)
    source = (ROOT / "docs/my-raft/lib.rs").read_text()
    (folder / "src/lib.rs").write_text(source.replace("Role::Candidate) =>", "Role::Candidate) if is_current =>", 1))
    (folder / "tests/all.rs").write_text(TESTS)
    build = ["cargo", "test", "--no-run", "--test", "all", "--message-format", "json"]
    messages = subprocess.run(build, cwd=folder, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()
    test = next(path for message in messages if (path := json.loads(message).get("executable")))

    def case(name: str, unit: str, sizes: tuple[int, int]) -> Case:
        def command(size: int) -> list[str]:
            return ["env", f"RAFT_SIM_SEEDS={size}", "RAFT_SIM_JOBS=1", test, name, "--exact"]

        return Case(f"cargo test: {name}", unit, sizes, command)

    return [
        case("seeds", "seeds", (100, 2_000)),
        case("classics", "call", (1, 1)),
        case("story", "seeds", (20, 400)),
        case("plans", "cases", (50, 1_000)),
    ]


def measure(case: Case, size: int, work: Path) -> tuple[float, int]:
    """The CPU seconds of the command and of the children that it has waited for, and its peak memory in MiB."""
    with tempfile.TemporaryDirectory(dir=work) as folder:
        os.chdir(folder)
        command = case.command(size)
        with open("output", "w") as output:
            process = subprocess.Popen(command, stdout=output, stderr=output)
            _, status, usage = os.wait4(process.pid, 0)
        if os.waitstatus_to_exitcode(status) not in case.exit_codes:
            sys.exit(f"error: `{' '.join(command)}` has another exit code:\n{Path('output').read_text()[-2000:]}")
        os.chdir(work)
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss // 1024


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="a release build of raft-sim")
    parser.add_argument("--only", default="", metavar="TEXT", help="only the rows whose names contain this")
    parser.add_argument("--tests", action="store_true", help="also build the tutorial's crate, and time its tests")
    arguments = parser.parse_args()
    if not arguments.program.is_file():
        parser.error(f"{arguments.program} is no file")
    cases = cases_of_program(str(arguments.program.resolve()))
    with tempfile.TemporaryDirectory() as work:
        cases += cases_of_library(Path(work, "my-raft")) if arguments.tests else []
        print("| What | Small | CPU s | Large | CPU s | MiB | Growth |\n|---|---|---:|---|---:|---:|---:|")
        for case in (case for case in cases if arguments.only in case.name):
            (small, large), unit = case.sizes, case.unit
            (small_s, _), (large_s, memory) = (measure(case, size, Path(work)) for size in case.sizes)
            # These sizes are no amounts of work.
            is_amount = unit not in ["call", "events", "nodes", "s a seed"]
            growth = f"{large_s / large / (small_s / small):.1f}" if is_amount else ""
            sizes = f"{small:,} {unit} | {small_s:.2f} | {large:,} | {large_s:.2f}"
            print(f"| `{case.name}` | {sizes} | {memory} | {growth} |", flush=True)


if __name__ == "__main__":
    main()
