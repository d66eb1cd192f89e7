"""Puts mutants into a copy of raft-core, and counts how many of a random sample a campaign kills."""

import argparse
import collections
import json
import os
import random
import resource
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from schemata import Mutant, rewrite

ROOT = Path(__file__).resolve().parents[2]
# A campaign of fewer seeds need not meet its coverage goals.
SEEDS_FOR_GOALS = 2000
# A mutant may loop or allocate without end. Seeds run in batches, each with these limits.
MEMORY_BYTES = 1 << 30
SPARE_SECONDS = 4
SEEDS_IN_A_SECOND = 20
FIRST_BATCH, LARGEST_BATCH = 20, 200

Line = dict[str, Any]


@dataclass
class Verdict:
    is_killed: bool
    how: str
    detail: str = ""


class Campaign:
    """The seeds of one scenario, and what they do without a mutant."""

    def __init__(self, program: Path, scenario: str, seeds: int) -> None:
        self.command = [str(program), scenario]
        (about, *self.base), _ = self.run("record", list(range(seeds)))
        self.own_checkers: list[str] = about["own_checkers"]
        self.goals: list[str] = about["goals"] if seeds >= SEEDS_FOR_GOALS else []
        if len(self.base) < seeds or "hash" not in self.base[-1]:
            sys.exit(f"error: the campaign does not pass without a mutant, after {len(self.base)} seeds")

    def run(self, mutant: str, seeds: list[int]) -> tuple[list[Line], bool]:
        """Returns the lines of `runner.rs`, and whether it has kept to its limits."""
        seconds = SPARE_SECONDS + len(seeds) // SEEDS_IN_A_SECOND

        def limit() -> None:
            resource.setrlimit(resource.RLIMIT_AS, (MEMORY_BYTES, MEMORY_BYTES))
            resource.setrlimit(resource.RLIMIT_CPU, (seconds, seconds + 1))
            resource.setrlimit(resource.RLIMIT_CORE, (0, 0))

        done = subprocess.run(
            self.command,
            input=" ".join(map(str, seeds)),
            env={**os.environ, "MUTANT": mutant, "RUST_BACKTRACE": "0"},
            preexec_fn=limit,
            capture_output=True,
            text=True,
            check=False,
        )
        if not done.stdout:
            sys.exit(f"error: the campaign does not start. {done.stderr.strip()}")
        lines = [json.loads(line) for line in done.stdout.splitlines() if line.endswith("}")]
        return lines, done.returncode == 0

    def judge(self, mutant: Mutant) -> Verdict:
        """Runs only the seeds in which the mutated value differs. All others are the same as without the mutant."""
        states = [line["states"][mutant.number] for line in self.base]
        seeds = [seed for seed, state in enumerate(states) if state == "d"]
        runs, size = list(self.base), FIRST_BATCH
        while seeds:
            batch, seeds, size = seeds[:size], seeds[size:], min(2 * size, LARGEST_BATCH)
            (_, *lines), has_ended = self.run(str(mutant.number), batch)
            for line in lines:
                if "checker" in line:
                    return Verdict(True, self.killer(line), f"{line['checker']}, seed {line['seed']}")
                runs[line["seed"]] = line
            if not has_ended:
                return Verdict(True, "limit of time or memory", f"seed {batch[min(len(lines), len(batch) - 1)]}")
        if unmet := [goal for goal in self.goals if is_met(goal, self.base) and not is_met(goal, runs)]:
            return Verdict(True, "coverage goal", ", ".join(unmet))
        if changed := sum(run["hash"] != before["hash"] for run, before in zip(runs, self.base, strict=True)):
            return Verdict(False, "other traces", f"{changed} runs")
        return Verdict(False, "same traces" if "d" in states else "never differs" if "r" in states else "never reached")

    def killer(self, failure: Line) -> str:
        if failure["checker"] in self.own_checkers:
            return "own checker"
        return "panic, stop or failed start" if failure["kind"] == "crash" else "general checker"


