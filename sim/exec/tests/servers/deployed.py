"""A key-value store over HTTP on n1. Other nodes redirect to it. Each argument switches on a habit or a bug."""

import itertools
import os
import signal
import socket
import sys
import threading
import time

HABITS = sys.argv[1:]
LOCK = threading.Lock()
CACHE = {}
RECENT = []
WRITES = itertools.count(1)
AWAKE = [time.monotonic()]


def sync(path):
    file = os.open(path, os.O_RDONLY)
    os.fsync(file)
    os.close(file)


def has_slept_long():
    return time.monotonic() > AWAKE[0] + 0.7


def stay_awake():
    while not has_slept_long():
        AWAKE[0] = time.monotonic()
        time.sleep(0.02)


def carry_out(method, key, body):
    if socket.gethostname() != "n1" and "fails-one-key" in HABITS and key == "k5":
        return "500 Broken", ""
    if socket.gethostname() != "n1":
        return f"307 Elsewhere\r\nLocation: http://n1:80/{key}", ""
    if "sulks" in HABITS and has_slept_long():
        return "503 Sulking", ""
    if key == "status":
        return "200 OK", "n1 leads"
    if method == "GET":
        return ("200 OK", open(key).read()) if os.path.exists(key) else ("404 Absent", "")
    if method == "DELETE":
        if not os.path.exists(key):
            return "404 Absent", ""
        if "keeps-deleted" not in HABITS:
            os.remove(key)
        return "200 OK", ""
    if "read-only-later" in HABITS and IS_RESTART:
        return "503 Refused", ""
    if not os.path.lexists("first"):
        os.symlink(key, "first")
    if "tires" in HABITS and next(WRITES) > 100:
        return "200 OK", ""
    if "keeps-only-recent" in HABITS:
        RECENT.append(key)
        for old in set(RECENT[:-40]) - set(RECENT[-40:]):
            if os.path.exists(old):
                os.remove(old)
    if "cuts-values" in HABITS:
        body = body[:30]
    name = key if "overwrites" in HABITS and next(WRITES) % 20 == 0 else "new"
    with open(name, "w") as file:
        file.write(body)
    sync(name)
    os.rename(name, key)
    sync(".")
    CACHE.pop(key, None)
    if "tidies-up" in HABITS and next(WRITES) % 3 == 0:
        # For a moment, the key does not exist.
        os.rename(key, "moved")
        os.rename("moved", key)
    if "points-to-a-closed-port" in HABITS and next(WRITES) % 2 == 0:
        return "303 See Other\r\nLocation: http://n1:81/", ""
    if "points-to-the-value" in HABITS:
        return f"303 See Other\r\nLocation: {key}", ""
    return "200 OK", ""


def read_through_cache(key):
    """It takes no lock, so it may keep a value that was replaced meanwhile."""
    result = CACHE.get(key) or carry_out("GET", key, "")
    return CACHE.setdefault(key, result) if result[1] else result


def write_settings():
    with open("settings", "w") as file:
        file.write("whole")


def serve(connection):
    data = b""
    while part := connection.recv(4096):
        data += part
        head, is_whole, body = data.decode().partition("\r\n\r\n")
        length = int(head.lower().partition("content-length:")[2].split()[0]) if is_whole and "PUT" in head else 0
        if is_whole and (len(body) >= length or "one-read" in HABITS):
            method, path, _ = head.split(maxsplit=2)
            if "wants-token" in HABITS and "X-Token: abc" not in head:
                status, text = "403 Forbidden", ""
            elif "caches" in HABITS and method == "GET":
                status, text = read_through_cache(path[1:])
            else:
                with LOCK:
                    status, text = carry_out(method, path[1:], body)
            connection.sendall(f"HTTP/1.1 {status}\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())
            data = b""
            if len(body) < length:
                break
    connection.close()


IS_RESTART = os.path.lexists("first")
sync(".")
if "needs-set-up" in HABITS and not os.path.exists("installed"):
    sys.exit("not installed")
if "slow" in HABITS:
    print("warming up", flush=True)
    time.sleep(20)
if "ignores-sigterm" in HABITS:
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
if "locks" in HABITS:
    os.mkdir("/run/lock-of-the-store")
    os.sync()
if "forgets-first" in HABITS and os.path.exists("first"):
    os.remove(os.readlink("first"))
    os.remove("first")
if "rewrites-later" in HABITS:
    if os.path.exists("settings") and os.path.getsize("settings") == 0:
        sys.exit("the settings are empty")
    write_settings()
    threading.Timer(0.7, write_settings).start()
if "sulks" in HABITS:
    threading.Thread(target=stay_awake).start()
listener = socket.create_server(("", 80))
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]], daemon=True).start()
