"""A set in a stream of NATS JetStream. Each element is a subject with one message.

Usage: nats_client.py SERVER [--create]
"""

import itertools
import json
import socket
import sys
from typing import Any


class Connection:
    def __init__(self) -> None:
        self.socket = socket.create_connection((sys.argv[1], 4222), timeout=2)
        self.lines = self.socket.makefile("rb")
        self.numbers = itertools.count(1)
        self.socket.sendall(b'CONNECT {"verbose": false, "headers": true, "no_responders": true}\r\n')

    def ask(self, subject: str, body: str) -> Any:
        number = next(self.numbers)
        inbox = f"_INBOX.{socket.gethostname()}.{self.socket.getsockname()[1]}.{number}"
        request = f"SUB {inbox} {number}\r\nUNSUB {number} 1\r\nPUB {subject} {inbox} {len(body)}\r\n{body}\r\n"
        self.socket.sendall(request.encode())
        while words := self.lines.readline().split():
            if words[0] == b"PING":
                self.socket.sendall(b"PONG\r\n")
            elif words[0] == b"MSG":
                return json.loads(self.lines.read(int(words[-1]) + 2))
            elif words[0] == b"HMSG":
                raise OSError("no server responds")
        raise OSError("the server has closed the connection")


def perform(server: Connection, call: dict[str, Any]) -> dict[str, Any]:
    if call["f"] == "add":
        reply = server.ask(f"set.{call['value']}", "added")
    else:
        reply = server.ask("$JS.API.STREAM.INFO.set", json.dumps({"subjects_filter": "set.*"}))
    if "error" in reply:
        return {"type": "info", "error": reply["error"]["description"]}
    subjects = reply.get("state", {}).get("subjects", {})
    return {"type": "ok", "value": [name.split(".")[1] for name, count in subjects.items() for _ in range(count)]}


if "--create" in sys.argv:
    stream = {"name": "set", "subjects": ["set.*"], "num_replicas": 3, "storage": "file"}
    sys.exit(Connection().ask("$JS.API.STREAM.CREATE.set", json.dumps(stream)).get("error"))

connection = None
for line in sys.stdin:
    try:
        connection = connection or Connection()
        result = perform(connection, json.loads(line))
    except (OSError, ValueError) as error:
        connection, result = None, {"type": "info", "error": str(error)}
    print(json.dumps(result), flush=True)