def is_met(goal: str, runs: list[Line]) -> bool:
    return any(goal in run["met"] for run in runs)


def call(*command: str | Path, folder: Path = ROOT) -> str:
    done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"error: `{' '.join(map(str, command))}` has failed")
    return done.stdout.strip()


def copy_with_mutants(commit: str, clone: Path) -> list[Mutant]:
    if not clone.exists():
        call("git", "clone", "--quiet", ROOT, clone)
    if call("git", "rev-parse", "HEAD", folder=clone) != commit:
        call("git", "fetch", "--quiet", ROOT, commit, folder=clone)
        call("git", "checkout", "--quiet", "--force", commit, folder=clone)
    return rewrite(clone)


def named_in(file: Path, mutants: list[Mutant]) -> list[Mutant]:
    try:
        lines = file.read_text(encoding="utf-8-sig").splitlines()
    except (OSError, UnicodeError) as error:
        sys.exit(f"error: --only: {error}")
    by_name = {mutant.name: mutant for mutant in mutants}
    for number, name in enumerate(lines, 1):
        if name.strip() and name.strip() not in by_name:
            sys.exit(f"error: {file}:{number}: this commit has no mutant '{name}'")
    return [by_name[name.strip()] for name in lines if name.strip()] or sys.exit(f"error: {file} names no mutant")


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"'{text}' is no number above 0")
    return int(text)


def main() -> None:
    parser = argparse.ArgumentParser(prog="tests/mutants/run", description=__doc__)
    parser.add_argument("--commit", default="HEAD", help="what to measure; changes that are not committed are left out")
    parser.add_argument("--draw", default="1", help="the seed of the sample (default: 1)")
    parser.add_argument("--sample", type=positive, default=300, help="its size (default: 300)")
    parser.add_argument("--only", type=Path, metavar="FILE", help="in place of a sample: a name on each line")
    parser.add_argument("--scenario", default="swarm", help="the scenario of the campaign (default: swarm)")
    parser.add_argument("--seeds", type=positive, default=SEEDS_FOR_GOALS, help="its seeds (default: 2000)")
    args = parser.parse_args()

    work = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve() / "mutants"
    commit = call("git", "rev-parse", "--verify", f"{args.commit}^{{commit}}")
    mutants = copy_with_mutants(commit, work / "clone")
    # Names have no line numbers, so later commits draw mostly the same sample.
    drawn = sorted(mutants, key=lambda mutant: random.Random(args.draw + mutant.name).random())[: args.sample]
    sample = named_in(args.only, mutants) if args.only else drawn
    build = ["build", "--quiet", "--profile=light", "--package=scenarios", "--no-default-features"]
    # The program of another commit would switch on other mutants.
    program = work / "target/light/scenarios"
    program.unlink(missing_ok=True)
    call("cargo", *build, f"--target-dir={work / 'target'}", folder=work / "clone")
    if not program.exists():
        sys.exit(f"error: {commit[:8]} builds no program `scenarios`: measure it with its own tests/mutants/run")

    campaign = Campaign(program, args.scenario, args.seeds)
    counts: collections.Counter[tuple[str, str]] = collections.Counter()
    for mutant in sample:
        verdict = campaign.judge(mutant)
        outcome = "killed" if verdict.is_killed else "survived"
        counts[outcome, verdict.how] += 1
        print(outcome, verdict.how, verdict.detail, f"line {mutant.line}", mutant.name, sep="\t", flush=True)
    print()
    for (outcome, how), count in sorted(counts.items()):
        print(f"{count:5} {outcome}: {how}")
    killed = sum(count for (outcome, _), count in counts.items() if outcome == "killed")
    print(f"Killed {killed} of {len(sample)} ({killed / len(sample):.1%}). {commit[:8]} has {len(mutants)} mutants.")


if __name__ == "__main__":
    main()
