"""Registers in PySyncObj's replicated dictionary, behind the GET and SET of the Redis protocol.

Usage: pysyncobj_server.py HOST OTHER_HOST,OTHER_HOST ENTRIES_BEFORE_COMPACTION
"""

import socketserver
import sys

from pysyncobj import SyncObj, SyncObjConf, SyncObjException
from pysyncobj.batteries import ReplDict

CLIENT_PORT = 7379
RAFT_PORT = 4321
TIMEOUT_S = 3
ROLES = ["follower", "candidate", "leader"]

registers = ReplDict()


def execute(command: list[bytes]) -> bytes:
    """Returns the reply once this node has applied the command. It never retries."""
    try:
        match command:
            case [b"SET", key, value]:
                registers.set(key, value, sync=True, timeout=TIMEOUT_S)
                return b"+OK\r\n"
            case [b"GET", key]:
                # `get` would read the local copy, which may be stale. `setdefault` goes through the log.
                found = registers.setdefault(key, None, sync=True, timeout=TIMEOUT_S)
                return b"$-1\r\n" if found is None else b"$%d\r\n%s\r\n" % (len(found), found)
            case _:
                return b"-ERR only GET and SET are supported\r\n"
    except SyncObjException as error:
        return f"-ERR the outcome is unknown: {error.errorCode}\r\n".encode()


class Connection(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        try:
            while True:
                command = [self.read_word() for _ in range(int(self.read_line()[1:]))]
                self.wfile.write(execute(command))
        except (EOFError, OSError):
            pass  # The client has gone.

    def read_word(self) -> bytes:
        self.read_line()  # The length is not needed, since the workload's words have no line breaks.
        return self.read_line()

    def read_line(self) -> bytes:
        line = self.rfile.readline()
        if not line.endswith(b"\r\n"):
            raise EOFError
        return line[:-2]


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 128


def main() -> None:
    host, others, entries = sys.argv[1:]
    conf = SyncObjConf(
        bindAddress=f"{host}:{RAFT_PORT}",  # By default, it listens on all addresses.
        journalFile="journal",
        fullDumpFile="dump",
        logCompactionMinEntries=int(entries),
        onStateChanged=lambda _, new: print("is now", ROLES[new], flush=True),
    )
    node = SyncObj(f"{host}:{RAFT_PORT}", [f"{other}:{RAFT_PORT}" for other in others.split(",")], conf, [registers])
    node.waitBinded()
    Server((host, CLIENT_PORT), Connection).serve_forever()


if __name__ == "__main__":
    main()
