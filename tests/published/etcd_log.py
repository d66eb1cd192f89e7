"""A log in etcd: an entry is a key that is written and then deleted. Usage: etcd_log.py SERVER [OPTION...]

--compact    some appends compact the history up to their deletion
"""

import json
import os
import sys
import threading
from base64 import b64decode, b64encode
from http.client import HTTPConnection, HTTPException, HTTPResponse
from typing import Any

cancelled: set[int] = set()


def has(option: str, call: dict[str, Any]) -> bool:
    """Whether the option is given, and this is one of the calls that follow it."""
    return option in sys.argv and int(call["id"]) % 3 == 0


def post(path: str, *bodies: dict[str, Any]) -> HTTPResponse:
    server = HTTPConnection(sys.argv[1], 2379, timeout=None if path == "watch" else 4)
    server.request("POST", f"/v3/{path}", "\n".join(map(json.dumps, bodies)))
    return server.getresponse()


def revision(path: str, body: dict[str, Any]) -> int:
    return int(json.load(post(path, body))["header"]["revision"])


def tell(call: dict[str, Any], **line: Any) -> None:
    os.write(1, (json.dumps({"id": call["id"], **line}) + "\n").encode())


def watch(call: dict[str, Any]) -> None:
    create = {"key": "AA==", "range_end": "AA==", "start_revision": max(call["from"], 1), "filters": ["NODELETE"]}
    for line in post("watch", {"create_request": create}):
        result = json.loads(line)["result"]
        for event in result.get("events", []):
            tell(call, type="event", position=event["kv"]["mod_revision"], value=b64decode(event["kv"]["key"]).decode())
        if "compact_revision" in result:
            tell(call, type="event", truncated=result["compact_revision"])
        if "canceled" in result or call["id"] in cancelled:
            break
        if "created" in result:
            future = "the future " if call["from"] > int(result["header"]["revision"]) + 1 else ""
            tell(call, type="ok", note=f"a watch from {future}revision {create['start_revision']}")
    tell(call, type="fail")


def append(call: dict[str, Any]) -> None:
    key = {"key": b64encode(str(call["value"]).encode()).decode()}
    written, deleted = revision("kv/put", key), revision("kv/deleterange", key)
    compacts = ", and then a compaction up to there" if has("--compact", call) else ""
    note = f"a put at revision {written}, a delete at {deleted}{compacts}"
    tell(call, type="ok", position=written, note=note)
    if compacts:
        post("kv/compaction", {"revision": deleted}).read()


def perform(call: dict[str, Any]) -> None:
    try:
        if call["f"] == "watch":
            watch(call)
        elif call["f"] == "append":
            append(call)
        else:
            tell(call, type="ok", position=revision("kv/range", {"key": "AA=="}))
    except (OSError, HTTPException, KeyError, ValueError) as error:
        tell(call, type="info", error=repr(error))


for call in map(json.loads, sys.stdin):
    if call["f"] == "cancel":
        cancelled.add(call["id"])
    else:
        threading.Thread(target=perform, args=[call]).start()
