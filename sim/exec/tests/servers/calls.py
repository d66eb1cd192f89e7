"""All workloads on Redis. Each call runs in a thread and has its own connection, so several may be open."""

import json
import os
import socket
import sys
import threading
import time

cancelled = set()


def parse(lines):
    line = lines.readline()
    kind, text = line[:1], line[1:].strip().decode()
    if kind in (b"", b"-"):
        raise OSError(text)
    if kind == b"*":
        return [parse(lines) for _ in range(int(text))]
    if kind == b"$":
        return None if text == "-1" else lines.readline().strip().decode()
    return text


def ask(*commands):
    with socket.create_connection((sys.argv[1], 6379), timeout=0.5) as server:
        server.sendall("".join(f"{command}\r\n" for command in commands).encode())
        lines = server.makefile("rb")
        return [parse(lines) for _ in commands][-1]


def tell(call, **result):
    os.write(1, (json.dumps({"id": call["id"], **result}) + "\n").encode())


def entries(first):
    return [{"position": at, "value": value} for at, value in enumerate(ask(f"LRANGE log {first} -1"), first)]


def perform(call):
    f, value = call["f"], call.get("value")
    if f == "watch":
        tell(call, type="ok")
        while call["id"] not in cancelled:
            for entry in entries(call["from"]):
                tell(call, type="event", **entry)
                call["from"] += 1
            time.sleep(0.02)
        return {"type": "fail"}
    if f == "txn":
        steps = [f"LRANGE {key} 0 -1" if step == "r" else f"RPUSH {key} {element}" for step, key, element in value]
        results = ask("MULTI", *steps, "EXEC")
        return {"value": [[*step[:2], result] if step[0] == "r" else step for step, result in zip(value, results)]}
    if f == "acquire":
        granted, token = ask("MULTI", f"SET lock {call['owner']} NX", "INCR token", "EXEC")
        return {"value": token} if granted else {"type": "busy"}
    if f == "release":
        return {"value": ask("GET lock") == str(call["owner"]) and ask("DEL lock")}
    if f == "append":
        return {"position": int(ask(f"RPUSH log {value}")) - 1}
    if f == "poll":
        return {"value": entries(call["from"])}
    plain = {"add": f"SADD set {value}", "read": "SMEMBERS set", "enqueue": f"RPUSH q {value}", "dequeue": "LPOP q"}
    return {"value": ask(plain.get(f, "PING"))}


def answer(call):
    try:
        tell(call, **{"type": "ok", **perform(call)})
    except ConnectionRefusedError:
        tell(call, type="fail")
    except OSError as error:
        tell(call, type="info", error=str(error))


for line in sys.stdin:
    call = json.loads(line)
    if call["f"] == "cancel":
        cancelled.add(call["id"])
    else:
        threading.Thread(target=answer, args=[call]).start()
