"""Registers as znodes. ZooKeeper's reads may be stale, even after `sync`, so a write comes before each.

Usage: zookeeper_client.py SERVER
"""

import json
import logging
import sys

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NoNodeError
from kazoo.handlers.threading import KazooTimeoutError

logging.disable()
server = KazooClient(sys.argv[1], timeout=4, connection_retry={"max_tries": -1, "max_delay": 0.5})
is_connected = server.start_async()


def perform(call: dict[str, str]) -> dict[str, str | None]:
    path = f"/{call['key']}"
    if not is_connected.wait(0.5):
        return {"type": "fail", "error": "not connected"}
    try:
        if call["f"] == "put":
            server.set_async(path, call["value"].encode()).get(timeout=2)
            return {"type": "ok"}
        server.set_async("/", b"").get(timeout=2)
        return {"type": "ok", "value": server.get_async(path).get(timeout=2)[0].decode()}
    except NoNodeError:
        if call["f"] == "get":
            return {"type": "ok", "value": None}
        server.create_async(path, call["value"].encode()).get(timeout=2)
        return {"type": "ok"}


for line in sys.stdin:
    try:
        result = perform(json.loads(line))
    except (KazooException, KazooTimeoutError) as error:
        result = {"type": "info", "error": repr(error)}
    print(json.dumps(result), flush=True)
