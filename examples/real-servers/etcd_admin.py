"""States that a member of etcd has the same keys as the others at its revision. Usage: etcd_admin.py SERVER"""

import json
import os
import socket
import sys
import zlib
from typing import Any


def post(path: str, request: dict[str, Any]) -> Any:
    body = json.dumps(request)
    with socket.create_connection((sys.argv[1], 2379)) as server:
        server.sendall(f"POST /v3/{path} HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        reply = json.loads(server.makefile("rb").read().partition(b"\r\n\r\n")[2])
    if "error" in reply:
        sys.exit(reply["error"])
    return reply


keys = post("kv/range", {"key": "AA==", "range_end": "AA=="})
checksum = zlib.crc32(json.dumps(keys.get("kvs")).encode())
statement = {"name": "the keys at a revision", "key": keys["header"]["revision"], "value": checksum}
with open(os.environ["ANTITHESIS_SDK_LOCAL_OUTPUT"], "a") as file:
    print(json.dumps({"equal": statement}), file=file)
