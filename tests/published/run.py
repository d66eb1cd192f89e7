#!/usr/bin/env python3
"""Looks for published bugs in real servers, and prints the time to the first hit of each. See docs/findings/published.md.

It needs Debian 12, raft-sim and micromamba in PATH, and root if Debian's servers are not installed yet.
After a stop, the same command continues. To begin anew, remove target/published.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import time
import tomllib
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
# As deep as this folder, so that the paths in the cluster files lead to the same clients.
WORK = HERE.parent.parent / "target" / "published"
SUITES = "../../examples/real-servers"
DEBIAN = ["etcd-server", "nats-server", "python3-psycopg2", "python3-pymysql"]
DEBIAN += ["golang-go", "golang-github-hashicorp-raft-dev", "golang-github-hashicorp-raft-boltdb-dev"]
DEBIAN += ["gcc", "libraft-dev", "libuv1-dev"]
# Progress is saved after each such time.
SLICE_SECONDS = 300
SEEDS = 1_000_000


@dataclass
class Campaign:
    """How far one search has come. It has one thread, so its real time is at least its CPU time."""

    next_seed: int
    seconds: float = 0
    operations: int = 0
    # By finding.
    hits: dict[str, dict[str, Any]] = field(default_factory=dict)
    other_failures: list[dict[str, Any]] = field(default_factory=list)


def need(program: str) -> str:
    path = shutil.which(program)
    if path is None:
        sys.exit(f"error: {program} is not in PATH")
    return path


def install_from_debian() -> None:
    if subprocess.run([need("dpkg"), "--status", *DEBIAN], capture_output=True, check=False).returncode != 0:
        subprocess.run([need("apt-get"), "install", "--yes", *DEBIAN], stdout=sys.stderr, check=True)


def build_hashicorp() -> None:
    command = [need("go"), "build", "-o", str(WORK / "bin" / "hashicorp-kv")]
    environment = {**os.environ, "GO111MODULE": "off", "GOPATH": "/usr/share/gocode"}
    subprocess.run(command, cwd=HERE / SUITES / "hashicorp", env=environment, stdout=sys.stderr, check=True)


def build_libraft() -> None:
    sources = sorted(str(source) for source in (HERE / SUITES / "libraft").glob("*.c"))
    command = [need("cc"), "-g", "-o", str(WORK / "bin" / "libraft-kv"), *sources, "-lraft", "-luv"]
    subprocess.run(command, stdout=sys.stderr, check=True)


def path_with(package: str) -> str:
    """The PATH in which servers are those of a package from conda-forge, or else Debian's."""
    folders = [str(WORK / "bin"), "/usr/bin", "/usr/sbin", "/bin"]
    if package:
        prefix = WORK / package.replace("=", "-")
        if not (prefix / "installed").exists():
            shutil.rmtree(prefix, ignore_errors=True)
            create = ["create", "--quiet", "--yes", "--prefix", str(prefix), "--channel", "conda-forge", package]
            subprocess.run([need("micromamba"), *create], stdout=sys.stderr, check=True)
            (prefix / "installed").touch()
        folders.insert(0, str(prefix / "bin"))
    return ":".join(folders)


def write_file(source: Path, label: str, replacements: list[list[str]]) -> Path:
    text = source.read_text()
    if source.parent != HERE:
        text = text.replace("{dir}", f"{{dir}}/{SUITES}")
    if replacements and not any(old in text for old, _ in replacements):
        sys.exit(f"error: {source.name} does not have the text {replacements[0][0]}, which its control replaces")
    for old, new in replacements:
        text = text.replace(old, new)
    file = WORK / f"{label}.toml"
    file.write_text(text)
    return file


def shrink(file: Path, seed: int, environment: dict[str, str], seconds: int) -> str:
    """Returns the report, or why there is none. Its tape is in a folder beside `file`."""
    out = file.with_suffix(f".seed-{seed}")
    shutil.rmtree(out, ignore_errors=True)
    command = [need("raft-sim"), "shrink", str(seed), "--cluster", str(file), "--out", str(out)]
    command += ["--jobs", "1", "--shrink-time", f"{seconds}s"]
    result = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    return (out / "report.txt").read_text() if (out / "report.txt").exists() else result.stderr


def has_symptom(detail: str, finding: dict[str, Any]) -> bool:
    is_doubtful = "unless" in finding and re.search(finding["unless"], detail)
    return bool(re.search(finding["shows"], detail)) and not is_doubtful


