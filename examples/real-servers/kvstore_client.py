"""A set, a log, a queue, lists and a lock, made of kvstore's strings. Usage: kvstore_client.py SERVER [--fill]"""

import json
import socket
import sys
from typing import Any

# Values are written with so many digits, one after the other.
WIDTH = 12
TRANSACT = """
local results = {}
for place, key in ipairs(KEYS) do
    if ARGV[place] == '' then
        results[place] = redis.call('GET', key)
    else
        results[place] = redis.call('APPEND', key, ARGV[place])
    end
end
return results
"""
CONFIRM = """
local queue = redis.call('GET', KEYS[1]) or ''
if queue:sub(1, #ARGV[1]) == ARGV[1] then
    redis.call('SET', KEYS[1], queue:sub(#ARGV[1] + 1))
end
"""
# A request may arrive after its release, and would then keep the lock for ever.
ACQUIRE = """
local is_late = redis.call('GET', KEYS[3])
return not is_late and redis.call('SET', KEYS[1], ARGV[1], 'NX') and redis.call('INCR', KEYS[2])
"""


class Connection:
    def __init__(self) -> None:
        self.socket = socket.create_connection((sys.argv[1], 9000), timeout=1)
        self.replies = self.socket.makefile("rb")
        self.is_broken = False

    def ask(self, *commands: list[Any]) -> Any:
        """Sends all commands at once, and returns the reply to the last."""
        lines = []
        for command in commands:
            lines += [f"*{len(command)}", *(f"${len(word)}\r\n{word}" for word in map(str, command))]
        self.socket.sendall("".join(f"{line}\r\n" for line in lines).encode())
        return [self.reply() for _ in commands][-1]

    def reply(self) -> Any:
        line = self.replies.readline().decode()
        if not line.endswith("\n") or line.startswith("-"):
            raise OSError(line or "the server has closed the connection")
        kind, text = line[0], line[1:-2]
        if kind == "*":
            return [self.reply() for _ in range(int(text))]
        if kind == "$" and text != "-1":
            value = self.replies.read(int(text) + 2).decode()
            if not value.endswith("\n"):
                raise OSError("the reply is cut short")
            return value[:-2]
        return int(text) if kind == ":" else text if kind == "+" else None


def written(value: int) -> str:
    return f"{value:0{WIDTH}}"


def values(text: str | None) -> list[int]:
    return [int(text[at : at + WIDTH]) for at in range(0, len(text), WIDTH)] if text else []


def transact(server: Connection, steps: list[Any], as_script: bool) -> list[Any]:
    keys = [key for _, key, _ in steps]
    added = [written(value) if action == "append" else "" for action, _, value in steps]
    if as_script:
        results = server.ask(["EVAL", TRANSACT, len(keys), *keys, *added])
    else:
        commands = [["APPEND", key, text] if text else ["GET", key] for key, text in zip(keys, added, strict=True)]
        results = server.ask(["MULTI"], *commands, ["EXEC"])
    return [["r", step[1], values(got)] if step[0] == "r" else step for step, got in zip(steps, results, strict=True)]


def perform(server: Connection, call: dict[str, Any]) -> dict[str, Any]:
    """Returns what the result has beside `"type": "ok"`."""
    match call["f"]:
        case "add" | "enqueue":
            server.ask(["APPEND", "values", written(call["value"])])
        case "read":
            return {"value": values(server.ask(["GET", "values"]))}
        case "append":
            return {"position": server.ask(["APPEND", "values", written(call["value"])]) // WIDTH}
        case "poll":
            entries = enumerate(values(server.ask(["GET", "values"])), start=1)
            return {"value": [{"position": at, "value": value} for at, value in entries if at >= call["from"]]}
        case "dequeue":
            # Read before removing. Otherwise each lost reply would excuse a lost message.
            first = server.ask(["GETRANGE", "values", 0, WIDTH - 1])
            try:
                if first:
                    server.ask(["EVAL", CONFIRM, 1, "values", first])
            except OSError:
                server.is_broken = True
            return {"value": int(first) if first else None}
        case "txn":
            return {"value": transact(server, call["value"], as_script=call["id"] % 2 == 0)}
        case "acquire":
            token = server.ask(["EVAL", ACQUIRE, 3, "lock", "token", f"released {call['owner']}", call["owner"]])
            return {"value": token} if token else {"type": "busy"}
        case "release":
            server.ask(["SET", f"released {call['owner']}", 1])
            server.ask(["DELEX", "lock", "IFEQ", call["owner"]])
        case _:
            server.ask(["GET", "ping"])
    return {}


if "--fill" in sys.argv:
    filled = Connection()
    for _ in range(5):
        filled.ask(["SET", "ballast", "x" * 500_000])
    sys.exit()

connection: Connection | None = None
for line in sys.stdin:
    request = json.loads(line)
    if connection and connection.is_broken:
        connection = None
    try:
        connection = connection or Connection()
        result = {"type": "ok", **perform(connection, request)}
    except OSError as error:
        # Without a connection, nothing was sent, and a dequeue has only read. Any other call may still take effect.
        has_failed = connection is None or request["f"] == "dequeue"
        connection, result = None, {"type": "fail" if has_failed else "info", "error": str(error)}
    print(json.dumps(result), flush=True)
