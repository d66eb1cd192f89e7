"""Makes calls at known times, for faults to aim at. The argument says which."""

import ctypes
import os
import select
import socket
import sys
import threading
import time

NAME = socket.gethostname()


def udp(port=0):
    one = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    one.bind(("", port))
    return one


def works():
    """All write a file. n3 sends most, and n2 syncs most. After two seconds, n2 renames its file. Before that, n3 cuts its own."""
    file, sender = os.open("log", os.O_CREAT | os.O_WRONLY), udp()
    for tick in range(1_000):
        os.write(file, b"x")
        if NAME == "n3" or tick % 4 == 0:
            sender.sendto(b"x", ("n1", 1))
        if NAME == "n2" or tick % 4 == 0:
            os.fsync(file)
        if NAME == "n2" and tick == 200:
            os.rename("log", "old")
        if tick == 100:
            os.ftruncate(file, 0 if NAME == "n3" else 1_000)
        time.sleep(0.01)


def removes():
    """n1 removes an empty file, and later n2 one that is not empty."""
    open("empty", "w").close()
    time.sleep(1 if NAME == "n1" else 1.5)
    os.remove("given" if NAME == "n2" else "empty")


def listens():
    """After one second, n2 sends to three ports of n1."""
    sockets = [udp(port) for port in (1, 2, 3)]
    if NAME == "n2":
        time.sleep(1)
        for port in (1, 2, 3):
            time.sleep(0.1)
            sockets[0].sendto(str(port).encode(), ("n1", port))
    while True:
        for ready in select.select(sockets, [], [])[0]:
            print("hears", ready.recv(1).decode(), flush=True)


def wins():
    """n2 wins after one second, and then feeds n3. Another of its threads goes on printing."""

    def tick():
        for _ in range(4):
            time.sleep(0.45)
            os.write(1, b"said: tick\n")

    if NAME == "n2":
        listener = socket.create_server(("", 2))
        threading.Thread(target=tick).start()
        time.sleep(1)
        os.write(1, b"raft-fact: leader term=2 :end\n")
        os.write(1, b"said: leads\n")
        follower = listener.accept()[0]
        time.sleep(1)
        follower.send(b"x")
    elif NAME == "n3":
        time.sleep(0.5)
        socket.create_connection(("n2", 2)).recv(1)


def naps():
    for writes in (False, True):
        began = time.monotonic()
        for _ in range(100):
            ctypes.CDLL(None).usleep(10)
            if writes:
                os.write(2, b"")
        print("naps are", "long" if time.monotonic() - began > 0.1 else "short", flush=True)


def floods():
    sender, datagram = udp(), bytes(65_000)
    while NAME == "n1":
        sender.sendto(datagram, ("10.0.0.99", 1))


def checks():
    """Refuses to start with a damaged file."""
    if not os.path.exists("values"):
        with open("values", "w") as file:
            file.write("v" * 100)
    with open("values") as values, open("given") as given:
        print("given:", given.read(), flush=True)
        if values.buffer.read() != b"v" * 100:
            sys.exit("the values are damaged")


globals()[sys.argv[1]]()
time.sleep(1_000)
