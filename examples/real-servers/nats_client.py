"""Registers in a stream of NATS JetStream: a put publishes a message, and a get asks the leader for a subject's last one.

Usage: nats_client.py SERVER [--create]
"""

import base64
import itertools
import json
import socket
import sys
from typing import Any

NO_MESSAGE = 10037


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


def perform(server: Connection, call: dict[str, str]) -> dict[str, str | None]:
    if call["f"] == "put":
        reply = server.ask(f"kv.{call['key']}", call["value"])
        return {"type": "info", "error": reply["error"]["description"]} if "error" in reply else {"type": "ok"}
    reply = server.ask("$JS.API.STREAM.MSG.GET.kv", json.dumps({"last_by_subj": f"kv.{call['key']}"}))
    if "message" in reply:
        return {"type": "ok", "value": base64.b64decode(reply["message"]["data"]).decode()}
    if reply["error"].get("err_code") == NO_MESSAGE:
        return {"type": "ok", "value": None}
    return {"type": "fail", "error": reply["error"]["description"]}


if "--create" in sys.argv:
    stream = {"name": "kv", "subjects": ["kv.*"], "num_replicas": 3, "storage": "file"}
    sys.exit(Connection().ask("$JS.API.STREAM.CREATE.kv", json.dumps(stream)).get("error"))

connection = None
for line in sys.stdin:
    try:
        connection = connection or Connection()
        result = perform(connection, json.loads(line))
    except (OSError, ValueError) as error:
        connection, result = None, {"type": "info", "error": str(error)}
    print(json.dumps(result), flush=True)
