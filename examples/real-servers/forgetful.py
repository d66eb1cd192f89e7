"""A key-value server with a bug, for docs/real-servers.md. It speaks HTTP: `PUT /KEY/VALUE` and `GET /KEY`."""

import os
import socket


def put(key: str, value: str) -> None:
    with open("new", "w") as file:
        file.write(value)
        file.flush()
        os.fsync(file.fileno())
    os.rename("new", key)


def handle(method: str, key: str, value: str = "") -> tuple[str, str]:
    if method == "PUT":
        put(key, value)
    if not os.path.exists(key):
        return "404 Not Found", ""
    with open(key) as file:
        return "200 OK", file.read()


def main() -> None:
    listener = socket.create_server(("", 8000))
    while True:
        try:
            with listener.accept()[0] as client, client.makefile() as request:
                method, path, _ = request.readline().split()
                while request.readline().strip():
                    pass
                status, body = handle(method, *path[1:].split("/"))
                client.sendall(f"HTTP/1.1 {status}\r\nConnection: close\r\n\r\n{body}".encode())
        except (ConnectionError, ValueError):
            continue


main()
