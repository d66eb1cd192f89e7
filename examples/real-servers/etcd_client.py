"""A log in etcd: each entry is a key, and its position is a revision. Usage: etcd_client.py SERVER ENTRIES [OPTION...]

ENTRIES is one of these:
  puts               a key is written, and watches get that
  puts-then-deletes  the same, and the key is deleted afterwards
  deletes            a key is written and deleted, and watches get only the deletion

--compact   some appends compact the history up to their last revision
--progress  some watches ask for a progress notification

Each system call costs the simulator time. So it has one thread, keeps its connections, and imports little.
"""

import json
import os
import select
import socket
import sys
from binascii import a2b_base64, b2a_base64
from collections.abc import Generator
from typing import Any

SERVER, ENTRIES, *OPTIONS = sys.argv[1:]
ADDRESS = (socket.gethostbyname(SERVER), 2379)

Json = dict[str, Any]
# A task yields the descriptor and the event for which it waits.
Wait = tuple[int, int]
Task = Generator[Wait, None, None]


class Connection:
    """HTTP/1.1, as far as etcd's gateway uses it."""

    def __init__(self) -> None:
        self.socket = socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        self.socket.connect_ex(ADDRESS)
        self.is_new, self.received = True, b""

    def post(self, path: str, *bodies: Json) -> Generator[Wait, None, bytes]:
        """Returns the head of the reply."""
        if self.is_new:
            self.is_new = False
            yield self.socket.fileno(), select.POLLOUT
        body = "\n".join(map(json.dumps, bodies))
        head = f"POST /v3/{path} HTTP/1.1\r\nHost: {SERVER}\r\nContent-Length: {len(body)}"
        self.socket.sendall(f"{head}\r\n\r\n{body}".encode())
        return (yield from self.read_until(b"\r\n\r\n"))

    def receive(self) -> Task:
        yield self.socket.fileno(), select.POLLIN
        part = self.socket.recv(65536)
        if not part:
            raise OSError("the server has closed the connection")
        self.received += part

    def read_until(self, end: bytes) -> Generator[Wait, None, bytes]:
        while end not in self.received:
            yield from self.receive()
        text, _, self.received = self.received.partition(end)
        return text

    def read(self, length: int) -> Generator[Wait, None, bytes]:
        while len(self.received) < length:
            yield from self.receive()
        text, self.received = self.received[:length], self.received[length:]
        return text

    def read_streamed(self) -> Generator[Wait, None, list[Json]]:
        """The next messages of a reply in chunks."""
        text = b""
        while not text.endswith(b"\n"):
            length = int((yield from self.read_until(b"\r\n")), 16)
            if length == 0:
                raise OSError("the stream has ended")
            text += (yield from self.read(length + 2))[:-2]
        return [json.loads(line)["result"] for line in text.splitlines()]


idle: list[Connection] = []
waiting: dict[int, tuple[Wait, Task]] = {}
output: list[str] = []


def tell(call: Json, **line: Any) -> None:
    output.append(json.dumps({"id": call["id"], **line}) + "\n")


def follows(option: str, call: Json) -> bool:
    return option in OPTIONS and int(call["id"]) % 3 == 0


def revision(path: str, body: Json) -> Generator[Wait, None, int]:
    server = idle.pop() if idle else Connection()
    head = yield from server.post(path, body)
    if not head.startswith(b"HTTP/1.1 200"):
        raise ValueError(server.received[:200])
    reply = yield from server.read(int(head.lower().partition(b"content-length:")[2].partition(b"\r")[0]))
    idle.append(server)
    return int(json.loads(reply)["header"]["revision"])


def append(call: Json) -> Task:
    key = {"key": b2a_base64(str(call["value"]).encode(), newline=False).decode()}
    written = last = yield from revision("kv/put", key)
    note = f"a put at revision {written}"
    if ENTRIES != "puts":
        last = yield from revision("kv/deleterange", key)
        note += f", a delete at {last}"
    compacts = ", and then a compaction up to there" if follows("--compact", call) else ""
    tell(call, type="ok", position=last if ENTRIES == "deletes" else written, note=note + compacts)
    if compacts:
        yield from revision("kv/compaction", {"revision": last})


def watch(call: Json) -> Task:
    start, filters = max(call["from"], 1), ["NOPUT" if ENTRIES == "deletes" else "NODELETE"]
    create = {"key": "AA==", "range_end": "AA==", "start_revision": start, "filters": filters}
    further: list[Json] = [{"progress_request": {}}] if follows("--progress", call) else []
    server = Connection()
    yield from server.post("watch", {"create_request": create}, *further)
    while True:
        for result in (yield from server.read_streamed()):
            for entry in (event["kv"] for event in result.get("events", [])):
                tell(call, type="event", position=entry["mod_revision"], value=a2b_base64(entry["key"]).decode())
            if "compact_revision" in result:
                tell(call, type="event", truncated=result["compact_revision"])
            if "canceled" in result:
                return tell(call, type="fail")
            if "created" in result:
                asks = ", which asks for a notice of progress" if further else ""
                future = "the future " if start > int(result["header"]["revision"]) + 1 else ""
                tell(call, type="ok", note=f"a watch from {future}revision {start}{asks}")
            elif result.get("watch_id") == "-1":
                tell(call, type="event", progress=result["header"]["revision"])


def ping(call: Json) -> Task:
    yield from revision("kv/range", {"key": "AA=="})
    tell(call, type="ok")


def perform(call: Json) -> Task:
    try:
        yield from {"append": append, "watch": watch, "ping": ping}[call["f"]](call)
    except (OSError, KeyError, ValueError) as error:
        if isinstance(error, OSError):
            idle.clear()
        tell(call, type="info", error=repr(error))


def resume(number: int, task: Task) -> None:
    if wait := next(task, None):
        waiting[number] = (wait, task)


def main() -> None:
    unread = b""
    while True:
        poll = select.poll()
        for wait in [(0, select.POLLIN), *(wait for wait, _ in waiting.values())]:
            poll.register(*wait)
        ready = dict(poll.poll())
        for number in [number for number, (wait, _) in waiting.items() if wait[0] in ready]:
            resume(number, waiting.pop(number)[1])
        if 0 in ready:
            *lines, unread = (unread + (os.read(0, 65536) or sys.exit())).split(b"\n")
            for call in map(json.loads, lines):
                if call["f"] == "cancel":
                    waiting.pop(call["id"], None)
                else:
                    resume(call["id"], perform(call))
        print(*output, sep="", end="", flush=True)
        output.clear()


main()
