"""Makes PySyncObj lose an acknowledged write without the simulator. See docs/findings/newest.md.

Usage: PYTHONPATH=/opt/pysyncobj pysyncobj_alone.py
"""

import secrets
import signal
import socket
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HOSTS = ["127.0.77.1", "127.0.77.2", "127.0.77.3"]
# The same server, but its requests outlast a pause.
SERVER = f"""
import sys
sys.path.append({str(Path(__file__).resolve().parent)!r})
import pysyncobj_server
pysyncobj_server.TIMEOUT_S = 60
pysyncobj_server.main()
"""
DEADLINE = time.monotonic() + 120


def pause(seconds: float) -> None:
    if time.monotonic() > DEADLINE:
        raise TimeoutError("no result within two minutes; can Python import pysyncobj?")
    time.sleep(seconds)


class Node:
    def __init__(self, host: str, root: str) -> None:
        self.host, self.folder = host, Path(root, host)
        self.folder.mkdir()
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        others = ",".join(host for host in HOSTS if host != self.host)
        with (self.folder / "log").open("w") as log:
            command = [sys.executable, "-Bc", SERVER, self.host, others, "20"]
            self.process = subprocess.Popen(command, cwd=self.folder, stdout=log)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def send(self, number: signal.Signals) -> None:
        assert self.process
        self.process.send_signal(number)

    def is_leader(self) -> bool:
        return (self.folder / "log").read_text().endswith("leader\n")

    def ask(self, *words: str) -> str | None:
        """Returns the last line of the reply, or None after an error."""
        request = f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
        try:
            with socket.create_connection((self.host, 7379), timeout=60) as connection:
                connection.sendall(request.encode())
                reply = connection.recv(1024).decode()
        except OSError:
            return None
        return reply.split()[-1] if reply.startswith(("+", "$")) else None

    def read(self) -> str:
        while (value := self.ask("GET", "k")) is None:
            pause(0.1)
        return value


def lose_a_write(nodes: list[Node]) -> None:
    # The node with the highest address opens its connections itself, so no messages queue up while it is paused.
    first, second, leader = nodes
    while True:
        second.start()
        leader.start()
        leader.read()
        if leader.is_leader():
            break
        second.kill()
        leader.kill()
    leader.ask("SET", "k", "old")
    second.kill()

    with ThreadPoolExecutor() as pool:
        reply = pool.submit(leader.ask, "SET", "k", "new")
        pause(0.5)
        leader.send(signal.SIGSTOP)
        first.start()
        second.start()
        first.read()
        # The others compact their logs. Their snapshot takes several messages.
        for key in range(30):
            first.ask("SET", str(key), secrets.token_hex(20_000))
        leader.send(signal.SIGCONT)
        print("SET k new:", reply.result() or "an error")
    print("GET k on each node:", *(node.read() for node in nodes))


def main() -> None:
    with tempfile.TemporaryDirectory() as root:
        nodes = [Node(host, root) for host in HOSTS]
        try:
            lose_a_write(nodes)
        finally:
            for node in nodes:
                node.kill()


if __name__ == "__main__":
    main()
