#!/usr/bin/env python3
"""Shows without the simulator that libraft loses acknowledged writes after one failed fsync.

It needs Linux, cc, libraft-dev and libuv1-dev, and starts three servers on loopback. It exits with 1 if a write is lost
or replicas differ, and with 2 if the experiment cannot be made. See docs/findings/libraft.md.
"""

import argparse
import http.client
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path

HERE = Path(__file__).resolve().parent
SERVER_SOURCES = HERE.parent.parent / "examples" / "real-servers" / "libraft"
HOSTS = {1: "127.0.77.1", 2: "127.0.77.2", 3: "127.0.77.3"}
RAFT_PORT, HTTP_PORT = 7000, 8000
FAULTY = 2
# Each snapshot closes a segment. So the first segment ends with an old value of the key `a`.
SNAPSHOT_AFTER = 64
LAST_VALUE = 99
# Enough for three more snapshots, so that compaction deletes the segment with the last value of `a`.
OTHER_WRITES = 181
DEADLINE_SECONDS = 30


class ExperimentError(Exception):
    """The steps could not be carried out, so there is no verdict."""


class Cluster:
    """Keeps its programs, data and logs in `folder`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.processes: dict[int, subprocess.Popen[bytes]] = {}

    def build(self) -> None:
        server = ["cc", "-o", "libraft-kv", *map(str, SERVER_SOURCES.glob("*.c")), "-lraft", "-luv"]
        fault = ["cc", "-shared", "-fPIC", "-o", "fault.so", str(HERE / "libraft_failed_sync.c")]
        for command in (server, fault):
            subprocess.run(command, cwd=self.folder, check=True)

    def start(self, server: int, with_fault: bool = False) -> None:
        data = self.folder / str(server)
        data.mkdir(exist_ok=True)
        command = [str(self.folder / "libraft-kv"), str(server), str(SNAPSHOT_AFTER), ",".join(HOSTS.values())]
        environment = {**os.environ, "LD_PRELOAD": str(self.folder / "fault.so")} if with_fault else None
        with (self.folder / f"{server}.log").open("a") as log:
            self.processes[server] = subprocess.Popen(command, cwd=data, env=environment, stderr=log)

    def kill(self, *servers: int) -> None:
        for server in servers:
            process = self.processes.pop(server)
            process.kill()
            process.wait()

    def log(self, server: int) -> str:
        return (self.folder / f"{server}.log").read_text()

    def segments(self, server: int) -> list[str]:
        names = sorted(os.listdir(self.folder / str(server)))
        return [re.sub(r"\b0+", "", name) for name in names if re.fullmatch(r"(open|\d+)-\d+", name)]

    def ask(self, method: str, path: str) -> tuple[int, str]:
        """Tries the running servers until one succeeds. Returns that server, which leads, and its reply."""
        deadline = time.monotonic() + DEADLINE_SECONDS
        while time.monotonic() < deadline:
            for server in self.processes:
                if (body := request(server, method, path)) is not None:
                    return server, body
            time.sleep(0.1)
        last_lines = {server: self.log(server).splitlines()[-1:] for server in self.processes}
        raise ExperimentError(f"no server has answered {method} {path}; their last lines: {last_lines}")

    def conflicts(self) -> list[int]:
        """The indexes at which different entries were applied."""
        digests: defaultdict[int, set[str]] = defaultdict(set)
        for server in HOSTS:
            for index, digest in re.findall(r"applied index=(\d+) digest=(\w+) :end", self.log(server)):
                digests[int(index)].add(digest)
        return sorted(index for index, seen in digests.items() if len(seen) > 1)


def request(server: int, method: str, path: str) -> str | None:
    """Returns the body of a successful reply. It follows no redirect."""
    connection = http.client.HTTPConnection(HOSTS[server], HTTP_PORT, timeout=3)
    try:
        connection.request(method, path)
        reply = connection.getresponse()
        return reply.read().decode() if reply.status == http.HTTPStatus.OK else None
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


def check_that_ports_are_free() -> None:
    """Otherwise the writes could go to somebody else's server."""
    for host in HOSTS.values():
        for port in (RAFT_PORT, HTTP_PORT):
            socket.create_server((host, port)).close()


def restart_until_faulty_leads(cluster: Cluster) -> str:
    """Returns what it then reads for `a`. Which server wins an election is chance, so this may take several tries."""
    for _ in range(20):
        cluster.kill(*cluster.processes)
        cluster.start(FAULTY)
        time.sleep(0.5)  # its election timeout then mostly ends first
        cluster.start(1)
        leader, value = cluster.ask("GET", "/kv/a")
        if leader == FAULTY:
            return value
    raise ExperimentError(f"server {FAULTY} has won no election")


def experiment(cluster: Cluster, with_fault: bool) -> bool:
    """Returns whether the cluster has behaved correctly."""
    for server in HOSTS:
        cluster.start(server, with_fault and server == FAULTY)
    for value in range(1, LAST_VALUE + 1):
        cluster.ask("PUT", f"/kv/a/{value}")
    for value in range(OTHER_WRITES):
        cluster.ask("PUT", f"/kv/b/{value}")
    print("before the restart: a =", cluster.ask("GET", "/kv/a")[1])
    time.sleep(0.5)  # for the followers to store the last entries
    failed_syncs = cluster.log(FAULTY).count("injected: EIO")
    print("failed syncs:", failed_syncs)
    if with_fault and failed_syncs == 0:
        raise ExperimentError("the fault has met no fsync of a segment")
    print(f"segments of server {FAULTY}:", *cluster.segments(FAULTY))

    read = restart_until_faulty_leads(cluster)
    print("after the restart: a =", read)
    conflicts = cluster.conflicts()
    print("indexes with two different entries:", len(conflicts))
    return read == str(LAST_VALUE) and not conflicts


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mode", choices=["control", "fault"], help="`control` has the same steps without the error")
    with_fault = parser.parse_args().mode == "fault"
    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(Path(folder))
        try:
            check_that_ports_are_free()
            cluster.build()
            return 0 if experiment(cluster, with_fault) else 1
        except (ExperimentError, OSError, subprocess.CalledProcessError) as error:
            print(f"error: {error}", file=sys.stderr)
            return 2
        finally:
            cluster.kill(*cluster.processes)


if __name__ == "__main__":
    sys.exit(main())
