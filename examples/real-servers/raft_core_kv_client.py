"""Registers in examples/raft-core-kv, whose keys and values are numbers.

Usage: raft_core_kv_client.py SERVER
"""

import json
import socket
import sys
from io import TextIOWrapper

connections: dict[str, TextIOWrapper] = {}


def ask(host: str, request: str) -> str:
    """Returns the reply. After an error, that is `retry` if nothing was sent, and otherwise `unknown`."""
    try:
        if host not in connections:
            connections[host] = socket.create_connection((host, 7001), timeout=3).makefile("rw")
        print(request, file=connections[host], flush=True)
        reply = connections[host].readline()
        if not reply.endswith("\n"):
            raise ConnectionError
        return reply.strip()
    except OSError:
        return "unknown" if connections.pop(host, None) else "retry"


def perform(call: dict[str, str]) -> dict[str, str | None]:
    key = call["key"].removeprefix("k")
    request = f"put {key} {call['value']}" if call["f"] == "put" else f"get {key}"
    reply = ask(sys.argv[1], request)
    if reply.startswith("leader "):
        reply = ask(reply.removeprefix("leader ").rpartition(":")[0], request)
    if reply in ("ok", "none") or reply.isdigit():
        return {"type": "ok", "value": reply if reply.isdigit() else None}
    return {"type": "info" if reply == "unknown" else "fail", "error": reply}


for line in sys.stdin:
    print(json.dumps(perform(json.loads(line))), flush=True)