def search(file: Path, findings: dict[str, Any], first_seed: int, limit: float, shrink_seconds: int) -> Campaign:
    """Goes on until each of the findings has a hit, or `limit` seconds are used. They must have the same server."""
    saved = file.with_suffix(f".{first_seed}.json")
    campaign = Campaign(**json.loads(saved.read_text())) if saved.exists() else Campaign(first_seed)
    while findings.keys() - campaign.hits.keys() and campaign.seconds < limit:
        environment = {**os.environ, "PATH": path_with(next(iter(findings.values())).get("conda", ""))}
        seeds = f"{campaign.next_seed}..{campaign.next_seed + SEEDS}"
        seconds = min(SLICE_SECONDS, int(limit - campaign.seconds) + 1)
        command = [need("raft-sim"), "fuzz", "--cluster", str(file), "--seeds", seeds, "--time", f"{seconds}s"]
        command += ["--jobs", "1", "--no-shrink", "--json", *(["--fail-fast"] if len(findings) == 1 else [])]
        started = time.monotonic()
        result = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
        if not result.stdout:
            sys.exit(f"error: raft-sim cannot run {file}:\n{result.stderr}")
        summary = json.loads(result.stdout)
        before, used = campaign.seconds, time.monotonic() - started
        campaign.seconds += used
        campaign.next_seed += summary["seeds"]
        campaign.operations += summary["operations"]
        for failure in summary["failures"]:
            if "(in the set-up)" in failure["signature"]:
                sys.exit(f"error: the servers of {file} do not start: {failure['detail']}")
            failure["seconds"] = before + used * failure["events_until"] / max(summary["events"], 1)
            for name, finding in findings.items():
                if name not in campaign.hits and has_symptom(failure["detail"], finding):
                    if "report" not in failure:
                        failure["report"] = shrink(file, failure["seed"], environment, shrink_seconds)
                    if re.search(finding.get("story", ""), failure["report"]):
                        campaign.hits[name] = failure
                        break
            else:
                campaign.other_failures.append(failure)
        saved.with_suffix(".new").write_text(json.dumps(asdict(campaign), indent=2))
        saved.with_suffix(".new").replace(saved)
    return campaign


def in_words(campaign: Campaign, name: str) -> str:
    hit = campaign.hits.get(name)
    return f"seed {hit['seed']} after {hit['seconds']:.0f} s" if hit else f"no hit in {campaign.seconds:.0f} s"


def faults_left(report: str) -> str:
    count = re.search(r"(?:try to|tries to|shrink it:) (\d+ faults?)", report)
    return count[1] if count else ""


def searches(name: str, wanted: dict[str, Any]) -> Iterator[tuple[Path, str, dict[str, Any]]]:
    """The campaigns that may find a finding: the file of each, its label, and all findings that share it."""
    server = wanted[name].get("suite"), wanted[name].get("conda")
    if server[0]:
        sharing = {other: it for other, it in wanted.items() if (it.get("suite"), it.get("conda")) == server}
        yield HERE / SUITES / f"{server[0]}-suite.toml", "-".join(["suite", *sharing]), sharing
    if (HERE / f"{name}.toml").exists():
        yield HERE / f"{name}.toml", name, {name: wanted[name]}


def main() -> int:
    findings = tomllib.loads((HERE / "findings.toml").read_text())
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="FINDING", help=f"by default all: {', '.join(findings)}")
    parser.add_argument("--first-seed", type=int, default=SEEDS)
    parser.add_argument("--minutes", type=float, default=15, help="the limit for a campaign with one finding")
    parser.add_argument("--shared-minutes", type=float, default=60, help="the same for several findings")
    parser.add_argument("--shrink-seconds", type=int, default=300, help="the limit for shrinking each hit")
    arguments = parser.parse_args()
    for name in set(arguments.names) - set(findings):
        parser.error(f"there is no finding {name}; these are known: {', '.join(findings)}")
    install_from_debian()
    (WORK / "bin").mkdir(parents=True, exist_ok=True)
    build_hashicorp()
    build_libraft()

    first_seed, shrink_seconds, are_all_found = arguments.first_seed, arguments.shrink_seconds, True
    wanted = {name: findings[name] for name in arguments.names or findings}
    print("| Finding | File | Campaign | Shrunk to | Control |\n|---|---|---|---|---|", flush=True)
    for name, finding in wanted.items():
        for source, label, sought in searches(name, wanted):
            limit = 60 * (arguments.minutes if len(sought) == 1 else arguments.shared_minutes)
            campaign = search(write_file(source, label, []), sought, first_seed, limit, shrink_seconds)
            row = f"| {name} | {source.name} | {in_words(campaign, name)} |"
            if hit := campaign.hits.get(name):
                control = finding.get("control")
                if control is None:
                    print(f"{row} {faults_left(hit['report'])} | none |", flush=True)
                    break
                file = write_file(source, f"{name}-control-{source.stem}", control.get("replace", []))
                checked = search(file, {name: {**finding, **control}}, first_seed, hit["seconds"], shrink_seconds)
                print(f"{row} {faults_left(hit['report'])} | {in_words(checked, name)} |", flush=True)
                are_all_found &= not checked.hits
                break
            print(f"{row} | not run |", flush=True)
        else:
            are_all_found = False
    return 0 if are_all_found else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except subprocess.CalledProcessError as error:
        sys.exit(f"error: {' '.join(error.cmd)} has ended with exit code {error.returncode}")
    except KeyboardInterrupt:
        sys.exit("stopped; the same command continues")
