"""A small Raft, as a node for Maelstrom's workload `lin-kv`.

It reads one JSON message on each line of its standard input, and prints messages in the same way. Like most nodes for
Maelstrom, it keeps its state in memory, so it must not be restarted. Section numbers are those of the Raft paper.
"""

import json
import os
import random
import select
import sys
import time
import zlib
from typing import Any, Literal, NamedTuple

Json = dict[str, Any]

ELECTION_TIMEOUT_S = (0.15, 0.3)
HEARTBEAT_S = 0.05
MOST_ENTRIES_IN_MESSAGE = 32

# Maelstrom's error codes. Each says that the request has had no effect.
TEMPORARILY_UNAVAILABLE = 11
KEY_DOES_NOT_EXIST = 20
PRECONDITION_FAILED = 22


class Entry(NamedTuple):
    term: int
    request: Json | None  # The client's message. None in the first entry of a term.

    def digest(self) -> int:
        return zlib.crc32(json.dumps(self.request).encode())


def fact(text: str) -> None:
    """Tells the checkers of Raft what this node has done, in one write."""
    sys.stderr.write(f"raft-fact: {text} :end\n")


class Node:
    def __init__(self, init: Json) -> None:
        self.name: str = init["body"]["node_id"]
        self.peers: list[str] = [name for name in init["body"]["node_ids"] if name != self.name]
        self.quorum = (len(self.peers) + 1) // 2 + 1
        self.role: Literal["follower", "candidate", "leader"] = "follower"
        self.leader: str | None = None
        self.term = 0
        self.voted_for: str | None = None
        self.votes: set[str] = set()
        self.log = [Entry(0, None)]  # All logs agree at index 0.
        self.commit_index = 0
        self.next_index: dict[str, int] = {}
        self.match_index: dict[str, int] = {}
        self.store: dict[int, int] = {}
        self.reset_election_timer()
        self.reply(init, {"type": "init_ok"})

    # ---- Messages and timers ----

    def send(self, to: str, body: Json) -> None:
        print(json.dumps({"src": self.name, "dest": to, "body": body}), flush=True)

    def send_to_peer(self, peer: str, kind: str, **fields: object) -> None:
        self.send(peer, {"type": kind, "term": self.term, **fields})

    def reply(self, request: Json, body: Json) -> None:
        self.send(request["src"], {**body, "in_reply_to": request["body"]["msg_id"]})

    def receive(self, message: Json) -> None:
        sender, body = message["src"], message["body"]
        if body.get("term", 0) > self.term:  # §5.1
            if self.role == "leader":
                self.reset_election_timer()
            self.role, self.leader, self.term, self.voted_for = "follower", None, body["term"], None
            fact(f"follower term={self.term}")
        match body["type"]:
            case "read" | "write" | "cas":
                self.on_request(message, may_forward=True)
            case "forward":
                self.on_request(body["request"], may_forward=False)
            case "request_vote":
                self.on_request_vote(sender, body)
            case "vote" if self.role == "candidate" and body["term"] == self.term and body["granted"]:
                self.count_vote(sender)
            case "append":
                self.on_append(sender, body)
            case "append_result" if self.role == "leader" and body["term"] == self.term:
                self.on_append_result(sender, body)

    def reset_election_timer(self) -> None:
        self.deadline = time.monotonic() + random.uniform(*ELECTION_TIMEOUT_S)

    def on_deadline(self) -> None:
        if self.role == "leader":
            self.replicate()
        else:
            self.start_election()

    # ---- Elections (§5.2) ----

    def last_term_and_index(self) -> list[int]:
        return [self.log[-1].term, len(self.log) - 1]

    def start_election(self) -> None:
        self.role, self.leader, self.term, self.voted_for = "candidate", None, self.term + 1, self.name
        fact(f"candidate term={self.term}")
        fact(f"voted term={self.term} for={self.name}")
        self.votes = set()
        self.reset_election_timer()
        for peer in self.peers:
            self.send_to_peer(peer, "request_vote", last=self.last_term_and_index())
        self.count_vote(self.name)

    def on_request_vote(self, candidate: str, body: Json) -> None:
        is_up_to_date = body["last"] >= self.last_term_and_index()  # §5.4.1
        granted = body["term"] == self.term and self.voted_for in (None, candidate) and is_up_to_date
        if granted:
            self.voted_for = candidate
            fact(f"voted term={self.term} for={candidate}")
            self.reset_election_timer()
        self.send_to_peer(candidate, "vote", granted=granted)

    def count_vote(self, voter: str) -> None:
        self.votes.add(voter)
        if len(self.votes) >= self.quorum:
            fact(f"leader term={self.term} last_index={len(self.log) - 1} last_term={self.log[-1].term}")
            self.role, self.leader = "leader", self.name
            self.next_index = dict.fromkeys(self.peers, len(self.log))
            self.match_index = dict.fromkeys(self.peers, 0)
            self.propose(None)  # This commits the entries of earlier terms (§8).

    # ---- Replication (§5.3) ----

    def propose(self, request: Json | None) -> None:
        self.append(len(self.log), Entry(self.term, request))
        self.replicate()
        self.commit_replicated_entries()

    def append(self, index: int, entry: Entry) -> None:
        self.log[index:] = [entry]
        fact(f"appended index={index} term={entry.term} previous_term={self.log[-2].term} digest={entry.digest()}")

    def replicate(self) -> None:
        self.deadline = time.monotonic() + HEARTBEAT_S
        for peer in self.peers:
            after = self.next_index[peer] - 1
            entries = self.log[after + 1 : after + 1 + MOST_ENTRIES_IN_MESSAGE]
            self.send_to_peer(
                peer, "append", after=after, after_term=self.log[after].term, entries=entries, commit=self.commit_index
            )

    def on_append(self, leader: str, body: Json) -> None:
        if body["term"] < self.term:
            self.send_to_peer(leader, "stale_term")
            return
        if self.role != "follower":
            fact(f"follower term={self.term}")
        self.role, self.leader = "follower", leader
        self.reset_election_timer()
        index = body["after"]
        if index >= len(self.log) or self.log[index].term != body["after_term"]:
            # Every leader has the committed entries (§5.4), so it can continue after them.
            self.send_to_peer(leader, "append_result", matched=self.commit_index)
            return
        for term, request in body["entries"]:
            index += 1
            # Only a conflict truncates the log: a late message must not remove newer entries.
            if index == len(self.log) or self.log[index].term != term:
                self.append(index, Entry(term, request))
        self.commit_up_to(min(body["commit"], index))
        self.send_to_peer(leader, "append_result", matched=index)

    def on_append_result(self, follower: str, body: Json) -> None:
        self.match_index[follower] = max(self.match_index[follower], body["matched"])
        self.next_index[follower] = self.match_index[follower] + 1
        self.commit_replicated_entries()

    def commit_replicated_entries(self) -> None:
        index = sorted([len(self.log) - 1, *self.match_index.values()])[-self.quorum]
        if self.log[index].term == self.term:  # §5.4.2
            self.commit_up_to(index)

    def commit_up_to(self, index: int) -> None:
        while self.commit_index < index:
            self.commit_index += 1
            term, request = self.log[self.commit_index]
            fact(f"committed index={self.commit_index} term={term} in_term={self.term}")
            fact(f"applied index={self.commit_index} term={term} digest={self.log[self.commit_index].digest()}")
            if request is not None:
                result = self.apply(request["body"])
                if self.role == "leader" and term == self.term:
                    self.reply(request, result)

    # ---- Clients ----

    def on_request(self, request: Json, *, may_forward: bool) -> None:
        # Reads go through the log too, since a leader may not know that it has been replaced (§8).
        if self.role == "leader":
            self.propose(request)
        elif self.leader is not None and may_forward:
            self.send(self.leader, {"type": "forward", "request": request})
        else:
            self.reply(request, {"type": "error", "code": TEMPORARILY_UNAVAILABLE})

    def apply(self, body: Json) -> Json:
        kind, key = body["type"], body["key"]
        if kind != "write" and key not in self.store:
            return {"type": "error", "code": KEY_DOES_NOT_EXIST}
        if kind == "read":
            return {"type": "read_ok", "value": self.store[key]}
        if kind == "cas" and self.store[key] != body["from"]:
            return {"type": "error", "code": PRECONDITION_FAILED}
        self.store[key] = body["to" if kind == "cas" else "value"]
        return {"type": f"{kind}_ok"}


def main() -> None:
    node: Node | None = None
    partial_line = b""
    while True:
        wait_s = max(0, node.deadline - time.monotonic()) if node else None
        # `select` cannot see lines in the buffer of `sys.stdin`, so this reads the descriptor itself.
        if select.select([sys.stdin], [], [], wait_s)[0]:
            if not (chunk := os.read(sys.stdin.fileno(), 1 << 16)):
                return
            *lines, partial_line = (partial_line + chunk).split(b"\n")
            for message in map(json.loads, lines):
                if node:
                    node.receive(message)
                elif message["body"]["type"] == "init":
                    node = Node(message)
        if node and time.monotonic() >= node.deadline:
            node.on_deadline()


if __name__ == "__main__":
    main()
